//! Chooses among the replicas that can be read, and connects to them.

use std::sync::atomic::Ordering;

use sqlx::pool::PoolConnection;
use sqlx::{PgPool, Postgres};
use stint_model::domain::warning::Warning;
use stint_model::ports::error_chain::Chain;
use stint_model::ports::link_store::{Replicas, StoreError};
use stint_telemetry::failing::{FailureTracker, Purpose, Work};
use tokio::sync::oneshot;

use super::Servers;

const LOOKUP: Work<'static> = Work { purpose: Purpose::Background, method: "", name: "look up links" };

/// A replica in the rotation.
#[derive(Clone, Debug)]
pub(in crate::postgres) struct ReadReplica {
    /// The server's position among all configured servers.
    pub(in crate::postgres) index: usize,
    pub(in crate::postgres) pool: PgPool,
    pub(super) is_distant: bool,
    /// The lookups that have failed since the replica entered the rotation.
    pub(super) failed_lookups: FailureTracker,
}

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
            Ok(_) => self.failed_lookups.succeeded(LOOKUP),
            Err(error) => self.failed_lookups.failed(LOOKUP, Chain(error).to_string()),
        }
    }
}

impl Servers {
    /// How many servers are configured. Each of them can become a replica.
    pub(in crate::postgres) fn count(&self) -> usize {
        self.tracker.servers.len()
    }

    /// A replica that isn't too far behind, if there is one. Replicas are chosen round-robin.
    pub(in crate::postgres) fn replica_among(&self, replicas: Replicas) -> Option<ReadReplica> {
        let rotation = self.tracker.rotation();
        let mut fitting = rotation.iter().filter(|replica| replica.is_among(replicas));
        let count = fitting.clone().count();
        if count == 0 || !self.is_admitted() {
            return None;
        }
        fitting.nth(self.next.fetch_add(1, Ordering::Relaxed) % count).cloned()
    }

    /// The pool of the next replica, however far away it is.
    pub(in crate::postgres) fn replica(&self) -> Option<PgPool> {
        self.replica_among(Replicas::All).map(|replica| replica.pool)
    }

    /// The pool of the server with this [`ReadReplica::index`], while that server is in the rotation.
    pub(in crate::postgres) fn replica_at(&self, index: usize) -> Option<PgPool> {
        self.tracker.rotation().iter().find(|replica| replica.index == index).map(|replica| replica.pool.clone())
    }

    /// Takes a connection from a pool. If the caller gives up, a new connection is still completed, and stays in the
    /// pool. With TLS and a password, connecting takes seven round trips, which can be longer than any caller waits.
    pub(in crate::postgres) async fn acquire(&self, pool: &PgPool) -> sqlx::Result<PoolConnection<Postgres>> {
        let (reply, acquired) = oneshot::channel();
        {
            let acquiring = pool.acquire();
            let mut connecting = self.connecting.lock();
            while connecting.try_join_next().is_some() {}
            connecting.spawn(async move { drop(reply.send(acquiring.await)) });
        }
        acquired.await.unwrap_or(Err(sqlx::Error::WorkerCrashed))
    }

    /// A warning for each replica that passes its health checks, but whose lookups keep failing or timing out.
    pub(super) fn failing_replicas(&self) -> Vec<Warning> {
        let warning = |replica: &ReadReplica| {
            let error = replica.failed_lookups.failing().pop()?.last_error;
            let server = &self.tracker.servers[replica.index].name;
            Some(Warning::new(
                format!("lookups on the replica {server} keep failing, which delays redirects ({error})"),
                "check the replica's load, its locks and the network, or remove it from this node's settings",
            ))
        };
        self.tracker.rotation().iter().filter_map(warning).collect()
    }
}
