//! Finds running nodes of releases that don't know short domains, or not all their options. They register nowhere, so
//! this looks at the primary's connections.

use std::time::Duration;

use sqlx::postgres::PgPool;
use stint_model::ports::link_store::StoreError;
use stint_model::ports::short_domain_store::DomainFeature;

use super::PgStore;
use crate::portable::short_domains::Nodes;
use crate::portable::{Row, Value, bind};

/// Finds a connection of an older node. A node without short domains has the `application_name` `stint`, and newer
/// nodes have `stint node`. If its operator has chosen another name, it is recognized by the statement that it sends
/// every 400 ms. If `$1` is true, nodes without `DomainFeature::HostOptions` are found too.
///
/// A pooler keeps the connections of a stopped node, so only recently active connections count. For another role's
/// connections, Postgres shows only the name.
const FIND: &str = "
    SELECT pid FROM pg_stat_activity
    WHERE datname = current_database()
      AND (application_name = 'stint' OR query = 'SELECT value FROM settings WHERE name = ''domains_version'''
           OR ($1 AND query ~ '^[[:space:]]*SELECT value AS version, id, host, is_ready,'))
      AND coalesce(state <> 'idle' OR state_change > now() - interval '3 seconds', true)
    LIMIT 1";
/// How often `pg_stat_activity` is sampled. It shows only each connection's latest statement, so the samples must span
/// the 400 ms between two polls of an older node.
const LOOKS: usize = 20;
const BETWEEN_LOOKS: Duration = Duration::from_millis(25);

impl Nodes for PgStore {
    async fn read_latest<R: Row>(
        &self,
        operation: &'static str,
        sql: &'static str,
        values: &[Value<'_>],
    ) -> Result<Vec<R>, StoreError> {
        self.servers.read(operation, |pool: PgPool| async move { bind(sql, values).fetch_all(&pool).await }).await
    }

    async fn find_older_nodes(&self, feature: DomainFeature) -> Result<bool, StoreError> {
        let values = [Value::Flag(feature == DomainFeature::HostOptions)];
        for _ in 0..LOOKS {
            if !self.read_latest::<()>("look for older nodes", FIND, &values).await?.is_empty() {
                return Ok(true);
            }
            tokio::time::sleep(BETWEEN_LOOKS).await;
        }
        Ok(false)
    }
}
