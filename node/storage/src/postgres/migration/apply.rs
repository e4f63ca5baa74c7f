//! Applies migrations, each completely or not at all, and only once.
//!
//! The driver's own way holds a lock for the whole session and prepares statements. Neither works through a pooler in
//! transaction mode. Here, each migration is one transaction with its own lock and settings, and nothing is prepared.

use sqlx::migrate::Migration;
use sqlx::{AssertSqlSafe, Executor as _, PgConnection};

/// Begins a migration's transaction, and takes the advisory lock that excludes other migrations. The lock's number is
/// "stint" in ASCII. The timeouts are reset, because a pooler may pass on the short timeouts that a node has set for
/// its own session.
///
/// While the migration waits for a table, all requests for that table wait behind it. So it waits only just long enough
/// for Postgres to cancel an autovacuum, which happens after a second.
const BEGIN: &str = "
    BEGIN ISOLATION LEVEL READ COMMITTED;
    SET LOCAL application_name = 'stint migrate';
    SET LOCAL statement_timeout = 0;
    SET LOCAL lock_timeout = 0;
    SET LOCAL enable_seqscan = on;
    SELECT pg_advisory_xact_lock(495874305652);
    SET LOCAL lock_timeout = '1100ms'";

/// The record of applied migrations, in the format of the driver, which earlier releases used.
const RECORD: &str = "
    CREATE TABLE IF NOT EXISTS _sqlx_migrations (
        version bigint PRIMARY KEY,
        description text NOT NULL,
        installed_on timestamptz NOT NULL DEFAULT now(),
        success boolean NOT NULL,
        checksum bytea NOT NULL,
        execution_time bigint NOT NULL
    )";

/// Lets a migration find the extensions, wherever they were installed. Only creating the index needs their names:
/// searches use it through `LIKE`.
const FIND_EXTENSIONS: &str = "
    SELECT set_config('search_path', concat_ws(', ', current_setting('search_path'), string_agg(place, ', ')), true)
    FROM (SELECT extnamespace::regnamespace::text FROM pg_extension WHERE extname IN ('pg_trgm', 'btree_gin'))
        AS extensions (place)";

/// Applies a migration, unless another process has done so. `is_first` says that the database may have no schema yet.
///
/// After an error, the transaction is still open.
pub(super) async fn apply(connection: &mut PgConnection, migration: &Migration, is_first: bool) -> sqlx::Result<()> {
    connection.execute(sqlx::raw_sql(BEGIN)).await?;
    if is_first {
        connection.execute(sqlx::raw_sql(RECORD)).await?;
    }
    let version = migration.version;
    let recorded = AssertSqlSafe(format!("SELECT 1 FROM _sqlx_migrations WHERE version = {version}"));
    if connection.fetch_all(sqlx::raw_sql(recorded)).await?.is_empty() {
        connection.execute(sqlx::raw_sql(FIND_EXTENSIONS)).await?;
        connection.execute(sqlx::raw_sql(migration.sql.clone())).await?;
        let (description, checksum) = (migration.description.replace('\'', "''"), hex::encode(&migration.checksum));
        let record = format!(
            "INSERT INTO _sqlx_migrations (version, description, success, checksum, execution_time)
             VALUES ({version}, '{description}', true, decode('{checksum}', 'hex'),
                     extract(epoch FROM clock_timestamp() - now()) * 1e9)"
        );
        connection.execute(sqlx::raw_sql(AssertSqlSafe(record))).await?;
    }
    connection.execute(sqlx::raw_sql("COMMIT")).await.map(drop)
}
