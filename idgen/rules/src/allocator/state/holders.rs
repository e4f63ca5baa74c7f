//! The holders of ranges: the last reply to each, its live grants, and when it was last seen.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::allocator::{GrantId, HolderId, NamespaceName, Reply};

/// The maximum length of a holder's label. Longer labels are truncated, because they are only for display.
const MAX_LABEL_BYTES: usize = 128;

/// The holders, with an index by time. A holder isn't forgotten as long as one of its grants is live.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Holders {
    by_id: BTreeMap<HolderId, Holder>,
    /// An index of `by_id`, sorted by when each holder was last seen, the oldest first.
    #[serde(skip)]
    by_time: BTreeSet<(u64, HolderId)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Holder {
    pub(super) label: String,
    pub(super) seen_ms: u64,
    /// The number of the holder's last grant request. `asked` and `reply` belong to that request.
    pub(super) request: u64,
    pub(super) asked: GrantRequest,
    pub(super) reply: Reply,
    /// The holder's live grants, each with its number of IDs.
    #[serde(skip)]
    pub(super) held: BTreeMap<GrantId, u64>,
}

/// The content of a grant request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct GrantRequest {
    pub(super) namespace: NamespaceName,
    pub(super) want: u64,
}

impl Holders {
    pub(super) fn len(&self) -> usize {
        self.by_id.len()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&HolderId, &Holder)> {
        self.by_id.iter()
    }

    pub(super) fn find(&self, id: HolderId) -> Option<&Holder> {
        self.by_id.get(&id)
    }

    /// Records that a known holder is still active.
    pub(super) fn touch(&mut self, id: HolderId, now_ms: u64) -> Option<&Holder> {
        let holder = self.by_id.get_mut(&id)?;
        self.by_time.remove(&(holder.seen_ms, id));
        holder.seen_ms = now_ms;
        self.by_time.insert((now_ms, id));
        Some(holder)
    }

    /// Stores a holder's latest reply. Its grants stay.
    pub(super) fn answer(&mut self, id: HolderId, now_ms: u64, mut latest: Holder) {
        latest.seen_ms = now_ms;
        if let Some(former) = self.by_id.remove(&id) {
            self.by_time.remove(&(former.seen_ms, id));
            latest.held = former.held;
        }
        self.by_id.insert(id, latest);
        self.by_time.insert((now_ms, id));
    }

    pub(super) fn hold(&mut self, id: HolderId, grant: GrantId, ids: u64) {
        self.by_id.get_mut(&id).expect("a holder is recorded before its first grant").held.insert(grant, ids);
    }

    pub(super) fn release(&mut self, id: HolderId, grant: GrantId) {
        self.by_id.get_mut(&id).expect("a holder outlives its grants").held.remove(&grant);
    }

    pub(super) fn first_held(&self, id: HolderId) -> Option<GrantId> {
        self.by_id.get(&id)?.held.keys().next().copied()
    }

    /// The holder that was silent longest, and when it was last seen.
    pub(super) fn longest_silent(&self) -> Option<(u64, HolderId)> {
        self.by_time.first().copied()
    }

    /// Forgets a holder that has no grants.
    pub(super) fn forget(&mut self, id: HolderId) {
        if let Some(holder) = self.by_id.remove(&id) {
            debug_assert!(holder.held.is_empty(), "a holder outlives its grants");
            self.by_time.remove(&(holder.seen_ms, id));
        }
    }

    /// Caps all stored timestamps at `now_ms`, after the state's clock was set back.
    pub(super) fn reset_time(&mut self, now_ms: u64) {
        self.by_time.clear();
        for (&id, holder) in &mut self.by_id {
            holder.seen_ms = holder.seen_ms.min(now_ms);
            if let Reply::Granted(grant) = &mut holder.reply {
                grant.granted_at_ms = grant.granted_at_ms.min(now_ms);
            }
            self.by_time.insert((holder.seen_ms, id));
        }
    }

    /// Rebuilds the indexes, which snapshots don't contain. Returns `None` if a grant's holder is missing.
    pub(super) fn index(&mut self, grants: impl Iterator<Item = (HolderId, GrantId, u64)>) -> Option<()> {
        self.by_time = self.by_id.iter().map(|(&id, holder)| (holder.seen_ms, id)).collect();
        for (id, grant, ids) in grants {
            self.by_id.get_mut(&id)?.held.insert(grant, ids);
        }
        Some(())
    }
}

impl Holder {
    /// A holder with its latest reply. [`Holders::answer`] sets when it was seen and which grants it has.
    pub(super) fn new(label: &str, request: u64, asked: GrantRequest, reply: Reply) -> Self {
        Self { label: bounded_label(label), seen_ms: 0, request, asked, reply, held: BTreeMap::new() }
    }
}

/// Truncates a label to [`MAX_LABEL_BYTES`].
pub(super) fn bounded_label(label: &str) -> String {
    label[..label.floor_char_boundary(MAX_LABEL_BYTES)].to_owned()
}

pub(super) const fn label_is_bounded(label: &str) -> bool {
    label.len() <= MAX_LABEL_BYTES
}
