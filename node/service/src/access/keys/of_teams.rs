//! The API keys of a team, as its admins manage them.
//!
//! **Invariant: a team admin never gets a key that can do more than they can.** They see, create, rotate and revoke only
//! keys of their own team whose scopes are all for links.

use std::time::Duration;

use stint_model::access::identity::{Identity, Namespaces};
use stint_model::access::permit::{ManageTeam, Permit};
use stint_model::access::person::PersonId;
use stint_model::access::ports::key_store::KeyRecord;
use stint_model::access::{ApiKey, Scope, Scopes};
use stint_model::ports::store_error::StoreError;
use stint_model::values::label::Title;
use stint_model::values::timestamp::UnixMs;

use super::{KeySettings, ManageKeys, NewEnd};

/// A team with this many working keys can't make more. It is also the most that are listed.
pub(crate) const MAX_TEAM_KEYS: usize = 200;
/// A limit for lists of keys that leaves none out.
pub(crate) const ALL_KEYS: usize = i32::MAX as usize;
/// How long a key works after it was rotated.
const GRACE: Duration = Duration::from_hours(24);

/// Why a key of a team wasn't made or changed.
#[derive(Debug, thiserror::Error)]
pub enum TeamKeyError {
    /// The team has no such key that works, or the sender may not manage it.
    #[error("this team has no such API key; it may have been revoked, or have expired")]
    NotFound,
    /// The sender may not give these scopes.
    #[error("only an operator can make a key for IDs or for everything")]
    Scopes,
    #[error("a team can have {MAX_TEAM_KEYS} working keys; revoke some first")]
    TooMany,
    /// The key's [`version`] has changed since the sender loaded the page.
    #[error("this key was rotated since you opened this page; its successor is in the list of API keys")]
    Stale,
    /// The store didn't respond.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// Whether the sender may manage a key of their team with these scopes.
pub fn may_give(by: &Identity, scopes: Scopes) -> bool {
    by.is_operator() || are_for_links(scopes)
}

pub(crate) fn are_for_links(scopes: Scopes) -> bool {
    scopes.iter().all(|scope| matches!(scope, Scope::LinksRead | Scope::LinksWrite | Scope::LinksShorten))
}

/// A version that forms send back, to detect a concurrent rotation. It is the key's expiry, which a rotation always
/// changes.
pub fn version(key: &KeyRecord) -> i64 {
    key.expires_at.map_or(0, UnixMs::get)
}

impl ManageKeys {
    /// The working keys of the sender's team that the sender may manage, newest first.
    pub async fn of_team(&self, by: &Permit<ManageTeam>) -> Result<Vec<KeyRecord>, StoreError> {
        let mut keys = self.store.working_keys(by.caller.owner, self.now(), MAX_TEAM_KEYS).await?;
        keys.retain(|key| may_give(by, key.scopes));
        Ok(keys)
    }

    /// The newest working keys that a person has made, and that the sender may manage. Operators get the keys of all
    /// teams.
    pub(crate) async fn made_by(
        &self,
        by: &Permit<ManageTeam>,
        person: PersonId,
        limit: usize,
    ) -> Result<Vec<KeyRecord>, StoreError> {
        let mut keys = self.store.keys_made_by(person, by.only_team(), self.now(), limit).await?;
        keys.retain(|key| may_give(by, key.scopes));
        Ok(keys)
    }

    /// Revokes the keys with the scope `admin` that a person has made, in all teams. Returns their numbers.
    pub(crate) async fn revoke_admin_keys(&self, by: &Identity, maker: PersonId) -> Result<Vec<i64>, StoreError> {
        let mut keys = self.store.keys_made_by(maker, None, self.now(), ALL_KEYS).await?;
        keys.retain(|key| key.scopes.allow(Scope::Admin));
        for key in &keys {
            self.revoke_as(by, key.id).await?;
        }
        Ok(keys.iter().map(|key| key.id).collect())
    }

    /// Finds a working key of the sender's team that the sender may manage.
    pub async fn find_in_team(&self, by: &Permit<ManageTeam>, id: i64) -> Result<KeyRecord, TeamKeyError> {
        let works = |key: &KeyRecord| key.revoked_at.is_none() && key.expires_at.is_none_or(|end| self.now() < end);
        let key = self.find_by_id(id).await?.filter(works);
        key.filter(|key| key.owner == by.caller.owner && may_give(by, key.scopes)).ok_or(TeamKeyError::NotFound)
    }

    /// Creates a key for the sender's team.
    pub async fn create_in_team(
        &self,
        by: &Permit<ManageTeam>,
        name: Title,
        scopes: Scopes,
        expires_at: Option<UnixMs>,
    ) -> Result<(ApiKey, KeyRecord), TeamKeyError> {
        if !may_give(by, scopes) {
            return Err(TeamKeyError::Scopes);
        }
        self.check_room(by).await?;
        let (owner_name, namespaces) = (by.team_name.clone(), Namespaces::default());
        Ok(self
            .create_as(by, Some(by.caller.owner), KeySettings { name, owner_name, scopes, namespaces, expires_at })
            .await?)
    }

    /// Replaces a key of the sender's team. The old one works for one more day at most. `seen` is the [`version`] that
    /// the sender expects.
    pub async fn rotate_in_team(
        &self,
        by: &Permit<ManageTeam>,
        id: i64,
        seen: Option<i64>,
        end: NewEnd,
    ) -> Result<(ApiKey, KeyRecord), TeamKeyError> {
        let key = self.find_in_team(by, id).await?;
        if seen.is_some_and(|seen| seen != version(&key)) {
            return Err(TeamKeyError::Stale);
        }
        self.check_room(by).await?;
        // A key that ends within a day anyway ends a millisecond earlier, so that its version changes.
        let latest_end = key.expires_at.map_or(UnixMs::MAX, |end| end.minus(Duration::from_millis(1)));
        let old_end = self.now().plus(GRACE).min(latest_end);
        Ok(self.replace(by, key, old_end, end).await?)
    }

    /// Revokes a key of the sender's team.
    pub async fn revoke_in_team(&self, by: &Permit<ManageTeam>, id: i64) -> Result<KeyRecord, TeamKeyError> {
        self.find_in_team(by, id).await?;
        self.revoke_as(by, id).await?.ok_or(TeamKeyError::NotFound)
    }

    async fn check_room(&self, by: &Permit<ManageTeam>) -> Result<(), TeamKeyError> {
        let keys = self.store.working_keys(by.caller.owner, self.now(), MAX_TEAM_KEYS).await?;
        if keys.len() < MAX_TEAM_KEYS { Ok(()) } else { Err(TeamKeyError::TooMany) }
    }
}
