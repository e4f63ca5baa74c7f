//! Turns the errors about existing links into problems.

use stint_model::access::{Caller, Scope};
use stint_model::links::history::{Action, Entry};
use stint_service::links::create::CreateError;
use stint_service::links::create::creator::Interruption;
use stint_service::links::manage::{HandOverRefusal, LinkError};

use super::{Problem, ProblemKind};

/// How many of a link's latest changes the error `link-changed` lists.
const NAMED_CHANGES: usize = 3;

impl From<LinkError> for Problem {
    fn from(error: LinkError) -> Self {
        match error {
            LinkError::Missing => {
                Self::new(ProblemKind::LinkNotFound, "no link has this code; codes are case-sensitive")
            }
            LinkError::Deleted => Self::new(
                ProblemKind::LinkDeleted,
                "the link was deleted; no other link ever gets its code. If it is in the bin, you can restore it",
            ),
            LinkError::Foreign => Self::new(
                ProblemKind::Forbidden,
                "the link belongs to another owner; switch to that team, or use an API key of that owner, or one with \
                 the scope `admin`",
            ),
            LinkError::Blocked => Self::field(
                ProblemKind::Forbidden,
                "disabled",
                "only an API key with the scope `admin` can disable a link for legal reasons (451), or enable it \
                 again; to disable your own links, use the status 410",
            ),
            LinkError::Stale(since) => stale(&since),
            LinkError::Contended => Self::new(ProblemKind::LinkChanged, error.to_string()),
            LinkError::Tags(error) => Self::field(ProblemKind::InvalidField, "tags", error.to_string()),
            LinkError::NotInBin => Self::new(ProblemKind::NotInBin, error.to_string()),
            LinkError::Withheld => Self::new(ProblemKind::Forbidden, error.to_string()),
            LinkError::WouldLoop => Self::new(ProblemKind::LinkLoop, error.to_string()),
            LinkError::NoPassword => Self::field(ProblemKind::InvalidField, "password", error.to_string()),
            LinkError::NoLinkToUpdate => Self::field(ProblemKind::LinkNotFound, "alias", error.to_string()),
            LinkError::RowOfOtherLink { .. } | LinkError::RowOfTwoLinks(..) => {
                Self::field(ProblemKind::InvalidAlias, "alias", error.to_string())
            }
            LinkError::InheritedName(_) | LinkError::RowWithoutShortUrl(_) | LinkError::OtherCase { .. } => {
                Self::field(ProblemKind::AliasTaken, "alias", error.to_string())
            }
            LinkError::TargetBlocked => Self::new(ProblemKind::TargetRefused, error.to_string()),
            LinkError::HandOver(refusal @ HandOverRefusal::UnknownTeam) => {
                Self::field(ProblemKind::InvalidField, "owner", refusal.to_string())
            }
            LinkError::HandOver(refusal) => Self::new(ProblemKind::HandOverRefused, refusal.to_string()),
            LinkError::Refused(error) => error.into(),
            LinkError::Store(error) => error.into(),
            LinkError::Edit(error) => error.into(),
        }
    }
}

impl From<Interruption> for Problem {
    fn from(cause: Interruption) -> Self {
        match cause {
            Interruption::KeyEnded => Self::new(ProblemKind::Unauthorized, cause.to_string()).guessed(),
            Interruption::SessionEnded => Self::new(ProblemKind::Unauthorized, cause.to_string()),
            Interruption::EarlierOutage => Self::new(ProblemKind::Unavailable, cause.to_string()),
            Interruption::Store(error) => error.into(),
        }
    }
}

/// Says why one of a link's other names is refused.
pub(super) fn other_name(cause: CreateError) -> Problem {
    if matches!(cause, CreateError::TooManyNames(_)) {
        return Problem::field(ProblemKind::InvalidAlias, "other_names", cause.to_string());
    }
    let problem = Problem::from(cause);
    Problem::field(problem.kind(), "other_names", problem.detail())
}

/// Says what has changed since the version that the request names. Values are left out, because they can be long.
pub(super) fn stale(since: &[Entry]) -> Problem {
    let earlier = (since.len() > NAMED_CHANGES).then(|| "and more before that".to_owned());
    let named: Vec<_> = since.iter().rev().take(NAMED_CHANGES).map(describe).chain(earlier).collect();
    let changes = if named.is_empty() { String::new() } else { format!(" ({})", named.join("; ")) };
    let detail = format!(
        "the link no longer has the version in If-Match{changes}, so nothing was changed; read it again, and send its \
         new ETag"
    );
    Problem::new(ProblemKind::LinkChanged, detail)
}

fn describe(Entry { version, at: _, by, action, changes }: &Entry) -> String {
    let what = match action {
        Action::Changed | Action::HandedOver => {
            let fields: Vec<_> = changes.iter().map(|change| format!("`{}`", change.field)).collect();
            format!("changed {}", fields.join(", "))
        }
        Action::Created | Action::Reclaimed => "created it".to_owned(),
        Action::Binned => "moved it to the bin".to_owned(),
        Action::Restored => "restored it".to_owned(),
        Action::Unrecorded => "made changes that weren't recorded".to_owned(),
    };
    format!("version {version}: {} {what}", by.as_ref().map_or("somebody", |by| &by.name))
}

/// Converts a link error to an API error. A request for a missing link or another owner's link counts against the rate
/// limit on guessing codes, unless the caller is an admin.
pub fn refused(error: LinkError, caller: Caller) -> Problem {
    let is_guess = matches!(error, LinkError::Missing | LinkError::Foreign) && !caller.scopes.allow(Scope::Admin);
    let problem = Problem::from(error);
    if is_guess { problem.guessed() } else { problem }
}
