//! The storage of links.

use std::error::Error;
use std::sync::Arc;

use async_trait::async_trait;
use stint_idgen::{Key, Lane};

use crate::domain::access::OwnerId;
use crate::domain::alias::Alias;
use crate::domain::disabled::Disabled;
use crate::domain::label::{Tags, Title};
use crate::domain::link::{Link, LinkContent, Naming, VisitLimit};
use crate::domain::redirect::{RedirectOptions, Rule};
use crate::domain::sparse::Sparse;
use crate::domain::target_url::{TargetUrl, UrlHash};
use crate::domain::timestamp::UnixMs;

/// Why a store gave no result. It can be cloned, because the error of a batch goes to every request in it.
#[derive(Clone, Debug, thiserror::Error)]
pub enum StoreError {
    /// The store is unreachable, full or overloaded. In most cases nothing was written, but a commit that failed may
    /// have succeeded.
    #[error("the link store is not available: {operation}")]
    Unavailable {
        /// The operation that failed.
        operation: &'static str,
        /// The driver's error.
        #[source]
        source: Arc<dyn Error + Send + Sync>,
    },
    /// The store contains an invalid value.
    #[error("the link store contains an invalid value: {what}")]
    Corrupt {
        /// Which value.
        what: &'static str,
    },
}

impl StoreError {
    /// Whether the same call can succeed later.
    pub const fn retryable(&self) -> bool {
        matches!(self, Self::Unavailable { .. })
    }
}

/// A new link to store.
#[derive(Clone, Debug)]
pub struct NewLink {
    /// Its key. If the alias is a valid code, this is the alias's key. Otherwise it was issued for this link.
    pub key: Key,
    /// The alias, if it isn't a valid code.
    pub alias: Option<Alias>,
    /// The forms that its alias shares with similar ones.
    pub forms: Vec<AliasForm>,
    /// Its former names, or the link to which it points.
    pub naming: Sparse<Naming>,
    /// A random number for links with an alias. If it is unknown whether a commit succeeded, it shows whether the
    /// stored link comes from this request. Links with a generated code don't need it, because their key was issued
    /// only once.
    pub nonce: Option<i32>,
    /// The owner.
    pub owner: OwnerId,
    /// The target. It is `None` for a pointer, and if a deleted link is restored so that its name stays reserved.
    pub url: Option<TargetUrl>,
    /// When the link was created. For restored links, this is in the past.
    pub created_at: UnixMs,
    /// When the request to create it was made.
    pub requested_at: UnixMs,
    /// From this time on, the link doesn't redirect any more.
    pub expires_at: Option<UnixMs>,
    /// The maximum number of visits.
    pub max_visits: Option<i64>,
    /// The number of visits so far, for links with a limit. It is 0 except for restored links.
    pub visits: i64,
    /// Its title.
    pub title: Option<Title>,
    /// Its tags.
    pub tags: Tags,
    /// Why visitors can't follow it. `None` if they can.
    pub disabled: Option<Disabled>,
    /// How it treats different visitors.
    pub options: Sparse<RedirectOptions>,
    /// Whether the owner's existing link with the same target can be used instead. Only true if the request contains
    /// nothing but a URL and tags.
    pub reuse: bool,
    /// Recognises a repeated request.
    pub idempotency: Option<Idempotency>,
}

/// A form that similar aliases share, such as [`Alias::caseless_form`]. It leads to the first link that had it.
#[derive(Clone, Debug)]
pub struct AliasForm {
    /// The form.
    pub name: Alias,
    /// Whether the new link is refused if another one has this form.
    pub must_be_free: bool,
}

impl NewLink {
    /// The hash under which the link can be reused, if it can. A link with tags has one even without `reuse`, because a
    /// later request may ask for it.
    pub fn reusable_hash(&self) -> Option<UrlHash> {
        let is_plain = || self.nonce.is_none() && self.link().content.is_some_and(|content| content.is_plain());
        self.url
            .as_ref()
            .filter(|_| self.reuse || (!self.tags.is_empty() && is_plain()))
            .map(|url| url.hash(&self.tags))
    }

    /// The alias and its forms: everything that the link wants in the table of aliases.
    pub fn names(&self) -> impl Iterator<Item = &Alias> {
        self.alias.iter().chain(self.forms.iter().map(|form| &form.name))
    }

    /// The link that is created from this.
    pub fn link(&self) -> Link {
        let content = self.url.clone().map(|url| LinkContent {
            url,
            expires_at: self.expires_at,
            limit: self.max_visits.map(|max| VisitLimit { max, visits: self.visits }),
            title: self.title.clone(),
            tags: self.tags.clone(),
            disabled: self.disabled.clone(),
            options: self.options.clone(),
        });
        let (alias, created_at) = (self.alias.clone(), self.created_at);
        Link { key: self.key, alias, owner: self.owner, version: 1, created_at, content, naming: self.naming.clone() }
    }
}

/// The `Idempotency-Key` of a request, and a hash of the request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Idempotency {
    /// The key: 1 to 255 printable ASCII characters. It is valid for 24 hours, and separate for each owner.
    pub key: String,
    /// The SHA-256 of the request's content.
    pub request_hash: [u8; 32],
}

/// The result for one link of a batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CreateOutcome {
    /// The link was created.
    Created(Link),
    /// The owner already had a link with the same target.
    Reused(Link),
    /// The same request was made before, with this result.
    Replayed {
        /// The link in its current state.
        link: Link,
        /// Whether that request created the link. Otherwise, it reused one.
        created: bool,
    },
    /// The same idempotency key was used before, for another request.
    IdempotencyMismatch,
    /// The key is taken. Either a custom alias has the generated code, or another link has the code that was requested
    /// as an alias.
    KeyTaken,
    /// The alias is taken.
    AliasTaken,
    /// Another link has a similar alias.
    SimilarAliasTaken,
}

/// An earlier request with an idempotency key, and its result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EarlierRequest {
    /// The idempotency key and the hash of the request.
    pub idempotency: Idempotency,
    /// The key of the link that the request created or reused.
    pub link: Key,
    /// Whether the request created the link. Otherwise, it reused one.
    pub created: bool,
}

/// What can be done with an existing link.
#[derive(Clone, Debug)]
pub enum Edit {
    /// Changes a live link.
    Change(LinkChange),
    /// Erases the content of a live link, and leaves its tombstone. It can also make an earlier deletion final.
    Delete {
        /// Until when the owner can reclaim it. This is ignored if the link is disabled for legal reasons.
        reclaim_until: Option<UnixMs>,
    },
    /// Gives a deleted link new content, if it can still be reclaimed.
    Reclaim {
        /// The new content.
        content: LinkContent,
        /// Which of its names it gets.
        rename: Rename,
        /// The current time.
        now: UnixMs,
    },
}

/// Makes another name the one that is shown. The name must already lead to the link.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rename {
    /// The new name.
    pub to: Alias,
    /// The code of the link's key, which is its name while it has no alias.
    pub code: Alias,
}

/// A change of a link. Fields with an outer `None` stay as they are.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LinkChange {
    /// The new target.
    pub url: Option<TargetUrl>,
    /// The new expiry. An inner `None` removes it.
    pub expires_at: Option<Option<UnixMs>>,
    /// The new limit. An inner `None` removes it. If there was a limit before, its count of visits continues.
    pub max_visits: Option<Option<i64>>,
    /// The new title. An inner `None` removes it.
    pub title: Option<Option<Title>>,
    /// The new tags, which replace all old ones.
    pub tags: Option<Tags>,
    /// Why to disable the link. An inner `None` enables it.
    pub disabled: Option<Option<Disabled>>,
    /// The new start. An inner `None` removes it.
    pub valid_from: Option<Option<UnixMs>>,
    /// The hash of the new password. An inner `None` removes it.
    pub password_hash: Option<Option<String>>,
    /// Whether to pass on the query.
    pub forward_query: Option<bool>,
    /// Whether to pass on a longer path.
    pub forward_path: Option<bool>,
    /// The new rules, which replace all old ones.
    pub rules: Option<Vec<Rule>>,
    /// The new name.
    pub rename: Option<Rename>,
    /// Whether an admin makes the change.
    pub by_admin: bool,
}

impl Edit {
    /// The next version of the link. `None` if the edit doesn't apply to it.
    pub fn apply(self, before: &Link) -> Option<Link> {
        let mut link = Link { version: before.version + 1, ..before.clone() };
        match self {
            Self::Change(mut change) => {
                if let Some(rename) = change.rename.take() {
                    rename.apply(&mut link);
                }
                change.apply(link.content.as_mut()?);
            }
            Self::Delete { reclaim_until: None } if link.naming.reclaim_until.is_some() => {
                link.naming.update(|naming| naming.reclaim_until = None);
            }
            Self::Delete { reclaim_until } => {
                let is_blocked = link.content.take()?.disabled.as_ref().is_some_and(Disabled::is_legal);
                link.naming.update(|naming| naming.reclaim_until = reclaim_until.filter(|_| !is_blocked));
            }
            Self::Reclaim { content, rename, now } => {
                link.naming.reclaim_until.filter(|until| now < *until)?;
                link.naming.update(|naming| naming.reclaim_until = None);
                link.content = Some(content);
                rename.apply(&mut link);
            }
        }
        Some(link)
    }
}

impl Rename {
    fn apply(self, link: &mut Link) {
        let former = link.alias.take().unwrap_or_else(|| self.code.clone());
        link.naming.update(|naming| {
            naming.former_codes.push(former);
            naming.former_codes.retain(|name| *name != self.to);
        });
        link.alias = (self.to != self.code).then_some(self.to);
    }
}

impl LinkChange {
    /// Whether the change disables a link for legal reasons, or enables it again. Only an admin can do that.
    pub fn needs_admin(&self, content: &LinkContent) -> bool {
        self.disabled.as_ref().is_some_and(|new| new.iter().chain(&content.disabled).any(Disabled::is_legal))
    }

    /// Applies the change to a link's content. The link stays disabled if that isn't allowed to change, because an
    /// admin may have disabled it after the change was checked.
    pub fn apply(self, content: &mut LinkContent) {
        let may_enable = self.by_admin || !self.needs_admin(content);
        set(&mut content.disabled, self.disabled.filter(|_| may_enable));
        set(&mut content.url, self.url);
        set(&mut content.expires_at, self.expires_at);
        let visits = content.limit.map_or(0, |limit| limit.visits);
        set(&mut content.limit, self.max_visits.map(|limit| limit.map(|max| VisitLimit { max, visits })));
        set(&mut content.title, self.title);
        set(&mut content.tags, self.tags);
        content.options.update(|options| {
            set(&mut options.valid_from, self.valid_from);
            set(&mut options.password_hash, self.password_hash);
            set(&mut options.forward_query, self.forward_query);
            set(&mut options.forward_path, self.forward_path);
            set(&mut options.rules, self.rules);
        });
    }
}

fn set<T>(field: &mut T, new: Option<T>) {
    if let Some(new) = new {
        *field = new;
    }
}

/// The result of counting a visit of a link with a limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VisitOutcome {
    /// The visit was counted, and the visitor can be redirected.
    Counted,
    /// The link has no visits left.
    UsedUp,
    /// The link no longer has a limit, or was deleted. Read it again.
    NotLimited,
}

/// The position after which a list continues. Lists are sorted with the newest link first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListPosition {
    /// When the last link of the previous page was created.
    pub created_at: UnixMs,
    /// The key of that link.
    pub key: Key,
}

/// A request for one page of a list of links, newest first.
#[derive(Clone, Debug)]
pub struct ListQuery {
    /// The links' owner. `None` selects all links.
    pub owner: Option<OwnerId>,
    /// Only links with this tag. Requires an owner.
    pub tag: Option<String>,
    /// Whether to include deleted links. The list is then sorted by key. Not possible for a single owner's links.
    pub deleted: bool,
    /// Only links after this position.
    pub after: Option<ListPosition>,
    /// The maximum number of links.
    pub limit: usize,
}

/// Stores links. All changes are durable when the method returns.
#[async_trait]
pub trait LinkStore: Send + Sync + std::fmt::Debug + 'static {
    /// Creates links in one transaction. Returns one result for each, in the same order.
    ///
    /// If links of the batch conflict with each other, the first one wins.
    async fn create(&self, links: Vec<NewLink>) -> Result<Vec<CreateOutcome>, StoreError>;

    /// The owner's earlier requests with these idempotency keys.
    async fn find_requests(
        &self,
        owner: OwnerId,
        idempotency_keys: Vec<String>,
    ) -> Result<Vec<EarlierRequest>, StoreError>;

    /// The link with this key, after the last acknowledged change. It can be deleted (a tombstone).
    async fn find(&self, key: Key) -> Result<Option<Link>, StoreError>;

    /// Reads the link from a replica, which can lag behind. The result may be an older version. `None` doesn't mean
    /// that the link doesn't exist.
    async fn find_on_replica(&self, key: Key) -> Result<Option<Link>, StoreError> {
        self.find(key).await
    }

    /// The key of an alias that isn't a valid code.
    async fn find_alias(&self, alias: &Alias) -> Result<Option<Key>, StoreError>;

    /// Whether a replica answers that it has no link with this name. `key` is set if the name is a valid code.
    async fn replica_lacks(&self, _name: &Alias, _key: Option<Key>) -> bool {
        false
    }

    /// One page of a list.
    async fn list(&self, query: ListQuery) -> Result<Vec<Link>, StoreError>;

    /// Edits a link, and returns its new version. `None` if there is no such link, or if the edit doesn't apply to it.
    async fn edit(&self, key: Key, edit: Edit) -> Result<Option<Link>, StoreError>;

    /// Counts visits of links with a limit, in one transaction. Returns one result for each, in the same order.
    async fn count_visits(&self, keys: Vec<Key>) -> Result<Vec<VisitOutcome>, StoreError>;

    /// Deletes some of the idempotency keys that are older than `moment`. Returns how many; 0 means that none are left.
    async fn forget_idempotency_before(&self, moment: UnixMs) -> Result<u64, StoreError>;
}

/// The source of a lane, and how many of its keys may have been issued, as recorded in the database.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LaneMark {
    /// The identity of the source, such as the ID of the allocators' group.
    pub source: String,
    /// One past the highest counter that may have been issued.
    pub mark: u64,
}

/// Stores the records that prevent a database from being used with the wrong source of IDs or the wrong code key.
#[async_trait]
pub trait FenceStore: Send + Sync + std::fmt::Debug + 'static {
    /// Records `fingerprint` as that of the database's code key, unless there already is one. Returns the recorded one.
    async fn claim_code_key(&self, fingerprint: &str) -> Result<String, StoreError>;

    /// The lane's source and mark, if the lane has a source.
    async fn find_lane(&self, lane: Lane) -> Result<Option<LaneMark>, StoreError>;

    /// Records `source` as the lane's source, unless there already is one. Returns the recorded source and its mark.
    async fn claim_lane(&self, lane: Lane, source: &str) -> Result<LaneMark, StoreError>;

    /// Replaces the lane's source and keeps its mark. This is for repairs with `--repair-ids`.
    async fn replace_lane_source(&self, lane: Lane, source: &str) -> Result<(), StoreError>;

    /// Raises the lane's mark. This must happen before any key below it is issued. Returns false if the lane has
    /// another source.
    async fn raise_mark(&self, lane: Lane, source: &str, mark: u64) -> Result<bool, StoreError>;
}
