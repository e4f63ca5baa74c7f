//! Makes the Redis client use the process's shared DNS resolver, whose lookups continue after an attempt to connect has
//! timed out.

use std::net::SocketAddr;
use std::time::Duration;

use redis::io::AsyncDNSResolver;
use redis::{Client, ConnectionAddr, RedisFuture};
use stint_ports::names;

pub(super) struct Resolver;

impl AsyncDNSResolver for Resolver {
    fn resolve<'a, 'b: 'a>(
        &'a self,
        host: &'b str,
        port: u16,
    ) -> RedisFuture<'a, Box<dyn Iterator<Item = SocketAddr> + Send + 'a>> {
        Box::pin(async move { Ok(Box::new(names::resolve(host, port).await?.into_iter()) as _) })
    }
}

/// How long the DNS lookup of the client's server takes, or zero if it is fast.
pub(super) async fn lookup_time(client: &Client) -> Duration {
    let (ConnectionAddr::Tcp(host, _) | ConnectionAddr::TcpTls { host, .. }) = client.get_connection_info().addr()
    else {
        return Duration::ZERO;
    };
    // A DNS error is ignored here, because connecting will report it.
    let _ = names::resolve(host, 0).await;
    names::slowness(host).unwrap_or_default()
}
