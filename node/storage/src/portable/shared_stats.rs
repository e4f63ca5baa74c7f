//! Statistics that can be seen without signing in.

use async_trait::async_trait;
use stint_model::access::OwnerId;
use stint_model::access::person::PersonId;
use stint_model::access::ports::key_store::Maker;
use stint_model::links::ports::shared_stats::{About, Shareable, SharedStatsStore};
use stint_model::ports::store_error::StoreError;
use stint_model::values::timestamp::UnixMs;

use super::{Portable, Statements, Value, number, text};
use crate::columns::key;

#[async_trait]
impl<S: Statements> SharedStatsStore for Portable<S> {
    async fn share(&self, what: &Shareable, secret: &str, by: Maker, now: UnixMs) -> Result<(), StoreError> {
        // If the link has changed owner, the former team's row may still exist. Only then is the row replaced.
        let put = "INSERT INTO shared_statistics (key, owner_id, secret, tag, created_at, made_by)
                   VALUES ($1, $2, $3, $4, $5, coalesce($6, (SELECT made_by FROM api_keys WHERE id = $7)))
                   ON CONFLICT (key) DO UPDATE
                   SET owner_id = $2, secret = $3, created_at = $5, made_by = excluded.made_by
                   WHERE shared_statistics.owner_id <> $2";
        let tag = Value::Text(if let About::Tag(tag) = &what.about { Some(tag) } else { None });
        let (person, api_key) = match by {
            Maker::Person(id) => (Some(id.0), None),
            Maker::Key(id) => (None, Some(id)),
            Maker::Unknown => (None, None),
        };
        let values = [
            number(what.subject().number()),
            number(what.owner.0),
            text(secret),
            tag,
            number(now.get()),
            Value::Number(person),
            Value::Number(api_key),
        ];
        self.0.write::<()>("share statistics", put, &values).await.map(drop)
    }

    async fn shares_made_by(
        &self,
        person: PersonId,
        team: Option<OwnerId>,
        limit: usize,
    ) -> Result<Vec<Shareable>, StoreError> {
        let list = "SELECT key, owner_id, tag FROM shared_statistics
                    WHERE made_by = $1 AND owner_id = coalesce($2, owner_id) ORDER BY created_at DESC LIMIT $3";
        let values = [number(person.0), Value::Number(team.map(|team| team.0)), number(limit)];
        self.0.read("list the shares of a person", list, &values).await?.into_iter().map(shareable).collect()
    }

    async fn stop_sharing(&self, what: &Shareable) -> Result<(), StoreError> {
        let delete = "DELETE FROM shared_statistics WHERE key = $1 AND owner_id = $2";
        let values = [number(what.subject().number()), number(what.owner.0)];
        self.0.write::<()>("stop sharing statistics", delete, &values).await.map(drop)
    }

    async fn secret_of(&self, what: &Shareable) -> Result<Option<String>, StoreError> {
        let find = "SELECT secret FROM shared_statistics WHERE key = $1 AND owner_id = $2";
        let values = [number(what.subject().number()), number(what.owner.0)];
        Ok(self.0.read::<(String,)>("find shared statistics", find, &values).await?.pop().map(|(secret,)| secret))
    }

    async fn shared_under(&self, secret: &str) -> Result<Option<Shareable>, StoreError> {
        let find = "SELECT key, owner_id, tag FROM shared_statistics WHERE secret = $1";
        self.0.read("find shared statistics", find, &[text(secret)]).await?.pop().map(shareable).transpose()
    }

    async fn shared_by(&self, owners: [OwnerId; 2], skip: u32, limit: usize) -> Result<Vec<Shareable>, StoreError> {
        let list = "SELECT key, owner_id, tag FROM shared_statistics WHERE owner_id IN ($1, $2)
                    ORDER BY created_at DESC, key LIMIT $3 OFFSET $4";
        let values = [number(owners[0].0), number(owners[1].0), number(limit), number(skip)];
        let rows = self.0.read("list shared statistics", list, &values).await?;
        rows.into_iter().map(shareable).collect()
    }
}

fn shareable((subject, owner, tag): (i64, i32, Option<String>)) -> Result<Shareable, StoreError> {
    let about = match tag {
        Some(tag) => About::Tag(tag),
        None => About::Link(key(subject)?),
    };
    Ok(Shareable { owner: OwnerId(owner.into()), about })
}
