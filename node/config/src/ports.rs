//! Checks that the ports of a process fit together.

use std::net::SocketAddr;

use crate::{Config, Loaded, Role};

impl Loaded {
    /// A problem for each port that has the address of an earlier one.
    pub(super) fn shared_ports(&self, role: Role) -> Vec<String> {
        let Config { http, https, resp, admin, cluster, .. } = &self.config;
        let mut ports = Vec::new();
        if role == Role::Allocator {
            ports.push(("cluster.listen", cluster.listen));
        }
        if self.serves_clients(role) {
            ports.push(("http.listen", http.listen));
            ports.extend(https.listen.map(|listen| ("https.listen", listen)));
            ports.extend(resp.listen.map(|listen| ("resp.listen", listen)));
        }
        ports.push(("admin.listen", admin.listen));
        let mut problems = Vec::new();
        for (index, (key, listen)) in ports.iter().enumerate() {
            if let Some((other, _)) = ports[..index].iter().find(|(_, other)| overlap(listen.get(), other.get())) {
                problems.push(
                    self.problem(key, format_args!("{listen} is already used by `{other}`: choose another port")),
                );
            }
        }
        problems
    }

    pub(super) fn https_warning(&self, role: Role) -> Option<String> {
        let Config { http, https, .. } = &self.config;
        if !self.serves_clients(role) || https.cert.is_none() {
            return None;
        }
        let Some(listen) = https.listen else {
            return Some(self.problem("https.cert", "has no effect without `https.listen`"));
        };
        // `stint serve` has this warning without HTTPS too.
        if role == Role::Dev && !listen.is_loopback() && http.listen.is_loopback() && http.public_url.is_none() {
            return Some(
                self.problem("http.public_url", "is not set, so short URLs and invitations name a loopback address"),
            );
        }
        let advice = "also accepts API keys without TLS; once all clients use HTTPS, set it to a loopback address";
        (!listen.is_loopback() && !http.listen.is_loopback()).then(|| self.problem("http.listen", advice))
    }

    fn serves_clients(&self, role: Role) -> bool {
        role != Role::Allocator || self.config.cluster.serve_ids
    }
}

fn overlap(one: SocketAddr, other: SocketAddr) -> bool {
    let share_address = one.ip() == other.ip() || one.ip().is_unspecified() || other.ip().is_unspecified();
    one.port() != 0 && one.port() == other.port() && share_address
}
