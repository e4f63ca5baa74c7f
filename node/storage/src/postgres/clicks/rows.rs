//! Changes the rows with counts, within a transaction. Totals are locked first, then days, quarter hours and leaders.

use sqlx::{Postgres, Transaction};
use stint_idgen::Key;
use stint_model::domain::statistics::period::Day;
use stint_model::domain::statistics::subject::Subject;

use crate::click_leaders::Contenders;
use crate::click_sums::{ClickSums, Sums, Tallies, TallyRow, merged_rows, new_rows, numbers, remainder, stored};

/// The statements for a table of tallies.
struct TallyTable {
    /// Adds clicks, and returns the rows as they are then.
    add: &'static str,
    /// Replaces visitors and details.
    merge: &'static str,
    /// Deletes the rows of some subjects and periods, and returns them.
    take: &'static str,
}

macro_rules! tally_table {
    ($table:literal, $period:literal) => {
        TallyTable {
            add: concat!(
                "INSERT INTO ",
                $table,
                " AS held (key, ",
                $period,
                ", clicks, bots, visitors, details)
                 SELECT key, period, clicks, bots, visitors, details
                 FROM unnest($1::bigint[], $2::integer[], $3::bigint[], $4::bigint[], $5::bytea[], $6::bytea[])
                     AS added (key, period, clicks, bots, visitors, details)
                 ORDER BY key, period
                 ON CONFLICT (key, ",
                $period,
                ") DO UPDATE SET clicks = held.clicks + excluded.clicks, bots = held.bots + excluded.bots
                 RETURNING key, ",
                $period,
                " AS period, clicks, bots, coalesce(visitors, '') AS visitors, coalesce(details, '') AS details"
            ),
            merge: concat!(
                "UPDATE ",
                $table,
                " AS held SET visitors = merged.visitors, details = merged.details
                 FROM unnest($1::bigint[], $2::integer[], $3::bytea[], $4::bytea[])
                     AS merged (key, period, visitors, details)
                 WHERE held.key = merged.key AND held.",
                $period,
                " = merged.period"
            ),
            take: concat!(
                "DELETE FROM ",
                $table,
                " WHERE key = ANY($1) AND ",
                $period,
                " BETWEEN $2 AND $3 RETURNING key, ",
                $period,
                " AS period, clicks, bots, coalesce(visitors, '') AS visitors, coalesce(details, '') AS details"
            ),
        }
    };
}

const DAYS: TallyTable = tally_table!("click_days", "day");
const QUARTERS: TallyTable = tally_table!("click_quarters", "quarter");

/// Adds clicks.
pub(super) async fn add(transaction: &mut Transaction<'_, Postgres>, sums: &ClickSums) -> Result<(), sqlx::Error> {
    let owners = add_totals(transaction, &sums.links).await?;
    let days = add_tallies(transaction, &DAYS, &sums.links.days).await?;
    add_tallies(transaction, &QUARTERS, &sums.links.quarters).await?;
    add_totals(transaction, &sums.groups).await?;
    add_tallies(transaction, &DAYS, &sums.groups.days).await?;
    add_tallies(transaction, &QUARTERS, &sums.groups.quarters).await?;
    note_leaders(transaction, &Contenders::new(owners, &days)).await
}

/// Adds the days and quarter hours of sums of past clicks.
pub(super) async fn add_summed(transaction: &mut Transaction<'_, Postgres>, sums: &Sums) -> Result<(), sqlx::Error> {
    add_tallies(transaction, &DAYS, &sums.days).await?;
    add_tallies(transaction, &QUARTERS, &sums.quarters).await.map(drop)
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
    sums: &Sums,
) -> Result<Vec<(i64, Option<i32>)>, sqlx::Error> {
    if sums.totals.is_empty() {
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
    .bind(sums.totals.keys().map(|subject| subject.number()).collect::<Vec<_>>())
    .bind(sums.totals.values().map(|clicks| stored(*clicks)).collect::<Vec<_>>())
    .fetch_all(&mut **transaction)
    .await
}

/// Returns the rows with their new numbers of clicks.
async fn add_tallies(
    transaction: &mut Transaction<'_, Postgres>,
    table: &TallyTable,
    tallies: &Tallies,
) -> Result<Vec<TallyRow>, sqlx::Error> {
    if tallies.is_empty() {
        return Ok(Vec::new());
    }
    let rows = new_rows(tallies);
    let held: Vec<TallyRow> = sqlx::query_as(table.add)
        .bind(rows.iter().map(|row| row.key).collect::<Vec<_>>())
        .bind(rows.iter().map(|row| row.period).collect::<Vec<_>>())
        .bind(rows.iter().map(|row| row.clicks).collect::<Vec<_>>())
        .bind(rows.iter().map(|row| row.bots).collect::<Vec<_>>())
        .bind(rows.iter().map(|row| row.visitors.clone()).collect::<Vec<_>>())
        .bind(rows.iter().map(|row| row.details.clone()).collect::<Vec<_>>())
        .fetch_all(&mut **transaction)
        .await?;
    // The rows are locked until the commit, so no other node changes them in between.
    let merged = merged_rows(tallies, &held);
    if merged.is_empty() {
        return Ok(held);
    }
    sqlx::query(table.merge)
        .bind(merged.iter().map(|row| row.key).collect::<Vec<_>>())
        .bind(merged.iter().map(|row| row.period).collect::<Vec<_>>())
        .bind(merged.iter().map(|row| row.visitors.clone()).collect::<Vec<_>>())
        .bind(merged.iter().map(|row| row.details.clone()).collect::<Vec<_>>())
        .execute(&mut **transaction)
        .await?;
    Ok(held)
}
