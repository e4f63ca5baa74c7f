//! What is known about all servers: the result of the last check of each, the current primary, and the replicas in use.
//!
//! The watchers report their results here, one at a time. If the primary is no longer one, this module stops using it
//! immediately. Only [`super::primary`] chooses a new one.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard, RwLock};
use sqlx::postgres::PgPool;
use stint_telemetry::failing::FailureTracker;
use stint_telemetry::metrics::DatabaseMetrics;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

use super::Primary;
use super::allowance::Allowance;
use super::check::{Check, Commits, Lineage, Role, StuckCommits};
use super::forks::{Rises, TimelineRecord};
use super::probe_error::ProbeError;
use super::reasons::{Exclusion, PrimaryLost};
use super::replicas::{History, Measure};
use super::rotation::ReadReplica;
use super::seen::{Seen, keep_latest_history};
use super::server::Server;
use super::succession::era;

/// After this many consecutive health checks have timed out, the node stops using the primary.
const MAX_SLOW_CHECKS: u32 = 2;

/// A server that says it is a primary: its index in `Tracker::servers`, and its cluster and timeline.
pub(super) type Candidate = (usize, Lineage);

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

/// The tracker's mutable state, behind its mutex.
#[derive(Debug, Default)]
pub(super) struct State {
    pub(super) seen: Vec<Seen>,
    /// The index of the server that is used as the primary.
    pub(super) current: Option<usize>,
    /// The last server that was the primary, with its cluster and timeline.
    pub(super) last: Option<Candidate>,
    /// The timeline of the current or last primary, including the offset that nodes add after a restore or upgrade.
    pub(super) timeline: u32,
    /// The timeline record of the current or last primary, and since when the node has it.
    pub(super) record: TimelineRecord,
    record_since: Option<Instant>,
    /// The highest Postgres timeline that any node is known to have used, including the offset for restores and
    /// upgrades.
    pub(super) newest: u32,
    rises: Rises,
    /// The highest timeline, as Postgres reports it, on which this node has seen a primary of the cluster in use.
    pub(super) highest: u32,
    /// The system identifiers of clusters that were replaced, or are only copies.
    pub(super) foreign: Vec<i64>,
    /// The server that should be the primary, but can't be written to yet. Until then it is used for reads.
    pub(super) held_back: Option<Candidate>,
    /// Whether the `held_back` server will always refuse to record its timeline, for example because a privilege is
    /// missing.
    pub(super) is_denied: bool,
    /// The role's limits at the primary's last successful check. The connection limit may explain why there is no
    /// primary now.
    pub(super) allowance: Option<Allowance>,
    history: History,
    /// When the primary's clock was last read, and its reading in Unix milliseconds.
    clock: Option<(Instant, u64)>,
}

impl Tracker {
    pub(super) fn new(
        servers: Vec<Server>,
        pool_size: u32,
        max_lag: Duration,
        metrics: Option<Arc<DatabaseMetrics>>,
    ) -> Self {
        let not_yet = || Seen { exclusion: Some(Exclusion::NotChecked), ..Seen::default() };
        let seen = servers.iter().map(|_| not_yet()).collect();
        Self {
            servers,
            pool_size,
            checked: Notify::new(),
            max_lag,
            metrics,
            state: Mutex::new(State { seen, ..State::default() }),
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
        let seen = &mut state.seen[index];
        seen.slow_checks = if check.as_ref().is_err_and(ProbeError::is_slow) { seen.slow_checks + 1 } else { 0 };
        if let Ok(check) = &check {
            seen.round_trips.note(check.answered_at - check.at);
            if let Some(record) = &check.record {
                seen.record = record.clone();
            }
        }
        let was = seen.check.replace(check);
        self.report(index, was.as_ref(), &state);
        if state.current == Some(index) {
            match state.still_primary(index) {
                Ok(()) => self.keep_primary(&state, index),
                Err(why) => self.drop_primary(&mut state, &why),
            }
        }
        if let Some(timeline) = state.timeline_seen(index).filter(|_| self.servers[index].may_be_primary) {
            self.raise(&mut state, timeline);
        }
        self.update_rotation(&mut state);
        drop(state);
        self.checked.notify_one();
    }

    /// After a check of the primary: records whether its commits are stuck, and replaces its pool if connections hang.
    fn keep_primary(&self, state: &State, index: usize) {
        let (server, seen) = (&self.servers[index], &state.seen[index]);
        if let Some(Ok(check)) = &seen.check {
            match (std::mem::replace(&mut *self.commits.write(), check.commits), check.commits) {
                (Commits::Stuck, Commits::Stuck) => {}
                (_, Commits::Stuck) => tracing::warn!(server = %server.name, "{StuckCommits}: refusing all changes"),
                (Commits::Stuck, _) => tracing::info!(server = %server.name, "commits succeed again"),
                _ => {}
            }
        }
        // If the health check's connection has timed out, the pool's connections probably hang too.
        if seen.slow_checks > 0 || self.primary().is_some_and(|primary| primary.watched.is_silent()) {
            tracing::warn!(server = %server.name, "connections to the primary don't answer: opening new ones");
            let pool = server.pool(self.pool_size, state.last.map(|(_, lineage)| lineage));
            self.replace(Some(Primary::new(pool, state.timeline)));
        } else if let Some(primary) = self.primary() {
            primary.pool.set_connect_options(server.options());
        }
    }

    /// Records the highest timeline that any node has used. A primary on a lower one is no longer used.
    pub(super) fn learn(&self, newest: u32) {
        let mut state = self.state();
        if newest <= state.newest {
            return;
        }
        state.newest = newest;
        state.rises.note(newest);
        let Some((index, lineage)) = state.last else { return };
        self.drop_primary(&mut state, &PrimaryLost::NewerInRegister);
        if era(newest) > era(state.timeline) {
            // An operator has replaced the database. The new server may have any system identifier and any timeline.
            state.note_foreign(lineage.system);
            (state.last, state.highest) = (None, 0);
            self.update_rotation(&mut state);
        }
        // Checks the server again at once, because its host name may resolve to the new primary by now.
        self.servers[index].wake.notify_one();
    }

    /// Records that this node has seen a primary on this timeline of Postgres. Servers on lower timelines are no longer
    /// used.
    fn raise(&self, state: &mut State, timeline: u32) {
        state.highest = state.highest.max(timeline);
        if state.last.is_some_and(|(_, last)| last.timeline < state.highest) {
            self.drop_primary(state, &PrimaryLost::NewerPrimary);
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
        state.highest = state.highest.max(lineage.timeline);
        (state.timeline, state.newest) = (timeline, state.newest.max(timeline));
        state.rises.note(timeline);
        state.record = record;
        state.record_since = Some(Instant::now());
        (state.current, state.last, state.held_back) = (Some(index), Some((index, lineage)), None);
        state.foreign.retain(|system| *system != lineage.system);
        (state.seen[index].refused, state.is_denied) = (None, false);
        *self.commits.write() = state.seen[index].commits();
        // Adds the WAL position of the new primary to the history, before replicas are compared with it.
        let _ = state.still_primary(index);
        self.update_rotation(state);
        self.install(Some(Primary::new(self.servers[index].pool(self.pool_size, Some(lineage)), timeline)));
    }

    fn replace(&self, primary: Option<Primary>) {
        let replaced = std::mem::replace(&mut *self.primary.write(), primary.map(Arc::new));
        if let Some(replaced) = replaced {
            // Callers that still hold the old primary get no more connections, because it may be outdated.
            replaced.watched.close();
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

    /// Decides for each server, except the current primary, whether it can be read.
    fn update_rotation(&self, state: &mut State) {
        let now = Instant::now();
        let until = if state.current.is_some() { now } else { state.history.seen().unwrap_or(now) };
        let lineage = state.last.map(|(_, lineage)| lineage);
        let held_back = state.held_back.filter(|(_, held)| state.current.is_none() && held.timeline >= state.highest);
        let to_primary = state.last.and_then(|(index, _)| state.seen[index].round_trips.fastest());
        let State { seen, current, history, foreign, record, rises, .. } = state;
        let measure = Measure {
            history,
            until,
            timeline: lineage.map(|lineage| lineage.timeline),
            record: record.clone(),
            has_primary: current.is_some(),
            limit: self.max_lag,
        };
        let judge = |(index, seen): (usize, &mut Seen)| {
            let is_held_back =
                held_back.is_some_and(|(held, lineage)| held == index && seen.lineage() == Some(lineage));
            let is_ours = |system| lineage.map_or(!foreign.contains(&system), |lineage| lineage.system == system);
            let exclusion = if is_held_back { None } else { seen.why_excluded(is_ours, &measure) };
            (index, exclusion)
        };
        let mut exclusions: Vec<_> =
            seen.iter_mut().enumerate().filter(|(index, _)| Some(*index) != *current).map(judge).collect();
        keep_latest_history(seen, record, &mut exclusions);
        let mut rotation = Vec::new();
        for (index, exclusion) in exclusions {
            let seen = &mut seen[index];
            self.report_rotation(index, seen.exclusion.as_ref(), exclusion.as_ref());
            seen.exclusion = exclusion;
            // Connections from before an outage are useless after it.
            if let Some(pool) = seen.pool.take_if(|pool| seen.exclusion.is_some() || pool.is_silent()) {
                pool.close();
            }
            if seen.exclusion.is_none() {
                rotation.push(self.read_replica(index, seen, to_primary, rises));
            } else {
                seen.failed_lookups = FailureTracker::default();
            }
        }
        if let Some(index) = *current {
            seen[index] = Seen {
                check: seen[index].check.take(),
                slow_checks: seen[index].slow_checks,
                round_trips: std::mem::take(&mut seen[index].round_trips),
                was_primary: true,
                record: record.clone(),
                ..Seen::default()
            };
        }
        self.measure(state);
        *self.rotation.write() = rotation.into();
    }

    /// The rotation's entry for a server. `to_primary` is the round-trip time of the current or last primary.
    fn read_replica(&self, index: usize, seen: &mut Seen, to_primary: Option<Duration>, rises: &Rises) -> ReadReplica {
        let server = &self.servers[index];
        let is_distant = seen.round_trips.is_distant(to_primary);
        match (std::mem::replace(&mut seen.is_distant, is_distant), is_distant) {
            (false, true) => tracing::info!(server = %server.name, "a replica is distant: lookups prefer the primary"),
            (true, false) => tracing::info!(server = %server.name, "a replica is no longer distant"),
            _ => {}
        }
        let pool = seen.pool.get_or_insert_with(|| server.pool(self.pool_size, None)).connections.clone();
        pool.set_connect_options(server.options());
        let is_superseded = rises.supersede(&seen.record);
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
        set_connections("primary", self.primary().as_ref().map(|primary| &primary.pool));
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

    fn report_rotation(&self, index: usize, was: Option<&Exclusion>, is: Option<&Exclusion>) {
        let server = &self.servers[index].name;
        match (was, is) {
            (None, Some(why)) => {
                tracing::warn!(%server, why = why.to_string(), "a database server is no longer used for reads");
            }
            (Some(_), None) => tracing::info!(%server, "a database server is used for reads"),
            _ => {}
        }
    }
}

impl State {
    /// The current time in Unix milliseconds by the primary's clock, extrapolated from its last reading.
    pub(super) fn database_ms(&self) -> Option<u64> {
        let (told_at, unix_ms) = self.clock?;
        Some(unix_ms + u64::try_from(told_at.elapsed().as_millis()).ok()?)
    }

    /// Whether the next check of a primary should read its timeline record. That of the primary in use is known, but if a
    /// replica has another one, a node that shares no timelines with this one may have replaced it.
    pub(super) fn needs_record_of(&self, index: usize) -> bool {
        self.current != Some(index) || self.seen.iter().any(|seen| seen.is_replica() && seen.record != self.record)
    }

    /// Uses a server for reads until it can be written to.
    pub(super) fn hold_back(&mut self, candidate: Candidate) {
        self.held_back = Some(candidate).filter(|(_, lineage)| !self.foreign.contains(&lineage.system));
    }

    /// Whether there is no primary only because the server permanently refuses this node's statements.
    pub(super) fn denies_writes(&self) -> bool {
        self.is_denied && self.held_back.is_some_and(|(index, lineage)| self.seen[index].lineage() == Some(lineage))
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

    /// The timeline of a server, if it is a primary of the database cluster in use.
    fn timeline_seen(&self, index: usize) -> Option<u32> {
        let system = self.last.map(|(_, lineage)| lineage.system);
        let lineage = self.seen[index].lineage()?;
        (Some(lineage.system) == system).then_some(lineage.timeline)
    }

    /// Whether the server in use is still the same primary. If so, records its WAL position.
    fn still_primary(&mut self, index: usize) -> Result<(), PrimaryLost> {
        let Some((_, lineage)) = self.last else { return Ok(()) };
        match &self.seen[index].check {
            Some(Ok(check)) if check.lineage() != Some(lineage) => Err(PrimaryLost::Changed),
            Some(Ok(Check { role: Role::Primary { writable: false, .. }, .. })) => Err(PrimaryLost::ReadOnly),
            Some(Ok(Check {
                at,
                answered_at,
                unix_ms,
                role: Role::Primary { position, .. },
                allowance,
                record,
                ..
            })) => {
                if let Some(record) = record.as_ref().filter(|it| it.number() > 0 && Some(*at) > self.record_since) {
                    self.record = record.clone();
                }
                self.clock = Some((*answered_at, *unix_ms));
                self.allowance = *allowance;
                self.history.note(*at, *position);
                Ok(())
            }
            Some(Err(error)) if !error.is_slow() || self.seen[index].slow_checks >= MAX_SLOW_CHECKS => {
                Err(PrimaryLost::CheckFailed(error.clone()))
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests;
