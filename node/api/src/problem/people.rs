//! Turns the errors about people and the API keys of teams into problems.

use stint_model::access::ports::identity_provider::ProviderError;
use stint_service::access::keys::of_teams::TeamKeyError;
use stint_service::access::passwords::TooManyTries;
use stint_service::access::people::PeopleError;

use super::{Problem, ProblemKind};

impl From<PeopleError> for Problem {
    fn from(error: PeopleError) -> Self {
        let kind = match error {
            PeopleError::Busy(busy) => return busy.into(),
            PeopleError::Store(error) => return error.into(),
            PeopleError::WrongPassword => return Self::new(ProblemKind::Unauthorized, error.to_string()).guessed(),
            PeopleError::TooManyTries(error) => return error.into(),
            PeopleError::NoInvitation | PeopleError::NoPerson | PeopleError::NoTeam => ProblemKind::NotFound,
            PeopleError::NotInTeam
            | PeopleError::NoRole
            | PeopleError::Removed
            | PeopleError::OperatorsOnly
            | PeopleError::NotGoverned
            | PeopleError::SsoOnly
            | PeopleError::FromProvider => ProblemKind::Forbidden,
            PeopleError::UnfitPassword
            | PeopleError::UnfitName
            | PeopleError::Address(_)
            | PeopleError::Last(_)
            | PeopleError::UndecidedKeys
            | PeopleError::Stale
            | PeopleError::Team(_)
            | PeopleError::TeamFull
            | PeopleError::TeamNameTaken => ProblemKind::InvalidField,
        };
        Self::new(kind, error.to_string())
    }
}

impl From<TeamKeyError> for Problem {
    fn from(error: TeamKeyError) -> Self {
        let kind = match error {
            TeamKeyError::Store(error) => return error.into(),
            TeamKeyError::NotFound => ProblemKind::KeyNotFound,
            TeamKeyError::Scopes => ProblemKind::Forbidden,
            TeamKeyError::TooMany | TeamKeyError::Stale => ProblemKind::InvalidField,
        };
        Self::new(kind, error.to_string())
    }
}

impl From<ProviderError> for Problem {
    fn from(error: ProviderError) -> Self {
        Self::new(ProblemKind::Unavailable, "single sign-on doesn't work").caused_by(error)
    }
}

impl From<TooManyTries> for Problem {
    fn from(error: TooManyTries) -> Self {
        Self { retry_after: Some(error.retry_after), ..Self::new(ProblemKind::RateLimited, error.to_string()) }
    }
}
