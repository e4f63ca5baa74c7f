//! Decides whether a request may create links without an API key.

use std::net::IpAddr;

use axum::http::uri::Authority;
use axum::http::{HeaderMap, Uri, header};

/// The headers with which proxies and tunnels say whom they speak for, besides those that begin with `x-forwarded-`.
const FORWARDING: [&str; 5] = ["forwarded", "via", "x-real-ip", "true-client-ip", "cf-connecting-ip"];

/// Who may create links without an API key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Anonymous {
    Nobody,
    /// The users of this machine. The node listens only on loopback, but a proxy or a tunnel may lead there.
    Local,
    Everybody,
}

impl Anonymous {
    /// Whether the sender of this request is among them.
    pub fn includes(self, uri: &Uri, headers: &HeaderMap) -> bool {
        let is_forwarded = || {
            headers.keys().any(|name| name.as_str().starts_with("x-forwarded-") || FORWARDING.contains(&name.as_str()))
        };
        let is_for_loopback = || {
            let host = headers.get(header::HOST).map(|host| Authority::try_from(host.as_bytes()));
            uri.host().is_none_or(is_loopback) && host.is_none_or(|host| host.is_ok_and(|it| is_loopback(it.host())))
        };
        self == Self::Everybody || (self == Self::Local && !is_forwarded() && is_for_loopback())
    }
}

fn is_loopback(host: &str) -> bool {
    let top_level = host.trim_end_matches('.').rsplit('.').next().unwrap_or_default();
    top_level.eq_ignore_ascii_case("localhost")
        || host.trim_matches(['[', ']']).parse().is_ok_and(|address: IpAddr| address.to_canonical().is_loopback())
}
