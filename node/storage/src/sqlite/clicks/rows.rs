//! Changes the rows with counts, within a transaction.

use async_trait::async_trait;
use sqlx::query::QueryAs;
use sqlx::{Sqlite, SqliteConnection, Transaction};
use stint_model::links::statistics::subject::Subject;
use stint_model::ports::store_error::StoreError;

use crate::clicks::additions::{Additions, ByTable};
use crate::clicks::leaders::Contenders;
use crate::clicks::rows::{RowId, Table, TallyRow, numbers, stored};
use crate::clicks::writes::{self, Replacement, RowStatements};
use crate::portable::Row;
use crate::sqlite::failed;

/// The SQL statements for `click_days` or `click_quarters`.
struct TallyTable {
    /// Returns the rows with the keys and periods in a JSON array.
    read: &'static str,
    /// Inserts or replaces the rows from [`parameters`].
    write: &'static str,
    /// Deletes the rows with the given keys and periods, if they have no clicks.
    delete_empty: &'static str,
}

// "WHERE true" keeps the parser from taking ON CONFLICT for a join's ON.
#[rustfmt::skip]
macro_rules! tally_table {
    ($table:literal, $period:literal) => {
        TallyTable {
            read: concat!(
                "SELECT held.key, ", $period, " AS period, clicks, bots, coalesce(visitors, x'') AS visitors,
                     iif(length(details) > ?2, NULL, coalesce(details, x'')) AS details
                 FROM json_each(?1) CROSS JOIN ", $table, " AS held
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
            delete_empty: concat!(
                "DELETE FROM ", $table, "
                 WHERE (key, ", $period, ") IN (SELECT value ->> 0, value ->> 1 FROM json_each(?))
                     AND clicks + bots = 0"
            ),
        }
    };
}

const fn statements(table: Table) -> TallyTable {
    match table {
        Table::Days => tally_table!("click_days", "day"),
        Table::Quarters => tally_table!("click_quarters", "quarter"),
    }
}

/// Applies `added` to the totals, days, quarter hours and lists of most-clicked links.
pub(super) async fn add(transaction: &mut Transaction<'_, Sqlite>, added: &Additions) -> Result<(), StoreError> {
    let mut contenders = None;
    for added in [&added.links, &added.groups] {
        let owners = add_totals(transaction, added).await?;
        let days = writes::add(&mut **transaction, Table::Days, &added.days).await.map_err(failed("add clicks"))?;
        writes::add(&mut **transaction, Table::Quarters, &added.quarters).await.map_err(failed("add clicks"))?;
        contenders.get_or_insert_with(|| Contenders::new(owners, &days));
    }
    writes::subtract_queued(&mut **transaction, &added.removed).await.map_err(failed("subtract clicks"))?;
    note_leaders(transaction, &contenders.unwrap_or_default()).await.map_err(failed("note the links with most clicks"))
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
        // `INSERT OR REPLACE` would also rewrite the indexes.
        let put = "INSERT INTO click_leaders (key, day, links) VALUES (?, ?, ?)
                   ON CONFLICT (key, day) DO UPDATE SET links = excluded.links";
        sqlx::query(put).bind(subject).bind(day).bind(links).execute(&mut **transaction).await?;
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

#[async_trait]
impl RowStatements for SqliteConnection {
    async fn query<R: Row>(&mut self, sql: &'static str, parameters: &[i64]) -> sqlx::Result<Vec<R>> {
        parameters.iter().fold(sqlx::query_as(sql), QueryAs::bind).fetch_all(self).await
    }

    async fn read_rows(&mut self, table: Table, rows: &[RowId], max_details: i32) -> sqlx::Result<Vec<TallyRow>> {
        let wanted = serde_json::json!(rows).to_string();
        sqlx::query_as(statements(table).read).bind(wanted).bind(max_details).fetch_all(self).await
    }

    /// Writes all rows, because SQLite has only one writer.
    async fn write_rows(&mut self, table: Table, rows: &[Replacement]) -> sqlx::Result<()> {
        let (list, blobs) = parameters(rows);
        sqlx::query(statements(table).write).bind(list).bind(blobs).execute(self).await.map(drop)
    }

    async fn delete_empty_rows(&mut self, table: Table, rows: &[RowId]) -> sqlx::Result<()> {
        let wanted = serde_json::json!(rows).to_string();
        sqlx::query(statements(table).delete_empty).bind(wanted).execute(self).await.map(drop)
    }
}

/// Encodes rows as two SQL parameters: a JSON array, and all their blobs concatenated. Each JSON row has the offset and
/// length of its blobs.
fn parameters(rows: &[Replacement]) -> (String, Vec<u8>) {
    let mut blobs = Vec::new();
    let mut add = |blob: &[u8]| {
        blobs.extend_from_slice(blob);
        // SQLite's `substr` counts from 1.
        (blobs.len() - blob.len() + 1, blob.len())
    };
    let rows: Vec<_> = rows
        .iter()
        .map(|Replacement { row, .. }| {
            let (visitors, visitors_length) = add(&row.visitors);
            let (details, details_length) = add(row.details.as_deref().unwrap_or_default());
            (row.key, row.period, row.clicks, row.bots, visitors, visitors_length, details, details_length)
        })
        .collect();
    (serde_json::to_string(&rows).expect("numbers are always valid JSON"), blobs)
}
