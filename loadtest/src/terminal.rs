//! Writes to stderr: lines that stay, and in a terminal one line of progress that is overwritten.

use std::io::{IsTerminal, Write, stderr};
use std::pin::pin;
use std::time::Duration;

use tokio::time::timeout;

const ERASE_LINE: &str = "\r\x1b[K";
const SHOWN_EVERY: Duration = Duration::from_millis(500);

/// Prints a permanent line on stderr, in place of the progress line.
pub(crate) fn warn(line: &str) {
    let erase = if stderr().is_terminal() { ERASE_LINE } else { "" };
    let _ = writeln!(stderr().lock(), "{erase}{line}");
}

/// Does `work`, and meanwhile shows the line that `progress` returns.
pub(crate) async fn showing<T>(mut progress: impl FnMut() -> String, work: impl Future<Output = T>) -> T {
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
