//! Creates links: checks the request, draws a key, and sends the link to the store, together with all others that wait.
//! The store also decides whether an existing link is returned instead.

mod admission;
mod authors;
mod names;
mod pointers;
mod random_alias;
mod restoring;

use std::collections::HashSet;
use std::sync::Arc;

use stint_idgen::{Key, KeyCodec};
use stint_model::domain::access::OwnerId;
use stint_model::domain::alias::{Alias, is_reserved};
use stint_model::domain::alias_length::AliasLength;
use stint_model::domain::label::Title;
use stint_model::domain::link::{Link, LinkContent, Naming};
use stint_model::domain::redirect::Rule;
use stint_model::domain::short_domain::DomainId;
use stint_model::domain::target_url::TargetUrl;
use stint_model::domain::timestamp::UnixMs;
use stint_model::ports::clock::Clock;
use stint_model::ports::entropy::Entropy;
use stint_model::ports::id_source::{IdError, KeySource};
use stint_model::ports::link_store::{Codes, CreateOutcome, Idempotency, LinkStore, NewLink, StoreError};
use stint_model::ports::retention_clock::RetentionClock;
use stint_tasks::batch::{BatchError, Batcher};
use stint_tasks::shares::{Busy, Shares};

pub use self::authors::Author;
pub use self::restoring::{SpareKeys, TeamsByName};
use super::edits::Edits;
use super::passwords::{Password, Passwords};
use super::resolve::ResolveLinks;
use super::short_domains::{DomainError, ShortDomains};
use super::targets::{TargetPolicy, TargetRefusal};
use super::tiers::Tiers;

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
        let (alias, restored) = (Some(name), Some(restored));
        Self {
            owner,
            domain,
            content: None,
            alias,
            alias_length: None,
            other_names: Vec::new(),
            password: None,
            restored,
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

/// Why no link was created.
#[derive(Debug, thiserror::Error)]
pub enum CreateError {
    #[error("the alias `{0}` is taken")]
    AliasTaken(Alias),
    #[error("nearly all names with {} characters are taken; choose a greater length", .0.get())]
    AliasLengthUsedUp(AliasLength),
    /// The request sets this field on an anonymous link.
    #[error("an anonymous link can't have `{0}`; create a link with an API key")]
    NeedsTeam(&'static str),
    /// The owner's link with this alias is in the bin.
    #[error("`{0}` is the name of a link in your team's bin")]
    InBin(Alias),
    /// The request would change where these names of an existing link lead, and doesn't list them.
    #[error("`{name}` belongs to a link that also has {unlisted}, whose visitors would get the new target too")]
    UnlistedNames { name: Alias, unlisted: String },
    /// Another link has a name that can be mistaken for this alias.
    #[error("another link has a name that looks like `{0}`")]
    SimilarAlias(Alias),
    /// The part before a slash is the name of another owner's link.
    #[error("`{0}` is a path below another link")]
    BelowOtherLink(Alias),
    #[error("a link can have at most {0} other or former names")]
    TooManyNames(usize),
    /// One of the link's other names is refused, for this reason.
    #[error(transparent)]
    OtherName(Box<Self>),
    /// A target isn't allowed. The index identifies the rule; `None` means the link's main target.
    #[error("a target is not allowed")]
    Target(Option<usize>, #[source] TargetRefusal),
    /// The rule with this index needs the visitor's country, which this node can't find.
    #[error("this service doesn't know the countries of visitors")]
    NoCountries(usize),
    /// The link would expire before it begins to redirect.
    #[error("the link would never work")]
    EmptyPeriod,
    /// The short domain refuses the link or its name.
    #[error(transparent)]
    Domain(#[from] DomainError),
    /// Too many requests wait to be stored, or for the hash of a password.
    #[error(transparent)]
    Busy(#[from] Busy),
    #[error("the expiry {0} has passed")]
    ExpiryPassed(UnixMs),
    /// The request allows reuse, but has settings that an existing link doesn't have.
    #[error("a link can be reused only if the request contains nothing but a URL and tags")]
    ReuseNotPlain,
    #[error("the idempotency key was used for another request")]
    IdempotencyMismatch,
    /// The link that the request is about got another owner.
    #[error("the link was handed to another owner")]
    HandedOver,
    /// An earlier request with the same idempotency key created the link.
    #[error("the link that this request created was deleted since")]
    DeletedSince,
    /// The link to rename doesn't have the expected version.
    #[error("the link was changed in the meantime")]
    Stale,
    #[error("no link key is available")]
    Ids(#[from] IdError),
    #[error("the link could not be stored")]
    Store(#[source] BatchError),
}

impl CreateError {
    /// Checks that a link with this start and expiry works at some time.
    pub(super) fn check_period(start: Option<UnixMs>, expiry: Option<UnixMs>) -> Result<(), Self> {
        if start.zip(expiry).is_some_and(|(start, expiry)| expiry <= start) { Err(Self::EmptyPeriod) } else { Ok(()) }
    }
}

impl From<StoreError> for CreateError {
    fn from(error: StoreError) -> Self {
        Self::Store(BatchError::Store(error))
    }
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
    pub writes: Batcher<NewLink, CreateOutcome>,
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
        // Requests with an idempotency key always go to the store, which saves the key together with the result.
        if reuse
            && request.idempotency.is_none()
            && let Some(link) =
                request.untagged_target().and_then(|url| self.tiers.reusable(request.owner, request.domain, url))
            && !self.targets.blocks(&link)
        {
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
            Err(error @ CreateError::Target(None, TargetRefusal::LeadsBack(_)))
                if reuse && request.untagged_target().is_some() =>
            {
                return Box::pin(self.find_shortened(&request)).await?.ok_or(error);
            }
            Err(error) => error,
        };
        self.replay_or(&request, refused).await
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
        is_lenient: bool,
    ) -> Result<(), CreateError> {
        let check = |rule, url| match self.targets.check(url) {
            Err(TargetRefusal::Blocked(_) | TargetRefusal::Shortener(_) | TargetRefusal::Private(_)) if is_lenient => {
                Ok(())
            }
            outcome => outcome.map_err(|refusal| CreateError::Target(rule, refusal)),
        };
        url.map_or(Ok(()), |url| check(None, url))?;
        for (index, rule) in rules.iter().enumerate() {
            check(Some(index), &rule.url)?;
            if !(rule.countries.is_empty() || self.knows_countries || is_lenient) {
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
        let named_key = key_of_alias.filter(|_| request.domain.is_none());
        let restored = request.restored.clone().unwrap_or_default();
        let named_at = restored.created_at.filter(|_| !restored.by_admin).map(|_| now);
        let (forms, parents) = self.claims(request.domain, request.alias.as_ref(), &restored);
        // If a restored link has an alias, its generated code can be replaced, because users only know the alias. If
        // the code is taken, another key is drawn.
        let key = match named_key.or_else(|| self.codec.key(restored.drawn_code.as_ref()?.as_str())) {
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
            codes: request.domain.map(|_| Box::new(Codes { own: self.code(key), key_of_alias, names })),
            nonce: request.alias.as_ref().map(|_| self.nonce()),
            forms,
            parents,
            pointers: Vec::new(),
            naming: Naming { named_at, ..Naming::default() }.into(),
            alias: request.alias.clone().filter(|_| named_key.is_none()),
            owner: request.owner,
            content,
            created_at: restored.created_at.unwrap_or(now).min(now),
            clicks: restored.clicks,
            requested_at: if request.idempotency.is_some() { self.retention.stamp() } else { now },
            reuse,
            idempotency: request.idempotency.clone(),
        })
    }

    /// Sends the link to the store, with another key if its generated code is taken.
    async fn insert(&self, mut new: NewLink, request: &CreateRequest) -> Result<CreatedLink, CreateError> {
        let as_of = self.tiers.position();
        for tried in 0..TRIES {
            let outcome = self.writes.submit(new.clone()).await.map_err(CreateError::Store)?;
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
            if !request.is_bulk && (created || !self.tiers.has_other_nodes()) {
                self.tiers.remember(&link, as_of);
                let code = link.domain().filter(|_| link.alias.is_none()).map(|_| self.code(link.key));
                if let Some(name) = link.alias.as_ref().or(code.as_ref()) {
                    self.tiers.remember_alias(&name.on(link.domain()), link.key, as_of);
                }
                if is_reusable && new.content.as_ref().is_some_and(|content| content.tags.is_empty()) {
                    self.tiers.remember_reusable(&link);
                }
            }
            return Ok(CreatedLink { link, created });
        }
        Err(NO_FREE_KEY.into())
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
