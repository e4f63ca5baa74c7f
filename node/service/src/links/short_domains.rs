//! Keeps this node's copy of the short domains up to date, and decides who can create names on which domain.
//!
//! **Invariant: a domain accepts links only once no node can act on a copy without it.** Each read from the primary
//! gives the node a lease. After [`LEASE`], the node reads again before it gives a link a name, or says that a host has
//! no such link. Registering a domain waits until all earlier leases have ended. Redirects need no lease, so they
//! continue without the database.

mod known;

use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use stint_model::access::OwnerId;
use stint_model::links::alias::OwnWords;
use stint_model::links::hosts::MAX_HOST_LENGTH;
use stint_model::links::ports::short_domain_store::{Registered, ShortDomainStore};
use stint_model::links::short_domain::{DomainId, NameSet, Place, host_in};
use stint_model::ports::clock::Clock;
use stint_model::ports::store_error::StoreError;
use tokio::sync::Mutex;

pub use self::known::KnownDomains;
use super::caches::Tiers;
use crate::access::audit::ChangeError;

/// How many further domains there can be. Every node keeps them in memory, with their logos.
pub(crate) const MAX_DOMAINS: usize = 500;
/// How many other hosts a domain can have.
pub(crate) const MAX_OTHER_HOSTS: usize = 10;
/// How long a node trusts its copy of the domains. It refreshes more than twice per lease, so requests rarely wait.
const LEASE: Duration = Duration::from_secs(1);
/// How many reads are tried to renew the lease. All waiting requests fail together, so one read that finds the database
/// busy must not be enough.
const RENEWALS: usize = 3;

/// Why a domain can't be used or changed.
#[derive(Debug, thiserror::Error)]
pub enum DomainError {
    /// A request for links names a host that isn't registered.
    #[error("`{0}` is not a short domain of this service; an operator can add it")]
    Unknown(String),
    /// A request to change a domain names a host that isn't registered.
    #[error("there is no such short domain")]
    Missing,
    /// The domain is being registered or removed.
    #[error("`{0}` isn't ready for links; if this lasts, an operator must save the domain again")]
    NotReady(String),
    #[error("`{0}` is closed to new links and names; choose another domain")]
    Closed(String),
    #[error("`{0}` is for other teams; choose another domain, or ask an operator")]
    OtherTeams(String),
    #[error("`{0}` is the host of the public URL, so it is a short domain already")]
    Public(String),
    /// An invalid setting: its name, and advice for the operator.
    #[error("{1}")]
    Setting(&'static str, String),
    #[error("there are already {MAX_DOMAINS} further domains, which is the maximum")]
    TooMany,
    #[error("this domain has {MAX_OTHER_HOSTS} other hosts already, which is the maximum")]
    TooManyHosts,
    #[error("`{0}` is a host of the short domain `{1}` already")]
    HostTaken(String, String),
    #[error(
        "`{1}` sends some of its visitors to `{0}`, so they could be sent in a circle; first change where it sends them"
    )]
    SendsVisitors(String, String),
    /// Inheriting names would cause the described conflict on a new host, and the request doesn't set `inherits_names`.
    #[error(
        "{0}; say whether the host inherits the names of the first domain, with `inherits_names` or --inherits-names: \
         false if it has never served Stint"
    )]
    MustChoose(String),
    /// The settings have changed since the sender read them.
    #[error("this domain was changed in the meantime; look at it, and try again")]
    Stale,
    /// The name is a reserved word such as `docs`. Only an operator can use those, and only on a further domain.
    #[error("this name is reserved for Stint's own pages; choose another one")]
    Reserved,
    /// The other host can't be removed.
    #[error("links were created on `{0}`, and their URLs must keep their meaning on all its hosts")]
    HostHasNames(String),
    /// The domain can't be removed.
    #[error("links were created on `{0}`, and their URLs must keep their meaning; close the domain instead")]
    HasNames(String),
    /// The store didn't respond.
    #[error("the short domains can't be read or stored")]
    Store(#[from] StoreError),
}

impl ChangeError for DomainError {
    fn may_have_succeeded(&self) -> bool {
        matches!(self, Self::Store(error) if error.may_have_succeeded())
    }
}

/// Keeps the short domains in sync with the database. It dereferences to the in-memory [`KnownDomains`].
#[derive(Debug)]
pub struct ShortDomains {
    known: Arc<KnownDomains>,
    pub(super) store: Arc<dyn ShortDomainStore>,
    /// False for a single node. It makes all changes itself, so its copy of the domains never expires.
    has_other_nodes: bool,
    /// When the lease ends, in microseconds of the monotonic clock.
    lease_ends: AtomicU64,
    /// Locked during each read of the database, so that an older result never replaces a newer result.
    last_read: Mutex<LastRead>,
    clock: Arc<dyn Clock>,
}

#[derive(Debug, Default)]
struct LastRead {
    /// The version of the domains in memory. `None` until they were read.
    version: Option<String>,
    /// When requests last gave up renewing the lease, and why.
    failure: Option<(Duration, StoreError)>,
}

impl ShortDomains {
    /// Copies the domains in `store` to `known`.
    pub fn new(
        known: Arc<KnownDomains>,
        store: Arc<dyn ShortDomainStore>,
        tiers: &Tiers,
        clock: Arc<dyn Clock>,
    ) -> Self {
        let (lease_ends, last_read) = (AtomicU64::new(0), Mutex::default());
        Self { known, store, has_other_nodes: tiers.has_other_nodes(), lease_ends, last_read, clock }
    }

    /// Finds a domain by a host that a user has sent. Returns `None` for the first domain, or for an empty text.
    ///
    /// # Errors
    /// [`DomainError::Unknown`], or [`DomainError::Store`].
    pub async fn named(&self, text: &str) -> Result<Option<DomainId>, DomainError> {
        if let Some(domain) = self.id_of_request(text.as_bytes()) {
            return Ok(Some(domain));
        }
        if text.trim().is_empty() {
            return Ok(None);
        }
        let unknown = || DomainError::Unknown(text.chars().take(MAX_HOST_LENGTH).collect());
        let host = host_in(text).ok_or_else(unknown)?;
        if host == self.public_host() {
            return Ok(None);
        }
        if self.by_host(&host).is_none() {
            self.keep_lease().await?;
        }
        self.by_host(&host).map(|domain| Some(domain.id)).ok_or_else(unknown)
    }

    /// The codes and aliases that work on the host in `text`, which is read as in [`Self::named`].
    pub async fn names_at(&self, text: &str) -> Result<NameSet, DomainError> {
        let host = self.named(text).await?.and_then(|_| host_in(text));
        Ok(host.map_or(NameSet::FIRST, |host| self.names_of_request(host.as_bytes())))
    }

    /// Checks that a link of `team` can get a new name on a further domain. Operators can use every team's domains.
    pub(super) async fn admit(&self, id: DomainId, team: OwnerId, is_operator: bool) -> Result<(), DomainError> {
        self.keep_lease().await?;
        // Another node may have just finished registering the domain.
        if self.by_id(id).is_none_or(|domain| !domain.is_ready) {
            self.read_again().await?;
        }
        let domain = self.by_id(id).ok_or(DomainError::Missing)?;
        if !(is_operator || domain.is_for(team)) {
            Err(DomainError::OtherTeams(domain.readable_host()))
        } else if !domain.is_ready {
            Err(DomainError::NotReady(domain.readable_host()))
        } else if domain.settings.is_closed {
            Err(DomainError::Closed(domain.readable_host()))
        } else {
            Ok(())
        }
    }

    /// Allows reserved words as aliases on the domain, and waits until all nodes prefer such links to their own pages.
    /// It waits even if the domain has the words already, because another request may have just added them.
    pub(super) async fn give_words(&self, domain: DomainId, words: OwnWords) -> Result<(), DomainError> {
        self.store.give_words(domain, words).await?;
        self.wait_for_other_nodes().await;
        Ok(self.read_again().await?)
    }

    /// Determines the hosts on which a code or alias will work if it is created on `domain` now.
    pub(super) async fn place(&self, domain: Option<DomainId>) -> Result<Place, StoreError> {
        if let Some(domain) = domain {
            return Ok(Place::on(domain));
        }
        self.keep_lease().await?;
        Ok(Place::first(self.newest()))
    }

    /// Reads the domains again if the lease has ended.
    pub(super) async fn keep_lease(&self) -> Result<(), StoreError> {
        if !self.has_other_nodes {
            return Ok(());
        }
        let now = self.clock.monotonic();
        // Boxed to keep the future small, because every request for a new link contains it.
        if self.lease_lasts(now) { Ok(()) } else { Box::pin(self.renew(now, now)).await }
    }

    /// Returns when the domains in memory have all changes that were confirmed before the call.
    pub(super) async fn read_again(&self) -> Result<(), StoreError> {
        let now = self.clock.monotonic();
        Box::pin(self.renew(now, now + LEASE)).await
    }

    /// Reads the domains if they have changed, and returns their version. A node that starts while there is no primary
    /// gets them from a replica, but no lease.
    ///
    /// # Errors
    /// [`StoreError`]. The domains from before still apply.
    pub async fn refresh(&self) -> Result<String, StoreError> {
        let mut last = self.last_read.lock().await;
        let outcome = self.read(&mut last).await;
        if last.version.is_none() && outcome.as_ref().is_err_and(StoreError::retryable) {
            self.install(&mut last, self.store.recent_short_domains().await?);
        }
        outcome.map(|()| last.version.clone().unwrap_or_default())
    }

    /// Waits for twice [`LEASE`]: once for every node's copy of the domains to expire, and once for the links that were
    /// created with an old copy to be stored.
    pub(super) async fn wait_for_other_nodes(&self) {
        if self.has_other_nodes {
            tokio::time::sleep(2 * LEASE).await;
        }
    }

    /// Gets a lease that lasts beyond `until`. Concurrent callers share one read, and its error if it fails.
    async fn renew(&self, now: Duration, until: Duration) -> Result<(), StoreError> {
        let mut last = self.last_read.lock().await;
        if self.lease_lasts(until) {
            return Ok(());
        }
        if let Some((_, error)) = last.failure.as_ref().filter(|(at, _)| *at > now) {
            return Err(error.clone());
        }
        let mut tries = 1..RENEWALS;
        loop {
            let Err(error) = self.read(&mut last).await else { return Ok(()) };
            if !error.retryable() || tries.next().is_none() {
                last.failure = Some((self.clock.monotonic(), error.clone()));
                return Err(error);
            }
        }
    }

    async fn read(&self, last: &mut LastRead) -> Result<(), StoreError> {
        let began = self.clock.monotonic();
        if let Some(registered) = self.store.changed_short_domains(last.version.as_deref()).await? {
            self.install(last, registered);
        }
        last.failure = None;
        self.lease_ends.store(microseconds(began + LEASE), Ordering::Release);
        Ok(())
    }

    fn install(&self, last: &mut LastRead, Registered { domains, newest, version }: Registered) {
        self.known.replace(domains, newest);
        last.version = Some(version);
    }

    fn lease_lasts(&self, until: Duration) -> bool {
        microseconds(until) < self.lease_ends.load(Ordering::Acquire)
    }
}

impl Deref for ShortDomains {
    type Target = KnownDomains;

    fn deref(&self) -> &KnownDomains {
        &self.known
    }
}

fn microseconds(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}
