//! Sets up connections, and explains their errors.
//!
//! PgBouncer in transaction mode may use another connection for each transaction. Prepared statements may then be
//! missing there, or their names may belong to others. PgBouncer 1.21 and later can keep track of prepared statements
//! (`max_prepared_statements`). Without that, the error message of the first failure says what to change.

use std::io;
use std::time::Duration;

use sqlx::postgres::{PgConnection, PgPoolOptions, PgRow};
use sqlx::{AssertSqlSafe, Executor as _};

/// How long the server may work on one statement. The slowest are batches of 512 links that wait for another batch's
/// locks.
pub(super) const STATEMENT_TIMEOUT: Duration = Duration::from_secs(5);
/// How long to wait for an answer. The server stops a statement before that, so this limit is only reached if the
/// server is cut off or hangs, or if a commit waits for a standby.
pub(super) const ANSWERED_WITHIN: Duration = STATEMENT_TIMEOUT.saturating_add(Duration::from_secs(1));
/// How long a login may take. It goes on in the background when its caller stops waiting.
pub(super) const LOGIN_LIMIT: Duration = Duration::from_secs(10);
/// How long a connection may be used. Replacing connections spreads them over all servers that a host name resolves to.
const LARGEST_AGE: Duration = Duration::from_mins(30);

/// The Postgres settings for each session of a node, with the values as `pg_settings` shows them. Times are in
/// milliseconds.
pub(super) const SESSION_SETTINGS: [(&str, &str); 6] = [
    ("statement_timeout", "5000"),
    // Shorter than `statement_timeout`, so that the error shows the cause.
    ("lock_timeout", "4000"),
    // These two timeouts free the locks of a node that freezes: between two statements, or while it receives a large
    // answer.
    ("idle_in_transaction_session_timeout", "10000"),
    ("tcp_user_timeout", "10000"),
    // Every statement has an index. Postgres would read small tables as a whole instead, and continue to do so while
    // they grow, because it plans a statement only once for each connection.
    ("enable_seqscan", "off"),
    // JIT compilation takes longer than running these statements.
    ("jit", "off"),
];

/// Runs a query that waits for no lock, because the health check must not wait for a migration.
pub(super) async fn fetch_unless_locked(connection: &mut PgConnection, query: &str) -> sqlx::Result<Vec<PgRow>> {
    let query = format!("/* stint check */ SET LOCAL lock_timeout = '50ms'; {query}");
    connection.fetch_all(sqlx::raw_sql(AssertSqlSafe(query))).await
}

/// Commits wait for the disk even if the server is configured otherwise: acknowledged writes must not be lost, and if
/// the database forgot which link keys are used, the same keys would be issued twice.
const DURABLE_COMMITS: &str =
    "SELECT set_config('synchronous_commit', 'on', false) WHERE current_setting('synchronous_commit') = 'off'";

/// A connection pooler mixes up prepared statements.
#[derive(Debug, thiserror::Error)]
#[error(
    "a connection pooler loses prepared statements: use PgBouncer 1.21 or newer with max_prepared_statements above 0, \
     or pool_mode = session"
)]
pub(super) struct PoolerError(#[source] pub(super) sqlx::Error);

/// Options for a pool of connections to one server, opened when they are needed. The caller must run [`set_up`] on
/// each.
pub(super) fn pool_options(largest: u32) -> PgPoolOptions {
    PgPoolOptions::new()
        .max_connections(largest)
        .acquire_timeout(LOGIN_LIMIT)
        // The callers report their own timeouts.
        .acquire_slow_threshold(LOGIN_LIMIT)
        .max_lifetime(LARGEST_AGE)
        // A ping would take a round trip before each statement. Instead, the statement is repeated if its connection is
        // dead.
        .test_before_acquire(false)
}

/// Prepares a new connection for use.
pub(super) async fn set_up(connection: &mut PgConnection) -> Result<(), sqlx::Error> {
    let settings = SESSION_SETTINGS.map(|(name, value)| format!("SET {name} = {value};")).concat();
    sqlx::raw_sql(AssertSqlSafe(settings + DURABLE_COMMITS)).execute(connection).await.map(drop)
}

/// The error of a server that doesn't answer.
pub(super) fn no_answer() -> sqlx::Error {
    io::Error::new(io::ErrorKind::TimedOut, "the server doesn't answer").into()
}

/// Whether the connection broke, so that the result of its last statement is unknown.
pub(super) fn is_broken(error: &sqlx::Error) -> bool {
    match error {
        sqlx::Error::Io(_) | sqlx::Error::Tls(_) | sqlx::Error::Protocol(_) | sqlx::Error::WorkerCrashed => true,
        // 08: the connection. 57P01 and 57P02: shut down or crashed. 57P05: idle for too long.
        error => code(error).is_some_and(|code| code.starts_with("08") || ["57P01", "57P02", "57P05"].contains(&code)),
    }
}

/// Whether the server may no longer be the primary.
pub(super) fn is_server_failure(error: &sqlx::Error) -> bool {
    // 25006: it is read-only. 57P03: it doesn't accept connections now.
    is_broken(error)
        || matches!(error, sqlx::Error::PoolTimedOut | sqlx::Error::PoolClosed)
        || ["25006", "57P03"].map(Some).contains(&code(error))
}

/// Whether the server ended the statement with a message, so that it certainly had no effect.
pub(super) fn was_rolled_back(error: &sqlx::Error) -> bool {
    ["57P01", "57P05"].map(Some).contains(&code(error)) || is_contended(error)
}

/// Whether another transaction interfered: 40001 (a row changed) or 40P01 (a deadlock). Repeating the transaction may
/// succeed.
pub(super) fn is_contended(error: &sqlx::Error) -> bool {
    ["40001", "40P01"].map(Some).contains(&code(error))
}

/// Whether Postgres (53300) or PgBouncer has reached a limit of connections.
pub(super) fn lacks_connections(error: &sqlx::Error) -> bool {
    code(error) == Some("53300") || (code(error) == Some("08P01") && error.to_string().contains("no more connections"))
}

/// Whether a prepared statement is missing (26000), or its name belongs to another one (42P05).
pub(super) fn is_pooler_error(error: &sqlx::Error) -> bool {
    ["26000", "42P05"].map(Some).contains(&code(error))
}

/// The server's code for the error, if it comes from the server.
pub(super) fn code(error: &sqlx::Error) -> Option<&str> {
    use sqlx::postgres::PgDatabaseError;
    match error {
        sqlx::Error::Database(error) => error.try_downcast_ref::<PgDatabaseError>().map(PgDatabaseError::code),
        _ => None,
    }
}
