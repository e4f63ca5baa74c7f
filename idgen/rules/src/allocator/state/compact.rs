//! Compact namespaces: ordered namespaces for numbers that people read, such as those of tickets.
//!
//! **Invariant: a compact namespace's counter rises only when IDs are taken or an operator raises it.** So it does
//! without everything that leaves gaps in other namespaces:
//!
//! - **No blocks.** A node that stops would lose the rest of its block. Each request sends
//!   [`TakeCompact`](crate::allocator::Command::TakeCompact) instead, for just the IDs that it needs.
//! - **No windows.** The leader commits each such command, even with `cluster.ordered_window`, because a new leader
//!   would begin after the old one's window.
//! - **No early retries.** While the group is only slow, a node waits for its answer instead of asking another member,
//!   which would take further IDs.
//! - **No skips.** A restart skips nothing, and a known loss of log entries pauses the namespace until an operator says
//!   where it continues. So after a rollback that nobody notices, its IDs repeat.
//!
//! What can still leave a gap is an answer that is lost, for example in a failover.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::State;
use crate::allocator::{NamespaceName, Refusal, Reply};

/// The namespaces that never skip IDs, and the prefixes of the patterns that create such namespaces.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Compact {
    pub(super) namespaces: BTreeSet<NamespaceName>,
    pub(super) patterns: BTreeSet<NamespaceName>,
}

impl Compact {
    pub(super) fn is_empty(&self) -> bool {
        self.namespaces.is_empty() && self.patterns.is_empty()
    }
}

impl State {
    /// Whether the namespace is compact: it is ordered, and never skips IDs.
    pub fn is_compact(&self, name: &NamespaceName) -> bool {
        self.compact.namespaces.contains(name)
    }

    /// The prefixes of the patterns, such as `tickets.*`, that create compact namespaces, which never skip IDs.
    pub const fn compact_patterns(&self) -> &BTreeSet<NamespaceName> {
        &self.compact.patterns
    }

    /// Takes counters of a namespace that is neither periodic nor scrambled. Refuses if `compact` doesn't match the
    /// namespace's kind.
    pub(super) fn take_plain(&mut self, name: &NamespaceName, count: u64, compact: bool) -> Result<Reply, Refusal> {
        self.check_plain(name)?;
        if compact == self.is_compact(name) { self.take_exactly(name, count) } else { Err(self.lacks_shape(name)) }
    }

    /// Pauses all compact namespaces and patterns after a loss of log entries, because they must not skip IDs.
    pub(super) fn pause_compact(&mut self) {
        self.recovery.paused.extend(self.compact.namespaces.iter().cloned());
        for (prefix, pattern) in &mut self.patterns {
            pattern.paused |= self.compact.patterns.contains(prefix);
        }
    }

    /// Checks the invariants of decoded data. The error names the broken invariant.
    pub(super) fn check_compact(&self) -> Result<(), &'static str> {
        let Compact { namespaces, patterns } = &self.compact;
        let is_valid = namespaces.iter().all(|name| self.is_ordered(name) && self.shape(name).is_none())
            && patterns.iter().all(|prefix| self.patterns.get(prefix).is_some_and(|pattern| pattern.ordered));
        if is_valid { Ok(()) } else { Err("a compact namespace or pattern is missing, or is no ordered counter") }
    }
}

#[cfg(test)]
mod tests;
