//! Creates, lists, rotates and revokes API keys, and finds the caller with a key.

pub mod of_teams;
pub mod tokens;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use super::keys_file::KeysFile;
use parking_lot::Mutex;
use quick_cache::sync::Cache;
use stint_model::access::identity::{Credential, Identity, Namespaces};
use stint_model::access::permit::{Administer, Permit};
use stint_model::access::person::{Person, PersonId};
use stint_model::access::ports::key_store::{KeyRecord, KeyStore, NewKey};
use stint_model::access::{ApiKey, ApiKeyHash, OwnerId, Scope, Scopes};
use stint_model::ports::clock::Clock;
use stint_model::ports::entropy::{Entropy, random_128};
use stint_model::ports::store_error::StoreError;
use stint_model::values::label::Title;
use stint_model::values::timestamp::UnixMs;
use subtle::ConstantTimeEq;
use tokio::sync::Semaphore;

use super::audit::AuditLog;
use super::known_people::KnownPeople;

/// How long a key is cached. For this time, a revoked key can still work on other nodes.
const CACHED_FOR: Duration = Duration::from_secs(1);
/// The maximum number of cached keys.
const MAX_CACHED: usize = 10_000;
/// How many revoked or expired keys are remembered, to name them in the log.
const MAX_ENDED: usize = 1_000;
/// The limit on concurrent database lookups of uncached API keys, because anybody can send made-up keys.
const UNKNOWN_LOOKUPS: usize = 2;
/// How often the use of a key is written to the database.
const USE_NOTED_EVERY: Duration = Duration::from_mins(1);

/// The properties of a new key.
#[derive(Clone, Debug)]
pub struct KeySettings {
    pub name: Title,
    pub owner_name: Title,
    pub scopes: Scopes,
    /// The ID namespaces that the key may use.
    pub namespaces: Namespaces,
    pub expires_at: Option<UnixMs>,
}

/// When the successor of a rotated key expires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NewEnd {
    /// When the old key would have, without any rotation.
    Same,
    Never,
    At(UnixMs),
}

/// Why a key wasn't rotated.
#[derive(Debug, thiserror::Error)]
pub enum RotateError {
    #[error("no API key has this number, or it is revoked")]
    NotFound,
    #[error("this key has expired, so give its successor a new end, or `never`")]
    Expired,
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// Why and since when a key no longer works.
#[derive(Clone, Copy, Debug)]
pub enum KeyEnd {
    Revoked(UnixMs),
    Expired(UnixMs),
}

/// The API keys that work without a database.
#[derive(Clone, Debug)]
pub struct ConfiguredKeys {
    /// The admin key, which has every scope.
    pub admin: Option<ApiKeyHash>,
    /// The keys in a file.
    pub file: Option<Arc<KeysFile>>,
}

/// Finds out who sends a request, by its API key or its session.
#[derive(Clone, Debug)]
pub struct IdentifyCallers {
    configured: ConfiguredKeys,
    admin: Arc<Identity>,
    keys: Option<Arc<ManageKeys>>,
    people: Option<Arc<KnownPeople>>,
}

/// The sender whom a valid credential identifies.
#[derive(Clone, Debug)]
pub struct Checked {
    pub identity: Arc<Identity>,
    /// `None` if the credential is an API key.
    pub person: Option<Arc<Person>>,
}

/// Manages the API keys in the database.
#[derive(Debug)]
pub struct ManageKeys {
    store: Arc<dyn KeyStore>,
    known: Cache<ApiKeyHash, (Arc<Identity>, Duration)>,
    /// The senders of keys that were refused because they are revoked or expired.
    ended: Cache<ApiKeyHash, Arc<Identity>>,
    unknown_lookups: Semaphore,
    /// The times of last use that aren't written to the database yet, by key ID.
    used: Mutex<HashMap<i64, UnixMs>>,
    audit: AuditLog,
    clock: Arc<dyn Clock>,
    entropy: Arc<dyn Entropy>,
}

impl IdentifyCallers {
    /// Besides the configured keys, those in `keys` and the sessions of `people` are valid, if the node has a database.
    pub fn new(configured: ConfiguredKeys, keys: Option<Arc<ManageKeys>>, people: Option<Arc<KnownPeople>>) -> Self {
        Self { configured, admin: Arc::new(Identity::admin()), keys, people }
    }

    /// Finds the sender of a credential. `None` if it is no longer valid, or has no rights in the team that it names.
    pub async fn check(&self, credential: &Credential) -> Result<Option<Checked>, StoreError> {
        match credential {
            Credential::Key { hash, team } => {
                let identity = match (self.identify(*hash).await?, team, &self.people) {
                    (Some(identity), Some(team), Some(people)) => {
                        people.team(team).await.and_then(|team| identity.switched_to(team)).map(Arc::new)
                    }
                    (identity, None, _) => identity,
                    _ => None,
                };
                Ok(identity.map(|identity| Checked { identity, person: None }))
            }
            Credential::Person { id, stamp, team } => {
                let Some(people) = &self.people else { return Ok(None) };
                self.check_is_current()?;
                let Some(person) = people.find(*id, *stamp, team.id).await? else { return Ok(None) };
                // Look up the team's current name, because the session has the name from when it began.
                let own = person.roles().find(|(own, _)| own.id == team.id).map(|(own, _)| own.clone());
                let team = if own.is_some() { own } else { people.team(team).await };
                let identity = team.and_then(|team| Identity::of_person(&person, &team));
                Ok(identity.map(|identity| Checked { identity: Arc::new(identity), person: Some(person) }))
            }
        }
    }

    /// Whether this API key works and has the scope `admin`. This doesn't count as a use of it.
    pub async fn is_operator(&self, hash: ApiKeyHash) -> Result<bool, StoreError> {
        if self.configured(hash).is_none() {
            self.check_is_current()?;
        }
        match (self.in_memory(hash), &self.keys) {
            (None, Some(keys)) => Ok(keys.working(hash).await?.is_some_and(|key| key.scopes.allow(Scope::Admin))),
            (found, _) => Ok(found.is_some_and(|identity| identity.is_operator())),
        }
    }

    /// Finds the sender of this API key. `None` if the key is unknown, expired or revoked.
    ///
    /// # Errors
    /// [`StoreError`] if the key isn't configured, and the store doesn't respond or may not know of its revocation.
    pub async fn identify(&self, hash: ApiKeyHash) -> Result<Option<Arc<Identity>>, StoreError> {
        if let Some(identity) = self.configured(hash) {
            return Ok(Some(identity));
        }
        self.check_is_current()?;
        self.identify_for_ids(hash).await
    }

    /// Like [`Self::identify`], but a server from before the last failover may confirm the key. This is only for issuing
    /// IDs and renewing leases, which must not depend on the primary.
    pub async fn identify_for_ids(&self, hash: ApiKeyHash) -> Result<Option<Arc<Identity>>, StoreError> {
        match (self.in_memory(hash), &self.keys) {
            (None, Some(keys)) => keys.find(hash).await,
            (found, _) => Ok(found),
        }
    }

    /// Like [`Self::identify_for_ids`], if that doesn't need the database.
    pub fn in_memory(&self, hash: ApiKeyHash) -> Option<Arc<Identity>> {
        self.configured(hash).or_else(|| self.keys.as_ref()?.cached(hash))
    }

    /// Whether the database has ever confirmed this credential to this node, as far as the caches remember. It may have
    /// been revoked since, so this must never authenticate anybody. It only tells a customer from a stranger while the
    /// database doesn't answer.
    pub fn has_seen(&self, credential: &Credential) -> bool {
        match credential {
            Credential::Key { hash, .. } => self.keys.as_ref().is_some_and(|keys| keys.known.contains_key(hash)),
            Credential::Person { id, stamp, .. } => {
                self.people.as_ref().is_some_and(|people| people.has_seen(*id, *stamp))
            }
        }
    }

    /// Who had this API key, after it was refused. `None` if it never worked, as far as this node knows.
    pub fn former_sender(&self, hash: ApiKeyHash) -> Option<Arc<Identity>> {
        let removed = self.configured.file.as_ref().and_then(|file| file.find_removed(hash));
        removed.or_else(|| self.keys.as_ref()?.ended.get(&hash))
    }

    /// See [`ManageKeys::revoke_admin_keys`].
    pub(crate) async fn revoke_admin_keys(&self, by: &Identity, maker: PersonId) -> Result<Vec<i64>, StoreError> {
        match &self.keys {
            Some(keys) => keys.revoke_admin_keys(by, maker).await,
            None => Ok(Vec::new()),
        }
    }

    fn configured(&self, hash: ApiKeyHash) -> Option<Arc<Identity>> {
        if self.configured.admin.is_some_and(|admin| admin.0.ct_eq(&hash.0).into()) {
            return Some(Arc::clone(&self.admin));
        }
        self.configured.file.as_ref()?.find(hash)
    }

    fn check_is_current(&self) -> Result<(), StoreError> {
        self.keys.as_ref().map_or(Ok(()), |keys| keys.store.check_is_current())
    }
}

impl ManageKeys {
    pub fn new(store: Arc<dyn KeyStore>, audit: AuditLog, clock: Arc<dyn Clock>, entropy: Arc<dyn Entropy>) -> Self {
        let unknown_lookups = Semaphore::new(UNKNOWN_LOOKUPS);
        Self {
            store,
            known: Cache::new(MAX_CACHED),
            ended: Cache::new(MAX_ENDED),
            unknown_lookups,
            used: Mutex::default(),
            audit,
            clock,
            entropy,
        }
    }

    fn cached(&self, hash: ApiKeyHash) -> Option<Arc<Identity>> {
        let (identity, until) = self.known.get(&hash)?;
        (self.clock.monotonic() < until).then_some(identity)
    }

    async fn find(&self, hash: ApiKeyHash) -> Result<Option<Arc<Identity>>, StoreError> {
        let _permit = if self.known.contains_key(&hash) { None } else { self.unknown_lookups.acquire().await.ok() };
        if let Some(identity) = self.cached(hash) {
            return Ok(Some(identity));
        }
        let now = self.clock.monotonic();
        let at = self.now();
        let record = self.working(hash).await?;
        if let Some(record) = &record
            && record.last_used_at.is_none_or(|last| last.plus(USE_NOTED_EVERY) <= at)
        {
            self.used.lock().insert(record.id, at);
        }
        let identity = record.map(|record| Arc::new(record.into()));
        match &identity {
            Some(identity) => self.known.insert(hash, (Arc::clone(identity), now + CACHED_FOR)),
            None => drop(self.known.remove(&hash)),
        }
        Ok(identity)
    }

    async fn working(&self, hash: ApiKeyHash) -> Result<Option<KeyRecord>, StoreError> {
        let at = self.now();
        match self.store.find_key(hash).await? {
            Some(record) if record.revoked_at.is_some() || record.expires_at.is_some_and(|expiry| expiry <= at) => {
                self.ended.insert(hash, Arc::new(record.into()));
                Ok(None)
            }
            found => Ok(found),
        }
    }

    /// Why this key no longer works. Whoever has the key may know that.
    pub async fn end_of(&self, hash: ApiKeyHash) -> Result<Option<KeyEnd>, StoreError> {
        let _permit = self.unknown_lookups.acquire().await;
        let Some(key) = self.store.find_key(hash).await? else { return Ok(None) };
        let expired = key.expires_at.filter(|expiry| *expiry <= self.now()).map(KeyEnd::Expired);
        Ok(key.revoked_at.map(KeyEnd::Revoked).or(expired))
    }

    /// Creates a key. Only its hash is stored, so it can't be shown again.
    pub async fn create(
        &self,
        by: &Permit<Administer>,
        settings: KeySettings,
    ) -> Result<(ApiKey, KeyRecord), StoreError> {
        self.create_as(by, None, settings).await
    }

    async fn create_as(
        &self,
        by: &Identity,
        owner: Option<OwnerId>,
        settings: KeySettings,
    ) -> Result<(ApiKey, KeyRecord), StoreError> {
        let scopes: Vec<_> = settings.scopes.iter().map(Scope::as_str).collect();
        let details =
            format!("`{}` for the owner `{}`, with {}", settings.name, settings.owner_name, scopes.join(", "));
        self.audit.record(by, "key.create", details, self.insert(by, owner, settings)).await
    }

    /// Creates a key with the same name and rights as the key `id`, which expires after `grace` at the latest.
    ///
    /// # Errors
    /// [`RotateError`]. The old key expires only if the new one exists.
    pub async fn rotate(
        &self,
        by: &Permit<Administer>,
        id: i64,
        grace: Duration,
        end: NewEnd,
    ) -> Result<(ApiKey, KeyRecord), RotateError> {
        let old = self.find_by_id(id).await?.filter(|key| key.revoked_at.is_none()).ok_or(RotateError::NotFound)?;
        if end == NewEnd::Same && old.expires_at.is_some_and(|expiry| expiry <= self.now()) {
            return Err(RotateError::Expired);
        }
        Ok(self.replace(by, old, self.now().plus(grace), end).await?)
    }

    async fn replace(
        &self,
        by: &Identity,
        old: KeyRecord,
        old_end: UnixMs,
        end: NewEnd,
    ) -> Result<(ApiKey, KeyRecord), StoreError> {
        let KeyRecord { id, name, owner, owner_name, scopes, namespaces, own_expires_at, .. } = old;
        let expires_at = match end {
            NewEnd::Same => own_expires_at,
            NewEnd::Never => None,
            NewEnd::At(end) => Some(end),
        };
        let details = format!("key {id} `{name}`");
        let rotating = async {
            let new =
                self.insert(by, Some(owner), KeySettings { name, owner_name, scopes, namespaces, expires_at }).await?;
            self.store.expire_key(id, old_end).await?;
            self.forget(id);
            Ok(new)
        };
        self.audit.record(by, "key.rotate", details, rotating).await
    }

    /// Writes to the database which keys were used. Requests don't wait for this.
    ///
    /// # Errors
    /// [`StoreError`]. The remaining keys are noted at their next use.
    pub(crate) async fn save_uses(&self) -> Result<(), StoreError> {
        let used = std::mem::take(&mut *self.used.lock());
        for (id, at) in used {
            self.store.note_key_use(id, at).await?;
        }
        Ok(())
    }

    /// Returns the keys above the number `after`, at most `limit`.
    pub async fn list(&self, _: &Permit<Administer>, after: i64, limit: usize) -> Result<Vec<KeyRecord>, StoreError> {
        self.store.list_keys(after, limit).await
    }

    /// Revokes a key. On this node, it stops working at once. `None` if there is no such key.
    pub async fn revoke(&self, by: &Permit<Administer>, id: i64) -> Result<Option<KeyRecord>, StoreError> {
        self.revoke_as(by, id).await
    }

    pub(crate) async fn revoke_as(&self, by: &Identity, id: i64) -> Result<Option<KeyRecord>, StoreError> {
        let Some(key) = self.find_by_id(id).await? else { return Ok(None) };
        let details = format!("key {id} `{}`", key.name);
        let record = self.audit.record(by, "key.revoke", details, self.store.revoke_key(id, self.now())).await?;
        self.forget(id);
        Ok(record)
    }

    /// Removes one key from the cache. The others must stay, because [`IdentifyCallers::has_seen`] relies on them.
    fn forget(&self, id: i64) {
        self.known.retain(|_, (identity, _)| identity.key_id != Some(id));
    }

    async fn find_by_id(&self, id: i64) -> Result<Option<KeyRecord>, StoreError> {
        Ok(self.store.list_keys(id.saturating_sub(1), 1).await?.pop().filter(|key| key.id == id))
    }

    async fn insert(
        &self,
        by: &Identity,
        owner: Option<OwnerId>,
        settings: KeySettings,
    ) -> Result<(ApiKey, KeyRecord), StoreError> {
        let KeySettings { name, owner_name, scopes, namespaces, expires_at } = settings;
        let key = ApiKey::from_random(random_128(&*self.entropy));
        let (hash, created_at) = (ApiKeyHash::of(key.expose()), self.now());
        let new =
            NewKey { name, owner_name, owner, maker: by.into(), scopes, namespaces, expires_at, hash, created_at };
        Ok((key, self.store.insert_key(new).await?))
    }

    fn now(&self) -> UnixMs {
        UnixMs::from_clock(self.clock.unix_ms())
    }
}
