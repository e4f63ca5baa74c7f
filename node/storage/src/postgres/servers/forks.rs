//! Tells the servers that have the primary's history from those that have forked from it.
//!
//! **Invariant: an answer belongs to the timeline that is recorded on the server that gave it.** A replica can have
//! commits that the primary lacks, after a failover or a recovery. Its position doesn't show that for long, because the
//! primary soon writes past it. But it never gets the row `timeline` of `settings` that nodes write on the new primary.

use std::sync::Arc;
use std::time::Duration;

use sqlx::{PgConnection, Row as _};
use stint_model::ports::link_store::StoreError;
use tokio::time::Instant;

use super::Servers;
use super::check::Progress;
use super::reasons::Exclusion;
use super::rotation::OWN_ANSWER;
use crate::postgres::connection::{code, fetch_unless_locked};

/// Selects a server's [`TimelineRecord`].
pub(in crate::postgres) const READ_RECORD: &str = "SELECT value FROM settings WHERE name = 'timeline'";
/// How long after a new timeline older servers still confirm keys and sessions. Distant nodes need this time to move.
const SUPERSEDED_AFTER: Duration = Duration::from_secs(30);

/// The row `timeline` of `settings`: a number, its offset, and when the timeline began. Compare the whole value, because
/// two promoted replicas can have the same number. It is empty if the server has no such row.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct TimelineRecord(Arc<str>);

/// A replica that was seen ahead of the primary. If the primary's files were rolled back, both have the same record.
#[derive(Clone, Debug)]
pub(super) struct Ahead {
    replayed: u64,
    /// The replica's record and the primary's at that time.
    records: [TimelineRecord; 2],
}

/// When this node has learned of each higher timeline.
#[derive(Debug, Default)]
pub(super) struct Rises(Vec<(Instant, u32)>);

#[derive(Debug, thiserror::Error)]
#[error("its answers are of another timeline than the primary's, so its address leads to a server that has forked")]
pub(in crate::postgres) struct OtherTimeline;

#[derive(Debug, thiserror::Error)]
#[error("this node reaches only servers from before the last failover, which may not know of a revocation")]
struct Superseded;

impl TimelineRecord {
    pub(super) fn new(value: Option<&str>) -> Self {
        Self(value.unwrap_or_default().into())
    }

    /// Reads the connected server's record. `None` if that is impossible for now, as while the table is locked.
    pub(super) async fn read(connection: &mut PgConnection) -> sqlx::Result<Option<Self>> {
        match fetch_unless_locked(connection, READ_RECORD).await {
            Ok(rows) => Ok(Some(Self::new(rows.first().map(|row| row.try_get(0)).transpose()?))),
            // There is no such table, or the role can't read it.
            Err(error) if code(&error).is_some_and(|code| code.starts_with("42")) => Ok(Some(Self::default())),
            Err(sqlx::Error::Database(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// The timeline, including its offset, or 0.
    pub(super) fn number(&self) -> u32 {
        self.0.split(' ').next().and_then(|number| number.parse().ok()).unwrap_or(0)
    }

    /// Why a replica with this record must not be read beside a primary with the record `own`. An older record
    /// doesn't show whether the replica lags or has forked, because both can have log that they haven't replayed.
    pub(super) fn objection(&self, own: &Self) -> Option<Exclusion> {
        let (its, timeline) = (self.number(), own.number());
        if self == own {
            None
        } else if its >= timeline {
            Some(Exclusion::Forked { timeline: its })
        } else {
            Some(Exclusion::OlderRecord { timeline })
        }
    }
}

impl Ahead {
    pub(super) const fn new(progress: &Progress, records: [TimelineRecord; 2]) -> Self {
        Self { replayed: progress.replayed, records }
    }

    /// Whether the replica still counts as forked. It is cleared by a new record, or by moving to a position that the
    /// primary has reached. That the primary writes past its old position proves nothing.
    pub(super) fn lasts(&self, progress: &Progress, primary: Option<u64>, records: &[TimelineRecord; 2]) -> bool {
        let has_rejoined = progress.replayed != self.replayed && primary >= Some(progress.replayed);
        self.records == *records && !has_rejoined
    }
}

impl Rises {
    pub(super) fn note(&mut self, timeline: u32) {
        if self.0.last().is_none_or(|(_, last)| *last < timeline) {
            self.0.push((Instant::now(), timeline));
        }
    }

    /// Whether a higher timeline than this record's has been known for [`SUPERSEDED_AFTER`].
    pub(super) fn supersede(&self, record: &TimelineRecord) -> bool {
        self.0.iter().any(|(at, timeline)| *timeline > record.number() && at.elapsed() >= SUPERSEDED_AFTER)
    }
}

impl Servers {
    /// Whether an answer that came with this record, from the server at `index`, is of this node's timeline.
    ///
    /// # Errors
    /// If it isn't, and the primary can be asked instead. The server's connections are then replaced.
    pub(in crate::postgres) fn judge_answer(&self, index: usize, record: Option<&str>) -> Result<bool, OtherTimeline> {
        let state = self.tracker.state();
        let seen = &state.seen[index];
        let is_own = record == Some(&*state.record.0) && seen.ahead.is_none();
        if !is_own && state.current.is_some() {
            seen.pool.iter().for_each(super::Pool::report_silence);
            seen.failed_lookups.failed(OWN_ANSWER, OtherTimeline.to_string());
            return Err(OtherTimeline);
        }
        Ok(is_own)
    }

    /// Without a primary: the timeline of a server that can be read, if it is above that of the last primary.
    pub(in crate::postgres) fn later_timeline(&self) -> Option<u32> {
        let state = self.tracker.state();
        let readable = state.seen.iter().filter(|seen| state.current.is_none() && seen.exclusion.is_none());
        readable.map(|seen| seen.record.number()).max().filter(|timeline| *timeline > state.record.number())
    }

    /// Fails if there is no primary, and all servers that can be read are superseded.
    pub(in crate::postgres) fn check_is_current(&self) -> Result<(), StoreError> {
        if self.tracker.has_primary() {
            return Ok(());
        }
        let rotation = self.tracker.rotation();
        if rotation.is_empty() || rotation.iter().any(|replica| !replica.is_superseded) {
            return Ok(());
        }
        Err(StoreError::Unavailable { operation: "check an API key or a session", source: Arc::new(Superseded) })
    }
}
