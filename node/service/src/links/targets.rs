//! Decides where links may lead. New targets get all checks. Redirects only look for blocked domains, in memory.

pub mod domains;
pub mod hosts_file;
pub mod own_host;

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, Hash as _, Hasher as _, RandomState};
use std::sync::Arc;

use arc_swap::ArcSwap;
use quick_cache::sync::Cache;
use stint_model::links::hosts::{HostSet, MAX_HOST_LENGTH, is_private, is_shortener};
use stint_model::links::link::{Link, LinkContent};
use stint_model::links::target_url::TargetUrl;

use self::own_host::OwnHost;

/// The capacity of the cache of blocklist results by host.
const REMEMBERED_HOSTS: usize = 8192;
/// If a link's targets have more bytes than this, its blocklist result is cached, because parsing can take
/// milliseconds.
const LONG_TARGETS: usize = 512;
/// The capacity of the cache of blocklist results for links with long targets. An entry takes about 40 bytes.
const REMEMBERED_LINKS: usize = 65_536;

/// Where links may lead.
#[derive(Debug)]
pub struct TargetPolicy {
    /// The addresses of this service.
    pub own_host: OwnHost,
    /// The allowed schemes.
    pub schemes: Vec<String>,
    /// Whether all private addresses are allowed.
    pub allow_private: bool,
    /// The blocked and allowed domains.
    pub lists: DomainLists,
}

/// The blocked and allowed domains of all sources. An allowed host is never blocked.
#[derive(Debug)]
pub struct DomainLists(ArcSwap<Snapshot>);

/// Where a list comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ListSource {
    /// The entries that were added through the API.
    Database,
    /// The file with this number.
    File(usize),
}

/// The domains of one source.
#[derive(Debug, Default)]
pub struct DomainList {
    pub blocked: HostSet,
    pub allowed: HostSet,
}

#[derive(Debug)]
struct Snapshot {
    lists: BTreeMap<ListSource, Arc<DomainList>>,
    blocks_any: bool,
    /// Caches whether a host is blocked, so that the number of lists and wildcards doesn't matter for popular hosts.
    is_blocked: Cache<Box<str>, bool>,
    /// Caches whether long targets are blocked, by their hash. The hasher's key is secret, so nobody can craft
    /// collisions.
    are_blocked: Cache<u64, bool>,
    hasher: RandomState,
}

/// Why a link can't lead to a URL.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TargetRefusal {
    /// The scheme isn't allowed. Contains the list of allowed schemes.
    #[error("the URL must begin with one of {0}")]
    Scheme(String),
    /// The host is longer than any real one.
    #[error("a host has at most {MAX_HOST_LENGTH} characters")]
    LongHost,
    /// The host is Stint's own.
    #[error("`{0}` is this service itself; use the URL of the final target")]
    LeadsBack(String),
    /// The host is blocked.
    #[error("the operator of this service doesn't allow links to `{0}`")]
    Blocked(String),
    /// The host belongs to another shortener.
    #[error("`{0}` is a URL shortener; use the URL of the final target")]
    Shortener(String),
    #[error("`{0}` is a private address; the operator can allow it with the setting links.allow_private")]
    Private(String),
}

impl TargetPolicy {
    /// Checks a new target.
    pub fn check(&self, url: &TargetUrl) -> Result<(), TargetRefusal> {
        if !self.schemes.iter().any(|scheme| scheme.eq_ignore_ascii_case(url.scheme())) {
            return Err(TargetRefusal::Scheme(self.schemes.join(":, ") + ":"));
        }
        let own_host = |url: &TargetUrl| self.own_host.matching_host(url);
        if let Some(host) = own_host(url).or_else(|| url.pages_of_app().find_map(|page| own_host(&page))) {
            return Err(TargetRefusal::LeadsBack(host));
        }
        let lists = self.lists.0.load();
        url.hosts().try_for_each(|host| match host.as_ref() {
            long if long.len() > MAX_HOST_LENGTH && url.is_web() => Err(TargetRefusal::LongHost),
            host if lists.allows(host) => Ok(()),
            host if lists.blocks(host) => Err(TargetRefusal::Blocked(host.to_owned())),
            host if is_shortener(host) => Err(TargetRefusal::Shortener(host.to_owned())),
            host if !self.allow_private && is_private(host) => Err(TargetRefusal::Private(host.to_owned())),
            _ => Ok(()),
        })
    }

    /// Whether any target of the link is blocked now.
    pub fn blocks(&self, link: &Link) -> bool {
        let lists = self.lists.0.load();
        let Some(content) = link.content.as_ref().filter(|_| lists.blocks_any) else { return false };
        if content.targets().map(|url| url.as_str().len()).sum::<usize>() <= LONG_TARGETS {
            lists.blocks_a_target(content)
        } else {
            lists.blocks_a_long_target(content)
        }
    }
}

impl DomainLists {
    /// Replaces the domains of one source.
    pub fn replace(&self, source: ListSource, list: DomainList) {
        let list = Arc::new(list);
        self.0.rcu(|before| {
            let mut lists = before.lists.clone();
            lists.insert(source, Arc::clone(&list));
            Snapshot::new(lists)
        });
    }
}

impl Default for DomainLists {
    fn default() -> Self {
        Self(ArcSwap::from_pointee(Snapshot::new(BTreeMap::new())))
    }
}

impl Snapshot {
    fn new(lists: BTreeMap<ListSource, Arc<DomainList>>) -> Self {
        let blocks_any = lists.values().any(|list| !list.blocked.is_empty());
        let (is_blocked, are_blocked) = (Cache::new(REMEMBERED_HOSTS), Cache::new(REMEMBERED_LINKS));
        Self { lists, blocks_any, is_blocked, are_blocked, hasher: RandomState::new() }
    }

    fn blocks_a_target(&self, content: &LinkContent) -> bool {
        content.targets().any(|url| url.hosts().any(|host| self.blocks(&host)))
    }

    fn blocks_a_long_target(&self, content: &LinkContent) -> bool {
        let mut hasher = self.hasher.build_hasher();
        for url in content.targets() {
            url.as_str().hash(&mut hasher);
        }
        let hash = hasher.finish();
        self.are_blocked.get(&hash).unwrap_or_else(|| {
            let is_blocked = self.blocks_a_target(content);
            self.are_blocked.insert(hash, is_blocked);
            is_blocked
        })
    }

    fn allows(&self, host: &str) -> bool {
        self.lists.values().any(|list| list.allowed.contains(tail(host)))
    }

    fn blocks(&self, host: &str) -> bool {
        let host = tail(host);
        self.blocks_any
            && self.is_blocked.get(host).unwrap_or_else(|| {
                let is_blocked = self.lists.values().any(|list| list.blocked.contains(host)) && !self.allows(host);
                self.is_blocked.insert(host.into(), is_blocked);
                is_blocked
            })
    }
}

/// The last [`MAX_HOST_LENGTH`] bytes of a host, to bound the work. App URLs can have kilobytes in place of a host.
fn tail(host: &str) -> &str {
    host.get(host.len().saturating_sub(MAX_HOST_LENGTH)..).unwrap_or(host)
}
