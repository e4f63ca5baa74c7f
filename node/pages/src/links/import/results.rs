//! The last step: creates the links, and shows what became of each row. The table with all results is a part of the
//! page, so that no node has to keep it.

use std::sync::Arc;

use askama::Template;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use csv::{QuoteStyle, WriterBuilder};
use serde_json::Value;
use stint_api::format::{number, sentence, without_scheme};
use stint_api::http::html::layout::{Layout, Section};
use stint_api::http::html::session::Session;
use stint_api::http::links::new_links::drafts::create_rows;
use stint_api::http::state::{Api, RequestId};
use stint_import::{Answer, EffectKind, Made, Outcome, Record, Row, Summary};
use stint_model::links::tables::spreadsheet::{safe, safe_url};
use stint_model::ports::entropy::random_128;
use stint_model::ports::error_chain::Chain;
use stint_service::links::create::creator::Creator;

use super::differences::Differences;
use super::earlier::is_nameless;
use super::form::Upload;
use super::once;
use super::preview::{LISTED, count};
use super::reading::{Reading, heading, notes, reason, shown};

/// How many new links the page shows.
const SHOWN_LINKS: usize = 20;

#[derive(Template)]
#[template(path = "import_results.html")]
pub(super) struct ResultsPage {
    layout: Layout,
    /// Whether the input is an update from "Save as CSV", which is outdated now.
    is_saved_table: bool,
    upload: Upload,
    summary: Summary,
    differences: Differences,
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
    session: &Session,
    creator: Creator,
    request_id: &RequestId,
    upload: Upload,
    reading: &Reading,
) -> ResultsPage {
    let (requests, mut results) = (reading.requests(), reading.outcomes.clone());
    let file_hash = upload.file_hash();
    let numbers = once::numbers(&reading.rows, &file_hash);
    let numbered: Vec<_> = requests.iter().map(|(at, link)| (numbers[*at], *link)).collect();
    let made = once::create(api, &creator, request_id, &numbered).await;
    let nameless = requests.iter().map(|(at, _)| *at).filter(|at| is_nameless(&reading.rows[*at]));
    let nameless: Vec<_> = nameless.map(|at| (numbers[at], once::line_number(&file_hash, &reading.rows[at]))).collect();
    // The links exist, so their results must be shown even then.
    if let Err(error) = once::note_lines(api, &creator, &nameless).await {
        tracing::warn!(error = %Chain(&error), "an import's rows can't be noted, so other settings would repeat them");
    }
    let mut refused_as_repeats = Vec::new();
    for ((at, link), mut result) in requests.into_iter().zip(made) {
        // A repeated request gets the status of the first one.
        if result.status == 201 && reading.recalled.contains(&at) {
            result.status = 200;
        }
        if link.get("alias").is_some() && result.is_key_reused() {
            refused_as_repeats.push((at, link));
        }
        results[at] = Some(outcome(&reading.rows[at], result));
    }
    // These rows were imported before with other settings, such as another time zone. Retry them with a new idempotency
    // key: they have an alias, which already prevents duplicates.
    let new_key = hex::encode(random_128(&*api.entropy));
    let made = create_rows(api, creator.clone(), new_key, request_id, &refused_as_repeats).await;
    for ((at, _), result) in refused_as_repeats.into_iter().zip(made) {
        results[at] = Some(outcome(&reading.rows[at], result));
    }
    create_siblings(api, &creator, &numbers, request_id, &reading.rows, &mut results).await;
    let differences = Differences::of(&reading.rows, &results, &session.zone);
    let (mut summary, mut outcomes, mut postponed) = (Summary::default(), Vec::new(), None);
    for (row, outcome) in reading.rows.iter().zip(results) {
        if let Some(Outcome { result: Err(refusal), .. }) = &outcome
            && is_temporary(refusal.status)
        {
            postponed.get_or_insert_with(|| (0, sentence(&refusal.cause.text))).0 += 1;
        }
        summary.add(row, outcome.as_ref());
        outcomes.extend(outcome.map(|outcome| (row.line, target(row, &outcome), outcome)));
    }
    let links = outcomes.iter().filter_map(|(_, url, outcome)| match &outcome.result {
        Ok(Made { short_url, .. }) if !url.is_empty() && !reading.options.update => {
            Some((short_url.clone(), shown(url)))
        }
        _ => None,
    });
    let refusals = outcomes.iter().filter_map(|(line, _, outcome)| match &outcome.result {
        Err(refusal) if !is_temporary(refusal.status) => Some((*line, reason(refusal))),
        _ => None,
    });
    let (links, refusals) = (links.take(SHOWN_LINKS).collect(), refusals.take(LISTED).collect());
    let (unit, notes) = (heading(reading.layout.unit), notes(&summary, &reading.layout));
    let table = STANDARD.encode(table(reading.layout.unit, &outcomes));
    let layout = Layout::new(api, Some(session), Section::Links);
    let is_saved_table = reading.rows.iter().flat_map(Row::requests).any(Record::has_saved_cells);
    ResultsPage { layout, is_saved_table, upload, summary, differences, unit, notes, links, refusals, postponed, table }
}

/// Refines the predicted outcomes with a dry run against the existing links and the server's settings.
pub(super) async fn dry_run(api: &Arc<Api>, creator: Creator, request_id: &RequestId, reading: &mut Reading) {
    let mut rows = reading.rows.clone();
    rows.iter_mut().for_each(Row::mark_as_dry_run);
    let requests: Vec<_> = rows.iter().flat_map(Row::requests).enumerate().collect();
    reading.predict(create_rows(api, creator, "dry-run".to_owned(), request_id, &requests).await);
}

/// Creates the siblings of each imported row: the links for the row's names on other short domains.
async fn create_siblings(
    api: &Arc<Api>,
    creator: &Creator,
    numbers: &[usize],
    request_id: &RequestId,
    rows: &[Row],
    outcomes: &mut [Option<Outcome>],
) {
    let (mut owners, mut siblings) = (Vec::new(), Vec::new());
    for (index, row) in rows.iter().enumerate() {
        let links = row.siblings.iter().filter(|_| outcomes[index].as_ref().is_some_and(Outcome::needs_requests));
        for (at, link) in links.enumerate() {
            owners.push(index);
            siblings.push((once::derive(numbers[index], &format!("sibling {at}")), link));
        }
    }
    let results = once::create(api, creator, request_id, &siblings).await;
    for ((index, (_, link)), result) in owners.into_iter().zip(siblings).zip(results) {
        if let Some(outcome) = &mut outcomes[index] {
            rows[index].add_sibling(outcome, link, &result);
        }
    }
}

impl ResultsPage {
    const fn imported(&self) -> u64 {
        self.summary.links()
    }

    const fn existed(&self) -> u64 {
        self.summary.reused - self.summary.further_names
    }

    /// How many rows are refused for good.
    fn refused(&self) -> u64 {
        self.summary.refused - self.postponed.as_ref().map_or(0, |(rows, _)| *rows)
    }
}

const fn is_temporary(status: u16) -> bool {
    matches!(status, 429 | 500..)
}

fn outcome(row: &Row, mut answer: Answer) -> Outcome {
    if answer.is_key_reused()
        && let Some(problem) = &mut answer.problem
    {
        "it was imported before with other settings, and stays as it is".clone_into(&mut problem.detail);
    }
    row.outcome(answer)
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
        let has = |kind: EffectKind| outcome.effects.iter().any(|effect| effect.kind == kind);
        let result = match &outcome.result {
            Ok(made) if made.is_new => "created",
            Ok(_) if has(EffectKind::Returned) => "brought back",
            Ok(_) if has(EffectKind::Changed) || has(EffectKind::Named) => "changed",
            Ok(_) => "existed",
            Err(refusal) if refusal.link_exists => "lacks a name",
            Err(_) => "not imported",
        };
        let short_url = outcome.result.as_ref().map_or("", |made| &made.short_url);
        let problem = outcome.result.as_ref().err().map_or_default(reason);
        let cells = [line.to_string(), short_url.to_owned(), safe_url(url), result.to_owned(), problem];
        table.write_record(cells.map(|cell| safe(&cell))).expect(WRITABLE);
    }
    table.into_inner().expect(WRITABLE)
}
