//! Keeps the primary and the rotation of replicas in line with the results of the health checks.
//!
//! The watchers report their results here, one at a time. For each, the tracker updates the [`State`], gets the
//! verdicts from [`rules`], and applies them to the pools, the log and the metrics. It can drop the primary at once,
//! but only [`super::primary`] chooses a new one.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard, RwLock};
use sqlx::postgres::PgPool;
use stint_model::health::database::WriteBlocker;
use stint_telemetry::failing::FailureTracker;
use stint_telemetry::metrics::DatabaseMetrics;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

use super::check::{Check, Commits, StuckCommits};
use super::probe_error::ProbeError;
use super::reasons::{Exclusion, NotCandidate, PrimaryLost};
use super::record::TimelineRecord;
use super::rotation::ReadReplica;
use super::server::Server;
use super::state::{Candidate, ServerState, State};
use super::succession::era;
use super::{Primary, rules};

/// How long a healthy replica may take to replay a new timeline record, and a check to find it there.
const RECORD_ARRIVES_WITHIN: Duration = Duration::from_secs(5);

/// What the watchers, the task that chooses the primary, and callers share.
#[derive(Debug)]
pub(super) struct Tracker {
    pub(super) servers: Vec<Server>,
    pub(super) pool_size: u32,
    /// Notified after each check.
    pub(super) checked: Notify,
    max_lag: Duration,
    pub(super) metrics: Option<Arc<DatabaseMetrics>>,
    state: Mutex<State>,
    primary: RwLock<Option<Arc<Primary>>>,
    commits: RwLock<Commits>,
    rotation: RwLock<Arc<[ReadReplica]>>,
    timelines: watch::Sender<Option<u32>>,
}

impl Tracker {
    pub(super) fn new(
        servers: Vec<Server>,
        pool_size: u32,
        max_lag: Duration,
        metrics: Option<Arc<DatabaseMetrics>>,
    ) -> Self {
        let state = Mutex::new(State::new(servers.len()));
        Self {
            servers,
            pool_size,
            checked: Notify::new(),
            max_lag,
            metrics,
            state,
            primary: RwLock::default(),
            commits: RwLock::default(),
            rotation: RwLock::new(Arc::new([])),
            timelines: watch::Sender::new(None),
        }
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    pub(super) fn primary(&self) -> Option<Arc<Primary>> {
        self.primary.read().clone()
    }

    pub(super) fn has_primary(&self) -> bool {
        self.primary.read().is_some()
    }

    /// Whether the primary's commits are local, replicated synchronously, or stuck waiting for a standby.
    pub(super) fn commits(&self) -> Commits {
        *self.commits.read()
    }

    pub(super) fn rotation(&self) -> Arc<[ReadReplica]> {
        Arc::clone(&self.rotation.read())
    }

    pub(super) fn timelines(&self) -> watch::Receiver<Option<u32>> {
        self.timelines.subscribe()
    }

    /// Records the result of a check.
    pub(super) fn record(&self, index: usize, check: Result<Check, ProbeError>) {
        let mut state = self.state();
        let was = state.seen[index].note_check(check);
        self.report(index, was.as_ref(), &state);
        // The verdict comes first, because the position and the record of a server that has changed aren't the
        // primary's.
        self.drop_primary_if_lost(&mut state);
        if state.current == Some(index) {
            state.update_primary(index);
            self.keep_primary(&state, index);
        }
        if self.servers[index].may_be_primary {
            state.note_timeline_of(index);
            self.drop_primary_if_lost(&mut state);
        }
        self.update_rotation(&mut state);
        drop(state);
        self.checked.notify_one();
    }

    /// After a check of the primary: records whether its commits are stuck, and replaces its pool if connections hang.
    fn keep_primary(&self, state: &State, index: usize) {
        let (server, seen) = (&self.servers[index], &state.seen[index]);
        if let Some(Ok(check)) = &seen.check {
            let was = std::mem::replace(&mut *self.commits.write(), check.commits);
            match (was, check.commits) {
                (Commits::Stuck, Commits::Stuck) => {}
                (_, Commits::Stuck) => tracing::warn!(server = %server.name, "{StuckCommits}: refusing all changes"),
                (Commits::Stuck, _) => tracing::info!(server = %server.name, "commits succeed again"),
                _ => {}
            }
        }
        // If the health check's connection has timed out, the pool's connections probably hang too.
        if seen.slow_checks > 0 || self.primary().is_some_and(|primary| primary.pool.is_silent()) {
            tracing::warn!(server = %server.name, "connections to the primary don't answer: opening new ones");
            let pool = server.pool(self.pool_size, state.last.map(|(_, lineage)| (lineage, state.record.clone())));
            self.replace(Some(Primary { pool, timeline: state.timeline }));
        } else if let Some(primary) = self.primary() {
            primary.pool.connections.set_connect_options(server.options());
        }
    }

    /// Records the highest timeline that any node has used. A primary on a lower one is no longer used.
    pub(super) fn learn(&self, newest: u32) {
        let mut state = self.state();
        if newest <= state.newest {
            return;
        }
        state.newest = newest;
        state.timeline_history.note(newest, Instant::now());
        let Some((index, lineage)) = state.last else { return };
        self.drop_primary_if_lost(&mut state);
        if era(newest) > era(state.timeline) {
            // An operator has replaced the database. The new server may have any system identifier and any timeline.
            state.note_foreign(lineage.system);
            (state.last, state.highest_pg_timeline) = (None, 0);
            self.update_rotation(&mut state);
        }
        // Checks the server again at once, because its host name may resolve to the new primary by now.
        self.servers[index].wake.notify_one();
    }

    fn drop_primary_if_lost(&self, state: &mut State) {
        if let Err(why) = rules::check_primary_in_use(state) {
            self.drop_primary(state, &why);
        }
    }

    /// From now on there is no primary.
    pub(super) fn drop_primary(&self, state: &mut State, why: &PrimaryLost) {
        if let Some(index) = state.current.take() {
            let why = why.to_string();
            tracing::warn!(server = %self.servers[index].name, why, "the database has no primary any more");
            self.install(None);
            self.update_rotation(state);
        }
    }

    /// The servers that may replace the current primary, in the order of the configuration. Records why the others that
    /// say they are a primary are refused.
    pub(super) fn candidates(&self, state: &mut State) -> Vec<Candidate> {
        let mut candidates = Vec::new();
        for (index, verdict) in rules::candidates(state, &self.servers) {
            match verdict.map_err(NotCandidate::write_blocker) {
                Ok(lineage) => candidates.push((index, lineage)),
                Err(Some(why)) => self.refuse(state, index, why),
                Err(None) => {}
            }
        }
        candidates
    }

    /// Records why a server is not used as the primary. Logs the reason if it is a new one.
    pub(super) fn refuse(&self, state: &mut State, index: usize, why: WriteBlocker) {
        let refused = &mut state.seen[index].refused;
        if refused.as_ref() != Some(&why) {
            tracing::warn!(server = %self.servers[index].name, why = %why.detail, "a database server is not used as the primary");
            *refused = Some(why);
        }
    }

    /// Starts using this server as the primary. `timeline` includes the offset that nodes add after a restore or
    /// upgrade.
    pub(super) fn use_as_primary(
        &self,
        state: &mut State,
        (index, lineage): Candidate,
        timeline: u32,
        record: TimelineRecord,
    ) {
        let is_new = timeline != state.timeline;
        if let Some(metrics) = &self.metrics
            && state.timeline > 0
            && (is_new || state.last != Some((index, lineage)))
        {
            metrics.count_change();
        }
        tracing::info!(server = %self.servers[index].name, timeline, "the database has a primary");
        if is_new {
            state.history.restart();
        }
        state.highest_pg_timeline = state.highest_pg_timeline.max(lineage.timeline);
        (state.timeline, state.newest) = (timeline, state.newest.max(timeline));
        let now = Instant::now();
        state.timeline_history.note(timeline, now);
        state.record = record;
        state.record_since = Some(now);
        (state.current, state.last, state.pending_primary) = (Some(index), Some((index, lineage)), None);
        state.foreign.retain(|system| *system != lineage.system);
        (state.seen[index].refused, state.is_denied) = (None, false);
        *self.commits.write() = state.seen[index].commits();
        // Adds the WAL position of the new primary to the history, before replicas are compared with it.
        state.update_primary(index);
        self.update_rotation(state);
        let pool = self.servers[index].pool(self.pool_size, Some((lineage, state.record.clone())));
        self.install(Some(Primary { pool, timeline }));
    }

    fn replace(&self, primary: Option<Primary>) {
        let replaced = std::mem::replace(&mut *self.primary.write(), primary.map(Arc::new));
        if let Some(replaced) = replaced {
            // Callers that still hold the old primary get no more connections, because it may be outdated.
            replaced.pool.close();
        }
    }

    pub(super) fn install(&self, primary: Option<Primary>) {
        let timeline = primary.as_ref().map(|primary| primary.timeline);
        self.replace(primary);
        self.timelines.send_replace(timeline);
        if let Some(metrics) = &self.metrics {
            metrics.set_timeline(timeline);
        }
    }

    /// Reassesses all servers except the current primary, and publishes those that can be read.
    fn update_rotation(&self, state: &mut State) {
        let now = Instant::now();
        for index in 0..state.seen.len() {
            // The position of a server of another cluster says nothing about lag or forks.
            let is_ours = matches!(&state.seen[index].check, Some(Ok(it)) if rules::is_our_cluster(state, it.system));
            if is_ours && state.current != Some(index) && !rules::is_read_as_pending(state, index) {
                state.update_replica(index, now, self.max_lag);
            }
        }
        let verdicts = rules::read_verdicts(state, &state.primary_view(now, self.max_lag));
        let mut rotation = Vec::new();
        let is_record_new = state.record_since.is_some_and(|since| now - since < RECORD_ARRIVES_WITHIN);
        for (index, verdict) in verdicts {
            let seen = &mut state.seen[index];
            let was_read = seen.exclusion.is_none();
            seen.exclusion = verdict.err();
            self.report_rotation(index, seen, was_read, is_record_new);
            // Connections from before an outage are useless after it.
            if let Some(pool) = seen.pool.take_if(|pool| seen.exclusion.is_some() || pool.is_silent()) {
                pool.close();
            }
            if seen.exclusion.is_none() {
                rotation.push(self.read_replica(state, index, now));
            } else {
                seen.failed_lookups = FailureTracker::default();
            }
        }
        state.reset_primary();
        self.measure(state);
        *self.rotation.write() = rotation.into();
    }

    /// The rotation's entry for a server. Creates its pool if it has none.
    fn read_replica(&self, state: &mut State, index: usize, now: Instant) -> ReadReplica {
        let to_primary = state.last.and_then(|(primary, _)| state.seen[primary].round_trips.fastest());
        let seen = &mut state.seen[index];
        let server = &self.servers[index];
        let is_distant = seen.round_trips.is_distant(to_primary);
        let was_distant = std::mem::replace(&mut seen.is_distant, is_distant);
        match (was_distant, is_distant) {
            (false, true) => tracing::info!(server = %server.name, "a replica is distant: lookups prefer the primary"),
            (true, false) => tracing::info!(server = %server.name, "a replica is no longer distant"),
            _ => {}
        }
        let pool = seen.pool.get_or_insert_with(|| server.pool(self.pool_size, None)).clone();
        pool.connections.set_connect_options(server.options());
        let is_superseded = state.timeline_history.supersede(&seen.record, now);
        ReadReplica {
            index,
            pool,
            is_distant,
            is_superseded,
            hides_record: seen.hides_record(),
            failed_lookups: seen.failed_lookups.clone(),
        }
    }

    fn measure(&self, state: &State) {
        let Some(metrics) = &self.metrics else { return };
        let set_connections = |name: &str, pool: Option<&PgPool>| {
            let (open, idle) = pool.map_or((0, 0), |pool| (pool.size(), pool.num_idle()));
            metrics.set_connections(name, open, idle);
        };
        for (index, (server, seen)) in self.servers.iter().zip(&state.seen).enumerate() {
            if Some(index) == state.current {
                metrics.forget_replica(&server.number);
            } else {
                metrics.set_replica(&server.number, &server.name, seen.lag, seen.exclusion.is_none());
            }
            set_connections(&server.number, seen.pool.as_ref().map(|pool| &pool.connections));
        }
        set_connections("primary", self.primary().as_ref().map(|primary| &primary.pool.connections));
    }

    /// Logs once when a server can't be used, and once when it answers again.
    fn report(&self, index: usize, was: Option<&Result<Check, ProbeError>>, state: &State) {
        match (was, &state.seen[index].check) {
            (None | Some(Ok(_)), Some(Err(error))) => tracing::warn!(%error, "a database server can't be used"),
            (Some(Err(_)), Some(Ok(_))) => {
                tracing::info!(server = %self.servers[index].name, "a database server answers again");
            }
            _ => {}
        }
    }

    /// Logs only when a server enters or leaves the rotation, because the lag in a verdict changes with every check.
    ///
    /// Right after a node has recorded a new timeline, even a healthy replica lacks that record at its last check. So
    /// that exclusion is logged only if it lasts.
    fn report_rotation(&self, index: usize, seen: &mut ServerState, was_read: bool, is_record_new: bool) {
        let server = &self.servers[index].name;
        let is_unreported = std::mem::take(&mut seen.is_exclusion_unreported);
        match &seen.exclusion {
            None if !was_read && !is_unreported => tracing::info!(%server, "a database server is used for reads"),
            Some(why) if was_read || is_unreported => {
                if is_record_new && matches!(why, Exclusion::OlderRecord { .. }) {
                    seen.is_exclusion_unreported = true;
                } else {
                    tracing::warn!(%server, why = why.to_string(), "a database server is no longer used for reads");
                }
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests;
