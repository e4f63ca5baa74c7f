//! What requests may use on this node, and how much of it one sender gets. docs/reference/limits.md has all limits in
//! one table.

use std::time::Duration;

use stint_tasks::shares::{Busy, Shares, Sizes};

use super::account;

const MIB: u32 = 1 << 20;
/// How long an answer waits for its turn to be computed.
const PATIENCE: Duration = Duration::from_secs(6);
/// The minimum average speed of a long body, in bytes a second.
const MIN_BYTES_PER_SECOND: u128 = 1024;

/// The shares that the routes divide between senders.
#[derive(Debug)]
pub struct Capacity {
    /// Bytes for large bodies and large answers.
    pub memory: Shares,
    /// Bulk requests, and downloads of a whole list.
    pub bulk_requests: Shares,
    /// Bytes for the rows of bulk requests, until their links are stored.
    pub(super) bulk_rows: Shares,
    /// Responses that stay open. Each keeps one of the node's connections.
    pub(super) streams: Shares,
    /// Visitors' passwords that wait to be checked. All of them take about two seconds.
    pub(super) password_checks: Shares,
    /// Answers that take milliseconds to compute.
    computing: Shares,
    /// Uploaded files that are being read. A large workbook takes a second.
    reading: Shares,
}

impl Capacity {
    /// Computes an answer that would delay redirects, when it is the turn of the current request's sender.
    pub(super) async fn compute<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Busy> {
        self.computing.compute(account::party(), PATIENCE, work).await
    }

    /// The same for reading an uploaded file.
    pub async fn read_file<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Result<T, Busy> {
        self.reading.compute(account::party(), PATIENCE, work).await
    }
}

impl Default for Capacity {
    fn default() -> Self {
        let shares = |what, [total, owner, strangers, stranger]: [u32; 4]| {
            Shares::new(what, Sizes { total, owner, strangers, stranger })
        };
        Self {
            memory: shares("large requests and answers", [128 * MIB, 32 * MIB, 16 * MIB, 4 * MIB]),
            bulk_requests: shares("bulk requests and downloads", [16, 4, 8, 4]),
            bulk_rows: shares("rows", [32 * MIB, 8 * MIB, 4 * MIB, 4 * MIB]),
            streams: shares("streams", [1000, 32, 32, 32]),
            password_checks: shares("password checks", [64, 4, 64, 4]),
            computing: shares("QR codes and long lists of IDs", [3, 1, 1, 1]),
            reading: shares("imports", [2, 1, 1, 1]),
        }
    }
}

/// Checks how fast a client sends or reads a long body.
#[derive(Debug)]
pub(super) struct Pace {
    /// How long the client may take before its speed counts.
    grace: Duration,
    waited: Duration,
    bytes: usize,
}

impl Pace {
    /// For a transfer that has not begun.
    pub(super) const fn new(grace: Duration) -> Self {
        Self { grace, waited: Duration::ZERO, bytes: 0 }
    }

    /// Records how long the server waited for the client, and how many bytes were transferred. Returns false if the
    /// client is too slow.
    pub(super) fn keeps_up(&mut self, waited: Duration, bytes: usize) -> bool {
        self.waited += waited;
        self.bytes += bytes;
        let least = MIN_BYTES_PER_SECOND * self.waited.saturating_sub(self.grace).as_millis() / 1000;
        self.bytes as u128 >= least
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_must_keep_up_after_the_grace_period() {
        let mut pace = Pace::new(Duration::from_secs(10));
        assert!(pace.keeps_up(Duration::from_secs(10), 0));
        assert!(pace.keeps_up(Duration::from_secs(5), 5 * 1024));
        assert!(!pace.keeps_up(Duration::from_secs(8), 1));
    }
}
