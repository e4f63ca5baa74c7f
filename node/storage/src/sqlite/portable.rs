//! Runs the statements that are the same in both databases.

use stint_model::ports::link_store::StoreError;
use stint_model::ports::short_domain_store::DomainFeature;

use super::{SqliteStore, failed};
use crate::portable::short_domains::Nodes;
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

impl Nodes for SqliteStore {
    async fn read_latest<R: Row>(
        &self,
        operation: &'static str,
        sql: &'static str,
        values: &[Value<'_>],
    ) -> Result<Vec<R>, StoreError> {
        self.read(operation, sql, values).await
    }

    /// Always false: only one process can use the data directory, and an older release refuses the schema.
    fn find_older_nodes(&self, _: DomainFeature) -> impl Future<Output = Result<bool, StoreError>> + Send {
        std::future::ready(Ok(false))
    }
}
