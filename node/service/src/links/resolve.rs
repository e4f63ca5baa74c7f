//! Finds the link for a code or an alias, and decides whether a visitor may follow it.
//!
//! A lookup has two steps. `look_up` turns the name into a link key: a code is decrypted, and an alias is looked up.
//! `find_key` then finds the row with that key. If the row is a *pointer*, which reserves the new name of a renamed
//! link, the second step is repeated for that link. Aliases and rows are sought in the node's memory, the shared cache,
//! a replica and the primary, in this order, but a distant replica comes last. Concurrent requests for the same link
//! share one read.
//!
//! `paths` decides which name a longer path means, and `domains` which names a host serves.
//!
//! **Invariant: an acknowledged link never gets a 404, and after this node has learned of a change, it never returns an
//! older version.** (If a promoted replica lacks transactions, their links and changes are lost.) It learns of its own
//! changes at once, and of those on other nodes within a second. Only the primary can confirm that a link doesn't
//! exist, and only if the read began after the request. If any tier returns a version that is older than the newest
//! known one, the link is read again. Tested by `tests` here and by `node/tests/it/links/following/redirects.rs`.

mod domains;
mod inherited;
mod paths;
mod single_flight;
#[cfg(test)]
mod tests;
pub mod visits;

use std::sync::Arc;

use quick_cache::sync::Cache;
use stint_idgen::{Key, KeyCodec};
use stint_model::links::alias::{Alias, OwnWords, compose, is_reserved, is_well_formed};
use stint_model::links::link::disabled::Disabled;
use stint_model::links::link::{Link, LinkState};
use stint_model::links::ports::link_store::{LinkStore, NEXT_SERVER_AFTER, Replicas, VisitOutcome};
use stint_model::links::short_domain::{DomainId, Place};
use stint_model::ports::clock::Clock;
use stint_model::ports::store_error::StoreError;
use stint_model::values::timestamp::UnixMs;
use stint_tasks::batch::BatchError;
use stint_tasks::hedge::hedge;

use self::single_flight::{Outcome, SingleFlight};
use self::visits::CountVisits;
use super::caches::{AsOf, Tier, Tiers};

/// How many times a read is tried while the link changes concurrently. In practice, retries are rare.
const ATTEMPTS: usize = 8;
/// The capacity of the cache from codes to link keys: about 1 MB.
const POPULAR_CODES: usize = 16_384;
/// The capacity of the negative cache `not_inherited`: at most 5 MB.
const POPULAR_NAMES: usize = 16_384;

/// What happens when a visitor follows a link.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Follow {
    /// Redirect the visitor.
    To {
        /// The link, which is live.
        link: Arc<Link>,
        /// Whether the link has a visit limit. If it has, the redirect must not be cached.
        limited: bool,
        /// Where the link was found.
        tier: Tier,
    },
    /// There is no link with this name.
    Missing,
    Disabled(Disabled),
    /// The link begins to redirect at this time.
    Scheduled(UnixMs),
    /// The link expired at this time.
    Expired(UnixMs),
    Deleted,
    /// The link has no visits left.
    UsedUp,
}

/// The link that the path of a request names.
#[derive(Clone, Debug)]
pub struct Located {
    pub link: Arc<Link>,
    /// The cache or database in which the link was found.
    pub tier: Tier,
    /// If the path is longer than the link's name: the position of the slash after the name.
    pub rest_at: Option<usize>,
    /// The hosts on which the matched name works. An additional name can differ in this from the link's first name.
    pub place: Place,
}

#[derive(Debug, thiserror::Error)]
#[error("another transaction keeps the link locked")]
struct LinkIsLocked;

/// A link that was found by one of its names.
struct Named {
    link: Arc<Link>,
    tier: Tier,
    /// When the link got that name.
    since: UnixMs,
    /// The hosts on which the name works.
    place: Place,
}

/// Finds links by code or alias, for visitors and for the API.
#[derive(Debug)]
pub struct ResolveLinks {
    store: Arc<dyn LinkStore>,
    tiers: Tiers,
    pub(crate) codec: Arc<KeyCodec>,
    /// The keys of popular codes. Looking one up is much cheaper than decrypting it again.
    decrypted: Cache<Box<str>, Key>,
    /// A negative cache of (host number, alias) for which the host serves no link of the first domain. Entries never go
    /// stale, because a host only inherits links that are older than it.
    not_inherited: Cache<(DomainId, Alias), ()>,
    visits: CountVisits,
    flights: SingleFlight,
    /// Whether an alias is also found in another case.
    pub(super) ignore_case: bool,
    pub(crate) clock: Arc<dyn Clock>,
}

impl ResolveLinks {
    /// Finds links in `tiers` and `store`, and counts visits through `visits`.
    pub fn new(
        store: Arc<dyn LinkStore>,
        tiers: Tiers,
        codec: Arc<KeyCodec>,
        visits: CountVisits,
        ignore_case: bool,
        clock: Arc<dyn Clock>,
    ) -> Self {
        Self {
            store,
            tiers,
            codec,
            decrypted: Cache::new(POPULAR_CODES),
            not_inherited: Cache::new(POPULAR_NAMES),
            visits,
            flights: SingleFlight::default(),
            ignore_case,
            clock,
        }
    }

    /// Whether an alias works in any letter case.
    pub const fn ignores_case(&self) -> bool {
        self.ignore_case
    }

    /// Follows a link that was found. With `count`, the visit is counted if the link has a visit limit.
    ///
    /// `None` if the link has just lost its limit. Nothing was counted, and the caller must find and check the link
    /// again, because its target or password may have changed too.
    ///
    /// # Errors
    /// [`BatchError`] if the store is needed and doesn't respond.
    pub async fn follow(&self, link: Arc<Link>, tier: Tier, count: bool) -> Result<Option<Follow>, BatchError> {
        Ok(Some(match link.state_at(UnixMs::from_clock(self.clock.unix_ms())) {
            LinkState::Deleted => Follow::Deleted,
            LinkState::Disabled(disabled) => Follow::Disabled(disabled.clone()),
            LinkState::Expired(at) => Follow::Expired(at),
            LinkState::Scheduled(at) => Follow::Scheduled(at),
            LinkState::Live(_) => Follow::To { link, limited: false, tier },
            LinkState::Limited(_) => match self.admit(link.key, count).await? {
                VisitOutcome::Counted => Follow::To { link, limited: true, tier },
                VisitOutcome::UsedUp => Follow::UsedUp,
                VisitOutcome::Locked => return Err(StoreError::timed_out("count a visit", LinkIsLocked).into()),
                VisitOutcome::NotLimited => {
                    self.refresh(link.key).await?;
                    return Ok(None);
                }
            },
        }))
    }

    /// Finds the link with this generated code on any domain, or with this alias on the first. The result includes all
    /// changes made on this node. Changes on other nodes are included after a second at the latest.
    ///
    /// # Errors
    /// [`StoreError`] if the store is needed and doesn't respond.
    pub async fn find(&self, name: &str) -> Result<Option<(Arc<Link>, Tier)>, StoreError> {
        let Some(name) = possible_name(None, name) else { return Ok(None) };
        Ok(self.find_named(&name).await?.map(|named| (named.link, named.tier)))
    }

    /// Reads the link with this code or alias from the primary. While the primary is down, a replica may return an
    /// older version.
    pub(crate) async fn find_latest(&self, name: &str) -> Result<Option<Link>, StoreError> {
        self.find_latest_on(None, name).await
    }

    /// Like [`Self::find_latest`], for a name that was created on `domain`.
    pub(super) async fn find_latest_on(
        &self,
        domain: Option<DomainId>,
        name: &str,
    ) -> Result<Option<Link>, StoreError> {
        let key = self.key(domain, name).await?;
        self.latest_behind(key).await
    }

    /// Like [`Self::find_latest_on`], for an alias in any letter case. Finds nothing unless case is ignored.
    pub(super) async fn find_latest_in_any_case(
        &self,
        domain: Option<DomainId>,
        name: &str,
    ) -> Result<Option<Link>, StoreError> {
        if !self.ignore_case {
            return Ok(None);
        }
        let Some(name) = possible_name(domain, name) else { return Ok(None) };
        let key = self.look_up(&name.caseless_form().on(domain)).await?;
        self.latest_behind(key).await
    }

    /// The link with this key, or the link at which it points.
    async fn latest_behind(&self, key: Option<Key>) -> Result<Option<Link>, StoreError> {
        let Some(key) = key else { return Ok(None) };
        let found = self.read_latest(key).await?;
        match found.as_ref().and_then(|link| link.naming.points_to) {
            Some(key) => self.read_latest(key).await,
            None => Ok(found),
        }
    }

    async fn read_latest(&self, key: Key) -> Result<Option<Link>, StoreError> {
        match self.store.find(key).await {
            Err(error) if error.retryable() => {
                self.store.find_on_replica(key, Replicas::All).await.row().ok_or(error).map(Some)
            }
            found => found,
        }
    }

    /// Finds a link by a code, an alias, or an alias's normalized form, such as [`Alias::caseless_form`].
    async fn find_named(&self, name: &Alias) -> Result<Option<Named>, StoreError> {
        let Some(key) = self.look_up(name).await? else { return Ok(None) };
        let Some((link, tier)) = self.find_key(key).await? else { return Ok(None) };
        let since = link.naming.named_at.unwrap_or(link.created_at);
        let place = link.place;
        let found = match link.naming.points_to {
            Some(key) => self.find_key(key).await?,
            None => Some((link, tier)),
        };
        Ok(found.map(|(link, tier)| Named { link, tier, since, place }))
    }

    /// Finds the row with this key, in the first tier that has a current version.
    ///
    /// Requests share a read, so its result can be older than this request. That matters in two cases, in which the
    /// link is read again:
    ///
    /// - The read found nothing. But the link may have been created, and its creator told so, between the start of
    ///   the read and this request, which must then not get a 404.
    /// - The read found version 1, and this node has meanwhile learned of version 2. Whoever made that change may be
    ///   the one who is asking.
    async fn find_key(&self, key: Key) -> Outcome {
        if let Some(link) = self.tiers.local().link(key) {
            return Ok(Some((link, Tier::L1)));
        }
        for _ in 0..ATTEMPTS {
            let shared = self.flights.read(key, || self.read(key)).await;
            match shared.outcome? {
                Some((link, tier)) => {
                    let is_current = link.version >= self.tiers.local().min_version(key);
                    if is_current {
                        return Ok(Some((link, tier)));
                    }
                }
                None if shared.joined => {}
                None => return Ok(None),
            }
        }
        // A read of the primary that begins now is recent enough, whatever happens to the link meanwhile.
        Ok(self.store.find(key).await?.map(|link| (Arc::new(link), self.store_tier())))
    }

    /// Reads a link from the shared cache, a replica or the primary, and caches it.
    async fn read(&self, key: Key) -> Outcome {
        if let Some(link) = self.tiers.shared_link(key).await {
            return Ok(Some((link, Tier::L2)));
        }
        // Get the node's position in the change record first, so that the link read below includes all changes up to
        // it.
        let as_of = self.tiers.as_of();
        let accept = |answer| self.tiers.accept_link(answer, as_of).map(|link| Some((link, Tier::Replica)));
        if !as_of.position.is_known() {
            // The node isn't following the change record, so it lacks the minimum versions that would reveal an
            // outdated answer of a replica. Such an answer is only better than an error.
            return match self.read_primary(key, as_of).await {
                Err(error) => accept(self.store.find_on_replica(key, Replicas::All).await).ok_or(error),
                found => found,
            };
        }
        let near = self.store.find_on_replica(key, Replicas::Near).await;
        let others = near.last_resort();
        if let Some(found) = accept(near) {
            return Ok(found);
        }
        // A replica that lacks the link may only be lagging, so the primary decides. If the primary fails or is slow,
        // the other replicas are asked too, but only a link that they find counts, never a miss.
        let last_resort = async { accept(self.store.find_on_replica(key, others).await) };
        // Boxed, so that the future of a cached redirect stays small.
        Box::pin(hedge(self.read_primary(key, as_of), NEXT_SERVER_AFTER, last_resort)).await
    }

    async fn read_primary(&self, key: Key, as_of: AsOf) -> Outcome {
        // A missing link isn't cached, because another node may create it at any moment.
        let Some(link) = self.store.find(key).await?.map(Arc::new) else { return Ok(None) };
        self.tiers.remember(&link, as_of);
        Ok(Some((link, self.store_tier())))
    }

    const fn store_tier(&self) -> Tier {
        if self.tiers.has_other_nodes() { Tier::Primary } else { Tier::Store }
    }

    /// The link key of the row that holds this code or alias. `None` if no link can have this name.
    async fn key(&self, domain: Option<DomainId>, name: &str) -> Result<Option<Key>, StoreError> {
        let Some(name) = possible_name(domain, name) else { return Ok(None) };
        self.look_up(&name.on(domain)).await
    }

    /// The key whose code is `name`. `None` if it isn't a valid code.
    fn key_of_code(&self, name: &str) -> Option<Key> {
        if let Some(key) = self.decrypted.get(name) {
            return Some(key);
        }
        let key = self.codec.key(name)?;
        self.decrypted.insert(name.into(), key);
        Some(key)
    }

    async fn look_up(&self, alias: &Alias) -> Result<Option<Key>, StoreError> {
        if let Some(key) = self.key_of_code(alias.as_str()) {
            return Ok(Some(key));
        }
        if let Some(key) = self.tiers.alias(alias).await {
            return Ok(Some(key));
        }
        // Boxed, so that the future of a cached redirect stays small.
        Box::pin(self.read_alias(alias)).await
    }

    /// Reads an alias's key from a replica or the primary, and caches it. Within a timeline, an alias never moves to
    /// another key. So unlike in [`Self::read`], a key that a lagging replica has found can't be outdated.
    async fn read_alias(&self, alias: &Alias) -> Result<Option<Key>, StoreError> {
        let as_of = self.tiers.as_of();
        let accept = |answer| self.tiers.accept_alias(alias, answer, as_of).map(Some);
        let near = self.store.find_alias_on_replica(alias, Replicas::Near).await;
        let others = near.last_resort();
        if let Some(found) = accept(near) {
            return Ok(found);
        }
        let primary = async {
            let found = self.store.find_alias(alias).await?;
            if let Some(key) = found {
                self.tiers.remember_alias(alias, key, as_of);
            }
            Ok(found)
        };
        let last_resort = async { accept(self.store.find_alias_on_replica(alias, others).await) };
        hedge(primary, NEXT_SERVER_AFTER, last_resort).await
    }

    /// Asks the primary whether a link with a visit limit has a visit left, and uses it up if `count` is set. The
    /// cached link can't tell, because other nodes count visits too.
    async fn admit(&self, key: Key, count: bool) -> Result<VisitOutcome, BatchError> {
        if count {
            return Box::pin(self.visits.count(key)).await;
        }
        let limit = self.store.find(key).await?.and_then(|link| link.content).and_then(|content| content.limit);
        Ok(match limit {
            Some(limit) if limit.visits < limit.max => VisitOutcome::Counted,
            Some(_) => VisitOutcome::UsedUp,
            None => VisitOutcome::NotLimited,
        })
    }

    /// Replaces the cached link with the primary's version. Otherwise the caller's next attempt would find the same
    /// outdated copy, until this node has read the change record.
    async fn refresh(&self, key: Key) -> Result<(), StoreError> {
        let as_of = self.tiers.as_of();
        if let Some(link) = self.store.find(key).await? {
            self.tiers.note_change(&Arc::new(link), as_of);
        }
        Ok(())
    }
}

/// Repeats `attempt` while it returns `None` because its link has changed. See [`ResolveLinks::follow`].
///
/// # Errors
/// The error of `attempt`, or [`StoreError`] if the link changes every time.
pub async fn retry_if_changed<T, E, F>(attempt: impl Fn() -> F) -> Result<T, E>
where
    E: From<StoreError>,
    F: Future<Output = Result<Option<T>, E>>,
{
    for _ in 0..ATTEMPTS {
        if let Some(result) = attempt().await? {
            return Ok(result);
        }
    }
    Err(StoreError::Corrupt { what: "a link that was changed during every attempt to read it" }.into())
}

/// The name as it would be stored. `None` if no link can have it on this domain.
fn possible_name(domain: Option<DomainId>, name: &str) -> Option<Alias> {
    let name = compose(name);
    let is_free = !is_reserved(&name) || (domain.is_some() && !OwnWords::of(&name).is_empty());
    if is_well_formed(&name) && is_free { Some(Alias::from_stored(name.into_owned())) } else { None }
}
