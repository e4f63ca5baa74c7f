//! `stint ids`: gets any number of IDs, and prints one on each line.

use std::io::{BufWriter, Write};
use std::time::Duration;

use anyhow::Context as _;
use serde::Deserialize;
use serde_json::json;

use crate::args::IdsArgs;
use crate::client::error::ClientError;
use crate::client::http::{Answer, ApiClient, BRIEF, Call, PATIENT};
use crate::client::{Connection, Console};

/// The most IDs per request that all namespaces allow, including `snowflake`. A closed pipe wastes at most this many.
const PER_REQUEST: u64 = 100_000;

#[derive(Debug, Deserialize)]
struct Issued {
    ids: Vec<u64>,
}

/// Gets one ID at a time from a server, over a connection that stays open.
#[derive(Debug)]
pub struct SingleIds(ApiClient);

impl SingleIds {
    /// # Errors
    /// If the connection's API key or certificates can't be used.
    pub fn new(connection: &Connection) -> anyhow::Result<Self> {
        Ok(Self(connection.client(Duration::ZERO)?))
    }

    /// Sends one request, which isn't repeated. `None` if it fails.
    pub async fn next(&self, namespace: &str) -> Option<u64> {
        let call = Call::repeatable_post("/api/v1/ids", &json!({ "namespace": namespace }));
        self.0.send(&call, |answer| read(answer, 1)).await.ok()?.pop()
    }
}

pub(crate) async fn run(args: &IdsArgs, connection: &Connection, console: &mut Console<'_>) -> anyhow::Result<()> {
    let client = connection.client(if args.count > PER_REQUEST { PATIENT } else { BRIEF })?;
    let mut missing = args.count;
    while missing > 0 {
        let count = missing.min(PER_REQUEST);
        // Retrying is safe: the IDs of a lost response just stay unused. Ask for a list, because not every kind of
        // namespace supports `"as": "ranges"`.
        let request = json!({ "namespace": args.namespace, "count": count });
        let ids = client.send(&Call::repeatable_post("/api/v1/ids", &request), |answer| read(answer, count)).await?;
        write_lines(&mut *console.stdout, &ids).context("cannot write the output")?;
        missing -= count;
    }
    Ok(())
}

/// The IDs in an answer, which must have exactly `count`.
fn read(answer: Answer, count: u64) -> Result<Vec<u64>, ClientError> {
    let answer = answer.success()?;
    let Issued { ids } = answer.json()?;
    if ids.len() as u64 == count {
        Ok(ids)
    } else {
        Err(ClientError::Unreadable { url: answer.url, reason: format!("it doesn't have the {count} requested IDs") })
    }
}

pub(super) fn write_lines(output: &mut dyn Write, ids: &[u64]) -> std::io::Result<()> {
    // Buffer the lines, because stdout flushes after each one.
    let mut output = BufWriter::new(output);
    ids.iter().try_for_each(|id| writeln!(output, "{id}"))?;
    output.flush()
}
