//! For a cluster with TLS that announces IP addresses, although its certificates have only host names.
//!
//! The client connects to each announced address, but expects the certificate of a name in the URL. It passes only the
//! name and a port to its resolver, and several servers can have the same name and port. So each server gets a number
//! from 1, which stands in for its port.

use std::collections::HashMap;
use std::net::SocketAddr;

use futures_util::future::join_all;
use redis::RedisFuture;
use redis::cluster::{ClusterClientBuilder, NodeAddress};
use redis::io::AsyncDNSResolver;
use stint_ports::names;

use super::resolver::Resolver;

/// A resolver that treats a port as an index, from 1, into the cluster's announced addresses.
struct Numbered(Vec<SocketAddr>);

/// Sets the host name that each server's TLS certificate must have: the name in `hosts` that resolves to the server's
/// IP address, or else the first name.
pub(super) async fn expect(
    builder: ClusterClientBuilder,
    hosts: &[&str],
    servers: Vec<SocketAddr>,
) -> ClusterClientBuilder {
    let found = join_all(hosts.iter().map(|host| names::resolve(host, 0))).await;
    let mut map = HashMap::new();
    for (number, server) in (1..).zip(&servers) {
        let own = found.iter().position(|addresses| addresses.iter().flatten().any(|it| it.ip() == server.ip()));
        let announced = NodeAddress::new(server.ip().to_string(), server.port());
        map.insert(announced, NodeAddress::new(hosts[own.unwrap_or(0)], number));
    }
    builder.node_address_map(map).async_dns_resolver(Numbered(servers))
}

impl AsyncDNSResolver for Numbered {
    fn resolve<'a, 'b: 'a>(
        &'a self,
        host: &'b str,
        port: u16,
    ) -> RedisFuture<'a, Box<dyn Iterator<Item = SocketAddr> + Send + 'a>> {
        match self.0.get(usize::from(port).wrapping_sub(1)) {
            Some(server) => Box::pin(async { Ok(Box::new(std::iter::once(*server)) as _) }),
            None => Resolver.resolve(host, port),
        }
    }
}
