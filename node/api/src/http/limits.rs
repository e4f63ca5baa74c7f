//! Rate limits over HTTP: which client a request comes from, and the headers that say how much of a limit is left.
//!
//! The headers `RateLimit` and `RateLimit-Policy` follow draft-ietf-httpapi-ratelimit-headers. `t` is the time until
//! one more request is allowed.

pub mod capacity;

use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use axum::extract::{ConnectInfo, Request};
use axum::http::{HeaderMap, HeaderName, HeaderValue};
use ipnet::IpNet;
use stint_model::access::rate::{Client, Policy, Rate};
use stint_model::links::hosts::is_private;
use stint_service::access::limits::{Allowance, Excess, RateLimits, whole_seconds};
use stint_telemetry::metrics::LimitMetrics;

const RATE_LIMIT: HeaderName = HeaderName::from_static("ratelimit");
const RATE_LIMIT_POLICY: HeaderName = HeaderName::from_static("ratelimit-policy");
const FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");
/// After this many wrong passwords without a limit, the log says how to set one.
const MANY_PASSWORDS: u64 = 30;

/// The rate limits, and what is needed to tell clients apart.
#[derive(Debug)]
pub struct LimitedClients {
    pub limits: RateLimits,
    trusted_proxies: Vec<IpNet>,
    metrics: LimitMetrics,
    /// Whether a warning about an untrusted proxy was already logged.
    has_warned: AtomicBool,
    /// How many wrong passwords no limit has counted.
    unlimited_passwords: AtomicU64,
}

/// The client that sent a request, identified by its address. Handlers get it only if a limit needs it.
#[derive(Clone, Copy, Debug)]
pub struct Sender(pub Client);

impl LimitedClients {
    /// Applies these limits. Clients behind `trusted_proxies` are identified by the addresses that the proxies report.
    pub const fn new(limits: RateLimits, trusted_proxies: Vec<IpNet>, metrics: LimitMetrics) -> Self {
        Self {
            limits,
            trusted_proxies,
            metrics,
            has_warned: AtomicBool::new(false),
            unlimited_passwords: AtomicU64::new(0),
        }
    }

    /// Counts a rate-limited request in the metric of the limit that it has exceeded.
    pub(super) fn count(&self, excess: &Excess) {
        match excess.policy {
            Policy::Create => &self.metrics.create,
            Policy::Anonymous => &self.metrics.anonymous,
            Policy::Guess => &self.metrics.guess,
            Policy::Follow => &self.metrics.follow,
        }
        .increment(1);
    }

    /// The client that sent the request, identified by its address.
    pub(super) fn client(&self, request: &Request) -> Option<Client> {
        let ConnectInfo(peer) = request.extensions().get::<ConnectInfo<SocketAddr>>()?;
        Some(Client::at(self.address(peer.ip(), request.headers())))
    }

    /// The client, unless its address may be that of a proxy or a load balancer, which many clients share. A limit that is
    /// on by default must not let one of those clients lock the others out.
    pub fn single_client(&self, peer: IpAddr, headers: &HeaderMap) -> Option<Client> {
        let mut address = self.address(peer, headers);
        // A private peer is probably a proxy that the operator hasn't named. If the header has several entries, the
        // last may be another proxy's, and the client may have made up the others.
        if self.trusted_proxies.is_empty()
            && is_private(&address.to_string())
            && let Some(reported) = only_hop(headers)
        {
            address = reported.to_canonical();
        }
        // A load balancer for TCP adds no header, so any private address can be one.
        let is_shared =
            is_private(&address.to_string()) || (self.is_proxy(peer) && !headers.contains_key(FORWARDED_FOR));
        (!is_shared).then(|| Client::at(address))
    }

    /// Counts a wrong password of a sender for whom [`Self::single_client`] has no client. After many of them, it warns
    /// once that nothing limits them.
    pub fn note_unlimited_password(&self) {
        if !self.limits.is_set(Policy::Guess)
            && self.unlimited_passwords.fetch_add(1, Ordering::Relaxed) + 1 == MANY_PASSWORDS
        {
            tracing::warn!(
                "{MANY_PASSWORDS} wrong passwords came from private or shared addresses, which have no limit by default; \
                 behind proxies, set http.trusted_proxies, and in an intranet, set http.limits.guess"
            );
        }
    }

    /// Whether this peer of a connection is a trusted proxy.
    pub(super) fn is_proxy(&self, peer: IpAddr) -> bool {
        !self.trusted_proxies.is_empty() && self.trusts(peer.to_canonical())
    }

    fn trusts(&self, address: IpAddr) -> bool {
        self.trusted_proxies.iter().any(|network| network.contains(&address))
    }

    /// The client's IP address: the peer, or else the last entry of `X-Forwarded-For` that isn't a trusted proxy.
    /// Earlier entries may be forged.
    pub(super) fn address(&self, peer: IpAddr, headers: &HeaderMap) -> IpAddr {
        let mut nearest = peer.to_canonical();
        if !self.trusts(nearest) {
            if headers.keys().any(|name| name == FORWARDED_FOR) {
                self.warn_of(nearest);
            }
            return nearest;
        }
        let mut hops = hops(headers);
        while self.trusts(nearest)
            && let Some(address) = hops.next().and_then(hop_address)
        {
            nearest = address.to_canonical();
        }
        nearest
    }

    fn warn_of(&self, proxy: IpAddr) {
        if !self.has_warned.swap(true, Ordering::Relaxed) {
            tracing::warn!(
                %proxy,
                "a request with X-Forwarded-For came from an address that is not in http.trusted_proxies; if this is \
                 your proxy, add it, because otherwise all clients behind it count as one"
            );
        }
    }
}

/// The entries of `X-Forwarded-For`, from the last to the first.
fn hops(headers: &HeaderMap) -> impl Iterator<Item = &[u8]> {
    headers.get_all(FORWARDED_FOR).into_iter().rev().flat_map(|value| value.as_bytes().rsplit(|&byte| byte == b','))
}

/// The address in `X-Forwarded-For`, if there is exactly one.
fn only_hop(headers: &HeaderMap) -> Option<IpAddr> {
    let mut hops = hops(headers);
    let last = hops.next()?;
    if hops.next().is_some() { None } else { hop_address(last) }
}

/// Parses an address as proxies write it. Some add a port.
fn hop_address(hop: &[u8]) -> Option<IpAddr> {
    let hop = std::str::from_utf8(hop).ok()?.trim();
    let bare = hop.trim_start_matches('[').trim_end_matches(']');
    bare.parse().ok().or_else(|| hop.parse::<SocketAddr>().ok().map(|address| address.ip()))
}

/// Adds the `RateLimit` headers, with the number of requests that are left.
pub(super) fn add_allowance_headers(headers: &mut HeaderMap, allowance: &Allowance) {
    show(headers, allowance.policy, allowance.rate, allowance.taken.left, allowance.excess().retry_after());
}

/// Adds the `RateLimit` headers for a request that has exceeded its limit.
pub(super) fn add_excess_headers(headers: &mut HeaderMap, excess: &Excess) {
    show(headers, excess.policy, excess.rate, 0, excess.retry_after());
}

fn show(headers: &mut HeaderMap, policy: Policy, rate: Rate, left: u32, until_more: u64) {
    let name = policy.name();
    let limit = format!("\"{name}\";r={left};t={until_more}");
    let whole = format!("\"{name}\";q={};w={}", rate.count, whole_seconds(rate.period));
    for (header, text) in [(RATE_LIMIT, limit), (RATE_LIMIT_POLICY, whole)] {
        headers.insert(header, HeaderValue::try_from(text).expect("names and numbers are visible ASCII"));
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use stint_model::access::ports::rate_limiter::Taken;
    use stint_model::ports::clock::ManualClock;
    use stint_telemetry::metrics::Registry;

    use super::*;

    fn clients(trusted: &[&str]) -> LimitedClients {
        let limits = RateLimits::new(Vec::new(), Arc::new(ManualClock::default()));
        let metrics = LimitMetrics::new(&Registry::new().unwrap());
        LimitedClients::new(limits, trusted.iter().map(|network| network.parse().unwrap()).collect(), metrics)
    }

    fn address(clients: &LimitedClients, peer: &str, forwarded: &[&str]) -> String {
        let mut headers = HeaderMap::new();
        for value in forwarded {
            headers.append(FORWARDED_FOR, HeaderValue::from_bytes(value.as_bytes()).unwrap());
        }
        clients.address(peer.parse().unwrap(), &headers).to_string()
    }

    #[test]
    fn the_client_is_the_nearest_address_that_is_not_a_trusted_proxy() {
        let clients = clients(&["10.0.0.0/8", "fd00::/8"]);
        let expect = |peer, forwarded: &[&str], client| assert_eq!(address(&clients, peer, forwarded), client);
        expect("10.0.0.1", &["192.0.2.7"], "192.0.2.7");
        // The client sent the first address itself, and the proxy added the second.
        expect("10.0.0.1", &["203.0.113.9, 192.0.2.7"], "192.0.2.7");
        expect("10.0.0.1", &["203.0.113.9", "192.0.2.7, 10.1.1.1"], "192.0.2.7");
        expect("::ffff:10.0.0.1", &["192.0.2.7:4711"], "192.0.2.7");
        expect("fd00::1", &["[2001:db8::1]:80"], "2001:db8::1");
        expect("fd00::1", &["2001:db8::1"], "2001:db8::1");
        expect("10.0.0.1", &["10.2.2.2, 10.1.1.1"], "10.2.2.2");
        expect("10.0.0.1", &[], "10.0.0.1");
    }

    #[test]
    fn an_untrusted_sender_cannot_choose_its_address() {
        let none = clients(&[]);
        assert_eq!(address(&none, "192.0.2.1", &["203.0.113.9"]), "192.0.2.1");
        assert!(none.has_warned.load(Ordering::Relaxed), "a warning is logged");
        let some = clients(&["10.0.0.0/8"]);
        assert_eq!(address(&some, "192.0.2.1", &["203.0.113.9"]), "192.0.2.1");
        assert_eq!(
            address(&some, "10.0.0.1", &["203.0.113.9, unknown"]),
            "10.0.0.1",
            "addresses before an unreadable one are ignored"
        );
        assert_eq!(address(&some, "10.0.0.1", &["\u{e9}, 203.0.113.9"]), "203.0.113.9", "later ones are used");
    }

    #[test]
    fn seconds_are_rounded_up_so_that_no_client_tries_too_early() {
        let excess = |ms| Excess {
            policy: Policy::Create,
            rate: Rate { count: 60.try_into().unwrap(), period: Duration::from_mins(1) },
            wait: Duration::from_millis(ms),
        };
        assert_eq!([0, 1, 1000, 1001].map(|ms| excess(ms).retry_after()), [1, 1, 1, 2]);
        let mut headers = HeaderMap::new();
        add_excess_headers(&mut headers, &excess(1500));
        assert_eq!(headers[RATE_LIMIT], "\"create\";r=0;t=2");
        assert_eq!(headers[RATE_LIMIT_POLICY], "\"create\";q=60;w=60");
        let Excess { policy, rate, .. } = excess(0);
        let taken = Taken { granted: 1, left: 57, next: Duration::from_millis(400) };
        add_allowance_headers(&mut headers, &Allowance { policy, rate, wanted: 1, taken });
        assert_eq!(headers[RATE_LIMIT], "\"create\";r=57;t=1");
    }
}
