//! Creates many links in one transaction.
//!
//! The transaction holds SQLite's write lock, so nothing that it has read can change before it commits. A batch of any
//! size takes at most four reads and six inserts, because each set of rows is one JSON parameter.

use std::sync::LazyLock;

use serde_json::{Value, json};
use sqlx::{Sqlite, SqliteConnection, Transaction};
use stint_model::access::OwnerId;
use stint_model::links::alias::Alias;
use stint_model::links::link::Link;
use stint_model::links::ports::link_store::{CreateOutcome, NewLink};
use stint_model::links::target_url::UrlHash;
use stint_model::ports::store_error::StoreError;

use super::row::{LinkRow, values};
use super::{SqliteStore, begin, failed};
use crate::new_links::{Existing, Inserts, earlier_request, keys_to_find, names_to_find, starting_clicks, target_hash};
use crate::{columns, link_row};

type Transact<'a> = Transaction<'a, Sqlite>;

/// Inserts links from a JSON array, whose elements [`new_row`] builds.
static INSERT: LazyLock<String> = LazyLock::new(|| {
    let names = link_row::list(3, |_, name, _| name.to_owned());
    let values = link_row::list(3, |index, _, _| format!("value ->> {index}"));
    format!(
        "INSERT INTO links (version, key, owner_id, created_at, {names})
         SELECT 1, value ->> 0, value ->> 1, value ->> 2, {values} FROM json_each(?)"
    )
});

impl SqliteStore {
    pub(super) async fn create_batch(&self, batch: Vec<NewLink>) -> Result<Vec<CreateOutcome>, StoreError> {
        let mut writer = self.writer().await?;
        let mut transaction = begin!(writer, "begin creating links");
        let (outcomes, inserts) = find_existing(&mut transaction, &batch).await?.decide(&batch);
        insert(&mut transaction, &inserts).await?;
        transaction.commit().await.map_err(failed("commit new links"))?;
        writer.done();
        Ok(outcomes)
    }
}

/// Inserts the row that reserves a link's new name. Does nothing if the name already leads to the link.
pub(super) async fn create_pointer(
    transaction: &mut Transact<'_>,
    pointer: &NewLink,
) -> Result<Result<(), Box<CreateOutcome>>, StoreError> {
    match find_existing(transaction, std::slice::from_ref(pointer)).await?.decide_pointer(pointer) {
        Ok(inserts) => insert(transaction, &inserts).await.map(Ok),
        Err(refusal) => Ok(Err(refusal)),
    }
}

/// Reads everything that the links may conflict with.
async fn find_existing(transaction: &mut Transact<'_>, batch: &[NewLink]) -> Result<Existing, StoreError> {
    let mut existing = Existing::default();
    let mut keys: Vec<i64> = batch.iter().flat_map(keys_to_find).collect();
    keys.extend(find_requests(transaction, batch, &mut existing).await?);
    keys.extend(find_targets(transaction, batch, &mut existing).await?);
    let aliases: Value = batch.iter().flat_map(names_to_find).map(|name| Value::from(name.as_str())).collect();
    let named = rows::<(String, i64)>(
        transaction,
        "SELECT alias, key FROM aliases WHERE alias IN (SELECT value FROM json_each(?))",
        aliases,
        "look for taken aliases",
    );
    for (alias, key) in named.await? {
        existing.add_alias(Alias::from_stored(alias), columns::key(key)?);
        keys.push(key);
    }
    let links = rows::<LinkRow>(
        transaction,
        "SELECT * FROM links WHERE key IN (SELECT value FROM json_each(?))",
        json!(keys),
        "look for existing links",
    );
    for row in links.await? {
        existing.add_link(Link::try_from(row)?);
    }
    Ok(existing)
}

/// Finds earlier requests with the same idempotency keys. Returns the keys of their links.
async fn find_requests(
    transaction: &mut Transact<'_>,
    batch: &[NewLink],
    existing: &mut Existing,
) -> Result<Vec<i64>, StoreError> {
    let wanted: Value = batch
        .iter()
        .filter_map(|new| new.idempotency.as_ref().map(|request| json!([new.owner.0, request.key])))
        .collect();
    let found = rows::<(i64, String, Vec<u8>, i64, bool)>(
        transaction,
        "SELECT owner_id, idempotency_key, request_hash, link_key, created FROM idempotency
         WHERE (owner_id, idempotency_key) IN (SELECT value ->> 0, value ->> 1 FROM json_each(?))",
        wanted,
        "read idempotency keys",
    );
    let mut keys = Vec::new();
    for (owner, key, hash, link, created) in found.await? {
        existing.add_request(OwnerId(owner), earlier_request(key, hash, link, created)?);
        keys.push(link);
    }
    Ok(keys)
}

/// Finds links with the same targets, and returns their keys.
async fn find_targets(
    transaction: &mut Transact<'_>,
    batch: &[NewLink],
    existing: &mut Existing,
) -> Result<Vec<i64>, StoreError> {
    let wanted = |new: &NewLink| Some(json!([new.owner.0, hex::encode(new.reusable_hash()?.0)]));
    let found = rows::<(i64, Vec<u8>, i64)>(
        transaction,
        "SELECT owner_id, url_hash, key FROM targets
         WHERE (owner_id, url_hash) IN (SELECT value ->> 0, unhex(value ->> 1) FROM json_each(?))",
        batch.iter().filter_map(wanted).collect(),
        "read targets",
    );
    let mut keys = Vec::new();
    for (owner, hash, key) in found.await? {
        let hash = hash.try_into().map_err(|_| StoreError::Corrupt { what: "targets.url_hash" })?;
        existing.add_target(target_hash(OwnerId(owner), UrlHash(hash)), columns::key(key)?);
        keys.push(key);
    }
    Ok(keys)
}

/// Inserts new links with their targets, aliases, tags, click totals and idempotency keys.
async fn insert(transaction: &mut Transact<'_>, inserts: &Inserts<'_>) -> Result<(), StoreError> {
    let links = || inserts.links.iter().map(|(new, _)| *new);
    let target = |(new, reusable): &(&NewLink, Option<i64>)| {
        reusable.and(new.reusable_hash()).map(|hash| json!([new.owner.0, hex::encode(hash.0), new.key.get()]))
    };
    let tags = |new: &NewLink| -> Vec<Value> {
        let tags = new.content.iter().flat_map(|content| content.tags.iter());
        tags.map(|tag| json!([new.owner.0, tag, new.created_at.get(), new.key.get()])).collect()
    };
    let requests = inserts.requests.iter().map(|(new, request, link, created)| {
        let (hash, created, at) = (hex::encode(request.request_hash), i64::from(*created), new.requested_at.get());
        json!([new.owner.0, request.key, hash, link.get(), created, at])
    });
    let total = |new: &NewLink| {
        let owner = new.content.as_ref().map(|_| new.owner.0);
        starting_clicks(new).map(|clicks| json!([new.key.get(), clicks, owner]))
    };
    let statements: [(&'static str, Vec<Value>); 6] = [
        (
            "INSERT INTO targets (owner_id, url_hash, key)
             SELECT value ->> 0, unhex(value ->> 1), value ->> 2 FROM json_each(?)",
            inserts.links.iter().filter_map(target).collect(),
        ),
        (INSERT.as_str(), links().map(new_row).collect()),
        (
            "INSERT INTO aliases (alias, key) SELECT value ->> 0, value ->> 1 FROM json_each(?)",
            inserts.aliases.iter().map(|(alias, key)| json!([alias.as_str(), key.get()])).collect(),
        ),
        (
            "INSERT INTO link_tags (owner_id, tag, created_at, key)
             SELECT value ->> 0, value ->> 1, value ->> 2, value ->> 3 FROM json_each(?)",
            links().flat_map(tags).collect(),
        ),
        (
            "INSERT INTO click_totals (key, clicks, owner_id, domain_id)
             SELECT value ->> 0, value ->> 1, value ->> 2, (SELECT domain_id FROM links WHERE links.key = value ->> 0)
             FROM json_each(?) WHERE true
             ON CONFLICT (key) DO UPDATE SET
                 clicks = clicks + excluded.clicks, owner_id = excluded.owner_id, domain_id = excluded.domain_id",
            links().filter_map(total).collect(),
        ),
        (
            "INSERT INTO idempotency (owner_id, idempotency_key, request_hash, link_key, created, created_at)
             SELECT value ->> 0, value ->> 1, unhex(value ->> 2), value ->> 3, value ->> 4, value ->> 5 FROM json_each(?)",
            requests.collect(),
        ),
    ];
    for (statement, rows) in statements {
        if !rows.is_empty() {
            let query = sqlx::query(statement).bind(Value::from(rows).to_string());
            query.execute(&mut **transaction).await.map_err(failed("insert new links"))?;
        }
    }
    Ok(())
}

fn new_row(new: &NewLink) -> Value {
    let bookkeeping = [new.key.get(), new.owner.0, new.created_at.get()].map(Value::from);
    bookkeeping.into_iter().chain(values(link_row::of_new(new))).collect()
}

/// The rows of a query whose only parameter is a JSON array. If the array is empty, this returns no rows without a
/// query.
async fn rows<R>(
    connection: &mut SqliteConnection,
    query: &'static str,
    wanted: Value,
    operation: &'static str,
) -> Result<Vec<R>, StoreError>
where
    R: for<'r> sqlx::FromRow<'r, sqlx::sqlite::SqliteRow> + Send + Unpin,
{
    if wanted == json!([]) {
        return Ok(Vec::new());
    }
    sqlx::query_as(query).bind(wanted.to_string()).fetch_all(connection).await.map_err(failed(operation))
}
