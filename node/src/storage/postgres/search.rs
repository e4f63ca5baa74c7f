//! Searches links through an index of trigrams: groups of three characters. Also lists links by their clicks.
//!
//! The index returns matches in no particular order. For a text that many links contain, all of them would have to be
//! sorted to find the newest. So a search first looks through the newest links one by one, and uses the index only for
//! older ones. A text that isn't among the newest is rare enough to sort all its matches.

mod rare_parts;

use std::cmp::Reverse;

use async_trait::async_trait;
use sqlx::PgConnection;
use sqlx::postgres::PgPool;

use super::links::FIND;
use super::row::{self, LinkRow, owner_id, select_links};
use super::{PgStore, failed};
use crate::domain::access::OwnerId;
use crate::domain::link::Link;
use crate::domain::search_text::tag_term;
use crate::domain::timestamp::UnixMs;
use crate::ports::link_search::{ClickPosition, LinkSearch, TextOf, UnindexedLinks};
use crate::ports::link_store::{ListQuery, StoreError};
use crate::storage::letters::to_letters;

/// How many links a search compares before it uses the index. Tests have few links, and should reach the index.
const COMPARED: i64 = if cfg!(test) { 5 } else { 20_000 };

/// A query about the newest links before a position: first the one for an owner, then the one for all owners.
macro_rules! of_newest {
    ($select:literal, $rest:literal) => {
        [
            concat!(
                $select,
                " FROM (SELECT * FROM link_search WHERE owner_id = $1 AND (created_at, key) < ($2, $3)
                        ORDER BY created_at DESC, key DESC LIMIT $4) AS link ",
                $rest
            ),
            concat!(
                $select,
                " FROM (SELECT * FROM link_search WHERE (created_at, key) < ($2, $3)
                        ORDER BY created_at DESC NULLS LAST, key DESC NULLS LAST LIMIT $4) AS link ",
                $rest
            ),
        ]
    };
}

/// The matches among the newest links, in their order.
const NEWEST: [&str; 2] = of_newest!(
    "SELECT key",
    "WHERE text LIKE $5
       AND ($6::text IS NULL OR EXISTS (
           SELECT FROM link_tags AS tagged WHERE tagged.owner_id = link.owner_id AND tagged.tag = $6
              AND tagged.created_at = link.created_at AND tagged.key = link.key))
     LIMIT $7"
);
/// When the oldest of them was created. No row if there are no older ones.
const OLDEST: [&str; 2] = of_newest!("SELECT min(created_at)", "HAVING count(*) = $4");
/// The matches among older links. Without MATERIALIZED, Postgres might go through all links in order and compare each.
/// `$9` has the keys of all links with the text, if they are known.
const OLDER: &str = "
    WITH found AS MATERIALIZED (
        SELECT key, created_at FROM link_search AS link
        WHERE CASE WHEN $9::bigint[] IS NULL THEN text LIKE $5 AND ($8::text IS NULL OR text LIKE $8)
                   ELSE key = ANY($9) END
          AND ($1::integer IS NULL OR owner_id = $1) AND (created_at, key) < ($2, $3) AND created_at <= $4
          AND ($6::text IS NULL OR EXISTS (
              SELECT FROM link_tags AS tagged WHERE tagged.owner_id = link.owner_id AND tagged.tag = $6
                 AND tagged.created_at = link.created_at AND tagged.key = link.key))
    )
    SELECT key FROM found ORDER BY created_at DESC, key DESC LIMIT $7";

/// The next entries of the queue, up to 1,024 links: with the longest URLs, these take 64 MB. Other nodes skip them
/// while this transaction is open.
const TAKE: &str = "
    DELETE FROM search_queue WHERE id IN (
        SELECT id FROM (
            SELECT id, sum(last_key - first_key + 1) OVER (ORDER BY id) AS links
            FROM (SELECT * FROM search_queue ORDER BY id LIMIT 256 FOR UPDATE SKIP LOCKED) AS next
        ) AS counted WHERE links <= 1024
    ) RETURNING first_key, last_key";
/// The same entries without changing them, from a position on.
const WAITING: &str = "
    SELECT id, first_key, last_key FROM (
        SELECT *, sum(last_key - first_key + 1) OVER (ORDER BY id) AS links
        FROM (SELECT * FROM search_queue WHERE id > $1 ORDER BY id LIMIT 256) AS next
    ) AS counted WHERE links <= 1024";
const IN_RANGES: &str = select_links!(
    "FROM unnest($1::bigint[], $2::bigint[]) AS range (first_key, last_key)
     JOIN links ON links.key BETWEEN range.first_key AND range.last_key
     WHERE $3::integer IS NULL OR links.owner_id = $3"
);
/// Writes texts in the order of their keys, so that two nodes can't wait for each other. Leaves out links that are
/// indexed already.
const INDEX: &str = "
    INSERT INTO link_search (key, created_at, owner_id, text)
    SELECT * FROM unnest($1::bigint[], $2::bigint[], $3::integer[], $4::text[]) AS link (key) ORDER BY key
    ON CONFLICT (key) DO UPDATE SET text = excluded.text WHERE link_search.text <> excluded.text";

/// The links that were followed most: first the query for an owner, then the one for all owners.
const BY_CLICKS: [&str; 2] = [
    select_links!(
        ", total.clicks FROM click_totals AS total JOIN links USING (key)
         WHERE total.owner_id = $1 AND links.url IS NOT NULL AND (total.clicks, total.key) < ($2, $3)
         ORDER BY total.clicks DESC, total.key DESC LIMIT $4"
    ),
    select_links!(
        ", total.clicks FROM click_totals AS total JOIN links USING (key)
         WHERE total.owner_id IS NOT NULL AND links.url IS NOT NULL AND (total.clicks, total.key) < ($2, $3)
         ORDER BY total.clicks DESC NULLS LAST, total.key DESC NULLS LAST LIMIT $4"
    ),
];

#[derive(sqlx_macros::FromRow)]
struct ClickedRow {
    #[sqlx(flatten)]
    link: LinkRow,
    clicks: i64,
}

#[async_trait]
impl LinkSearch for PgStore {
    async fn search(&self, query: ListQuery, term: String) -> Result<Vec<Link>, StoreError> {
        let (query, term) = (&query, &term);
        self.read_anywhere("search links", |pool| search(pool, query, term)).await
    }

    async fn unindexed(&self, owner: Option<OwnerId>, after: i64) -> Result<UnindexedLinks, StoreError> {
        let owner = owner.map(owner_id);
        self.read_anywhere("read links that aren't indexed", |pool| unindexed(pool, owner, after)).await
    }

    async fn index_links(&self, text_of: &TextOf) -> Result<u64, StoreError> {
        let (primary, mut transaction) = self.begin("index links").await?;
        let work = async {
            let waiting = index(&mut transaction, text_of).await?;
            transaction.commit().await?;
            Ok(waiting)
        };
        self.servers.run_on(&primary, work).await.map_err(failed("index links"))
    }

    async fn list_by_clicks(
        &self,
        owner: Option<OwnerId>,
        after: Option<ClickPosition>,
        limit: usize,
    ) -> Result<Vec<(Link, i64)>, StoreError> {
        let owner = owner.map(owner_id);
        self.read_anywhere("list links by clicks", |pool| by_clicks(pool, owner, after, limit)).await
    }
}

/// As for other lists, Postgres makes a new plan for each search: a text can be common or rare, and an owner can have
/// one link or most of them.
async fn search(pool: PgPool, query: &ListQuery, term: &str) -> Result<Vec<Link>, sqlx::Error> {
    let (created_at, key) =
        query.after.map_or((UnixMs::MAX.get(), i64::MAX), |after| (after.created_at.get(), after.key.get()));
    let (owner, scope) = (query.owner.map(owner_id), usize::from(query.owner.is_none()));
    let limit = i64::try_from(query.limit).unwrap_or(i64::MAX);
    let pattern = |term: &str| format!("%{}%", to_letters(term));
    // All statements see the same links.
    let mut transaction = pool.begin_with("BEGIN ISOLATION LEVEL REPEATABLE READ").await?;
    let newest = sqlx::query_scalar::<_, i64>(NEWEST[scope]).persistent(false).bind(owner).bind(created_at).bind(key);
    let newest = newest.bind(COMPARED).bind(pattern(term)).bind(&query.tag).bind(limit);
    let mut keys: Vec<i64> = newest.fetch_all(&mut *transaction).await?;
    if keys.len() < query.limit {
        let oldest =
            sqlx::query_scalar::<_, i64>(OLDEST[scope]).persistent(false).bind(owner).bind(created_at).bind(key);
        let oldest: Option<i64> = oldest.bind(COMPARED).fetch_optional(&mut *transaction).await?;
        if let Some(oldest) = oldest {
            // Postgres overestimates how many links contain a text, and would read the whole table.
            sqlx::query("SET LOCAL enable_seqscan = off").execute(&mut *transaction).await?;
            let older = sqlx::query_scalar::<_, i64>(OLDER).persistent(false).bind(owner).bind(created_at).bind(key);
            let older = older.bind(oldest).bind(pattern(term)).bind(&query.tag).bind(limit);
            let older = older.bind(query.tag.as_deref().map(|tag| pattern(&tag_term(tag))));
            let older = older.bind(rare_parts::find(&mut transaction, &to_letters(term)).await?);
            keys.extend(older.fetch_all(&mut *transaction).await?);
        }
    }
    let rows: Vec<LinkRow> = sqlx::query_as(FIND).bind(keys).fetch_all(&mut *transaction).await?;
    transaction.commit().await?;
    let mut links = rows.into_iter().map(row::link).collect::<Result<Vec<Link>, _>>()?;
    links.sort_unstable_by_key(|link| Reverse((link.created_at, link.key)));
    links.truncate(query.limit);
    Ok(links)
}

async fn unindexed(pool: PgPool, owner: Option<i32>, after: i64) -> Result<UnindexedLinks, sqlx::Error> {
    let waiting: Vec<(i64, i64, i64)> = sqlx::query_as(WAITING).bind(after).fetch_all(&pool).await?;
    let Some(next) = waiting.iter().map(|(id, ..)| *id).max() else {
        return Ok(UnindexedLinks { links: Vec::new(), next: None });
    };
    let ranges = waiting.into_iter().map(|(_, first, last)| (first, last)).collect();
    let links = in_ranges(&mut *pool.acquire().await?, ranges, owner).await?;
    Ok(UnindexedLinks { links, next: Some(next) })
}

async fn in_ranges(
    connection: &mut PgConnection,
    ranges: Vec<(i64, i64)>,
    owner: Option<i32>,
) -> Result<Vec<Link>, sqlx::Error> {
    let (first, last): (Vec<i64>, Vec<i64>) = ranges.into_iter().unzip();
    let rows: Vec<LinkRow> = sqlx::query_as(IN_RANGES).bind(first).bind(last).bind(owner).fetch_all(connection).await?;
    rows.into_iter().map(row::link).collect()
}

async fn index(connection: &mut PgConnection, text_of: &TextOf) -> Result<u64, sqlx::Error> {
    // The index sorts new entries within this memory.
    sqlx::query("SET LOCAL work_mem = '64MB'").execute(&mut *connection).await?;
    let ranges: Vec<(i64, i64)> = sqlx::query_as(TAKE).fetch_all(&mut *connection).await?;
    if ranges.is_empty() {
        return Ok(0);
    }
    let mut links = in_ranges(connection, ranges, None).await?;
    // Ranges can overlap.
    links.sort_unstable_by_key(|link| link.key);
    links.dedup_by_key(|link| link.key);
    let (mut texts, mut live) = (Vec::with_capacity(links.len()), Vec::with_capacity(links.len()));
    let mut deleted = Vec::new();
    for link in &links {
        match text_of(link) {
            Some(text) => {
                texts.push(to_letters(&text));
                live.push(link);
            }
            None => deleted.push(link.key.get()),
        }
    }
    sqlx::query(INDEX)
        .bind(live.iter().map(|link| link.key.get()).collect::<Vec<i64>>())
        .bind(live.iter().map(|link| link.created_at.get()).collect::<Vec<i64>>())
        .bind(live.iter().map(|link| owner_id(link.owner)).collect::<Vec<i32>>())
        .bind(texts)
        .execute(&mut *connection)
        .await?;
    // Another node may have indexed a link at the moment when it was deleted.
    if !deleted.is_empty() {
        sqlx::query("DELETE FROM link_search WHERE key = ANY($1)").bind(deleted).execute(&mut *connection).await?;
    }
    let left: Option<i64> =
        sqlx::query_scalar("SELECT max(id) - min(id) + 1 FROM search_queue").fetch_one(connection).await?;
    Ok(left.and_then(|left| u64::try_from(left).ok()).unwrap_or(0))
}

async fn by_clicks(
    pool: PgPool,
    owner: Option<i32>,
    after: Option<ClickPosition>,
    limit: usize,
) -> Result<Vec<(Link, i64)>, sqlx::Error> {
    let (clicks, key) = after.map_or((i64::MAX, i64::MAX), |after| (after.clicks, after.key.get()));
    let mut transaction = pool.begin().await?;
    let query = sqlx::query_as(BY_CLICKS[usize::from(owner.is_none())]).persistent(false).bind(owner);
    let query = query.bind(clicks).bind(key).bind(i64::try_from(limit).unwrap_or(i64::MAX));
    let rows: Vec<ClickedRow> = query.fetch_all(&mut *transaction).await?;
    transaction.commit().await?;
    rows.into_iter().map(|row| Ok((row::link(row.link)?, row.clicks))).collect()
}
