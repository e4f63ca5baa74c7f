//! Classifies Redis errors that neither a retry nor a reconnect fixes: a missing permission, full memory, an
//! undiscoverable shard. The node continues without the refused feature. It logs each cause with advice once an hour,
//! however many features are affected.

use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;
use redis::RedisError;
use stint_model::health::warning::Warning;
use stint_model::ports::error_chain::Chain;
use tokio::time::Instant;

/// How long a background task waits before it repeats a refused command. Some services charge for each command.
pub const PAUSE_AFTER_REFUSAL: Duration = Duration::from_secs(10);
/// How often a cause is logged while it lasts.
const LOGGED_EVERY: Duration = Duration::from_hours(1);

/// Why Redis refuses a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Refusal {
    /// The user's ACL lacks the command, the key or the channel.
    Permission,
    /// Redis has reached `maxmemory`, and can't evict anything.
    Full,
    /// The keys belong to another server of a cluster.
    Cluster,
    /// Redis has no database with the number in the URL.
    Database,
    /// Anything else, such as an unknown command or a quota of a managed service.
    Other,
}

/// Tracks when each kind of refusal last occurred, and rate-limits its log line.
#[derive(Debug, Default)]
pub(super) struct RefusalLog(Mutex<HashMap<Refusal, Occurrence>>);

#[derive(Debug)]
struct Occurrence {
    last: Instant,
    next_log: Instant,
}

impl Refusal {
    /// The cause of an error, if it is a refusal.
    pub fn of(error: &RedisError) -> Option<Self> {
        // The redis crate has no kind of error for a failed SELECT.
        if error.to_string().contains("refused to switch database") {
            return Some(Self::Database);
        }
        // `RedisError::code` doesn't know all codes inside the error of a pipeline.
        let errors = error.clone().into_server_errors()?;
        let (_, first) = errors.first()?;
        Self::of_answer(first.code(), first.details().unwrap_or_default())
    }

    fn of_answer(code: &str, detail: &str) -> Option<Self> {
        // Inside a script, the code is `ERR`, and the words depend on the version.
        let in_script = ["ACL failure in script", "The user executing the script"];
        match code {
            "NOPERM" => Some(Self::Permission),
            "ERR" if in_script.iter().any(|words| detail.contains(words)) => Some(Self::Permission),
            "OOM" => Some(Self::Full),
            "ERR" if detail.contains("OOM command not allowed") => Some(Self::Full),
            "CROSSSLOT" | "MOVED" => Some(Self::Cluster),
            "ERR" => Some(Self::Other),
            _ => None,
        }
    }

    fn advice(self) -> Warning {
        let (problem, remedy) = match self {
            Self::Permission => (
                "the Redis user lacks a permission, so the node works without what needs it",
                "apply the ACL in docs/running/caching.md",
            ),
            Self::Full => (
                "Redis is full, so the node writes nothing to it",
                "raise maxmemory, or set maxmemory-policy to volatile-lru",
            ),
            Self::Cluster => (
                "Redis sends the node to a server of its cluster that the node can't find, so it works without what \
                 needs that server",
                "allow CLUSTER SLOTS, as the ACL in docs/running/caching.md does",
            ),
            Self::Database => (
                "Redis refuses the database number in cache.redis_url, so the node works without Redis",
                "remove the number from the URL",
            ),
            Self::Other => ("Redis refuses a command, so the node works without what needs it", "see the node’s log"),
        };
        Warning::new(problem, remedy)
    }
}

impl RefusalLog {
    /// The advice for the causes that still seem to last.
    pub(super) fn recent(&self) -> Vec<Warning> {
        let causes = self.0.lock();
        let recent = causes.iter().filter(|(_, occurrence)| occurrence.last.elapsed() < 3 * PAUSE_AFTER_REFUSAL);
        recent.map(|(refusal, _)| refusal.advice()).collect()
    }

    /// Logs the cause of a refusal, unless it was logged recently. Returns whether the error is a refusal.
    pub(super) fn note(&self, error: &RedisError) -> bool {
        let Some(refusal) = Refusal::of(error) else { return false };
        let (mut causes, now) = (self.0.lock(), Instant::now());
        let occurrence = causes.entry(refusal).or_insert(Occurrence { last: now, next_log: now });
        occurrence.last = now;
        if now >= occurrence.next_log {
            occurrence.next_log = now + LOGGED_EVERY;
            drop(causes);
            tracing::warn!(error = %Chain(error), "{}", refusal.advice());
        }
        true
    }
}
