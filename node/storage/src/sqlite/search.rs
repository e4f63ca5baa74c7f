//! Searches links through a full-text index of trigrams: groups of three characters.
//!
//! As in Postgres, a search first looks through the newest links one by one, and uses the index only for older ones.
//! The index would first have to find all links with a common text, to return the newest of them.

use std::time::Duration;

use async_trait::async_trait;
use futures_util::TryStreamExt as _;
use serde_json::{Value, json};
use sqlx::{AssertSqlSafe, Connection as _, Sqlite, SqliteConnection, Transaction};
use stint_model::access::OwnerId;
use stint_model::links::link::Link;
use stint_model::links::link::search_text::{Words, tag_term};
use stint_model::links::ports::link_search::{
    ClickPosition, Clues, EachLink, IndexBatch, Indexed, LinkSearch, TextOf, is_full_page, keep_newest,
};
use stint_model::links::ports::link_store::ListQuery;
use stint_model::links::short_domain::on_domain::OnDomain;
use stint_model::ports::store_error::StoreError;
use stint_model::values::timestamp::UnixMs;
use tokio::time::Instant;

use super::lists::{by_clicks, live_links};
use super::row::{LinkRow, link};
use super::{SqliteStore, begin, failed};
use crate::letters::to_letters;
use crate::on_domain::key_on_domain;
use crate::paging::read_links;
use crate::portable::counts::{count_links, tags_in_use};

/// After this time, SQLite gives up a search.
const LONGEST_SEARCH: Duration = Duration::from_secs(5);
/// How many virtual machine instructions SQLite runs between two checks of a search's deadline.
const STEPS_PER_CHECK: i32 = 1000;
/// The maximum number of links that are indexed in one transaction.
const INDEXED_AT_ONCE: i64 = 500;
/// How many links that aren't indexed are read at a time.
const READ_AT_ONCE: i64 = 1000;

/// How many of the newest links a search scans before it uses the index. Small in tests, so that they reach the index.
const COMPARED: i64 = if cfg!(test) { 5 } else { 20_000 };

/// SQL fragments for [`of_newest`] that select the matches among the newest links. CROSS JOIN makes SQLite compare them
/// in order, and stop when it has enough.
const NEWEST: [&str; 2] = [
    "SELECT links.*",
    "CROSS JOIN link_search USING (key) CROSS JOIN links USING (key)
     WHERE instr(link_search.text, ?5)
       AND NOT EXISTS (SELECT 1 FROM json_each(?8) AS word WHERE instr(link_search.text, word.value) = 0)
       AND (?6 IS NULL OR EXISTS (
           SELECT 1 FROM link_tags AS tagged WHERE tagged.owner_id = links.owner_id AND tagged.tag = ?6
              AND tagged.created_at = links.created_at AND tagged.key = links.key))
     LIMIT ?7",
];
/// SQL fragments for [`of_newest`] that select the creation time of the oldest scanned link. There is no row if the
/// scan ran out of links before its limit.
const OLDEST: [&str; 2] = ["SELECT min(created_at)", "HAVING count(*) = ?4"];

/// Builds the query `{select} FROM (…) {rest}`. The subquery returns the newest `?4` links before the cursor
/// `(?2, ?3)`.
fn of_newest([select, rest]: [&str; 2], query: &ListQuery) -> AssertSqlSafe<String> {
    AssertSqlSafe(format!(
        "{select} FROM (SELECT key, created_at FROM links WHERE {} AND (created_at, key) < (?2, ?3)
                        ORDER BY created_at DESC, key DESC LIMIT ?4) AS newest {rest}",
        live_links(query.owner, query.domain)
    ))
}

/// The query that searches the full-text index, for links that the scan of the newest links didn't reach.
fn older(domain: OnDomain) -> AssertSqlSafe<String> {
    let on_domain = key_on_domain(domain);
    AssertSqlSafe(format!("
    SELECT links.* FROM (
        SELECT link.key, link.created_at FROM link_search_index CROSS JOIN link_search AS link ON link.key = link_search_index.rowid
        WHERE link_search_index MATCH ?4 AND (link.created_at, link.key) < (?2, ?3) AND link.created_at <= ?1
          AND {on_domain}
          AND NOT EXISTS (SELECT 1 FROM json_each(?7) AS word WHERE instr(link.text, word.value) = 0)
          AND (?5 IS NULL OR EXISTS (
              SELECT 1 FROM links JOIN link_tags AS tagged USING (owner_id, created_at, key)
              WHERE links.key = link.key AND tagged.tag = ?5))
        ORDER BY link.created_at DESC, link.key DESC LIMIT ?6
    ) AS older CROSS JOIN links USING (key) ORDER BY older.created_at DESC, older.key DESC"))
}

#[async_trait]
impl LinkSearch for SqliteStore {
    async fn search(&self, query: ListQuery, words: Words) -> Result<Vec<Link>, StoreError> {
        let searching = async {
            let mut connection = self.searchers.acquire().await?;
            let deadline = Instant::now() + LONGEST_SEARCH;
            connection.lock_handle().await?.set_progress_handler(STEPS_PER_CHECK, move || Instant::now() < deadline);
            let found = search(&mut connection, &query, &words).await;
            // After an error, the transaction may still be open, and the deadline would interrupt its rollback too.
            found.inspect_err(|_| connection.close_on_drop())
        };
        searching.await.map_err(failed("search links"))
    }

    async fn unindexed(
        &self,
        owner: Option<OwnerId>,
        _: &Clues<'_>,
        after: i64,
        each: &EachLink<'_>,
    ) -> Result<Option<i64>, StoreError> {
        let mut rows = sqlx::query_as::<_, LinkRow>(
            "SELECT links.* FROM search_queue CROSS JOIN links USING (key)
             WHERE search_queue.key > ?1 AND (?2 IS NULL OR links.owner_id = ?2) ORDER BY search_queue.key LIMIT ?3",
        )
        .bind(after)
        .bind(owner.map(|owner| owner.0))
        .bind(READ_AT_ONCE)
        .fetch(&self.readers);
        let mut next = None;
        while let Some(row) = rows.try_next().await.map_err(failed("read links that aren't indexed"))? {
            next = Some(row.key);
            each(Link::try_from(row)?);
        }
        Ok(next)
    }

    async fn index_links(&self, text_of: &TextOf, batch: IndexBatch) -> Result<Indexed, StoreError> {
        let mut writer = self.writer().await?;
        let mut transaction = begin!(writer, "begin indexing links");
        let indexed = index(&mut transaction, text_of, batch).await?;
        transaction.commit().await.map_err(failed("commit indexed links"))?;
        writer.done();
        Ok(indexed)
    }

    /// Indexing a batch of links must be quick, because it blocks all other writes in SQLite.
    fn batch_time(&self) -> Duration {
        Duration::from_millis(100)
    }

    async fn tags_in_use(&self, owner: OwnerId, most: usize) -> Result<Vec<String>, StoreError> {
        tags_in_use(self, owner, most).await
    }

    async fn count_links(&self, owner: OwnerId, most: u32) -> Result<u64, StoreError> {
        count_links(self, owner, most).await
    }

    async fn list_by_clicks(
        &self,
        owner: Option<OwnerId>,
        domain: OnDomain,
        after: Option<ClickPosition>,
        limit: usize,
    ) -> Result<Vec<(Link, i64)>, StoreError> {
        by_clicks(&self.readers, owner, domain, after, limit).await.map_err(failed("list links by clicks"))
    }
}

async fn search(connection: &mut SqliteConnection, query: &ListQuery, words: &Words) -> sqlx::Result<Vec<Link>> {
    let (created_at, key) =
        query.after.map_or((UnixMs::MAX.get(), i64::MAX), |after| (after.created_at.get(), after.key.get()));
    let owner = query.owner.map(|owner| owner.0);
    let limit = i64::try_from(query.limit).unwrap_or(i64::MAX);
    let letters: Vec<String> = words.all().map(to_letters).collect();
    let others = Value::from(&letters[1..]).to_string();
    // One transaction, so that all statements read the same snapshot.
    let mut transaction = connection.begin().await?;
    let newest = sqlx::query_as(of_newest(NEWEST, query)).bind(owner).bind(created_at).bind(key);
    let newest = newest.bind(COMPARED).bind(&letters[0]).bind(&query.tag).bind(limit).bind(&others);
    let mut links = read_links(newest.fetch(&mut *transaction), link).await?;
    if !is_full_page(links.iter(), query.limit) {
        let oldest = sqlx::query_scalar(of_newest(OLDEST, query)).bind(owner).bind(created_at).bind(key);
        let oldest: Option<i64> = oldest.bind(COMPARED).fetch_optional(&mut *transaction).await?;
        if let Some(oldest) = oldest {
            let older = sqlx::query_as(older(query.domain)).bind(oldest).bind(created_at).bind(key);
            let older = older.bind(full_text_query(query, words)).bind(&query.tag).bind(limit).bind(&others);
            links.extend(read_links(older.fetch(&mut *transaction), link).await?);
        }
    }
    transaction.commit().await?;
    // Removes duplicates: both queries can return the links from the millisecond in which the scan ended.
    keep_newest(&mut links, query.limit);
    Ok(links)
}

/// Builds the FTS5 `MATCH` expression. The output of `to_letters` needs no escaping.
fn full_text_query(query: &ListQuery, words: &Words) -> String {
    let contains = |term: &str| format!("text : \"{}\"", to_letters(term));
    let mut parts = words.indexed().map(contains).collect::<Vec<_>>();
    parts.extend(query.tag.as_ref().map(|tag| contains(&tag_term(tag))));
    parts.extend(query.owner.map(|owner| format!("owner : \"{}\"", owner_text(owner))));
    parts.join(" AND ")
}

fn owner_text(owner: OwnerId) -> String {
    format!("<{}>", owner.0)
}

async fn index(
    transaction: &mut Transaction<'_, Sqlite>,
    text_of: &TextOf,
    batch: IndexBatch,
) -> Result<Indexed, StoreError> {
    let next =
        "SELECT links.* FROM search_queue CROSS JOIN links USING (key) ORDER BY search_queue.key LIMIT ? OFFSET ?";
    let mut rows =
        sqlx::query_as::<_, LinkRow>(next).bind(INDEXED_AT_ONCE).bind(batch.skipped).fetch(&mut **transaction);
    let (mut texts, mut keys, mut cost) = (Vec::new(), Vec::new(), 0);
    while cost < batch.cost
        && let Some(row) = rows.try_next().await.map_err(failed("read links to index"))?
    {
        let link = Link::try_from(row)?;
        keys.push(Value::from(link.key.get()));
        cost += link.weight();
        if let Some(text) = text_of(&link).as_deref().map(to_letters) {
            cost += text.len();
            texts.push(json!([link.key.get(), link.created_at.get(), owner_text(link.owner), text]));
        }
    }
    drop(rows);
    if keys.is_empty() {
        return Ok(Indexed { cost, waiting: 0 });
    }
    let (texts, keys) = (Value::from(texts).to_string(), Value::from(keys).to_string());
    // The full-text index is fastest if the rows come in order and in one statement.
    let statements = [
        (
            "INSERT INTO link_search (key, created_at, owner, text)
             SELECT value ->> 0, value ->> 1, value ->> 2, value ->> 3 FROM json_each(?)",
            &texts,
        ),
        (
            "INSERT INTO link_search_index (rowid, owner, text)
             SELECT key, owner, text FROM link_search WHERE key IN (SELECT value FROM json_each(?)) ORDER BY key",
            &keys,
        ),
        ("DELETE FROM search_queue WHERE key IN (SELECT value FROM json_each(?))", &keys),
    ];
    for (statement, rows) in statements {
        sqlx::query(statement).bind(rows).execute(&mut **transaction).await.map_err(failed("index links"))?;
    }
    let waiting: i64 = sqlx::query_scalar("SELECT count(*) FROM (SELECT 1 FROM search_queue LIMIT 100000)")
        .fetch_one(&mut **transaction)
        .await
        .map_err(failed("count the links to index"))?;
    Ok(Indexed { cost, waiting: waiting.unsigned_abs() })
}
