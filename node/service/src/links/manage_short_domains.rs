//! Operators register, change and remove further domains. An interrupted request can be completed by repeating it.

mod other_hosts;
mod preview;

use std::sync::Arc;

use stint_model::access::identity::Identity;
use stint_model::access::permit::{Administer, Denied, Permit};
use stint_model::access::ports::people_store::PeopleStore;
use stint_model::access::{Caller, Scope};
use stint_model::links::short_domain::{
    DomainId, DomainName, DomainSettings, Logo, REQUESTED_PATH, ShortDomain, host_in,
};
use stint_model::links::target_url::TargetUrl;

pub use self::preview::{HostPreview, LeadingLink, MAX_CHECKED_NAMES, PreviewError, TakenName};
use super::lists::ReadLists;
use super::short_domains::{DomainError, MAX_DOMAINS, ShortDomains};
use super::targets::TargetPolicy;
use crate::access::audit::AuditLog;

/// The longest name of a domain, in characters. It must fit into the header of a page.
const MAX_NAME_LENGTH: usize = 60;
/// The longest URL to which a domain sends visitors, in bytes.
const MAX_URL_LENGTH: usize = 2048;

/// Manages the further domains.
#[derive(Debug)]
pub struct ManageShortDomains {
    domains: Arc<ShortDomains>,
    people: Arc<dyn PeopleStore>,
    targets: Arc<TargetPolicy>,
    lists: ReadLists,
    audit: AuditLog,
}

/// A request to register a domain, or to replace its settings.
#[derive(Debug)]
pub struct PutDomain {
    pub settings: DomainSettings,
    /// Whether the first domain's existing names also work on a new host. `None` means yes, but is refused if the names
    /// could conflict.
    pub inherits_names: Option<bool>,
    /// For optimistic locking: the settings that the sender has seen. If the current settings differ, nothing changes.
    pub expected: Option<DomainSettings>,
}

/// A domain that was registered or changed.
#[derive(Debug)]
pub struct SavedDomain {
    pub domain: Arc<ShortDomain>,
    /// Whether the domain is new.
    pub created: bool,
}

impl ManageShortDomains {
    pub fn new(
        domains: Arc<ShortDomains>,
        targets: Arc<TargetPolicy>,
        people: Arc<dyn PeopleStore>,
        lists: ReadLists,
        audit: AuditLog,
    ) -> Self {
        Self { domains, people, targets, lists, audit }
    }

    /// The further domains on which the sender can create links, or all for an operator. While there is no primary,
    /// the latest changes may be missing.
    ///
    /// # Errors
    /// [`Denied`] unless the sender may read or create links.
    pub async fn list(&self, sender: &Identity) -> Result<Vec<Arc<ShortDomain>>, Denied> {
        let Caller { owner, scopes, .. } = sender.caller;
        if ![Scope::LinksRead, Scope::LinksWrite, Scope::LinksShorten].into_iter().any(|scope| scopes.allow(scope)) {
            return Err(Denied::Scope(Scope::LinksRead));
        }
        let _ = self.domains.read_again().await;
        Ok(if scopes.allow(Scope::Admin) { self.domains.all() } else { self.domains.open_to(owner) })
    }

    /// Registers a domain, or replaces its settings. When this returns, all nodes accept links on a new domain. Changed
    /// settings reach other nodes within a second.
    pub async fn put(
        &self,
        by: &Permit<Administer>,
        host: &DomainName,
        mut request: PutDomain,
    ) -> Result<SavedDomain, DomainError> {
        self.domains.read_again().await?;
        self.check(host, &mut request.settings).await?;
        let before = self.domains.by_host(host.as_str());
        let inherits_names = match &before {
            Some(domain) if domain.host != host.as_str() => {
                return Err(DomainError::HostTaken(host.as_str().to_owned(), domain.readable_host()));
            }
            Some(domain) => keep_choice(domain.inherits_names, request.inherits_names)?,
            None if request.expected.is_some() => return Err(DomainError::Missing),
            None if self.domains.all().len() >= MAX_DOMAINS => return Err(DomainError::TooMany),
            None => {
                self.check_new_host(host, None)?;
                self.choose(by, host, None, request.inherits_names).await?
            }
        };
        let (action, details) = match before {
            Some(_) => ("short-domain.change", host.as_str().to_owned()),
            None => ("short-domain.add", describe(host, inherits_names)),
        };
        let saving = self.save(host, before.as_deref(), &request, inherits_names);
        Ok(SavedDomain { domain: self.audit.record(by, action, details, saving).await?, created: before.is_none() })
    }

    async fn save(
        &self,
        host: &DomainName,
        before: Option<&ShortDomain>,
        request: &PutDomain,
        inherits_names: bool,
    ) -> Result<Arc<ShortDomain>, DomainError> {
        let (PutDomain { settings, expected, .. }, store) = (request, &self.domains.store);
        if before.is_none() {
            store.add_host(host, None, inherits_names).await?;
            // A concurrent request may have added the host with other options.
            self.domains.read_again().await?;
            let added = self.own(host.as_str()).ok_or(DomainError::Stale)?;
            keep_choice(added.inherits_names, Some(inherits_names))?;
        }
        let id = match expected.as_ref().zip(before) {
            Some((expected, before)) => {
                let is_changed = store.change_short_domain(host, expected, settings).await?;
                // It is no conflict if the domain already has the wanted settings, as after a double click.
                if !is_changed && self.read(before.id).await?.settings != *settings {
                    return Err(DomainError::Stale);
                }
                before.id
            }
            None => store.put_short_domain(host, settings).await?,
        };
        let domain = self.read(id).await?;
        if domain.is_ready {
            return Ok(domain);
        }
        self.domains.wait_for_other_nodes().await;
        store.set_domain_ready(id, true).await?;
        self.read(id).await
    }

    /// Replaces or removes the logo of a domain.
    pub async fn set_logo(&self, by: &Permit<Administer>, host: &str, logo: Option<&Logo>) -> Result<(), DomainError> {
        let domain = self.find(by, host).await?;
        let saving = self.domains.store.set_domain_logo(domain.id, logo);
        self.audit.record(by, "short-domain.logo", domain.host.clone(), saving).await?;
        Ok(self.domains.read_again().await?)
    }

    /// Removes a domain on which no link was ever created. Its hosts then serve the first domain again.
    pub async fn remove(&self, by: &Permit<Administer>, host: &str) -> Result<(), DomainError> {
        let domain = self.find(by, host).await?;
        let removing = self.remove_host(domain.id, domain.id, DomainError::HasNames(domain.readable_host()));
        self.audit.record(by, "short-domain.remove", domain.host.clone(), removing).await
    }

    /// Removes the host with this `number`. Fails with the error `has_names` if a link was ever created on its domain.
    async fn remove_host(&self, domain: DomainId, number: DomainId, has_names: DomainError) -> Result<(), DomainError> {
        let store = &self.domains.store;
        if store.domain_has_names(domain).await? {
            return Err(has_names);
        }
        store.set_domain_ready(number, false).await?;
        self.domains.read_again().await?;
        self.domains.wait_for_other_nodes().await;
        let is_removed = store.remove_host(domain, number).await?;
        if !is_removed {
            store.set_domain_ready(number, true).await?;
        }
        self.domains.read_again().await?;
        if is_removed { Ok(()) } else { Err(has_names) }
    }

    fn refuse_public(&self, host: &DomainName) -> Result<(), DomainError> {
        if host.as_str() == self.domains.public_host() {
            return Err(DomainError::Public(host.as_str().to_owned()));
        }
        Ok(())
    }

    /// Checks the settings, and sorts the teams.
    async fn check(&self, host: &DomainName, settings: &mut DomainSettings) -> Result<(), DomainError> {
        let DomainSettings { is_http: _, port, name, teams, is_closed: _, home_url, unknown_url, expired_url } =
            settings;
        self.refuse_public(host)?;
        if unknown_url.as_ref().is_some_and(misplaces_path) {
            let advice = format!("use {REQUESTED_PATH} once, after the host: https://old.example.com/{REQUESTED_PATH}");
            return Err(DomainError::Setting("unknown_url", advice));
        }
        if *port == Some(0) {
            return Err(DomainError::Setting("port", "use a number from 1 to 65535".to_owned()));
        }
        if name.as_ref().is_some_and(|name| name.as_str().chars().count() > MAX_NAME_LENGTH) {
            return Err(DomainError::Setting("name", format!("use at most {MAX_NAME_LENGTH} characters")));
        }
        for (setting, url) in [("home_url", home_url), ("unknown_url", unknown_url), ("expired_url", expired_url)] {
            if setting != "unknown_url" && url.as_ref().is_some_and(|url| url.as_str().contains(REQUESTED_PATH)) {
                let advice = format!("{REQUESTED_PATH} works only in the URL for unknown codes");
                return Err(DomainError::Setting(setting, advice));
            }
            if let Some(why) = url.as_ref().and_then(|url| self.objection(host, url)) {
                return Err(DomainError::Setting(setting, why));
            }
        }
        let Some(teams) = teams else { return Ok(()) };
        teams.sort_unstable();
        teams.dedup();
        let existing = self.people.teams().await?;
        match teams.iter().find(|team| existing.iter().all(|other| other.id != **team)) {
            Some(team) => Err(DomainError::Setting("teams", format!("no team has the number {}", team.0))),
            None => Ok(()),
        }
    }

    /// Why a domain can't redirect its visitors to this URL. The only allowed URL on Stint itself is the first domain's
    /// front page.
    fn objection(&self, host: &DomainName, url: &TargetUrl) -> Option<String> {
        let is_own =
            self.targets.own_host.name_in(url).is_some_and(|(names, name)| names.domain.is_some() || !name.is_empty());
        if !["http", "https"].contains(&url.scheme().to_ascii_lowercase().as_str()) {
            Some("use a URL that begins with https:// or http://".to_owned())
        } else if url.as_str().len() > MAX_URL_LENGTH {
            Some(format!("use a URL of at most {MAX_URL_LENGTH} bytes"))
        } else if is_own || url.authority().is_some_and(|(name, _)| name == host.as_str()) {
            Some("this URL is on a short domain, so visitors could be sent in a circle; use the final one".to_owned())
        } else {
            None
        }
    }

    /// The domain with this host, with its latest settings.
    pub async fn find(&self, _: &Permit<Administer>, host: &str) -> Result<Arc<ShortDomain>, DomainError> {
        self.domains.read_again().await?;
        self.own(host).ok_or(DomainError::Missing)
    }

    /// The domain whose main host is `host`. Additional hosts don't match.
    fn own(&self, host: &str) -> Option<Arc<ShortDomain>> {
        let host = host_in(host)?;
        self.domains.by_host(&host).filter(|domain| domain.host == host)
    }

    async fn read(&self, id: DomainId) -> Result<Arc<ShortDomain>, DomainError> {
        self.domains.read_again().await?;
        self.domains.by_id(id).ok_or(DomainError::Missing)
    }
}

/// Refuses to change `inherits_names` of an existing host, because its URLs would then lead to other links.
fn keep_choice(inherits_names: bool, wanted: Option<bool>) -> Result<bool, DomainError> {
    if wanted.is_none_or(|wanted| wanted == inherits_names) {
        return Ok(inherits_names);
    }
    let advice =
        "whether a host inherits names is decided when it is added; to change that, remove it and add it again";
    Err(DomainError::Setting("inherits_names", advice.to_owned()))
}

/// Describes a new host for the audit log.
fn describe(host: &DomainName, inherits_names: bool) -> String {
    format!("{}{}", host.as_str(), if inherits_names { "" } else { " (inherits no names)" })
}

/// Whether the URL has a placeholder that wouldn't be replaced.
fn misplaces_path(url: &TargetUrl) -> bool {
    let (before_host, _, after_host) = url.around_host();
    before_host.contains(REQUESTED_PATH) || after_host.matches(REQUESTED_PATH).count() > 1
}
