//! Runs the statements that are the same in both databases.

use stint_model::ports::store_error::StoreError;

use super::{SqliteStore, failed};
use crate::portable::{Row, Statements, Value, bind};

impl Statements for SqliteStore {
    async fn read<R: Row>(
        &self,
        operation: &'static str,
        sql: &'static str,
        values: &[Value<'_>],
    ) -> Result<Vec<R>, StoreError> {
        bind(sql, values).fetch_all(&self.readers).await.map_err(failed(operation))
    }

    async fn write<R: Row>(
        &self,
        operation: &'static str,
        sql: &'static str,
        values: &[Value<'_>],
    ) -> Result<Option<R>, StoreError> {
        let mut writer = self.writer().await?;
        // SQLite commits after the last row, so an error would be missed if only the first one were read.
        let rows = bind(sql, values).fetch_all(&mut *writer).await.map_err(failed(operation))?;
        writer.done();
        Ok(rows.into_iter().next())
    }
}
