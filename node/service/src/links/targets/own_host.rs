//! Recognises URLs that lead to Stint itself. A link to such a URL could redirect in a circle.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use stint_model::links::short_domain::NameSet;
use stint_model::links::target_url::TargetUrl;

use crate::links::short_domains::KnownDomains;

/// The standard ports of HTTP and HTTPS. A host usually serves the same site on both.
const WEB_PORTS: [u16; 2] = [80, 443];

/// The addresses of this service: its public URL, its further domains, and the addresses of its listeners.
#[derive(Clone, Debug)]
pub struct OwnHost {
    /// The further domains.
    pub domains: Arc<KnownDomains>,
    host: Host,
    port: u16,
    path: String,
    listeners: Vec<(Host, u16)>,
}

/// A host, regardless of how it is spelled.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Host {
    /// This machine. A connection to the unspecified address (`0.0.0.0`) also reaches it.
    Loopback,
    Address(IpAddr),
    Name(String),
}

impl OwnHost {
    /// Creates this for the service with `public_url` that listens at `listeners`. `None` if the URL has no host.
    pub fn new(public_url: &TargetUrl, listeners: impl IntoIterator<Item = SocketAddr>) -> Option<Self> {
        let (host, port) = public_url.authority()?;
        let path = public_url.path().trim_end_matches('/').to_owned();
        let listeners = listeners.into_iter().map(|listener| (Host::at(listener.ip()), listener.port())).collect();
        let domains = Arc::new(KnownDomains::new(host.clone()));
        Some(Self { domains, host: Host::of(&host), port, path, listeners })
    }

    /// If `target` leads back to this service, returns the target's host.
    pub fn matching_host(&self, target: &TargetUrl) -> Option<String> {
        let (name, port) = target.authority()?;
        let host = Host::of(&name);
        let is_listener = self.listeners.iter().any(|(own_host, own_port)| host == *own_host && port == *own_port);
        (is_listener || self.is_public(target, &host, port) || self.further(&name, port).is_some()).then_some(name)
    }

    /// For one of this service's short URLs: the names that answer on its host, and its percent-encoded path.
    pub fn name_in(&self, target: &TargetUrl) -> Option<(NameSet, String)> {
        let further = self.further(&self.matching_host(target)?, target.authority()?.1);
        let prefix = if further.is_some() { "" } else { self.path.as_str() };
        Some((further.unwrap_or(NameSet::FIRST), target.path().strip_prefix(prefix)?.strip_prefix('/')?.to_owned()))
    }

    /// The link names that work at `host` and `port`, if that is a further domain. A listener's port counts too,
    /// because a URL can bypass the proxy.
    fn further(&self, host: &str, port: u16) -> Option<NameSet> {
        let domain = self.domains.by_host(host)?;
        let is_listener = self.listeners.iter().any(|(_, own_port)| port == *own_port);
        (WEB_PORTS.contains(&port) || domain.settings.port == Some(port) || is_listener)
            .then(|| self.domains.names_of_request(host.as_bytes()))
    }

    fn is_public(&self, target: &TargetUrl, host: &Host, port: u16) -> bool {
        let is_web = matches!(host, Host::Name(_)) && WEB_PORTS.contains(&port);
        let is_below = |path: &str| {
            path.strip_prefix(self.path.as_str()).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        };
        // Only few URLs have this host, so the path is hardly ever parsed.
        *host == self.host && (port == self.port || is_web) && is_below(&target.path())
    }
}

impl Host {
    /// Parses the host of a URL.
    fn of(host: &str) -> Self {
        match host.trim_matches(['[', ']']).parse() {
            Ok(address) => Self::at(address),
            Err(_) if host == "localhost" || host.ends_with(".localhost") => Self::Loopback,
            Err(_) => Self::Name(host.to_owned()),
        }
    }

    /// An IPv4-mapped IPv6 address counts as the IPv4 address.
    fn at(address: IpAddr) -> Self {
        let address = address.to_canonical();
        if address.is_loopback() || address.is_unspecified() { Self::Loopback } else { Self::Address(address) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Names and addresses of the local machine, in all spellings that browsers accept.
    const LOOPBACK: [&str; 16] = [
        "127.0.0.1",
        "127.0.0.2",
        "127.1",
        "0x7f.1",
        "0177.0.0.1",
        "2130706433",
        "localhost",
        "LOCALHOST.",
        "links.localhost",
        "0.0.0.0",
        "0",
        "[::]",
        "[::1]",
        "[0:0:0:0:0:0:0:1]",
        "[::ffff:127.0.0.1]",
        "[::ffff:0.0.0.0]",
    ];

    fn own(public_url: &str, listener: &str) -> OwnHost {
        OwnHost::new(&public_url.parse().unwrap(), [listener.parse().unwrap()]).unwrap()
    }

    fn leads_back(own: &OwnHost, target: &str) -> bool {
        own.matching_host(&target.parse().unwrap()).is_some()
    }

    #[test]
    fn the_public_host_is_recognised_on_its_own_port_and_on_80_and_443() {
        let own = own("https://sho.rt", "10.0.0.1:8080");
        for target in
            ["https://sho.rt/x", "http://sho.rt", "https://SHO.rt:443/", "https://sho.rt./", "http://10.0.0.1:8080/x"]
        {
            assert!(leads_back(&own, target), "{target}");
        }
        for target in ["https://sho.rt:8443/", "https://other.rt/", "http://10.0.0.1/", "http://127.0.0.1:8080/"] {
            assert!(!leads_back(&own, target), "{target}");
        }
    }

    #[test]
    fn a_public_url_with_a_path_covers_only_urls_below_that_path() {
        let own = own("https://example.com/s", "10.0.0.1:8080");
        assert!(leads_back(&own, "https://example.com/s/abc"));
        assert!(!leads_back(&own, "https://example.com/shop"));
        assert!(!leads_back(&own, "https://example.com/"));
    }

    #[test]
    fn a_listener_on_loopback_is_recognised_under_all_names_of_the_machine() {
        let own = own("http://127.0.0.1:8080", "127.0.0.1:8080");
        for host in LOOPBACK {
            assert!(leads_back(&own, &format!("http://{host}:8080/x")), "{host}");
        }
        assert!(!leads_back(&own, "http://127.0.0.1/x"), "another port belongs to another service");
    }

    #[test]
    fn a_public_url_on_loopback_is_recognised_under_all_names_but_only_below_its_path() {
        let own = own("http://localhost/s", "10.0.0.1:8080");
        for host in LOOPBACK {
            assert!(leads_back(&own, &format!("http://{host}/s/x")), "{host}");
            assert!(!leads_back(&own, &format!("http://{host}/x")), "{host}");
        }
    }
}
