//! The health of a shortener, for `/readyz`. The node is ready as soon as it can serve redirects. Everything else that
//! is missing is only a note, because a proxy that removes the node would remove its redirects too. The exception is a
//! new node that most allocators refuse: a rollout must not replace working nodes with it.

use std::sync::Arc;

use stint_model::health::database;
use stint_model::health::database::Replica;
use stint_model::ports::clock::Clock;
use stint_redis::server::{RedisServer, RedisState};
use stint_service::health::{Allocators, Component, Condition, Health, Optional};
use stint_storage::postgres::servers::Servers;

use super::deferred_keys::DeferredKeys;
use crate::app::known_servers::LinkStorage;

/// The health check for the Postgres servers.
#[derive(Debug)]
struct Database {
    servers: Arc<Servers>,
    keys: Arc<DeferredKeys>,
}

/// The health check for Redis.
#[derive(Debug)]
struct Redis(RedisServer);

/// Tells the diagnosis whether a shortener has what it needs to create links: the database and link keys.
#[derive(Debug)]
pub(super) struct SharedStorage {
    pub(super) servers: Arc<Servers>,
    pub(super) keys: Arc<DeferredKeys>,
    pub(super) clock: Arc<dyn Clock>,
}

/// The health of a node with these servers.
pub(super) fn health(
    servers: &Arc<Servers>,
    keys: &Arc<DeferredKeys>,
    redis: Option<&RedisServer>,
    allocators: Option<Allocators>,
) -> Health {
    let mut components: Vec<Arc<dyn Component>> =
        vec![Arc::new(Database { servers: Arc::clone(servers), keys: Arc::clone(keys) })];
    components.extend(redis.map(|server| Arc::new(Redis(server.clone())) as Arc<dyn Component>));
    components.extend(allocators.map(|allocators| Arc::new(Optional(allocators)) as Arc<dyn Component>));
    Health::new(components)
}

impl Component for Database {
    fn name(&self) -> &'static str {
        "database"
    }

    fn condition(&self) -> Condition {
        let status = self.servers.status();
        let reason = status.problem.unwrap_or_else(|| "no server has been contacted yet".to_owned());
        if !self.servers.is_admitted() {
            return Condition::Failed(format!("no database server could be checked: {reason}"));
        }
        let primary = status.primary.is_none().then(|| format!("there is no primary: {reason}"));
        let primary = primary.or(status.stuck.map(|stuck| format!("changes are refused: {stuck}")));
        let unchecked = || "new links are refused until the first checks have passed".to_owned();
        let primary = primary.or((!self.keys.has_source()).then(unchecked));
        let unused =
            |replica: Replica| Some(format!("replica {} is not in use: {}", replica.server, replica.exclusion?));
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

impl LinkStorage for SharedStorage {
    fn database(&self) -> database::Database {
        self.servers.database(&*self.clock)
    }

    fn awaits_link_keys(&self) -> bool {
        !self.keys.has_source()
    }
}
