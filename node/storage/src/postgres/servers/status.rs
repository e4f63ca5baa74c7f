//! The state of the servers, for `/readyz`, the diagnosis and error messages.

use std::sync::atomic::Ordering;

use stint_model::health::database::{Cause, Database, Replica, Standbys, WriteBlocker};
use stint_model::ports::clock::Clock;

use super::check::{Check, Commits, Role, StuckCommits};
use super::rules::is_our_cluster;
use super::state::{ServerState, State};
use super::{ProbeError, Servers};

/// The servers, as this node sees them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServersStatus {
    /// The primary in use, `host:port`.
    pub primary: Option<String>,
    /// The primary's timeline.
    pub timeline: Option<u32>,
    /// All servers except the primary in use.
    pub replicas: Vec<Replica>,
    /// What is wrong, on one line: why there is no primary.
    pub problem: Option<String>,
    /// Set if there is a primary, but changes are refused.
    pub stuck: Option<StuckCommits>,
}

/// Why there is no primary, for each server that may be one.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct NoPrimary(String);

impl Servers {
    /// The servers, as this node sees them.
    pub fn status(&self) -> ServersStatus {
        self.status_in(&self.tracker.state())
    }

    fn status_in(&self, state: &State) -> ServersStatus {
        let in_use = state.in_use();
        let others = self.tracker.servers.iter().zip(&state.seen).enumerate();
        let furthest = state.seen.iter().filter_map(|seen| received(state, seen)).fold(state.last_position(), u64::max);
        let replica = |(_, (server, seen)): (usize, (&super::Server, &ServerState))| Replica {
            server: server.name.clone(),
            is_reachable: matches!(seen.check, Some(Ok(_))),
            takes_writes: seen.is_writable(),
            was_primary: seen.was_primary,
            lag: seen.lag,
            missing_bytes: received(state, seen).map(|position| furthest - position),
            exclusion: seen.exclusion.as_ref().map(ToString::to_string),
        };
        ServersStatus {
            primary: in_use.map(|(index, _)| self.tracker.servers[index].name.clone()),
            timeline: in_use.map(|_| state.timeline),
            replicas: others.filter(|(index, _)| Some(*index) != state.current).map(replica).collect(),
            problem: (self.is_watched && in_use.is_none()).then(|| self.reasons(state)),
            stuck: (in_use.is_some() && self.commits() == Commits::Stuck).then_some(StuckCommits),
        }
    }

    /// The database's state for the diagnosis: whether this node can read and write, and what blocks writes.
    pub fn database(&self, clock: &dyn Clock) -> Database {
        let state = self.tracker.state();
        let ServersStatus { primary, replicas, problem, .. } = self.status_in(&state);
        let check_of = |index: usize| state.seen[index].check.as_ref()?.as_ref().ok();
        let check = state.current.and_then(check_of);
        // A warning may explain why the server refuses this node's writes.
        let pending_primary = state.pending_primary.and_then(|(index, _)| check_of(index));
        let candidates = self.tracker.servers.iter().zip(&state.seen).filter(|(server, _)| server.may_be_primary);
        let last = state.last.and_then(|(index, _)| state.seen[index].check.as_ref());
        let slow = last.filter(|check| check.as_ref().is_err_and(ProbeError::is_slow)).map(|_| Cause::TooSlow);
        let cause = candidates.map(|(_, seen)| why_not_primary(seen)).chain(slow).min().unwrap_or(Cause::NoPrimary);
        let is_pooled =
            state.last.is_some_and(|(index, _)| self.tracker.servers[index].is_pooled.load(Ordering::Relaxed));
        let mut warnings = check.or(pending_primary).map_or_default(|check| check.warnings.clone());
        warnings.extend(self.failing_replicas());
        Database {
            can_read: self.is_admitted() && (primary.is_some() || !self.tracker.rotation().is_empty()),
            write_blocker: problem
                .map(|detail| self.failed_writes.explain(WriteBlocker { cause, detail }, state.timeline))
                .or_else(|| self.write_blocker_on_primary(check?, state.timeline)),
            standbys: check.and_then(|check| check.standbys),
            is_synchronous: state.is_synchronous(),
            lossy_failover: state.recent_lossy_failover(),
            clock_offset_ms: check.and(state.database_ms()).and_then(|ms| clock.unix_ms().checked_signed_diff(ms)),
            warnings,
            old_snapshot: check.and_then(|check| check.old_snapshot.clone()),
            connections: state
                .allowance
                .filter(|_| !is_pooled)
                .map(|allowance| allowance.budget(self.tracker.pool_size)),
            new_connections: check.and_then(|check| check.refusal.clone()),
            primary,
            replicas,
        }
    }

    fn write_blocker_on_primary(&self, check: &Check, timeline: u32) -> Option<WriteBlocker> {
        let (cause, detail) = match check.standbys {
            Some(Standbys { needed, connected }) if connected < needed => (
                Cause::NoStandby,
                format!("synchronous replicas: {connected} connected, {needed} needed for each commit"),
            ),
            _ if check.commits == Commits::Stuck => (Cause::NoStandby, StuckCommits.to_string()),
            _ if check.allowance.is_some_and(|allowance| !allowance.may_create) => {
                (Cause::Rejected, "the nodes' role lacks the privilege INSERT on the table `links`".to_owned())
            }
            _ if !self.is_admitted() => (Cause::Starting, String::new()),
            _ => return self.failed_writes.write_blocker(timeline),
        };
        Some(WriteBlocker { cause, detail })
    }

    pub(super) fn no_primary(&self) -> NoPrimary {
        NoPrimary(self.reasons(&self.tracker.state()))
    }

    fn reasons(&self, state: &State) -> String {
        let candidates = self.tracker.servers.iter().zip(&state.seen).filter(|(server, _)| server.may_be_primary);
        let reasons = candidates.map(|(server, seen)| match &seen.check {
            None => format!("database server {} was not checked yet", server.name),
            Some(Err(error)) => error.to_string(),
            Some(Ok(Check { role: Role::Replica(_), .. })) => format!("database server {} is a replica", server.name),
            Some(Ok(_)) => {
                let why = seen.refused.as_ref().map_or("it is still being checked", |refused| &refused.detail);
                format!("database server {} is not used as the primary: {why}", server.name)
            }
        });
        reasons.collect::<Vec<_>>().join("; ")
    }
}

/// How far a replica of this cluster has received the write-ahead log. A promotion replays all of that first.
fn received(state: &State, seen: &ServerState) -> Option<u64> {
    let Some(Ok(check @ Check { role: Role::Replica(progress), shows_log: true, .. })) = &seen.check else {
        return None;
    };
    is_our_cluster(state, check.system).then(|| progress.received.unwrap_or(0).max(progress.replayed))
}

fn why_not_primary(seen: &ServerState) -> Cause {
    match &seen.check {
        Some(Err(ProbeError::Refused { .. })) => Cause::Rejected,
        Some(Err(ProbeError::Full { .. })) => Cause::NoConnection,
        Some(Err(ProbeError::Unreachable { .. }) | Ok(Check { role: Role::Replica(_), .. })) => Cause::NoPrimary,
        None | Some(Ok(_)) => seen.refused.as_ref().map_or(Cause::Starting, |refused| refused.cause),
    }
}
