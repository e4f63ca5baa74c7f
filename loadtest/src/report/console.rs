//! The progress of a run, and its verdict, as lines for stderr.

use std::io::{IsTerminal, stderr};

use tokio::time::Instant;

use super::Summary;
use crate::numbers::{number, per_second, whole};
use crate::run::Run;
use crate::terminal::warn;

/// A terminal shows this many disturbances. The report has more.
const DISTURBANCES_SHOWN: usize = 5;

/// Returns a function for the progress line: elapsed time, requests, the rate since the previous line, and failures.
pub(crate) fn progress(run: &Run) -> impl FnMut() -> String {
    let began = Instant::now();
    let mut previous = (began, 0);
    move || {
        let requests = run.times.lock().all.endings.sent();
        let (then, requests_then) = std::mem::replace(&mut previous, (Instant::now(), requests));
        let rate = whole(per_second(requests - requests_then, then.elapsed().as_secs_f64()));
        let [requests, failed] = [requests, run.failures.lock().count].map(number);
        format!(
            "{}: {} s, {requests} requests, {rate} a second, {failed} failed",
            run.name(),
            began.elapsed().as_secs()
        )
    }
}

/// Prints the verdict. Outside a terminal, it prints only what is wrong, advice, and the capacity.
pub(crate) fn verdict(summary: &Summary) {
    // The steps of several rates have printed their own problems.
    let is_own = |line: &String| !summary.runs.iter().any(|run| line.starts_with(&run.label()));
    let problems = summary.problems().filter(is_own);
    if !stderr().is_terminal() {
        let lines = problems.chain(summary.notes.iter().chain(&summary.capacity).cloned());
        lines.for_each(|line| warn(&format!("{}: {line}", summary.label())));
        return;
    }
    warn(&summary.headline());
    for (name, value) in summary.facts() {
        warn(&format!("  {name:<15} {value}"));
    }
    problems.for_each(|problem| warn(&format!("  ! {problem}")));
    let disturbances = summary.disturbances.iter().take(DISTURBANCES_SHOWN);
    disturbances.chain(&summary.notes).chain(&summary.capacity).for_each(|line| warn(&format!("  {line}")));
    if let Some(more @ 1..) = summary.disturbances.len().checked_sub(DISTURBANCES_SHOWN) {
        warn(&format!("  The JSON and the report name {more} more disturbances."));
    }
}
