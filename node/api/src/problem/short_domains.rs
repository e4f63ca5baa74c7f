//! Turns the errors about short domains into problems.

use stint_service::links::manage_short_domains::PreviewError;
use stint_service::links::short_domains::DomainError;

use super::{Problem, ProblemKind};

impl From<DomainError> for Problem {
    fn from(error: DomainError) -> Self {
        let detail = error.to_string();
        match error {
            DomainError::Unknown(_) | DomainError::NotReady(_) | DomainError::Closed(_) => {
                Self::field(ProblemKind::InvalidField, "domain", detail)
            }
            DomainError::OtherTeams(_) => Self::field(ProblemKind::Forbidden, "domain", detail),
            DomainError::Missing => Self::new(ProblemKind::DomainNotFound, detail),
            DomainError::Public(_) | DomainError::HostTaken(..) | DomainError::SendsVisitors(..) => {
                Self::field(ProblemKind::InvalidField, "host", detail)
            }
            DomainError::Reserved => Self::field(ProblemKind::AliasReserved, "alias", detail),
            DomainError::Setting(setting, _) => Self::field(ProblemKind::InvalidField, setting, detail),
            DomainError::TooMany
            | DomainError::TooManyHosts
            | DomainError::HasNames(_)
            | DomainError::HostHasNames(_)
            | DomainError::MustChoose(_)
            | DomainError::Stale => Self::new(ProblemKind::DomainChangeRefused, detail),
            DomainError::Store(error) => error.into(),
        }
    }
}

impl From<PreviewError> for Problem {
    fn from(error: PreviewError) -> Self {
        match error {
            PreviewError::Domain(error) => error.into(),
            PreviewError::Read(error) => error.into(),
        }
    }
}
