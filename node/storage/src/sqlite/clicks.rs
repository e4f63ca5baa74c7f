//! Counts clicks, in the same file as the links.

mod queue;
mod reads;
mod rows;

use std::collections::HashMap;

use async_trait::async_trait;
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

use super::{SqliteStore, begin, failed};
use crate::clicks::reads::{clicks_of_each, first_day, history};
use crate::clicks::rows::numbers;
use crate::clicks::{reset, retention, sums};
use crate::columns::key;

#[async_trait]
impl ClickStore for SqliteStore {
    async fn clicks(&self, subject: Subject, since: Day) -> Result<ClickTotals, StoreError> {
        // One statement, so that the total and the days are from the same moment.
        let rows: Vec<(Option<i32>, i64)> = sqlx::query_as(
            "SELECT NULL AS day, clicks FROM click_totals WHERE key = ?1
             UNION ALL SELECT day, clicks FROM click_days WHERE key = ?1 AND day >= ?2 AND clicks > 0",
        )
        .bind(subject.number())
        .bind(since.0)
        .fetch_all(&self.readers)
        .await
        .map_err(failed("read a link's clicks"))?;
        ClickTotals::from_rows(rows)
    }

    async fn totals(&self, subjects: &[Subject]) -> Result<HashMap<Subject, u64>, StoreError> {
        let keys: serde_json::Value = numbers(subjects).into();
        let select = "SELECT key, clicks FROM click_totals WHERE key IN (SELECT value FROM json_each(?))";
        let query = sqlx::query_as(select).bind(keys.to_string());
        query.fetch_all(&self.readers).await.map(Subject::with_clicks).map_err(failed("read the clicks of links"))
    }

    async fn first_day(&self, subjects: &[Subject]) -> Result<Option<Day>, StoreError> {
        let read = async { first_day(&mut *self.readers.acquire().await?, subjects).await };
        read.await.map_err(failed("find the first day with clicks"))
    }

    async fn history(&self, query: &HistoryQuery) -> Result<History, StoreError> {
        let read = async { history(&mut *self.readers.acquire().await?, query).await };
        read.await.map_err(failed("read the history of clicks"))
    }

    async fn unsummed_days(&self, of: SumsOf, links: &[Subject], today: Day) -> Result<Vec<Day>, StoreError> {
        let find = async { sums::missing(&mut *self.readers.acquire().await?, of, links, today).await };
        find.await.map_err(failed("find the sums of a tag"))
    }

    async fn sum_day(&self, of: SumsOf, links: &[Subject], day: Day) -> Result<(), StoreError> {
        let add_up = async { sums::add_up(&mut *self.readers.acquire().await?, of, links, day).await };
        let Some((stamp, sum)) = add_up.await.map_err(failed("add up a day of a tag"))? else { return Ok(()) };
        let save = sqlx::query(sums::SAVE).bind(of.0).bind(stamp).bind(day.0);
        let save = save.bind(sum.links).bind(sum.whole).bind(sum.quarters);
        let mut writer = self.writer().await?;
        save.execute(&mut *writer).await.map_err(failed("store the sum of a tag"))?;
        writer.done();
        Ok(())
    }

    async fn clicks_of_each(
        &self,
        subjects: &[Subject],
        window: Window,
        campaign: Option<&str>,
    ) -> Result<HashMap<Subject, u64>, StoreError> {
        let read = async { clicks_of_each(&mut *self.readers.acquire().await?, subjects, window, campaign).await };
        read.await.map_err(failed("count the clicks of a period"))
    }

    async fn leaders(&self, of: Subject, first: Day, last: Day) -> Result<Vec<Leaders>, StoreError> {
        let find = sqlx::query_scalar("SELECT links FROM click_leaders WHERE key = ? AND day BETWEEN ? AND ?");
        let days = find.bind(of.number()).bind(first.0).bind(last.0).fetch_all(&self.readers).await;
        let days: Vec<Vec<u8>> = days.map_err(failed("find the links with the most clicks"))?;
        Ok(days.iter().map(|links| Leaders::from_stored(links)).collect())
    }

    async fn reset(&self, reset: &Reset) -> Result<ResetProgress, StoreError> {
        let failed = failed("reset a link's statistics");
        let mut writer = self.writer().await?;
        let mut transaction = begin!(writer, "begin resetting a link's statistics");
        reset::record(&mut *transaction, reset).await.map_err(&failed)?;
        let progress = reset::first_step(&mut *transaction, Subject::link(reset.link)).await.map_err(&failed)?;
        transaction.commit().await.map_err(failed)?;
        writer.done();
        Ok(progress)
    }

    async fn continue_reset(&self, link: Key) -> Result<ResetProgress, StoreError> {
        let failed = failed("reset a link's statistics");
        let mut writer = self.writer().await?;
        let mut transaction = begin!(writer, "continue resetting a link's statistics");
        let progress = reset::next_step(&mut *transaction, Subject::link(link)).await.map_err(&failed)?;
        transaction.commit().await.map_err(failed)?;
        writer.done();
        Ok(progress)
    }

    async fn unfinished_reset(&self) -> Result<Option<Key>, StoreError> {
        let find = sqlx::query_scalar("SELECT key FROM unfinished_resets ORDER BY random() LIMIT 1");
        find.fetch_optional(&self.readers).await.map_err(failed("look for unfinished resets"))?.map(key).transpose()
    }

    async fn visitor_salts(&self, day: Day, proposed: [Salt; 2]) -> Result<[Salt; 2], StoreError> {
        let mut writer = self.writer().await?;
        let failed = failed("read the salts of visitors");
        sqlx::query("DELETE FROM visitor_salts WHERE day < ?")
            .bind(day.0)
            .execute(&mut *writer)
            .await
            .map_err(&failed)?;
        let mut salts = proposed;
        for (day, salt) in (day.0..).zip(&mut salts) {
            let stored: Vec<u8> = sqlx::query_scalar(
                "INSERT INTO visitor_salts (day, salt) VALUES (?1, ?2)
                 ON CONFLICT (day) DO UPDATE SET salt = visitor_salts.salt RETURNING salt",
            )
            .bind(day)
            .bind(salt.to_vec())
            .fetch_one(&mut *writer)
            .await
            .map_err(&failed)?;
            *salt = Salt::try_from(stored).map_err(|_| StoreError::Corrupt { what: "the salt of visitors" })?;
        }
        writer.done();
        Ok(salts)
    }

    async fn retention(&self) -> Result<[StoredRetention; 2], StoreError> {
        let find = "SELECT (SELECT value FROM settings WHERE name = ?), (SELECT value FROM settings WHERE name = ?),
                           (SELECT min(day) FROM click_days), (SELECT min(quarter) FROM click_quarters)";
        let find = sqlx::query_as(find).bind(SETTINGS[0]).bind(SETTINGS[1]).fetch_one(&self.readers);
        find.await.map(retention::decode).map_err(failed("read the retention"))
    }

    async fn remember_retention(&self, setting: &str, days: u16) -> Result<(), StoreError> {
        let mut writer = self.writer().await?;
        let remember = sqlx::query(retention::REMEMBER).bind(setting).bind(days.to_string());
        remember.execute(&mut *writer).await.map_err(failed("remember the retention"))?;
        writer.done();
        Ok(())
    }

    async fn forget_chunks_before(&self, moment: UnixMs, sweep: &mut Sweep) -> Result<u64, StoreError> {
        let mut writer = self.writer().await?;
        let done = sqlx::query(
            "DELETE FROM click_chunks WHERE (process, span) IN
             (SELECT process, span FROM click_chunks WHERE at < ? LIMIT ?)",
        )
        .bind(moment.get())
        .bind(sweep.limit)
        .execute(&mut *writer)
        .await
        .map_err(failed("forget chunks of clicks"))?;
        writer.done();
        Ok(done.rows_affected())
    }

    async fn forget_counts_before(&self, day: Day, quarter: Quarter, sweep: &mut Sweep) -> Result<u64, StoreError> {
        let statements = [
            (
                "DELETE FROM click_days WHERE (key, day) IN
                 (SELECT key, day FROM click_days WHERE day < ? ORDER BY day LIMIT ?)",
                day.0,
            ),
            (
                "DELETE FROM click_quarters WHERE (key, quarter) IN
                 (SELECT key, quarter FROM click_quarters WHERE quarter < ? ORDER BY quarter LIMIT ?)",
                quarter.0,
            ),
            ("DELETE FROM click_leaders WHERE rowid IN (SELECT rowid FROM click_leaders WHERE day < ? LIMIT ?)", day.0),
            // Smaller batches, because a row of `tag_sums` is about a hundred times as large as other rows.
            ("DELETE FROM tag_sums WHERE rowid IN (SELECT rowid FROM tag_sums WHERE day < ? LIMIT ? / 100 + 1)", day.0),
            (
                "UPDATE tag_sums SET quarters = NULL WHERE rowid IN
                 (SELECT rowid FROM tag_sums WHERE day < ? AND quarters IS NOT NULL LIMIT ? / 100 + 1)",
                quarter.day().0,
            ),
            // Only older releases fill these two tables.
            ("DELETE FROM summed_days WHERE rowid IN (SELECT rowid FROM summed_days WHERE day < ? LIMIT ?)", day.0),
            ("DELETE FROM summed_links WHERE key IN (SELECT key FROM summed_links WHERE day < ? LIMIT ?)", day.0),
        ];
        let mut writer = self.writer().await?;
        let mut deleted = 0;
        for (statement, before) in statements {
            let done = sqlx::query(statement).bind(before).bind(sweep.limit).execute(&mut *writer).await;
            deleted += done.map_err(failed("forget old clicks"))?.rows_affected();
        }
        writer.done();
        Ok(deleted)
    }
}
