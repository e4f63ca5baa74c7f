//! Finds, lists, changes and deletes links, and counts their visits.

use std::sync::LazyLock;

use async_trait::async_trait;
use serde_json::Value;
use sqlx::{Sqlite, Transaction};
use stint_idgen::Key;
use stint_model::access::OwnerId;
use stint_model::links::alias::Alias;
use stint_model::links::link::Link;
use stint_model::links::ports::link_store::{
    CreateOutcome, EarlierRequest, Edit, EditRefusal, Editor, LinkStore, ListQuery, NewLink, VisitOutcome,
};
use stint_model::ports::store_error::StoreError;
use stint_model::values::label::Tags;
use stint_model::values::timestamp::UnixMs;

use super::create::create_pointer;
use super::row::{LinkRow, values};
use super::{SqliteStore, begin, failed};
use crate::new_links::{NO_REQUEST_HASH, earlier_request};
use crate::portable::bind;
use crate::portable::records::{self, EditWrites};
use crate::{columns, link_row};

/// How many idempotency keys are deleted in one transaction. It blocks other writes for a few milliseconds.
const FORGOTTEN_AT_ONCE: i64 = 1000;

/// Writes the version `?2` of the link `?1`. `?3` is a JSON array with the other values.
static WRITE: LazyLock<String> = LazyLock::new(|| {
    let values = link_row::list(0, |index, name, _| format!("{name} = ?3 ->> {index}"));
    format!("UPDATE links SET version = ?2, {values} WHERE key = ?1")
});

#[async_trait]
impl LinkStore for SqliteStore {
    async fn create(&self, links: Vec<NewLink>) -> Result<Vec<CreateOutcome>, StoreError> {
        self.create_batch(links).await
    }

    async fn find(&self, key: Key) -> Result<Option<Link>, StoreError> {
        let row: Option<LinkRow> = sqlx::query_as("SELECT * FROM links WHERE key = ?")
            .bind(key.get())
            .fetch_optional(&self.readers)
            .await
            .map_err(failed("find a link"))?;
        row.map(Link::try_from).transpose()
    }

    async fn note_requests(&self, owner: OwnerId, links: Vec<(String, Key)>, now: UnixMs) -> Result<(), StoreError> {
        let note = "INSERT OR REPLACE INTO idempotency (owner_id, idempotency_key, request_hash, link_key, created, created_at)
                    SELECT ?, value ->> 0, ?, value ->> 1, true, ? FROM json_each(?)";
        let links: Value = links.into_iter().map(|(name, key)| serde_json::json!([name, key.get()])).collect();
        let mut writer = self.writer().await?;
        sqlx::query(note)
            .bind(owner.0)
            .bind(NO_REQUEST_HASH)
            .bind(now.get())
            .bind(links.to_string())
            .execute(&mut *writer)
            .await
            .map_err(failed("note idempotency keys"))?;
        writer.done();
        Ok(())
    }

    async fn find_requests(
        &self,
        owner: OwnerId,
        idempotency_keys: Vec<String>,
    ) -> Result<Vec<EarlierRequest>, StoreError> {
        let found: Vec<(String, Vec<u8>, i64, bool)> = sqlx::query_as(
            "SELECT idempotency_key, request_hash, link_key, created FROM idempotency
             WHERE owner_id = ? AND idempotency_key IN (SELECT value FROM json_each(?))",
        )
        .bind(owner.0)
        .bind(serde_json::Value::from(idempotency_keys).to_string())
        .fetch_all(&self.readers)
        .await
        .map_err(failed("find idempotency keys"))?;
        found.into_iter().map(|(key, hash, link, created)| earlier_request(key, hash, link, created)).collect()
    }

    async fn find_alias(&self, alias: &Alias) -> Result<Option<Key>, StoreError> {
        let row: Option<(i64,)> = sqlx::query_as("SELECT key FROM aliases WHERE alias = ?")
            .bind(alias.as_str())
            .fetch_optional(&self.readers)
            .await
            .map_err(failed("find an alias"))?;
        row.map(|(key,)| columns::key(key)).transpose()
    }

    async fn list(&self, query: ListQuery) -> Result<Vec<Link>, StoreError> {
        super::lists::newest(&self.readers, query).await.map_err(failed("list links"))
    }

    async fn edit_as(&self, by: Editor, key: Key, edit: Edit) -> Result<Result<Link, EditRefusal>, StoreError> {
        let mut writer = self.writer().await?;
        let mut transaction = begin!(writer, "begin changing a link");
        let after = edit_link(&mut transaction, &by, key, &edit).await?;
        if after.is_ok() {
            transaction.commit().await.map_err(failed("commit a changed link"))?;
        } else {
            transaction.rollback().await.map_err(failed("undo a refused change"))?;
        }
        writer.done();
        Ok(after)
    }

    async fn count_visits(&self, keys: Vec<Key>) -> Result<Vec<VisitOutcome>, StoreError> {
        let mut writer = self.writer().await?;
        let mut transaction = begin!(writer, "begin counting visits");
        let mut outcomes = Vec::with_capacity(keys.len());
        for key in keys {
            outcomes.push(count_visit(&mut transaction, key).await?);
        }
        transaction.commit().await.map_err(failed("commit visits"))?;
        writer.done();
        Ok(outcomes)
    }

    async fn forget_idempotency_before(&self, moment: UnixMs) -> Result<u64, StoreError> {
        let mut writer = self.writer().await?;
        let delete = "DELETE FROM idempotency WHERE (owner_id, idempotency_key) IN
                      (SELECT owner_id, idempotency_key FROM idempotency WHERE created_at < ? LIMIT ?)";
        let done = sqlx::query(delete)
            .bind(moment.get())
            .bind(FORGOTTEN_AT_ONCE)
            .execute(&mut *writer)
            .await
            .map_err(failed("forget idempotency keys"))?;
        writer.done();
        Ok(done.rows_affected())
    }
}

/// Edits a link. If the edit is refused, some rows for its new names may already be written, so the caller must roll
/// back.
async fn edit_link(
    transaction: &mut Transaction<'_, Sqlite>,
    by: &Editor,
    key: Key,
    edit: &Edit,
) -> Result<Result<Link, EditRefusal>, StoreError> {
    let Some(before) = read_link(transaction, key).await? else { return Ok(Err(EditRefusal::NotApplicable)) };
    let row = sqlx::query_as(records::FIND).bind(key.get()).fetch_one(&mut **transaction).await;
    let (after, kept) = match by.make(edit, &before, records::records(row.map_err(failed("read a link's history"))?)?) {
        Ok(made) => made,
        Err(refusal) => return Ok(Err(refusal)),
    };
    for (index, pointer) in edit.new_pointers().iter().enumerate() {
        if let Err(outcome) = create_pointer(transaction, pointer).await? {
            return Ok(Err(EditRefusal::Pointer(index, outcome)));
        }
    }
    write_change(transaction, &before, &after).await?;
    let writes = EditWrites::new(&before, edit, kept);
    for (statement, values) in writes.statements() {
        let written = bind::<Sqlite, ()>(statement, &values).fetch_all(&mut **transaction).await;
        written.map_err(failed("write a link's history"))?;
    }
    Ok(Ok(after))
}

async fn read_link(transaction: &mut Transaction<'_, Sqlite>, key: Key) -> Result<Option<Link>, StoreError> {
    let row: Option<LinkRow> = sqlx::query_as("SELECT * FROM links WHERE key = ?")
        .bind(key.get())
        .fetch_optional(&mut **transaction)
        .await
        .map_err(failed("read a link to change"))?;
    row.map(Link::try_from).transpose()
}

async fn count_visit(transaction: &mut Transaction<'_, Sqlite>, key: Key) -> Result<VisitOutcome, StoreError> {
    let counted = sqlx::query("UPDATE links SET visits = visits + 1 WHERE key = ? AND visits < max_visits")
        .bind(key.get())
        .execute(&mut **transaction)
        .await
        .map_err(failed("count a visit"))?;
    if counted.rows_affected() == 1 {
        return Ok(VisitOutcome::Counted);
    }
    let link = read_link(transaction, key).await?;
    let limited = link.and_then(|link| link.content).is_some_and(|content| content.limit.is_some());
    Ok(if limited { VisitOutcome::UsedUp } else { VisitOutcome::NotLimited })
}

/// Writes the new version of a link, with everything that belongs to it.
async fn write_change(
    transaction: &mut Transaction<'_, Sqlite>,
    before: &Link,
    after: &Link,
) -> Result<(), StoreError> {
    let values: Value = values(link_row::of_changed(after)).collect();
    let write = sqlx::query(WRITE.as_str()).bind(after.key.get()).bind(after.version).bind(values.to_string());
    write.execute(&mut **transaction).await.map_err(failed("write a changed link"))?;
    for hash in after.lost_hashes(before) {
        let forget = sqlx::query("DELETE FROM targets WHERE owner_id = ? AND url_hash = ? AND key = ?");
        let forget = forget.bind(before.owner.0).bind(hash.0.as_slice()).bind(before.key.get());
        forget.execute(&mut **transaction).await.map_err(failed("stop reusing a link"))?;
    }
    rewrite_tags(transaction, before, after.content.as_ref().map(|content| &content.tags)).await
}

async fn rewrite_tags(
    transaction: &mut Transaction<'_, Sqlite>,
    before: &Link,
    tags: Option<&Tags>,
) -> Result<(), StoreError> {
    let old = before.content.as_ref().map(|content| &content.tags);
    if old == tags {
        return Ok(());
    }
    let statements = [
        ("DELETE FROM link_tags WHERE owner_id = ? AND tag = ? AND created_at = ? AND key = ?", old),
        ("INSERT INTO link_tags (owner_id, tag, created_at, key) VALUES (?, ?, ?, ?)", tags),
    ];
    for (statement, tags) in statements {
        for tag in tags.into_iter().flat_map(Tags::iter) {
            sqlx::query(statement)
                .bind(before.owner.0)
                .bind(tag)
                .bind(before.created_at.get())
                .bind(before.key.get())
                .execute(&mut **transaction)
                .await
                .map_err(failed("replace a link's tags"))?;
        }
    }
    Ok(())
}
