//! A connection to one server or to a whole cluster. The server says which of the two it is.

use std::net::SocketAddr;
use std::time::Duration;

use redis::aio::{ConnectionLike, MultiplexedConnection};
use redis::cluster::ClusterClientBuilder;
use redis::cluster_async::ClusterConnection;
use redis::{AsyncConnectionConfig, Client, Cmd, ErrorKind, Pipeline, RedisError, RedisFuture, Value};

use super::address::Address;
use super::resolver::Resolver;
use super::{Refusal, certified_names, within};

/// How often the cluster client follows a slot that has moved, or repeats a command.
const RETRIES: u32 = 3;
/// The longest backoff between retries of the cluster client, in milliseconds. The default is over a second.
const RETRY_WAIT_MS: u64 = 10;

/// A connection. Clones share it.
#[derive(Clone)]
pub enum Connection {
    /// A connection to a server without cluster mode.
    Single(MultiplexedConnection),
    /// Connections to all servers of a cluster. The client follows failovers silently.
    Cluster(ClusterConnection),
    /// A connection to one server of a cluster that refuses `CLUSTER SLOTS`. It works if that server has all slots.
    Shard(MultiplexedConnection),
}

impl Connection {
    /// Connects to a server or cluster. For a cluster, the timeout `connect` applies to each step separately, so that a
    /// hanging replica doesn't use it up.
    pub(super) async fn open(address: &Address, connect: Duration, response: Duration) -> Result<Self, RedisError> {
        let (client, mut server) = match within(connect, Self::open_first(address, connect, response)).await? {
            (client, Self::Shard(server)) => (client, server),
            (_, single) => return Ok(single),
        };
        let slots: Vec<Value> = match redis::cmd("CLUSTER").arg("SLOTS").query_async(&mut server).await {
            Err(error) if Refusal::of(&error).is_some() => {
                let mut shard = Self::Shard(server);
                return shard.check().await.map(|()| shard);
            }
            slots => slots?,
        };
        address.remember(servers(&slots, 1));
        let opened = Self::open_cluster(address.cluster_client(&client), connect, response).await;
        let by_ip = |(host, port): (String, u16)| Some(SocketAddr::new(host.parse().ok()?, port));
        let announced: Vec<_> = servers(&slots, usize::MAX).into_iter().filter_map(by_ip).collect();
        if opened.is_ok() || announced.is_empty() || address.tls_names().is_empty() {
            return opened;
        }
        let builder = certified_names::expect(address.cluster_client(&client), &address.tls_names(), announced).await;
        // Forget the announced IP addresses as seeds: without a host name, their certificates can't be verified.
        Self::open_cluster(builder, connect, response).await.inspect(|_| address.remember(Vec::new()))
    }

    async fn open_cluster(
        builder: ClusterClientBuilder,
        connect: Duration,
        response: Duration,
    ) -> Result<Self, RedisError> {
        let client = builder
            .connection_timeout(connect)
            .response_timeout(response)
            .retries(RETRIES)
            .min_retry_wait(1)
            .max_retry_wait(RETRY_WAIT_MS)
            .build()?;
        let mut cluster = Self::Cluster(within(3 * connect, client.get_async_connection()).await?);
        cluster.check().await.map(|()| cluster)
    }

    /// Checks that all primaries answer. A cluster that is down still answers `PING`, so it is asked for a key too.
    pub(super) async fn check(&mut self) -> Result<(), RedisError> {
        redis::cmd("PING").exec_async(self).await?;
        if self.has_slots()
            && let Err(error) = redis::cmd("GET").arg("st:a").exec_async(self).await
            && Refusal::of(&error).is_none()
        {
            return Err(error);
        }
        Ok(())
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
    pub const fn has_slots(&self) -> bool {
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

/// The hosts and ports in an answer to `CLUSTER SLOTS`: up to `per_shard` of each shard, whose primary comes first.
fn servers(slots: &[Value], per_shard: usize) -> Vec<(String, u16)> {
    let address = |server: &Value| {
        redis::from_redis_value::<(String, u16)>(Value::Array(server.as_sequence()?.get(..2)?.to_vec())).ok()
    };
    let listed = slots.iter().filter_map(Value::as_sequence).flat_map(|range| range.iter().skip(2).take(per_shard));
    let mut servers: Vec<_> = listed.filter_map(address).filter(|(host, _)| !host.is_empty()).collect();
    servers.sort_unstable();
    servers.dedup();
    servers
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
