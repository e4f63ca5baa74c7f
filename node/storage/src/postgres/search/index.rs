//! Moves links from the queue into the search index.
//!
//! The queue has ranges of keys. If a batch ends in the middle of one, the rest of it stays in the queue. This happens
//! in one transaction, so a link is always in the queue or in the index.

use sqlx::PgConnection;
use stint_model::links::link::Link;
use stint_model::links::ports::link_search::{IndexBatch, Indexed, TextOf};

use crate::letters::to_letters;
use crate::postgres::row::{self, LinkRow, Statement, owner_id, select_links};
use crate::postgres::streams::next_row;

/// Limits a query on `search_queue` to its first entries, whose key ranges cover at most 1,024 links.
macro_rules! first_entries {
    ($entries:literal) => {
        concat!(
            "SELECT id, first_key, last_key FROM (
                 SELECT *, sum(last_key - first_key + 1) OVER (ORDER BY id) AS links FROM (",
            $entries,
            ") AS next) AS counted WHERE links <= 1024"
        )
    };
}

/// Locks the next entries of `search_queue`. Other nodes skip them while this transaction is open.
const TAKE: &str = first_entries!("SELECT * FROM search_queue ORDER BY id OFFSET $1 LIMIT 256 FOR UPDATE SKIP LOCKED");
/// Selects the next entries of `search_queue` after the ID `$1`, without locking them.
pub(super) const WAITING: &str = first_entries!("SELECT * FROM search_queue WHERE id > $1 ORDER BY id LIMIT 256");
/// Selects the links in the key ranges of queue entries, in queue order. Omits links that certainly don't fit into `$4`
/// bytes.
static LINKS: Statement = Statement::new(|| {
    select_links(
        ", links.entry FROM (
             SELECT links.*, entry, sum(coalesce(octet_length(url), 0) + coalesce(octet_length(options), 0)) OVER (
                        ORDER BY entry, key ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) AS bytes_before
             FROM unnest($1::bigint[], $2::bigint[], $3::bigint[]) AS range (entry, first_key, last_key)
             JOIN links ON links.key BETWEEN range.first_key AND range.last_key
         ) AS links WHERE coalesce(bytes_before, 0) < 2 * $4 ORDER BY entry, key",
    )
});
/// Deletes the indexed entries among `$1` from the queue. Indexing stopped at the key `$3` of the entry `$2`, so the
/// rest of that entry and all later entries stay.
const FINISH: &str = "
    WITH rest AS (UPDATE search_queue SET first_key = $3 + 1 WHERE id = $2 AND last_key > $3)
    DELETE FROM search_queue WHERE id = ANY($1) AND (id, last_key) <= ($2, $3)";
/// Upserts search texts in the order of their keys, so that two nodes can't deadlock. Leaves out links that are indexed
/// already.
const INDEX: &str = "
    INSERT INTO link_search (key, created_at, owner_id, text)
    SELECT * FROM unnest($1::bigint[], $2::bigint[], $3::integer[], $4::text[]) AS link (key) ORDER BY key
    ON CONFLICT (key) DO UPDATE SET text = excluded.text, owner_id = excluded.owner_id
    WHERE (link_search.text, link_search.owner_id) <> (excluded.text, excluded.owner_id)";

#[derive(sqlx_macros::FromRow)]
struct QueuedRow {
    #[sqlx(flatten)]
    link: LinkRow,
    entry: i64,
}

/// Indexes the next links. The connection must be in a transaction.
pub(super) async fn index(connection: &mut PgConnection, text_of: &TextOf, batch: IndexBatch) -> sqlx::Result<Indexed> {
    // Postgres sorts new index entries within `work_mem`.
    sqlx::query("SET LOCAL work_mem = '64MB'").execute(&mut *connection).await?;
    let entries: Vec<(i64, i64, i64)> =
        sqlx::query_as(TAKE).bind(i64::from(batch.skipped)).fetch_all(&mut *connection).await?;
    if entries.is_empty() {
        return Ok(Indexed { cost: 0, waiting: 0 });
    }
    let (ids, first, last): (Vec<i64>, Vec<i64>, Vec<i64>) = entries.into_iter().collect();
    let links = sqlx::query_as(LINKS.as_str()).bind(&ids).bind(first).bind(last);
    let mut rows = links.bind(i64::try_from(batch.cost).unwrap_or(i64::from(i32::MAX))).fetch(&mut *connection);
    let (mut texts, mut cost, mut end) = (Vec::new(), 0, (i64::MAX, 0));
    while let Some(QueuedRow { link, entry }) = next_row(&mut rows).await? {
        let link = row::link(link)?;
        let (key, text) = (link.key.get(), text_of(&link).as_deref().map(to_letters));
        cost += link.weight() + text.as_ref().map_or(0, String::len);
        texts.push((link, text));
        if cost >= batch.cost {
            end = (entry, key);
            break;
        }
    }
    drop(rows);
    write(connection, texts).await?;
    sqlx::query(FINISH).bind(ids).bind(end.0).bind(end.1).execute(&mut *connection).await?;
    let left: Option<i64> =
        sqlx::query_scalar("SELECT max(id) - min(id) + 1 FROM search_queue").fetch_one(connection).await?;
    Ok(Indexed { cost: cost.max(1), waiting: left.map_or(0, i64::unsigned_abs) })
}

/// Writes the links' search texts to `link_search`, and removes deleted links, whose text is `None`.
async fn write(connection: &mut PgConnection, mut texts: Vec<(Link, Option<String>)>) -> sqlx::Result<()> {
    // A link can appear twice, because the key ranges in the queue can overlap.
    texts.sort_unstable_by_key(|(link, _)| link.key);
    texts.dedup_by_key(|(link, _)| link.key);
    let live = || texts.iter().filter_map(|(link, text)| Some((link, text.as_deref()?)));
    sqlx::query(INDEX)
        .bind(live().map(|(link, _)| link.key.get()).collect::<Vec<i64>>())
        .bind(live().map(|(link, _)| link.created_at.get()).collect::<Vec<i64>>())
        .bind(live().map(|(link, _)| owner_id(link.owner)).collect::<Vec<i32>>())
        .bind(live().map(|(_, text)| text).collect::<Vec<&str>>())
        .execute(&mut *connection)
        .await?;
    // Another node may have indexed a link at the moment when it was deleted.
    let deleted: Vec<i64> = texts.iter().filter(|(_, text)| text.is_none()).map(|(link, _)| link.key.get()).collect();
    if !deleted.is_empty() {
        sqlx::query("DELETE FROM link_search WHERE key = ANY($1)").bind(deleted).execute(connection).await?;
    }
    Ok(())
}
