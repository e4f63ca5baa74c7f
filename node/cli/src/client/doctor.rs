//! `stint doctor`: gets a diagnosis from a running node, and prints it.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::Context as _;
use serde::Deserialize;
use serde_json::Value;

use super::error::ClientError;
use super::http::Call;
use super::record::{FieldText as _, Record};
use super::table::printable;
use super::{Connection, Console, finish};

/// The exit code if everything works, but something needs attention.
const EXIT_WARNINGS: u8 = 2;

#[derive(Debug, Deserialize)]
struct Diagnosis {
    status: String,
    summary: String,
    spare: Option<String>,
    node: Option<String>,
    uses: Vec<Record>,
    findings: Vec<Record>,
}

/// The diagnosis of a running node.
///
/// # Errors
/// Why the node gave none, and how else to get one.
pub async fn ask_for_diagnosis(connection: &Connection) -> anyhow::Result<Value> {
    connection.client(Duration::ZERO)?.json(&Call::get("/api/v1/diagnosis")).await.map_err(|error| {
        let next = match (error.status(), &error) {
            (Some(401 | 403), _) => return error.into(),
            (Some(503), ClientError::Refused(_)) => {
                "Use STINT_ADMIN_KEY, which the node can check without its database."
            }
            (Some(404), _) => "That is not the public port. Use the node's settings instead.",
            (_, ClientError::Broken { .. }) => "The node may have reached http.max_connections. Read its log.",
            _ => "Read the node's log, or run `stint doctor` with its settings and without --server.",
        };
        anyhow::anyhow!("{error}\n{next}")
    })
}

/// Prints a diagnosis in the form of `/api/v1/diagnosis`, and returns its exit code.
pub fn print_diagnosis(json: &Value, as_json: bool, console: &mut Console<'_>) -> anyhow::Result<ExitCode> {
    let diagnosis = Diagnosis::deserialize(json).context("the answer is no diagnosis; is it a Stint server?")?;
    finish(if as_json { console.print(json) } else { console.print_lines(diagnosis.lines()) }).map(drop)?;
    Ok(match &*diagnosis.status {
        "pass" => ExitCode::SUCCESS,
        "warn" => ExitCode::from(EXIT_WARNINGS),
        _ => ExitCode::FAILURE,
    })
}

impl Diagnosis {
    fn lines(&self) -> Vec<String> {
        let view = self.node.as_ref().map_or("a node that starts now with these settings", |node| node);
        let mut lines = vec![self.summary.clone()];
        lines.extend(self.spare.clone());
        lines.extend([String::new(), format!("On {view}:")]);
        lines.extend(self.uses.iter().map(|usage| format!("  {:17}{}", usage.text("title"), usage.text("text"))));
        for finding in &self.findings {
            lines.extend([String::new(), format!("Problem: {}", finding.text("fact"))]);
            if finding.get("detail").is_some_and(|detail| detail != "") {
                lines.push(format!("  Why:   {}", finding.text("detail")));
            }
            lines.push(format!("  Next:  {}", finding.text("action")));
            lines.push(format!("  More:  docs/runbook.md#{}", finding.text("section")));
        }
        // The lines quote errors of other servers, so replace control characters before they reach the terminal.
        lines.iter().map(|line| printable(line)).collect()
    }
}
