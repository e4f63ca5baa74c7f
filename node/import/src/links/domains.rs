//! Chooses the short domain of each name, from its host.
//!
//! **A name works where it was printed.** A link has one domain, so a row with names on several gets a link on each.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use stint_model::domain::target_url::TargetUrl;

use super::row::Route;
use crate::address::decode;
use crate::plan::columns::Names;
use crate::refusal::{Refusal, Remedy};

/// The short domains of the server, by their hosts. The default is a server that doesn't know any.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Domains {
    /// That of the public URL.
    pub first: Option<String>,
    /// The public URL. An earlier server doesn't tell it.
    #[serde(default)]
    pub public_url: Option<String>,
    /// The further ones on which the team can create links.
    pub open: BTreeSet<String>,
    /// Those on which it can't.
    pub closed: BTreeSet<String>,
    /// The domain of each of these hosts that is only another host of it, as `www.example.com` can be.
    #[serde(default)]
    pub other_hosts: BTreeMap<String, String>,
    /// The further one for names whose host isn't registered, or that have none. By default, they go to the first.
    pub default: Option<String>,
}

/// A name as a row has it.
pub(super) struct Found {
    pub(super) column: usize,
    pub(super) name: String,
    /// The host of its short URL.
    pub(super) host: Option<String>,
    /// Whether it is listed even if another column has it too.
    pub(super) may_repeat: bool,
}

/// The names of a row on one domain.
pub(super) struct Group {
    /// `None` for the first domain.
    pub(super) domain: Option<String>,
    pub(super) names: Names,
}

/// The names of a row by domain.
pub(super) struct Placed {
    /// There is at least one. The first has the row's alias.
    pub(super) groups: Vec<Group>,
    pub(super) routes: Vec<Route>,
    /// The host and the path of each short URL in the row.
    pub(super) printed: Vec<(String, String)>,
}

impl Domains {
    /// Whether the host is that of a domain, as far as is known.
    pub fn has(&self, host: &str) -> bool {
        self.first.as_deref() == Some(host) || self.open.contains(host) || self.closed.contains(host)
    }

    /// The domain and the name in a URL that leads back to the server. The first domain is `None`.
    pub(super) fn name_in(&self, url: &TargetUrl) -> Option<(Option<String>, String)> {
        let (host, port) = url.authority().filter(|(host, _)| self.has(host))?;
        let public: TargetUrl = self.public_url.as_ref()?.parse().ok()?;
        let is_web = matches!(port, 80 | 443) && host != "localhost" && host.parse::<IpAddr>().is_err();
        if !is_web && port != public.authority()?.1 {
            return None;
        }
        let (domain, path) = (Some(host).filter(|host| self.first.as_ref() != Some(host)), url.path());
        let base = if domain.is_some() { String::new() } else { public.path() };
        let name = path.strip_prefix(base.trim_end_matches('/')).filter(|it| it.is_empty() || it.starts_with('/'))?;
        Some((domain.map(|host| self.domain_of(&host).to_owned()), decode(name.trim_matches('/')).into_owned()))
    }

    fn domain_of<'a>(&'a self, host: &'a str) -> &'a str {
        self.other_hosts.get(host).map_or(host, String::as_str)
    }

    /// Refuses a host that must be a domain, and isn't.
    pub(super) fn require(&self, host: &str) -> Result<(), Refusal> {
        let cause = || format!("the link is on the short domain {host}, which isn't registered here");
        if self.has(host) { Ok(()) } else { Err(Refusal::invalid(cause()).with(Remedy::Domain(host.to_owned()))) }
    }

    /// Places the names of a row. `stated` is the host in its column `domain`.
    pub(super) fn place(&self, stated: Option<&str>, found: Vec<Found>) -> Result<Placed, Refusal> {
        let printed: Vec<String> = found.iter().filter_map(|name| name.host.clone()).collect();
        // In people's own tables, `domain` can be that of the target.
        let candidates = || stated.into_iter().chain(printed.first().map(String::as_str));
        let of_row = candidates().find(|host| self.has(host)).or_else(|| candidates().next_back());
        // Somebody has chosen a domain for short URLs of another host.
        let chosen = stated.filter(|stated| self.has(stated) && printed.iter().all(|host| host != stated));
        let mut placed = Placed { groups: Vec::new(), routes: Vec::new(), printed: Vec::new() };
        for Found { column, name, host, may_repeat } in found {
            let names = placed.names_of(self, host.as_deref().or(of_row), chosen)?;
            if may_repeat || names.iter().all(|(_, known)| *known != name) {
                names.push((column, name));
            }
        }
        if placed.groups.is_empty() {
            placed.names_of(self, of_row, chosen)?;
        }
        Ok(placed)
    }
}

impl Placed {
    /// The names on the domain to which this host goes.
    fn names_of(&mut self, domains: &Domains, host: Option<&str>, chosen: Option<&str>) -> Result<&mut Names, Refusal> {
        let to = host.filter(|host| domains.has(host)).or(chosen).or(domains.default.as_deref());
        if let Some(closed) = to.filter(|to| domains.closed.contains(*to)) {
            return Err(Refusal::closed_domain(closed));
        }
        let domain = to.filter(|to| domains.open.contains(*to));
        if let Some(to) = domain.or(domains.first.as_deref()).filter(|_| host.is_some() || domain.is_some()) {
            let route = Route { host: host.unwrap_or_default().to_owned(), to: to.to_owned() };
            if !self.routes.contains(&route) {
                self.routes.push(route);
            }
        }
        let domain = domain.map(|host| domains.domain_of(host));
        let at = self.groups.iter().position(|group| group.domain.as_deref() == domain).unwrap_or_else(|| {
            self.groups.push(Group { domain: domain.map(str::to_owned), names: Names::new() });
            self.groups.len() - 1
        });
        Ok(&mut self.groups[at].names)
    }

    /// The names on all domains.
    pub(super) fn names(&self) -> Names {
        self.groups.iter().flat_map(|group| group.names.iter().cloned()).collect()
    }
}
