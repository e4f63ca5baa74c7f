//! Creates many links with one request.

use std::collections::HashSet;

use serde_json::{Value, json};
use stint_import::{Answer, Outcome, Record, Row};
use stint_model::values::rejection::Rejection;

use crate::client::error::ClientError;
use crate::client::http::{self, ApiClient, Call};

/// Whether the API key may restore clicks and creation dates. It probes with a link that has clicks and an invalid
/// `max_visits`: the server only reports `max_visits` if it has accepted the clicks.
pub(super) async fn may_restore(client: &ApiClient) -> Result<bool, ClientError> {
    let fields =
        [("url", json!("https://example.com/")), ("max_visits", json!(0)), ("restore", json!({ "clicks": 1 }))];
    let results = create(client, "import-may-restore", &[&Record::from_iter(fields)]).await?;
    Ok(
        matches!(&results[..], [Answer { problem: Some(problem), .. }] if problem.field.as_deref() == Some("max_visits")),
    )
}

/// Creates these links, or only the first ones if the request would be too large. Returns their results.
pub(super) async fn create(
    client: &ApiClient,
    idempotency_key: &str,
    mut links: &[&Record],
) -> Result<Vec<Answer>, ClientError> {
    loop {
        let call = Call::post("/api/v1/links/bulk", links, Some(idempotency_key.to_owned()));
        match client.send(&call, read_results).await {
            Err(error) if error.status() == Some(413) => match links.len() {
                0 | 1 => {
                    let (kind, detail) = ("/docs/problems/body-too-large".to_owned(), error.to_string());
                    let problem = Some(Rejection { kind, status: 413, detail, ..Rejection::default() });
                    return Ok(vec![Answer { status: 413, problem, ..Answer::default() }]);
                }
                count => links = &links[..count / 2],
            },
            result => return result,
        }
    }
}

/// How many leading rows can share a request. A row's names on other domains are created after the request, so a later
/// row with one of those names must wait for the next request. That way the first row wins the name.
pub(super) fn independent(rows: &[Row]) -> usize {
    let mut waiting: HashSet<(Option<&str>, &str)> = HashSet::new();
    for (at, row) in rows.iter().enumerate() {
        if row.link.iter().flatten().flat_map(names).any(|name| waiting.contains(&name)) {
            return at;
        }
        waiting.extend(row.siblings.iter().flat_map(names));
    }
    rows.len()
}

/// The names in a request, each with its domain.
fn names(link: &Record) -> impl Iterator<Item = (Option<&str>, &str)> {
    let domain = link.get("domain").and_then(Value::as_str);
    link.link_names().map(move |name| (domain, name))
}

/// Creates the links for the rows' names on other domains. The results are added to the rows' outcomes.
pub(super) async fn create_siblings(
    client: &ApiClient,
    idempotency_key: &str,
    rows: &[Row],
    outcomes: &mut [Option<Outcome>],
) -> anyhow::Result<()> {
    let mut siblings = Vec::new();
    for (at, row) in
        rows.iter().enumerate().filter(|(at, _)| outcomes[*at].as_ref().is_some_and(Outcome::needs_requests))
    {
        siblings.extend(row.siblings.iter().map(|link| (at, link)));
    }
    let mut done = 0;
    while done < siblings.len() {
        let links: Vec<&Record> = siblings[done..].iter().map(|(_, link)| *link).collect();
        let results = create(client, &format!("{idempotency_key}-siblings-{done}"), &links).await?;
        anyhow::ensure!(!results.is_empty(), "the server returned no results; is it a Stint server?");
        for ((at, link), result) in siblings[done..].iter().zip(&results) {
            if let Some(outcome) = &mut outcomes[*at] {
                rows[*at].add_sibling(outcome, link, result);
            }
        }
        done += results.len();
    }
    Ok(())
}

/// Reads the results of the first rows. The rows after them were not processed.
fn read_results(answer: http::Answer) -> Result<Vec<Answer>, ClientError> {
    let answer = answer.success()?;
    let mut results: Vec<Answer> = answer.json()?;
    // Only a new link in a dry run has no code yet.
    let is_foreseen = |result: &Answer| result.status == 201 && result.short_url.is_empty();
    if results.iter().any(|result| result.problem.is_none() && result.code.is_empty() && !is_foreseen(result)) {
        return Err(ClientError::Unreadable { url: answer.url, reason: "a result has no code".to_owned() });
    }
    let is_limited = |result: &Answer| result.problem.as_ref().is_some_and(|problem| problem.status == 429);
    let processed = results.iter().rposition(|result| !is_limited(result)).map_or(0, |last| last + 1);
    results.truncate(processed.max(1));
    for result in &results {
        if let Some(problem) = result.problem.as_ref().filter(|it| it.detail.contains("unknown field `keep_newer`")) {
            let detail = "this server can't yet keep what has changed since the table was saved; finish its upgrade, \
                          or use --overwrite to let the edited cells replace such changes";
            return Err(ClientError::Refused(Box::new(Rejection { detail: detail.to_owned(), ..problem.clone() })));
        }
        // These errors concern the load or the server, not the row. The whole request must be repeated, because the
        // server may have created the links of later rows.
        if let Some(problem) = &result.problem
            && matches!(problem.status, 408 | 429 | 500..)
        {
            return Err(ClientError::Refused(Box::new(problem.clone())));
        }
    }
    Ok(results)
}

#[cfg(test)]
mod tests;
