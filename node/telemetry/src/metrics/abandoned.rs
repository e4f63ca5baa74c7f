//! Requests whose caller gave up.

use metrics::Counter;

use super::Registry;
use crate::failing::Purpose;

const NAME: &str = "stint_requests_abandoned_total";

/// The protocol with which a request has arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Port {
    /// HTTP or HTTPS.
    Http,
    Resp,
}

impl Port {
    /// The name in metrics and in the log.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Http => "http",
            Self::Resp => "resp",
        }
    }
}

/// `stint_requests_abandoned_total{use,port}`.
#[derive(Clone, Debug)]
pub struct AbandonedRequests {
    redirects: Counter,
    new_links: Counter,
    ids: Counter,
    other: Counter,
    commands: Counter,
}

impl AbandonedRequests {
    pub fn new(registry: &Registry) -> Self {
        let help = "Requests whose caller closed the connection after waiting for at least a second: `redirects`, \
                    `new-links`, `ids` or `other`, on the port `http` or `resp`. Only redirects count without an API key \
                    or session. On the Redis port, such a command also counts as answered.";
        registry.describe_counter(NAME, help);
        let counter = |usage, port: Port| registry.counter(NAME, &[("use", usage), ("port", port.name())]);
        Self {
            redirects: counter("redirects", Port::Http),
            new_links: counter("new-links", Port::Http),
            ids: counter("ids", Port::Http),
            other: counter("other", Port::Http),
            commands: counter("ids", Port::Resp),
        }
    }

    pub fn count(&self, port: Port, purpose: Purpose) {
        match (port, purpose) {
            (Port::Resp, _) => &self.commands,
            (Port::Http, Purpose::Redirects) => &self.redirects,
            (Port::Http, Purpose::NewLinks) => &self.new_links,
            (Port::Http, Purpose::Ids) => &self.ids,
            (Port::Http, Purpose::OtherRequests | Purpose::Background) => &self.other,
        }
        .increment(1);
    }
}
