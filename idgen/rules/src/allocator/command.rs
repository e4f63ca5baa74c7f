//! The commands of the allocator, and their encoding.

mod creation;
mod pattern;
mod pool;
mod v1;

use serde::{Deserialize, Serialize};

use super::wire::{self, DecodeError};
use super::{GrantId, ImportStep, LeaseId, NamespaceName, NamespaceSpec, Period, Shape};
use crate::scramble::ScrambleKey;
use crate::snowflake::{Epoch, WorkerId};

pub use creation::Creation;
pub use pattern::PatternAction;
pub use pool::PoolAction;
pub(super) use v1::NamespaceSpecV1;

/// The version of log entries. Raise it when you add a command or field, and when you change a constant that affects
/// the result of `apply`. Replicas with different versions must never apply the same entry differently.
pub const ENTRY_VERSION: u8 = 12;

/// The version of the command format between nodes. Raise it when you add a command or field.
const COMMAND_VERSION: u8 = 11;

/// A process that holds ranges, identified by a random 128-bit number.
///
/// The number is new at each start, so a restarted process never uses what it held before.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct HolderId(pub u128);

/// A command to the state machine. The log stores the index of the variant, so add new ones at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Creates a namespace. Repeating this with its original or current settings succeeds and changes nothing.
    CreateNamespace {
        /// The namespace's name.
        name: NamespaceName,
        /// The namespace's settings.
        spec: NamespaceSpec,
    },
    /// Grants a range of at most `want` IDs. Idempotent by holder and request number.
    Grant {
        /// The namespace to take the range from.
        namespace: NamespaceName,
        /// The number of IDs requested, at least 1. The grant can be smaller, but never empty.
        want: u64,
        /// The holder that sends the request.
        holder: HolderId,
        /// The holder's display name, such as a host name. It has no meaning for uniqueness.
        label: String,
        /// The request's number. The holder counts its grant requests in all namespaces, starting with 1. A retry has
        /// the same number.
        request: u64,
    },
    /// Reports how far a grant was used. The IDs from `used_to` on were not issued, and are never granted again.
    Return {
        /// The holder of the grant.
        holder: HolderId,
        /// The grant.
        grant: GrantId,
        /// One past the last issued ID, or the start of the grant if none was issued.
        used_to: u64,
    },
    /// Raises the lowest counter that a namespace can still grant. A floor never goes down.
    RaiseFloor {
        /// The namespace.
        namespace: NamespaceName,
        /// No counter below this value will be granted any more.
        floor: u64,
    },
    /// Raises the highest known Postgres timeline (failover epoch). A lower value changes nothing.
    RaiseTimeline {
        /// The timeline that a node has seen on the Postgres primary.
        timeline: u64,
    },
    /// Leases a worker ID of the pool `snowflake`. Idempotent by holder and request number. A holder has only one
    /// lease: a new request releases the previous one.
    LeaseWorker {
        /// The holder that sends the request.
        holder: HolderId,
        /// The holder's display name, such as a host name.
        label: String,
        /// The request's number. The holder counts its requests for worker IDs separately from those for grants,
        /// starting with 1. A retry has the same number.
        request: u64,
        /// The requested duration of the lease.
        duration_ms: u64,
    },
    /// Renews a lease before it ends. Repeating it does no harm.
    RenewWorker {
        /// The holder of the lease.
        holder: HolderId,
        /// The worker ID.
        worker: WorkerId,
        /// The lease.
        lease: LeaseId,
        /// The new duration, counted from now. If the lease already ends later, its end stays.
        duration_ms: u64,
    },
    /// Releases a worker ID early. The next lease still begins after the end of this one.
    ReleaseWorker {
        /// The holder of the lease.
        holder: HolderId,
        /// The worker ID.
        worker: WorkerId,
        /// The lease.
        lease: LeaseId,
    },
    /// Changes the settings of a namespace that can be changed. Existing grants stay valid.
    UpdateNamespace {
        /// The namespace.
        name: NamespaceName,
        /// The maximum number of IDs to grant in total, including those already granted. `None` means no quota.
        quota: Option<u64>,
        /// The largest number of IDs in one grant.
        max_block: u64,
    },
    /// Gives a member number to a data directory permanently. Repeating it does no harm.
    AdmitMember {
        /// The member's number.
        node_id: u64,
        /// The data directory's random identity.
        incarnation: u128,
    },
    /// Skips the IDs that may have been granted already but are missing from the data, because the group may have
    /// started from an older copy of it. How many are skipped depends on the time since the previous log entry. Compact
    /// and periodic namespaces skip none, and a restore pauses them instead.
    SkipAhead {
        /// Whether the data is known to be a copy, such as a restored backup. Many more IDs are skipped then.
        restored: bool,
    },
    /// Like [`Command::CreateNamespace`], but the namespace grants no blocks. Its IDs come only from [`Command::Take`].
    CreateOrderedNamespace {
        /// The namespace's name.
        name: NamespaceName,
        /// The namespace's settings.
        spec: NamespaceSpec,
    },
    /// Takes exactly `count` consecutive counters, which count as used at once. They are above all counters that were
    /// granted or taken before. Nothing else is recorded, so a retry takes new ones and leaves a gap.
    Take {
        /// The namespace.
        namespace: NamespaceName,
        /// The number of counters, at least 1.
        count: u64,
    },
    /// The data is a copy, such as a restored backup. Skips the same IDs as [`Command::SkipAhead`] does for a copy.
    /// Namespaces that are created later skip them too, because they may have existed after the copy was made.
    Restore,
    /// Like [`Command::Restore`], but also skips as many IDs as a restore of the oldest possible backup would. An older
    /// backup may have been restored in the meantime, and this data would have no record of it.
    Repair,
    /// Creates, changes or uses a pool of worker IDs. Build this with [`Command::for_pool`].
    Pool {
        /// The pool. `snowflake` always exists.
        name: NamespaceName,
        /// What to do.
        action: PoolAction,
    },
    /// Moves the epoch of the Snowflake IDs that clients get to an earlier time. Holders learn it with their next lease
    /// or renewal. Repeating it does no harm.
    MoveEpoch {
        /// The new epoch.
        epoch: Epoch,
    },
    /// Skips the IDs that may have been granted in a part of the log that is lost. Unlike [`Command::Restore`] and
    /// [`Command::Repair`], it pauses a namespace that has too few IDs left to skip.
    Recover(Loss),
    /// Pauses a namespace, to carry over its pause when it is copied from another group.
    Pause {
        /// The namespace.
        namespace: NamespaceName,
    },
    /// Ends the pause of a namespace. For a namespace that isn't paused, this is [`Command::RaiseFloor`].
    Resume {
        /// The namespace.
        namespace: NamespaceName,
        /// The counter at which to continue: above all issued counters, and not below the stored next free counter.
        floor: u64,
    },
    /// Gives a namespace more IDs at its end. A lower limit changes nothing.
    RaiseLimit {
        /// The namespace.
        namespace: NamespaceName,
        /// One past the namespace's new last ID.
        limit: u64,
    },
    /// Sets the state's clock back to the timestamp of this entry, if it is far ahead. All worker leases end, and each
    /// worker ID stays blocked until the end of its last lease.
    ResetTime,
    /// Adds a part of another group's export to a new group. Repeating it does no harm.
    Import(ImportStep),
    /// Like [`Command::CreateNamespace`], for IDs that aren't plain counters. The other commands that create namespaces
    /// or get counters refuse a periodic or scrambled namespace, so that older nodes issue no wrong IDs.
    CreateShapedNamespace {
        /// The namespace's name.
        name: NamespaceName,
        /// What the namespace's IDs look like.
        shape: Shape,
        /// The key that encrypts a scrambled namespace's counters into IDs. An existing namespace keeps its key.
        key: Option<ScrambleKey>,
        /// The maximum number of IDs to grant in total. `None` means no quota.
        quota: Option<u64>,
        /// The largest number of IDs in one grant.
        max_block: u64,
    },
    /// [`Command::Grant`] for a scrambled namespace, whose IDs are encrypted counters.
    GrantScrambled {
        /// The namespace to take the counters from.
        namespace: NamespaceName,
        /// The number of counters requested, at least 1.
        want: u64,
        /// The holder that sends the request.
        holder: HolderId,
        /// The holder's display name, such as a host name.
        label: String,
        /// The request's number.
        request: u64,
        /// The fingerprint of the sender's scramble key. It differs from the stored key's if a restore has lost the
        /// namespace, and the name was used again.
        fingerprint: u64,
    },
    /// [`Command::Take`] for a scrambled namespace, whose IDs are encrypted counters.
    TakeScrambled {
        /// The namespace.
        namespace: NamespaceName,
        /// The number of counters, at least 1.
        count: u64,
        /// The fingerprint of the sender's scramble key. It must match the namespace's key.
        fingerprint: u64,
    },
    /// [`Command::Take`] for a namespace whose IDs begin with the day, month or year. If the allocators' time is
    /// outside `period`, the refusal contains that time, so the sender needs no clock of its own.
    TakeInPeriod {
        /// The namespace.
        namespace: NamespaceName,
        /// The number of IDs, at least 1.
        count: u64,
        /// The day, month or year that the sender believes to be the current one.
        period: Period,
    },
    /// Creates or changes a pattern such as `tickets.*`. Matching namespaces are created at their first use.
    Pattern {
        /// The pattern without its `*`, such as `tickets.`.
        prefix: NamespaceName,
        /// What to do.
        action: PatternAction,
    },
    /// Creates a namespace with the settings of the matching pattern, such as `tickets.*`. Repeating it does no harm.
    BeginNamespace {
        /// The namespace's name.
        name: NamespaceName,
    },
    /// Creates a namespace, or a pattern such as `tickets.*`, that may already have existed in lost log entries. If it
    /// can't skip the IDs that it may have issued then, it starts paused.
    Create {
        /// What to create.
        creation: Creation,
        /// Whether the creator confirms that this name has never issued IDs, so that no pause is needed.
        never_existed: bool,
    },
    /// [`Command::Take`] for a compact namespace, which never skips IDs. Compact namespaces refuse a plain `Take`, so
    /// that an older node, which would let clients reserve IDs, gets no IDs.
    TakeCompact {
        /// The namespace.
        namespace: NamespaceName,
        /// The number of counters, at least 1.
        count: u64,
    },
    /// [`Command::RaiseFloor`] or [`Command::Resume`], after which nodes also drop their IDs below the floor.
    RevokeBelow {
        /// The namespace.
        namespace: NamespaceName,
        /// No counter below this value will be granted or issued any more.
        floor: u64,
        /// Whether this also ends the namespace's pause.
        resume: bool,
    },
    /// [`Command::Recover`], which also delays new worker leases after every kind of loss.
    RecoverFrom {
        /// Which part of the log is lost.
        loss: Loss,
        /// Who has revealed the loss. `None` if the group has found it at its start, or an operator has declared it.
        witness: Option<Witness>,
    },
    /// Names the group whose export is being imported. At any other time, this changes nothing.
    ImportFrom {
        /// The identity of the exported group.
        cluster_id: u128,
    },
    /// Takes IDs away from the end of a namespace, but none that is granted or skipped. A higher limit changes nothing.
    LowerLimit {
        /// The namespace.
        namespace: NamespaceName,
        /// One past the namespace's new last ID.
        limit: u64,
    },
    /// Retires a namespace, so that it grants nothing and nodes drop its blocks, or reinstates it.
    SetRetired {
        /// The namespace.
        namespace: NamespaceName,
        /// Whether it is retired from now on.
        retired: bool,
    },
    /// Records that an export of the group was just saved.
    NoteExport,
}

/// Somebody who has seen a log entry that is lost.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Witness {
    /// The timestamp of that entry, in Unix milliseconds.
    pub clock_ms: u64,
    /// The name of the API key with which a client has reported the entry. `None` if a node has.
    pub api_key: Option<String>,
}

/// Which part of the log is lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Loss {
    /// The data is a copy, such as a backup: the entries written after the copy was made are lost.
    Copy,
    /// The age of the data is unknown: any entry since the oldest possible backup may be lost, as for
    /// [`Command::Repair`].
    Unknown,
    /// The log was rolled back, as a witness has shown or an operator has declared.
    Rollback {
        /// The timestamp of the last entry before the lost ones, or 0 if it is unknown.
        since_ms: u64,
    },
}

/// A command with the leader's timestamp. It is an entry of the replicated log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stamped {
    /// The leader's timestamp, in Unix milliseconds. The members that apply the entry read no clock.
    pub at_ms: u64,
    /// The command to apply.
    pub command: Command,
}

impl Command {
    /// Encodes the command to send it to another node: a version byte, followed by postcard.
    pub fn encode(&self) -> Vec<u8> {
        wire::encode(COMMAND_VERSION, self)
    }

    /// The version of log entries that a member must be able to read for this command.
    ///
    /// When you raise [`ENTRY_VERSION`], keep the previous version for the existing commands, here and in
    /// [`Self::encode`]. Members of the previous release can then go on reading them during an upgrade.
    pub const fn entry_version(&self) -> u8 {
        ENTRY_VERSION
    }

    /// Decodes a command.
    ///
    /// # Errors
    /// [`DecodeError::Newer`] if a newer version wrote it, otherwise [`DecodeError::Corrupt`].
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        wire::decode(COMMAND_VERSION, bytes)
    }
}

impl Stamped {
    /// Encodes the log entry: a version byte, followed by postcard.
    pub fn encode(&self) -> Vec<u8> {
        wire::encode(self.command.entry_version(), self)
    }

    /// Decodes a log entry.
    ///
    /// # Errors
    /// [`DecodeError::Newer`] if a newer version wrote it, otherwise [`DecodeError::Corrupt`].
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let (version, body) = wire::version(ENTRY_VERSION, bytes)?;
        if version == v1::VERSION {
            return wire::decode_body(body).map(|old: v1::StampedV1| old.into());
        }
        wire::decode_body(body)
    }
}
