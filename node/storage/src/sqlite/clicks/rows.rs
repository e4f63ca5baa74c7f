//! Changes the rows with counts, within a transaction.

use sqlx::{Sqlite, Transaction};
use stint_model::domain::statistics::subject::Subject;
use stint_model::ports::click_store::Reset;
use stint_model::ports::link_store::StoreError;

use crate::clicks::additions::{Additions, ByTable};
use crate::clicks::leaders::Contenders;
use crate::clicks::queue::{NOTE_RESET, NewBatch};
use crate::clicks::reset::{FORMER_OWNERS, Owners};
use crate::clicks::rows::{ROWS_AT_ONCE, Tallies, TallyRow, additions, merged_rows, numbers, remainder, stored};
use crate::sqlite::failed;

/// The SQL statements for `click_days` or `click_quarters`.
struct TallyTable {
    /// Returns the rows with the keys and periods in a JSON array.
    read: &'static str,
    /// Inserts or replaces the rows from [`parameters`].
    write: &'static str,
    /// Deletes and returns the rows with the given keys and periods.
    take: &'static str,
    /// Deletes all rows of the given keys, and returns them without their data on unique visitors.
    take_all: &'static str,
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
                 WHERE (key, ", $period, ") IN (SELECT value ->> 0, value ->> 1 FROM json_each(?))
                 RETURNING key, ", $period, " AS period, clicks, bots,
                           coalesce(visitors, x'') AS visitors, coalesce(details, x'') AS details"
            ),
            take_all: concat!(
                "DELETE FROM ", $table, " WHERE key IN (SELECT value FROM json_each(?))
                 RETURNING key, ", $period, " AS period, clicks, bots,
                           x'' AS visitors, coalesce(details, x'') AS details"
            ),
        }
    };
}

const DAYS: TallyTable = tally_table!("click_days", "day");
const QUARTERS: TallyTable = tally_table!("click_quarters", "quarter");

/// Applies `added` to the totals, days, quarter hours and lists of most-clicked links.
pub(super) async fn add(transaction: &mut Transaction<'_, Sqlite>, added: &Additions) -> Result<(), StoreError> {
    let mut contenders = None;
    for added in [&added.links, &added.groups] {
        let owners = add_totals(transaction, added).await?;
        let days = add_tallies(transaction, &DAYS, &added.days).await?;
        add_tallies(transaction, &QUARTERS, &added.quarters).await?;
        contenders.get_or_insert_with(|| Contenders::new(owners, &days));
    }
    subtract(transaction, &added.removed).await?;
    note_leaders(transaction, &contenders.unwrap_or_default()).await.map_err(failed("note the links with most clicks"))
}

/// Deletes a link's clicks. Returns the batches that subtract them from the sums of its tags, domain and owner.
pub(super) async fn reset(transaction: &mut Transaction<'_, Sqlite>, reset: &Reset) -> sqlx::Result<Vec<NewBatch>> {
    let db = &mut **transaction;
    sqlx::query(NOTE_RESET).bind(reset.link.get()).execute(&mut *db).await?;
    let owners = Owners::new(reset, &sqlx::query_as(FORMER_OWNERS).bind(reset.link.get()).fetch_all(&mut *db).await?);
    let subjects = json(&owners.subjects());
    sqlx::query("DELETE FROM click_totals WHERE key IN (SELECT value FROM json_each(?))")
        .bind(&subjects)
        .execute(&mut *db)
        .await?;
    let days = sqlx::query_as(DAYS.take_all).bind(&subjects).fetch_all(&mut *db).await?;
    let quarters = sqlx::query_as(QUARTERS.take_all).bind(&subjects).fetch_all(db).await?;
    Ok(owners.subtractions(days, quarters))
}

async fn subtract(transaction: &mut Transaction<'_, Sqlite>, removed: &ByTable) -> Result<(), StoreError> {
    for (group, clicks) in &removed.totals {
        let lower = sqlx::query("UPDATE click_totals SET clicks = max(clicks - $2, 0) WHERE key = $1");
        lower
            .bind(group.number())
            .bind(stored(*clicks))
            .execute(&mut **transaction)
            .await
            .map_err(failed("lower a total"))?;
    }
    for (table, tallies) in [(&DAYS, &removed.days), (&QUARTERS, &removed.quarters)] {
        for some in additions(tallies).chunks(ROWS_AT_ONCE) {
            let wanted = serde_json::json!(some.iter().map(|(row, _)| row).collect::<Vec<_>>()).to_string();
            let take = sqlx::query_as(table.take).bind(wanted).fetch_all(&mut **transaction);
            let held = take.await.map_err(failed("subtract clicks"))?;
            add_tallies(transaction, table, &remainder(&held, tallies)).await?;
        }
    }
    Ok(())
}

/// The numbers that identify these links or groups of links, as a JSON array.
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

/// Adds clicks to `click_totals`. Returns each subject's key, with the owner if it is a link that isn't deleted.
async fn add_totals(
    transaction: &mut Transaction<'_, Sqlite>,
    added: &ByTable,
) -> Result<Vec<(i64, Option<i32>)>, StoreError> {
    let totals: Vec<_> = added.totals.iter().map(|(subject, clicks)| (subject.number(), stored(*clicks))).collect();
    // "WHERE true" keeps the parser from taking ON CONFLICT for a join's ON.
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

/// Merges `tallies` into the rows of `table`, and returns the updated rows.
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

/// Encodes rows as two SQL parameters: a JSON array, and all their blobs concatenated. Each JSON row has the offset and
/// length of its blobs.
fn parameters(rows: &[TallyRow]) -> (String, Vec<u8>) {
    let mut blobs = Vec::new();
    let mut add = |blob: &[u8]| {
        blobs.extend_from_slice(blob);
        // SQLite's `substr` counts from 1.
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
