//! Runs the statements that are the same in both databases.

use stint_model::ports::store_error::StoreError;

use super::Connection;
use super::connection::was_rolled_back;
use super::{PgStore, failed};
use crate::portable::{Row, Statements, Value, bind};

impl Statements for PgStore {
    async fn read<R: Row>(
        &self,
        operation: &'static str,
        sql: &'static str,
        values: &[Value<'_>],
    ) -> Result<Vec<R>, StoreError> {
        self.read_anywhere(operation, |mut db: Connection| async move { bind(sql, values).fetch_all(&mut *db).await })
            .await
    }

    async fn read_latest<R: Row>(
        &self,
        operation: &'static str,
        sql: &'static str,
        values: &[Value<'_>],
    ) -> Result<Vec<R>, StoreError> {
        self.servers
            .read(operation, |mut db: Connection| async move { bind(sql, values).fetch_all(&mut *db).await })
            .await
    }

    fn check_is_current(&self) -> Result<(), StoreError> {
        self.servers.check_is_current()
    }

    async fn write<R: Row>(
        &self,
        operation: &'static str,
        sql: &'static str,
        values: &[Value<'_>],
    ) -> Result<Option<R>, StoreError> {
        let run = |mut db: Connection| async move { bind(sql, values).fetch_all(&mut *db).await };
        let (primary, rows) = self.servers.write(operation, was_rolled_back, run).await?;
        if rows.is_empty() {
            // No row may have matched because an earlier attempt made the change. Wait until that commit is replicated.
            self.servers.confirm(&primary).await.map_err(failed(operation))?;
        }
        Ok(rows.into_iter().next())
    }
}
