//! The origin of an ID, as far as the allocator remembers it.

use serde::{Deserialize, Serialize};

use super::{GrantId, HolderId};
use crate::IdRange;

/// The origin of an ID in a namespace.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum IdOrigin {
    /// The namespace doesn't contain this ID. It is out of range, or belongs to a sequence with another offset.
    Foreign,
    /// The ID has not been granted yet.
    NotGranted,
    /// The ID belongs to a grant that the allocator remembers.
    Granted(GrantRecord),
    /// The ID was granted, or skipped, at or before this time. The allocator has forgotten the details.
    Forgotten {
        /// The time in Unix milliseconds.
        before_ms: u64,
    },
}

/// A grant that the allocator remembers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GrantRecord {
    /// The grant's number.
    pub grant: GrantId,
    /// The counters that were granted.
    pub range: IdRange,
    /// The holder that received the grant.
    pub holder: HolderId,
    /// The holder's display name, from its last request. Empty if the holder is forgotten.
    pub label: String,
    /// The timestamp of the grant, in Unix milliseconds. It is 0 if version 1 made the grant and recorded no time.
    pub granted_at_ms: u64,
    /// Whether the grant is live, returned or lost.
    pub fate: GrantFate,
}

/// The state of a grant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum GrantFate {
    /// The holder hasn't reported its use yet.
    Live,
    /// The holder reported its use. Counters below `used_to` were issued, and the others never will be.
    Returned {
        /// One past the last counter used.
        used_to: u64,
    },
    /// The node with this block sent no requests for too long, so it is unknown how many IDs it issued.
    Lost,
}
