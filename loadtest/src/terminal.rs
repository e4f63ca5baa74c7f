//! What a person sees on stderr. In a terminal, one line shows the progress, and the verdict follows in words.

use std::io::{IsTerminal, Write, stderr};
use std::pin::pin;
use std::time::Duration;

use tokio::time::timeout;

use crate::report::{Summary, number};
use crate::run::Run;

const ERASE_LINE: &str = "\r\x1b[K";
const SHOWN_EVERY: Duration = Duration::from_millis(500);

/// Prints a line that stays.
pub(crate) fn warn(line: &str) {
    let erase = if stderr().is_terminal() { ERASE_LINE } else { "" };
    let _ = writeln!(stderr().lock(), "{erase}{line}");
}

/// Does `work`, and meanwhile shows the line that `progress` returns.
pub(crate) async fn showing<T>(progress: impl Fn() -> String, work: impl Future<Output = T>) -> T {
    if !stderr().is_terminal() {
        return work.await;
    }
    let mut work = pin!(work);
    loop {
        let _ = write!(stderr().lock(), "{ERASE_LINE}{}", progress());
        if let Ok(done) = timeout(SHOWN_EVERY, &mut work).await {
            let _ = write!(stderr(), "{ERASE_LINE}");
            return done;
        }
    }
}

/// How far the load is.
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
