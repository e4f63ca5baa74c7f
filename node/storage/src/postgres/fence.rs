//! The database's record of its code key and of how far each *lane* (one source's range of link keys) is used: its
//! high-water *mark*. Also blocks of IDs that depend on this record.
//!
//! A promotion may lose the last commits, and marks with them. So all marks jump ahead before a primary on a new
//! timeline is used ([`super::servers`]). A lane that is first used after a promotion may have had a mark that was
//! lost, so its mark starts with the same jump.

use async_trait::async_trait;
use stint_idgen::{IdRange, Lane};
use stint_model::ids::ports::block_store::BlockStore;
use stint_model::ids::ports::fence_store::{FenceStore, LaneMark};
use stint_model::ports::store_error::StoreError;

use super::Connection;
use super::PgStore;
use super::servers::JUMP;

/// Creates the row of a lane (one source's range of link keys) unless it exists, and returns its source and high-water
/// mark. `$1` is the lane, `$2` the source and `$3` the timeline. After a promotion, lanes 1 and 2 (Redis and Postgres)
/// start at the mark `$4`: only they rely on their marks to avoid repeating keys.
const CLAIM: &str = "
    INSERT INTO lanes (lane, source, mark, timeline)
    VALUES ($1, $2, CASE WHEN $1 IN (1, 2) AND $3 > 1 THEN $4 ELSE 0 END, $3)
    ON CONFLICT (lane) DO UPDATE SET source = lanes.source RETURNING source, mark";

/// Records that the source `$2` uses the link keys from `$3` to `$4`, by raising the high-water mark of its key range
/// (lane `$1`). Changes nothing if the block starts below the mark.
const FENCE: &str = "UPDATE lanes SET mark = $4 WHERE lane = $1 AND source = $2 AND mark <= $3";

/// Reserves `$3` link keys for the source `$2`, by raising the high-water mark of its key range (lane `$1`). Returns
/// the end of the block.
const TAKE: &str = "UPDATE lanes SET mark = mark + $3 WHERE lane = $1 AND source = $2 RETURNING mark";

#[async_trait]
impl FenceStore for PgStore {
    async fn claim_code_key(&self, fingerprint: &str) -> Result<String, StoreError> {
        let claim = |mut db: Connection| async move {
            let claim = "INSERT INTO settings (name, value) VALUES ('code_key', $1)
                         ON CONFLICT (name) DO UPDATE SET value = settings.value RETURNING value";
            sqlx::query_scalar(claim).bind(fingerprint).fetch_one(&mut *db).await
        };
        self.run_repeatable("claim the code key", claim).await
    }

    async fn find_lane(&self, lane: Lane) -> Result<Option<LaneMark>, StoreError> {
        let find = |mut db: Connection| async move {
            let find = sqlx::query_as("SELECT source, mark FROM lanes WHERE lane = $1");
            find.bind(number(lane)).fetch_optional(&mut *db).await
        };
        self.servers.read("read an ID lane", find).await?.map(lane_mark).transpose()
    }

    async fn claim_lane(&self, lane: Lane, source: &str) -> Result<LaneMark, StoreError> {
        let timeline = self.servers.primary()?.timeline;
        let timeline = i32::try_from(timeline).map_err(|_| StoreError::Corrupt { what: "a timeline past 2^31" })?;
        let claim = |mut db: Connection| async move {
            let claim = sqlx::query_as(CLAIM).bind(number(lane)).bind(source).bind(timeline).bind(JUMP);
            claim.fetch_one(&mut *db).await
        };
        lane_mark(self.run_repeatable("claim an ID lane", claim).await?)
    }

    async fn replace_lane_source(&self, lane: Lane, source: &str) -> Result<(), StoreError> {
        let replace = |mut db: Connection| async move {
            let replace = sqlx::query("UPDATE lanes SET source = $2 WHERE lane = $1");
            replace.bind(number(lane)).bind(source).execute(&mut *db).await
        };
        self.run_repeatable("replace a lane's source", replace).await.map(drop)
    }

    async fn raise_mark(&self, lane: Lane, source: &str, mark: u64) -> Result<bool, StoreError> {
        let mark = counter(mark)?;
        let raise = |mut db: Connection| async move {
            let raise = "UPDATE lanes SET mark = greatest(mark, $3) WHERE lane = $1 AND source = $2";
            sqlx::query(raise).bind(number(lane)).bind(source).bind(mark).execute(&mut *db).await
        };
        Ok(self.run_repeatable("raise a lane's mark", raise).await?.rows_affected() == 1)
    }
}

/// If it is unknown whether a block was committed, the request is repeated. If the first block was committed, its IDs
/// become a gap. So no ID is issued twice.
#[async_trait]
impl BlockStore for PgStore {
    async fn fence_block(&self, lane: Lane, source: &str, block: IdRange) -> Result<bool, StoreError> {
        let (start, end) = (counter(block.start())?, counter(block.end())?);
        let fence = |mut db: Connection| async move {
            sqlx::query(FENCE).bind(number(lane)).bind(source).bind(start).bind(end).execute(&mut *db).await
        };
        Ok(self.run_repeatable("record a block of IDs", fence).await?.rows_affected() == 1)
    }

    async fn take_block(&self, lane: Lane, source: &str, want: u64) -> Result<Option<IdRange>, StoreError> {
        let want = counter(want.max(1))?;
        let take = |mut db: Connection| async move {
            sqlx::query_scalar(TAKE).bind(number(lane)).bind(source).bind(want).fetch_optional(&mut *db).await
        };
        let end: Option<i64> = self.run_repeatable("take a block of IDs", take).await?;
        let block = |end: i64| {
            let end = u64::try_from(end).map_err(|_| CORRUPT_MARK)?;
            IdRange::new(end.saturating_sub(want.unsigned_abs()), end).map_err(|_| CORRUPT_MARK)
        };
        end.map(block).transpose()
    }
}

const CORRUPT_MARK: StoreError = StoreError::Corrupt { what: "lanes.mark" };

fn lane_mark((source, mark): (String, i64)) -> Result<LaneMark, StoreError> {
    Ok(LaneMark { source, mark: u64::try_from(mark).map_err(|_| CORRUPT_MARK)? })
}

fn counter(counter: u64) -> Result<i64, StoreError> {
    i64::try_from(counter).map_err(|_| StoreError::Corrupt { what: "a lane mark past 2^63" })
}

fn number(lane: Lane) -> i16 {
    i16::from(lane.number())
}
