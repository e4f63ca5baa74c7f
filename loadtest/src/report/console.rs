//! The progress of a run, and its verdict, as lines for stderr.

use std::io::{IsTerminal, stderr};

use super::{Summary, number};
use crate::run::Run;
use crate::terminal::warn;

/// The progress line: elapsed time, requests, current rate and failures.
pub(crate) fn progress(run: &Run) -> String {
    let ((requests, failed, _), times) = (run.totals(), run.times());
    let [requests, failed] = [requests, failed].map(number);
    let rate = number(times.seconds.last().map_or(0, |second| second.requests.into()));
    format!(
        "{}: {} s, {requests} requests, {rate} a second, {failed} failed",
        run.scenario.as_str(),
        times.seconds.len()
    )
}

/// Prints the verdict. Outside a terminal, it prints only what is wrong.
pub(crate) fn verdict(summary: &Summary) {
    if stderr().is_terminal() {
        warn(&summary.headline());
        for (name, value) in summary.facts() {
            warn(&format!("  {name:<15} {value}"));
        }
        summary.problems().for_each(|problem| warn(&format!("  ! {problem}")));
    } else {
        summary.problems().for_each(|problem| warn(&format!("{}: {problem}", summary.scenario)));
    }
}
