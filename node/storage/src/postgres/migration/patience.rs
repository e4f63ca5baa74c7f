//! Retries a migration that long transactions block, such as a dump's, without blocking the nodes' requests.

use std::collections::BTreeMap;
use std::time::Duration;

use sqlx::migrate::Migration;
use sqlx::{Executor as _, FromRow, PgConnection};
use tokio::time::{Instant, sleep};

use super::apply::apply;
use crate::postgres::connection::code;
use crate::postgres::schema::about_tables;

/// The transactions with a lock on one of Stint's tables. Any role may see these columns.
const LOCK_HOLDERS: &str = "
    SELECT DISTINCT virtualtransaction, CASE WHEN pid IS NULL THEN 'a prepared transaction' ELSE
           format('%s (pid %s, role %s)', coalesce(nullif(application_name, ''), 'a session'), pid, usename) END
    FROM pg_locks LEFT JOIN pg_stat_activity USING (pid)
    WHERE granted AND relation IN (SELECT oid FROM tables)
          AND database = (SELECT oid FROM pg_database WHERE datname = current_database())";
const LOOK_EVERY: Duration = Duration::from_secs(2);
/// The longest pause before a migration is retried, even if the suspected blockers are still there. They may only lock
/// tables that the migration doesn't need.
const RETRY_AT_LEAST_EVERY: Duration = Duration::from_mins(1);

/// Repeats [`apply`] until it gets its locks.
pub(super) async fn apply_when_unblocked(
    connection: &mut PgConnection,
    migration: &Migration,
    is_first: bool,
    say: &(dyn Fn(&str) + Sync),
) -> sqlx::Result<()> {
    loop {
        let mut blockers = lock_holders(connection).await?;
        match apply(connection, migration, is_first).await {
            // A lock timeout, or a deadlock.
            Err(error) if matches!(code(&error), Some("55P03" | "40P01")) => {}
            outcome => return outcome,
        }
        connection.execute(sqlx::raw_sql("ROLLBACK")).await?;
        let remaining = lock_holders(connection).await?;
        blockers.retain(|transaction, _| remaining.contains_key(transaction));
        let names = blockers.values().cloned().reduce(|all, name| format!("{all}, {name}"));
        say(&format!(
            "migration {} waits for {}; nodes keep working, and it is safe to stop this command",
            migration.version,
            names.as_deref().unwrap_or("other transactions")
        ));
        let began = Instant::now();
        while began.elapsed() < RETRY_AT_LEAST_EVERY {
            sleep(LOOK_EVERY).await;
            let remaining = lock_holders(connection).await?;
            if blockers.is_empty() || blockers.keys().any(|transaction| !remaining.contains_key(transaction)) {
                break;
            }
        }
    }
}

async fn lock_holders(connection: &mut PgConnection) -> sqlx::Result<BTreeMap<String, String>> {
    connection.fetch_all(sqlx::raw_sql(about_tables(LOCK_HOLDERS))).await?.iter().map(FromRow::from_row).collect()
}
