//! The change record: a table of recently changed links. Every node reads it twice a second, to invalidate its caches.

use async_trait::async_trait;
use stint_model::links::ports::change_feed::{Change, ChangeFeed, ChangePage, FeedPosition};
use stint_model::ports::store_error::StoreError;

use super::Connection;
use super::{PgStore, failed};
use crate::columns::key;

/// Selects the changes in `$2`, the gaps of earlier reads, the change `$1`, and up to `$3` later ones. The first
/// `SELECT` only needs gaps up to `$1`, because the second finds all later changes.
const READ: &str = "
    (SELECT seq, key, version FROM changes WHERE seq = ANY($2 || $1) AND seq <= $1)
    UNION ALL
    (SELECT seq, key, version FROM changes WHERE seq > $1 ORDER BY seq LIMIT $3)
    ORDER BY seq";

/// Inserts a placeholder entry if the table `changes` is empty. The entry changes nothing, because no link has
/// version 0. The lock waits for changes in progress, so that none of them appears later with a lower number. The
/// key is random, so that a node can tell this entry from the one before a truncation.
const BEGIN: &str = "
    LOCK TABLE changes IN SHARE ROW EXCLUSIVE MODE;
    INSERT INTO changes (key, version) SELECT 1 + floor(random() * 1e9), 0 WHERE NOT EXISTS (SELECT FROM changes)";

/// Deletes old rows of `changes`. Finds the highest sequence number up to which all entries are over an hour old, and
/// deletes the entries before it. The numbers are not strictly in the order of time. If a higher number were deleted
/// before a lower one, the record would have an undetected gap.
const FORGET: &str = "
    DELETE FROM changes WHERE seq <
        (SELECT max(seq) FROM (SELECT seq, max(at) OVER (ORDER BY seq) AS latest FROM changes ORDER BY seq LIMIT 10000)
                              AS lowest
         WHERE latest < now() - interval '1 hour')";

#[async_trait]
impl ChangeFeed for PgStore {
    async fn beginning(&self) -> Result<FeedPosition, StoreError> {
        let primary = self.servers.primary()?;
        let finding = async {
            let mut db = primary.pool.acquire().await?;
            loop {
                let find = sqlx::query_scalar("SELECT min(seq) - 1 FROM changes");
                let found: Option<i64> = find.fetch_one(&mut *db).await?;
                if let Some(seq) = found {
                    return Ok(FeedPosition { timeline: primary.timeline, seq });
                }
                sqlx::raw_sql(BEGIN).execute(&mut *db).await?;
            }
        };
        self.servers.run_on(&primary, finding).await.map_err(failed("find the oldest change"))
    }

    async fn read(&self, after: i64, missing: &[i64], limit: usize) -> Result<ChangePage, StoreError> {
        let primary = self.servers.primary()?;
        let query = sqlx::query_as(READ).bind(after).bind(missing).bind(i64::try_from(limit).unwrap_or(i64::MAX));
        let reading = async { query.fetch_all(&mut *primary.pool.acquire().await?).await };
        let rows: Result<Vec<(i64, i64, i32)>, _> = self.servers.run_on(&primary, reading).await;
        let changes = rows
            .map_err(failed("read changes"))?
            .into_iter()
            .map(|(seq, of, version)| Ok(Change { seq, key: key(of)?, version: i64::from(version) }));
        let mut changes = changes.collect::<Result<Vec<_>, StoreError>>()?;
        let previous = changes.iter().copied().find(|change| change.seq == after);
        changes.retain(|change| change.seq != after || missing.contains(&after));
        changes.truncate(limit);
        Ok(ChangePage { timeline: primary.timeline, previous, changes })
    }

    fn later_timeline(&self) -> Option<u32> {
        self.servers.later_timeline()
    }

    async fn forget_old_changes(&self) -> Result<u64, StoreError> {
        let forget = |mut db: Connection| async move { sqlx::query(FORGET).execute(&mut *db).await };
        Ok(self.run_repeatable("forget old changes", forget).await?.rows_affected())
    }
}
