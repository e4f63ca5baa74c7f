//! What a node remembers about its database servers: the last check of each, the current or last primary, and the
//! highest timelines that it knows of.
//!
//! The methods here bring that memory up to date after a check. They decide nothing about the use of a server, which
//! `rules.rs` does from the result.

use std::time::Duration;

use stint_model::health::database::{LossyFailover, WriteBlocker};
use stint_model::values::timestamp::UnixMs;
use stint_telemetry::failing::FailureTracker;
use tokio::time::Instant;

use super::allowance::Allowance;
use super::check::{Check, Commits, Lineage, Progress, Role};
use super::distance::RoundTrips;
use super::lag::{Behind, History, PrimaryView};
use super::pool::Pool;
use super::probe_error::ProbeError;
use super::reasons::Exclusion;
use super::record::TimelineRecord;

/// How long after a new timeline older servers still confirm keys and sessions. Distant nodes need this time to move.
const SUPERSEDED_AFTER: Duration = Duration::from_secs(30);

/// A server that says it is a primary: its index in `Tracker::servers`, and its cluster and timeline.
pub(super) type Candidate = (usize, Lineage);

/// The tracker's mutable state, behind its mutex.
#[derive(Debug, Default)]
pub(super) struct State {
    pub(super) seen: Vec<ServerState>,
    /// The index of the server that is used as the primary.
    pub(super) current: Option<usize>,
    /// The last server that was the primary, with its cluster and timeline.
    pub(super) last: Option<Candidate>,
    /// The timeline of the current or last primary, including the offset that nodes add after a restore or upgrade.
    pub(super) timeline: u32,
    /// The timeline record of the current or last primary, and since when the node has it.
    pub(super) record: TimelineRecord,
    pub(super) record_since: Option<Instant>,
    /// The highest Postgres timeline that any node is known to have used, including the offset for restores and
    /// upgrades.
    pub(super) newest: u32,
    pub(super) timeline_history: TimelineHistory,
    /// The highest timeline, as Postgres reports it, on which this node has seen a primary of the cluster in use.
    pub(super) highest_pg_timeline: u32,
    /// The system identifiers of clusters that were replaced, or are only copies.
    pub(super) foreign: Vec<i64>,
    /// The server that should be the primary, but can't be written to yet. Until then it is used for reads.
    pub(super) pending_primary: Option<Candidate>,
    /// Whether the pending primary will always refuse to record its timeline, for example for lack of a privilege.
    pub(super) is_denied: bool,
    /// The role's limits at the primary's last successful check. The connection limit may explain why there is no
    /// primary now.
    pub(super) allowance: Option<Allowance>,
    /// Whether the primary's commits waited for a replica at its last successful check.
    was_synchronous: Option<bool>,
    /// The last failover that may have lost changes, as the primary's database records it.
    pub(super) lossy_failover: Option<LossyFailover>,
    pub(super) history: History,
    /// When the primary's clock was last read, and its reading in Unix milliseconds.
    clock: Option<(Instant, u64)>,
}

/// What is known of one server.
#[derive(Debug, Default)]
pub(super) struct ServerState {
    pub(super) check: Option<Result<Check, ProbeError>>,
    /// Why the server isn't used as the primary, although it says that it is one.
    pub(super) refused: Option<WriteBlocker>,
    pub(super) slow_checks: u32,
    /// Whether the server was the primary in use, and hasn't been a replica since.
    pub(super) was_primary: bool,
    /// The timeline record that a check has last read there.
    pub(super) record: TimelineRecord,
    pub(super) suspected_fork: Option<SuspectedFork>,
    pub(super) behind: Option<Behind>,
    /// The server's lag, if it is a replica and the lag is known.
    pub(super) lag: Option<Duration>,
    /// Why the server is excluded from reads. `None` if it is used for reads.
    pub(super) exclusion: Option<Exclusion>,
    /// Whether the log doesn't mention the exclusion yet.
    pub(super) is_exclusion_unreported: bool,
    pub(super) round_trips: RoundTrips,
    pub(super) is_distant: bool,
    pub(super) failed_lookups: FailureTracker,
    pub(super) pool: Option<Pool>,
}

/// A replica that was seen ahead of the primary. If the primary's files were rolled back, both have the same record.
#[derive(Clone, Debug)]
pub(super) struct SuspectedFork {
    replayed: u64,
    /// The replica's record and the primary's at that time.
    records: [TimelineRecord; 2],
}

/// When this node has learned of each higher timeline.
#[derive(Debug, Default)]
pub(super) struct TimelineHistory(Vec<(Instant, u32)>);

impl State {
    /// The state before any of this many servers was checked.
    pub(super) fn new(servers: usize) -> Self {
        let unchecked = |_| ServerState { exclusion: Some(Exclusion::NotChecked), ..ServerState::default() };
        Self { seen: (0..servers).map(unchecked).collect(), ..Self::default() }
    }

    /// The current time in Unix milliseconds by the primary's clock, extrapolated from its last reading.
    pub(super) fn database_ms(&self) -> Option<u64> {
        let (told_at, unix_ms) = self.clock?;
        Some(unix_ms + u64::try_from(told_at.elapsed().as_millis()).ok()?)
    }

    /// Whether commits waited for a replica when the primary last answered. If it never has, the servers' settings say.
    pub(super) fn is_synchronous(&self) -> bool {
        self.was_synchronous.unwrap_or_else(|| self.seen.iter().any(|seen| seen.commits() != Commits::Local))
    }

    pub(super) fn recent_lossy_failover(&self) -> Option<LossyFailover> {
        let now = UnixMs::from_clock(self.database_ms()?);
        self.lossy_failover.filter(|failover| failover.is_reported_at(now))
    }

    /// Uses a server for reads until it can be written to.
    pub(super) fn set_pending(&mut self, candidate: Candidate) {
        self.pending_primary = Some(candidate).filter(|(_, lineage)| !self.foreign.contains(&lineage.system));
    }

    /// Whether there is no primary only because the server permanently refuses this node's statements.
    pub(super) fn denies_writes(&self) -> bool {
        self.is_denied
            && self.pending_primary.is_some_and(|(index, lineage)| self.seen[index].lineage() == Some(lineage))
    }

    /// Marks a database cluster as replaced or a copy, so that its servers aren't read while the node has no cluster in
    /// use.
    pub(super) fn note_foreign(&mut self, system: i64) {
        if !self.foreign.contains(&system) {
            self.foreign.push(system);
        }
    }

    /// The last known WAL position of the current or last primary.
    pub(super) fn last_position(&self) -> u64 {
        self.history.position().unwrap_or(0)
    }

    /// The primary in use.
    pub(super) fn in_use(&self) -> Option<Candidate> {
        self.current.and(self.last)
    }

    /// What replicas are compared with. Without a primary, time stops at its last check, because a replica misses
    /// nothing while nobody writes. Otherwise, an outage would soon exclude every replica that was slightly behind.
    pub(super) fn primary_view(&self, now: Instant, max_lag: Duration) -> PrimaryView<'_> {
        let has_primary = self.current.is_some();
        PrimaryView {
            history: &self.history,
            until: if has_primary { now } else { self.history.seen().unwrap_or(now) },
            pg_timeline: self.last.map(|(_, lineage)| lineage.timeline),
            record: self.record.clone(),
            has_primary,
            limit: max_lag,
        }
    }

    /// Remembers the timeline of a possible primary, if it is a primary of the cluster in use.
    pub(super) fn note_timeline_of(&mut self, index: usize) {
        if let Some((_, last)) = self.last
            && let Some(lineage) = self.seen[index].lineage()
            && lineage.system == last.system
        {
            self.highest_pg_timeline = self.highest_pg_timeline.max(lineage.timeline);
        }
    }

    /// Takes the WAL position, the clock and the kind of replication from the last check of the primary in use.
    pub(super) fn update_primary(&mut self, index: usize) {
        let Some(Ok(check)) = &self.seen[index].check else { return };
        let Role::Primary { position, .. } = check.role else { return };
        self.was_synchronous = Some(check.standbys.is_some());
        self.clock = Some((check.answered_at, check.unix_ms));
        self.allowance = check.allowance;
        self.history.note(check.at, position);
    }

    /// Compares the last check of another server of this cluster with the primary, and remembers its lag and whether it
    /// was ahead. The result changes with time and with the primary's checks, so this runs after any server's check.
    pub(super) fn update_replica(&mut self, index: usize, now: Instant, max_lag: Duration) {
        let seen = &self.seen[index];
        let Some(Ok(check)) = &seen.check else { return };
        let Role::Replica(progress) = &check.role else {
            self.seen[index].behind = None;
            return;
        };
        if check.shows_log {
            let primary = self.primary_view(now, max_lag);
            let measured = primary.lag(progress, seen.behind);
            let suspected_fork = seen.suspect_fork(check.answered_at, progress, &primary);
            let seen = &mut self.seen[index];
            seen.behind = measured.behind;
            seen.lag = Some(measured.lag);
            seen.suspected_fork = suspected_fork;
        }
        self.seen[index].was_primary = false;
        self.seen[index].refused = None;
    }

    /// Forgets what applies only to servers that aren't the primary in use, such as their lag and their refusal.
    pub(super) fn reset_primary(&mut self) {
        let Some(index) = self.current else { return };
        let old = std::mem::take(&mut self.seen[index]);
        self.seen[index] = ServerState {
            check: old.check,
            slow_checks: old.slow_checks,
            round_trips: old.round_trips,
            was_primary: true,
            record: self.record.clone(),
            ..ServerState::default()
        };
    }
}

impl ServerState {
    /// The server's cluster and timeline, if it was a primary at the last check.
    pub(super) fn lineage(&self) -> Option<Lineage> {
        self.check.as_ref()?.as_ref().ok()?.lineage()
    }

    /// Whether the server's commits were local, replicated or stuck at the last check.
    pub(super) fn commits(&self) -> Commits {
        self.check.as_ref().and_then(|check| check.as_ref().ok()).map_or(Commits::Local, |check| check.commits)
    }

    /// Whether the server was a replica at the last check.
    pub(super) const fn is_replica(&self) -> bool {
        matches!(self.check, Some(Ok(Check { role: Role::Replica(_), .. })))
    }

    /// Whether the last check of a replica couldn't read its record, because the table is locked.
    pub(super) const fn hides_record(&self) -> bool {
        matches!(self.check, Some(Ok(Check { role: Role::Replica(_), record: None, .. })))
    }

    /// Whether the server was a primary that accepts writes at the last check.
    pub(super) const fn is_writable(&self) -> bool {
        matches!(self.check, Some(Ok(Check { role: Role::Primary { writable: true, .. }, .. })))
    }

    /// Stores the result of a check, and returns the previous one.
    pub(super) fn note_check(&mut self, check: Result<Check, ProbeError>) -> Option<Result<Check, ProbeError>> {
        self.slow_checks = if check.as_ref().is_err_and(ProbeError::is_slow) { self.slow_checks + 1 } else { 0 };
        if let Ok(check) = &check {
            self.round_trips.note(check.answered_at - check.at);
            if let Some(record) = &check.record {
                self.record = record.clone();
            }
        }
        self.check.replace(check)
    }

    /// Whether this replica is suspected of a fork, after a check that found this progress.
    ///
    /// A replica that was ahead of the primary has commits that the primary lacks. The primary soon writes past that
    /// position, but with different data, so this proves nothing. We stop suspecting a fork when either server's
    /// timeline record changes, or when the replica has moved to another position and the primary has reached it.
    fn suspect_fork(
        &self,
        answered_at: Instant,
        progress: &Progress,
        primary: &PrimaryView<'_>,
    ) -> Option<SuspectedFork> {
        let records = [self.record.clone(), primary.record.clone()];
        if primary.is_ahead(answered_at, progress) {
            return Some(SuspectedFork { replayed: progress.replayed, records });
        }
        let earlier = self.suspected_fork.as_ref()?;
        let has_moved = progress.replayed != earlier.replayed;
        let is_reached = primary.history.position().is_some_and(|position| position >= progress.replayed);
        if earlier.records != records || (has_moved && is_reached) {
            return None;
        }
        Some(earlier.clone())
    }
}

impl TimelineHistory {
    pub(super) fn note(&mut self, timeline: u32, now: Instant) {
        if self.0.last().is_none_or(|(_, last)| *last < timeline) {
            self.0.push((now, timeline));
        }
    }

    /// Whether a higher timeline than this record's has been known for [`SUPERSEDED_AFTER`].
    pub(super) fn supersede(&self, record: &TimelineRecord, now: Instant) -> bool {
        self.0.iter().any(|(at, timeline)| *timeline > record.number() && now - *at >= SUPERSEDED_AFTER)
    }
}
