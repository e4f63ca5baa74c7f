//! Checks each answer against its request.

use serde::Deserialize;
use stint_idgen::base62;

use super::fault::{Fault, Kind};
use super::ids::IdRun;
use super::ledger::Outcome;
use crate::wire::{BulkForm, IdForm, Reply};

/// A link, as the server stores it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Link {
    /// The link's code or alias.
    pub(crate) code: String,
    /// The target. A redirect must contain exactly these bytes.
    pub(crate) url: String,
}

/// One row of the answer to a bulk request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Row {
    pub(crate) code: String,
    /// Whether the row's link is new or reused.
    pub(crate) outcome: Outcome,
}

#[derive(Deserialize)]
struct CreateAnswer {
    code: String,
    short_url: String,
    url: String,
}

#[derive(Deserialize)]
struct RowAnswer {
    index: usize,
    status: u16,
    code: Option<String>,
    problem: Option<serde_json::Value>,
}

#[derive(Deserialize)]
struct IdAnswer {
    #[serde(default)]
    ids: Vec<serde_json::Value>,
    #[serde(default)]
    ranges: Vec<RangeAnswer>,
}

#[derive(Deserialize)]
struct RangeAnswer {
    start: u64,
    end: u64,
    step: Option<u64>,
}

/// Checks the answer to a request for a link to `url`, with `alias` if one was requested.
pub(crate) fn created(url: &str, alias: Option<&str>, reply: &Reply) -> Result<(Link, Outcome), Fault> {
    let outcome = match reply.status {
        201 => Outcome::New,
        200 => Outcome::Reused,
        _ => return Err(reply.wrong_status("201 or 200")),
    };
    let answer: CreateAnswer = parse(&reply.body)?;
    stored_as_sent(url, &answer.url)?;
    if reply.location.as_deref() != Some(answer.short_url.as_bytes()) {
        return Err(Fault::new(Kind::Malformed, format!("Location isn't the short URL {}", answer.short_url)));
    }
    match alias {
        Some(alias) if answer.code != alias || outcome == Outcome::Reused => Err(Fault::new(
            Kind::Alias,
            format!("{alias} was requested, but the answer is {} ({})", answer.code, reply.status),
        )),
        _ => Ok((Link { code: answer.code, url: answer.url }, outcome)),
    }
}

/// The server must store the URL unchanged, except that it encodes characters that a header can't contain.
fn stored_as_sent(sent: &str, stored: &str) -> Result<(), Fault> {
    if sent.is_ascii() && stored != sent {
        return Err(Fault::new(Kind::WrongUrl, format!("{sent} was stored as {stored}")));
    }
    if !stored.is_ascii() {
        return Err(Fault::new(Kind::WrongUrl, format!("{sent} was stored as {stored}, which a header can't contain")));
    }
    Ok(())
}

/// Checks the answer to following a link.
pub(crate) fn redirected(link: &Link, status: u16, reply: &Reply) -> Result<(), Fault> {
    if reply.status != status {
        return Err(reply.wrong_status(&format!("{status} to {}", link.url)));
    }
    let location = reply.location.as_deref().unwrap_or_default();
    if location != link.url.as_bytes() {
        let location = String::from_utf8_lossy(location);
        return Err(Fault::new(Kind::WrongUrl, format!("it leads to `{location}`, not to `{}`", link.url)));
    }
    Ok(())
}

/// Reads the total number of clicks from a response with a link's statistics.
pub(crate) fn clicks(reply: &Reply) -> Result<u64, Fault> {
    #[derive(Deserialize)]
    struct Statistics {
        clicks: u64,
    }
    if reply.status != 200 {
        return Err(reply.wrong_status("200"));
    }
    Ok(parse::<Statistics>(&reply.body)?.clicks)
}

/// Checks the answer to a bulk request with `count` valid rows. Each row succeeds or fails by itself.
pub(crate) fn bulk(count: usize, form: BulkForm, reply: &Reply) -> Result<Vec<Result<Row, Fault>>, Fault> {
    if reply.status != 200 {
        return Err(reply.wrong_status("200"));
    }
    let rows: Vec<RowAnswer> = match form {
        BulkForm::Json => parse(&reply.body)?,
        BulkForm::Ndjson => {
            let lines = reply.body.split(|&byte| byte == b'\n').filter(|line| !line.is_empty());
            lines.map(parse).collect::<Result<_, _>>()?
        }
    };
    if rows.len() != count {
        return Err(Fault::new(Kind::Malformed, format!("{count} rows were sent, {} came back", rows.len())));
    }
    Ok(rows.into_iter().enumerate().map(|(at, answer)| row(at, answer)).collect())
}

fn row(at: usize, answer: RowAnswer) -> Result<Row, Fault> {
    let outcome = match answer.status {
        201 => Outcome::New,
        200 => Outcome::Reused,
        status => {
            let problem = answer.problem.unwrap_or_default();
            return Err(Fault::new(Kind::Status(status), format!("row {at}: expected 201 or 200 ({problem})")));
        }
    };
    match answer.code {
        Some(code) if answer.index == at => Ok(Row { code, outcome }),
        _ => Err(Fault::new(Kind::Malformed, format!("row {at} has the index {} or no code", answer.index))),
    }
}

/// Checks that a request for IDs has returned exactly `count` IDs, and returns them in the order of the answer.
pub(crate) fn drawn(count: u64, form: IdForm, stride: u64, reply: &Reply) -> Result<Vec<IdRun>, Fault> {
    if reply.status != 200 {
        return Err(reply.wrong_status("200"));
    }
    let answer: IdAnswer = parse(&reply.body)?;
    let runs = if form == IdForm::Ranges {
        answer.ranges.iter().map(|range| run_of(range, stride)).collect::<Result<_, _>>()?
    } else {
        let ids: Option<Vec<u64>> = answer.ids.iter().map(|id| id_of(id, form)).collect();
        let ids = ids.ok_or_else(|| Fault::new(Kind::Malformed, format!("not all IDs have the format {form:?}")))?;
        runs(&ids, stride)
    };
    let received = runs.iter().fold(0, |sum, run| run.count.saturating_add(sum));
    if received != count {
        return Err(Fault::new(Kind::Malformed, format!("{count} IDs were requested, {received} came back")));
    }
    Ok(runs)
}

fn run_of(&RangeAnswer { start, end, step }: &RangeAnswer, stride: u64) -> Result<IdRun, Fault> {
    let step = step.unwrap_or(1);
    let length = end.saturating_sub(start);
    // A range with one ID is the same whatever its step.
    if length > 0 && length.is_multiple_of(step) && (step == stride || length == step) {
        return Ok(IdRun { first: start, count: length / step });
    }
    let detail = format!("the range from {start} to {end} with the step {step} doesn't fit the stride {stride}");
    Err(Fault::new(Kind::Malformed, detail))
}

fn id_of(id: &serde_json::Value, form: IdForm) -> Option<u64> {
    match form {
        IdForm::Number => id.as_u64(),
        IdForm::Text => id.as_str()?.parse().ok(),
        IdForm::Base62 => base62::decode(id.as_str()?.as_bytes()),
        IdForm::Ranges => None,
    }
}

/// Combines neighbouring IDs into runs, in the order of the answer.
fn runs(ids: &[u64], stride: u64) -> Vec<IdRun> {
    let mut runs: Vec<IdRun> = Vec::new();
    for &id in ids {
        match runs.last_mut() {
            Some(run) if run.last(stride).checked_add(stride) == Some(id) => run.count += 1,
            _ => runs.push(IdRun { first: id, count: 1 }),
        }
    }
    runs
}

/// Checks the answer of the Redis port, which is the `last` of `count` consecutive IDs.
pub(crate) fn incremented(count: u64, last: u64) -> Result<IdRun, Fault> {
    let first = last.checked_sub(count - 1);
    let first = first.ok_or_else(|| Fault::new(Kind::Malformed, format!("{last} can't be the last of {count} IDs")))?;
    Ok(IdRun { first, count })
}

fn parse<'a, T: Deserialize<'a>>(body: &'a [u8]) -> Result<T, Fault> {
    serde_json::from_slice(body).map_err(|error| {
        let beginning: String = String::from_utf8_lossy(body).chars().filter(|c| !c.is_control()).take(80).collect();
        Fault::new(Kind::Malformed, format!("{error} in `{beginning}`"))
    })
}

#[cfg(test)]
mod tests;
