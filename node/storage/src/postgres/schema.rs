//! Checks whether a node can work with the schema.
//!
//! A newer schema than this program's is accepted if it only adds things. The setting `schema_min_version` in the
//! database says so. Each error is one line. `is_unreachable` distinguishes unreachable servers from those that
//! reject the node.

mod access;
mod completeness;
mod renamed;

use sqlx::postgres::{PgConnectOptions, PgConnection};
use sqlx::{Executor as _, FromRow as _};
use stint_model::health::warning::Warning;

pub(super) use self::access::{about_tables, exposure, lacking, tables_elsewhere};
pub(super) use self::completeness::{faults, incomplete};
use super::connection::code;
use super::refusal::is_permanent;
use super::servers::Pool;
use crate::migrations;

pub(super) const READING: &str = "reading the schema's version";

/// Why a database can't be used or migrated.
#[derive(Debug, thiserror::Error)]
pub enum SchemaError {
    /// The server can't be reached, or doesn't accept connections now.
    #[error("the database server {server} can't be reached")]
    Unreachable {
        server: String,
        #[source]
        source: sqlx::Error,
    },
    #[error("the database server {server} refuses the user `{user}`: check name and password")]
    Credentials {
        server: String,
        user: String,
        #[source]
        source: sqlx::Error,
    },
    #[error("the database server {server} has no such database: create it first")]
    NoDatabase {
        server: String,
        #[source]
        source: sqlx::Error,
    },
    #[error("{0}")]
    Encoding(Warning),
    /// A trigger or a unique index is missing or doesn't work.
    #[error("{0}")]
    Incomplete(Warning),
    /// There is no schema yet.
    #[error("the database {server} has no schema yet: run `stint migrate`")]
    Missing { server: String },
    #[error(
        "the database {server} has Stint's tables in the schema {schema}, which this role doesn't see: grant it USAGE \
         on the schema and add the schema to its search_path, or run `stint migrate` to start a second deployment"
    )]
    Hidden { server: String, schema: String },
    #[error("the database {server} has schema {version}, and this program needs {known}: run `stint migrate`")]
    Older {
        server: String,
        /// The database's schema version.
        version: i64,
        /// The newest schema that this program knows.
        known: i64,
    },
    #[error(
        "the database {server} has schema {version}, which needs a newer version of Stint (this one knows {known})"
    )]
    Newer {
        server: String,
        /// The database's schema version.
        version: i64,
        /// The newest schema that this program knows.
        known: i64,
    },
    #[error(
        "the database {server} has a schema that no release of Stint created (version {version} differs): run \
         `stint migrate` on a new, empty database"
    )]
    Foreign {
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
        server: String,
        #[source]
        source: sqlx::Error,
    },
    #[error("the database {server} refuses {operation}: {remedy}")]
    Refused {
        server: String,
        operation: &'static str,
        remedy: &'static str,
        #[source]
        source: sqlx::Error,
    },
    #[error("the database {server} can't be used: {operation} failed")]
    Failed {
        server: String,
        operation: &'static str,
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
    },
}

impl SchemaError {
    /// Whether the server is only unreachable and may recover. If false, it answered and rejected the node.
    pub(crate) const fn is_unreachable(&self) -> bool {
        matches!(self, Self::Unreachable { .. })
    }
}

/// Whether a node can work with the schema.
///
/// # Errors
/// [`SchemaError`], with what to do about it.
pub(super) async fn check_schema(pool: &Pool) -> Result<(), SchemaError> {
    let options = pool.connections.connect_options();
    let server = database_name(&options);
    let mut connection = pool.acquire().await.map_err(|error| explain_connecting(&options, error))?;
    let applied = fitting(&mut connection, &server).await?;
    let Some(version) = newest(&applied) else {
        return Err(match tables_elsewhere(&mut connection).await.map_err(explain(&server, READING))? {
            Some(schema) => SchemaError::Hidden { server, schema },
            None => SchemaError::Missing { server },
        });
    };
    if migrations::postgres().iter().any(|known| applied.iter().all(|made| made.version != known.version)) {
        return Err(SchemaError::Older { server, version, known: newest_known() });
    }
    Ok(())
}

/// The migrations that were applied. Rejects a schema that other migrations created under the same version numbers, and
/// a newer one that this program can't work with.
pub(super) async fn fitting(connection: &mut PgConnection, server: &str) -> Result<Vec<Applied>, SchemaError> {
    let applied = applied(connection).await.map_err(explain(server, READING))?;
    let Some(version) = newest(&applied) else { return Ok(applied) };
    let migrations = migrations::postgres();
    let differs = |made: &&Applied| {
        migrations.iter().any(|known| known.version == made.version && hex::encode(&known.checksum) != made.checksum)
    };
    if let Some(made) = applied.iter().find(differs) {
        return Err(SchemaError::Foreign { server: server.to_owned(), version: made.version });
    }
    // Read even if the schema isn't newer, so that a role without access to `settings` fails here instead of retrying
    // for ever.
    let least = least_version(connection).await.map_err(explain(server, READING))?;
    let known = newest_known();
    if version > known && least.is_none_or(|least| least > known) {
        return Err(SchemaError::Newer { server: server.to_owned(), version, known });
    }
    Ok(applied)
}

/// The problem of a database that can't store all text. `SQL_ASCII` stores any bytes.
pub(super) async fn narrow_encoding(connection: &mut PgConnection, server: &str) -> Option<Warning> {
    let row = connection.fetch_one(sqlx::raw_sql("SHOW server_encoding")).await.ok()?;
    let (encoding,) = <(String,)>::from_row(&row).ok()?;
    (encoding != "UTF8" && encoding != "SQL_ASCII").then(|| {
        Warning::new(
            format!(
                "the database {server} has the encoding {encoding}, so it refuses titles and names in other alphabets"
            ),
            "use one that was created with `ENCODING 'UTF8' TEMPLATE template0`",
        )
    })
}

/// The oldest schema version whose nodes can work with this database.
async fn least_version(connection: &mut PgConnection) -> Result<Option<i64>, sqlx::Error> {
    let rows =
        connection.fetch_all(sqlx::raw_sql("SELECT value FROM settings WHERE name = 'schema_min_version'")).await?;
    let least = rows.first().map(<(String,)>::from_row).transpose()?;
    Ok(least.and_then(|(least,)| least.parse().ok()))
}

/// A migration that was applied.
#[derive(sqlx_macros::FromRow)]
pub(super) struct Applied {
    pub(super) version: i64,
    /// The checksum of the migration's SQL, in hex. Read as `bytea`, its format would depend on the setting
    /// `bytea_output`.
    checksum: String,
}

pub(super) fn newest(applied: &[Applied]) -> Option<i64> {
    applied.last().map(|made| made.version)
}

/// The migrations that were applied, by number. Empty if there is no schema.
async fn applied(connection: &mut PgConnection) -> Result<Vec<Applied>, sqlx::Error> {
    // Not prepared, so that it works through any pooler.
    let query = sqlx::raw_sql(
        "SELECT version, encode(checksum, 'hex') AS checksum FROM _sqlx_migrations WHERE success ORDER BY version",
    );
    match connection.fetch_all(query).await {
        // 42P01: the table doesn't exist.
        Err(error) if code(&error) == Some("42P01") => Ok(Vec::new()),
        rows => rows?.iter().map(Applied::from_row).collect(),
    }
}

fn newest_known() -> i64 {
    migrations::postgres().iter().map(|migration| migration.version).max().unwrap_or_default()
}

/// Explains why a pool has no connection.
fn explain_connecting(options: &PgConnectOptions, source: sqlx::Error) -> SchemaError {
    let server = database_name(options);
    match code(&source) {
        Some("28P01" | "28000") => SchemaError::Credentials { server, user: options.get_username().to_owned(), source },
        Some("3D000") => SchemaError::NoDatabase { server, source },
        _ if matches!(source, sqlx::Error::Tls(_)) => {
            SchemaError::Failed { server, operation: "connecting", source: source.into() }
        }
        _ => explain(&server, "connecting")(source),
    }
}

/// Explains why a statement failed.
pub(super) fn explain(server: &str, operation: &'static str) -> impl Fn(sqlx::Error) -> SchemaError {
    move |source| {
        let server = server.to_owned();
        if code(&source) == Some("42501") {
            let remedy = "grant the role SELECT, INSERT, UPDATE and DELETE on Stint's tables";
            SchemaError::Refused { server, operation, remedy, source }
        } else if is_permanent(&source) || matches!(source, sqlx::Error::ColumnDecode { .. }) {
            SchemaError::Failed { server, operation, source: source.into() }
        } else {
            SchemaError::Unreachable { server, source }
        }
    }
}

/// The database's name in messages: `host:port/name`.
pub(super) fn database_name(options: &PgConnectOptions) -> String {
    let database = options.get_database().unwrap_or(options.get_username());
    match options.get_socket() {
        Some(socket) => format!("{}/{database}", socket.display()),
        None => format!("{}:{}/{database}", options.get_host(), options.get_port()),
    }
}
