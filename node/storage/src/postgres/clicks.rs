//! The statistics of clicks in Postgres.

mod cleanup;
mod counting;
mod queue;
mod reads;
mod rows;
#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::sync::Arc;

use async_trait::async_trait;
use parking_lot::Mutex;
use sqlx::{Connection as _, Postgres, Transaction};
use stint_idgen::Key;
use stint_model::links::ports::click_store::{
    ClickStore, ClickTotals, HistoryQuery, Reset, ResetProgress, Salt, SumsOf, Sweep,
};
use stint_model::links::statistics::leaders::Leaders;
use stint_model::links::statistics::period::{Day, Quarter, Window};
use stint_model::links::statistics::retention::{SETTINGS, StoredRetention};
use stint_model::links::statistics::subject::Subject;
use stint_model::links::statistics::tally::History;
use stint_model::ports::store_error::StoreError;
use stint_model::values::timestamp::UnixMs;

use super::Connection;
use super::connection::was_rolled_back;
use super::failed;
use super::servers::Servers;
use super::statements::within;
use crate::clicks::reads::{clicks_of_each, first_day, history};
use crate::clicks::rows::numbers;
use crate::clicks::{reset, retention, sums};
use crate::columns::key;

/// Prepares a transaction that changes the statistics. A row lock on `click_turn` serializes these transactions.
///
/// Hash and merge joins are disabled. To join thousands of keys, Postgres would often scan the whole table, and keep
/// this plan while the table grows.
const LOCK: &str = "SELECT set_config('enable_hashjoin', 'off', true), set_config('enable_mergejoin', 'off', true)
                    FROM click_turn FOR UPDATE";

/// Counts clicks in Postgres.
#[derive(Debug)]
pub struct PgClickStore {
    servers: Arc<Servers>,
    queue_start: Mutex<Option<queue::QueueStart>>,
}

impl PgClickStore {
    /// Counts on the primary, and reads from a replica if there is one.
    pub const fn new(servers: Arc<Servers>) -> Self {
        Self { servers, queue_start: Mutex::new(None) }
    }

    /// Reads from a replica, or from the primary if there is none or it fails. Repeats this if a connection is dead.
    async fn read<T, F>(&self, operation: &'static str, work: impl Fn(Connection) -> F) -> Result<T, StoreError>
    where
        F: Future<Output = Result<T, sqlx::Error>>,
    {
        let work = &work;
        if let Some(replica) = self.servers.replica() {
            let reading = async { work(replica.acquire().await?).await };
            let answer = within(self.servers.replica_time_limit(), reading).await;
            self.servers.note_replica_read(answer.as_ref().err());
            if let Ok(found) = answer {
                return Ok(found);
            }
        }
        self.servers.read(operation, work).await
    }

    /// Writes on the primary. Repeats this if Postgres has rolled it back, for example after a deadlock.
    async fn write<T, F>(&self, operation: &'static str, work: impl Fn(Connection) -> F) -> Result<T, StoreError>
    where
        F: Future<Output = Result<T, sqlx::Error>>,
    {
        Ok(self.servers.write(operation, was_rolled_back, work).await?.1)
    }
}

#[async_trait]
impl ClickStore for PgClickStore {
    async fn clicks(&self, subject: Subject, since: Day) -> Result<ClickTotals, StoreError> {
        // One statement, so that the total and the days are from the same moment.
        let find = |mut db: Connection| async move {
            let find = "SELECT NULL::integer AS day, clicks FROM click_totals WHERE key = $1
                        UNION ALL SELECT day, clicks FROM click_days WHERE key = $1 AND day >= $2 AND clicks > 0";
            sqlx::query_as(find).bind(subject.number()).bind(since.0).fetch_all(&mut *db).await
        };
        ClickTotals::from_rows(self.read("read a link's clicks", find).await?)
    }

    async fn totals(&self, subjects: &[Subject]) -> Result<HashMap<Subject, u64>, StoreError> {
        let wanted = &numbers(subjects);
        let find = |mut db: Connection| async move {
            let find = "SELECT key, clicks FROM click_totals WHERE key = ANY($1)";
            sqlx::query_as(find).bind(wanted).fetch_all(&mut *db).await
        };
        self.read("read the clicks of links", find).await.map(Subject::with_clicks)
    }

    async fn first_day(&self, subjects: &[Subject]) -> Result<Option<Day>, StoreError> {
        let find = |mut db: Connection| async move { first_day(&mut *db, subjects).await };
        self.read("find the first day with clicks", find).await
    }

    async fn history(&self, query: &HistoryQuery) -> Result<History, StoreError> {
        let find = |mut db: Connection| async move { history(&mut *db, query).await };
        self.read("read the history of clicks", find).await
    }

    async fn unsummed_days(&self, of: SumsOf, links: &[Subject], today: Day) -> Result<Vec<Day>, StoreError> {
        let find = |mut db: Connection| async move { sums::missing(&mut *db, of, links, today).await };
        self.read("find the sums of a tag", find).await
    }

    async fn sum_day(&self, of: SumsOf, links: &[Subject], day: Day) -> Result<(), StoreError> {
        let add_up = |mut db: Connection| async move { sums::add_up(&mut *db, of, links, day).await };
        let Some((stamp, sum)) = &self.read("add up a day of a tag", add_up).await? else { return Ok(()) };
        let save = |mut db: Connection| async move {
            let save = sqlx::query(sums::SAVE).bind(of.0).bind(stamp).bind(day.0);
            save.bind(&sum.links).bind(&sum.whole).bind(&sum.quarters).execute(&mut *db).await.map(drop)
        };
        self.write("store the sum of a tag", save).await
    }

    async fn clicks_of_each(
        &self,
        subjects: &[Subject],
        window: Window,
        campaign: Option<&str>,
    ) -> Result<HashMap<Subject, u64>, StoreError> {
        let find = |mut db: Connection| async move { clicks_of_each(&mut *db, subjects, window, campaign).await };
        self.read("count the clicks of a period", find).await
    }

    async fn leaders(&self, of: Subject, first: Day, last: Day) -> Result<Vec<Leaders>, StoreError> {
        let find = |mut db: Connection| async move {
            let find = "SELECT links FROM click_leaders WHERE key = $1 AND day BETWEEN $2 AND $3";
            sqlx::query_scalar(find).bind(of.number()).bind(first.0).bind(last.0).fetch_all(&mut *db).await
        };
        let days: Vec<Vec<u8>> = self.read("find the links with the most clicks", find).await?;
        Ok(days.iter().map(|links| Leaders::from_stored(links)).collect())
    }

    async fn reset(&self, reset: &Reset) -> Result<ResetProgress, StoreError> {
        let begin = |mut db: Connection| async move {
            let mut transaction = db.begin().await?;
            reset::record(&mut *transaction, reset).await?;
            lock_statistics(&mut transaction).await?;
            let progress = reset::first_step(&mut *transaction, Subject::link(reset.link)).await?;
            transaction.commit().await.map(|()| progress)
        };
        self.write("reset a link's statistics", begin).await
    }

    async fn continue_reset(&self, link: Key) -> Result<ResetProgress, StoreError> {
        let step = |mut db: Connection| async move {
            let mut transaction = db.begin().await?;
            let lock = sqlx::query("SELECT FROM unfinished_resets WHERE key = $1 FOR UPDATE").bind(link.get());
            let mut progress = ResetProgress::Finished;
            if lock.fetch_optional(&mut *transaction).await?.is_some() {
                lock_statistics(&mut transaction).await?;
                progress = reset::next_step(&mut *transaction, Subject::link(link)).await?;
            }
            transaction.commit().await.map(|()| progress)
        };
        self.write("reset a link's statistics", step).await
    }

    async fn unfinished_reset(&self) -> Result<Option<Key>, StoreError> {
        // Finds nothing while another node takes a step. Otherwise, counting would wait for a step of every node.
        let find = "WITH free AS (SELECT key FROM unfinished_resets FOR SHARE SKIP LOCKED)
                    SELECT key FROM free WHERE (SELECT count(*) FROM free) = (SELECT count(*) FROM unfinished_resets)
                    ORDER BY random() LIMIT 1";
        let find = |mut db: Connection| async move { sqlx::query_scalar(find).fetch_optional(&mut *db).await };
        self.servers.read("look for unfinished resets", find).await?.map(key).transpose()
    }

    async fn visitor_salts(&self, day: Day, proposed: [Salt; 2]) -> Result<[Salt; 2], StoreError> {
        let primary = self.servers.writable_primary()?;
        let reading = async {
            let mut db = primary.pool.acquire().await?;
            sqlx::query("DELETE FROM visitor_salts WHERE day < $1").bind(day.0).execute(&mut *db).await?;
            let mut salts = proposed;
            for (day, salt) in (day.0..).zip(&mut salts) {
                // If two nodes do this at the same time, both get the salt of the first.
                let propose =
                    sqlx::query("INSERT INTO visitor_salts (day, salt) VALUES ($1, $2) ON CONFLICT (day) DO NOTHING");
                propose.bind(day).bind(salt.to_vec()).execute(&mut *db).await?;
                let find = sqlx::query_scalar("SELECT salt FROM visitor_salts WHERE day = $1").bind(day);
                // A node whose clock is ahead may have deleted the day again.
                let Some::<Vec<u8>>(stored) = find.fetch_optional(&mut *db).await? else { continue };
                *salt = Salt::try_from(stored).map_err(|_| sqlx::Error::Decode("a salt has 16 bytes".into()))?;
            }
            Ok(salts)
        };
        self.servers.run_on(&primary, reading).await.map_err(failed("read the salts of visitors"))
    }

    async fn retention(&self) -> Result<[StoredRetention; 2], StoreError> {
        // The indexes are on `-day` and `-quarter`.
        let find = "SELECT (SELECT value FROM settings WHERE name = $1), (SELECT value FROM settings WHERE name = $2),
                           (SELECT -max(-day) FROM click_days), (SELECT -max(-quarter) FROM click_quarters)";
        let primary = self.servers.primary()?;
        let find = sqlx::query_as(find).bind(SETTINGS[0]).bind(SETTINGS[1]);
        let find = async { find.fetch_one(&mut *primary.pool.acquire().await?).await };
        self.servers.run_on(&primary, find).await.map(retention::decode).map_err(failed("read the retention"))
    }

    async fn remember_retention(&self, setting: &str, days: u16) -> Result<(), StoreError> {
        let remember = |mut db: Connection| async move {
            sqlx::query(retention::REMEMBER).bind(setting).bind(days.to_string()).execute(&mut *db).await.map(drop)
        };
        self.write("remember the retention", remember).await
    }

    async fn forget_chunks_before(&self, moment: UnixMs, sweep: &mut Sweep) -> Result<u64, StoreError> {
        self.forget(&[cleanup::CHUNKS], moment.get(), sweep).await
    }

    async fn forget_counts_before(&self, day: Day, quarter: Quarter, sweep: &mut Sweep) -> Result<u64, StoreError> {
        let days = self.forget(&cleanup::DAYS, day.0.into(), sweep).await?;
        let quarters = self.forget(&[cleanup::QUARTERS], quarter.0.into(), sweep).await?;
        Ok(days + quarters + self.forget(&[cleanup::QUARTERS_OF_SUMS], quarter.day().0.into(), sweep).await?)
    }
}

async fn lock_statistics(transaction: &mut Transaction<'_, Postgres>) -> sqlx::Result<()> {
    sqlx::query(LOCK).execute(&mut **transaction).await.map(drop)
}
