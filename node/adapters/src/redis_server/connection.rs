//! A connection to one server or to a whole cluster. The server says which of the two it is.

use std::time::Duration;

use redis::aio::{ConnectionLike, MultiplexedConnection};
use redis::cluster_async::ClusterConnection;
use redis::{AsyncConnectionConfig, Client, Cmd, ErrorKind, Pipeline, RedisError, RedisFuture, Value};

use super::address::Address;
use super::resolver::Resolver;
use super::{Refusal, within};

/// How often the cluster client follows a slot that has moved, or repeats a command.
const RETRIES: u32 = 3;
/// The longest pause in between, in milliseconds. By default, it is over a second.
const RETRY_WAIT_MS: u64 = 10;

/// A connection. Clones share it.
#[derive(Clone)]
pub enum Connection {
    /// To a server without cluster mode.
    Single(MultiplexedConnection),
    /// To all servers of a cluster. It follows failovers by itself, without telling its user.
    Cluster(ClusterConnection),
    /// To a server of a cluster that doesn't let this user ask for the others. That is enough if it has all slots.
    Shard(MultiplexedConnection),
}

impl Connection {
    /// Reaching a server may take the time `connect`. A cluster gets that time for each of its steps, so that a replica
    /// that hangs doesn't use it up.
    pub(super) async fn open(address: &Address, connect: Duration, response: Duration) -> Result<Self, RedisError> {
        let (client, mut server) = match within(connect, Self::open_first(address, connect, response)).await? {
            (client, Self::Shard(server)) => (client, server),
            (_, single) => return Ok(single),
        };
        match redis::cmd("CLUSTER").arg("SLOTS").query_async(&mut server).await {
            Ok(slots) => address.remember(primaries(slots)),
            Err(error) if Refusal::of(&error).is_some() => return Ok(Self::Shard(server)),
            Err(error) => return Err(error),
        }
        let cluster = address
            .cluster_client(&client)
            .connection_timeout(connect)
            .response_timeout(response)
            .retries(RETRIES)
            .min_retry_wait(1)
            .max_retry_wait(RETRY_WAIT_MS)
            .build()?;
        let mut cluster = within(3 * connect, cluster.get_async_connection()).await?;
        // This one goes to all primaries.
        redis::cmd("PING").exec_async(&mut cluster).await?;
        Ok(Self::Cluster(cluster))
    }

    async fn open_first(
        address: &Address,
        connect: Duration,
        response: Duration,
    ) -> Result<(Client, Self), RedisError> {
        let config = AsyncConnectionConfig::new()
            .set_dns_resolver(Resolver)
            .set_connection_timeout(Some(connect))
            .set_response_timeout(Some(response));
        let client = address.client().await?;
        let mut server = client.get_multiplexed_async_connection_with_config(&config).await?;
        // Connecting succeeds even if the server wants a password or is paused. PING doesn't.
        redis::cmd("PING").exec_async(&mut server).await?;
        address.check_role(&mut server).await?;
        if is_in_cluster(&mut server).await? {
            Ok((client, Self::Shard(server)))
        } else if address.names_several_servers() {
            Err((ErrorKind::InvalidClientConfig, "the URL names several servers, but they are no cluster").into())
        } else {
            Ok((client, Self::Single(server)))
        }
    }

    /// Whether all keys of a command must be in one hash slot.
    pub(crate) const fn has_slots(&self) -> bool {
        !matches!(self, Self::Single(_))
    }
}

/// Reads two keys of different slots, which only a cluster refuses. Unlike `INFO`, every service allows this command.
async fn is_in_cluster(server: &mut MultiplexedConnection) -> Result<bool, RedisError> {
    let Err(error) = redis::cmd("MGET").arg("st:a").arg("st:b").exec_async(server).await else { return Ok(false) };
    match Refusal::of(&error) {
        Some(refusal) => Ok(refusal == Refusal::Cluster),
        None => Err(error),
    }
}

/// The host and port of each primary in an answer to `CLUSTER SLOTS`.
fn primaries(slots: Vec<Value>) -> Vec<(String, u16)> {
    let primary = |range: Value| {
        let address = range.as_sequence()?.get(2)?.as_sequence()?.get(..2)?;
        redis::from_redis_value::<(String, u16)>(Value::Array(address.to_vec())).ok()
    };
    let mut primaries: Vec<_> = slots.into_iter().filter_map(primary).filter(|(host, _)| !host.is_empty()).collect();
    primaries.sort_unstable();
    primaries.dedup();
    primaries
}

impl ConnectionLike for Connection {
    fn req_packed_command<'a>(&'a mut self, command: &'a Cmd) -> RedisFuture<'a, Value> {
        match self {
            Self::Single(server) | Self::Shard(server) => server.req_packed_command(command),
            Self::Cluster(cluster) => cluster.req_packed_command(command),
        }
    }

    fn req_packed_commands<'a>(
        &'a mut self,
        all: &'a Pipeline,
        skip: usize,
        count: usize,
    ) -> RedisFuture<'a, Vec<Value>> {
        match self {
            Self::Single(server) | Self::Shard(server) => server.req_packed_commands(all, skip, count),
            Self::Cluster(cluster) => cluster.req_packed_commands(all, skip, count),
        }
    }

    fn get_db(&self) -> i64 {
        match self {
            Self::Single(server) | Self::Shard(server) => server.get_db(),
            Self::Cluster(cluster) => cluster.get_db(),
        }
    }
}

impl std::fmt::Debug for Connection {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Connection").field("has_slots", &self.has_slots()).finish()
    }
}
