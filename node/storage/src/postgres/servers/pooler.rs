//! Recognizes a pooler in transaction mode. Behind one, the settings that a node gives its sessions don't last, so they
//! must be on its role.

use std::collections::HashMap;
use std::sync::atomic::Ordering;

use sqlx::{Connection as _, Executor as _, FromRow, PgConnection, Row as _};
use stint_model::health::warning::Warning;
use tokio::time::timeout;

use super::probe_error::ProbeError;
use super::server::{CONNECT_DEADLINE, Server};
use crate::postgres::connection::SESSION_SETTINGS;

/// Selects the session's default settings, before any `SET`, and the name of its role.
const DEFAULTS: &str =
    "SELECT name, coalesce(reset_val, '') FROM pg_settings UNION ALL SELECT 'role', quote_ident(session_user)";
/// How often the test for shared sessions is repeated, because a busy pooler can assign the same session again by
/// chance.
const TRIALS: usize = 3;

/// Whether the server is a connection pooler in transaction mode. Also sets [`Server::is_pooled`].
pub(super) async fn detect(server: &Server) -> bool {
    if let Ok(Ok(is_pooled)) = timeout(CONNECT_DEADLINE, Box::pin(shares_sessions(server))).await {
        server.is_pooled.store(is_pooled, Ordering::Relaxed);
    }
    server.is_pooled.load(Ordering::Relaxed)
}

async fn shares_sessions(server: &Server) -> sqlx::Result<bool> {
    let (mut one, mut two) = tokio::try_join!(server.connect(), server.connect())?;
    let first = session(&mut one).await?;
    let mut shares = false;
    for _ in 0..TRIALS {
        two.execute(sqlx::raw_sql("BEGIN")).await?;
        shares = shares || session(&mut two).await? == first || session(&mut one).await? != first;
        two.execute(sqlx::raw_sql("ROLLBACK")).await?;
    }
    let _ = tokio::join!(one.close(), two.close());
    Ok(shares)
}

async fn session(connection: &mut PgConnection) -> sqlx::Result<i32> {
    connection.fetch_one(sqlx::raw_sql("SELECT pg_backend_pid()")).await?.try_get(0)
}

/// Returns a warning with the `ALTER ROLE` statements to run, if the role's defaults lack any of the
/// [`SESSION_SETTINGS`]. Any timeout other than 0 is accepted.
///
/// # Errors
/// If commits wouldn't wait for the disk.
pub(super) async fn check_role(server: &Server, connection: &mut PgConnection) -> Result<Option<Warning>, ProbeError> {
    let rows = connection.fetch_all(sqlx::raw_sql(DEFAULTS)).await;
    let defaults = rows.and_then(|rows| rows.iter().map(FromRow::from_row).collect());
    let defaults: HashMap<String, String> = defaults.map_err(|error| ProbeError::of(&server.name, &error))?;
    let value_of = |name: &str| defaults.get(name).map_or("", String::as_str);
    if value_of("synchronous_commit") == "off" {
        let reason = "behind a pooler in transaction mode, synchronous_commit stays off, so a crash could repeat IDs";
        let remedy =
            format!("run `ALTER ROLE {} SET synchronous_commit = on`, then RECONNECT in the pooler", value_of("role"));
        return Err(ProbeError::refused(&server.name, reason, &remedy));
    }
    let lacking = SESSION_SETTINGS.iter().filter(|(name, _)| matches!(value_of(name), "0" | "on"));
    let cure: Vec<_> =
        lacking.map(|(name, value)| format!("ALTER ROLE {} SET {name} = {value};", value_of("role"))).collect();
    Ok((!cure.is_empty()).then(|| {
        Warning::new(
            "a pooler in transaction mode drops the nodes' settings",
            format!("run `{}`, then RECONNECT in the pooler", cure.join(" ")),
        )
    }))
}

/// What [`check_role`] would tell a node that starts now.
pub(super) async fn check_again(server: &Server, connection: &mut PgConnection) -> Option<Warning> {
    if !server.is_pooled.load(Ordering::Relaxed) {
        return None;
    }
    check_role(server, connection).await.unwrap_or_else(|error| match error {
        ProbeError::Refused { server, reason, remedy } => {
            Some(Warning::new(format!("database server {server}: {reason}"), remedy))
        }
        _ => None,
    })
}
