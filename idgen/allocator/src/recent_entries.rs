//! Remembers the last entries that a member has applied, so that it can check whether its log has an entry that a node
//! or another member has seen. `group::rollback` acts on the result.
//!
//! In Raft, a term and an index identify an entry. That is no longer true after a rollback, because the log then grows
//! again with the same terms and indexes. So a [`Position`] also contains three values of the state after the entry,
//! which serve as its fingerprint.
//!
//! The positions are kept only in memory. After a restart, a member collects them again while it applies the entries
//! that follow its snapshot.

use std::collections::VecDeque;

use http::HeaderMap;
use serde::{Deserialize, Serialize};
use stint_idgen::allocator::{Loss, State};

use crate::types::LogId;

/// The header with the leader's [`Progress`]. In a node's call, it is the last one that the node has received.
const POSITION: &str = "stint-position";
/// How many entries are remembered. They last for half a minute at the highest rate of commits, and a node renews its
/// position once a second.
const KEPT: usize = 1 << 16;

/// Identifies a committed log entry, by its index and term and by the state after it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Position {
    pub(crate) index: u64,
    pub(crate) term: u64,
    /// The highest timestamp applied up to this entry, in Unix milliseconds.
    pub(crate) clock_ms: u64,
    last_grant: u64,
    pub(crate) restored_at_ms: u64,
}

/// How far a leader has come. Nodes send it back, so that the leader notices a rollback.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Progress {
    /// [`State::generation`]. It comes first in the order, because a recovery can follow a rollback to a lower index.
    #[serde(with = "as_option")]
    pub(crate) generation: u64,
    /// The last applied entry.
    pub(crate) position: Position,
    /// How many commands the leader has answered from its windows in this term. They leave no trace in the log.
    pub(crate) from_memory: u64,
    /// How often the floors have changed below which nodes must drop their IDs.
    pub(crate) revocations: u64,
    /// A random number for each time that a member leads, because terms repeat after a rollback.
    pub(crate) run: u64,
}

/// The positions of the last applied entries, the oldest first. Their indexes have a gap where the member has installed
/// a snapshot from the leader.
#[derive(Debug, Default)]
pub(crate) struct RecentEntries {
    positions: VecDeque<Position>,
    /// The progress after the last entry, as far as the log shows it.
    progress: Option<Progress>,
}

impl Position {
    pub(crate) fn after(id: LogId, state: &State) -> Self {
        Self {
            index: id.index,
            term: id.leader_id.term,
            clock_ms: state.clock_ms(),
            last_grant: state.last_grant().0,
            restored_at_ms: state.restored_at_ms(),
        }
    }
}

impl Progress {
    /// The progress in the headers of a call or an answer.
    pub(crate) fn of_headers(headers: &HeaderMap) -> Option<Self> {
        let mut numbers = headers.get(POSITION)?.to_str().ok()?.split('-').map(|number| number.parse().ok());
        let mut next = || numbers.next()?;
        let position =
            Position { index: next()?, term: next()?, clock_ms: next()?, last_grant: next()?, restored_at_ms: next()? };
        Some(Self { position, from_memory: next()?, generation: next()?, revocations: next()?, run: next()? })
    }

    /// Adds the progress to the headers, if it is known.
    pub(crate) fn put_into(progress: Option<Self>, headers: &mut HeaderMap) {
        if let Some(Self { generation, position, from_memory, revocations, run }) = progress {
            let Position { index, term, clock_ms, last_grant, restored_at_ms } = position;
            let text = format!(
                "{index}-{term}-{clock_ms}-{last_grant}-{restored_at_ms}-{from_memory}-{generation}-{revocations}-{run}"
            );
            headers.insert(POSITION, text.try_into().expect("digits and hyphens fit into a header"));
        }
    }
}

/// In calls, the generation has the form of an `Option`. Postcard has no field names, so members and nodes of different
/// releases must agree on each byte.
mod as_option {
    use serde::de::Error as _;
    use serde::{Deserialize as _, Deserializer, Serializer};

    #[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
    pub(super) fn serialize<S: Serializer>(generation: &u64, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_some(generation)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
        Option::deserialize(deserializer)?.ok_or_else(|| D::Error::missing_field("generation"))
    }
}

impl RecentEntries {
    /// Remembers an entry. `state` is the state after it.
    pub(crate) fn note(&mut self, id: LogId, state: &State) {
        let position = Position::after(id, state);
        let revocations = state.revoked_floors().changes;
        let generation = state.generation();
        self.progress = Some(Progress { generation, position, from_memory: 0, revocations, run: 0 });
        self.push(position);
    }

    pub(crate) const fn progress(&self) -> Option<Progress> {
        self.progress
    }

    fn push(&mut self, position: Position) {
        if self.positions.len() == KEPT {
            self.positions.pop_front();
        }
        self.positions.push_back(position);
    }

    /// Whether this member remembers a different entry at the index of `other`.
    pub(crate) fn contradicts(&self, other: Position) -> bool {
        self.positions.binary_search_by_key(&other.index, |own| own.index).is_ok_and(|at| self.positions[at] != other)
    }

    /// Whether a log that has the entry `id` must differ from the entries that this member has applied.
    pub(crate) fn excludes(&self, id: LogId) -> bool {
        let at = self.positions.partition_point(|applied| applied.index < id.index);
        match self.positions.get(at) {
            Some(applied) if applied.index == id.index => applied.term != id.leader_id.term,
            // The entry at that index is forgotten, but terms never fall within a log.
            Some(later) => later.term < id.leader_id.term,
            None => false,
        }
    }

    pub(crate) fn last(&self) -> Option<Position> {
        self.positions.back().copied()
    }

    /// Whether `seen`, which is from before the last recovery, proves a longer loss than that recovery has covered.
    ///
    /// A recovery skips for the time between the start of the loss and the group's time. If the clocks went back with
    /// the disks, the lost history may have gone on for much longer. Then it has entries that are later than the
    /// recovery. The largest skip covers those too, so this can lead to only one further recovery.
    pub(crate) fn has_skipped_too_little_for(&self, seen: Progress) -> bool {
        let Some(own) = self.progress else { return false };
        let recovered_at_ms = own.position.restored_at_ms;
        let skipped_since = own.generation.saturating_sub(seen.generation);
        if seen.position.clock_ms <= recovered_at_ms || skipped_since >= Loss::Unknown.skipped_ids(recovered_at_ms) {
            return false;
        }
        // A rehearsal's copy has later entries too, but after a recovery of its own, which this log never had.
        let has_same_past = |applied: &Position| applied.restored_at_ms == seen.position.restored_at_ms;
        self.lacks_since_ms(seen.position).is_some() && self.positions.iter().any(has_same_past)
    }

    /// Detects a rollback. If the log is known to lack the entry that a node has `seen`, returns when the loss began:
    /// the timestamp of the last entry that can precede `seen`, or 0 if that entry is forgotten.
    pub(crate) fn lacks_since_ms(&self, seen: Position) -> Option<u64> {
        let at = self.positions.partition_point(|applied| applied.index < seen.index);
        if let Some(applied) = self.positions.get(at) {
            // `applied` is the first remembered entry at or after the index of `seen`. If it comes after, the log had
            // an entry at that index, but this member can't compare it: it is too old, or was part of a snapshot. That
            // is normal for a node that was cut off for a while, so it counts as no loss and causes no skip. The price
            // is that a rollback goes unnoticed if, before any node reports it, the log has grown past the lost entry's
            // index again and this member has also forgotten the new entry at that index.
            let is_forgotten = applied.index > seen.index;
            if is_forgotten || *applied == seen {
                return None;
            }
        }
        // The log ends before `seen`, or has another entry in its place. The entries just before that place may have
        // been written after the rollback, and counting from them would make the loss seem shorter than it is. Their
        // timestamps give them away: if the clocks are right, they are later than that of `seen`.
        let last_before_loss = self.positions.range(..at).rev().find(|applied| applied.clock_ms <= seen.clock_ms);
        Some(last_before_loss.map_or(0, |applied| applied.clock_ms))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn position(term: u64, index: u64, clock_ms: u64) -> Position {
        Position { index, term, clock_ms, last_grant: 0, restored_at_ms: 0 }
    }

    #[test]
    fn a_progress_keeps_its_bytes_in_calls() {
        let progress = Progress { generation: 9, position: position(2, 3, 4), from_memory: 5, revocations: 6, run: 7 };
        let bytes = [1, 9, 3, 2, 4, 0, 0, 5, 6, 7];
        assert_eq!(postcard::to_vec(&progress).unwrap(), bytes);
        assert_eq!(postcard::from_bytes_exact::<Progress>(&bytes).unwrap(), progress);
    }

    #[test]
    fn a_lost_entry_is_noticed_even_if_the_log_has_grown_past_it_again() {
        let mut recent_entries = RecentEntries::default();
        for (term, index, clock_ms) in [(1, 10, 100), (1, 11, 200), (2, 12, 200), (2, 13, 900), (2, 14, 950)] {
            recent_entries.push(position(term, index, clock_ms));
        }
        for ((term, index, clock_ms), expected) in [
            ((1, 3, 50), None),
            ((1, 11, 200), None),
            ((2, 14, 950), None),
            ((1, 12, 300), Some(200)),
            ((2, 14, 500), Some(200)),
            ((1, 99, 800), Some(200)),
            ((1, 10, 70), Some(0)),
        ] {
            assert_eq!(recent_entries.lacks_since_ms(position(term, index, clock_ms)), expected, "entry {index}");
        }
    }
}
