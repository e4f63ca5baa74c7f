//! API keys and their owners.

use async_trait::async_trait;
use stint_model::access::identity::Namespaces;
use stint_model::access::person::PersonId;
use stint_model::access::ports::key_store::{KeyRecord, KeyStore, Maker, NewKey};
use stint_model::access::{ApiKeyHash, OwnerId, Scopes};
use stint_model::ports::store_error::StoreError;
use stint_model::values::label::Title;
use stint_model::values::timestamp::UnixMs;

use super::teams::put_team;
use super::{Portable, Statements, Value, number, text};
use crate::columns::moment;

/// The columns of a [`KeyRow`].
macro_rules! columns {
    () => {
        "id, owner_id, (SELECT owners.name FROM owners WHERE owners.id = owner_id) AS owner_name, name, scopes,
         namespaces, created_at, revoked_at, expires_at, last_used_at, made_by,
         nullif(coalesce(own_expires_at, expires_at), 0) AS own_expires_at"
    };
}

/// One row of `api_keys`, with its owner's name.
#[derive(Debug, sqlx_macros::FromRow)]
struct KeyRow {
    id: i64,
    owner_id: i32,
    owner_name: String,
    name: String,
    scopes: i16,
    namespaces: Option<String>,
    created_at: i64,
    revoked_at: Option<i64>,
    expires_at: Option<i64>,
    own_expires_at: Option<i64>,
    last_used_at: Option<i64>,
    made_by: Option<i64>,
}

fn record(row: KeyRow) -> Result<KeyRecord, StoreError> {
    let scopes = u8::try_from(row.scopes).map_err(|_| StoreError::Corrupt { what: "api_keys.scopes" })?;
    Ok(KeyRecord {
        id: row.id,
        name: Title::from_stored(row.name),
        owner: OwnerId(row.owner_id.into()),
        owner_name: Title::from_stored(row.owner_name),
        scopes: Scopes::from_bits(scopes),
        namespaces: Namespaces::from_stored(row.namespaces.as_deref()),
        created_at: moment(row.created_at)?,
        revoked_at: row.revoked_at.map(moment).transpose()?,
        expires_at: row.expires_at.map(moment).transpose()?,
        own_expires_at: row.own_expires_at.map(moment).transpose()?,
        last_used_at: row.last_used_at.map(moment).transpose()?,
        made_by: row.made_by.map(PersonId),
    })
}

fn hash(stored: Vec<u8>) -> Result<ApiKeyHash, StoreError> {
    stored.try_into().map(ApiKeyHash).map_err(|_| StoreError::Corrupt { what: "api_keys.hash" })
}

#[async_trait]
impl<S: Statements> KeyStore for Portable<S> {
    fn check_is_current(&self) -> Result<(), StoreError> {
        self.0.check_is_current()
    }

    /// While the primary is down, this reads a replica. So a key that was revoked seconds before the outage may still
    /// work.
    async fn find_key(&self, hash: ApiKeyHash) -> Result<Option<KeyRecord>, StoreError> {
        let find = concat!("SELECT ", columns!(), " FROM api_keys WHERE hash = $1");
        self.0.read("find an API key", find, &[Value::Bytes(&hash.0)]).await?.pop().map(record).transpose()
    }

    async fn key_hash(&self, id: i64) -> Result<Option<ApiKeyHash>, StoreError> {
        let find = "SELECT hash FROM api_keys WHERE id = $1";
        let mut rows: Vec<(Vec<u8>,)> = self.0.read("find the API key of a token", find, &[number(id)]).await?;
        rows.pop().map(|(stored,)| hash(stored)).transpose()
    }

    async fn latest_keys(
        &self,
        scopes: Scopes,
        at: UnixMs,
        limit: usize,
    ) -> Result<Vec<(i64, ApiKeyHash)>, StoreError> {
        let list = "SELECT id, hash FROM api_keys
                    WHERE revoked_at IS NULL AND (scopes & $1) <> 0 AND (expires_at IS NULL OR expires_at > $2)
                    ORDER BY coalesce(last_used_at, created_at) DESC, id DESC LIMIT $3";
        let values = [number(scopes.bits()), number(at.get()), number(limit)];
        let rows: Vec<(i64, Vec<u8>)> = self.0.read("list the API keys that were used last", list, &values).await?;
        rows.into_iter().map(|(id, stored)| Ok((id, hash(stored)?))).collect()
    }

    async fn insert_key(&self, key: NewKey) -> Result<KeyRecord, StoreError> {
        let owner = match key.owner {
            Some(owner) => owner,
            None => put_team(&self.0, &key.owner_name).await?.id,
        };
        let (person, other_key) = match key.maker {
            Maker::Person(id) => (Some(id.0), None),
            Maker::Key(id) => (None, Some(id)),
            Maker::Unknown => (None, None),
        };
        let insert = concat!(
            "INSERT INTO api_keys (owner_id, name, hash, scopes, created_at, namespaces, expires_at, made_by)
             VALUES ($1, $2, $3, $4, $5, $6, $7, coalesce($8, (SELECT made_by FROM api_keys WHERE id = $9)))
             RETURNING ",
            columns!()
        );
        let namespaces = key.namespaces.to_stored();
        let values = [
            number(owner.0),
            text(key.name.as_str()),
            Value::Bytes(&key.hash.0),
            number(key.scopes.bits()),
            number(key.created_at.get()),
            Value::Text(namespaces.as_deref()),
            Value::Number(key.expires_at.map(UnixMs::get)),
            Value::Number(person),
            Value::Number(other_key),
        ];
        record(self.0.write("save an API key", insert, &values).await?.ok_or(StoreError::Corrupt { what: "owners" })?)
    }

    async fn list_keys(&self, after: i64, limit: usize) -> Result<Vec<KeyRecord>, StoreError> {
        let list = concat!("SELECT ", columns!(), " FROM api_keys WHERE id > $1 ORDER BY id LIMIT $2");
        self.0.read("list API keys", list, &[number(after), number(limit)]).await?.into_iter().map(record).collect()
    }

    async fn working_keys(&self, owner: OwnerId, at: UnixMs, limit: usize) -> Result<Vec<KeyRecord>, StoreError> {
        let list = concat!(
            "SELECT ",
            columns!(),
            " FROM api_keys WHERE owner_id = $1 AND revoked_at IS NULL AND (expires_at IS NULL OR expires_at > $2)
              ORDER BY id DESC LIMIT $3"
        );
        let values = [number(owner.0), number(at.get()), number(limit)];
        self.0.read("list the API keys of a team", list, &values).await?.into_iter().map(record).collect()
    }

    async fn keys_made_by(
        &self,
        person: PersonId,
        team: Option<OwnerId>,
        at: UnixMs,
        limit: usize,
    ) -> Result<Vec<KeyRecord>, StoreError> {
        let list = concat!(
            "SELECT ",
            columns!(),
            " FROM api_keys WHERE made_by = $1 AND owner_id = coalesce($2, owner_id) AND revoked_at IS NULL
              AND (expires_at IS NULL OR expires_at > $3) ORDER BY id DESC LIMIT $4"
        );
        let values = [number(person.0), Value::Number(team.map(|team| team.0)), number(at.get()), number(limit)];
        self.0.read("list the API keys of a person", list, &values).await?.into_iter().map(record).collect()
    }

    async fn expire_key(&self, id: i64, at: UnixMs) -> Result<(), StoreError> {
        let update = "UPDATE api_keys SET own_expires_at = coalesce(own_expires_at, expires_at, 0), expires_at = $2
                      WHERE id = $1 AND (expires_at IS NULL OR expires_at > $2)";
        self.0.write::<()>("let an API key expire", update, &[number(id), number(at.get())]).await.map(drop)
    }

    async fn note_key_use(&self, id: i64, at: UnixMs) -> Result<(), StoreError> {
        let update = "UPDATE api_keys SET last_used_at = $2 WHERE id = $1 AND coalesce(last_used_at, 0) < $2";
        self.0.write::<()>("record the use of an API key", update, &[number(id), number(at.get())]).await.map(drop)
    }

    async fn revoke_key(&self, id: i64, at: UnixMs) -> Result<Option<KeyRecord>, StoreError> {
        let update =
            concat!("UPDATE api_keys SET revoked_at = coalesce(revoked_at, $2) WHERE id = $1 RETURNING ", columns!());
        self.0.write("revoke an API key", update, &[number(id), number(at.get())]).await?.map(record).transpose()
    }
}
