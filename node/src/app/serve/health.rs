//! The health of a shortener, for `/readyz`. The node is ready as soon as it can follow links. Everything else that is
//! missing is only a note, because a proxy that removes the node would remove its redirects too.

use std::sync::Arc;

use stint_adapters::redis_server::{RedisServer, RedisState};
use stint_process::metrics::Registry;
use stint_service::cluster::{self, KnownServers, Replica, ReservedIds};
use stint_service::health::{Allocators, Component, Condition, Health, Optional};
use stint_storage::postgres::servers::{ReplicaStatus, Servers};

use crate::app::Runtime;
use crate::app::api::reserved_ids;

/// The servers of the database.
#[derive(Debug)]
struct Database(Arc<Servers>);

/// Redis.
#[derive(Debug)]
struct Redis(RedisServer);

/// What a shortener knows about itself and its servers.
#[derive(Debug)]
pub(super) struct ServersOfNode {
    /// Its name in the allocators' records.
    pub(super) node: String,
    pub(super) servers: Arc<Servers>,
    pub(super) redis: Option<RedisServer>,
    pub(super) has_allocators: bool,
    pub(super) registry: Registry,
}

/// The health of a node with these servers.
pub(super) fn health(
    servers: &Arc<Servers>,
    redis: Option<&RedisServer>,
    allocators: Option<Allocators>,
    runtime: &Runtime,
) -> Health {
    let mut components: Vec<Arc<dyn Component>> = vec![Arc::new(Database(Arc::clone(servers)))];
    components.extend(redis.map(|server| Arc::new(Redis(server.clone())) as Arc<dyn Component>));
    components.extend(allocators.map(|allocators| Arc::new(Optional(allocators)) as Arc<dyn Component>));
    Health::new(components, Arc::clone(&runtime.clock))
}

impl Component for Database {
    fn name(&self) -> &'static str {
        "database"
    }

    fn condition(&self) -> Condition {
        let status = self.0.status();
        let reason = status.problem.unwrap_or_else(|| "no server has been contacted yet".to_owned());
        if !self.0.is_admitted() {
            return Condition::Failed(format!("no database server could be checked: {reason}"));
        }
        let primary = status.primary.is_none().then(|| format!("there is no primary: {reason}"));
        let primary = primary.or(status.stuck.map(|stuck| format!("changes are refused: {stuck}")));
        let unused =
            |replica: ReplicaStatus| Some(format!("replica {} is not in use: {}", replica.server, replica.exclusion?));
        let missing: Vec<_> = primary.into_iter().chain(status.replicas.into_iter().filter_map(unused)).collect();
        if missing.is_empty() { Condition::Healthy } else { Condition::Degraded(missing) }
    }
}

impl Component for Redis {
    fn name(&self) -> &'static str {
        "redis"
    }

    fn condition(&self) -> Condition {
        match *self.0.watch().borrow() {
            RedisState::Down => Condition::Degraded(vec!["unavailable: continuing without it".to_owned()]),
            RedisState::Up { .. } => Condition::Healthy,
        }
    }
}

impl KnownServers for ServersOfNode {
    fn node(&self) -> &str {
        &self.node
    }

    fn has_allocators(&self) -> bool {
        self.has_allocators
    }

    fn database(&self) -> cluster::Database {
        let status = self.servers.status();
        let replica = |replica: ReplicaStatus| Replica {
            server: replica.server,
            is_reachable: replica.is_reachable,
            is_used: replica.exclusion.is_none(),
            lag: replica.lag,
        };
        cluster::Database {
            is_writable: status.primary.is_some() && status.stuck.is_none(),
            primary: status.primary,
            replicas: status.replicas.into_iter().map(replica).collect(),
        }
    }

    fn redis(&self) -> Option<bool> {
        self.redis.as_ref().map(|server| server.generation() > 0)
    }

    fn reserved(&self) -> Vec<ReservedIds> {
        reserved_ids(&self.registry)
    }
}
