//! Keeps a member from starting an election while the previous one is still being written to slow disks.
//!
//! An election takes five writes, one after the other: the candidate's vote, a voter's, the winner's result, the same
//! on a follower, and the first entry. openraft's timer is fixed, and would start over before they have ended. So after
//! an election, the member holds back its pre-votes: the slower its disk and the more elections have failed, the
//! longer.
//!
//! Guarantees: the first election after a working leader isn't delayed. This only ever prevents a candidacy, so it
//! affects neither safety nor the members that `group::recovery` keeps out of elections.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::disk::{MemberDisk, STALLED_AFTER};
use crate::state_machine::StateMachine;
use crate::transport::RoundTrip;

/// The time allowed for an election, as a multiple of the disk's write time: five sequential writes, plus the backoff
/// of a new leader whose first answers are late.
pub(crate) const WRITES_PER_ELECTION: u32 = 10;
/// The time that the next leader needs before it asks for votes, as a multiple of the disk's write time.
const WRITES_PER_HAND_OVER: u32 = 4;
/// The additional backoff after the second election in a row. It doubles with each further election.
const FIRST_PAUSE: Duration = Duration::from_millis(100);
const LONGEST_PAUSE: Duration = Duration::from_secs(5);
/// How long to let a rival candidate go first, not counting disk writes: its election timeout, plus round trips.
const RIVAL_HEAD_START: Duration = Duration::from_millis(400);
/// A warning is logged after this many elections within this time, even if some had a winner.
const FREQUENT: (u64, Duration) = (3, Duration::from_mins(1));
/// If a disk write takes longer than this, the warning about frequent elections blames the disk.
const SLOW_WRITE: Duration = Duration::from_millis(100);

/// Decides when this member may stand for election.
#[derive(Debug)]
pub(crate) struct Elections {
    state: StateMachine,
    disk: Arc<dyn MemberDisk>,
    round_trip: RoundTrip,
    backoff: Mutex<Backoff>,
    /// The last term with a rival candidate that has priority over this member in the next election.
    split_term: Mutex<Option<u64>>,
    recent: Mutex<Recent>,
}

/// The term and the time from which recent elections are counted.
#[derive(Debug, Default)]
struct Recent(Option<(u64, Instant)>);

#[derive(Debug, Default)]
struct Backoff {
    /// The member's term at its last election timeout.
    term: u64,
    /// The last term whose leader is known to have committed an entry.
    working_term: u64,
    /// The number of elections since `working_term`.
    failures: u32,
    until: Option<Instant>,
}

impl Elections {
    pub(crate) fn new(state: StateMachine, disk: Arc<dyn MemberDisk>, round_trip: RoundTrip) -> Self {
        let (backoff, split_term, recent) = Default::default();
        Self { state, disk, round_trip, backoff, split_term, recent }
    }

    /// Whether this member, which is in `term`, may ask for pre-votes now.
    pub(crate) fn may_stand(&self, term: u64) -> bool {
        let working_term = self.state.read(|replica| replica.last_applied.map_or(0, |id| id.leader_id.term));
        let mut backoff = self.backoff.lock();
        let write_time = self.disk.write_time();
        self.log_if_frequent(term, write_time);
        backoff.update(term, working_term, write_time);
        // If this term has had a stronger rival but no working leader, the vote was probably split. The rival's head
        // start is added only once, so the term is taken out.
        let split_term = self.split_term.lock().take();
        if split_term == Some(term) && term > working_term {
            let delay = self.round_trip.scale(RIVAL_HEAD_START) + write_time.min(STALLED_AFTER) * WRITES_PER_HAND_OVER;
            backoff.until = backoff.until.map(|until| until + delay);
        }
        let has_waited = backoff.until.is_none_or(|until| Instant::now() >= until);
        // A member whose disk hangs couldn't even write its own vote.
        has_waited && self.disk.waiting() <= STALLED_AFTER
    }

    /// Lets a rival candidate of `term` go first in the next election. With slow disks, the vote would otherwise often
    /// be split again.
    pub(crate) fn give_way(&self, term: u64) {
        *self.split_term.lock() = Some(term);
    }

    fn log_if_frequent(&self, term: u64, write_time: Duration) {
        let frequent = self.recent.lock().frequent(term);
        if let Some(elections) = frequent {
            let cause = if write_time > SLOW_WRITE {
                "this member's disk is slow"
            } else {
                "another member is slow, or the members are further apart than cluster.round_trip says"
            };
            tracing::warn!(elections, term, ?write_time, "repeated elections; probably {cause}");
        }
    }

    /// Delays this member's candidacy while the leader of `term` transfers leadership, so that the successor has time
    /// to write its vote.
    pub(crate) fn await_successor(&self, term: u64) {
        let until = Some(Instant::now() + self.disk.write_time().min(STALLED_AFTER) * WRITES_PER_HAND_OVER);
        *self.backoff.lock() = Backoff { term, working_term: term, failures: 0, until };
    }
}

impl Recent {
    /// The number of elections up to `term`, if they are frequent. The count then starts again.
    fn frequent(&mut self, term: u64) -> Option<u64> {
        let (limit, period) = FREQUENT;
        if self.0.is_some_and(|(_, since)| since.elapsed() > period) {
            self.0 = None;
        }
        let (first_term, _) = *self.0.get_or_insert((term, Instant::now()));
        let elections = term.saturating_sub(first_term);
        if elections < limit {
            return None;
        }
        self.0 = None;
        Some(elections)
    }
}

impl Backoff {
    /// Called at each election timeout. A leader that has committed an entry resets the backoff. A higher `term`
    /// without such a leader means that an election has begun, and may still be waiting for the disks. It gets one
    /// pause, which further timeouts in the same term don't extend.
    fn update(&mut self, term: u64, working_term: u64, write_time: Duration) {
        if working_term > self.working_term {
            *self = Self { term: working_term, working_term, ..Self::default() };
        }
        if term <= self.term {
            return;
        }
        let doubled = self.failures.checked_sub(1).map_or(0, |doublings| 2_u32.saturating_pow(doublings));
        // Cap the estimate, because a single hung write says little about the next writes.
        let expected = write_time.min(STALLED_AFTER * (self.failures + 1));
        self.until = Some(Instant::now() + expected * WRITES_PER_ELECTION + LONGEST_PAUSE.min(FIRST_PAUSE * doubled));
        self.term = term;
        self.failures += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn three_elections_within_a_minute_are_frequent() {
        let mut recent = Recent::default();
        assert_eq!([7, 7, 9, 10, 10, 12].map(|term| recent.frequent(term)), [None, None, None, Some(3), None, None]);
        tokio::time::advance(Duration::from_secs(61)).await;
        assert_eq!(recent.frequent(13), None);
    }

    #[tokio::test(start_paused = true)]
    async fn the_pause_grows_with_failed_elections_and_ends_with_a_working_leader() {
        let mut backoff = Backoff::default();
        let mut pause_ms = |term, working_term, write_ms| {
            backoff.update(term, working_term, Duration::from_millis(write_ms));
            backoff.until.map_or(0, |until| (until - Instant::now()).as_millis())
        };
        assert_eq!(pause_ms(1, 1, 400), 0);
        assert_eq!([2, 2, 3, 4, 5].map(|term| pause_ms(term, 1, 1)), [10, 10, 110, 210, 410]);
        assert_eq!(pause_ms(5, 5, 1), 0);
        assert_eq!(pause_ms(6, 5, 400), 4_000);
        assert_eq!((7..99).map(|term| pause_ms(term, 5, 0)).max(), Some(5_000));
    }
}
