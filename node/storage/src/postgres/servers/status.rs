//! The state of the servers, for `/readyz` and error messages.

use std::time::Duration;

use super::Servers;
use super::check::{Check, Commits, Role, StuckCommits};
use super::tracker::State;

/// The servers, as this node sees them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServersStatus {
    /// The primary in use, `host:port`.
    pub primary: Option<String>,
    /// Its timeline.
    pub timeline: Option<u32>,
    /// All other servers.
    pub replicas: Vec<ReplicaStatus>,
    /// What is wrong, on one line: why there is no primary.
    pub problem: Option<String>,
    /// Set if there is a primary, but changes are refused.
    pub stuck: Option<StuckCommits>,
}

/// A server that isn't the primary, as this node sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaStatus {
    /// `host:port`.
    pub server: String,
    /// Whether it answered the last check.
    pub is_reachable: bool,
    /// Its lag, if it is a replica and the lag is known.
    pub lag: Option<Duration>,
    /// Why it isn't read, or `None` if it is.
    pub exclusion: Option<String>,
}

/// Why there is no primary, for each server that may be one.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct NoPrimary(String);

impl Servers {
    /// The servers, as this node sees them.
    pub fn status(&self) -> ServersStatus {
        let state = self.tracker.state();
        let in_use = state.current.and(state.last);
        let others = self.tracker.servers.iter().zip(&state.seen).enumerate();
        let replica = |(_, (server, seen)): (usize, (&super::Server, &super::tracker::Seen))| ReplicaStatus {
            server: server.name.clone(),
            is_reachable: matches!(seen.check, Some(Ok(_))),
            lag: seen.lag,
            exclusion: seen.exclusion.clone(),
        };
        ServersStatus {
            primary: in_use.map(|(index, _)| self.tracker.servers[index].name.clone()),
            timeline: in_use.map(|_| state.timeline),
            replicas: others.filter(|(index, _)| Some(*index) != state.current).map(replica).collect(),
            problem: (self.is_watched && in_use.is_none()).then(|| self.reasons(&state)),
            stuck: (in_use.is_some() && self.commits() == Commits::Stuck).then_some(StuckCommits),
        }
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
                let why = seen.refused.as_deref().unwrap_or("it is still being checked");
                format!("database server {} is not used as the primary: {why}", server.name)
            }
        });
        reasons.collect::<Vec<_>>().join("; ")
    }
}
