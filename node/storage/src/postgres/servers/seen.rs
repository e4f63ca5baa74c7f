//! What is known of one server, and whether it can be read.

use std::time::Duration;

use stint_model::domain::database::WriteBlocker;
use stint_telemetry::failing::FailureTracker;

use super::check::{Check, Commits, Lineage, Role};
use super::distance::RoundTrips;
use super::forks::{Ahead, TimelineRecord};
use super::pool::Pool;
use super::probe_error::ProbeError;
use super::reasons::Exclusion;
use super::replicas::{Behind, Measure};

/// What is known of one server.
#[derive(Debug, Default)]
pub(super) struct Seen {
    pub(super) check: Option<Result<Check, ProbeError>>,
    /// Why the server isn't used as the primary, although it says that it is one.
    pub(super) refused: Option<WriteBlocker>,
    pub(super) slow_checks: u32,
    /// Whether the server was the primary in use, and hasn't been a replica since.
    pub(super) was_primary: bool,
    /// The timeline record that a check has last read there.
    pub(super) record: TimelineRecord,
    pub(super) ahead: Option<Ahead>,
    pub(super) behind: Option<Behind>,
    /// The server's lag, if it is a replica and the lag is known.
    pub(super) lag: Option<Duration>,
    /// Why the server is excluded from reads. `None` if it is used for reads.
    pub(super) exclusion: Option<Exclusion>,
    pub(super) round_trips: RoundTrips,
    pub(super) is_distant: bool,
    pub(super) failed_lookups: FailureTracker,
    pub(super) pool: Option<Pool>,
}

impl Seen {
    /// The server's cluster and timeline, if it was a primary at the last check.
    pub(super) fn lineage(&self) -> Option<Lineage> {
        self.check.as_ref()?.as_ref().ok()?.lineage()
    }

    /// Whether the server's commits were local, replicated or stuck at the last check.
    pub(super) fn commits(&self) -> Commits {
        self.check.as_ref().and_then(|check| check.as_ref().ok()).map_or(Commits::Local, |check| check.commits)
    }

    /// Whether the server was a replica at the last check.
    pub(super) const fn is_replica(&self) -> bool {
        matches!(self.check, Some(Ok(Check { role: Role::Replica(_), .. })))
    }

    /// Whether the last check of a replica couldn't read its record, because the table is locked.
    pub(super) const fn hides_record(&self) -> bool {
        matches!(self.check, Some(Ok(Check { role: Role::Replica(_), record: None, .. })))
    }

    /// Why this server must not be read. Also records its lag. `is_ours` takes a system identifier.
    pub(super) fn why_excluded(&mut self, is_ours: impl Fn(i64) -> bool, measure: &Measure<'_>) -> Option<Exclusion> {
        let check = match &self.check {
            None => return Some(Exclusion::NotChecked),
            Some(Err(error)) => return Some(Exclusion::CheckFailed(error.clone())),
            Some(Ok(check)) => check,
        };
        if !is_ours(check.system) {
            return Some(Exclusion::OtherCluster);
        }
        let Role::Replica(progress) = &check.role else {
            self.behind = None;
            let was_just_promoted = self.exclusion.is_none() && !self.was_primary && self.refused.is_none();
            return measure.objection_to_primary(&check.role, was_just_promoted);
        };
        self.was_primary = false;
        self.refused = None;
        if !check.shows_log {
            return Some(Exclusion::HidesLog);
        }
        let measured = measure.lag(progress, self.behind);
        self.behind = measured.behind;
        self.lag = Some(measured.lag);
        let records = [self.record.clone(), measure.record.clone()];
        self.ahead.take_if(|ahead| !ahead.lasts(progress, measure.history.position(), &records));
        if measure.is_ahead(check.answered_at, progress) {
            self.ahead = Some(Ahead::new(progress, records));
        }
        // Without a primary, an answer of another timeline is better than none.
        let fork = match &self.ahead {
            _ if !measure.has_primary => None,
            Some(_) => Some(Exclusion::WasAhead),
            None if check.record.is_none() => Some(Exclusion::RecordLocked),
            None => self.record.objection(&measure.record),
        };
        fork.or_else(|| measure.objection(progress, measured.lag))
    }
}

/// Without a primary, the readable servers can have different histories. This also excludes the replicas that don't have
/// the latest one. `exclusions` has each server's index, and `own` is the record of the last primary.
pub(super) fn keep_latest_history(seen: &[Seen], own: &TimelineRecord, exclusions: &mut [(usize, Option<Exclusion>)]) {
    let rank = |index: usize| (seen[index].record.number(), seen[index].record == *own, seen[index].ahead.is_none());
    let best = exclusions.iter().filter(|(_, exclusion)| exclusion.is_none()).map(|(index, _)| rank(*index)).max();
    for (index, exclusion) in exclusions {
        if exclusion.is_none() && seen[*index].is_replica() && Some(rank(*index)) < best {
            *exclusion = Some(Exclusion::NotBest);
        }
    }
}
