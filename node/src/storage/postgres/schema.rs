//! Migrates the schema, and checks whether a node can work with it.
//!
//! A newer schema than this program's is accepted if it only adds things. The setting `schema_min_version` in the
//! database says so. Each error is one line. `is_unreachable` distinguishes unreachable servers from those that
//! reject the node.

use sqlx::Connection as _;
use sqlx::migrate::MigrateError;
use sqlx::postgres::{PgConnectOptions, PgConnection, PgPool};

use super::connection::{code, is_server_failure};
use crate::storage::migrations;

/// The result of a migration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MigrateReport {
    /// The database, without its password.
    pub server: String,
    /// The schema version before; `None` if there was no schema.
    pub before: Option<i64>,
    /// The schema version now.
    pub now: i64,
}

/// Why a database can't be used or migrated.
#[derive(Debug, thiserror::Error)]
pub enum SchemaError {
    /// The URL is invalid.
    #[error("the database's URL can't be read")]
    Url(#[source] sqlx::Error),
    /// The server can't be reached, or doesn't accept connections now.
    #[error("the database server {server} can't be reached")]
    Unreachable {
        /// Which server.
        server: String,
        /// What the driver said.
        #[source]
        source: sqlx::Error,
    },
    /// The server rejects the user.
    #[error("the database server {server} refuses the user `{user}`: check name and password")]
    Credentials {
        /// Which server.
        server: String,
        /// Which user.
        user: String,
        /// What the server said.
        #[source]
        source: sqlx::Error,
    },
    /// The server has no such database.
    #[error("the database server {server} has no such database: create it first")]
    NoDatabase {
        /// Which server, with the database.
        server: String,
        /// What the server said.
        #[source]
        source: sqlx::Error,
    },
    /// There is no schema yet.
    #[error("the database {server} has no schema yet: run `stint migrate`")]
    Missing {
        /// Which database.
        server: String,
    },
    /// The schema is of an older version.
    #[error("the database {server} has schema {version}, and this program needs {known}: run `stint migrate`")]
    Older {
        /// Which database.
        server: String,
        /// Its schema.
        version: i64,
        /// The newest schema that this program knows.
        known: i64,
    },
    /// The schema is of a newer version that this program can't work with.
    #[error(
        "the database {server} has schema {version}, which needs a newer version of Stint (this one knows {known})"
    )]
    Newer {
        /// Which database.
        server: String,
        /// Its schema.
        version: i64,
        /// The newest schema that this program knows.
        known: i64,
    },
    /// The schema has the same version numbers as this program's, but was created by other migrations.
    #[error(
        "the database {server} has a schema that no release of Stint created (version {version} differs): run \
         `stint migrate` on a new, empty database"
    )]
    Foreign {
        /// Which database.
        server: String,
        /// The first schema version that differs.
        version: i64,
    },
    /// The search index needs extensions that the user can't create.
    #[error(
        "the database {server} lacks an extension: run `CREATE EXTENSION pg_trgm; CREATE EXTENSION btree_gin` there as \
         a superuser, then `stint migrate` again (both belong to PostgreSQL's contrib modules)"
    )]
    Extension {
        /// Which database.
        server: String,
        /// What the server said.
        #[source]
        source: MigrateError,
    },
    /// A statement failed.
    #[error("the database {server} can't be used: {operation} failed")]
    Failed {
        /// Which database.
        server: String,
        /// What was tried.
        operation: &'static str,
        /// What the driver said.
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
    },
}

impl SchemaError {
    /// Whether the server is only unreachable and may recover. If false, it answered and rejected the node.
    pub const fn is_unreachable(&self) -> bool {
        matches!(self, Self::Unreachable { .. })
    }
}

/// Migrates the database at `url`. If several processes do this at the same time, one migrates and the others wait.
///
/// # Errors
/// [`SchemaError`]. Each migration is applied completely or not at all.
pub async fn migrate(url: &str) -> Result<MigrateReport, SchemaError> {
    let options: PgConnectOptions = url.parse().map_err(SchemaError::Url)?;
    let options = options.application_name("stint migrate");
    let failed = explain(&options, "connecting");
    let mut connection = PgConnection::connect_with(&options).await.map_err(failed)?;
    let before = applied(&mut connection).await.map_err(explain(&options, "reading the schema's version"))?;
    check_same(&options, &before)?;
    check_newer(&mut connection, &options, &before).await?;
    let mut migrations = migrations::postgres();
    // Newer migrations that only add things were accepted above.
    migrations.set_ignore_missing(true);
    migrations.run(&mut connection).await.map_err(|error| explain_migration(&options, error))?;
    let now = applied(&mut connection).await.map_err(explain(&options, "reading the schema's version"))?;
    // An error while closing doesn't matter, because everything is done.
    drop(connection.close().await);
    Ok(MigrateReport { server: address(&options), before: newest(&before), now: newest(&now).unwrap_or_default() })
}

/// Whether a node can work with the schema.
///
/// # Errors
/// [`SchemaError`], with what to do about it.
pub async fn check_schema(pool: &PgPool) -> Result<(), SchemaError> {
    let options = pool.connect_options();
    let mut connection = pool.acquire().await.map_err(explain(&options, "connecting"))?;
    let applied = applied(&mut connection).await.map_err(explain(&options, "reading the schema's version"))?;
    let Some(version) = newest(&applied) else {
        return Err(SchemaError::Missing { server: address(&options) });
    };
    check_same(&options, &applied)?;
    if migrations::postgres().iter().any(|known| applied.iter().all(|made| made.version != known.version)) {
        return Err(SchemaError::Older { server: address(&options), version, known: newest_known() });
    }
    check_newer(&mut connection, &options, &applied).await
}

/// Rejects a schema that other migrations created under the same version numbers.
fn check_same(options: &PgConnectOptions, applied: &[Applied]) -> Result<(), SchemaError> {
    let migrations = migrations::postgres();
    let differs = |made: &&Applied| {
        migrations.iter().any(|known| known.version == made.version && *known.checksum != *made.checksum)
    };
    match applied.iter().find(differs) {
        Some(made) => Err(SchemaError::Foreign { server: address(options), version: made.version }),
        None => Ok(()),
    }
}

/// Rejects a newer schema that this program can't work with.
async fn check_newer(
    connection: &mut PgConnection,
    options: &PgConnectOptions,
    applied: &[Applied],
) -> Result<(), SchemaError> {
    let known = newest_known();
    let Some(version) = newest(applied).filter(|version| *version > known) else { return Ok(()) };
    let least: Option<String> = sqlx::query_scalar("SELECT value FROM settings WHERE name = 'schema_min_version'")
        .fetch_optional(connection)
        .await
        .map_err(explain(options, "reading the schema's version"))?;
    match least.and_then(|least| least.parse::<i64>().ok()) {
        Some(least) if least <= known => Ok(()),
        _ => Err(SchemaError::Newer { server: address(options), version, known }),
    }
}

/// A migration that was applied.
#[derive(sqlx_macros::FromRow)]
struct Applied {
    version: i64,
    /// The checksum of its text.
    checksum: Vec<u8>,
}

fn newest(applied: &[Applied]) -> Option<i64> {
    applied.last().map(|made| made.version)
}

/// The migrations that were applied, by number. Empty if there is no schema.
async fn applied(connection: &mut PgConnection) -> Result<Vec<Applied>, sqlx::Error> {
    let query = sqlx::query_as("SELECT version, checksum FROM _sqlx_migrations WHERE success ORDER BY version");
    match query.fetch_all(connection).await {
        // 42P01: the table doesn't exist.
        Err(error) if code(&error) == Some("42P01") => Ok(Vec::new()),
        answer => answer,
    }
}

fn newest_known() -> i64 {
    migrations::postgres().iter().map(|migration| migration.version).max().unwrap_or_default()
}

/// Explains an error of the driver.
fn explain(options: &PgConnectOptions, operation: &'static str) -> impl Fn(sqlx::Error) -> SchemaError {
    let (server, user) = (address(options), options.get_username().to_owned());
    move |source| {
        let server = server.clone();
        match code(&source) {
            Some("28P01" | "28000") => SchemaError::Credentials { server, user: user.clone(), source },
            Some("3D000") => SchemaError::NoDatabase { server, source },
            // 53300: there are too many clients.
            Some("53300") => SchemaError::Unreachable { server, source },
            _ if is_server_failure(&source) && !matches!(source, sqlx::Error::Tls(_)) => {
                SchemaError::Unreachable { server, source }
            }
            _ => SchemaError::Failed { server, operation, source: source.into() },
        }
    }
}

/// Explains why a migration failed.
fn explain_migration(options: &PgConnectOptions, source: MigrateError) -> SchemaError {
    let server = address(options);
    let message = match &source {
        MigrateError::Execute(error) | MigrateError::ExecuteMigration(error, _) => error.as_database_error(),
        _ => None,
    };
    if message.is_some_and(|error| error.message().contains("extension")) {
        return SchemaError::Extension { server, source };
    }
    SchemaError::Failed { server, operation: "a migration", source: source.into() }
}

/// The database's name in messages: `host:port/name`.
fn address(options: &PgConnectOptions) -> String {
    let database = options.get_database().unwrap_or(options.get_username());
    match options.get_socket() {
        Some(socket) => format!("{}/{database}", socket.display()),
        None => format!("{}:{}/{database}", options.get_host(), options.get_port()),
    }
}
