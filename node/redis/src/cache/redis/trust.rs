//! The rules for when a node trusts a value in Redis.
//!
//! Redis may lose its data, or return to an old state: after a restart, from an old dump, by FLUSHALL, or because
//! a replica that lagged behind was promoted. In a cluster or behind a proxy, the node's connection may not even break.
//! So each node keeps a *bookmark* in each section of the cache: a number that it raises together with the changes that
//! it records, and reads together with values. A *session* lasts while the connection holds and no bookmark is behind.
//!
//! 1. In a new session, the node trusts nothing until it has recorded in Redis every change in the database's change
//!    record.
//! 2. After that, it trusts a link if the link was read on the current timeline, at or after the position at which the
//!    change record begins. An older value may lack a change that was already deleted from the record.
//! 3. The node continues to record changes in the same session, in order. Its trust ends if a change can't be
//!    recorded, if the session ends, or if the timeline changes.
//!
//! Why this is enough: a link that was read at position p contains every change up to p. Each later change was
//! recorded, either in the replay or after it. Recording a change removes older values and leaves a minimum version,
//! below which no value can be stored. Nodes write only in a session that they trust. They drop writes that waited for
//! more than a few seconds, and record each change after the writes that they sent before it. So a minimum version is
//! no longer needed when it expires after ten minutes.
//!
//! For rule 2, the record must show where it begins, even if nothing has changed for hours. So it is never empty:
//! deleting old changes keeps the newest of them, and a record that is new or was emptied gets a first entry whose
//! number is above all numbers ever used (`node/storage/src/postgres/change_record.rs`). An empty record would not show
//! whether nothing had ever changed or all changes had been deleted.

use parking_lot::RwLock;
use stint_model::links::ports::change_feed::FeedPosition;

use super::keys::Layout;
use super::value::Stamp;

/// A period in which the node keeps one connection to Redis, and Redis loses no data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Session {
    /// Identifies the connection. It rises with each reconnect.
    pub(super) generation: u64,
    /// The value of the node's *bookmarks* (counters in Redis that reveal data loss) when the session began.
    pub(super) number: u64,
    /// How this deployment's keys are named. That can change only if Redis loses its data, which ends the session.
    pub(super) layout: Layout,
}

/// Which values are trusted, and in which session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct TrustScope {
    pub(super) session: Session,
    /// A cached value must have been read on this database timeline, and a link also at or after this position in the
    /// change record.
    pub(super) covered: FeedPosition,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum TrustState {
    #[default]
    None,
    Replaying(Session),
    Trusted(TrustScope),
}

/// Whether this node trusts Redis, and in which session.
#[derive(Debug, Default)]
pub(super) struct Trust {
    state: RwLock<TrustState>,
}

impl TrustScope {
    /// Whether a cached link is fresh enough to use. `stamp` says when it was read from the database.
    pub(super) fn includes_link(&self, stamp: Stamp) -> bool {
        stamp.as_of.timeline == self.covered.timeline && stamp.as_of.seq >= self.covered.seq
    }

    /// Whether a cached alias may be used. Its age doesn't matter, because aliases never change. But a failover may
    /// have undone it, so the Postgres timeline must be the same.
    pub(super) fn includes_key(&self, stamp: Stamp) -> bool {
        stamp.as_of.timeline == self.covered.timeline
    }
}

impl Trust {
    /// Which cached values may be used. `None` while the node doesn't trust Redis.
    pub(super) fn scope(&self) -> Option<TrustScope> {
        match *self.state.read() {
            TrustState::Trusted(scope) => Some(scope),
            TrustState::None | TrustState::Replaying(_) => None,
        }
    }

    /// The current session, trusted or not yet.
    pub(super) fn session(&self) -> Option<Session> {
        match *self.state.read() {
            TrustState::None => None,
            TrustState::Replaying(session) => Some(session),
            TrustState::Trusted(scope) => Some(scope.session),
        }
    }

    /// Marks the start of replaying the change record into Redis. No cached value is trusted until `finish`.
    pub(super) fn begin(&self, session: Session) {
        *self.state.write() = TrustState::Replaying(session);
    }

    /// Starts trusting Redis after the change record was replayed. Returns false if `session` has ended meanwhile.
    pub(super) fn finish(&self, session: Session, covered: FeedPosition) -> bool {
        let mut state = self.state.write();
        let is_replaying = *state == TrustState::Replaying(session);
        if is_replaying {
            *state = TrustState::Trusted(TrustScope { session, covered });
        }
        is_replaying
    }

    /// Gives up this session, if it is still the current one.
    pub(super) fn lose(&self, session: Session) {
        let mut state = self.state.write();
        if matches!(
            *state,
            TrustState::Replaying(lost) | TrustState::Trusted(TrustScope { session: lost, .. }) if lost == session
        ) {
            *state = TrustState::None;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::server::KeySpace;

    const HERE: Session =
        Session { generation: 1, number: 1, layout: Layout { space: KeySpace::First, has_slots: false } };
    const RECONNECTED: Session = Session { generation: 2, ..HERE };
    const COVERED: FeedPosition = FeedPosition { timeline: 2, seq: 100 };

    fn stamp(timeline: u32, seq: i64) -> Stamp {
        Stamp { version: 1, as_of: FeedPosition { timeline, seq } }
    }

    #[test]
    fn nothing_is_trusted_before_a_replay_is_finished() {
        let trust = Trust::default();
        assert_eq!((trust.scope(), trust.session()), (None, None));
        assert!(!trust.finish(HERE, COVERED), "no replay was begun");
        trust.begin(HERE);
        assert_eq!((trust.scope(), trust.session()), (None, Some(HERE)));
        assert!(trust.finish(HERE, COVERED));
        assert_eq!(trust.scope(), Some(TrustScope { session: HERE, covered: COVERED }));
        trust.begin(HERE);
        assert_eq!(trust.scope(), None, "nothing is trusted during another replay");
    }

    #[test]
    fn a_link_is_trusted_only_on_the_covered_timeline_and_from_the_covered_position() {
        let scope = TrustScope { session: HERE, covered: COVERED };
        assert!(scope.includes_link(stamp(2, 100)) && scope.includes_link(stamp(2, 101)));
        assert!(!scope.includes_link(stamp(2, 99)), "the link may lack a change that was deleted from the record");
        assert!(!scope.includes_link(stamp(1, 200)) && !scope.includes_link(stamp(3, 200)), "of another timeline");
        assert!(scope.includes_key(stamp(2, 0)) && !scope.includes_key(stamp(1, 200)));
    }

    #[test]
    fn losing_a_session_ends_the_replay_and_the_trust_of_this_session_only() {
        let trust = Trust::default();
        trust.begin(HERE);
        trust.lose(HERE);
        assert!(!trust.finish(HERE, COVERED));
        trust.begin(RECONNECTED);
        trust.lose(HERE);
        assert!(!trust.finish(HERE, COVERED) && trust.finish(RECONNECTED, COVERED));
        trust.lose(HERE);
        assert!(trust.scope().is_some(), "a late failure of an old session");
        trust.lose(RECONNECTED);
        assert_eq!(trust.scope(), None);
    }
}
