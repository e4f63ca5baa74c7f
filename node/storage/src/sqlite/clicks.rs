//! Counts clicks, in the same file as the links.

mod reads;
mod rows;

use std::collections::{BTreeMap, HashMap};

use async_trait::async_trait;
use sqlx::{Sqlite, Transaction};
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

use super::{SqliteStore, begin, failed};
use crate::click_sums::{Span, spans, sums, totals, was_added_whole};
use crate::summed::{self, Step};

#[async_trait]
impl ClickStore for SqliteStore {
    async fn add_chunks(&self, chunks: &[ClickChunk], now: UnixMs) -> Result<u64, StoreError> {
        let mut writer = self.writer().await?;
        let mut transaction = begin!(writer, "begin counting clicks");
        let mut fresh = BTreeMap::new();
        for (span, bits) in spans(chunks.iter().map(|chunk| chunk.id)) {
            fresh.insert(span, record_chunks(&mut transaction, span, bits, now).await?);
        }
        let sums = sums(chunks, fresh);
        rows::add(&mut transaction, &sums).await?;
        transaction.commit().await.map_err(failed("commit clicks"))?;
        writer.done();
        Ok(sums.clicks)
    }

    async fn divide_chunk(&self, whole: ChunkId, mark: ChunkId, now: UnixMs) -> Result<bool, StoreError> {
        let mut writer = self.writer().await?;
        let mut transaction = begin!(writer, "begin dividing a chunk of clicks");
        let mut fresh = BTreeMap::new();
        for (span, bits) in spans([whole, mark]) {
            fresh.insert(span, record_chunks(&mut transaction, span, bits, now).await?);
        }
        let is_divided = !was_added_whole(whole, mark, &fresh);
        let ended = if is_divided { transaction.commit().await } else { transaction.rollback().await };
        ended.map_err(failed("divide a chunk of clicks"))?;
        writer.done();
        Ok(is_divided)
    }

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

    async fn totals(&self, keys: &[Key]) -> Result<HashMap<Key, u64>, StoreError> {
        let keys: serde_json::Value = keys.iter().map(|key| key.get()).collect();
        let select = "SELECT key, clicks FROM click_totals WHERE key IN (SELECT value FROM json_each(?))";
        let query = sqlx::query_as(select).bind(keys.to_string());
        totals(query.fetch_all(&self.readers).await.map_err(failed("read the clicks of links"))?)
    }

    async fn history(&self, query: &HistoryQuery) -> Result<History, StoreError> {
        let read = async { summed::history(&mut *self.readers.begin().await?, query).await };
        read.await.map_err(failed("read the history of clicks"))
    }

    async fn clicks_within(&self, wanted: Within<'_>) -> Result<HashMap<Subject, u64>, StoreError> {
        let read = async { summed::clicks_within(&mut *self.readers.begin().await?, wanted).await };
        read.await.map_err(failed("count the clicks of a period"))
    }

    async fn sum_up(&self, work: &Summing) -> Result<bool, StoreError> {
        let read = async { Step::next(&mut *self.readers.begin().await?, work).await };
        let Some(step) = read.await.map_err(failed("add up past clicks"))? else { return Ok(false) };
        let (mut writer, failed) = (self.writer().await?, failed("store the sums of past clicks"));
        let mut transaction = begin!(writer, "begin storing the sums of past clicks");
        let is_next = step.store(&mut *transaction).await.map_err(&failed)?;
        if is_next {
            rows::add_summed(&mut transaction, &step.tallies).await?;
        }
        transaction.commit().await.map_err(failed)?;
        writer.done();
        Ok(is_next)
    }

    async fn clicked_links(&self, day: Day, limit: u32) -> Result<Vec<(OwnerId, Vec<String>)>, StoreError> {
        let find = "SELECT owner_id, coalesce(tags, '[]') FROM links
                    WHERE url IS NOT NULL AND key IN (SELECT key FROM click_days WHERE day = ? LIMIT ?)";
        let links = sqlx::query_as(find).bind(day.0).bind(limit).fetch_all(&self.readers).await;
        let links: Vec<(i64, String)> = links.map_err(failed("find the links that were clicked"))?;
        let read = |(owner, tags): (i64, String)| (OwnerId(owner), serde_json::from_str(&tags).unwrap_or_default());
        Ok(links.into_iter().map(read).collect())
    }

    async fn leaders(&self, of: Subject, first: Day, last: Day) -> Result<Vec<Leaders>, StoreError> {
        let find = sqlx::query_scalar("SELECT links FROM click_leaders WHERE key = ? AND day BETWEEN ? AND ?");
        let days = find.bind(of.number()).bind(first.0).bind(last.0).fetch_all(&self.readers).await;
        let days: Vec<Vec<u8>> = days.map_err(failed("find the links with the most clicks"))?;
        Ok(days.iter().map(|links| Leaders::from_stored(links)).collect())
    }

    async fn remove_clicks(&self, link: Key, groups: &[Subject], day: Day) -> Result<(), StoreError> {
        let mut writer = self.writer().await?;
        let mut transaction = begin!(writer, "begin resetting a link's statistics");
        rows::remove(&mut transaction, link, groups, day).await?;
        transaction.commit().await.map_err(failed("reset a link's statistics"))?;
        writer.done();
        Ok(())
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

    async fn forget_chunks_before(&self, moment: UnixMs, limit: u32) -> Result<u64, StoreError> {
        let mut writer = self.writer().await?;
        let done = sqlx::query(
            "DELETE FROM click_chunks WHERE (process, span) IN
             (SELECT process, span FROM click_chunks WHERE at < ? LIMIT ?)",
        )
        .bind(moment.get())
        .bind(limit)
        .execute(&mut *writer)
        .await
        .map_err(failed("forget chunks of clicks"))?;
        writer.done();
        Ok(done.rows_affected())
    }

    async fn forget_counts_before(&self, day: Day, quarter: Quarter, limit: u32) -> Result<u64, StoreError> {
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
            ("DELETE FROM summed_days WHERE rowid IN (SELECT rowid FROM summed_days WHERE day < ? LIMIT ?)", day.0),
            ("DELETE FROM summed_links WHERE key IN (SELECT key FROM summed_links WHERE day < ? LIMIT ?)", day.0),
        ];
        let mut writer = self.writer().await?;
        let mut deleted = 0;
        for (statement, before) in statements {
            let done = sqlx::query(statement).bind(before).bind(limit).execute(&mut *writer).await;
            deleted += done.map_err(failed("forget old clicks"))?.rows_affected();
        }
        writer.done();
        Ok(deleted)
    }
}

/// Records the numbers of chunks. Returns which of them are new.
async fn record_chunks(
    transaction: &mut Transaction<'_, Sqlite>,
    (process, span): Span,
    bits: i64,
    now: UnixMs,
) -> Result<i64, StoreError> {
    let (fresh,): (i64,) = sqlx::query_as(
        "INSERT INTO click_chunks (process, span, seen, fresh, at) VALUES (?1, ?2, ?3, ?3, ?4)
         ON CONFLICT (process, span) DO UPDATE SET
             fresh = excluded.seen & ~seen, seen = seen | excluded.seen, at = max(at, excluded.at)
         RETURNING fresh",
    )
    .bind(process.to_be_bytes().to_vec())
    .bind(span)
    .bind(bits)
    .bind(now.get())
    .fetch_one(&mut **transaction)
    .await
    .map_err(failed("record chunks of clicks"))?;
    Ok(fresh)
}
