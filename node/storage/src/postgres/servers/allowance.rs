//! Reads the limits of the nodes' Postgres role: how many connections it may open, and whether it may insert links.

use sqlx::{Executor as _, FromRow as _, PgConnection};
use stint_model::health::database::ConnectionBudget;

/// Selects the role's connection limit, the number of other nodes, and whether the role may insert links. Nodes are
/// counted by their health-check connections, whose statements all begin with `/* stint check */`. An ordinary role
/// doesn't see the `backend_type` of other roles' sessions, but only clients have both a role and a database.
///
/// A node checks twice a second. The sessions of a machine that has died stay until TCP gives up, but are silent.
const ALLOWANCE: &str = "/* stint check */
SELECT least(current_setting('max_connections')::integer - current_setting('superuser_reserved_connections')::integer
                 - coalesce(current_setting('reserved_connections', true)::integer, 0)
                 - count(*) FILTER (WHERE usename <> session_user),
             (SELECT nullif(rolconnlimit, -1) FROM pg_roles WHERE rolname = session_user),
             (SELECT nullif(datconnlimit, -1) FROM pg_database WHERE datname = current_database())),
       count(*) FILTER (WHERE query LIKE '/* stint check */%' AND datname = current_database()
                           AND pid <> pg_backend_pid() AND state_change > now() - interval '5 seconds'),
       coalesce(has_table_privilege(to_regclass('links'), 'INSERT'), true)
FROM pg_stat_activity WHERE datname IS NOT NULL";

/// The limits of the nodes' role on a primary.
#[derive(Clone, Copy, Debug)]
pub(super) struct Allowance {
    connections: u32,
    /// How many other nodes are connected to the database.
    pub(super) other_nodes: u32,
    pub(super) may_create: bool,
}

impl Allowance {
    /// Reads the role's limits. `None` if the server rejects the query.
    pub(super) async fn read(connection: &mut PgConnection) -> sqlx::Result<Option<Self>> {
        let row = match connection.fetch_one(sqlx::raw_sql(ALLOWANCE)).await {
            Err(sqlx::Error::Database(_)) => return Ok(None),
            row => row?,
        };
        let (connections, other_nodes, may_create) = <(i64, i64, bool)>::from_row(&row)?;
        let [connections, other_nodes] = [connections, other_nodes].map(|number| number.try_into().unwrap_or(0));
        Ok(Some(Self { connections, other_nodes, may_create }))
    }

    /// The available and the needed connections, assuming that all nodes have this pool size.
    pub(super) const fn budget(self, pool_size: u32) -> ConnectionBudget {
        ConnectionBudget { available: self.connections, nodes: self.other_nodes + 1, per_node: pool_size + 1 }
    }
}
