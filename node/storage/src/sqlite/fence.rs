//! The database's record of its code key and of how far each lane (one source's range of link keys) is used.

use async_trait::async_trait;
use stint_idgen::Lane;
use stint_model::ids::ports::fence_store::{FenceStore, LaneMark};
use stint_model::ports::store_error::StoreError;

use super::SqliteStore;
use crate::portable::{Statements as _, number, text};

#[async_trait]
impl FenceStore for SqliteStore {
    async fn claim_code_key(&self, fingerprint: &str) -> Result<String, StoreError> {
        let sql = "INSERT INTO settings (name, value) VALUES ('code_key', $1)
                   ON CONFLICT (name) DO UPDATE SET value = value RETURNING value";
        let row: Option<(String,)> = self.write("claim the code key", sql, &[text(fingerprint)]).await?;
        Ok(row.ok_or(StoreError::Corrupt { what: "settings" })?.0)
    }

    async fn find_lane(&self, lane: Lane) -> Result<Option<LaneMark>, StoreError> {
        // Reads on the write connection, which sees the result of every earlier `claim_lane`.
        let sql = "SELECT source, mark FROM lanes WHERE lane = $1";
        self.write("read an ID lane", sql, &[number(lane as u8)]).await?.map(lane_mark).transpose()
    }

    async fn claim_lane(&self, lane: Lane, source: &str) -> Result<LaneMark, StoreError> {
        let sql = "INSERT INTO lanes (lane, source, mark) VALUES ($1, $2, 0)
                   ON CONFLICT (lane) DO UPDATE SET source = source RETURNING source, mark";
        let row = self.write("claim an ID lane", sql, &[number(lane as u8), text(source)]).await?;
        lane_mark(row.ok_or(StoreError::Corrupt { what: "lanes" })?)
    }

    async fn replace_lane_source(&self, lane: Lane, source: &str) -> Result<(), StoreError> {
        let sql = "UPDATE lanes SET source = $2 WHERE lane = $1";
        self.write::<()>("replace a lane's source", sql, &[number(lane as u8), text(source)]).await.map(drop)
    }

    async fn raise_mark(&self, lane: Lane, source: &str, mark: u64) -> Result<bool, StoreError> {
        let mark = i64::try_from(mark).map_err(|_| StoreError::Corrupt { what: "a lane mark past 2^63" })?;
        let sql = "UPDATE lanes SET mark = max(mark, $3) WHERE lane = $1 AND source = $2 RETURNING mark";
        let values = [number(lane as u8), text(source), number(mark)];
        Ok(self.write::<()>("raise a lane's mark", sql, &values).await?.is_some())
    }
}

fn lane_mark((source, mark): (String, i64)) -> Result<LaneMark, StoreError> {
    Ok(LaneMark { source, mark: u64::try_from(mark).map_err(|_| StoreError::Corrupt { what: "lanes.mark" })? })
}
