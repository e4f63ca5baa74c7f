//! API errors while the allocators are being restored from a backup, or upgraded.

use stint_idgen::allocator::Refusal;

use super::{Problem, ProblemKind};

/// Converts the allocators' refusal to an API error. `None` unless it is about a namespace that is paused after a
/// restore, an unfinished `stint cluster import`, or an allocator that isn't upgraded yet.
pub(super) fn refused(refusal: &Refusal) -> Option<Problem> {
    Some(match refusal {
        Refusal::Paused(_) => Problem::new(
            ProblemKind::NamespacePaused,
            format!("{refusal}; an admin can end the pause: see \"Resume a namespace\" in docs/running/backup.md"),
        ),
        Refusal::FloorTooLow { .. } => Problem::field(ProblemKind::InvalidField, "floor", refusal.to_string()),
        Refusal::MemberIsOlder(_) | Refusal::ImportUnfinished | Refusal::SettingChanged(_) => {
            Problem::new(ProblemKind::Unavailable, refusal.to_string())
        }
        _ => return None,
    })
}
