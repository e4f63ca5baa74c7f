//! Creates links: checks the request, draws a key, and sends the link to the store, together with all others that wait.
//! The store also decides whether an existing link is returned instead.

mod admission;
mod authors;
pub mod creator;
mod error;
mod names;
mod pointers;
mod random_alias;
mod restoring;
pub mod writers;

use std::collections::HashSet;
use std::sync::Arc;

use stint_idgen::{Key, KeyCodec};
use stint_model::access::OwnerId;
use stint_model::ids::ports::id_source::{IdError, KeySource};
use stint_model::links::alias::length::AliasLength;
use stint_model::links::alias::{Alias, is_reserved};
use stint_model::links::link::{Link, LinkContent, Naming};
use stint_model::links::ports::link_store::{Codes, CreateOutcome, Idempotency, LinkStore, NewLink};
use stint_model::links::redirect::Rule;
use stint_model::links::short_domain::DomainId;
use stint_model::links::target_url::TargetUrl;
use stint_model::ports::clock::Clock;
use stint_model::ports::entropy::Entropy;
use stint_model::ports::retention_clock::RetentionClock;
use stint_model::ports::store_error::StoreError;
use stint_model::values::label::Title;
use stint_model::values::timestamp::UnixMs;
use stint_tasks::shares::Shares;

pub use self::error::{CreateError, TargetField};
pub use self::restoring::{SpareKeys, TeamsByName};
use self::writers::Writers;
use super::caches::{AsOf, Tiers};
use super::edits::Edits;
use super::resolve::ResolveLinks;
use super::short_domains::ShortDomains;
use super::targets::{TargetPolicy, TargetRefusal};
use crate::access::passwords::{Password, Passwords};

/// How many keys to try for a new link. Two keys in a row are never taken by chance, but an import into an emptied
/// deployment can occupy millions of consecutive keys. So each retry skips twice as many keys as the last.
const TRIES: u32 = 24;
/// The error when all [`TRIES`] keys were taken.
const NO_FREE_KEY: StoreError = StoreError::Corrupt { what: "new link keys that are all taken already" };

/// A request to create a link, with valid values. The API, the pages and imports all make one.
///
/// The store gets a [`NewLink`] instead, which has a key, and only the hash of the password.
#[derive(Clone, Debug)]
pub struct CreateRequest {
    /// The owner of the new link.
    pub owner: OwnerId,
    /// The link's short domain. `None` is the first domain.
    pub domain: Option<DomainId>,
    /// The content, without the password. It is `None` if a deleted link is restored.
    pub content: Option<LinkContent>,
    /// The requested alias.
    pub alias: Option<Alias>,
    /// Asks for a random alias of this length, instead of `alias`.
    pub alias_length: Option<AliasLength>,
    /// Additional names for the link. If any of them is refused, the link isn't created.
    pub other_names: Vec<Alias>,
    /// The password that visitors need.
    pub password: Option<Password>,
    /// The history of the link, if it is restored.
    pub restored: Option<Restored>,
    /// Whether an existing link can be used instead. By default, this is allowed if the request contains nothing but a
    /// URL.
    pub reuse: Option<bool>,
    /// Whether an existing link can be reused whatever its title is. The requested title then applies only to a new
    /// link.
    pub any_title: bool,
    /// Whether reclaiming a deleted link requires the request to list all its names, and not just its shown name.
    pub confirms_each_name: bool,
    /// Recognises a repeated request.
    pub idempotency: Option<Idempotency>,
    /// Whether this is a row of a bulk request. Such links aren't cached, because they would evict links that people
    /// follow.
    pub is_bulk: bool,
}

/// The history of a link that is restored from another deployment or from a backup.
#[derive(Clone, Debug, Default)]
pub struct Restored {
    /// When the link was created. `None` means now.
    pub created_at: Option<UnixMs>,
    /// The link's generated code, if it also has an alias.
    pub drawn_code: Option<Alias>,
    /// The link's other names. If this is `Some`, even if empty, the generated code is never dropped.
    pub former_codes: Option<Vec<Alias>>,
    /// The clicks that the link had before.
    pub clicks: u64,
    /// The team that gets the link, in place of the author's. Only an admin can choose one.
    pub team: Option<Title>,
    /// Whether an admin restores the link. Then similar names and unwanted hosts are accepted, because otherwise
    /// anybody could take the link's code. A link to a blocked domain still doesn't redirect.
    pub by_admin: bool,
}

impl CreateRequest {
    /// A request for a name without content.
    fn for_name(owner: OwnerId, domain: Option<DomainId>, name: Alias, restored: Restored) -> Self {
        Self {
            owner,
            domain,
            content: None,
            alias: Some(name),
            alias_length: None,
            other_names: Vec::new(),
            password: None,
            restored: Some(restored),
            reuse: None,
            any_title: false,
            confirms_each_name: false,
            idempotency: None,
            is_bulk: false,
        }
    }

    /// Whether a newly issued link key must come from [`SpareKeys`], so that it can't take the generated code of a link
    /// that is imported later.
    const fn takes_spare_key(&self) -> bool {
        self.restored.is_some() && self.alias.is_some()
    }

    /// The target URL, if the request has no tags. A request with tags can't reuse a link that was found by URL alone.
    fn untagged_target(&self) -> Option<&TargetUrl> {
        self.content.as_ref().filter(|content| content.tags.is_empty()).map(|content| &content.url)
    }

    /// Whether an existing link can be used instead.
    fn allows_reuse(&self) -> Result<bool, CreateError> {
        let Self {
            owner: _,
            domain: _,
            content,
            alias,
            alias_length,
            other_names,
            password,
            restored,
            reuse,
            any_title,
            confirms_each_name: _,
            idempotency: _,
            is_bulk: _,
        } = self;
        let fits = if *any_title { LinkContent::is_plain } else { LinkContent::has_only_target_and_tags };
        let has_name = alias.is_some() || alias_length.is_some() || !other_names.is_empty();
        let is_plain = content.as_ref().is_some_and(fits) && !has_name && password.is_none() && restored.is_none();
        match reuse {
            Some(true) if !is_plain && alias.is_none() => Err(CreateError::ReuseNotPlain),
            reuse => Ok(is_plain && reuse.unwrap_or(self.untagged_target().is_some())),
        }
    }
}

/// The link that a request created or reused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreatedLink {
    pub link: Arc<Link>,
    /// Whether the link is new. For a repeated request, whether it was new the first time.
    pub created: bool,
}

/// Creates links.
#[derive(Debug)]
pub struct CreateLinks {
    /// The source of link keys.
    pub keys: Arc<dyn KeySource>,
    /// Issues link keys for additional and imported aliases, from a range that generated codes never use.
    pub spare_keys: SpareKeys,
    /// Finds or creates the teams that imported links name as their owners.
    pub teams: TeamsByName,
    /// The store, for reading.
    pub store: Arc<dyn LinkStore>,
    /// Sends new links to the store.
    pub writes: Writers,
    /// Limits how much of the `writes` queue each owner can fill. Made by [`Self::shares`].
    pub shares: Shares,
    /// Gives existing links more names.
    pub edits: Arc<Edits>,
    /// The caches.
    pub tiers: Tiers,
    /// Finds existing links.
    pub resolve: Arc<ResolveLinks>,
    /// Converts keys to codes and back.
    pub codec: Arc<KeyCodec>,
    /// Where links may lead.
    pub targets: Arc<TargetPolicy>,
    pub domains: Arc<ShortDomains>,
    /// Whether rules can depend on the visitor's country.
    pub knows_countries: bool,
    /// Hashes passwords.
    pub passwords: Passwords,
    pub clock: Arc<dyn Clock>,
    pub retention: RetentionClock,
    /// The source of nonces.
    pub entropy: Arc<dyn Entropy>,
}

impl CreateLinks {
    /// Creates a link, or returns an existing one that can be used instead.
    async fn create_or_reuse(&self, request: CreateRequest) -> Result<CreatedLink, CreateError> {
        let reuse = request.allows_reuse()?;
        if let Some(length) = request.alias_length {
            return Box::pin(self.create_with_random_alias(length, request)).await;
        }
        if reuse && let Some(link) = self.reusable_in_memory(&request) {
            return Ok(CreatedLink { link, created: false });
        }
        // The rare cases are boxed, because a bulk request has a thousand of these futures at a time.
        let completed = match self.complete(&request, reuse).await {
            Ok(new) if !request.other_names.is_empty() => Box::pin(self.with_other_names(new, &request)).await,
            completed => completed,
        };
        let refused = match completed {
            Ok(new) if request.alias.is_some() => return Box::pin(self.insert_named(new, request)).await,
            Ok(new) => return self.insert(new, &request).await,
            Err(error @ CreateError::Target(TargetField::Url, TargetRefusal::LeadsBack(_)))
                if reuse && request.untagged_target().is_some() =>
            {
                return Box::pin(self.find_shortened(&request)).await?.ok_or(error);
            }
            Err(error) => error,
        };
        self.replay_or(&request, refused).await
    }

    /// A cached link that can be returned in place of a new one.
    fn reusable_in_memory(&self, request: &CreateRequest) -> Option<Arc<Link>> {
        // Requests with an idempotency key always go to the store, which saves the key together with the result.
        if request.idempotency.is_some() {
            return None;
        }
        let link = self.tiers.reusable(request.owner, request.domain, request.untagged_target()?)?;
        (!self.targets.blocks(&link)).then_some(link)
    }

    /// Returns the result of an earlier request with the same idempotency key, or else the error `refused`. The earlier
    /// request may have succeeded while the expiry was in the future, the domain was open, or keys were available.
    async fn replay_or(&self, request: &CreateRequest, refused: CreateError) -> Result<CreatedLink, CreateError> {
        match &request.idempotency {
            Some(idempotency) => self.find_replay(request.owner, idempotency).await?.ok_or(refused),
            None => Err(refused),
        }
    }

    /// Which of these idempotency keys the owner has used before. Empty if the store doesn't respond.
    pub(crate) async fn find_used(&self, owner: OwnerId, idempotency_keys: Vec<String>) -> HashSet<String> {
        let found = self.store.find_requests(owner, idempotency_keys).await.unwrap_or_default();
        found.into_iter().map(|request| request.idempotency.key).collect()
    }

    /// Finds the result of an earlier request with the same idempotency key.
    async fn find_replay(&self, owner: OwnerId, idempotency: &Idempotency) -> Result<Option<CreatedLink>, CreateError> {
        let found = self.store.find_requests(owner, vec![idempotency.key.clone()]).await?;
        let Some(earlier) = found.into_iter().next() else { return Ok(None) };
        if earlier.idempotency != *idempotency {
            return Err(CreateError::IdempotencyMismatch);
        }
        let link = self.store.find(earlier.link).await?;
        if link.as_ref().is_some_and(|link| link.owner != owner) {
            return Err(CreateError::HandedOver);
        }
        Ok(link.map(|link| CreatedLink { link: Arc::new(link), created: earlier.created }))
    }

    /// Checks new target URLs. `is_lenient`, for an admin's import, accepts blocked hosts, other shorteners and private
    /// addresses.
    pub(super) fn check_targets(
        &self,
        url: Option<&TargetUrl>,
        rules: &[Rule],
        expired_url: Option<&TargetUrl>,
        is_lenient: bool,
    ) -> Result<(), CreateError> {
        let check = |field, url| match self.targets.check(url) {
            Err(TargetRefusal::Blocked(_) | TargetRefusal::Shortener(_) | TargetRefusal::Private(_)) if is_lenient => {
                Ok(())
            }
            outcome => outcome.map_err(|refusal| CreateError::Target(field, refusal)),
        };
        url.map(|url| check(TargetField::Url, url)).transpose()?;
        expired_url.map(|url| check(TargetField::ExpiredUrl, url)).transpose()?;
        for (index, rule) in rules.iter().enumerate() {
            check(TargetField::Rule(index), &rule.url)?;
            let lacks_countries = !rule.countries.is_empty() && !self.knows_countries;
            if lacks_countries && !is_lenient {
                return Err(CreateError::NoCountries(index));
            }
        }
        Ok(())
    }

    fn now(&self) -> UnixMs {
        UnixMs::from_clock(self.clock.unix_ms())
    }

    async fn content_with_password(&self, request: &CreateRequest) -> Result<Option<LinkContent>, CreateError> {
        let mut content = request.content.clone();
        if let (Some(content), Some(password)) = (&mut content, &request.password) {
            let hash = Box::pin(self.passwords.hash(request.owner.into(), password.clone())).await?;
            content.options.update(|options| options.password_hash = Some(hash));
        }
        Ok(content)
    }

    /// Checks the request, and builds the link to store, with its link key.
    async fn complete(&self, request: &CreateRequest, reuse: bool) -> Result<NewLink, CreateError> {
        self.check_request(request)?;
        let now = self.now();
        let content = self.content_with_password(request).await?;
        let key_of_alias = request.alias.as_ref().and_then(|alias| self.codec.key(alias.as_str()));
        // An alias that looks like a generated code takes that code's link key, but only on the first domain: the same
        // alias can exist on several domains, and link keys are unique.
        let named_key = if request.domain.is_none() { key_of_alias } else { None };
        let restored = request.restored.clone().unwrap_or_default();
        let is_backdated_by_user = restored.created_at.is_some() && !restored.by_admin;
        let named_at = is_backdated_by_user.then_some(now);
        let (forms, parents) = self.claims(request.domain, request.alias.as_ref(), &restored);
        // If a restored link has an alias, its generated code can be replaced, because users only know the alias. If
        // the code is taken, another key is drawn.
        let restored_key = || self.codec.key(restored.drawn_code.as_ref()?.as_str());
        let key = match named_key.or_else(restored_key) {
            Some(key) => key,
            None if request.takes_spare_key() => self.spare_keys.next(),
            None => self.draw().await?,
        };
        let names = self.domains.names_on(request.domain);
        // `place` records which short domains exist. Read it last, so that it is current when the link is stored.
        let place = self.domains.place(request.domain).await?;
        Ok(NewLink {
            key,
            place,
            codes: request.domain.is_some().then(|| Box::new(Codes { own: self.code(key), key_of_alias, names })),
            nonce: request.alias.is_some().then(|| self.nonce()),
            forms,
            parents,
            pointers: Vec::new(),
            naming: Naming { named_at, ..Naming::default() }.into(),
            alias: if named_key.is_none() { request.alias.clone() } else { None },
            owner: request.owner,
            content,
            created_at: restored.created_at.unwrap_or(now).min(now),
            clicks: restored.clicks,
            requested_at: if request.idempotency.is_some() { self.retention.stamp() } else { now },
            reuse,
            idempotency: request.idempotency.clone(),
            is_existing: false,
        })
    }

    /// Sends the link to the store, with another key if its generated code is taken.
    async fn insert(&self, mut new: NewLink, request: &CreateRequest) -> Result<CreatedLink, CreateError> {
        let as_of = self.tiers.as_of();
        for tried in 0..TRIES {
            let outcome = self.writes.write(new.clone(), request.is_bulk).await.map_err(CreateError::Store)?;
            let (link, created, is_reusable) = match outcome {
                CreateOutcome::Created(link) => (link, true, new.reuse),
                CreateOutcome::Reused(link) => (link, false, true),
                CreateOutcome::Replayed { link, .. } if link.owner != new.owner => return Err(CreateError::HandedOver),
                // The link may have been edited since, so it isn't cached for reuse.
                CreateOutcome::Replayed { link, created } => (link, created, false),
                refused => {
                    Box::pin(self.replace_key(&mut new, &refused, tried, request.takes_spare_key())).await?;
                    continue;
                }
            };
            let link = Arc::new(link);
            // With several nodes, an existing link isn't cached: each repeat would write to Redis for nothing.
            let is_worth_caching = created || !self.tiers.has_other_nodes();
            if is_worth_caching && !request.is_bulk {
                self.tiers.remember(&link, as_of);
                self.remember_name(&link, as_of);
                let is_untagged = new.content.as_ref().is_some_and(|content| content.tags.is_empty());
                if is_reusable && is_untagged {
                    self.tiers.remember_reusable(&link);
                }
            }
            return Ok(CreatedLink { link, created });
        }
        Err(NO_FREE_KEY.into())
    }

    /// Caches the link's alias. On a further domain, a generated code is looked up like an alias.
    fn remember_name(&self, link: &Link, as_of: AsOf) {
        let domain = link.domain();
        if let Some(alias) = &link.alias {
            self.tiers.remember_alias(&alias.on(domain), link.key, as_of);
        } else if domain.is_some() {
            self.tiers.remember_alias(&self.code(link.key).on(domain), link.key, as_of);
        }
    }

    fn code(&self, key: Key) -> Alias {
        Alias::from_stored(self.codec.code(key).as_str().to_owned())
    }

    fn nonce(&self) -> i32 {
        let mut bytes = [0; 4];
        self.entropy.fill(&mut bytes);
        i32::from_be_bytes(bytes)
    }

    /// Takes the next link key whose generated code isn't a reserved word.
    async fn draw(&self) -> Result<Key, IdError> {
        loop {
            let key = self.keys.next_key().await?;
            if !is_reserved(self.codec.code(key).as_str()) {
                return Ok(key);
            }
        }
    }
}
