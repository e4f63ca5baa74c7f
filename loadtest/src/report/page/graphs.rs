//! The graphs of the HTML report: requests and latency over time, and latency by rate.

use std::time::Duration;

use crate::numbers::{as_f64, milliseconds, number};
use crate::report::Summary;
use crate::report::details::{Details, Row};
use crate::report::graph::{Graph, Line, Tick};
use crate::report::words::clock;

const BLUE: &str = "#2457c5";
const ORANGE: &str = "#c97a00";
const RED: &str = "#b3261e";
const GREY: &str = "#6b7280";

/// The seconds between two ticks of the time axis, of which it has at most [`MOST_TICKS`].
const TICK_SECONDS: [u64; 14] = [1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1_800, 3_600, 14_400, 86_400];
const MOST_TICKS: u64 = 7;

/// Requests and response times, each at the time when it was due.
pub(super) fn over_time(details: &Details) -> String {
    let rows = &details.by_second;
    if rows.len() < 2 {
        return String::new();
    }
    let seconds = rows.len() as u64 * details.row_seconds;
    let (length, row_seconds) = (as_f64(seconds), as_f64(details.row_seconds));
    let line = |name, color, value: &dyn Fn(&Row<u64>) -> f64| {
        let points = rows.iter().map(|row| ((as_f64(row.name) + row_seconds / 2.0) / length, value(row)));
        Line { name, color, points: points.collect() }
    };
    // The last row has fewer requests if the run ended in its middle.
    let is_whole = |row: &Row<u64>| as_f64(row.name) + row_seconds <= details.rate_seconds;
    let rate = |row: &Row<u64>, count: u64| if is_whole(row) { as_f64(count) / row_seconds } else { f64::NAN };
    let rates = vec![
        line("in time", BLUE, &|row| rate(row, row.requests - row.failed - row.late)),
        line("late", ORANGE, &|row| rate(row, row.late)),
        line("failed or unsent", RED, &|row| rate(row, row.failed + row.unsent)),
    ];
    let times = vec![
        line("median", BLUE, &|row| positive(row.p50_ms)),
        line("p99", ORANGE, &|row| positive(row.p99_ms)),
        line("longest", GREY, &|row| positive(row.max_ms)),
    ];
    let position = |time: Duration| time.as_secs_f64() / length;
    let common = || Graph {
        ticks: time_ticks(details, seconds),
        shaded: details.disturbances.iter().map(|it| (position(it.from), position(it.to))).collect(),
        ..Graph::default()
    };
    let limit = details.p99_limit.map(milliseconds);
    Graph { title: "Response time in ms", lines: times, is_logarithmic: true, limit, ..common() }.html()
        + &Graph { title: "Requests a second", lines: rates, ..common() }.html()
}

fn time_ticks(details: &Details, seconds: u64) -> Vec<Tick> {
    let step = TICK_SECONDS.into_iter().find(|step| seconds / step < MOST_TICKS).unwrap_or(seconds);
    let tick = |second: u64| Tick {
        position: as_f64(second) / as_f64(seconds),
        label: format!("{} s", number(second)),
        below: clock(details.began, Duration::from_secs(second)),
    };
    (0..=seconds / step).map(|number| tick(number * step)).collect()
}

/// The response times of each step. The steps are equally far apart, whatever their rates.
pub(super) fn by_rate(summary: &Summary) -> String {
    let count = summary.runs.len() as u64;
    let steps = || (0..).zip(&summary.runs).map(|(number, step)| ((as_f64(number) + 0.5) / as_f64(count), step));
    let line = |name, color, value: fn(&Summary) -> f64| Line {
        name,
        color,
        points: steps().map(|(position, step)| (position, positive(value(step)))).collect(),
    };
    let tick =
        |(position, step): (f64, &Summary)| Tick { position, label: number(step.rate().into()), below: String::new() };
    let mut ticks: Vec<Tick> = steps().step_by(summary.runs.len().div_ceil(12)).map(tick).collect();
    ticks.push(Tick { position: 0.5, label: String::new(), below: "requests a second".to_owned() });
    let half = 0.5 / as_f64(count);
    let graph = Graph {
        title: "Response time in ms by rate",
        lines: vec![line("median", BLUE, |step| step.p50_ms), line("p99", ORANGE, |step| step.p99_ms)],
        ticks,
        is_logarithmic: true,
        shaded: steps()
            .filter(|(_, step)| !step.passed)
            .map(|(position, _)| (position - half, position + half))
            .collect(),
        limit: summary.details.p99_limit.map(milliseconds),
    };
    graph.html()
}

/// A response time of zero means that there was no request. It becomes NaN, to leave a gap.
fn positive(milliseconds: f64) -> f64 {
    if milliseconds > 0.0 { milliseconds } else { f64::NAN }
}
