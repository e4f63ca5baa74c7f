//! Operators register, change and remove further domains. Repeating a request finishes one that was cut off.

use std::sync::Arc;

use stint_model::domain::access::{Caller, Scope};
use stint_model::domain::identity::Identity;
use stint_model::domain::permit::{Administer, Denied, Permit};
use stint_model::domain::short_domain::{DomainId, DomainName, DomainSettings, Logo, ShortDomain};
use stint_model::domain::target_url::TargetUrl;
use stint_model::ports::people_store::PeopleStore;

use super::audit::AuditLog;
use super::short_domains::{DomainError, MAX_DOMAINS, ShortDomains};
use super::targets::TargetPolicy;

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
    audit: AuditLog,
}

/// A domain that was registered or changed.
#[derive(Debug)]
pub struct SavedDomain {
    /// The domain.
    pub domain: Arc<ShortDomain>,
    /// Whether it is new.
    pub created: bool,
}

impl ManageShortDomains {
    /// Manages the domains on which `create` makes links.
    pub fn new(
        domains: Arc<ShortDomains>,
        targets: Arc<TargetPolicy>,
        people: Arc<dyn PeopleStore>,
        audit: AuditLog,
    ) -> Self {
        Self { domains, people, targets, audit }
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

    /// Registers a domain, or replaces its settings. It takes links on all nodes when this returns, and they follow
    /// later changes within a second.
    pub async fn put(
        &self,
        by: &Permit<Administer>,
        host: &DomainName,
        mut settings: DomainSettings,
    ) -> Result<SavedDomain, DomainError> {
        self.domains.read_again().await?;
        self.check(host, &mut settings).await?;
        let created = self.domains.by_host(host.as_str()).is_none();
        if created && self.domains.all().len() >= MAX_DOMAINS {
            return Err(DomainError::TooMany);
        }
        let action = if created { "short-domain.add" } else { "short-domain.change" };
        let domain = self.audit.record(by, action, host.as_str().to_owned(), self.save(host, &settings)).await?;
        Ok(SavedDomain { domain, created })
    }

    async fn save(&self, host: &DomainName, settings: &DomainSettings) -> Result<Arc<ShortDomain>, DomainError> {
        if self.domains.newest().is_none() {
            self.refuse_older_nodes().await?;
        }
        let id = self.domains.store.put_short_domain(host, settings).await?;
        let domain = self.read(id).await?;
        if domain.is_ready {
            return Ok(domain);
        }
        // An older node may have started just before the domain was stored. Later ones refuse to start.
        let (checked, ()) = tokio::join!(self.refuse_older_nodes(), self.domains.wait_for_other_nodes());
        checked?;
        self.domains.store.set_domain_ready(id, true).await?;
        self.read(id).await
    }

    /// Replaces or removes the logo of a domain.
    pub async fn set_logo(&self, by: &Permit<Administer>, host: &str, logo: Option<&Logo>) -> Result<(), DomainError> {
        let domain = self.find(by, host).await?;
        let saving = self.domains.store.set_domain_logo(domain.id, logo);
        self.audit.record(by, "short-domain.logo", domain.host.clone(), saving).await?;
        Ok(self.domains.read_again().await?)
    }

    /// Removes a domain on which no link was ever created. Its host then serves the first domain again.
    pub async fn remove(&self, by: &Permit<Administer>, host: &str) -> Result<(), DomainError> {
        let (domain, store) = (self.find(by, host).await?, &self.domains.store);
        let removing = async {
            if store.domain_has_names(domain.id).await? {
                return Err(DomainError::HasNames(domain.readable_host()));
            }
            store.set_domain_ready(domain.id, false).await?;
            self.domains.read_again().await?;
            self.domains.wait_for_other_nodes().await;
            let is_removed = store.remove_short_domain(domain.id).await?;
            if !is_removed {
                store.set_domain_ready(domain.id, true).await?;
            }
            self.domains.read_again().await?;
            if is_removed { Ok(()) } else { Err(DomainError::HasNames(domain.readable_host())) }
        };
        self.audit.record(by, "short-domain.remove", domain.host.clone(), removing).await
    }

    /// Checks the settings, and sorts the teams.
    async fn check(&self, host: &DomainName, settings: &mut DomainSettings) -> Result<(), DomainError> {
        let DomainSettings { is_http: _, port, name, teams, is_closed: _, home_url, unknown_url, expired_url } =
            settings;
        if host.as_str() == self.domains.public_host() {
            return Err(DomainError::Public(host.as_str().to_owned()));
        }
        if *port == Some(0) {
            return Err(DomainError::Setting("port", "use a number from 1 to 65535".to_owned()));
        }
        if name.as_ref().is_some_and(|name| name.as_str().chars().count() > MAX_NAME_LENGTH) {
            return Err(DomainError::Setting("name", format!("use at most {MAX_NAME_LENGTH} characters")));
        }
        for (setting, url) in [("home_url", home_url), ("unknown_url", unknown_url), ("expired_url", expired_url)] {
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

    /// Why a domain can't send its visitors to this URL. Of Stint's own, only the first domain's front page is allowed.
    fn objection(&self, host: &DomainName, url: &TargetUrl) -> Option<String> {
        let is_own =
            self.targets.own_host.name_in(url).is_some_and(|(domain, name)| domain.is_some() || !name.is_empty());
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

    async fn refuse_older_nodes(&self) -> Result<(), DomainError> {
        if self.domains.store.has_older_nodes().await? { Err(DomainError::OlderNodes) } else { Ok(()) }
    }

    /// The domain with this host, with its latest settings.
    pub async fn find(&self, _: &Permit<Administer>, host: &str) -> Result<Arc<ShortDomain>, DomainError> {
        self.domains.read_again().await?;
        self.domains.by_host(host).ok_or(DomainError::Missing)
    }

    async fn read(&self, id: DomainId) -> Result<Arc<ShortDomain>, DomainError> {
        self.domains.read_again().await?;
        self.domains.by_id(id).ok_or(DomainError::Missing)
    }
}
