//! The storage of API keys.

use async_trait::async_trait;

use crate::access::identity::{Identity, Namespaces};
use crate::access::person::{PersonId, Team};
use crate::access::{ApiKeyHash, OwnerId, Scopes};
use crate::ports::store_error::StoreError;
use crate::values::label::Title;
use crate::values::timestamp::UnixMs;

/// A stored API key, without the secret.
#[derive(Clone, Debug, PartialEq)]
pub struct KeyRecord {
    pub id: i64,
    /// The key's display name.
    pub name: Title,
    pub owner: OwnerId,
    pub owner_name: Title,
    pub scopes: Scopes,
    /// The ID namespaces that the key may use.
    pub namespaces: Namespaces,
    pub created_at: UnixMs,
    pub revoked_at: Option<UnixMs>,
    pub expires_at: Option<UnixMs>,
    /// The end that the key had before a rotation shortened `expires_at`.
    pub own_expires_at: Option<UnixMs>,
    /// When the key was last used, to the minute.
    pub last_used_at: Option<UnixMs>,
    /// The person who created the key. `None` if no person did, or if their account is gone.
    pub made_by: Option<PersonId>,
}

/// A new API key to store.
#[derive(Clone, Debug)]
pub struct NewKey {
    /// The key's display name.
    pub name: Title,
    /// The owner's name. If there is no such owner, a new one is created.
    pub owner_name: Title,
    /// The owner's ID, if known. It takes precedence over `owner_name`, which may have changed.
    pub owner: Option<OwnerId>,
    pub maker: Maker,
    pub scopes: Scopes,
    /// The ID namespaces that the key may use.
    pub namespaces: Namespaces,
    pub expires_at: Option<UnixMs>,
    pub hash: ApiKeyHash,
    pub created_at: UnixMs,
}

/// Who makes an API key, and so sees its secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Maker {
    Person(PersonId),
    /// The holder of the API key with this ID. The new key inherits that key's `made_by`.
    Key(i64),
    /// Somebody with the admin key, or a key from a file.
    Unknown,
}

impl From<&Identity> for Maker {
    fn from(sender: &Identity) -> Self {
        sender.person.map(Self::Person).or(sender.key_id.map(Self::Key)).unwrap_or(Self::Unknown)
    }
}

impl From<KeyRecord> for Identity {
    fn from(KeyRecord { id, name, owner, owner_name, scopes, namespaces, .. }: KeyRecord) -> Self {
        Self { key_id: Some(id), namespaces, ..Self::of_key(name, Team { id: owner, name: owner_name }, scopes) }
    }
}

/// Stores API keys.
#[async_trait]
pub trait KeyStore: Send + Sync + std::fmt::Debug + 'static {
    /// Checks that the store knows which keys and sessions have been revoked.
    ///
    /// # Errors
    /// [`StoreError::Unavailable`] if it reaches only servers that a failover has left behind.
    fn check_is_current(&self) -> Result<(), StoreError>;

    /// Finds the key with this hash, even if it is revoked.
    async fn find_key(&self, hash: ApiKeyHash) -> Result<Option<KeyRecord>, StoreError>;

    /// The hash of the key with this number, even if it is revoked.
    async fn key_hash(&self, id: i64) -> Result<Option<ApiKeyHash>, StoreError>;

    /// The numbers and hashes of the keys that work at this time and have one of `scopes`: the `limit` that were used
    /// or created last.
    async fn latest_keys(&self, scopes: Scopes, at: UnixMs, limit: usize)
    -> Result<Vec<(i64, ApiKeyHash)>, StoreError>;

    /// Stores a new key.
    async fn insert_key(&self, key: NewKey) -> Result<KeyRecord, StoreError>;

    /// Returns the keys above the number `after`, including revoked ones: at most `limit`, sorted by number.
    async fn list_keys(&self, after: i64, limit: usize) -> Result<Vec<KeyRecord>, StoreError>;

    /// The keys of an owner that work at this time: the newest `limit`.
    async fn working_keys(&self, owner: OwnerId, at: UnixMs, limit: usize) -> Result<Vec<KeyRecord>, StoreError>;

    /// The keys that a person has made for a team, or for all with `None`, and that work at this time: the newest
    /// `limit`.
    async fn keys_made_by(
        &self,
        person: PersonId,
        team: Option<OwnerId>,
        at: UnixMs,
        limit: usize,
    ) -> Result<Vec<KeyRecord>, StoreError>;

    /// Lets a key expire at this time, unless it expires earlier. Its `own_expires_at` stays.
    async fn expire_key(&self, id: i64, at: UnixMs) -> Result<(), StoreError>;

    /// Records that a key was used at this time.
    async fn note_key_use(&self, id: i64, at: UnixMs) -> Result<(), StoreError>;

    /// Revokes a key. `None` if there is no such key. Revoking it again changes nothing.
    async fn revoke_key(&self, id: i64, at: UnixMs) -> Result<Option<KeyRecord>, StoreError>;
}
