//! Opens the connections of health checks, also to a server whose logins take longer than a check waits.
//!
//! A check can't wait long, or a failover would be slow. But if each login ended with its check, a busy server would
//! never be checked again. So a slow login goes on, and a later check uses it. That check starts a login of its own
//! too, because the earlier one may hang at an address that the host name no longer leads to.

use sqlx::PgConnection;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::probe_error::ProbeError;
use super::server::{CONNECT_DEADLINE, Server};
use crate::postgres::connection::LOGIN_LIMIT;

/// The logins to one server that no check has used yet.
#[derive(Debug)]
pub(super) struct Logins<'a> {
    server: &'a Server,
    /// Each ends with `None` if it reaches [`LOGIN_LIMIT`].
    pending: JoinSet<Option<sqlx::Result<PgConnection>>>,
}

impl<'a> Logins<'a> {
    pub(super) fn new(server: &'a Server) -> Self {
        Self { server, pending: JoinSet::new() }
    }

    /// The connection of an earlier login that has succeeded since.
    pub(super) fn finished(&mut self) -> Option<PgConnection> {
        while let Some(login) = self.pending.try_join_next() {
            if let Ok(Some(Ok(connection))) = login {
                self.pending = JoinSet::new();
                return Some(connection);
            }
        }
        None
    }

    /// The result of the first login that ends within the deadline.
    pub(super) async fn connect(&mut self) -> Result<PgConnection, ProbeError> {
        if let Some(connection) = self.finished() {
            return Ok(connection);
        }
        let server = self.server;
        server.look_up().await;
        let login = timeout(LOGIN_LIMIT, server.connect());
        self.pending.spawn(async move { login.await.ok() });
        match timeout(CONNECT_DEADLINE, self.next_result()).await {
            Ok(Some(Ok(connection))) => {
                self.pending = JoinSet::new();
                Ok(connection)
            }
            Ok(Some(Err(error))) => Err(ProbeError::of(&server.name, &error)),
            Ok(None) | Err(_) => Err(ProbeError::slow(&server.name, "connecting took longer than 2 s")),
        }
    }

    async fn next_result(&mut self) -> Option<sqlx::Result<PgConnection>> {
        while let Some(login) = self.pending.join_next().await {
            if let Ok(Some(result)) = login {
                return Some(result);
            }
        }
        None
    }
}
