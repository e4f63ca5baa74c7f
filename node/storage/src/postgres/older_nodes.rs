//! Finds running nodes of releases that don't know short domains, or not all their options. They register nowhere, so
//! this looks at the primary's connections.

use std::time::Duration;

use sqlx::postgres::PgPool;
use stint_model::ports::link_store::StoreError;
use stint_model::ports::short_domain_store::DomainFeature;

use super::PgStore;
use crate::portable::short_domains::Nodes;
use crate::portable::{Row, Value, bind};

/// A node without domains calls itself `stint`, and later ones `stint node`. If its operator has chosen another name, it
/// is still recognised by the statement that it sends every 400 ms. With `$1`, the statement of a node without the
/// options of hosts counts too. A pooler keeps the connections of a node that has stopped, so only busy ones count. Of
/// another role's connections, Postgres shows only the name.
const FIND: &str = "
    SELECT pid FROM pg_stat_activity
    WHERE datname = current_database()
      AND (application_name = 'stint' OR query = 'SELECT value FROM settings WHERE name = ''domains_version'''
           OR ($1 AND query ~ '^[[:space:]]*SELECT value AS version, id, host, is_ready,'))
      AND coalesce(state <> 'idle' OR state_change > now() - interval '3 seconds', true)
    LIMIT 1";
/// A connection shows only its latest statement. So it is looked at several times, for longer than 400 ms.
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
