//! Checks one server over a separate connection, with short deadlines. A server that hangs counts as unreachable.

use std::time::Duration;

use sqlx::{Connection as _, PgConnection};
use stint_model::health::warning::Warning;
use tokio::time::{Instant, timeout};

use super::allowance::Allowance;
use super::check::{Check, Commits, Role, check, hides_log};
use super::logins::Logins;
use super::probe_error::ProbeError;
use super::record::TimelineRecord;
use super::server::Server;
use super::snapshots::OldestSnapshot;
use super::{pooler, sequences, standbys};
use crate::postgres::schema::incomplete;

/// How long a check may take.
const CHECK_DEADLINE: Duration = Duration::from_secs(2);
/// How often a health check also reads the role's limits ([`Allowance`]), the sequences, the triggers and indexes,
/// and the [`OldestSnapshot`].
const ALLOWANCE_EVERY: Duration = Duration::from_secs(10);

/// Checks one server repeatedly.
#[derive(Debug)]
pub(super) struct Probe<'a> {
    server: &'a Server,
    connection: Option<PgConnection>,
    logins: Logins<'a>,
    /// When the last connection was opened, or when that was tried.
    opened: Option<Instant>,
    /// The system identifier of the server, if it is known to lack the WAL functions, like Amazon Aurora.
    without_log: Option<i64>,
    allowance: Option<Allowance>,
    allowance_read: Option<Instant>,
    snapshot: Option<OldestSnapshot>,
    pooler_warning: Option<Warning>,
    sequence_warning: Option<Warning>,
    schema_warnings: Vec<Warning>,
    /// Why the server has rejected the last new connection.
    refusal: Option<String>,
}

impl<'a> Probe<'a> {
    pub(super) fn new(server: &'a Server) -> Self {
        Self {
            server,
            connection: None,
            logins: Logins::new(server),
            opened: None,
            without_log: None,
            allowance: None,
            allowance_read: None,
            snapshot: None,
            pooler_warning: None,
            sequence_warning: None,
            schema_warnings: Vec::new(),
            refusal: None,
        }
    }

    /// Makes the next check use a new connection, because an old session keeps some settings.
    pub(super) fn disconnect(&mut self) {
        self.connection = None;
    }

    /// Replaces a connection that is older than `age`, because the server's name may lead to another server by now. If
    /// no new one can be opened, the old one stays.
    pub(super) async fn renew(&mut self, age: Duration) {
        if self.connection.is_none() {
            return;
        }
        let new = if let Some(slow_login) = self.logins.finished() {
            Ok(slow_login)
        } else if self.opened.is_some_and(|opened| opened.elapsed() > age) {
            self.logins.connect().await
        } else {
            return;
        };
        self.opened = Some(Instant::now());
        self.refusal = new.as_ref().err().filter(|error| error.is_refusal()).map(ToString::to_string);
        if let Ok(new) = new
            && let Some(old) = self.connection.replace(new)
        {
            // Closes the old connection cleanly, because the server logs an error if it is only dropped.
            let _ = timeout(CHECK_DEADLINE, old.close()).await;
        }
    }

    /// Checks the server, and closes the connection.
    pub(super) async fn check_once(mut self) -> Result<Check, ProbeError> {
        let check = self.check().await;
        if let Some(connection) = self.connection {
            let _ = timeout(CHECK_DEADLINE, connection.close()).await;
        }
        check
    }

    pub(super) async fn check(&mut self) -> Result<Check, ProbeError> {
        let name = &self.server.name;
        // Taken out, so that the connection is closed if the check times out. Its answer may still arrive.
        let mut connection = if let Some(connection) = self.connection.take() {
            connection
        } else {
            self.opened = Some(Instant::now());
            self.refusal = None;
            self.logins.connect().await?
        };
        match timeout(CHECK_DEADLINE, self.ask(&mut connection)).await {
            Ok(Ok(check)) => {
                self.connection = Some(connection);
                Ok(check)
            }
            Ok(Err(error)) => Err(ProbeError::of(name, &error)),
            Err(_) => Err(ProbeError::slow(name, "it accepted the connection, but didn't answer within 2 s")),
        }
    }

    async fn ask(&mut self, connection: &mut PgConnection) -> sqlx::Result<Check> {
        let mut found = self.read(connection).await?;
        if matches!(found.role, Role::Replica(_)) {
            return Ok(Check { record: TimelineRecord::read(connection).await?, ..found });
        }
        if found.commits == Commits::Replicated {
            let (is_stuck, standbys) = standbys::read(connection).await?;
            found.standbys = standbys;
            if is_stuck {
                found.commits = Commits::Stuck;
            }
        }
        if self.allowance_read.is_none_or(|at| at.elapsed() >= ALLOWANCE_EVERY) {
            self.allowance_read = Some(Instant::now());
            self.allowance = Allowance::read(connection).await?;
            self.snapshot = OldestSnapshot::read(connection, self.snapshot.as_ref()).await?;
            self.pooler_warning = pooler::check_again(self.server, connection).await;
            match sequences::check(connection).await {
                // While a table is locked, the last result stays.
                Err(sqlx::Error::Database(_)) => {}
                warning => self.sequence_warning = warning?,
            }
            match incomplete(connection).await {
                Err(sqlx::Error::Database(_)) => {}
                warnings => self.schema_warnings = warnings?,
            }
        } else {
            // Not in the same check as the statements above, which take most of the deadline on a distant server.
            found.record = TimelineRecord::read(connection).await?;
        }
        let old_snapshot = self.snapshot.as_ref().and_then(OldestSnapshot::complaint);
        Ok(Check {
            old_snapshot,
            warnings: self
                .schema_warnings
                .iter()
                .chain(&self.sequence_warning)
                .chain(&self.pooler_warning)
                .cloned()
                .collect(),
            allowance: self.allowance,
            refusal: self.refusal.clone(),
            ..found
        })
    }

    /// Runs the health-check query. Falls back to the query without WAL functions if the server lacks them.
    async fn read(&mut self, connection: &mut PgConnection) -> sqlx::Result<Check> {
        if let Some(system) = self.without_log {
            let found = check(connection, false).await?;
            if found.system == system {
                return Ok(found);
            }
            self.without_log = None;
        }
        // Two attempts, because the WAL functions also fail once if the server is promoted in the middle of the check.
        for _ in 0..2 {
            match check(connection, true).await {
                Err(error) if hides_log(&error) => {}
                found => return found,
            }
        }
        let found = check(connection, false).await?;
        self.without_log = Some(found.system);
        Ok(found)
    }
}
