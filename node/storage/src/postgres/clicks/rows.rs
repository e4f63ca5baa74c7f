//! Changes the rows with click counts, within a transaction. Totals are locked first, then days, quarter hours and the
//! lists of most-clicked links.

use async_trait::async_trait;
use sqlx::query::QueryAs;
use sqlx::{PgConnection, Postgres, Transaction};

use crate::clicks::additions::{Additions, ByTable};
use crate::clicks::leaders::Contenders;
use crate::clicks::rows::{RowId, Table, TallyRow, stored};
use crate::clicks::writes::{self, Replacement, RowStatements};
use crate::portable::Row;

const ADD_TOTALS: &str = "
    INSERT INTO click_totals AS held (key, clicks, owner_id, domain_id)
    SELECT added.key, added.clicks, links.owner_id, links.domain_id
    FROM unnest($1::bigint[], $2::bigint[]) AS added (key, clicks)
    LEFT JOIN links ON links.key = added.key AND links.url IS NOT NULL
    ORDER BY added.key
    ON CONFLICT (key) DO UPDATE SET
        clicks = held.clicks + excluded.clicks, owner_id = excluded.owner_id, domain_id = excluded.domain_id
    RETURNING key, owner_id";
/// With `WHERE false`, an existing row is locked, but not written again.
const LOCK_LEADERS: &str = "
    INSERT INTO click_leaders AS held (key, day, links)
    SELECT key, day, '' FROM unnest($1::bigint[], $2::integer[]) AS wanted (key, day) ORDER BY key, day
    ON CONFLICT (key, day) DO UPDATE SET links = held.links WHERE false";
const READ_LEADERS: &str = "
    SELECT key, day, links FROM unnest($1::bigint[], $2::integer[]) AS wanted (key, day)
    JOIN click_leaders USING (key, day)";
const WRITE_LEADERS: &str = "
    UPDATE click_leaders AS held SET links = changed.links
    FROM unnest($1::bigint[], $2::integer[], $3::bytea[]) AS changed (key, day, links)
    WHERE held.key = changed.key AND held.day = changed.day";

/// The statements that [`add`] usually runs.
pub(super) const STATEMENTS: [&str; 8] = [
    ADD_TOTALS,
    statements(Table::Days).read,
    statements(Table::Days).write,
    statements(Table::Quarters).read,
    statements(Table::Quarters).write,
    LOCK_LEADERS,
    READ_LEADERS,
    WRITE_LEADERS,
];

/// The SQL statements for `click_days` or `click_quarters`.
struct TallyTable {
    /// Returns the rows with these keys and periods.
    read: &'static str,
    /// Inserts or updates rows. They aren't locked, because row locks are written to the WAL. The lock on `click_turn`
    /// keeps other writers out.
    write: &'static str,
    /// Deletes the rows with the given keys and periods, if they have no clicks.
    delete_empty: &'static str,
}

#[rustfmt::skip]
macro_rules! tally_table {
    ($table:literal, $period:literal) => {
        TallyTable {
            read: concat!(
                "SELECT key, period, clicks, bots, coalesce(visitors, '') AS visitors,
                     CASE WHEN length(details) > $3 THEN NULL ELSE coalesce(details, '') END AS details
                 FROM unnest($1::bigint[], $2::integer[]) AS wanted (key, period) CROSS JOIN LATERAL (
                     SELECT clicks, bots, visitors, details FROM ", $table, "
                     WHERE key = wanted.key AND ", $period, " = wanted.period OFFSET 0
                 ) AS held"
            ),
            write: concat!(
                "WITH merged (key, period, clicks, bots, visitors, details, is_new) AS (
                     SELECT * FROM unnest(
                         $1::bigint[], $2::integer[], $3::bigint[], $4::bigint[], $5::bytea[], $6::bytea[], $7::boolean[])
                 ), replaced AS (
                     UPDATE ", $table, " AS held
                     SET clicks = merged.clicks, bots = merged.bots, visitors = merged.visitors, details = merged.details
                     FROM merged
                     WHERE NOT is_new AND held.key = merged.key AND held.", $period, " = merged.period
                 )
                 INSERT INTO ", $table, " (key, ", $period, ", clicks, bots, visitors, details)
                 SELECT key, period, clicks, bots, visitors, details FROM merged WHERE is_new"
            ),
            delete_empty: concat!(
                "DELETE FROM ", $table, "
                 WHERE (key, ", $period, ") IN (SELECT * FROM unnest($1::bigint[], $2::integer[]))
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
pub(super) async fn add(transaction: &mut Transaction<'_, Postgres>, added: &Additions) -> Result<(), sqlx::Error> {
    let owners = add_totals(transaction, &added.links).await?;
    let days = writes::add(&mut **transaction, Table::Days, &added.links.days).await?;
    writes::add(&mut **transaction, Table::Quarters, &added.links.quarters).await?;
    add_totals(transaction, &added.groups).await?;
    writes::add(&mut **transaction, Table::Days, &added.groups.days).await?;
    writes::add(&mut **transaction, Table::Quarters, &added.groups.quarters).await?;
    writes::subtract_queued(&mut **transaction, &added.removed).await?;
    note_leaders(transaction, &Contenders::new(owners, &days)).await
}

async fn note_leaders(transaction: &mut Transaction<'_, Postgres>, links: &Contenders) -> Result<(), sqlx::Error> {
    let (subjects, days) = links.rows();
    if subjects.is_empty() {
        return Ok(());
    }
    sqlx::query(LOCK_LEADERS).bind(&subjects).bind(&days).execute(&mut **transaction).await?;
    let changed =
        links.changed(sqlx::query_as(READ_LEADERS).bind(subjects).bind(days).fetch_all(&mut **transaction).await?);
    if changed.is_empty() {
        return Ok(());
    }
    let (subjects, days, links): (Vec<i64>, Vec<i32>, Vec<Vec<u8>>) = changed.into_iter().collect();
    sqlx::query(WRITE_LEADERS).bind(subjects).bind(days).bind(links).execute(&mut **transaction).await.map(drop)
}

/// Adds clicks to `click_totals`. Returns each subject's key, with the owner if it is a link that isn't deleted.
async fn add_totals(
    transaction: &mut Transaction<'_, Postgres>,
    added: &ByTable,
) -> Result<Vec<(i64, Option<i32>)>, sqlx::Error> {
    if added.totals.is_empty() {
        return Ok(Vec::new());
    }
    sqlx::query_as(ADD_TOTALS)
        .bind(added.totals.keys().map(|subject| subject.number()).collect::<Vec<_>>())
        .bind(added.totals.values().map(|clicks| stored(*clicks)).collect::<Vec<_>>())
        .fetch_all(&mut **transaction)
        .await
}

#[async_trait]
impl RowStatements for PgConnection {
    async fn query<R: Row>(&mut self, sql: &'static str, parameters: &[i64]) -> sqlx::Result<Vec<R>> {
        parameters.iter().fold(sqlx::query_as(sql), QueryAs::bind).fetch_all(self).await
    }

    async fn read_rows(&mut self, table: Table, rows: &[RowId], max_details: i32) -> sqlx::Result<Vec<TallyRow>> {
        let (keys, periods): (Vec<i64>, Vec<i32>) = rows.iter().copied().unzip();
        sqlx::query_as(statements(table).read).bind(keys).bind(periods).bind(max_details).fetch_all(self).await
    }

    async fn write_rows(&mut self, table: Table, rows: &[Replacement]) -> sqlx::Result<()> {
        sqlx::query(statements(table).write)
            .bind(rows.iter().map(|it| it.row.key).collect::<Vec<_>>())
            .bind(rows.iter().map(|it| it.row.period).collect::<Vec<_>>())
            .bind(rows.iter().map(|it| it.row.clicks).collect::<Vec<_>>())
            .bind(rows.iter().map(|it| it.row.bots).collect::<Vec<_>>())
            .bind(rows.iter().map(|it| &it.row.visitors[..]).collect::<Vec<_>>())
            .bind(rows.iter().map(|it| it.row.details.as_deref()).collect::<Vec<_>>())
            .bind(rows.iter().map(|it| it.is_new).collect::<Vec<_>>())
            .execute(self)
            .await
            .map(drop)
    }

    async fn delete_empty_rows(&mut self, table: Table, rows: &[RowId]) -> sqlx::Result<()> {
        let (keys, periods): (Vec<i64>, Vec<i32>) = rows.iter().copied().unzip();
        sqlx::query(statements(table).delete_empty).bind(keys).bind(periods).execute(self).await.map(drop)
    }
}
