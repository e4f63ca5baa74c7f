//! The HTML report, in one file that needs no script and no network.

mod graphs;

use super::Summary;
use super::details::{Details, Row};
use super::graph::joined;
use crate::numbers::{number, time_ms, whole};

const STYLE: &str = "
    body { font: 16px/1.5 system-ui, sans-serif; color: #1c2330; max-width: 56rem; margin: 2rem auto; padding: 0 1rem }
    h1 { margin-bottom: 0 } h1 + p { margin-top: 0; color: #566072 } p, li, .facts td { overflow-wrap: anywhere }
    .passed { color: #17703a } .failed { color: #b3261e } .capacity { font-size: 1.25rem; font-weight: 600 }
    h2 { font-size: 1.1rem; margin: 2rem 0 .5rem } h2 span { font-weight: 400; margin-left: 1rem; white-space: nowrap }
    code { display: inline-block; margin-right: .3em }
    table { border-collapse: collapse } th { text-align: left } th, td { padding: .15rem 1.25rem .15rem 0; vertical-align: top }
    .wide { overflow-x: auto } .wide table { width: 100%; white-space: nowrap } .wide tr { border-bottom: 1px solid #d8dce3 }
    .figures tr > * + * { text-align: right; font-variant-numeric: tabular-nums } .wide tr > :last-child { padding-right: 0 }
    svg { font-size: 13px; text-anchor: middle; fill: #566072 } text.y { text-anchor: end } rect { fill: #fdecea }
    line { stroke: #d8dce3 } line.limit { stroke: #1c2330; stroke-dasharray: 4 4 }
    polyline { fill: none; stroke-width: 2; stroke-linejoin: round }";

/// The page. `has_goose_report` says whether goose has written its own beside it.
pub(super) fn page(summary: &Summary, has_goose_report: bool) -> String {
    let details = &summary.details;
    let list = |class: &str, lines: Vec<String>| {
        let items = joined(&lines, |line| format!("<li>{}</li>", escaped(line)));
        if lines.is_empty() { String::new() } else { format!("<ul class='{class}'>{items}</ul>\n") }
    };
    let mut parts = vec![
        format!("<h1 class='{}'>Load test {}</h1>\n", class(summary.passed), summary.headline()),
        introduction(summary),
        joined(&summary.capacity, |sentence| format!("<p class='capacity'>{}</p>\n", escaped(sentence))),
        list("failed", summary.problems().collect()),
        list("notes", summary.runs.iter().chain([summary]).flat_map(|run| run.notes.clone()).collect()),
        facts(summary.facts()),
    ];
    if !details.incidents.is_empty() {
        let sentences = details.incidents.iter().map(|(sentence, _)| sentence.clone()).collect();
        parts.push(format!("<h2>Disturbances</h2>\n{}", list("disturbances", sentences)));
    }
    if summary.capacity.is_some() {
        parts.push(graphs::by_rate(summary));
    }
    parts.extend([runs(&summary.runs), graphs::over_time(details), thresholds(details)]);
    parts.extend([rows("Targets", &details.by_target), rows("Requests", &details.by_request)]);
    if !details.versions.is_empty() {
        parts.push(format!("<h2>Versions</h2>\n{}", facts(details.versions.clone())));
    }
    if has_goose_report {
        let link = format!("<a href='{}.goose.html'>goose's report</a>", summary.name);
        parts.push(format!("<p>{link} counts each time from sending, so it doesn't show waits for a free user.</p>"));
    }
    format!(
        "<!doctype html>\n<html lang='en'><meta charset='utf-8'><meta name='viewport' content='width=device-width'>\n\
         <title>Load test {}</title><style>{STYLE}</style>\n{}</html>\n",
        summary.headline(),
        parts.concat()
    )
}

/// The date and the settings.
fn introduction(summary: &Summary) -> String {
    let started = summary.started_at.get(..19).unwrap_or_default().replace('T', " ");
    let settings =
        joined(&summary.details.settings, |(option, value)| format!(" <code>{option} {}</code>", escaped(value)));
    let settings = if settings.is_empty() { settings } else { format!(", with{settings}") };
    format!("<p>{started} UTC{settings}</p>\n")
}

fn facts(facts: impl IntoIterator<Item = (impl AsRef<str>, String)>) -> String {
    let row = |name: &str, value: &str| format!("<tr><th>{}</th><td>{}</td></tr>", escaped(name), escaped(value));
    format!("<table class='facts'>{}</table>\n", joined(facts, |(name, value)| row(name.as_ref(), &value)))
}

fn runs(runs: &[Summary]) -> String {
    let cells = |run: &Summary| {
        let link = format!("<a href='{}.html'>{}</a>", run.name, run.label());
        let counts =
            [whole(run.correct_per_second), number(run.failed), number(run.schedule.map_or(0, |it| it.unsent))];
        let times = [run.p50_ms, run.p99_ms, run.max_ms].map(time_ms);
        [link].into_iter().chain(counts).chain(times).chain([result(run.passed, "passed", "FAILED")]).collect()
    };
    let headings = ["", "correct a second", "failed", "unsent", "median", "p99", "longest", ""];
    table("Runs", "figures", &headings, runs.iter().map(cells).collect())
}

fn thresholds(details: &Details) -> String {
    let rows = details.thresholds.iter().map(|it| {
        vec![
            format!("<code>{}</code>", it.option),
            it.limit.clone(),
            it.measured.clone(),
            result(it.met, "met", "MISSED"),
        ]
    });
    table("Thresholds", "", &["option", "limit", "measured", ""], rows.collect())
}

fn rows(title: &str, rows: &[Row<String>]) -> String {
    let cells = |row: &Row<String>| {
        let counts = [row.requests, row.failed, row.unsent, row.late].map(number);
        let times = [row.p50_ms, row.p99_ms, row.max_ms].map(time_ms);
        [escaped(&row.name)].into_iter().chain(counts).chain(times).collect()
    };
    let headings = ["", "sent", "failed", "unsent", "late", "median", "p99", "longest"];
    table(title, "figures", &headings, rows.iter().map(cells).collect())
}

/// A table with its heading, or nothing if there are no rows. The cells are HTML.
fn table(title: &str, class: &str, headings: &[&str], rows: Vec<Vec<String>>) -> String {
    if rows.is_empty() {
        return String::new();
    }
    let headings = joined(headings, |heading| format!("<th>{heading}</th>"));
    let rows = joined(rows, |cells| format!("<tr>{}</tr>\n", joined(cells, |cell| format!("<td>{cell}</td>"))));
    format!("<h2>{title}</h2>\n<div class='wide'><table class='{class}'><tr>{headings}</tr>\n{rows}</table></div>\n")
}

fn result(is_good: bool, good: &str, bad: &str) -> String {
    format!("<span class='{}'>{}</span>", class(is_good), if is_good { good } else { bad })
}

const fn class(passed: bool) -> &'static str {
    if passed { "passed" } else { "failed" }
}

/// Escapes text for the content of an element. Reports quote what the servers have sent.
fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;")
}
