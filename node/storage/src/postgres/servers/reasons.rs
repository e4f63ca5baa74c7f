//! The reasons for which a node doesn't use a server. Operators see their texts in the log, `/readyz` and the
//! diagnosis.

use std::time::Duration;

use stint_model::health::database::{Cause, WriteBlocker};

use super::probe_error::ProbeError;
use super::succession::Outdated;

/// Why a node stops using its primary.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum PrimaryLost {
    #[error("it is now a replica or a different primary")]
    Changed,
    #[error("it is read-only")]
    ReadOnly,
    #[error(transparent)]
    CheckFailed(ProbeError),
    #[error("there is a primary on a newer timeline")]
    NewerPrimary,
    #[error("another node uses a primary on a newer timeline")]
    NewerInRegister,
    /// A statement has failed with this error, as the next one would.
    #[error("{0}")]
    StatementFailed(String),
}

/// Why a server that says it is a primary can't become this node's primary.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum NotCandidate {
    #[error(
        "it belongs to another database cluster: its system identifier differs; if it replaces the old server, start \
         one node once with --adopt-database or --repair-ids"
    )]
    OtherCluster,
    #[error("{}", Outdated::Old { timeline: *timeline, newest: *highest })]
    OldTimeline { timeline: u32, highest: u32 },
    #[error("it is read-only (default_transaction_read_only)")]
    ReadOnly,
    #[error("it is no newer than the primary in use")]
    NotNewer,
}

/// Why a server isn't read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Exclusion {
    #[error("it was not checked yet")]
    NotChecked,
    #[error(transparent)]
    CheckFailed(ProbeError),
    #[error("it belongs to another database cluster")]
    OtherCluster,
    #[error("it is an old primary, on timeline {timeline}")]
    OldPrimary { timeline: u32 },
    #[error("it is a primary, but another one is in use")]
    SecondPrimary,
    #[error("it is a primary that isn't in use (yet)")]
    UnusedPrimary,
    #[error("it doesn't show its write-ahead log, so its lag is unknown: name only the writer")]
    HidesLog,
    #[error("it has forked, and was ahead of the primary: dump it, then rewind or rebuild it")]
    WasAhead,
    #[error("its table `settings` is locked")]
    RecordLocked,
    /// The replica's record differs from the primary's, and has this number, which is at least as high.
    #[error("it has forked from the primary, and has another timeline {timeline}: dump it, then rewind or rebuild it")]
    Forked { timeline: u32 },
    /// The replica's record is below the primary's, which has this number.
    #[error(
        "it hasn't replayed the beginning of timeline {timeline}: unless it only lags, point it at the primary; if it has \
         forked, dump it, then rewind or rebuild it"
    )]
    OlderRecord { timeline: u32 },
    #[error("it follows timeline {followed}, and the primary is on {timeline}")]
    FollowsOlder { followed: u32, timeline: u32 },
    #[error(
        "it is {:.1} s behind (limit: {:.1} s){}",
        lag.as_secs_f64(),
        limit.as_secs_f64(),
        if *paused { ", and replay is paused" } else { "" }
    )]
    Lagging { lag: Duration, limit: Duration, paused: bool },
    #[error("it lags or has forked, and another server has the last primary's timeline")]
    NotBest,
}

impl NotCandidate {
    /// What to tell the operator. Being no newer isn't a fault: the primary in use gets that verdict at every check.
    pub(super) fn write_blocker(self) -> Option<WriteBlocker> {
        let cause = match self {
            Self::OtherCluster => Cause::Rejected,
            Self::OldTimeline { .. } => Cause::Replaced,
            Self::ReadOnly => Cause::ReadOnly,
            Self::NotNewer => return None,
        };
        Some(WriteBlocker { cause, detail: self.to_string() })
    }
}
