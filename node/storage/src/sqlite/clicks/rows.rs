//! Changes the rows with counts, within a transaction.

use sqlx::{Sqlite, Transaction};
use stint_idgen::Key;
use stint_model::domain::statistics::period::Day;
use stint_model::domain::statistics::subject::Subject;
use stint_model::ports::link_store::StoreError;

use crate::clicks::additions::{Additions, ByTable};
use crate::clicks::leaders::Contenders;
use crate::clicks::rows::{ROWS_AT_ONCE, Tallies, TallyRow, additions, merged_rows, numbers, remainder, stored};
use crate::sqlite::failed;

/// The statements for a table of tallies.
struct TallyTable {
    /// Returns the rows with the keys and periods in a JSON array.
    read: &'static str,
    /// Inserts or replaces the rows from [`parameters`].
    write: &'static str,
    /// Deletes the rows of the subjects in a JSON array, from one period to another, and returns them.
    take: &'static str,
}

// "WHERE true" keeps the parser from taking ON CONFLICT for a join's ON.
#[rustfmt::skip]
macro_rules! tally_table {
    ($table:literal, $period:literal) => {
        TallyTable {
            read: concat!(
                "SELECT held.key, ", $period, " AS period, clicks, bots, coalesce(visitors, x'') AS visitors,
                     coalesce(details, x'') AS details
                 FROM json_each(?) CROSS JOIN ", $table, " AS held
                 WHERE held.key = value ->> 0 AND ", $period, " = value ->> 1"
            ),
            write: concat!(
                "INSERT INTO ", $table, " (key, ", $period, ", clicks, bots, visitors, details)
                 SELECT value ->> 0, value ->> 1, value ->> 2, value ->> 3, substr(?2, value ->> 4, value ->> 5),
                     substr(?2, value ->> 6, value ->> 7)
                 FROM json_each(?1) WHERE true
                 ON CONFLICT (key, ", $period, ") DO UPDATE SET
                     clicks = excluded.clicks, bots = excluded.bots, visitors = excluded.visitors, details = excluded.details"
            ),
            take: concat!(
                "DELETE FROM ", $table, "
                 WHERE key IN (SELECT value FROM json_each(?1)) AND ", $period, " BETWEEN ?2 AND ?3
                 RETURNING key, ", $period, " AS period, clicks, bots, coalesce(visitors, x'') AS visitors,
                     coalesce(details, x'') AS details"
            ),
        }
    };
}

const DAYS: TallyTable = tally_table!("click_days", "day");
const QUARTERS: TallyTable = tally_table!("click_quarters", "quarter");

/// Adds clicks.
pub(super) async fn add(transaction: &mut Transaction<'_, Sqlite>, added: &Additions) -> Result<(), StoreError> {
    let mut contenders = None;
    for added in [&added.links, &added.groups] {
        let owners = add_totals(transaction, added).await?;
        let days = add_tallies(transaction, &DAYS, &added.days).await?;
        add_tallies(transaction, &QUARTERS, &added.quarters).await?;
        contenders.get_or_insert_with(|| Contenders::new(owners, &days));
    }
    note_leaders(transaction, &contenders.unwrap_or_default()).await.map_err(failed("note the links with most clicks"))
}

/// Removes a link's total and its clicks of one day, also from the sums of `groups`.
pub(super) async fn remove(
    transaction: &mut Transaction<'_, Sqlite>,
    link: Key,
    groups: &[Subject],
    day: Day,
) -> Result<(), StoreError> {
    let (own, groups, failed) = (json(&[Subject::link(link)]), json(groups), failed("reset a link's statistics"));
    let delete = sqlx::query("DELETE FROM click_totals WHERE key = ?").bind(link.get());
    delete.execute(&mut **transaction).await.map_err(&failed)?;
    let mut clicks = None;
    for (table, first, last) in [(&DAYS, day.0, day.0), (&QUARTERS, day.start().0, day.end().0 - 1)] {
        let take = |subjects| sqlx::query_as::<_, TallyRow>(table.take).bind(subjects).bind(first).bind(last);
        let removed = take(own.clone()).fetch_all(&mut **transaction).await.map_err(&failed)?;
        let sums = take(groups.clone()).fetch_all(&mut **transaction).await.map_err(&failed)?;
        add_tallies(transaction, table, &remainder(&sums, &removed)).await?;
        clicks.get_or_insert(removed.first().map_or(0, |row| row.clicks));
    }
    let subtract =
        "UPDATE click_totals SET clicks = max(clicks - ?2, 0) WHERE key IN (SELECT value FROM json_each(?1))";
    sqlx::query(subtract).bind(groups).bind(clicks).execute(&mut **transaction).await.map(drop).map_err(failed)
}

/// The numbers of subjects as a JSON array.
pub(super) fn json(subjects: &[Subject]) -> String {
    serde_json::Value::from(numbers(subjects)).to_string()
}

async fn note_leaders(transaction: &mut Transaction<'_, Sqlite>, links: &Contenders) -> sqlx::Result<()> {
    let ((subjects, days), mut stored) = (links.rows(), Vec::new());
    for (subject, day) in subjects.into_iter().zip(days) {
        let find = sqlx::query_scalar("SELECT links FROM click_leaders WHERE key = ? AND day = ?");
        let found = find.bind(subject).bind(day).fetch_optional(&mut **transaction).await?;
        stored.push((subject, day, found.unwrap_or_default()));
    }
    for (subject, day, links) in links.changed(stored) {
        let put = sqlx::query("INSERT OR REPLACE INTO click_leaders (key, day, links) VALUES (?, ?, ?)");
        put.bind(subject).bind(day).bind(links).execute(&mut **transaction).await?;
    }
    Ok(())
}

/// Returns the owner of each subject that is a live link.
async fn add_totals(
    transaction: &mut Transaction<'_, Sqlite>,
    added: &ByTable,
) -> Result<Vec<(i64, Option<i32>)>, StoreError> {
    let totals: Vec<_> = added.totals.iter().map(|(subject, clicks)| (subject.number(), stored(*clicks))).collect();
    // "WHERE true" has the same purpose as above.
    sqlx::query_as(
        "INSERT INTO click_totals (key, clicks, owner_id, domain_id)
         SELECT value ->> 0, value ->> 1, links.owner_id, links.domain_id
         FROM json_each(?) LEFT JOIN links ON links.key = value ->> 0 AND links.url IS NOT NULL WHERE true
         ON CONFLICT (key) DO UPDATE SET
             clicks = clicks + excluded.clicks, owner_id = excluded.owner_id, domain_id = excluded.domain_id
         RETURNING key, owner_id",
    )
    .bind(serde_json::to_string(&totals).expect("numbers are always valid JSON"))
    .fetch_all(&mut **transaction)
    .await
    .map_err(failed("add clicks"))
}

/// Returns the rows with their new numbers of clicks.
async fn add_tallies(
    transaction: &mut Transaction<'_, Sqlite>,
    table: &TallyTable,
    tallies: &Tallies,
) -> Result<Vec<TallyRow>, StoreError> {
    let mut written = Vec::with_capacity(tallies.len());
    for some in additions(tallies).chunks(ROWS_AT_ONCE) {
        let wanted = serde_json::json!(some.iter().map(|(row, _)| row).collect::<Vec<_>>()).to_string();
        let read = sqlx::query_as(table.read).bind(wanted).fetch_all(&mut **transaction);
        let held = read.await.map_err(failed("read clicks"))?;
        let merged: Vec<_> = merged_rows(some, &held).into_iter().map(|(row, _)| row).collect();
        let (rows, blobs) = parameters(&merged);
        let write = sqlx::query(table.write).bind(rows).bind(blobs).execute(&mut **transaction);
        write.await.map_err(failed("add clicks"))?;
        written.extend(merged);
    }
    Ok(written)
}

/// The rows as JSON, and all their blobs one after the other. A row names the position and length of each of its blobs.
fn parameters(rows: &[TallyRow]) -> (String, Vec<u8>) {
    let mut blobs = Vec::new();
    let mut add = |blob: &[u8]| {
        blobs.extend_from_slice(blob);
        // Positions begin with 1.
        (blobs.len() - blob.len() + 1, blob.len())
    };
    let rows: Vec<_> = rows
        .iter()
        .map(|row| {
            let ((visitors, visitors_length), (details, details_length)) = (add(&row.visitors), add(&row.details));
            (row.key, row.period, row.clicks, row.bots, visitors, visitors_length, details, details_length)
        })
        .collect();
    (serde_json::to_string(&rows).expect("numbers are always valid JSON"), blobs)
}
