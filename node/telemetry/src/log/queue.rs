//! The lines that wait for the log's reader. A thread of its own writes them, so a stuck reader blocks no other thread.
//!
//! Guarantees: lines keep their order. They are dropped only while [`MAX_BYTES`] wait, and audit lines never.

use std::collections::VecDeque;
use std::io::{self, Write};
use std::time::Duration;

use metrics::Counter;
use parking_lot::{Condvar, Mutex};
use tokio::sync::watch;
use tokio::time::Instant;
use tracing::Metadata;
use tracing_subscriber::fmt::MakeWriter;

/// A reader that is this far behind counts as stuck. It is about 20,000 lines.
const MAX_BYTES: usize = 4 << 20;
/// The targets of audit lines. Allocators log a command only if they can't write it to their own file.
const AUDIT_TARGETS: [&str; 2] = [super::AUDIT_TARGET, "stint_allocator::admin_log"];
/// The pause after a full pipe in non-blocking mode has refused a write.
const RETRY_INTERVAL: Duration = Duration::from_millis(10);

#[derive(Default)]
pub(super) struct Queue {
    backlog: Mutex<Backlog>,
    added: Condvar,
    emptied: Condvar,
    /// How many lines the writer has finished.
    written: watch::Sender<u64>,
    pub(super) dropped: Mutex<Option<Counter>>,
}

#[derive(Default)]
struct Backlog {
    lines: VecDeque<Vec<u8>>,
    /// The size of `lines`, and of the line that is being written.
    bytes: usize,
    writing_since: Option<Instant>,
    /// How many lines were ever added.
    accepted: u64,
    /// How many lines were dropped since the log last said so.
    unreported: u64,
}

/// Adds what is written to the queue. `tracing` writes each line with one call.
#[derive(Clone, Copy)]
pub(super) struct QueueWriter {
    pub(super) queue: &'static Queue,
    pub(super) may_drop: bool,
}

impl Queue {
    pub(super) fn push(&self, line: &[u8], may_drop: bool) {
        let mut backlog = self.backlog.lock();
        if may_drop && backlog.bytes >= MAX_BYTES {
            backlog.unreported += 1;
            drop(backlog);
            return self.count_dropped();
        }
        backlog.lines.push_back(line.to_vec());
        backlog.bytes += line.len();
        backlog.accepted += 1;
        self.added.notify_one();
    }

    /// Writes the lines; never returns. Each gets its own write, so that processes that share a pipe don't mix them.
    pub(super) fn write_to(&self, mut output: impl Write) {
        loop {
            let line = self.next_line();
            if write_whole(&mut output, &line).is_err() {
                self.count_dropped();
            }
            self.written.send_modify(|written| *written += 1);
            let mut backlog = self.backlog.lock();
            backlog.bytes -= line.len();
            backlog.writing_since = None;
            if backlog.bytes == 0 {
                self.emptied.notify_all();
            }
            if backlog.unreported > 0 && backlog.bytes < MAX_BYTES / 2 {
                let lines = std::mem::take(&mut backlog.unreported);
                drop(backlog);
                tracing::warn!(lines, "log lines were dropped, because the reader of standard error was stuck");
            }
        }
    }

    /// Waits until the lines that were added so far are written.
    pub(super) async fn written(&self) {
        let accepted = self.backlog.lock().accepted;
        // This can't fail, because the queue owns the sender.
        drop(self.written.subscribe().wait_for(|written| *written >= accepted).await);
    }

    /// Blocks until all lines are written, or for `within`.
    pub(super) fn flush(&self, within: Duration) {
        self.emptied.wait_while_for(&mut self.backlog.lock(), |backlog| backlog.bytes > 0, within);
    }

    /// How long the current line has been waiting for the reader.
    pub(super) fn waiting(&self) -> Duration {
        self.backlog.lock().writing_since.map_or(Duration::ZERO, |since| since.elapsed())
    }

    fn next_line(&self) -> Vec<u8> {
        let mut backlog = self.backlog.lock();
        self.added.wait_while(&mut backlog, |backlog| backlog.lines.is_empty());
        backlog.writing_since = Some(Instant::now());
        backlog.lines.pop_front().expect("it was waited for")
    }

    fn count_dropped(&self) {
        if let Some(dropped) = &*self.dropped.lock() {
            dropped.increment(1);
        }
    }
}

/// Like `write_all`, but also waits for a pipe that the parent process has made non-blocking.
fn write_whole(output: &mut impl Write, mut rest: &[u8]) -> io::Result<()> {
    while !rest.is_empty() {
        match output.write(rest) {
            Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
            Ok(length) => rest = &rest[length..],
            Err(error) if matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::Interrupted) => {
                std::thread::park_timeout(RETRY_INTERVAL);
            }
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

impl MakeWriter<'_> for QueueWriter {
    type Writer = Self;

    fn make_writer(&self) -> Self {
        *self
    }

    fn make_writer_for(&self, event: &Metadata<'_>) -> Self {
        Self { may_drop: !AUDIT_TARGETS.contains(&event.target()), ..*self }
    }
}

impl Write for QueueWriter {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        self.queue.push(line, self.may_drop);
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead as _, BufReader};

    use super::*;

    #[test]
    fn a_full_queue_keeps_audit_lines_and_a_non_blocking_output_loses_nothing() {
        let queue: &Queue = Box::leak(Box::default());
        let log = tracing_subscriber::fmt().with_writer(QueueWriter { queue, may_drop: true }).finish();
        tracing::subscriber::with_default(log, || {
            tracing::info!("{}", "x".repeat(MAX_BYTES));
            tracing::error!("ordinary");
            tracing::info!(target: crate::log::AUDIT_TARGET, "administrative");
        });
        let (reader, output) = std::os::unix::net::UnixStream::pair().unwrap();
        output.set_nonblocking(true).unwrap();
        reader.set_read_timeout(Some(Duration::from_secs(10))).unwrap();
        std::thread::spawn(move || queue.write_to(output));
        let mut lines = BufReader::new(reader).lines().map(Result::unwrap);
        assert!(lines.next().unwrap().len() > MAX_BYTES);
        assert!(lines.next().unwrap().ends_with("administrative"));
    }
}
