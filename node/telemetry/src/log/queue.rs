//! The lines that wait for the log's reader. A thread of its own writes them, so a stuck reader blocks no other thread.
//!
//! Guarantees: lines keep their order. They are dropped only if the output refuses them, or while [`MAX_BYTES`] wait.
//! Audit lines have twice as much room.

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
    /// Each line, and when it was added.
    lines: VecDeque<(Vec<u8>, Instant)>,
    /// The size of `lines`, and of the line that is being written.
    bytes: usize,
    /// When the line that is being written was added.
    oldest_added_at: Option<Instant>,
    /// How many lines were ever added.
    accepted: u64,
    /// How many lines were dropped since the log last said so.
    unreported: u64,
}

/// Adds what is written to the queue. `tracing` writes each line with one call.
#[derive(Clone, Copy)]
pub(super) struct QueueWriter {
    pub(super) queue: &'static Queue,
    pub(super) is_important: bool,
}

impl Queue {
    pub(super) fn push(&self, line: &[u8], is_important: bool) {
        let mut backlog = self.backlog.lock();
        if backlog.bytes >= if is_important { 2 * MAX_BYTES } else { MAX_BYTES } {
            backlog.unreported += 1;
            drop(backlog);
            return self.count_dropped();
        }
        backlog.lines.push_back((line.to_vec(), Instant::now()));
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
            backlog.oldest_added_at = backlog.lines.front().map(|(_, added_at)| *added_at);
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

    /// How long the oldest line has been waiting for the reader.
    pub(super) fn waiting(&self) -> Duration {
        self.backlog.lock().oldest_added_at.map_or(Duration::ZERO, |since| since.elapsed())
    }

    fn next_line(&self) -> Vec<u8> {
        let mut backlog = self.backlog.lock();
        self.added.wait_while(&mut backlog, |backlog| backlog.lines.is_empty());
        let (line, added_at) = backlog.lines.pop_front().expect("it was waited for");
        backlog.oldest_added_at = Some(added_at);
        line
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
        Self { is_important: AUDIT_TARGETS.contains(&event.target()), ..*self }
    }
}

impl Write for QueueWriter {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        self.queue.push(line, self.is_important);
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
    fn audit_lines_are_bounded_too() {
        let queue = Queue::default();
        for _ in 0..3 {
            queue.push(&vec![0; MAX_BYTES], true);
        }
        assert_eq!(queue.backlog.lock().bytes, 2 * MAX_BYTES);
    }

    #[tokio::test(start_paused = true)]
    async fn a_reader_that_takes_each_line_quickly_can_still_be_far_behind() {
        let queue = Queue::default();
        queue.push(b"old", false);
        tokio::time::advance(Duration::from_secs(40)).await;
        queue.next_line();
        assert_eq!(queue.waiting(), Duration::from_secs(40));
    }

    #[test]
    fn a_full_queue_keeps_audit_lines_and_a_non_blocking_output_loses_nothing() {
        let queue: &Queue = Box::leak(Box::default());
        let log = tracing_subscriber::fmt().with_writer(QueueWriter { queue, is_important: false }).finish();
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
