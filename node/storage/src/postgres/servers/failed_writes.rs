//! Remembers the problems that only a write can reveal: a full disk, and locks or a load that make new links time out.

use std::time::Duration;

use parking_lot::Mutex;
use stint_model::health::database::{Cause, WriteBlocker};
use tokio::time::Instant;

use crate::postgres::connection::code;

/// How long a timed-out write is reported as a problem, unless a link is created in the meantime.
const TIMED_OUT_FOR: Duration = Duration::from_mins(1);
const FULL_FOR: Duration = Duration::from_mins(5);
/// The minimum time for which a full disk is reported. Small rows still fit into existing pages, so a successful insert
/// within this time proves nothing.
const FULL_AT_LEAST: Duration = Duration::from_secs(30);

/// The last write that failed because of a full disk or a timeout.
#[derive(Debug, Default)]
pub(in crate::postgres) struct FailedWrites(Mutex<Option<Failure>>);

#[derive(Clone, Debug)]
struct Failure {
    at: Instant,
    /// The timeline of the primary on which the write failed. The failure doesn't apply to a new primary.
    timeline: u32,
    write_blocker: WriteBlocker,
}

impl FailedWrites {
    /// Records the error of any statement on the primary, if it means that the disk is full (53100).
    pub(in crate::postgres) fn note_error(&self, timeline: u32, error: &sqlx::Error) {
        if code(error) == Some("53100") {
            self.note(timeline, Cause::DiskFull, error);
        }
    }

    /// Records a timeout while creating links. Timeouts of reports aren't recorded, because they affect nobody else.
    pub(in crate::postgres) fn note_failed_links(&self, timeline: u32, error: &sqlx::Error) {
        // 55P03: lock timeout. 57014: statement timeout.
        if matches!(code(error), Some("55P03" | "57014")) {
            self.note(timeline, Cause::WritesTimeOut, error);
        }
    }

    pub(in crate::postgres) fn note_new_links(&self) {
        self.0.lock().take_if(|last| last.write_blocker.cause != Cause::DiskFull || last.at.elapsed() >= FULL_AT_LEAST);
    }

    /// The recent write failure on the primary of this timeline, if there is one.
    pub(super) fn write_blocker(&self, timeline: u32) -> Option<WriteBlocker> {
        let Failure { at, write_blocker, .. } = self.0.lock().clone().filter(|last| last.timeline == timeline)?;
        (at.elapsed() < if write_blocker.cause == Cause::DiskFull { FULL_FOR } else { TIMED_OUT_FOR })
            .then_some(write_blocker)
    }

    /// Names the full disk as the cause if the primary has disappeared right after it. Postgres stops when it can't
    /// write its log, and its replicas usually have disks of the same size, or the same disk.
    pub(super) fn explain(&self, outage: WriteBlocker, timeline: u32) -> WriteBlocker {
        match self.write_blocker(timeline) {
            Some(WriteBlocker { cause: Cause::DiskFull, detail }) if outage.cause == Cause::NoPrimary => {
                WriteBlocker { cause: Cause::DiskFull, detail: format!("{detail}; now {}", outage.detail) }
            }
            _ => outage,
        }
    }

    fn note(&self, timeline: u32, cause: Cause, error: &sqlx::Error) {
        let write_blocker = WriteBlocker { cause, detail: error.to_string() };
        *self.0.lock() = Some(Failure { at: Instant::now(), timeline, write_blocker });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_disk_stays_full_if_one_short_link_has_fitted() {
        let failed = FailedWrites::default();
        failed.note(1, Cause::DiskFull, &sqlx::Error::RowNotFound);
        failed.note_new_links();
        tokio::time::advance(FULL_AT_LEAST).await;
        assert!(failed.write_blocker(1).is_some());
        failed.note_new_links();
        assert_eq!(failed.write_blocker(1), None);
    }

    #[tokio::test]
    async fn a_primary_that_stops_after_its_disk_was_full_is_reported_as_full() {
        let failed = FailedWrites::default();
        let outage = WriteBlocker { cause: Cause::NoPrimary, detail: "it is unreachable".to_owned() };
        assert_eq!(failed.explain(outage.clone(), 1), outage);
        failed.note(1, Cause::DiskFull, &sqlx::Error::RowNotFound);
        let explained = failed.explain(outage, 1);
        assert_eq!(explained.cause, Cause::DiskFull);
        assert!(explained.detail.ends_with("; now it is unreachable"), "{explained:?}");
    }

    #[tokio::test]
    async fn the_full_disk_of_one_primary_says_nothing_about_the_next() {
        let failed = FailedWrites::default();
        failed.note(1, Cause::DiskFull, &sqlx::Error::RowNotFound);
        assert!(failed.write_blocker(1).is_some());
        assert_eq!(failed.write_blocker(2), None);
    }
}
