//! The problems of allocators that recover from a loss.

use stint_idgen::allocator::Refusal;

use super::{Problem, ProblemKind};

/// The problem for a refusal of the allocators, if it is about a pause, an import or an upgrade.
pub(super) fn refused(refusal: &Refusal) -> Option<Problem> {
    Some(match refusal {
        Refusal::Paused(_) => Problem::new(
            ProblemKind::NamespacePaused,
            format!("{refusal}; an admin can end the pause: see \"Resume a namespace\" in docs/running/backup.md"),
        ),
        Refusal::FloorTooLow { .. } => Problem::field(ProblemKind::InvalidField, "floor", refusal.to_string()),
        Refusal::MemberIsOlder(_) | Refusal::ImportUnfinished => {
            Problem::new(ProblemKind::Unavailable, refusal.to_string())
        }
        _ => return None,
    })
}
