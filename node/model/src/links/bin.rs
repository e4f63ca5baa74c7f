//! What the bin keeps of a deleted link, and for how long.

use std::time::Duration;

use super::link::LinkContent;
use crate::values::timestamp::UnixMs;

/// For how long a deleted link can be restored or reclaimed.
pub const KEPT_FOR: Duration = Duration::from_hours(30 * 24);

/// The content of a link in the bin. The link itself is a tombstone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Binned {
    /// The content when the link was deleted.
    pub content: LinkContent,
    pub deleted_at: UnixMs,
    /// The name of the person or API key that deleted the link.
    pub deleted_by: Option<String>,
}

impl Binned {
    /// From this time on, the link can't be restored, even if its content hasn't been erased yet.
    pub fn kept_until(&self) -> UnixMs {
        self.deleted_at.plus(KEPT_FOR)
    }

    /// The cutoff at `now`: links that were deleted up to the returned time can't be restored any more.
    pub fn expired_up_to(now: UnixMs) -> UnixMs {
        now.minus(KEPT_FOR)
    }
}
