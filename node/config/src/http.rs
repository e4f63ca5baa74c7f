//! Section `http`: the public listener.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};
use stint_model::links::redirect::RedirectStatus;

use super::text;
use super::value::{ByteSize, ListenAddress, Network, RateLimit, Span, WebUrl};

/// Section `http`.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct HttpConfig {
    /// The address on which the node listens.
    #[serde(with = "text::one")]
    pub listen: ListenAddress,
    /// The beginning of short URLs, if set. See [`HttpConfig::public_url_at`].
    #[serde(with = "text::optional")]
    pub public_url: Option<WebUrl>,
    /// The networks of proxies whose forwarding headers are used.
    #[serde(with = "text::list")]
    pub trusted_proxies: Vec<Network>,
    /// The origins of sites whose scripts may call the API.
    #[serde(with = "text::list")]
    pub cors_origins: Vec<String>,
    /// The HTTP status of redirects.
    pub redirect_status: RedirectStatus,
    /// Whether visitors must confirm before they follow a link with a visit limit.
    pub confirm_limited: bool,
    /// The time between reporting "not ready" and closing the listener.
    #[serde(with = "text::one")]
    pub drain_delay: Span,
    /// The maximum size of a request's body.
    #[serde(with = "text::one")]
    pub max_body_size: ByteSize,
    /// The maximum size of the request line and all headers together.
    #[serde(with = "text::one")]
    pub max_header_size: ByteSize,
    /// The maximum number of open connections.
    pub max_connections: usize,
    /// The time limit for responding to a request.
    #[serde(with = "text::one")]
    pub request_timeout: Span,
    /// The time limit for a client to send its headers.
    #[serde(with = "text::one")]
    pub header_timeout: Span,
    /// The time limit for stopping. After that, unfinished requests are cancelled.
    #[serde(with = "text::one")]
    pub shutdown_deadline: Span,
    /// The rate limits for each client.
    pub limits: LimitsConfig,
}

/// Section `http.limits`: the rate limits for each client. `None` means no limit.
#[derive(Debug, Clone, Copy, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct LimitsConfig {
    /// Links created with one API key.
    #[serde(with = "text::optional")]
    pub create: Option<RateLimit>,
    /// Links created without a key from one address.
    #[serde(with = "text::optional")]
    pub anonymous: Option<RateLimit>,
    /// Unknown codes and unknown API keys from one address.
    #[serde(with = "text::optional")]
    pub guess: Option<RateLimit>,
    /// Links followed from one address.
    #[serde(with = "text::optional")]
    pub follow: Option<RateLimit>,
}

impl HttpConfig {
    /// The beginning of short URLs, without a trailing slash. `bound` is the listener's actual address, which matters
    /// if port 0 is configured.
    pub fn public_url_at(&self, bound: SocketAddr) -> WebUrl {
        self.public_url.clone().unwrap_or_else(|| WebUrl::of_listener(bound))
    }
}
