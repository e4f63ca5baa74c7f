//! Limits on the memory and concurrency of requests, in total and per sender. docs/reference/limits.md has all limits
//! in one table.

use std::time::Duration;

use stint_tasks::shares::{Busy, Shares, Sizes};

use crate::http::account;

const MIB: u32 = 1 << 20;
/// The memory for the rows of one owner's bulk requests, in bytes.
pub(crate) const ROWS_OF_AN_OWNER: u32 = 8 * MIB;
/// How long CPU-heavy work waits for a permit before its request is refused.
const PERMIT_TIMEOUT: Duration = Duration::from_secs(6);
/// The minimum average speed of a long body, in bytes a second.
const MIN_BYTES_PER_SECOND: u128 = 1024;

/// Limits on memory and concurrency. Each limit has a total for the node, and a smaller share for each sender.
#[derive(Debug)]
pub struct Capacity {
    /// Bytes for large bodies and large answers.
    pub memory: Shares,
    /// Permits for concurrent bulk requests and CSV downloads.
    pub bulk_requests: Shares,
    /// Bytes for the rows of bulk requests, until their links are stored.
    pub(crate) bulk_rows: Shares,
    /// Responses that stay open. Each keeps one of the node's connections.
    pub(crate) streams: Shares,
    /// Permits for queued checks of link passwords. Working through a full queue takes about two seconds.
    pub(crate) password_checks: Shares,
    /// Permits for responses that take milliseconds of CPU time: QR codes and long lists of IDs.
    computing: Shares,
    /// Permits for parsing uploaded files. A large workbook takes a second.
    reading: Shares,
}

impl Capacity {
    /// Runs CPU-heavy `work` where it can't delay redirects, once the current request's sender gets a permit.
    pub(crate) async fn compute<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Busy> {
        self.computing.compute(account::party(), PERMIT_TIMEOUT, work).await
    }

    /// Runs `work`, which parses an uploaded file, once the current request's sender gets a permit for imports.
    pub async fn read_file<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Result<T, Busy> {
        self.reading.compute(account::party(), PERMIT_TIMEOUT, work).await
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
            bulk_rows: shares("rows", [32 * MIB, ROWS_OF_AN_OWNER, 4 * MIB, 4 * MIB]),
            streams: shares("streams", [1000, 32, 32, 32]),
            password_checks: shares("password checks", [512, 32, 512, 32]),
            computing: shares("QR codes and long lists of IDs", [3, 1, 1, 1]),
            reading: shares("imports", [2, 1, 1, 1]),
        }
    }
}

/// Checks how fast a client sends or reads a long body.
#[derive(Debug)]
pub(crate) struct Pace {
    /// How long the client may take before its speed counts.
    grace: Duration,
    waited: Duration,
    bytes: usize,
}

impl Pace {
    pub(crate) const fn new(grace: Duration) -> Self {
        Self { grace, waited: Duration::ZERO, bytes: 0 }
    }

    /// Records how long the server waited for the client, and how many bytes were transferred. Returns false if the
    /// client is too slow.
    pub(crate) fn keeps_up(&mut self, waited: Duration, bytes: usize) -> bool {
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
