//! Connects to the server that accepts writes, for a command that runs once.
//!
//! All servers are asked at the same time, so one that hangs doesn't hold up the others. The query needs no function
//! that a managed service may lack.

use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use sqlx::{Executor as _, PgConnection, Row as _};
use tokio::time::{Instant, timeout_at};

use super::probe_error::ProbeError;
use super::server::Server;

/// How long to wait for a primary. A serverless database may have to start first.
const FOUND_WITHIN: Duration = Duration::from_secs(15);
/// How long to wait for the other servers once a primary has answered. One of them may accept writes too.
const OTHERS_WITHIN: Duration = Duration::from_secs(2);

const ROLE: &str = "SELECT pg_is_in_recovery(), current_setting('transaction_read_only') = 'on'";

/// A connection to the primary.
pub(in crate::postgres) struct Writable {
    pub(in crate::postgres) connection: PgConnection,
    /// The database's name in messages: `host:port/name`.
    pub(in crate::postgres) database: String,
    /// What the operator should know, one line each.
    pub(in crate::postgres) warnings: Vec<String>,
}

/// Connects to the first of these servers that accepts writes.
///
/// # Errors
/// The error of each server, because any of them may be meant as the primary. Replicas come last.
pub(in crate::postgres) async fn connect_writable(urls: &[&str]) -> Result<Writable, Vec<ProbeError>> {
    let servers = (1..).zip(urls).map(|(number, url)| Server::parse(url, true, number));
    let servers = servers.collect::<Result<Vec<_>, _>>().map_err(|error| vec![error])?;
    let (mut found, mut errors, mut replicas) = (None::<Writable>, Vec::new(), Vec::new());
    for (server, answer) in servers.iter().zip(ask_all(&servers).await) {
        match (answer, &mut found) {
            (Ok(Some(connection)), None) => {
                let notes = &server.notes;
                let warnings = notes
                    .why_stronger
                    .map(str::to_owned)
                    .into_iter()
                    .chain(notes.warnings.iter().map(ToString::to_string));
                found = Some(Writable { connection, database: notes.database.clone(), warnings: warnings.collect() });
            }
            (Ok(Some(_)), Some(first)) if first.database == server.notes.database => {}
            (Ok(Some(_)), Some(first)) => first.warnings.push(format!(
                "{} accepts writes too, and was left as it is: if it is the current primary, run this again with only \
                 its URL",
                server.notes.database
            )),
            (Ok(None), _) => replicas.push(ProbeError::refused(&server.name, "it is a replica", "use the primary")),
            (Err(error), _) => errors.push(error.with_tls_cause(server.notes.why_stronger)),
        }
    }
    let Some(mut found) = found else { return Err([errors, replicas].concat()) };
    found.warnings.extend(errors.iter().map(ToString::to_string));
    Ok(found)
}

/// The answer of each server, in the same order.
async fn ask_all(servers: &[Server]) -> Vec<Result<Option<PgConnection>, ProbeError>> {
    let silent = |server: &Server| Err(ProbeError::slow(&server.name, "it didn't answer in time"));
    let mut answers: Vec<_> = servers.iter().map(silent).collect();
    let mut asking: FuturesUnordered<_> = (0..).zip(servers).map(|(index, server)| numbered(index, server)).collect();
    let mut deadline = Instant::now() + FOUND_WITHIN;
    while let Ok(Some((index, answer))) = timeout_at(deadline, asking.next()).await {
        if matches!(answer, Ok(Some(_))) {
            deadline = deadline.min(Instant::now() + OTHERS_WITHIN);
        }
        answers[index] = answer;
    }
    answers
}

async fn numbered(index: usize, server: &Server) -> (usize, Result<Option<PgConnection>, ProbeError>) {
    (index, ask(server).await)
}

/// A connection if the server accepts writes, and `None` if it is a replica.
async fn ask(server: &Server) -> Result<Option<PgConnection>, ProbeError> {
    let failed = |error| ProbeError::of(&server.name, &error);
    let mut connection = server.connect().await.map_err(failed)?;
    let row = connection.fetch_one(sqlx::raw_sql(ROLE)).await.map_err(failed)?;
    if row.try_get::<bool, _>(0).map_err(failed)? {
        return Ok(None);
    }
    if row.try_get::<bool, _>(1).map_err(failed)? {
        return Err(ProbeError::refused(&server.name, "it is read-only", "turn off default_transaction_read_only"));
    }
    if let Some(path) = &server.notes.search_path {
        path.check(&mut connection, &server.name).await?;
    }
    Ok(Some(connection))
}
