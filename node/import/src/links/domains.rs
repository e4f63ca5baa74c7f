//! Chooses the short domain of each name, from its host.
//!
//! **A name keeps working on the host of its old short URL.** A link has one domain, so a row with names on several
//! domains gets a link on each.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use stint_model::links::target_url::TargetUrl;

use crate::address::{decode, host_and_path};
use crate::plan::columns::Names;
use crate::refusal::{Refusal, Remedy};

/// The hosts of the server's short domains. The default value has none.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Domains {
    /// The host of the public URL.
    pub first: Option<String>,
    /// `None` if the server wasn't asked, or didn't accept the API key.
    #[serde(default)]
    pub public_url: Option<String>,
    /// Whether aliases work in any letter case.
    #[serde(default)]
    pub ignore_case: bool,
    /// The further domains on which the team can create links.
    pub open: BTreeSet<String>,
    /// The further domains on which the team can't create links.
    pub closed: BTreeSet<String>,
    /// Maps each additional host, such as `www.example.com`, to the domain that it belongs to.
    #[serde(default)]
    pub other_hosts: BTreeMap<String, String>,
    /// The beginning of each further domain's short URLs, such as `http://go.example:8080`, by its host.
    #[serde(default)]
    pub urls: BTreeMap<String, String>,
    /// The domain for names with no host or an unregistered host. `None` means the first domain.
    pub default: Option<String>,
}

/// A link's name as found in a row, before it is assigned to a domain.
pub(super) struct Found {
    pub(super) column: usize,
    pub(super) name: String,
    /// The host of the short URL that contained the name.
    pub(super) host: Option<String>,
    pub(super) source: Source,
    /// The name with the folder that was dropped from it, if its short URL is one of this server.
    pub(super) with_folder: Option<String>,
}

/// Where a row has a name. **In an update, the first source in this order says which link the row means**, and only
/// [`Self::FurtherNames`] adds names to a link that exists. A new link gets all names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Source {
    /// A short URL of this server. If the row has several on one domain, those that exist must be of one link.
    OwnUrl,
    /// A short URL without a host.
    Path,
    /// A column such as `slug`.
    Alias,
    /// A short URL on another host. Beside a slug, it is only a former address.
    OtherUrl,
    /// A vague column, such as `keyword`, beside a clear one. This source and the following ones never find a link.
    Beside,
    FurtherNames,
    DrawnCode,
}

/// The names of a row on one domain.
#[derive(Default)]
pub(super) struct Group {
    /// `None` for the first domain.
    pub(super) domain: Option<String>,
    pub(super) names: Names,
    /// The names by which an update finds the link, and those that it adds.
    pub(super) find_by: Vec<String>,
    pub(super) added: Vec<String>,
    /// Further names that could have found the link just as well, so they must not be another link's.
    pub(super) same_link: Vec<String>,
    first_source: Option<Source>,
}

/// The names of a row by domain.
pub(super) struct Placed {
    /// Never empty. The first group has the row's alias.
    pub(super) groups: Vec<Group>,
    pub(super) routes: Vec<Route>,
    /// The host and the path of each short URL in the row.
    pub(super) printed: Vec<(String, String)>,
}

/// Maps a host in the input to the short domain that gets its names.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Route {
    /// The host in the input. Empty for names without one.
    pub host: String,
    /// The host of the domain.
    pub to: String,
}

impl Route {
    /// Whether the names leave their host, because it is no short domain.
    pub(super) fn is_move(&self) -> bool {
        self.host != self.to && !self.host.is_empty()
    }
}

impl Domains {
    /// Whether the host belongs to a known short domain.
    pub fn has(&self, host: &str) -> bool {
        self.first.as_deref() == Some(host) || self.open.contains(host) || self.closed.contains(host)
    }

    /// Whether rows can go to this further domain. An update can change links where the team can create none.
    pub fn takes_rows(&self, host: &str, is_update: bool) -> bool {
        self.open.contains(host) || is_update && self.closed.contains(host)
    }

    /// The domain and the name in a URL that leads back to the server. The first domain is `None`.
    pub(super) fn name_in(&self, url: &TargetUrl) -> Option<(Option<String>, String)> {
        let (host, port) = url.authority().filter(|(host, _)| self.has(host))?;
        let public: TargetUrl = self.public_url.as_ref()?.parse().ok()?;
        let is_web = matches!(port, 80 | 443) && host != "localhost" && host.parse::<IpAddr>().is_err();
        if !is_web && port != public.authority()?.1 {
            return None;
        }
        let name = decode(self.own_name(&host, url.path().trim_matches('/'))?).into_owned();
        Some(((self.first.as_ref() != Some(&host)).then(|| self.domain_of(&host).to_owned()), name))
    }

    /// The name in a short URL on one of the server's hosts: its whole path, without the path of the public URL.
    /// `None` for other hosts, and for a path outside that of the public URL.
    pub(super) fn own_name<'a>(&self, host: &str, path: &'a str) -> Option<&'a str> {
        let public_url = if self.first.as_deref() == Some(host) { self.public_url.as_deref() } else { None };
        match public_url.map(|url| host_and_path(url).1) {
            None | Some("") => self.has(host).then_some(path),
            Some(base) if path == base => Some(""),
            Some(base) => path.strip_prefix(base)?.strip_prefix('/'),
        }
    }

    /// The short URL of a name, as the server writes it. The first domain is `None`.
    pub(super) fn short_url(&self, domain: Option<&str>, name: &str) -> String {
        let Some(host) = domain else { return format!("{}/{name}", self.public_url.as_deref().unwrap_or_default()) };
        let start = self.urls.get(host).cloned().unwrap_or_else(|| format!("https://{host}"));
        format!("{}/{name}", start.replace(host, &idna::domain_to_unicode(host).0))
    }

    /// Whether the column `domain` names a short domain that gets none of the row's names.
    pub(super) fn is_ignored(&self, stated: &str, placed: &Placed) -> bool {
        self.has(stated) && placed.routes.iter().all(|route| self.domain_of(&route.to) != self.domain_of(stated))
    }

    fn domain_of<'a>(&'a self, host: &'a str) -> &'a str {
        self.other_hosts.get(host).map_or(host, String::as_str)
    }

    /// Refuses the row unless the host is a registered short domain.
    pub(super) fn require(&self, host: &str) -> Result<(), Refusal> {
        let cause = || format!("the link is on the short domain {host}, which isn't registered here");
        if self.has(host) { Ok(()) } else { Err(Refusal::invalid(cause()).with(Remedy::Domain(host.to_owned()))) }
    }

    /// Groups the names of a row by short domain. `stated` is the host in the row's column `domain`.
    pub(super) fn place(&self, stated: Option<&str>, found: Vec<Found>) -> Result<Placed, Refusal> {
        let printed: Vec<String> = found.iter().filter_map(|name| name.host.clone()).collect();
        // In hand-made tables, the column `domain` can hold the target's host.
        let candidates = || stated.into_iter().chain(printed.first().map(String::as_str));
        let of_row = candidates().find(|host| self.has(host)).or_else(|| candidates().next_back());
        // If the column `domain` names a registered short domain that differs from the hosts of the row's short URLs,
        // the user wants to move the link to that domain.
        let chosen = stated.filter(|stated| self.has(stated) && printed.iter().all(|host| host != stated));
        let mut placed = Placed { groups: Vec::new(), routes: Vec::new(), printed: Vec::new() };
        let has_slug = found.iter().any(|name| matches!(name.source, Source::Path | Source::Alias));
        let last_to_find = if has_slug { Source::Alias } else { Source::OtherUrl };
        for Found { column, name, host, source, with_folder } in found {
            let Group { names, find_by, added, same_link, first_source, .. } =
                placed.group_of(self, host.as_deref().or(of_row), chosen)?;
            let first = *first_source.get_or_insert(source);
            // A name such as `sale` beside `shop/sale` is the same address without its folder.
            let lacks_only_folder = find_by.iter().any(|found| found.ends_with(&format!("/{name}")));
            let is_rival = match (first, source) {
                (_, Source::OwnUrl) | (Source::Path, Source::Path) | (Source::OtherUrl, Source::OtherUrl) => true,
                (_, Source::Path | Source::Alias) | (Source::OtherUrl, Source::Beside) => !lacks_only_folder,
                _ => false,
            };
            if is_rival && !find_by.is_empty() && !find_by.contains(&name) {
                same_link.push(name.clone());
            }
            if source == Source::OwnUrl || source <= last_to_find && find_by.is_empty() {
                find_by.extend(with_folder.into_iter().chain([name.clone()]));
            }
            if source == Source::FurtherNames {
                added.push(name.clone());
            }
            if source == Source::DrawnCode || names.iter().all(|(_, known)| *known != name) {
                names.push((column, name));
            }
        }
        if placed.groups.is_empty() {
            placed.group_of(self, of_row, chosen)?;
        }
        Ok(placed)
    }
}

impl Placed {
    /// Picks the short domain for names from `host`, notes the choice in `routes`, and returns that
    /// domain's group.
    fn group_of(&mut self, domains: &Domains, host: Option<&str>, chosen: Option<&str>) -> Result<&mut Group, Refusal> {
        let to = host.filter(|host| domains.has(host)).or(chosen).or(domains.default.as_deref());
        if let Some(closed) = to.filter(|to| domains.closed.contains(*to)) {
            return Err(Refusal::closed_domain(closed));
        }
        let domain = to.filter(|to| domains.open.contains(*to));
        if let Some(to) = domain.or(domains.first.as_deref())
            && (host.is_some() || domain.is_some())
        {
            let route = Route { host: host.unwrap_or_default().to_owned(), to: to.to_owned() };
            if !self.routes.contains(&route) {
                self.routes.push(route);
            }
        }
        let domain = domain.map(|host| domains.domain_of(host));
        let at = self.groups.iter().position(|group| group.domain.as_deref() == domain).unwrap_or_else(|| {
            self.groups.push(Group { domain: domain.map(str::to_owned), ..Group::default() });
            self.groups.len() - 1
        });
        Ok(&mut self.groups[at])
    }

    /// Whether a cell has a short URL of this server that may mean another link than the row's names do. If the row has
    /// such a URL among its names, that one decides.
    pub(super) fn lacks_own_url(&self, cell: &str, domains: &Domains) -> bool {
        if self.groups.iter().any(|group| group.first_source == Some(Source::OwnUrl)) {
            return false;
        }
        let url = if cell.contains("://") { cell.parse() } else { format!("https://{cell}").parse() };
        let Some((domain, name)) = url.ok().and_then(|url| domains.name_in(&url)) else { return false };
        !self.groups.iter().any(|group| group.domain == domain && group.names.iter().any(|(_, own)| *own == name))
    }

    /// The names on all domains.
    pub(super) fn names(&self) -> Names {
        self.groups.iter().flat_map(|group| group.names.iter().cloned()).collect()
    }
}
