//! Converts rows to links, and creates many links with one request.

use serde::Deserialize;
use serde_json::{Map, Value};

use super::lines::{Line, MAX_ROW};
use super::shape::{Shape, holds_two_urls};
use crate::client::error::{ApiProblem, ClientError};
use crate::client::http::{Answer, ApiClient, Call};
use crate::client::record::Record;

/// Fields of an exported link that only apply to its own deployment. All others are sent to the server, which refuses
/// unknown ones, so a misspelt field isn't silently dropped.
const DEPLOYMENT_FIELDS: [&str; 4] = ["short_url", "owner_id", "version", "clicks"];
/// Fields of an exported link that can only be set when a link is restored.
const RESTORE_FIELDS: [&str; 6] = ["created_at", "visits", "deleted", "drawn_code", "former_codes", "password_hash"];

/// A row of the input.
#[derive(Debug)]
pub(super) struct Row {
    pub(super) line: Line,
    /// The link to create. `None` for a deleted link that isn't restored. An error if the row can't be sent, with the
    /// status and type that the server uses for the same problem.
    pub(super) link: Result<Option<Record>, ApiProblem>,
}

/// The result of a row.
#[derive(Debug, Clone, Deserialize)]
#[serde(untagged)]
pub(super) enum RowResult {
    Failed {
        problem: ApiProblem,
    },
    /// The row has a link, which is new (201) or existed before (200).
    Made {
        status: u16,
        code: String,
        short_url: String,
    },
}

impl Row {
    pub(super) fn read(line: Line, shape: &Shape, keep_codes: bool) -> Self {
        Self { link: read_link(&line, shape, keep_codes), line }
    }

    /// The row's entry in the results file.
    pub(super) fn entry(&self, result: &RowResult) -> Record {
        let url = Value::from(self.link.iter().flatten().find_map(|link| link.get("url")).cloned());
        let line = Value::from(self.line.number);
        match result.clone() {
            RowResult::Made { status, code, short_url } => Record::from_iter([
                ("line", line),
                ("status", status.into()),
                ("code", code.into()),
                ("short_url", short_url.into()),
                ("url", url),
            ]),
            RowResult::Failed { problem } => Record::from_iter([
                ("line", line),
                ("status", problem.status.into()),
                ("type", problem.kind.into()),
                ("detail", problem.detail.into()),
                ("url", url),
            ]),
        }
    }
}

fn refusal(status: u16, problem: &str, detail: impl Into<String>) -> ApiProblem {
    let kind = format!("/docs/problems/{problem}");
    ApiProblem { kind, status, detail: detail.into(), ..ApiProblem::default() }
}

fn read_link(line: &Line, shape: &Shape, keep_codes: bool) -> Result<Option<Record>, ApiProblem> {
    if line.bytes.len() > MAX_ROW {
        return Err(refusal(413, "body-too-large", format!("the line is longer than {} KiB", MAX_ROW >> 10)));
    }
    let text = std::str::from_utf8(&line.bytes).map_err(|error| {
        let detail = format!("the line is not UTF-8 (see byte {}); save the file as UTF-8", error.valid_up_to());
        refusal(400, "malformed-body", detail)
    })?;
    match shape {
        Shape::Urls { named: false } if holds_two_urls(text) => {
            let detail =
                "the line has two URLs; use --format csv if they are cells, or --format text if they are one URL";
            Err(refusal(422, "invalid-url", detail))
        }
        Shape::Urls { .. } => Ok(Some(Record::from_iter([("url", text.into())]))),
        Shape::Ndjson => {
            let mut record = read_object(text)?;
            if record.take("has_password") == Some(Value::Bool(true))
                && record.get("password_hash").or(record.get("password")).is_none()
            {
                let detail = "the link would lose its password; export it with a key that has the scope `links:write`";
                return Err(refusal(422, "invalid-field", detail));
            }
            for_creation(record, keep_codes)
        }
        Shape::Table(table) => {
            let row = table.read(text).map_err(|detail| refusal(422, "invalid-field", detail))?;
            for_creation(row, true)
        }
    }
}

fn read_object(text: &str) -> Result<Record, ApiProblem> {
    serde_json::from_str(text).map_err(|error| {
        // Each line is parsed on its own, so serde always reports line 1.
        let detail = error.to_string().replace(" at line 1 column 0", "").replace(" at line 1 column ", " at column ");
        let (status, problem) = if error.is_data() { (422, "invalid-field") } else { (400, "malformed-body") };
        refusal(status, problem, detail)
    })
}

/// Converts an exported link into a create request; `None` for a deleted link whose code isn't kept. A link that keeps
/// its code also keeps its whole history. A link with a new code keeps its remaining visits, and its expiry even if
/// that has passed.
fn for_creation(mut record: Record, keep_codes: bool) -> Result<Option<Record>, ApiProblem> {
    record.retain(|field, value| !DEPLOYMENT_FIELDS.contains(&field) && !value.is_null());
    let code = record.take("code");
    // A new link couldn't have an expiry that has passed, or a rule for a country that doesn't exist.
    let needs_restore = code.is_some() && ["expires_at", "rules"].iter().any(|field| record.get(field).is_some());
    let code = code.filter(|_| keep_codes);
    let take = |field: &&str| Some(((*field).to_owned(), record.take(field)?));
    let mut restore: Map<String, Value> = RESTORE_FIELDS.iter().filter_map(take).collect();
    if code.is_none() && restore.get("deleted") == Some(&Value::Bool(true)) {
        return Ok(None);
    }
    let is_limited = record.get("max_visits").is_some();
    restore.retain(|field, _| if field == "visits" { is_limited } else { code.is_some() || field == "password_hash" });
    if code.is_some() || needs_restore || !restore.is_empty() {
        if record.get("restore").is_some() {
            let detail = "the line has both `restore` and fields of an export, such as `code`; remove one or the other";
            return Err(refusal(422, "invalid-field", detail));
        }
        record.set("restore", restore);
    }
    if let Some(code) = code.filter(|_| record.get("alias").is_none()) {
        record.set("alias", code);
    }
    Ok(Some(record))
}

/// Creates these links, or only the first ones if the request would be too large. Returns their results.
pub(super) async fn create(
    client: &ApiClient,
    idempotency_key: &str,
    mut links: &[&Record],
) -> Result<Vec<RowResult>, ClientError> {
    loop {
        let call = Call::post("/api/v1/links/bulk", links, Some(idempotency_key.to_owned()));
        match client.send(&call, read_results).await {
            Err(error) if error.status() == Some(413) => match links.len() {
                0 | 1 => {
                    return Ok(vec![RowResult::Failed { problem: refusal(413, "body-too-large", error.to_string()) }]);
                }
                count => links = &links[..count / 2],
            },
            result => return result,
        }
    }
}

/// Reads the results of the first rows. The rows after them were not processed.
fn read_results(answer: Answer) -> Result<Vec<RowResult>, ClientError> {
    let mut results: Vec<RowResult> = answer.success()?.json()?;
    let is_limited = |result: &RowResult| matches!(result, RowResult::Failed { problem } if problem.status == 429);
    let processed = results.iter().rposition(|result| !is_limited(result)).map_or(0, |last| last + 1);
    results.truncate(processed.max(1));
    for result in &results {
        // These errors concern the load or the server, not the row. The whole request must be repeated, because the
        // server may have created the links of later rows.
        if let RowResult::Failed { problem } = result
            && matches!(problem.status, 408 | 429 | 500..)
        {
            return Err(ClientError::Refused(Box::new(problem.clone())));
        }
    }
    Ok(results)
}

#[cfg(test)]
mod tests;
