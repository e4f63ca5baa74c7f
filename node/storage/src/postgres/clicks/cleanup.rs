//! The statements that delete old clicks. Each takes a cut-off, a limit of rows, and the position at which its last batch
//! ended. It returns the number of rows, and its new position.

use sqlx::Connection as _;
use stint_model::links::ports::click_store::Sweep;
use stint_model::ports::store_error::StoreError;

use super::PgClickStore;
use crate::postgres::failed;

/// Builds a statement that deletes or updates a batch of a table's oldest rows. It negates the period, because the
/// indexes are on `-day` and `-quarter`.
#[rustfmt::skip]
macro_rules! oldest {
    ($table:literal, $period:literal, $limit:literal) => {
        oldest!(concat!("DELETE FROM ", $table), $table, $period, $limit, "true")
    };
    ($change:expr, $table:literal, $period:literal, $limit:literal, $condition:literal) => {
        concat!(
            "WITH done AS (", $change, " WHERE ctid = ANY (ARRAY (
                 SELECT ctid FROM ", $table, "
                 WHERE -", $period, " > -$1 AND -", $period, " <= -coalesce($3::integer, 0) AND ", $condition, "
                 ORDER BY -", $period, " DESC LIMIT ", $limit, " FOR UPDATE SKIP LOCKED
             )) RETURNING ", $period, ")
             SELECT count(*), max(", $period, ")::text FROM done"
        )
    };
}

pub(super) const CHUNKS: &str = "
    WITH done AS (
        DELETE FROM click_chunks WHERE ctid = ANY (ARRAY (
            SELECT ctid FROM click_chunks
            WHERE at < $1 AND (process, span) >= (coalesce(left($3, 36), repeat('0', 32))::uuid,
                                                  coalesce(substr($3, 37)::bigint, 0))
            ORDER BY process, span LIMIT $2 FOR UPDATE SKIP LOCKED
        )) RETURNING process, span
    )
    SELECT count(*), (SELECT concat(process, span) FROM done ORDER BY process DESC, span DESC LIMIT 1) FROM done";
pub(super) const DAYS: [&str; 5] = [
    oldest!("click_days", "day", "$2"),
    oldest!("click_leaders", "day", "$2"),
    // Smaller batches, because a row of `tag_sums` is about a hundred times as large as other rows.
    oldest!("tag_sums", "day", "$2 / 100 + 1"),
    // Only older releases fill these two tables.
    oldest!("summed_days", "day", "$2"),
    oldest!("summed_links", "day", "$2"),
];
pub(super) const QUARTERS: &str = oldest!("click_quarters", "quarter", "$2");
pub(super) const QUARTERS_OF_SUMS: &str =
    oldest!("UPDATE tag_sums SET quarters = NULL", "tag_sums", "day", "$2 / 100 + 1", "quarters IS NOT NULL");

impl PgClickStore {
    /// Runs each cleanup statement for one batch, from its position in `sweep`. Returns the number of affected rows.
    pub(super) async fn forget(
        &self,
        statements: &[&'static str],
        before: i64,
        sweep: &mut Sweep,
    ) -> Result<u64, StoreError> {
        let primary = self.servers.writable_primary()?;
        let mut deleted = 0;
        for &statement in statements {
            let position = sweep.positions.get(statement).cloned();
            if position == Some(None) {
                continue;
            }
            let batch = sqlx::query_as(statement).bind(before).bind(i64::from(sweep.limit)).bind(position.flatten());
            let deleting = async {
                let mut db = primary.pool.acquire().await?;
                // A bitmap scan would read and sort all old rows for each batch.
                let mut transaction = db.begin_with("BEGIN; SET LOCAL enable_bitmapscan = off").await?;
                let done = batch.fetch_one(&mut *transaction).await?;
                transaction.commit().await.map(|()| done)
            };
            let done = self.servers.run_on(&primary, deleting).await;
            let (rows, position): (i64, _) = done.map_err(failed("forget old clicks"))?;
            sweep.positions.insert(statement, position);
            deleted += rows.unsigned_abs();
        }
        Ok(deleted)
    }
}
