//! Counts clicks in Postgres. Several nodes may do this at the same time. All lock rows in the same order, and if two
//! nodes add the same chunk, the second waits until the first has committed.

mod reads;
mod rows;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use async_trait::async_trait;
use sqlx::{PgPool, Postgres, Transaction};
use stint_idgen::Key;
use stint_model::domain::access::OwnerId;
use stint_model::domain::statistics::leaders::Leaders;
use stint_model::domain::statistics::period::{Day, Quarter};
use stint_model::domain::statistics::subject::Subject;
use stint_model::domain::statistics::tally::History;
use stint_model::domain::timestamp::UnixMs;
use stint_model::ports::click_store::{
    ChunkId, ClickChunk, ClickStore, ClickTotals, HistoryQuery, Salt, Summing, Within,
};
use stint_model::ports::link_store::StoreError;

use super::connection::was_rolled_back;
use super::failed;
use super::servers::Servers;
use crate::click_sums::{Span, spans, sums, totals, was_added_whole};
use crate::summed::{self, Step};

/// How often a transaction is tried if Postgres cancels it in favour of another one.
const ATTEMPTS: usize = 5;
/// Begins a transaction whose statements all see the same clicks.
const SNAPSHOT: &str = "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY";

/// Counts clicks in Postgres.
#[derive(Debug)]
pub struct PgClickStore {
    servers: Arc<Servers>,
}

impl PgClickStore {
    /// Counts on the primary, and reads from a replica if there is one.
    pub const fn new(servers: Arc<Servers>) -> Self {
        Self { servers }
    }

    /// Reads from a replica, or from the primary if there is none or it fails. Repeats this if a connection is dead.
    async fn read<T, F>(&self, operation: &'static str, work: impl Fn(PgPool) -> F) -> Result<T, StoreError>
    where
        F: Future<Output = Result<T, sqlx::Error>>,
    {
        if let Some(replica) = self.servers.replica()
            && let Ok(found) = self.servers.ask_replica(work(replica)).await
        {
            return Ok(found);
        }
        self.servers.read(operation, work).await
    }

    async fn try_to_add(&self, chunks: &[ClickChunk], now: UnixMs) -> Result<u64, AddError> {
        let primary = self.servers.writable_primary().map_err(AddError::Store)?;
        let adding = async {
            let mut transaction = primary.pool.begin().await?;
            let fresh = record_chunks(&mut transaction, &spans(chunks.iter().map(|chunk| chunk.id)), now).await?;
            let sums = sums(chunks, fresh);
            rows::add(&mut transaction, &sums).await?;
            transaction.commit().await?;
            Ok(sums.clicks)
        };
        adding.await.map_err(|error: sqlx::Error| {
            if was_cancelled(&error) {
                return AddError::Cancelled(error);
            }
            self.servers.report_failure(&primary, &error);
            AddError::Store(failed("count clicks")(error))
        })
    }

    /// Runs each of `statements`, which delete up to `limit` rows below a number. Returns how many were deleted.
    async fn forget(
        &self,
        operation: &'static str,
        statements: &[(&'static str, i64)],
        limit: u32,
    ) -> Result<u64, StoreError> {
        let primary = self.servers.writable_primary()?;
        let mut deleted = 0;
        for (statement, before) in statements {
            let deleting = sqlx::query(*statement).bind(before).bind(i64::from(limit));
            let done =
                self.servers.run_on(&primary, deleting.execute(&primary.pool)).await.map_err(failed(operation))?;
            deleted += done.rows_affected();
        }
        Ok(deleted)
    }
}

/// Why a transaction failed.
enum AddError {
    /// Postgres cancelled it because of another one. Nothing was changed, and the next attempt may succeed.
    Cancelled(sqlx::Error),
    Store(StoreError),
}

#[async_trait]
impl ClickStore for PgClickStore {
    async fn add_chunks(&self, chunks: &[ClickChunk], now: UnixMs) -> Result<u64, StoreError> {
        let mut attempt = 1;
        loop {
            match self.try_to_add(chunks, now).await {
                Ok(counted) => return Ok(counted),
                Err(AddError::Store(error)) => return Err(error),
                Err(AddError::Cancelled(error)) if attempt == ATTEMPTS => return Err(failed("count clicks")(error)),
                Err(AddError::Cancelled(_)) => attempt += 1,
            }
        }
    }

    async fn divide_chunk(&self, whole: ChunkId, mark: ChunkId, now: UnixMs) -> Result<bool, StoreError> {
        let primary = self.servers.writable_primary()?;
        let dividing = async {
            let mut transaction = primary.pool.begin().await?;
            let fresh = record_chunks(&mut transaction, &spans([whole, mark]), now).await?;
            if was_added_whole(whole, mark, &fresh) {
                transaction.rollback().await.map(|()| false)
            } else {
                transaction.commit().await.map(|()| true)
            }
        };
        self.servers.run_on(&primary, dividing).await.map_err(failed("divide a chunk of clicks"))
    }

    async fn clicks(&self, subject: Subject, since: Day) -> Result<ClickTotals, StoreError> {
        // One statement, so that the total and the days are from the same moment.
        let find = |pool: PgPool| async move {
            let find = "SELECT NULL::integer AS day, clicks FROM click_totals WHERE key = $1
                        UNION ALL SELECT day, clicks FROM click_days WHERE key = $1 AND day >= $2 AND clicks > 0";
            sqlx::query_as(find).bind(subject.number()).bind(since.0).fetch_all(&pool).await
        };
        ClickTotals::from_rows(self.read("read a link's clicks", find).await?)
    }

    async fn totals(&self, keys: &[Key]) -> Result<HashMap<Key, u64>, StoreError> {
        let wanted: &Vec<i64> = &keys.iter().map(|key| key.get()).collect();
        let find = |pool: PgPool| async move {
            let find = "SELECT key, clicks FROM click_totals WHERE key = ANY($1)";
            sqlx::query_as(find).bind(wanted).fetch_all(&pool).await
        };
        totals(self.read("read the clicks of links", find).await?)
    }

    async fn history(&self, query: &HistoryQuery) -> Result<History, StoreError> {
        let find = |pool: PgPool| async move {
            if query.summed.is_empty() {
                return summed::history(&mut *pool.acquire().await?, query).await;
            }
            summed::history(&mut *pool.begin_with(SNAPSHOT).await?, query).await
        };
        self.read("read the history of clicks", find).await
    }

    async fn clicks_within(&self, wanted: Within<'_>) -> Result<HashMap<Subject, u64>, StoreError> {
        let find = |pool: PgPool| async move {
            if wanted.summed.is_empty() {
                return summed::clicks_within(&mut *pool.acquire().await?, wanted).await;
            }
            summed::clicks_within(&mut *pool.begin_with(SNAPSHOT).await?, wanted).await
        };
        self.read("count the clicks of a period", find).await
    }

    async fn sum_up(&self, work: &Summing) -> Result<bool, StoreError> {
        // A replica may not have the step before this one yet.
        let read = |pool: PgPool| async move { Step::next(&mut *pool.begin_with(SNAPSHOT).await?, work).await };
        let Some(step) = &self.servers.read("add up past clicks", read).await? else { return Ok(false) };
        let store = |pool: PgPool| async move {
            let mut transaction = pool.begin().await?;
            let is_next = step.store(&mut *transaction).await?;
            if is_next {
                rows::add_summed(&mut transaction, &step.tallies).await?;
            }
            transaction.commit().await.map(|()| is_next)
        };
        Ok(self.servers.write("store the sums of past clicks", was_rolled_back, store).await?.1)
    }

    async fn clicked_links(&self, day: Day, limit: u32) -> Result<Vec<(OwnerId, Vec<String>)>, StoreError> {
        let find = |pool: PgPool| async move {
            let find = "SELECT owner_id::bigint, coalesce(tags, '{}') FROM links WHERE url IS NOT NULL
                        AND key = ANY (ARRAY (SELECT key FROM click_days WHERE -day = -$1::integer LIMIT $2))";
            sqlx::query_as(find).bind(day.0).bind(i64::from(limit)).fetch_all(&pool).await
        };
        let links: Vec<(i64, Vec<String>)> = self.read("find the links that were clicked", find).await?;
        Ok(links.into_iter().map(|(owner, tags)| (OwnerId(owner), tags)).collect())
    }

    async fn leaders(&self, of: Subject, first: Day, last: Day) -> Result<Vec<Leaders>, StoreError> {
        let find = |pool: PgPool| async move {
            let find = "SELECT links FROM click_leaders WHERE key = $1 AND day BETWEEN $2 AND $3";
            sqlx::query_scalar(find).bind(of.number()).bind(first.0).bind(last.0).fetch_all(&pool).await
        };
        let days: Vec<Vec<u8>> = self.read("find the links with the most clicks", find).await?;
        Ok(days.iter().map(|links| Leaders::from_stored(links)).collect())
    }

    async fn remove_clicks(&self, link: Key, groups: &[Subject], day: Day) -> Result<(), StoreError> {
        let remove = |pool: PgPool| async move {
            let mut transaction = pool.begin().await?;
            rows::remove(&mut transaction, link, groups, day).await?;
            transaction.commit().await
        };
        self.servers.write("reset a link's statistics", was_rolled_back, remove).await.map(drop)
    }

    async fn visitor_salts(&self, day: Day, proposed: [Salt; 2]) -> Result<[Salt; 2], StoreError> {
        let primary = self.servers.writable_primary()?;
        let reading = async {
            sqlx::query("DELETE FROM visitor_salts WHERE day < $1").bind(day.0).execute(&primary.pool).await?;
            let mut salts = proposed;
            for (day, salt) in (day.0..).zip(&mut salts) {
                // If two nodes do this at the same time, both get the salt of the first.
                let stored: Vec<u8> = sqlx::query_scalar(
                    "INSERT INTO visitor_salts AS held (day, salt) VALUES ($1, $2)
                     ON CONFLICT (day) DO UPDATE SET salt = held.salt RETURNING salt",
                )
                .bind(day)
                .bind(salt.to_vec())
                .fetch_one(&primary.pool)
                .await?;
                *salt = Salt::try_from(stored).map_err(|_| sqlx::Error::Decode("a salt has 16 bytes".into()))?;
            }
            Ok(salts)
        };
        self.servers.run_on(&primary, reading).await.map_err(failed("read the salts of visitors"))
    }

    async fn forget_chunks_before(&self, moment: UnixMs, limit: u32) -> Result<u64, StoreError> {
        let chunks = "DELETE FROM click_chunks WHERE (process, span) IN
             (SELECT process, span FROM click_chunks WHERE at < $1 ORDER BY process, span LIMIT $2
              FOR UPDATE SKIP LOCKED)";
        self.forget("forget chunks of clicks", &[(chunks, moment.get())], limit).await
    }

    async fn forget_counts_before(&self, day: Day, quarter: Quarter, limit: u32) -> Result<u64, StoreError> {
        let days = "DELETE FROM click_days WHERE ctid = ANY (ARRAY
             (SELECT ctid FROM click_days WHERE -day > -$1 ORDER BY -day DESC LIMIT $2 FOR UPDATE SKIP LOCKED))";
        let quarters = "DELETE FROM click_quarters WHERE ctid = ANY (ARRAY
             (SELECT ctid FROM click_quarters WHERE -quarter > -$1 ORDER BY -quarter DESC LIMIT $2
              FOR UPDATE SKIP LOCKED))";
        let leaders = "DELETE FROM click_leaders WHERE ctid = ANY (ARRAY
             (SELECT ctid FROM click_leaders WHERE day < $1 LIMIT $2 FOR UPDATE SKIP LOCKED))";
        let summed_days = "DELETE FROM summed_days WHERE ctid = ANY (ARRAY
             (SELECT ctid FROM summed_days WHERE -day > -$1 ORDER BY -day DESC LIMIT $2 FOR UPDATE SKIP LOCKED))";
        let summed_links = "DELETE FROM summed_links WHERE ctid = ANY (ARRAY
             (SELECT ctid FROM summed_links WHERE day < $1 LIMIT $2 FOR UPDATE SKIP LOCKED))";
        let of_days = [days, leaders, summed_days, summed_links].map(|statement| (statement, day.0.into()));
        let statements = [&of_days[..], &[(quarters, quarter.0.into())]].concat();
        self.forget("forget old clicks", &statements, limit).await
    }
}

/// Records the numbers of chunks. Returns which of them are new.
async fn record_chunks(
    transaction: &mut Transaction<'_, Postgres>,
    spans: &BTreeMap<Span, i64>,
    now: UnixMs,
) -> Result<BTreeMap<Span, i64>, sqlx::Error> {
    let processes: Vec<String> = spans.keys().map(|(process, _)| format!("{process:032x}")).collect();
    let numbers: Vec<i64> = spans.keys().map(|(_, span)| *span).collect();
    let bits: Vec<i64> = spans.values().copied().collect();
    let rows: Vec<(String, i64, i64)> = sqlx::query_as(
        "INSERT INTO click_chunks AS held (process, span, seen, fresh, at)
         SELECT process, span, seen, seen, $4
         FROM unnest($1::text[]::uuid[], $2::bigint[], $3::bigint[]) AS given (process, span, seen)
         ORDER BY process, span
         ON CONFLICT (process, span) DO UPDATE SET
             fresh = excluded.seen & ~held.seen, seen = held.seen | excluded.seen, at = greatest(held.at, excluded.at)
         RETURNING replace(process::text, '-', ''), span, fresh",
    )
    .bind(processes)
    .bind(numbers)
    .bind(bits)
    .bind(now.get())
    .fetch_all(&mut **transaction)
    .await?;
    let fresh = rows.into_iter().map(|(process, span, fresh)| {
        let process = u128::from_str_radix(&process, 16).map_err(|error| sqlx::Error::Decode(error.into()))?;
        Ok(((process, span), fresh))
    });
    fresh.collect()
}

/// Whether Postgres cancelled the transaction because of another one: a deadlock (40P01) or a conflict (40001).
fn was_cancelled(error: &sqlx::Error) -> bool {
    let code = error.as_database_error().and_then(sqlx::error::DatabaseError::code);
    matches!(code.as_deref(), Some("40P01" | "40001"))
}
