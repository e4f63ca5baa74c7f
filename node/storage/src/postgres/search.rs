//! Searches links through an index of trigrams: groups of three characters. Also lists links by their clicks.
//!
//! The index returns matches in no particular order. For a text that many links contain, all of them would have to be
//! sorted to find the newest. So a search first looks through the newest links one by one, and uses the index only for
//! older ones. A text that isn't among the newest is rare enough to sort all its matches.

mod index;
mod rare_parts;
mod unindexed;

use std::time::Duration;

use async_trait::async_trait;
use sqlx::AssertSqlSafe;
use sqlx::Connection as _;
use stint_model::access::OwnerId;
use stint_model::links::link::Link;
use stint_model::links::link::search_text::{Words, tag_term};
use stint_model::links::ports::link_search::{ClickPosition, Clues, EachLink, IndexBatch, Indexed, LinkSearch, TextOf};
use stint_model::links::ports::link_store::ListQuery;
use stint_model::links::short_domain::on_domain::OnDomain;
use stint_model::ports::store_error::StoreError;
use stint_model::values::timestamp::UnixMs;

use super::Connection;
use super::row::{self, LinkRow, Statement, owner_id, select_page};
use super::{PgStore, failed};
use crate::letters::to_letters;
use crate::on_domain::{key_on_domain, on_domain, total_on_domain};
use crate::paging::{read_links, read_page};
use crate::portable::counts::{count_links, tags_in_use};

/// How many of the newest links a search scans before it uses the index. Small in tests, so that they reach the index.
const COMPARED: i64 = if cfg!(test) { 5 } else { 20_000 };

/// SQL fragments for [`of_newest`] that select the links with all the words in `$5`, newest first. They use `strpos`,
/// because `LIKE` would start to compare a word again at each position of the text.
const NEWEST: [&str; 2] = [
    "SELECT key",
    "WHERE strpos(text, ($5::text[])[1]) > 0
       AND NOT EXISTS (SELECT FROM unnest($5[2:]) AS word WHERE strpos(text, word) = 0)
       AND ($6::text IS NULL OR EXISTS (
           SELECT FROM link_tags AS tagged WHERE tagged.owner_id = link.owner_id AND tagged.tag = $6
              AND tagged.created_at = link.created_at AND tagged.key = link.key))
     LIMIT $7",
];
/// SQL fragments for [`of_newest`] that select the creation time of the oldest scanned link. There is no row if the
/// scan ran out of links before its limit.
const OLDEST: [&str; 2] = ["SELECT min(created_at)", "HAVING count(*) = $4"];

/// Builds the query `{select} FROM (…) {rest}`. The subquery returns the newest `$4` links before the cursor
/// `($2, $3)`.
fn of_newest([select, rest]: [&str; 2], query: &ListQuery) -> AssertSqlSafe<String> {
    // NULLS LAST makes the planner use the index over all owners' links.
    let (whose, nulls) = if query.owner.is_some() { ("owner_id = $1", "") } else { ("true", "NULLS LAST") };
    let newest =
        format!("{whose} AND (created_at, key) < ($2, $3) ORDER BY created_at DESC {nulls}, key DESC {nulls} LIMIT $4");
    let links = match query.domain {
        OnDomain::Any => format!("SELECT * FROM link_search WHERE {newest}"),
        // The subquery for the text keeps the order, which a join might not.
        domain => format!(
            "SELECT key, created_at, owner_id, (SELECT text FROM link_search WHERE link_search.key = links.key) AS text
             FROM links WHERE url IS NOT NULL AND {} AND {newest}",
            on_domain(domain)
        ),
    };
    AssertSqlSafe(format!("{select} FROM ({links}) AS link {rest}"))
}

/// The query that searches the trigram index, for links that the scan of the newest links didn't reach. Without
/// MATERIALIZED, Postgres might go through all links in order and compare each. The index looks up the patterns `$5`
/// and `$8`. `$9` has the keys of all links with `$5`, if they are known. `$10` has the remaining search words.
///
/// `IS TRUE` hides a condition from the indexes by owner and time. Until Postgres has analyzed a large import, it
/// expects few links there, and would read them all.
fn older(domain: OnDomain) -> AssertSqlSafe<String> {
    let on_domain = key_on_domain(domain);
    AssertSqlSafe(format!(
        "
    WITH found AS MATERIALIZED (
        SELECT key, created_at FROM link_search AS link
        WHERE CASE WHEN $9::bigint[] IS NULL THEN text LIKE $5 AND ($8::text IS NULL OR text LIKE $8)
                                                 AND ($1::integer IS NULL OR owner_id = $1)
                   ELSE key = ANY($9) END
          AND NOT EXISTS (SELECT FROM unnest($10::text[]) AS word WHERE strpos(text, word) = 0)
          AND (($1 IS NULL OR owner_id = $1) AND (created_at, key) < ($2, $3) AND created_at <= $4) IS TRUE
          AND {on_domain}
          AND ($6::text IS NULL OR EXISTS (
              SELECT FROM link_tags AS tagged WHERE tagged.owner_id = link.owner_id AND tagged.tag = $6
                 AND tagged.created_at = link.created_at AND tagged.key = link.key))
    )
    SELECT key FROM found ORDER BY created_at DESC, key DESC LIMIT $7"
    ))
}

static FOUND: Statement =
    Statement::new(|| select_page("FROM links WHERE key = ANY($1) ORDER BY created_at DESC, key DESC"));

#[derive(sqlx_macros::FromRow)]
struct ClickedRow {
    #[sqlx(flatten)]
    link: LinkRow,
    clicks: i64,
}

#[async_trait]
impl LinkSearch for PgStore {
    async fn search(&self, query: ListQuery, words: Words) -> Result<Vec<Link>, StoreError> {
        let (query, words) = (&query, &words);
        self.read_anywhere("search links", |db| search(db, query, words)).await
    }

    async fn unindexed(
        &self,
        owner: Option<OwnerId>,
        clues: &Clues<'_>,
        after: i64,
        each: &EachLink<'_>,
    ) -> Result<Option<i64>, StoreError> {
        let owner = owner.map(owner_id);
        self.read_anywhere("read links that aren't indexed", |db| unindexed::read(db, owner, clues, after, each)).await
    }

    async fn index_links(&self, text_of: &TextOf, batch: IndexBatch) -> Result<Indexed, StoreError> {
        let (primary, mut transaction) = self.servers.begin("index links", &[]).await?;
        let work = async {
            let indexed = index::index(&mut transaction, text_of, batch).await?;
            transaction.commit().await?;
            Ok(indexed)
        };
        self.servers.run_on(&primary, work).await.map_err(failed("index links"))
    }

    /// Indexing a batch of links blocks nothing else, and only has to stay well below the statement timeout.
    fn batch_time(&self) -> Duration {
        Duration::from_secs(1)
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
        let owner = owner.map(owner_id);
        self.read_anywhere("list links by clicks", |db| by_clicks(db, owner, domain, after, limit)).await
    }
}

/// Searches with unnamed statements, so that Postgres makes a new plan for each search: a text can be common or rare,
/// and an owner can have one link or most of them.
async fn search(mut db: Connection, query: &ListQuery, words: &Words) -> Result<Vec<Link>, sqlx::Error> {
    let (created_at, key) =
        query.after.map_or((UnixMs::MAX.get(), i64::MAX), |after| (after.created_at.get(), after.key.get()));
    let owner = query.owner.map(owner_id);
    let limit = i64::try_from(query.limit).unwrap_or(i64::MAX);
    let letters: Vec<String> = words.all().map(to_letters).collect();
    // One transaction, so that all statements read the same snapshot.
    let mut transaction = db.begin_with("BEGIN ISOLATION LEVEL REPEATABLE READ").await?;
    let newest =
        sqlx::query_scalar::<_, i64>(of_newest(NEWEST, query)).persistent(false).bind(owner).bind(created_at).bind(key);
    let newest = newest.bind(COMPARED).bind(&letters).bind(&query.tag).bind(limit);
    let mut keys: Vec<i64> = newest.fetch_all(&mut *transaction).await?;
    if keys.len() < query.limit {
        let oldest = sqlx::query_scalar::<_, i64>(of_newest(OLDEST, query))
            .persistent(false)
            .bind(owner)
            .bind(created_at)
            .bind(key);
        let oldest: Option<i64> = oldest.bind(COMPARED).fetch_optional(&mut *transaction).await?;
        if let Some(oldest) = oldest {
            // Postgres overestimates how many links contain a text, and would read the whole table.
            sqlx::query("SET LOCAL enable_seqscan = off").execute(&mut *transaction).await?;
            let older = sqlx::query_scalar::<_, i64>(older(query.domain))
                .persistent(false)
                .bind(owner)
                .bind(created_at)
                .bind(key);
            let older = older.bind(oldest).bind(format!("%{}%", letters[0])).bind(&query.tag).bind(limit);
            let second = query.tag.as_deref().map(tag_term).or_else(|| words.indexed().nth(1).map(str::to_owned));
            let older = older.bind(second.map(|second| format!("%{}%", to_letters(&second))));
            let older = older.bind(rare_parts::find(&mut transaction, &letters[0]).await?).bind(&letters[1..]);
            keys.extend(older.fetch_all(&mut *transaction).await?);
        }
    }
    let mut links = read_links(sqlx::query_as(FOUND.as_str()).bind(keys).fetch(&mut *transaction), row::link).await?;
    transaction.commit().await?;
    links.truncate(query.limit);
    Ok(links)
}

async fn by_clicks(
    mut db: Connection,
    owner: Option<i32>,
    domain: OnDomain,
    after: Option<ClickPosition>,
    limit: usize,
) -> Result<Vec<(Link, i64)>, sqlx::Error> {
    let (clicks, key) = after.map_or((i64::MAX, i64::MAX), |after| (after.clicks, after.key.get()));
    let mut transaction = db.begin().await?;
    // NULLS LAST makes the planner use the index over all owners' links.
    let (whose, nulls) = if owner.is_some() { ("= $1", "") } else { ("IS NOT NULL", "NULLS LAST") };
    let statement = select_page(&format!(
        ", total.clicks FROM click_totals AS total JOIN links USING (key)
         WHERE total.owner_id {whose} AND links.url IS NOT NULL AND (total.clicks, total.key) < ($2, $3) AND {}
         ORDER BY total.clicks DESC {nulls}, total.key DESC {nulls} LIMIT $4",
        total_on_domain(domain)
    ));
    let query = sqlx::query_as(AssertSqlSafe(statement)).persistent(false).bind(owner);
    let query = query.bind(clicks).bind(key).bind(i64::try_from(limit).unwrap_or(i64::MAX));
    let convert = |row: ClickedRow| Ok((row::link(row.link)?, row.clicks));
    let links = read_page(query.fetch(&mut *transaction), convert).await?;
    transaction.commit().await?;
    Ok(links)
}
