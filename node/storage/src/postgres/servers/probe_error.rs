//! Why a check of a server failed: it is unreachable, or it rejects the node. Messages are one line, name the server
//! and what to change, and contain no password.

use std::io::ErrorKind;

use stint_model::ports::error_chain::Chain;

use crate::postgres::connection::lacks_connections;

/// Why a server can't be used as it is.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProbeError {
    /// The server rejects the node, or its URL can't be used. Waiting won't help.
    #[error("database server {server}: {reason}: {remedy}")]
    Refused {
        /// `host:port`, or a description if the URL has none.
        server: String,
        /// The message of the server or the driver.
        reason: String,
        /// What to change.
        remedy: String,
    },
    /// The server answers, but has no connection left.
    #[error("database server {server} has no free connection: {reason}")]
    Full {
        /// `host:port`.
        server: String,
        /// The server's message.
        reason: String,
    },
    /// The server doesn't answer, at least not yet.
    #[error("database server {server} is unreachable: {reason}")]
    Unreachable {
        /// `host:port`.
        server: String,
        /// The driver's message.
        reason: String,
        /// Whether the server may only be slow, because the check timed out.
        slow: bool,
    },
}

pub(super) const URL_REMEDY: &str = "correct the database's URL";
const TLS_REMEDY: &str = "check sslmode and sslrootcert in the URL, and the server's certificate";
const VERSION_1_REMEDY: &str = "its certificate has X.509 version 1, which Stint can't use with any sslmode: give the \
    server a version 3 certificate (add an extension such as subjectAltName when you sign it), or set sslmode=disable \
    if you trust the network";
const AUTHORITY_REMEDY: &str = "its certificate is marked as an authority, which Stint can't check: give the server \
    one with basicConstraints=CA:FALSE, or use sslmode=require without sslrootcert";

impl ProbeError {
    /// Whether the server rejects the node. Only a change of the configuration can help.
    pub const fn is_refusal(&self) -> bool {
        matches!(self, Self::Refused { .. })
    }

    /// Whether the check timed out, which also happens with a busy server.
    pub(super) const fn is_slow(&self) -> bool {
        matches!(self, Self::Unreachable { slow: true, .. })
    }

    pub(super) fn refused(server: &str, reason: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self::Refused { server: server.to_owned(), reason: one_line(&reason.into()), remedy: remedy.into() }
    }

    pub(super) fn slow(server: &str, what: &str) -> Self {
        Self::Unreachable { server: server.to_owned(), reason: what.to_owned(), slow: true }
    }

    /// If this is a TLS error, appends `cause`, which says which URL parameter made the TLS mode stricter.
    pub(super) fn with_tls_cause(mut self, cause: Option<&str>) -> Self {
        if let (Self::Refused { remedy, .. }, Some(cause)) = (&mut self, cause)
            && [TLS_REMEDY, AUTHORITY_REMEDY].contains(&remedy.as_str())
        {
            *remedy = format!("{remedy} ({cause})");
        }
        self
    }

    /// Explains a driver's error from connecting to a server or checking it.
    pub(super) fn of(server: &str, error: &sqlx::Error) -> Self {
        let refused = |remedy: &str| Self::refused(server, one_line_message(error), remedy);
        match error {
            _ if lacks_connections(error) => Self::Full { server: server.to_owned(), reason: one_line_message(error) },
            sqlx::Error::Database(database) => match remedy(&database.code().unwrap_or_default(), database.message()) {
                Some(remedy) => refused(&remedy),
                None => Self::unreachable(server, error),
            },
            sqlx::Error::Tls(_) => refused(TLS_REMEDY),
            // rustls reports a certificate that it doesn't accept as invalid data.
            sqlx::Error::Io(io) if io.kind() == ErrorKind::InvalidData => refused(match io.to_string() {
                text if text.contains("UnsupportedCertVersion") => VERSION_1_REMEDY,
                text if text.contains("CaUsedAsEndEntity") => AUTHORITY_REMEDY,
                _ => TLS_REMEDY,
            }),
            // Matches sqlx's errors for an unknown authentication "method", such as GSSAPI, or "mechanism", such as
            // OAuth.
            sqlx::Error::Protocol(text) if text.contains("authentication me") => {
                refused("let the server's pg_hba.conf admit this user with scram-sha-256 or a client certificate")
            }
            sqlx::Error::Configuration(_) | sqlx::Error::InvalidArgument(_) => refused(URL_REMEDY),
            _ => Self::unreachable(server, error),
        }
    }

    fn unreachable(server: &str, error: &sqlx::Error) -> Self {
        Self::Unreachable { server: server.to_owned(), reason: one_line_message(error), slow: false }
    }
}

/// What to change, if the server rejected the node. The codes are explained in appendix A of PostgreSQL's manual.
fn remedy(code: &str, message: &str) -> Option<String> {
    let remedy = match code {
        "28P01" => {
            "correct the user and password in the URL (in a password write @ : / ? # % as %40 %3A %2F %3F %23 %25)"
        }
        "28000" => "correct the user and sslmode in the URL, or let the server's pg_hba.conf admit them",
        "3D000" => "create the database, or correct its name in the URL",
        "42501" => {
            "grant the role CONNECT on the database and, where they were revoked, EXECUTE on pg_control_system() and \
             the functions that report WAL positions"
        }
        _ if message.contains("statement pooling mode") => "set pool_mode = session for this database in pgbouncer.ini",
        // PgBouncer uses 08P01 for all its errors, so the message decides. Failing to reach Postgres is no rejection.
        "08P01" if message.contains("unsupported startup parameter") => {
            "PgBouncer can't pass on options, search_path or schema: remove them from the URL and PGOPTIONS, and use \
             ALTER ROLE … SET instead"
        }
        "08P01" if message.starts_with("no such") || message.contains("authentication failed") => {
            "correct the user, password and database in the URL, or PgBouncer's lists of them"
        }
        _ => return None,
    };
    Some(remedy.to_owned())
}

/// The driver's message on one line.
fn one_line_message(error: &sqlx::Error) -> String {
    match error {
        sqlx::Error::Database(database) => one_line(database.message()),
        sqlx::Error::Io(io) => one_line(&Chain(io).to_string()),
        error => one_line(&error.to_string()),
    }
}

fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}
