//! Section `cluster`: the allocators, and how nodes reach them.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::path::PathBuf;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use super::secret::Secret;
use super::text;
use super::value::{BadValue, ListenAddress, Span};

/// Section `cluster`.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ClusterConfig {
    /// This allocator's number, starting with 1.
    pub node_id: u64,
    /// The address on which this allocator listens.
    #[serde(with = "text::one")]
    pub listen: ListenAddress,
    /// The initial members of the Raft group, for `stint cluster init`.
    #[serde(with = "text::list")]
    pub peers: Vec<Peer>,
    /// Whether this allocator also answers requests for IDs, as a node with `ids.only` does.
    pub serve_ids: bool,
    /// The addresses of the allocators, for shorteners.
    #[serde(with = "text::list")]
    pub allocators: Vec<HostPort>,
    /// The directory for all data of this node.
    pub data_dir: PathBuf,
    /// The secret that all allocators and shorteners share.
    #[serde(with = "text::optional")]
    pub secret: Option<Secret>,
    /// The old cluster secret, while the secret is being rotated.
    #[serde(with = "text::optional")]
    pub previous_secret: Option<Secret>,
    /// The expected identity of the group, 32 hexadecimal digits.
    #[serde(with = "text::optional")]
    pub id: Option<String>,
    /// The expected network round-trip time, by which the cluster's timeouts are scaled.
    #[serde(with = "text::one")]
    pub round_trip: Span,
    /// A leader hands over to a healthy voter whose priority is higher.
    pub leader_priority: u32,
    /// The most IDs of an ordered namespace that the leader commits in advance.
    pub ordered_window: u64,
    /// Mutual TLS.
    pub tls: TlsConfig,
}

/// Section `cluster.tls`. Either all three files are set, or none.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct TlsConfig {
    /// This node's certificate chain.
    #[serde(with = "text::optional")]
    pub cert: Option<String>,
    /// The file with the private key of this node's certificate.
    #[serde(with = "text::optional")]
    pub key: Option<String>,
    /// The certificates of the authorities that signed the other nodes' certificates.
    #[serde(with = "text::optional")]
    pub ca: Option<String>,
}

/// A host name or address with a port.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostPort(String);

/// A member of the group, as `NUMBER=HOST:PORT`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Peer {
    pub node_id: u64,
    pub address: HostPort,
}

impl ClusterConfig {
    /// This node's entry in `cluster.peers`.
    pub(crate) fn own_peer(&self) -> Option<&Peer> {
        self.peers.iter().find(|peer| peer.node_id == self.node_id)
    }

    /// The addresses at which an allocator reaches its own group as a client: `cluster.peers`. An allocator that joined
    /// later has no peers configured, and uses its own address.
    pub(super) fn own_group(&self) -> Vec<HostPort> {
        if !self.peers.is_empty() {
            return self.peers.iter().map(|peer| peer.address.clone()).collect();
        }
        let mut own = self.listen.get();
        if own.ip().is_unspecified() {
            own.set_ip(if own.is_ipv4() { Ipv4Addr::LOCALHOST.into() } else { Ipv6Addr::LOCALHOST.into() });
        }
        own.to_string().parse::<HostPort>().into_iter().collect()
    }
}

impl HostPort {
    /// `host:port`.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether the address certainly belongs to this machine. Names are not looked up.
    pub fn is_loopback(&self) -> bool {
        self.host() == "localhost" || self.ip().is_some_and(|ip| ip.is_loopback())
    }

    /// Whether this is an unspecified address such as `0.0.0.0`. It can be used to listen, but not to connect.
    pub fn is_unspecified(&self) -> bool {
        self.ip().is_some_and(|ip| ip.is_unspecified())
    }

    fn host(&self) -> &str {
        let (host, _) = self.0.rsplit_once(':').expect("it was parsed as a host and a port");
        host.trim_start_matches('[').trim_end_matches(']')
    }

    fn ip(&self) -> Option<IpAddr> {
        self.host().parse().ok()
    }
}

impl FromStr for HostPort {
    type Err = BadValue;

    fn from_str(text: &str) -> Result<Self, BadValue> {
        let well_formed = text.rsplit_once(':').is_some_and(|(host, port)| {
            let bracketed = host.starts_with('[') && host.ends_with(']');
            let plain = !host.is_empty() && !host.contains([':', '/', '@', ' ', '[', ']']);
            (bracketed || plain) && port.parse::<u16>().is_ok_and(|port| port > 0)
        });
        if well_formed {
            Ok(Self(text.to_owned()))
        } else {
            Err(BadValue::expected(text, "a host and port such as allocator-1:7101"))
        }
    }
}

impl FromStr for Peer {
    type Err = BadValue;

    fn from_str(text: &str) -> Result<Self, BadValue> {
        let bad = || BadValue::expected(text, "a member such as 1=allocator-1:7101");
        let (node_id, address) = text.split_once('=').ok_or_else(bad)?;
        let node_id = node_id.trim().parse().ok().filter(|id| *id > 0).ok_or_else(bad)?;
        Ok(Self { node_id, address: address.trim().parse().map_err(|_| bad())? })
    }
}

impl fmt::Display for HostPort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}", self.node_id, self.address)
    }
}
