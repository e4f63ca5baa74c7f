//! Reads the history of links and the bin. Edits write them, in [`super::link_store::LinkStore::edit_as`].

use async_trait::async_trait;
use stint_idgen::Key;

use super::link_store::{ListPosition, Records};
use crate::access::OwnerId;
use crate::links::alias::Alias;
use crate::links::bin::Binned;
use crate::links::history::Actor;
use crate::ports::store_error::StoreError;
use crate::values::timestamp::UnixMs;

/// A request for one page of the bin, most recently deleted first.
#[derive(Clone, Copy, Debug)]
pub struct BinQuery {
    /// The links' owner. `None` selects all links.
    pub owner: Option<OwnerId>,
    /// Whether anonymous links count as the owner's too.
    pub with_anonymous: bool,
    /// Only links after this position. Here, its `created_at` holds the time of deletion.
    pub after: Option<ListPosition>,
    /// The current time. Links whose time in the bin is over are left out.
    pub now: UnixMs,
    /// The maximum number of links.
    pub limit: usize,
}

/// A page of the bin.
#[derive(Clone, Debug)]
pub struct BinPage<T> {
    /// The links or their keys, each with what the bin keeps.
    pub links: Vec<(T, Binned)>,
    /// The position from which to continue. `None` at the end.
    pub next: Option<ListPosition>,
}

/// Stores the history of links and the bin.
#[async_trait]
pub trait RecordStore: Send + Sync + std::fmt::Debug + 'static {
    /// A link's history and bin entry. They are empty if there are none.
    async fn find_records(&self, key: Key) -> Result<Records, StoreError>;

    /// Records who created a link, unless it was changed since.
    async fn note_creator(&self, key: Key, creator: Actor) -> Result<(), StoreError>;

    /// One page of the bin. It ends early at [`PAGE_BYTES`](super::link_search::PAGE_BYTES).
    async fn list_bin(&self, query: BinQuery) -> Result<BinPage<Key>, StoreError>;

    /// Erases some of the links whose time in the bin is over, with their history. Returns whether there were any.
    async fn erase_expired(&self, now: UnixMs) -> Result<bool, StoreError>;

    /// Up to `limit` link keys for the names below `name`, such as `team/wiki` below `team`. Additional names and
    /// normalized forms of aliases count too.
    async fn keys_below(&self, name: &Alias, limit: usize) -> Result<Vec<Key>, StoreError>;
}
