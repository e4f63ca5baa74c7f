//! The progress of a run, and its verdict, as lines for stderr.

use std::cmp::Reverse;
use std::io::{IsTerminal, stderr};

use tokio::time::Instant;

use super::Summary;
use crate::numbers::{number, per_second, whole};
use crate::run::Run;
use crate::terminal::warn;

/// A terminal shows this many disturbances, the largest. The report has more.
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
    let incidents = &summary.details.incidents;
    largest(incidents).chain(&summary.notes).chain(&summary.capacity).for_each(|line| warn(&format!("  {line}")));
    if let Some(more @ 1..) = incidents.len().checked_sub(DISTURBANCES_SHOWN) {
        warn(&format!("  The JSON and the report name {more} smaller disturbances."));
    }
}

/// The sentences about the disturbances with the most requests, in their order in time.
fn largest(incidents: &[(String, u64)]) -> impl Iterator<Item = &String> {
    let mut indexes: Vec<_> = (0..incidents.len()).collect();
    indexes.sort_by_key(|&index| Reverse(incidents[index].1));
    indexes.truncate(DISTURBANCES_SHOWN);
    indexes.sort_unstable();
    indexes.into_iter().map(|index| &incidents[index].0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_late_outage_is_shown_instead_of_an_early_hiccup() {
        let incidents = [2, 1, 3, 4, 5, 900].map(|requests| (requests.to_string(), requests));
        assert_eq!(largest(&incidents).collect::<Vec<_>>(), ["2", "3", "4", "5", "900"]);
    }
}
