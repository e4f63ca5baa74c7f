//! Brings the schema on the primary up to date.

mod apply;
mod patience;

use sqlx::Connection as _;

use super::connection::code;
use super::schema::{
    READING, SchemaError, explain, exposure, faults, fitting, incomplete, narrow_encoding, newest, tables_elsewhere,
};
use super::servers::{ProbeError, Writable, connect_writable};
use crate::migrations;

/// The result of a migration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MigrateReport {
    /// The database, without its password.
    pub server: String,
    /// The schema version before; `None` if there was no schema.
    pub before: Option<i64>,
    /// The schema version now.
    pub now: i64,
    /// What the operator should know, one line each.
    pub warnings: Vec<String>,
}

/// Why a database wasn't migrated.
#[derive(Debug, thiserror::Error)]
pub enum MigrateError {
    /// No server accepts writes, or a URL can't be used. Has the error of each server.
    #[error("{}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))]
    NoPrimary(Vec<ProbeError>),
    #[error(transparent)]
    Schema(#[from] SchemaError),
}

/// Migrates the database at `url`. See [`migrate_primary`].
pub async fn migrate(url: &str) -> Result<MigrateReport, MigrateError> {
    migrate_primary(&[url], &|_| ()).await
}

/// Migrates the database on the server that accepts writes. If several processes do this at the same time, each
/// migration is applied by one of them while the others wait. `say` is called with a message when other sessions block
/// a migration.
///
/// # Errors
/// [`MigrateError`]. Each migration is applied completely or not at all.
pub async fn migrate_primary(urls: &[&str], say: &(dyn Fn(&str) + Sync)) -> Result<MigrateReport, MigrateError> {
    let Writable { mut connection, database: server, mut warnings } =
        connect_writable(urls).await.map_err(MigrateError::NoPrimary)?;
    let before = fitting(&mut connection, &server).await?;
    match narrow_encoding(&mut connection, &server).await {
        Some(problem) if before.is_empty() => return Err(SchemaError::Encoding(problem).into()),
        problem => warnings.extend(problem.map(|problem| problem.to_string())),
    }
    if let Some(schema) = tables_elsewhere(&mut connection).await.map_err(explain(&server, READING))? {
        warnings.push(format!(
            "the schema {schema} has Stint's tables too: this is a second deployment, without its links"
        ));
    }
    for migration in migrations::postgres().iter() {
        if before.iter().all(|made| made.version != migration.version) {
            let applied = patience::apply_when_unblocked(&mut connection, migration, before.is_empty(), say).await;
            if applied.is_err() {
                // A missing primary key can be the cause.
                for warning in incomplete(&mut connection).await.unwrap_or_default() {
                    say(&format!("warning: {warning}"));
                }
            }
            applied.map_err(|error| explain_migration(&server, error))?;
        }
    }
    let now = fitting(&mut connection, &server).await?;
    warnings.extend(exposure(&mut connection).await.map(|warning| warning.to_string()));
    let faults = faults(&mut connection).await.unwrap_or_default();
    // A rollout must stop here, while the old nodes still run.
    if let Some(fault) = faults.fatal.into_iter().next() {
        return Err(SchemaError::Incomplete(fault).into());
    }
    warnings.extend(faults.others.iter().map(ToString::to_string));
    // An error while closing doesn't matter, because everything is done.
    drop(connection.close().await);
    Ok(MigrateReport { server, before: newest(&before), now: newest(&now).unwrap_or_default(), warnings })
}

/// Explains why a migration failed.
fn explain_migration(server: &str, source: sqlx::Error) -> SchemaError {
    let (server, operation) = (server.to_owned(), "a migration");
    let message = source.as_database_error().map_or_default(sqlx::error::DatabaseError::message);
    let remedy = match code(&source) {
        _ if message.contains("extension") => return SchemaError::Extension { server, source },
        _ if message.contains("gin_trgm_ops") => "grant the role USAGE on the schema of the extension pg_trgm",
        _ if message.contains("statement pooling mode") => "set pool_mode = session for this database in pgbouncer.ini",
        Some("3F000") => "create the first schema of the role's search_path, and grant the role USAGE and CREATE on it",
        Some("42P07") => "if a restore was interrupted, restore the dump again; otherwise give Stint its own schema",
        Some("42501") => "run `stint migrate` as the owner of the tables, who needs CREATE on their schema",
        _ => return SchemaError::Failed { server, operation, source: source.into() },
    };
    SchemaError::Refused { server, operation, remedy, source }
}
