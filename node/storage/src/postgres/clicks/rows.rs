//! Changes the rows with counts, within a transaction. Totals are locked first, then days, quarter hours and leaders.

use std::collections::HashSet;

use sqlx::{Postgres, Transaction};
use stint_idgen::Key;
use stint_model::domain::statistics::period::Day;
use stint_model::domain::statistics::subject::Subject;

use crate::clicks::additions::{Additions, ByTable};
use crate::clicks::leaders::Contenders;
use crate::clicks::rows::{
    Addition, ROWS_AT_ONCE, Tallies, TallyRow, additions, merged_rows, numbers, remainder, stored,
};

/// The statements for a table of tallies.
struct TallyTable {
    /// Returns the rows with these keys and periods.
    read: &'static str,
    /// Inserts rows, or replaces them if they are as they were read. Returns the keys and periods of those that it wrote.
    write: &'static str,
    /// Deletes the rows of some subjects and periods, and returns them.
    take: &'static str,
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
                "DELETE FROM ", $table, " WHERE key = ANY($1) AND ", $period, " BETWEEN $2 AND $3
                 RETURNING key, ", $period, " AS period, clicks, bots, coalesce(visitors, '') AS visitors,
                     coalesce(details, '') AS details"
            ),
        }
    };
}

const DAYS: TallyTable = tally_table!("click_days", "day");
const QUARTERS: TallyTable = tally_table!("click_quarters", "quarter");

/// Adds clicks.
pub(super) async fn add(transaction: &mut Transaction<'_, Postgres>, added: &Additions) -> Result<(), sqlx::Error> {
    let owners = add_totals(transaction, &added.links).await?;
    let days = add_tallies(transaction, &DAYS, &added.links.days).await?;
    add_tallies(transaction, &QUARTERS, &added.links.quarters).await?;
    add_totals(transaction, &added.groups).await?;
    add_tallies(transaction, &DAYS, &added.groups.days).await?;
    add_tallies(transaction, &QUARTERS, &added.groups.quarters).await?;
    note_leaders(transaction, &Contenders::new(owners, &days)).await
}

/// Removes a link's total and its clicks of one day, also from the sums of `groups`.
pub(super) async fn remove(
    transaction: &mut Transaction<'_, Postgres>,
    link: Key,
    groups: &[Subject],
    day: Day,
) -> Result<(), sqlx::Error> {
    let (own, groups, quarters) = ([link.get()], numbers(groups), (day.start().0, day.end().0 - 1));
    sqlx::query("DELETE FROM click_totals WHERE key = $1").bind(link.get()).execute(&mut **transaction).await?;
    let of_day = take(transaction, &DAYS, &own, (day.0, day.0)).await?;
    let of_quarters = take(transaction, &QUARTERS, &own, quarters).await?;
    let Some(clicks) = of_day.first().map(|row| row.clicks) else { return Ok(()) };
    let subtract = "UPDATE click_totals SET clicks = greatest(clicks - $2, 0)
                    WHERE key IN (SELECT key FROM click_totals WHERE key = ANY($1) ORDER BY key FOR UPDATE)";
    sqlx::query(subtract).bind(&groups).bind(clicks).execute(&mut **transaction).await?;
    for (table, periods, removed) in [(&DAYS, (day.0, day.0), of_day), (&QUARTERS, quarters, of_quarters)] {
        let sums = take(transaction, table, &groups, periods).await?;
        add_tallies(transaction, table, &remainder(&sums, &removed)).await?;
    }
    Ok(())
}

async fn take(
    transaction: &mut Transaction<'_, Postgres>,
    table: &TallyTable,
    subjects: &[i64],
    (first, last): (i32, i32),
) -> Result<Vec<TallyRow>, sqlx::Error> {
    sqlx::query_as(table.take).bind(subjects).bind(first).bind(last).fetch_all(&mut **transaction).await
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

/// Returns the owner of each subject that is a live link.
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

/// Returns the rows with their new numbers of clicks.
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

/// Reads the rows without locking them, because a lock is written to the log too. A node of an older release, which
/// takes no turns, may change one meanwhile. That addition stays in `left`.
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
