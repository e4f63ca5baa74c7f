//! The storage of links.

mod edit;
mod editor;

use std::time::Duration;

use async_trait::async_trait;
use stint_idgen::Key;

pub use self::edit::{Edit, EditRefusal, LinkChange, Rename};
pub use self::editor::{Editor, Expected, Records};
use crate::access::OwnerId;
use crate::links::alias::Alias;
use crate::links::link::{Link, LinkContent, Naming};
use crate::links::redirect::sparse::Sparse;
use crate::links::short_domain::on_domain::OnDomain;
use crate::links::short_domain::{NameSet, Place};
use crate::links::target_url::UrlHash;
use crate::ports::store_error::StoreError;
use crate::values::timestamp::UnixMs;

/// A new link to store.
#[derive(Clone, Debug)]
pub struct NewLink {
    /// The link key. On the first domain, an alias that has the form of a generated code is decoded to get the key.
    /// Otherwise, the key was issued for this link.
    pub key: Key,
    /// The alias. `None` if there is none, or if it is the code of `key` and so needn't be stored.
    pub alias: Option<Alias>,
    /// The hosts on which the link's name works. The store prefixes each name, and its normalized forms, with the
    /// domain's ID.
    pub place: Place,
    /// Lets the store detect collisions between codes and aliases. Only set on a further domain.
    pub codes: Option<Box<Codes>>,
    /// Normalized forms of the alias (caseless, look-alike), by which the store detects similar aliases.
    pub forms: Vec<AliasForm>,
    /// The alias's path prefixes, such as `shop` for `shop/login`. They must not belong to another owner.
    pub parents: Vec<Parent>,
    /// The link's former names. If this row only holds an additional name (a pointer): the link to which it leads.
    pub naming: Sparse<Naming>,
    /// One pointer (a row that leads to this link) for each former name, without duplicates. If a pointer can't be
    /// created, neither is the link.
    pub pointers: Vec<Self>,
    /// A random number for links with an alias. If it is unknown whether a commit succeeded, it shows whether the
    /// stored link comes from this request. Links with a generated code don't need it, because their key was issued
    /// only once.
    pub nonce: Option<i32>,
    pub owner: OwnerId,
    /// The content. It is `None` for a pointer (a row for an additional name), and if a deleted link is restored so
    /// that its name stays reserved.
    pub content: Option<LinkContent>,
    /// When the link was created. For restored links, this is in the past.
    pub created_at: UnixMs,
    /// The initial click total of a restored link. These clicks belong to no day, and count only if the link is
    /// created.
    pub clicks: u64,
    /// When the request to create it was made.
    pub requested_at: UnixMs,
    /// Whether the owner's existing link with the same target can be used instead. Only true if the request contains
    /// nothing but a URL and tags.
    pub reuse: bool,
    /// Recognises a repeated request.
    pub idempotency: Option<Idempotency>,
    /// Whether the link with this key exists already, so that the store only has to remember the request.
    pub is_existing: bool,
}

/// What the store checks so that an alias can't equal a generated code on a further domain. The first domain needs no
/// such check: there, an alias that looks like a code is stored under that code's link key.
#[derive(Clone, Debug)]
pub struct Codes {
    /// The code of the new link's key, which is stored as one of its names.
    pub own: Alias,
    /// If the alias is a valid code: that code's key. An older link of the first domain may have this key.
    pub key_of_alias: Option<Key>,
    /// The codes and aliases that work on the link's domain.
    pub names: NameSet,
}

/// A normalized form that similar aliases share, such as [`Alias::caseless_form`]. The store maps each form to the
/// first link that had it.
#[derive(Clone, Debug)]
pub struct AliasForm {
    pub name: Alias,
    /// Which other links may have an alias with the same normalized form.
    pub sharing: Sharing,
    /// Whether the normalized form is stored for the new link. Otherwise, it is only checked.
    pub is_stored: bool,
}

/// Which links may have similar aliases, such as `Sale` and `sale`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sharing {
    /// All links.
    Anybody,
    /// The links of one owner. Clients without a key count as different owners.
    Owner,
    /// Only one link, for all its names.
    Nobody,
}

/// How to look up a path prefix of a new alias: for `shop/login`, the link `shop` or a link with a similar name.
#[derive(Clone, Debug)]
pub enum Parent {
    /// The prefix has the form of a generated code, which decodes to this link key.
    Key(Key),
    /// The prefix is looked up as text: an alias, or its caseless or look-alike form.
    Name(Alias),
}

impl NewLink {
    /// Asks the store to remember that a request was answered with an existing link.
    pub fn existing(link: &Link, idempotency: Idempotency, requested_at: UnixMs) -> Self {
        Self {
            key: link.key,
            alias: None,
            place: link.place,
            codes: None,
            forms: Vec::new(),
            parents: Vec::new(),
            naming: Sparse::default(),
            pointers: Vec::new(),
            nonce: None,
            owner: link.owner,
            content: None,
            created_at: requested_at,
            clicks: 0,
            requested_at,
            reuse: false,
            idempotency: Some(idempotency),
            is_existing: true,
        }
    }

    /// The URL hash by which later requests can find and reuse the link, if it is reusable. A link with tags gets a
    /// hash even without `reuse`, because a later request may ask for reuse.
    pub fn reusable_hash(&self) -> Option<UrlHash> {
        let content = self.content.as_ref()?;
        let is_reusable = self.reuse || (!content.tags.is_empty() && self.nonce.is_none() && content.is_plain());
        is_reusable.then(|| content.url.hash(&content.tags).on(self.place.domain()))
    }

    /// The set of existing names with which this link's names can conflict.
    pub fn neighbours(&self) -> NameSet {
        self.codes.as_ref().map_or(NameSet::FIRST, |codes| codes.names)
    }

    /// The link, followed by its pointers: the rows for its additional names.
    pub fn with_pointers(&self) -> impl Iterator<Item = &Self> {
        std::iter::once(self).chain(&self.pointers)
    }

    /// The first version of the link, as it will be stored.
    pub fn link(&self) -> Link {
        let (alias, created_at, content) = (self.alias.clone(), self.created_at, self.content.clone());
        Link {
            key: self.key,
            alias,
            owner: self.owner,
            version: 1,
            created_at,
            content,
            naming: self.naming.clone(),
            place: self.place,
        }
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
    Created(Link),
    /// The owner already had a link with the same target.
    Reused(Link),
    /// The same request was made before, with this result.
    Replayed {
        /// The link in its current state.
        link: Link,
        /// Whether the earlier request created the link, instead of reusing an existing link.
        created: bool,
    },
    /// The same idempotency key was used before, for another request.
    IdempotencyMismatch,
    /// The key is taken. Either a custom alias has the generated code, or another link has the code that was requested
    /// as an alias.
    KeyTaken,
    AliasTaken,
    /// Another link has a similar alias.
    SimilarAliasTaken,
    /// The alias is a path below another owner's link.
    BelowOtherLink,
    /// The additional name with this index in [`NewLink::pointers`] can't be created, for this reason.
    Pointer(usize, Box<Self>),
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

/// The result of counting a visit of a link with a limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VisitOutcome {
    /// The visit was counted, and the visitor can be redirected.
    Counted,
    /// The link has no visits left.
    UsedUp,
    /// The link no longer has a limit, or was deleted. Read it again.
    NotLimited,
    /// Another transaction has locked the link. Nothing was counted, so try again.
    Locked,
}

/// The position after which a list continues. Lists are sorted with the newest link first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListPosition {
    /// When the last link of the previous page was created.
    pub created_at: UnixMs,
    /// The key of the previous page's last link.
    pub key: Key,
}

/// A request for one page of a list of links, newest first.
#[derive(Clone, Debug)]
pub struct ListQuery {
    /// The links' owner. `None` selects all links.
    pub owner: Option<OwnerId>,
    /// Only links with this tag. Requires an owner.
    pub tag: Option<String>,
    /// Only links on this domain.
    pub domain: OnDomain,
    /// Whether to include deleted links. The list is then sorted by key. Not possible for a single owner's links.
    pub deleted: bool,
    /// Only links after this position.
    pub after: Option<ListPosition>,
    /// The maximum number of links.
    pub limit: usize,
}

/// What a replica says about a row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReplicaAnswer<T> {
    /// The row is of this node's timeline.
    Found(T),
    /// The row may be of a commit that a failover has lost. This answer is only given while there is no primary.
    OfOtherTimeline(T),
    /// The replica lacks the row, which the primary may have all the same.
    Missing,
    /// There is no such replica, its queue is full, or it has failed or timed out.
    Unknown,
}

impl<T> ReplicaAnswer<T> {
    /// The row, of any timeline.
    pub fn row(self) -> Option<T> {
        if let Self::Found(row) | Self::OfOtherTimeline(row) = self { Some(row) } else { None }
    }

    /// After this answer of the near replicas, which ones are worth asking if the primary doesn't answer either.
    pub const fn last_resort(&self) -> Replicas {
        if matches!(self, Self::Unknown) { Replicas::All } else { Replicas::Distant }
    }
}

/// How long a read waits for one database server before it asks another. The health checks notice a server that hangs
/// only seconds later.
pub const NEXT_SERVER_AFTER: Duration = Duration::from_millis(500);

/// Which replicas may answer a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Replicas {
    /// Those that aren't much farther away than the primary. Lookups ask them before the primary.
    Near,
    /// The others. Lookups ask them only if the primary fails or is slow.
    Distant,
    All,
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

    /// Notes that each of these idempotency keys leads to a link, in place of what it led to before.
    async fn note_requests(&self, owner: OwnerId, links: Vec<(String, Key)>, now: UnixMs) -> Result<(), StoreError>;

    /// The link with this key, after the last acknowledged change. It can be deleted (a tombstone).
    async fn find(&self, key: Key) -> Result<Option<Link>, StoreError>;

    /// Reads the link from a replica, which can lag behind. The result may be an older version.
    async fn find_on_replica(&self, _key: Key, _among: Replicas) -> ReplicaAnswer<Link> {
        ReplicaAnswer::Unknown
    }

    /// Looks up the link key for an alias that can't be decoded like a generated code.
    async fn find_alias(&self, alias: &Alias) -> Result<Option<Key>, StoreError>;

    /// Looks up an alias on a replica. Within a timeline, an alias never changes its key.
    async fn find_alias_on_replica(&self, _alias: &Alias, _among: Replicas) -> ReplicaAnswer<Key> {
        ReplicaAnswer::Unknown
    }

    /// One page of a list. It ends early at [`PAGE_BYTES`](super::link_search::PAGE_BYTES).
    async fn list(&self, query: ListQuery) -> Result<Vec<Link>, StoreError>;

    /// Edits a link, writes its [`Records`] and creates the edit's pointers, in one transaction. Returns the link's
    /// new version.
    async fn edit_as(&self, by: Editor, key: Key, edit: Edit) -> Result<Result<Link, EditRefusal>, StoreError>;

    /// Counts visits of links with a limit, in one transaction. Returns one result for each, in the same order. It
    /// doesn't wait for a link that is locked.
    async fn count_visits(&self, keys: Vec<Key>) -> Result<Vec<VisitOutcome>, StoreError>;

    /// Counts visits of one link, and waits for its lock for about `patience`.
    async fn count_locked_visits(
        &self,
        key: Key,
        visits: usize,
        _patience: Duration,
    ) -> Result<Vec<VisitOutcome>, StoreError> {
        self.count_visits(vec![key; visits]).await
    }

    /// Deletes some of the idempotency keys that are older than `moment`. Returns how many; 0 means that none are left.
    async fn forget_idempotency_before(&self, moment: UnixMs) -> Result<u64, StoreError>;
}
