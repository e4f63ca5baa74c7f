//! Checks all servers before a node starts. A server that rejects the node is an error; an unreachable one may recover
//! later.

use std::collections::BTreeSet;

use futures_util::future::join_all;
use sqlx::{Connection, Executor, PgConnection};
use stint_model::health::warning::Warning;
use tokio::time::timeout;

use super::logins::Logins;
use super::pooler;
use super::probe::Probe;
use super::probe_error::ProbeError;
use super::server::{CONNECT_DEADLINE, Server};
use crate::postgres::connection::{code, is_pooler_error};
use crate::postgres::schema::{exposure, faults, lacking, narrow_encoding};

const POOLER_REMEDY: &str = "set pool_mode = session for this database in pgbouncer.ini, or use PgBouncer 1.21 or later \
                             with max_prepared_statements above 0, or the server's own port";

/// The problems that the startup check found, but that don't stop the node.
pub(super) struct Remarks {
    pub(super) unreachable: Vec<ProbeError>,
    pub(super) warnings: BTreeSet<Warning>,
}

/// Checks each server once.
///
/// # Errors
/// The error of the first server that rejects the node, in the order of the configuration.
pub(super) async fn startup_check(servers: &[Server]) -> Result<Remarks, ProbeError> {
    for why in servers.iter().filter_map(|server| server.notes.why_stronger).collect::<BTreeSet<_>>() {
        tracing::info!("{why}");
    }
    let mut warnings: BTreeSet<Warning> = servers.iter().flat_map(|server| server.notes.warnings.clone()).collect();
    let mut unreachable = Vec::new();
    for (server, seen) in servers.iter().zip(join_all(servers.iter().map(check)).await) {
        match seen {
            Ok(found) => warnings.extend(found),
            Err(error) if error.is_refusal() => return Err(error.with_tls_cause(server.notes.why_stronger)),
            Err(error) => unreachable.push(error),
        }
    }
    Ok(Remarks { unreachable, warnings })
}

/// Returns the warnings about a server that can be used.
async fn check(server: &Server) -> Result<Vec<Warning>, ProbeError> {
    Probe::new(server).check_once().await?;
    let is_pooled = server.may_be_primary && pooler::detect(server).await;
    let mut one = Logins::new(server).connect().await?;
    let two = Logins::new(server).connect().await?;
    let warnings = timeout(CONNECT_DEADLINE, check_tables(server, is_pooled, &mut one)).await;
    let warnings = warnings.map_err(|_| ProbeError::slow(&server.name, "it didn't list its tables within 2 s"))??;
    match timeout(CONNECT_DEADLINE, keeps_statements(one, two)).await {
        Ok(Ok(true)) => Ok(warnings),
        Ok(Ok(false)) => {
            let reason = "it is a connection pooler in transaction mode that loses prepared statements";
            Err(ProbeError::refused(&server.name, reason, POOLER_REMEDY))
        }
        Ok(Err(error)) => Err(ProbeError::of(&server.name, &error)),
        Err(_) => Err(ProbeError::slow(&server.name, "it didn't serve two connections at the same time within 2 s")),
    }
}

/// Checks that the URL leads to the right tables. Returns warnings about privileges and settings.
async fn check_tables(
    server: &Server,
    is_pooled: bool,
    connection: &mut PgConnection,
) -> Result<Vec<Warning>, ProbeError> {
    if let Some(path) = &server.notes.search_path {
        path.check(connection, &server.name).await?;
    }
    let mut warnings = Vec::from_iter(exposure(connection).await);
    if server.may_be_primary {
        warnings.extend(lacking(connection).await);
        let faults = faults(connection).await.unwrap_or_default();
        if let Some(Warning { problem, remedy, .. }) = faults.fatal.into_iter().next() {
            return Err(ProbeError::refused(&server.name, problem, remedy));
        }
        warnings.extend(faults.others);
        warnings.extend(narrow_encoding(connection, &server.notes.database).await);
    }
    if is_pooled {
        warnings.extend(pooler::check_role(server, connection).await?);
    }
    Ok(warnings)
}

/// Whether a prepared statement still exists when it is used again. A pooler in transaction mode gives the session of
/// the first connection to the second, which keeps it in a transaction. The first connection then gets a session
/// without the statement.
async fn keeps_statements(mut one: PgConnection, mut two: PgConnection) -> sqlx::Result<bool> {
    let mut is_kept = runs_prepared(&mut one).await?;
    // A pooler with several idle sessions can assign the same one again by chance.
    for step in ["BEGIN; SELECT 1", "ROLLBACK"].repeat(2) {
        two.execute(sqlx::raw_sql(step)).await?;
        // Outside a transaction, sqlx would hide the loss by preparing the statement again.
        one.execute(sqlx::raw_sql("BEGIN")).await?;
        is_kept = is_kept && runs_prepared(&mut one).await?;
        one.execute(sqlx::raw_sql("ROLLBACK")).await?;
    }
    let _ = tokio::join!(one.close(), two.close());
    Ok(is_kept)
}

async fn runs_prepared(connection: &mut PgConnection) -> sqlx::Result<bool> {
    match sqlx::query_scalar::<_, i32>("SELECT 7").fetch_one(connection).await {
        // Checks the result, because behind a pooler the statement's name may refer to another client's statement.
        Ok(answer) => Ok(answer == 7),
        // 25P02: the missing statement has aborted the transaction.
        Err(error) if is_pooler_error(&error) || code(&error) == Some("25P02") => Ok(false),
        Err(error) => Err(error),
    }
}
