//! The allocator's replies to commands, and their encoding.

use serde::{Deserialize, Serialize};

use super::wire::{self, DecodeError};
use super::{HolderId, NamespaceName, NamespaceSpec, PatternStatus, Setting};
use crate::IdRange;
use crate::snowflake::{Epoch, WorkerId, WorkerRange};

/// The version of replies between nodes. In version 1, replies with namespace settings have fewer fields, so they are
/// refused as corrupt.
const REPLY_VERSION: u8 = 2;

/// The number of a grant. It is unique within the allocator, and rises.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct GrantId(pub u64);

/// The number of a worker lease. It is unique within the allocator, and rises.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct LeaseId(pub u64);

/// A range that belongs permanently to one holder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grant {
    /// The grant's number.
    pub id: GrantId,
    /// The namespace that the range was taken from.
    pub namespace: NamespaceName,
    /// The counters. With a stride of 1 they are equal to the IDs, see [`NamespaceSpec::id`].
    pub range: IdRange,
    /// The holder.
    pub holder: HolderId,
    /// The timestamp of the grant, in Unix milliseconds.
    pub granted_at_ms: u64,
}

/// A worker ID that a holder can use for IDs with timestamps in `[not_before_ms, lease_until_ms)`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkerLease {
    /// The worker ID.
    pub worker: WorkerId,
    /// The lease's number, needed to renew or release it.
    pub lease: LeaseId,
    /// The holder.
    pub holder: HolderId,
    /// The timestamp of the grant or renewal, in Unix milliseconds.
    pub stamped_at_ms: u64,
    /// The first Unix millisecond of the lease. It is never before the end of the worker ID's previous window.
    pub not_before_ms: u64,
    /// One past the lease's last Unix millisecond.
    pub lease_until_ms: u64,
}

/// How many IDs of a namespace were granted, and what happened to them. `granted = live + used + returned + lost`
/// always holds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamespaceTotals {
    /// IDs granted.
    pub granted: u64,
    /// IDs in grants that are neither returned nor lost.
    pub live: u64,
    /// IDs reported as used.
    pub used: u64,
    /// IDs reported as unused.
    pub returned: u64,
    /// IDs in grants whose holder disappeared without a report.
    pub lost: u64,
}

/// The reply to a command. Snapshots and nodes use the index of the variant, so add new ones at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// The namespace exists and has these settings.
    Namespace {
        /// The namespace's settings.
        spec: NamespaceSpec,
        /// Whether this command created the namespace.
        created: bool,
    },
    /// The granted range. A retry gets the same grant.
    Granted(Grant),
    /// The use of the grant was recorded.
    Returned {
        /// The number of unused IDs.
        unused: u64,
    },
    /// The namespace's floor after the command: the next counter that can be granted.
    Floor(u64),
    /// The highest known Postgres timeline (failover epoch) after the command.
    Timeline(u64),
    /// The command was refused and changed nothing.
    Refused(Refusal),
    /// The granted worker lease. A retry gets the same lease.
    WorkerLeased(WorkerLease),
    /// The worker lease after a renewal.
    WorkerRenewed(WorkerLease),
    /// The worker lease has ended.
    WorkerReleased,
    /// The member number belongs to this data directory.
    MemberAdmitted,
    /// The IDs that may have been granted already were skipped.
    Skipped,
    /// The counters that were taken.
    Taken(IdRange),
    /// The namespace has reached its rate limit for IDs, see [`super::Pace`]. The command was not added to the log.
    /// Send it again after this time, with the same request number if it has one.
    Wait {
        /// The time in milliseconds.
        ms: u64,
    },
    /// Replaces [`Reply::WorkerLeased`] and [`Reply::WorkerRenewed`] once the epoch was moved. Nodes that know no
    /// epochs can't read it, so they issue no IDs with the wrong epoch.
    WorkerWithEpoch {
        /// The granted or renewed lease.
        lease: WorkerLease,
        /// The epoch at the time of the grant or renewal.
        epoch: Epoch,
    },
    /// The pool has the requested worker IDs.
    Pool {
        /// Whether this command created the pool.
        created: bool,
    },
    /// The Snowflake epoch now has the requested value.
    EpochMoved,
    /// The reply to a reset of the time: the state's clock is now at most slightly ahead of the leader's.
    TimeReset {
        /// How far the state's clock was set back, in milliseconds. 0 means that nothing has changed.
        by_ms: u64,
    },
    /// This step of the import is applied.
    Imported,
    /// The pattern after the command.
    Pattern {
        /// The pattern's settings and use.
        status: PatternStatus,
        /// Whether this command created the pattern.
        created: bool,
    },
    /// The time of the export was recorded.
    ExportNoted,
}

/// Why a command was refused. A refusal uses no IDs. The allocator can remember it as the reply to a request number.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Refusal {
    /// There is no namespace with this name.
    #[error("there is no namespace `{0}`")]
    UnknownNamespace(NamespaceName),
    /// The namespace already exists with other settings.
    #[error("the namespace `{name}` already exists with other settings")]
    NamespaceDiffers {
        /// The namespace's name.
        name: NamespaceName,
        /// The namespace's settings.
        spec: NamespaceSpec,
    },
    /// The namespace can't work with these settings: it would contain no IDs, the block size is 0, or the offset isn't
    /// below the stride.
    #[error("a namespace needs a start below its limit, a block size of 1 or more, and an offset below its stride")]
    BadSpec,
    /// The maximum number of namespaces is reached.
    #[error("the limit of {0} namespaces is reached")]
    TooManyNamespaces(u32),
    /// The request was for 0 IDs.
    #[error("at least 1 ID must be requested")]
    NoIdsRequested,
    /// All IDs of the namespace are granted.
    #[error("the namespace `{0}` has no IDs left")]
    Exhausted(NamespaceName),
    /// The request number is below the holder's last one, so its reply is forgotten.
    #[error("the request number is below the holder's last one, {last}")]
    StaleRequest {
        /// The holder's last request number.
        last: u64,
    },
    /// The holder used this number before, for a different request.
    #[error("the request number {0} was already used for a different request")]
    RequestReused(u64),
    /// The grant is not live. It was returned, is lost, or never existed.
    #[error("the grant {} is not live: it was returned, is lost, or never existed", .0.0)]
    GrantNotLive(GrantId),
    /// The grant belongs to another holder.
    #[error("the grant belongs to another holder")]
    ForeignGrant,
    /// The reported position is outside the grant.
    #[error("the position {used_to} is outside the grant")]
    OutsideGrant {
        /// The counter up to which the node claims to have used its block.
        used_to: u64,
    },
    /// The requested floor (next free counter) lies beyond the end of the namespace.
    #[error("the floor {floor} is above the namespace's limit")]
    FloorPastLimit {
        /// The counter at which the namespace was asked to continue.
        floor: u64,
    },
    /// The requested duration of a worker lease is too short or too long.
    #[error("a worker lease lasts {shortest_ms} to {longest_ms} ms")]
    BadLeaseDuration {
        /// The shortest duration.
        shortest_ms: u64,
        /// The longest duration.
        longest_ms: u64,
    },
    /// Every worker ID is leased, or could only be leased from too far in the future.
    #[error("no worker ID is free before {free_at_ms} (Unix ms)")]
    NoWorkerFree {
        /// When the first worker ID becomes free if it isn't renewed, in Unix milliseconds.
        free_at_ms: u64,
    },
    /// The lease has ended, was released, belongs to another holder, or never existed.
    #[error("the worker lease {} is not live: it has ended, or never existed", .0.0)]
    LeaseNotLive(LeaseId),
    /// The namespace still has IDs, but its quota is used up.
    #[error("the namespace `{namespace}` has used up its quota of {quota} IDs")]
    QuotaReached {
        /// The namespace.
        namespace: NamespaceName,
        /// The namespace's quota.
        quota: u64,
    },
    /// The member number belongs permanently to another data directory.
    #[error("the member number {node_id} was given to another data directory before; choose a new one")]
    MemberNumberUsed {
        /// The number.
        node_id: u64,
    },
    /// The maximum number of member numbers is reached.
    #[error("the limit of {0} member numbers is reached")]
    TooManyMembers(u32),
    /// The command expects an unordered namespace, but this namespace is ordered.
    #[error("the namespace `{0}` is ordered")]
    Ordered(NamespaceName),
    /// The command expects an ordered namespace, but this namespace is unordered.
    #[error("the namespace `{0}` is not ordered")]
    NotOrdered(NamespaceName),
    /// The command asks for more IDs than can ever be taken at once.
    #[error("at most {0} IDs can be taken at once")]
    TooManyAtOnce(u64),
    /// There is no pool with this name.
    #[error("there is no pool `{0}`")]
    UnknownPool(NamespaceName),
    /// The pool already exists with other worker IDs.
    #[error("the pool `{name}` already exists with the worker IDs {workers}")]
    PoolDiffers {
        /// The pool's name.
        name: NamespaceName,
        /// The pool's worker IDs.
        workers: WorkerRange,
    },
    /// The maximum number of pools is reached.
    #[error("the limit of {0} pools is reached")]
    TooManyPools(u32),
    /// The requested epoch is later than the current one, so new IDs would be lower than earlier IDs.
    #[error("the epoch is {} and can only move earlier, because IDs would fall and repeat", .0.unix_ms())]
    EpochIsEarlier(Epoch),
    /// The leader didn't add the first command for pools to the log, because this member may be unable to read it.
    #[error("pools need all allocators to run a version that has them, but allocator {0} is older or doesn't answer")]
    MemberLacksPools(u64),
    /// The leader didn't add the command to the log, because this member may be unable to read it.
    #[error("this needs all allocators to run a version that has it, but allocator {0} is older or doesn't answer")]
    MemberIsOlder(u64),
    /// The namespace grants no IDs until it is resumed: after a loss of data, it couldn't skip the IDs that it may have
    /// issued.
    #[error("the namespace `{0}` is paused, because the allocators don't know which of its IDs were issued")]
    Paused(NamespaceName),
    /// A paused namespace can't resume at an ID that is known to be granted already.
    #[error(
        "IDs below {lowest} were granted already, and higher ones may have been issued after the backup; use a floor \
         above the highest ID in your tables"
    )]
    FloorTooLow {
        /// The lowest ID that is not known to be granted.
        lowest: u64,
    },
    /// An import needs a new group, but this group already has namespaces, pools or another import.
    #[error("this group has data of its own; import into a new group")]
    GroupIsUsed,
    /// An import has begun, but not all of its steps are applied yet.
    #[error("the import into the allocators isn't finished; run `stint cluster import` again")]
    ImportUnfinished,
    /// The export's age is unknown, because its timestamp is in this group's future.
    #[error("the export is {} s ahead of this group's time; correct the clocks", .ms / 1_000)]
    ExportIsAhead {
        /// The difference in milliseconds.
        ms: u64,
    },
    /// The export's content is inconsistent, or the steps of an import are out of order.
    #[error("the export is invalid")]
    BadExport,
    /// The command doesn't fit the namespace's kind of IDs, such as plain, periodic or scrambled.
    #[error("the namespace `{0}` has another kind of IDs")]
    OtherShape(NamespaceName),
    /// The shape's digits or time zone are invalid, or the scramble key is missing or unexpected.
    #[error("the digits, the time zone or the key don't fit this kind of namespace")]
    BadShape,
    /// The allocators' time is outside the day, month or year that the command names. Retry with the period that
    /// contains `now_ms`.
    #[error("the allocators' time, {now_ms} (Unix ms), is in another period")]
    OtherPeriod {
        /// The state's clock, in Unix milliseconds.
        now_ms: u64,
    },
    /// The current day, month or year has fewer IDs left than were requested.
    #[error("the namespace `{namespace}` has {left} numbers left in this period")]
    PeriodFull {
        /// The namespace.
        namespace: NamespaceName,
        /// How many numbers are left in the period.
        left: u64,
        /// When the next period begins, in Unix milliseconds.
        ends_ms: u64,
    },
    /// IDs of a later day, month or year were issued, so the current period's counter is no longer known.
    #[error("the namespace `{namespace}` has already issued numbers of the later period {latest}")]
    PeriodIsPast {
        /// The namespace.
        namespace: NamespaceName,
        /// The number of the later period, such as 20261230.
        latest: u64,
    },
    /// There is no pattern with this prefix.
    #[error("there is no pattern `{0}*`")]
    UnknownPattern(NamespaceName),
    /// The pattern with this prefix already exists with other settings.
    #[error("the pattern `{0}*` already exists with other settings")]
    PatternDiffers(NamespaceName),
    /// A name could match both the new pattern and the one with this prefix.
    #[error("a name could match both this pattern and `{0}*`")]
    PatternsOverlap(NamespaceName),
    /// The pattern has reached its maximum number of namespaces.
    #[error("the pattern `{prefix}*` has reached its limit of {max_namespaces} namespaces")]
    PatternFull {
        /// The pattern's prefix.
        prefix: NamespaceName,
        /// The pattern's maximum number of namespaces.
        max_namespaces: u32,
    },
    /// The maximum number of patterns is reached.
    #[error("the limit of {0} patterns is reached")]
    TooManyPatterns(u32),
    /// The pattern's `max_namespaces` exceeds the capacity that existing namespaces and other patterns leave free.
    #[error("this pattern can have at most {most} namespaces, because the others and their patterns need the rest")]
    NoRoomForPattern {
        /// The highest `max_namespaces` that would be accepted.
        most: u32,
    },
    /// A new periodic or scrambled namespace must not match a pattern such as `tickets.*`. Holds the pattern's prefix.
    #[error("the name matches the pattern `{0}*`, whose namespaces are plain counters")]
    ShapeInPattern(NamespaceName),
    /// The leader didn't add the command to the log, because its sender may have missed a change of the setting that it
    /// replaces. Holds the current value.
    #[error("the settings of `{}` were changed at the same time; try again", .0.name())]
    SettingChanged(Setting),
    /// The leader didn't add a service's request for a lease to the log, because the group may have lost other leases.
    #[error("after a loss of data, the pool `{pool}` leases no worker ID to services before {until_ms} (Unix ms)")]
    LeasesWait {
        /// The pool.
        pool: NamespaceName,
        /// When the wait ends, in Unix milliseconds.
        until_ms: u64,
    },
    /// The new limit would leave the namespace no ID to grant.
    #[error("lower IDs may have been issued already; use a `max` of at least {lowest_max}")]
    LimitTooLow {
        /// The lowest value that the namespace's last ID can have.
        lowest_max: u64,
    },
    /// An operator has retired the namespace.
    #[error("the namespace `{0}` is retired")]
    Retired(NamespaceName),
}

impl Reply {
    /// The lease that was granted or renewed, and the epoch of the Snowflake IDs for clients at that time.
    pub fn worker_lease(&self) -> Option<(WorkerLease, Epoch)> {
        match *self {
            Self::WorkerLeased(lease) | Self::WorkerRenewed(lease) => Some((lease, Epoch::default())),
            Self::WorkerWithEpoch { lease, epoch } => Some((lease, epoch)),
            _ => None,
        }
    }

    /// Encodes the reply: a version byte, followed by postcard.
    pub fn encode(&self) -> Vec<u8> {
        wire::encode(REPLY_VERSION, self)
    }

    /// Decodes a reply.
    ///
    /// # Errors
    /// [`DecodeError::Newer`] if a newer version wrote it, otherwise [`DecodeError::Corrupt`].
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        wire::decode(REPLY_VERSION, bytes)
    }
}
