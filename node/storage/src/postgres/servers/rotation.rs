//! Chooses among the replicas that can be read, connects to them, and checks that their answers are current.
//!
//! The *rotation* is the list of servers that `rules.rs` allows to be read. The tracker replaces it after each check.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use stint_model::health::warning::Warning;
use stint_model::links::ports::link_store::Replicas;
use stint_model::ports::error_chain::Chain;
use stint_model::ports::store_error::StoreError;
use stint_telemetry::failing::{FailureTracker, Purpose, Work};

use super::Servers;
use super::pool::Pool;

const LOOKUP: Work<'static> = Work { purpose: Purpose::Background, method: "", name: "look up links" };
/// Answers of another timeline are counted apart. Each replaces the connections, so the next lookup often times out,
/// and that error would hide the cause.
const OWN_ANSWER: Work<'static> = Work { name: "answer from the primary's timeline", ..LOOKUP };

/// A replica in the rotation.
#[derive(Clone, Debug)]
pub(in crate::postgres) struct ReadReplica {
    /// The server's position among all configured servers.
    pub(in crate::postgres) index: usize,
    pub(in crate::postgres) pool: Pool,
    pub(super) is_distant: bool,
    /// Whether a higher timeline than the server's has been known for a while.
    pub(super) is_superseded: bool,
    /// Whether a statement that reads the timeline record would wait for a lock.
    pub(in crate::postgres) hides_record: bool,
    /// The lookups that have failed since the replica entered the rotation.
    pub(super) failed_lookups: FailureTracker,
}

#[derive(Debug, thiserror::Error)]
#[error("its answers are of another timeline than the primary's, so its address leads to a server that has forked")]
pub(in crate::postgres) struct OtherTimeline;

#[derive(Debug, thiserror::Error)]
#[error("this node reaches only servers from before the last failover, which may not know of a revocation")]
struct Superseded;

impl ReadReplica {
    const fn is_among(&self, replicas: Replicas) -> bool {
        match replicas {
            Replicas::Near => !self.is_distant,
            Replicas::Distant => self.is_distant,
            Replicas::All => true,
        }
    }

    /// Records the outcome of a lookup for the diagnosis.
    pub(in crate::postgres) fn note_lookup<T>(&self, outcome: &Result<T, StoreError>) {
        match outcome {
            Ok(_) => [LOOKUP, OWN_ANSWER].into_iter().for_each(|work| self.failed_lookups.succeeded(work)),
            Err(error) => self.failed_lookups.failed(LOOKUP, Chain(error).to_string()),
        }
    }
}

impl Servers {
    /// How many servers are configured. Each of them can become a replica.
    pub(in crate::postgres) fn count(&self) -> usize {
        self.tracker.servers.len()
    }

    /// The replicas that can be read. The first is chosen round-robin.
    pub(in crate::postgres) fn replicas_among(&self, replicas: Replicas) -> Vec<ReadReplica> {
        if !self.is_admitted() {
            return Vec::new();
        }
        let mut fitting: Vec<_> = self.tracker.rotation().iter().filter(|it| it.is_among(replicas)).cloned().collect();
        if fitting.len() > 1 {
            let first = self.next.fetch_add(1, Ordering::Relaxed) % fitting.len();
            fitting.rotate_left(first);
        }
        fitting
    }

    /// The pool of the next replica, however far away it is. A superseded one is the last resort.
    pub(in crate::postgres) fn replica(&self) -> Option<Pool> {
        self.replicas_among(Replicas::All)
            .into_iter()
            .min_by_key(|replica| replica.is_superseded)
            .map(|replica| replica.pool)
    }

    /// The server with this [`ReadReplica::index`], while it is in the rotation.
    pub(in crate::postgres) fn replica_at(&self, index: usize) -> Option<ReadReplica> {
        self.tracker.rotation().iter().find(|replica| replica.index == index).cloned()
    }

    /// Whether an answer that came with this record, from the server at `index`, is of this node's timeline.
    ///
    /// # Errors
    /// If it isn't, and the primary can be asked instead. The server's connections are then replaced.
    pub(in crate::postgres) fn judge_answer(&self, index: usize, record: Option<&str>) -> Result<bool, OtherTimeline> {
        let state = self.tracker.state();
        let seen = &state.seen[index];
        let is_own = record == Some(state.record.as_str()) && seen.suspected_fork.is_none();
        if !is_own && state.current.is_some() {
            seen.pool.iter().for_each(Pool::report_silence);
            seen.failed_lookups.failed(OWN_ANSWER, OtherTimeline.to_string());
            return Err(OtherTimeline);
        }
        Ok(is_own)
    }

    /// Without a primary: the timeline of a server that can be read, if it is above that of the last primary.
    pub(in crate::postgres) fn later_timeline(&self) -> Option<u32> {
        let state = self.tracker.state();
        if state.current.is_some() {
            return None;
        }
        let readable = state.seen.iter().filter(|seen| seen.exclusion.is_none());
        readable.map(|seen| seen.record.number()).max().filter(|timeline| *timeline > state.record.number())
    }

    /// Fails if there is no primary, and all servers that can be read are superseded.
    pub(in crate::postgres) fn check_is_current(&self) -> Result<(), StoreError> {
        if self.tracker.has_primary() {
            return Ok(());
        }
        let rotation = self.tracker.rotation();
        if rotation.is_empty() || rotation.iter().any(|replica| !replica.is_superseded) {
            return Ok(());
        }
        Err(StoreError::Unavailable { operation: "check an API key or a session", source: Arc::new(Superseded) })
    }

    /// A warning for each replica that passes its health checks, but whose lookups keep failing or timing out.
    pub(super) fn failing_replicas(&self) -> Vec<Warning> {
        let warning = |replica: &ReadReplica| {
            let error =
                replica.failed_lookups.failing().into_iter().max_by_key(|it| it.name == OWN_ANSWER.name)?.last_error;
            let server = &self.tracker.servers[replica.index].name;
            Some(Warning::new(
                format!("lookups on the replica {server} keep failing, which delays redirects ({error})"),
                "check the replica's load, its locks and the network, or remove it from this node's settings",
            ))
        };
        self.tracker.rotation().iter().filter_map(warning).collect()
    }
}
