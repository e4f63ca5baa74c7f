//! The last step: creates the links, and shows what became of each row. The table with all results is a part of the
//! page, so that no node has to keep it.

use std::sync::Arc;

use askama::Template;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use csv::{QuoteStyle, WriterBuilder};
use serde_json::Value;
use stint_api::http::error::{Problem, ProblemKind};
use stint_api::http::html::format::{number, sentence, without_scheme};
use stint_api::http::html::layout::Layout;
use stint_api::http::new_links::drafts::{Made, create_rows};
use stint_api::http::state::{Api, RequestId};
use stint_import::{Change, Forecast, Options, Outcome, Row, Summary};
use stint_model::domain::spreadsheet::{safe, safe_url};
use stint_model::ports::entropy::random_128;
use stint_service::creator::Creator;

use super::form::Upload;
use super::preview::{LISTED, count, heading};
use super::reading::{MAX_ROWS, Reading, notes, reason, shown};

/// How many new links the page shows.
const SHOWN_LINKS: usize = 20;

#[derive(Template)]
#[template(path = "import_results.html")]
pub(super) struct ResultsPage {
    layout: Layout,
    upload: Upload,
    summary: Summary,
    unit: String,
    notes: Vec<String>,
    /// The first short URLs, with their targets.
    links: Vec<(String, String)>,
    refusals: Vec<(u64, String)>,
    /// How many rows failed temporarily (429 or 5xx) and can be retried, and the error of the first such row.
    postponed: Option<(u64, String)>,
    /// The table with all results, in Base64.
    table: String,
}

/// Creates the links of all rows that weren't refused.
pub(super) async fn import(
    api: &Arc<Api>,
    layout: Layout,
    creator: Creator,
    request_id: &RequestId,
    upload: Upload,
    reading: &Reading,
) -> ResultsPage {
    let (requests, key, mut results) = (reading.requests(), upload.idempotency_key(), reading.outcomes.clone());
    let made = create_rows(api, creator.clone(), key.clone(), request_id, &requests).await;
    let mut refused_as_repeats = Vec::new();
    for ((at, link), result) in requests.into_iter().zip(made) {
        if link.get("alias").is_some()
            && result.as_ref().is_err_and(|problem| problem.kind() == ProblemKind::IdempotencyKeyReused)
        {
            refused_as_repeats.push((at, link));
        }
        results[at] = Some(outcome(&reading.rows[at], result));
    }
    // These rows were imported before with other settings, such as another domain. Retry them with a new idempotency
    // key: they have an alias, which already prevents duplicates.
    let new_key = hex::encode(random_128(&*api.entropy));
    let made = create_rows(api, creator.clone(), new_key, request_id, &refused_as_repeats).await;
    for ((at, _), result) in refused_as_repeats.into_iter().zip(made) {
        results[at] = Some(outcome(&reading.rows[at], result));
    }
    create_siblings(api, creator, &key, request_id, &reading.rows, &mut results).await;
    let (mut summary, mut outcomes, mut postponed) = (Summary::default(), Vec::new(), None);
    for (row, outcome) in reading.rows.iter().zip(results) {
        if let Some(Outcome::Refused(refusal)) = &outcome
            && is_temporary(refusal.status)
        {
            postponed.get_or_insert_with(|| (0, sentence(&refusal.cause.text))).0 += 1;
        }
        summary.add(row, outcome.as_ref());
        outcomes.extend(outcome.map(|outcome| (row.line, target(row, &outcome), outcome)));
    }
    let links = outcomes.iter().filter_map(|(_, url, outcome)| match outcome {
        Outcome::Made { short_url, .. } if !url.is_empty() => Some((short_url.clone(), shown(url))),
        _ => None,
    });
    let refusals = outcomes.iter().filter_map(|(line, _, outcome)| match outcome {
        Outcome::Refused(refusal) if !is_temporary(refusal.status) => Some((*line, reason(refusal))),
        _ => None,
    });
    let (links, refusals) = (links.take(SHOWN_LINKS).collect(), refusals.take(LISTED).collect());
    let (unit, notes) = (heading(reading.layout.unit), notes(&summary, &reading.layout));
    let table = STANDARD.encode(table(reading.layout.unit, &outcomes));
    ResultsPage { layout, upload, summary, unit, notes, links, refusals, postponed, table }
}

/// Refines the predicted outcomes with a dry run against the existing links and the server's settings.
pub(super) async fn dry_run(api: &Arc<Api>, creator: Creator, request_id: &RequestId, reading: &mut Reading) {
    let unit = reading.layout.unit;
    // Look for duplicate link names only after the server's dry run, because a refused row doesn't reserve its name.
    let mut each_alone = Forecast::new(&Options { finds_duplicates: false, ..reading.options.clone() });
    reading.outcomes = reading.rows.iter().map(|row| each_alone.of(row, unit)).collect();
    let links: Vec<_> = reading.requests().into_iter().map(|(at, link)| (at, link.as_dry_run())).collect();
    let requests: Vec<_> = links.iter().map(|(at, link)| (*at, link)).collect();
    let results = create_rows(api, creator, "dry-run".to_owned(), request_id, &requests).await;
    for ((at, _), result) in requests.into_iter().zip(results) {
        let row = &reading.rows[at];
        reading.outcomes[at] = reading.outcomes[at].take().map(|forecast| row.foreseen(forecast, outcome(row, result)));
    }
    let mut forecast = Forecast::new(&reading.options);
    for (row, outcome) in reading.rows.iter().zip(&mut reading.outcomes) {
        *outcome = outcome.take().map(|alone| forecast.after_earlier_rows(row, unit, alone));
    }
}

/// Creates the siblings of each imported row: the links for the row's names on other short domains.
async fn create_siblings(
    api: &Arc<Api>,
    creator: Creator,
    key: &str,
    request_id: &RequestId,
    rows: &[Row],
    outcomes: &mut [Option<Outcome>],
) {
    // Each link's number is part of its idempotency key, so the number must not depend on which other rows succeeded.
    let mut siblings = Vec::new();
    for (index, row) in
        rows.iter().enumerate().filter(|(index, _)| outcomes[*index].as_ref().is_some_and(Outcome::has_link))
    {
        siblings.extend(row.siblings.iter().enumerate().map(|(at, link)| (at * MAX_ROWS + index, link)));
    }
    let results = create_rows(api, creator, format!("{key}-siblings"), request_id, &siblings).await;
    for ((number, link), result) in siblings.into_iter().zip(results) {
        if let Err(problem) = result {
            let (index, status) = (number % MAX_ROWS, problem.kind().status().as_u16());
            outcomes[index] = Some(rows[index].lacking(link, status, "", problem.detail()));
        }
    }
}

impl ResultsPage {
    const fn imported(&self) -> u64 {
        self.summary.links()
    }

    const fn existed(&self) -> u64 {
        self.summary.reused - self.summary.further_names - self.summary.updated
    }

    /// How many rows are refused for good.
    fn refused(&self) -> u64 {
        self.summary.refused - self.postponed.as_ref().map_or(0, |(rows, _)| *rows)
    }
}

const fn is_temporary(status: u16) -> bool {
    matches!(status, 429 | 500..)
}

fn outcome(row: &Row, result: Result<Made, Arc<Problem>>) -> Outcome {
    match result {
        Ok(Made { code, short_url, created, update }) => {
            let changed = update.changed.names().map(str::to_owned).collect();
            row.made(
                if created { 201 } else { 200 },
                code,
                short_url,
                Change { changed, was_deleted: update.was_deleted },
            )
        }
        Err(problem) => {
            let detail = match problem.kind() {
                ProblemKind::IdempotencyKeyReused => "it was imported before with other settings, and stays as it is",
                _ => problem.detail(),
            };
            row.refused(problem.kind().status().as_u16(), "", problem.invalid_field(), detail)
        }
    }
}

/// The target as the input has it.
fn target(row: &Row, outcome: &Outcome) -> String {
    row.entry(outcome).get("url").and_then(Value::as_str).unwrap_or_default().to_owned()
}

/// The results as CSV, in which no cell is a formula.
fn table(unit: &str, outcomes: &[(u64, String, Outcome)]) -> Vec<u8> {
    const WRITABLE: &str = "memory can always be written";
    // The byte order mark tells Excel that the text is UTF-8.
    let titles = format!("\u{feff}{unit},short_url,url,result,problem\n").into_bytes();
    let mut table = WriterBuilder::new().quote_style(QuoteStyle::Always).from_writer(titles);
    for (line, url, outcome) in outcomes {
        let (short_url, result, problem) = match outcome {
            Outcome::Made { status: 201, short_url, .. } => (short_url.as_str(), "created", String::new()),
            Outcome::Made { short_url, change, .. } if change.was_deleted => {
                (short_url.as_str(), "brought back", String::new())
            }
            Outcome::Made { short_url, change, .. } if !change.changed.is_empty() => {
                (short_url.as_str(), "changed", String::new())
            }
            Outcome::Made { short_url, .. } => (short_url.as_str(), "existed", String::new()),
            Outcome::Refused(refusal) if refusal.link_exists => ("", "lacks a name", reason(refusal)),
            Outcome::Refused(refusal) => ("", "not imported", reason(refusal)),
        };
        let cells = [line.to_string(), short_url.to_owned(), safe_url(url), result.to_owned(), problem];
        table.write_record(cells.map(|cell| safe(&cell))).expect(WRITABLE);
    }
    table.into_inner().expect(WRITABLE)
}
