//! Runs the auditor, which checks a member's applied log entries for errors such as overlapping blocks of IDs. Keeps
//! its findings and the newest audit records.

use std::collections::VecDeque;
use std::time::Duration;

use futures_util::{TryStreamExt, stream};
use parking_lot::Mutex;
use stint_idgen::allocator::{AuditRecord, Auditor, Reply, Stamped, State};
use tokio::time::sleep;

use super::types::MAX_COMMANDS;
use crate::ports::coordination::{AuditStream, CoordinationError};

/// How many of the newest records are kept. A reader that needs older ones gets an error.
const KEPT: usize = 50_000;
/// The most records that are read at a time.
const PAGE: usize = 256;
/// How often a reader that has read everything looks for new records.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// One member's recent audit records, and its auditor, which checks that no ID is granted twice.
#[derive(Debug)]
pub struct AuditLog(Mutex<Inner>);

#[derive(Debug)]
struct Inner {
    auditor: Auditor,
    /// How many violations, such as overlapping grants, were found before the last snapshot was installed.
    past_violations: u64,
    records: VecDeque<AuditRecord>,
    /// The index of the newest record that was dropped.
    dropped: Option<u64>,
}

/// The error for a reader whose next records were dropped before it read them.
#[derive(Debug, thiserror::Error)]
#[error("the audit records up to index {upto} were dropped: continue after that index")]
struct TooLate {
    upto: u64,
}

impl AuditLog {
    /// Starts the audit from a restored state: all grants in that state count as seen.
    pub(super) fn resume(state: &State) -> Self {
        let auditor = Auditor::resume(state);
        Self(Mutex::new(Inner { auditor, past_violations: 0, records: VecDeque::new(), dropped: None }))
    }

    /// Records an applied log entry: its commands, and the replies to them.
    pub(super) fn observe(&self, log_index: u64, entries: &[Stamped], replies: &[Reply]) {
        let first = log_index * MAX_COMMANDS as u64;
        let mut inner = self.0.lock();
        for (index, (entry, reply)) in (first..).zip(entries.iter().zip(replies)) {
            inner.observe(index, entry, reply);
        }
    }

    /// Called when a snapshot has replaced entries that this member never saw.
    pub(super) fn skip_to(&self, state: &State) {
        let mut inner = self.0.lock();
        inner.past_violations += inner.auditor.violations();
        inner.auditor = Auditor::resume(state);
    }

    /// How many violations the audit has found, such as IDs that were granted twice.
    pub fn violations(&self) -> u64 {
        let inner = self.0.lock();
        inner.past_violations + inner.auditor.violations()
    }

    /// The next records after index `after`, in order; none if there are no more. Without `after`, begins with the
    /// oldest record that is kept.
    pub(super) fn read(&self, after: Option<u64>) -> Result<Vec<AuditRecord>, CoordinationError> {
        let inner = self.0.lock();
        let from = match (after, inner.dropped) {
            (Some(after), Some(upto)) if after < upto => {
                return Err(CoordinationError::Unavailable { source: Box::new(TooLate { upto }) });
            }
            (Some(after), _) => inner.records.partition_point(|record| record.index <= after),
            (None, _) => 0,
        };
        Ok(inner.records.range(from..).take(PAGE).cloned().collect())
    }
}

impl Inner {
    fn observe(&mut self, index: u64, entry: &Stamped, reply: &Reply) {
        let Some(record) = self.auditor.observe(index, entry, reply) else { return };
        if let Some(violation) = &record.violation {
            tracing::error!(index, violation, "the audit found a contradiction: IDs may have been granted twice");
        }
        self.records.push_back(record);
        if self.records.len() > KEPT {
            self.dropped = self.records.pop_front().map(|record| record.index);
        }
    }
}

/// Streams the records after index `after`, which `read` returns as [`AuditLog::read`] does. With `follow`, the stream
/// continues with new records and never ends.
pub(super) fn records<F>(
    after: Option<u64>,
    follow: bool,
    read: impl Fn(Option<u64>) -> F + Send + 'static,
) -> AuditStream
where
    F: Future<Output = Result<Vec<AuditRecord>, CoordinationError>> + Send + 'static,
{
    let pages = stream::try_unfold((after, read), move |(after, read)| async move {
        loop {
            let reading = read(after);
            let page = reading.await?;
            match page.last().map(|record| record.index) {
                Some(last) => {
                    let page = stream::iter(page.into_iter().map(Ok::<_, CoordinationError>));
                    return Ok(Some((page, (Some(last), read))));
                }
                None if follow => sleep(POLL_INTERVAL).await,
                None => return Ok::<_, CoordinationError>(None),
            }
        }
    });
    Box::pin(pages.try_flatten())
}
