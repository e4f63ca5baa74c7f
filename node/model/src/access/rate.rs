//! Rate limits: the limited actions, the allowance for them, and the clients that have one.

use std::fmt;
use std::net::IpAddr;
use std::num::NonZeroU32;
use std::time::Duration;

use super::ApiKeyHash;
use super::identity::Credential;

/// An action that can be limited.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Policy {
    /// Creating links with an API key.
    Create,
    /// Creating links without an API key.
    Anonymous,
    /// Requests for unknown codes, and requests with unknown API keys.
    Guess,
    /// Following links.
    Follow,
}

/// A token bucket: it allows a burst of `count` actions, and refills gradually with `count` in each `period`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rate {
    pub count: NonZeroU32,
    pub period: Duration,
}

/// A client with its own allowance: an API key, or all users of a network address. For IPv6, that is a /64 network,
/// because providers give at least that to each customer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Client {
    /// The first 64 bits of the key's hash.
    Key(u64),
    /// An IPv4 address.
    V4(u32),
    /// The first half of an IPv6 address.
    V6(u64),
}

impl Policy {
    pub const ALL: [Self; 4] = [Self::Create, Self::Anonymous, Self::Guess, Self::Follow];

    /// The policy's name in settings, headers and metrics.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Create => "create",
            Self::Anonymous => "anonymous",
            Self::Guess => "guess",
            Self::Follow => "follow",
        }
    }
}

impl Rate {
    /// The time in which the bucket refills by one action. Never zero.
    pub fn interval(self) -> Duration {
        (self.period / self.count.get()).max(Duration::from_nanos(1))
    }
}

impl Client {
    /// The client with this API key.
    pub fn of_key(hash: &ApiKeyHash) -> Self {
        Self::Key(u64::from_be_bytes(std::array::from_fn(|at| hash.0[at])))
    }

    /// The client with this API key or session. All sessions of a person count as one key.
    pub fn of(credential: &Credential) -> Self {
        match credential {
            Credential::Key { hash, .. } => Self::of_key(hash),
            Credential::Person { id, .. } => Self::of_key(&ApiKeyHash::of(&format!("person {}", id.0))),
        }
    }

    /// The client with this address.
    pub fn at(address: IpAddr) -> Self {
        match address.to_canonical() {
            IpAddr::V4(address) => Self::V4(address.to_bits()),
            IpAddr::V6(address) => Self::V6(u64::from_be_bytes(std::array::from_fn(|at| address.octets()[at]))),
        }
    }
}

/// A unique name for the client.
impl fmt::Display for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Key(hash) => write!(f, "k{hash:016x}"),
            Self::V4(address) => write!(f, "4{address:08x}"),
            Self::V6(network) => write!(f, "6{network:016x}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    fn at(address: &str) -> Client {
        Client::at(address.parse().unwrap())
    }

    #[test]
    fn all_addresses_of_an_ipv6_network_are_one_client() {
        assert_eq!(at("2001:db8:1:2::1"), at("2001:db8:1:2:ffff::9"));
        assert_ne!(at("2001:db8:1:2::1"), at("2001:db8:1:3::1"));
        assert_eq!(at("192.0.2.1"), at("::ffff:192.0.2.1"));
        assert_ne!(at("192.0.2.1"), at("192.0.2.2"));
    }

    #[test]
    fn different_clients_have_different_names() {
        let key = Client::of_key(&ApiKeyHash::of("a key"));
        let clients = [key, Client::V4(1), Client::V6(1), Client::Key(1), at("::1"), at("0.0.0.0")];
        let names: HashSet<_> = clients.iter().map(ToString::to_string).collect();
        assert_eq!(names.len(), clients.len(), "{names:?}");
    }

    #[test]
    fn used_actions_come_back_one_by_one() {
        let rate = |count, period| Rate { count: NonZeroU32::new(count).unwrap(), period };
        assert_eq!(rate(60, Duration::from_mins(1)).interval(), Duration::from_secs(1));
        assert_eq!(rate(u32::MAX, Duration::from_secs(1)).interval(), Duration::from_nanos(1));
    }
}
