//! Changes the rows with click counts, within a transaction. Totals are locked first, then days, quarter hours and the
//! lists of most-clicked links.

use std::collections::HashSet;

use sqlx::{Postgres, Transaction};
use stint_model::ports::click_store::Reset;

use crate::clicks::additions::{Additions, ByTable};
use crate::clicks::leaders::Contenders;
use crate::clicks::queue::{NOTE_RESET, NewBatch};
use crate::clicks::reset::{FORMER_OWNERS, Owners};
use crate::clicks::rows::{
    Addition, ROWS_AT_ONCE, Tallies, TallyRow, additions, merged_rows, numbers, remainder, stored,
};

/// The SQL statements for `click_days` or `click_quarters`.
struct TallyTable {
    /// Returns the rows with these keys and periods.
    read: &'static str,
    /// Inserts rows, or updates them if their counts haven't changed since the read. Returns the keys and periods of
    /// the written rows.
    write: &'static str,
    /// Deletes and returns the rows with the given keys and periods.
    take: &'static str,
    /// Deletes all rows of the given keys, and returns them without their data on unique visitors.
    take_all: &'static str,
}

#[rustfmt::skip]
macro_rules! tally_table {
    ($table:literal, $period:literal) => {
        TallyTable {
            read: concat!(
                "SELECT key, period, clicks, bots, coalesce(visitors, '') AS visitors, coalesce(details, '') AS details
                 FROM unnest($1::bigint[], $2::integer[]) AS wanted (key, period) CROSS JOIN LATERAL (
                     SELECT clicks, bots, visitors, details FROM ", $table, "
                     WHERE key = wanted.key AND ", $period, " = wanted.period OFFSET 0
                 ) AS held"
            ),
            write: concat!(
                "WITH merged (key, period, clicks, bots, visitors, details, before) AS (
                     SELECT * FROM unnest(
                         $1::bigint[], $2::integer[], $3::bigint[], $4::bigint[], $5::bytea[], $6::bytea[], $7::bigint[])
                 ), replaced AS (
                     UPDATE ", $table, " AS held
                     SET clicks = merged.clicks, bots = merged.bots, visitors = merged.visitors, details = merged.details
                     FROM merged
                     WHERE before IS NOT NULL AND held.key = merged.key AND held.", $period, " = merged.period
                         AND held.clicks + held.bots = before
                     RETURNING held.key, merged.period
                 ), inserted AS (
                     INSERT INTO ", $table, " (key, ", $period, ", clicks, bots, visitors, details)
                     SELECT key, period, clicks, bots, visitors, details FROM merged WHERE before IS NULL
                     ON CONFLICT DO NOTHING RETURNING key, ", $period, "
                 )
                 TABLE replaced UNION ALL TABLE inserted"
            ),
            take: concat!(
                "DELETE FROM ", $table, "
                 WHERE (key, ", $period, ") IN (SELECT * FROM unnest($1::bigint[], $2::integer[]))
                 RETURNING key, ", $period, " AS period, clicks, bots,
                           coalesce(visitors, '') AS visitors, coalesce(details, '') AS details"
            ),
            take_all: concat!(
                "DELETE FROM ", $table, " WHERE key = ANY($1)
                 RETURNING key, ", $period, " AS period, clicks, bots,
                           ''::bytea AS visitors, coalesce(details, '') AS details"
            ),
        }
    };
}

const DAYS: TallyTable = tally_table!("click_days", "day");
const QUARTERS: TallyTable = tally_table!("click_quarters", "quarter");

/// Applies `added` to the totals, days, quarter hours and lists of most-clicked links.
pub(super) async fn add(transaction: &mut Transaction<'_, Postgres>, added: &Additions) -> Result<(), sqlx::Error> {
    let owners = add_totals(transaction, &added.links).await?;
    let days = add_tallies(transaction, &DAYS, &added.links.days).await?;
    add_tallies(transaction, &QUARTERS, &added.links.quarters).await?;
    add_totals(transaction, &added.groups).await?;
    add_tallies(transaction, &DAYS, &added.groups.days).await?;
    add_tallies(transaction, &QUARTERS, &added.groups.quarters).await?;
    subtract(transaction, &added.removed).await?;
    note_leaders(transaction, &Contenders::new(owners, &days)).await
}

/// Deletes a link's clicks. Returns the batches that subtract them from the sums of its tags, domain and owner.
pub(super) async fn reset(transaction: &mut Transaction<'_, Postgres>, reset: &Reset) -> sqlx::Result<Vec<NewBatch>> {
    let db = &mut **transaction;
    sqlx::query(NOTE_RESET).bind(reset.link.get()).execute(&mut *db).await?;
    let owners = Owners::new(reset, &sqlx::query_as(FORMER_OWNERS).bind(reset.link.get()).fetch_all(&mut *db).await?);
    let subjects = numbers(&owners.subjects());
    sqlx::query("DELETE FROM click_totals WHERE key = ANY($1)").bind(&subjects).execute(&mut *db).await?;
    let days = sqlx::query_as(DAYS.take_all).bind(&subjects).fetch_all(&mut *db).await?;
    let quarters = sqlx::query_as(QUARTERS.take_all).bind(&subjects).fetch_all(db).await?;
    Ok(owners.subtractions(days, quarters))
}

async fn subtract(transaction: &mut Transaction<'_, Postgres>, removed: &ByTable) -> sqlx::Result<()> {
    for (group, clicks) in &removed.totals {
        let lower = sqlx::query("UPDATE click_totals SET clicks = greatest(clicks - $2, 0) WHERE key = $1");
        lower.bind(group.number()).bind(stored(*clicks)).execute(&mut **transaction).await?;
    }
    for (table, tallies) in [(&DAYS, &removed.days), (&QUARTERS, &removed.quarters)] {
        for some in additions(tallies).chunks(ROWS_AT_ONCE) {
            let (keys, periods): (Vec<i64>, Vec<i32>) = some.iter().map(|(row, _)| *row).unzip();
            let held = sqlx::query_as(table.take).bind(keys).bind(periods).fetch_all(&mut **transaction).await?;
            add_tallies(transaction, table, &remainder(&held, tallies)).await?;
        }
    }
    Ok(())
}

async fn note_leaders(transaction: &mut Transaction<'_, Postgres>, links: &Contenders) -> Result<(), sqlx::Error> {
    let (subjects, days) = links.rows();
    if subjects.is_empty() {
        return Ok(());
    }
    let lock = "INSERT INTO click_leaders AS held (key, day, links)
                SELECT key, day, '' FROM unnest($1::bigint[], $2::integer[]) AS wanted (key, day) ORDER BY key, day
                ON CONFLICT (key, day) DO UPDATE SET links = held.links RETURNING key, day, links";
    let changed = links.changed(sqlx::query_as(lock).bind(subjects).bind(days).fetch_all(&mut **transaction).await?);
    if changed.is_empty() {
        return Ok(());
    }
    let (subjects, days, links): (Vec<i64>, Vec<i32>, Vec<Vec<u8>>) = changed.into_iter().collect();
    let replace = "UPDATE click_leaders AS held SET links = changed.links
                   FROM unnest($1::bigint[], $2::integer[], $3::bytea[]) AS changed (key, day, links)
                   WHERE held.key = changed.key AND held.day = changed.day";
    sqlx::query(replace).bind(subjects).bind(days).bind(links).execute(&mut **transaction).await.map(drop)
}

/// Adds clicks to `click_totals`. Returns each subject's key, with the owner if it is a link that isn't deleted.
async fn add_totals(
    transaction: &mut Transaction<'_, Postgres>,
    added: &ByTable,
) -> Result<Vec<(i64, Option<i32>)>, sqlx::Error> {
    if added.totals.is_empty() {
        return Ok(Vec::new());
    }
    sqlx::query_as(
        "INSERT INTO click_totals AS held (key, clicks, owner_id, domain_id)
         SELECT added.key, added.clicks, links.owner_id, links.domain_id
         FROM unnest($1::bigint[], $2::bigint[]) AS added (key, clicks)
         LEFT JOIN links ON links.key = added.key AND links.url IS NOT NULL
         ORDER BY added.key
         ON CONFLICT (key) DO UPDATE SET
             clicks = held.clicks + excluded.clicks, owner_id = excluded.owner_id, domain_id = excluded.domain_id
         RETURNING key, owner_id",
    )
    .bind(added.totals.keys().map(|subject| subject.number()).collect::<Vec<_>>())
    .bind(added.totals.values().map(|clicks| stored(*clicks)).collect::<Vec<_>>())
    .fetch_all(&mut **transaction)
    .await
}

/// Merges `tallies` into the rows of `table`, and returns the updated rows.
async fn add_tallies(
    transaction: &mut Transaction<'_, Postgres>,
    table: &TallyTable,
    tallies: &Tallies,
) -> Result<Vec<TallyRow>, sqlx::Error> {
    let mut written = Vec::with_capacity(tallies.len());
    for some in additions(tallies).chunks(ROWS_AT_ONCE) {
        let mut left = some.to_vec();
        while !left.is_empty() {
            written.extend(try_to_add(transaction, table, &mut left).await?);
        }
    }
    Ok(written)
}

/// One optimistic attempt to write the additions in `left`. Rows aren't locked, because row locks are written to the
/// WAL. A node of an older release ignores the lock on `click_turn`, and may change a row between the read and the
/// write. That row's addition stays in `left` for a retry.
async fn try_to_add(
    transaction: &mut Transaction<'_, Postgres>,
    table: &TallyTable,
    left: &mut Vec<Addition<'_>>,
) -> Result<Vec<TallyRow>, sqlx::Error> {
    let (keys, periods): (Vec<i64>, Vec<i32>) = left.iter().map(|(row, _)| *row).unzip();
    let held = sqlx::query_as(table.read).bind(&keys).bind(&periods).fetch_all(&mut **transaction).await?;
    let (mut rows, before): (Vec<_>, Vec<_>) = merged_rows(left, &held).into_iter().unzip();
    let written: Vec<(i64, i32)> = sqlx::query_as(table.write)
        .bind(keys)
        .bind(periods)
        .bind(rows.iter().map(|row| row.clicks).collect::<Vec<_>>())
        .bind(rows.iter().map(|row| row.bots).collect::<Vec<_>>())
        .bind(rows.iter().map(|row| &row.visitors[..]).collect::<Vec<_>>())
        .bind(rows.iter().map(|row| &row.details[..]).collect::<Vec<_>>())
        .bind(before.iter().map(|row| row.map(|row| row.clicks + row.bots)).collect::<Vec<_>>())
        .fetch_all(&mut **transaction)
        .await?;
    let written: HashSet<_> = written.into_iter().collect();
    left.retain(|(row, _)| !written.contains(row));
    rows.retain(|row| written.contains(&(row.key, row.period)));
    Ok(rows)
}
