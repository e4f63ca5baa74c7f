//! Adds and removes the other hosts of a domain, such as `www.go.example.com`.

use stint_model::access::permit::{Administer, Permit};
use stint_model::links::short_domain::{DomainName, DomainSettings, ShortDomain};

use super::{ManageShortDomains, SavedDomain, describe, keep_choice};
use crate::links::short_domains::{DomainError, MAX_OTHER_HOSTS};

impl ManageShortDomains {
    /// Adds `host` as an additional host of the domain whose main host is `of`. Other nodes follow within a second.
    pub async fn add_other_host(
        &self,
        by: &Permit<Administer>,
        of: &str,
        host: &DomainName,
        inherits_names: Option<bool>,
    ) -> Result<SavedDomain, DomainError> {
        let domain = self.find(by, of).await?;
        let before = domain.other_host(host.as_str());
        let inherits_names = if let Some(before) = before {
            keep_choice(before.inherits_names, inherits_names)?
        } else {
            self.check_new_host(host, Some(&domain))?;
            self.choose(by, host, Some(&domain), inherits_names).await?
        };
        if before.is_some_and(|before| before.is_ready) {
            return Ok(SavedDomain { domain, created: false });
        }
        let adding = async {
            self.domains.store.add_host(host, Some(domain.id), inherits_names).await?;
            let changed = self.read(domain.id).await?;
            let added = changed.other_host(host.as_str()).ok_or(DomainError::Stale)?;
            keep_choice(added.inherits_names, Some(inherits_names))?;
            self.domains.wait_for_other_nodes().await;
            self.domains.store.set_domain_ready(added.number, true).await?;
            self.read(domain.id).await
        };
        let details = format!("{}: {}", domain.host, describe(host, inherits_names));
        let changed = self.audit.record(by, "short-domain.add-host", details, adding).await?;
        Ok(SavedDomain { domain: changed, created: before.is_none() })
    }

    /// Removes an additional host of a domain that never had a link. The host then serves the first domain again.
    pub async fn remove_other_host(
        &self,
        by: &Permit<Administer>,
        of: &str,
        host: &DomainName,
    ) -> Result<(), DomainError> {
        let domain = self.find(by, of).await?;
        let other = domain.other_host(host.as_str()).ok_or(DomainError::Missing)?;
        let removing = self.remove_host(domain.id, other.number, DomainError::HostHasNames(domain.readable_host()));
        self.audit.record(by, "short-domain.remove-host", format!("{}: {}", domain.host, other.host), removing).await
    }

    /// Checks that `host` can become a new domain, or an additional host of the domain `of`.
    pub(super) fn check_new_host(&self, host: &DomainName, of: Option<&ShortDomain>) -> Result<(), DomainError> {
        self.refuse_public(host)?;
        if let Some(domain) = self.domains.by_host(host.as_str()) {
            return Err(DomainError::HostTaken(host.as_str().to_owned(), domain.readable_host()));
        }
        if let Some(domain) = self.domains.all().iter().find(|domain| sends_to(&domain.settings, host)) {
            return Err(DomainError::SendsVisitors(host.as_str().to_owned(), domain.readable_host()));
        }
        let Some(of) = of else { return Ok(()) };
        if !of.is_ready {
            return Err(DomainError::NotReady(of.readable_host()));
        }
        if of.other_hosts.len() >= MAX_OTHER_HOSTS {
            return Err(DomainError::TooManyHosts);
        }
        Ok(())
    }
}

fn sends_to(settings: &DomainSettings, host: &DomainName) -> bool {
    let urls = [&settings.home_url, &settings.unknown_url, &settings.expired_url];
    urls.into_iter().flatten().any(|url| url.authority().is_some_and(|(name, _)| name == host.as_str()))
}
