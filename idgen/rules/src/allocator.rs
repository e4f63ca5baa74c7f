//! The allocator: a deterministic state machine that grants disjoint blocks of IDs and leases worker IDs.
//!
//! Blocks are granted only by applying log entries: `apply(state, command, timestamp) -> reply`.

mod audit;
mod command;
mod export;
mod name;
mod namespace;
mod origin;
mod reply;
mod setting;
mod shape;
mod stamp;
mod state;
mod wire;

pub use audit::{AuditEvent, AuditRecord, Auditor};
pub use command::{Command, Creation, ENTRY_VERSION, HolderId, Loss, PatternAction, PoolAction, Stamped, Witness};
pub use export::{Export, ImportStep};
pub use name::{NamespaceName, NamespaceNameError};
pub use namespace::NamespaceSpec;
pub use origin::{GrantFate, GrantRecord, IdOrigin};
pub use reply::{Grant, GrantId, LeaseId, NamespaceTotals, Refusal, Reply, WorkerLease};
pub use setting::Setting;
pub use shape::{Period, PeriodUnit, Periodic, Shape};
pub use stamp::{MAX_DRIFT, Stamper};
pub use state::{
    Doubts, HOLDER_TTL, HolderStatus, MAX_ENDED_GRANTS, MAX_ENDED_PER_NAMESPACE, MAX_HOLDERS, MAX_IDS_AT_ONCE,
    MAX_LIVE_GRANTS, MAX_MEMBERS, MAX_NAMESPACES, MAX_PATTERNS, MAX_POOLS, MAX_WORKER_HOLDERS, MAX_WORKER_LEASE,
    MAX_WORKER_WAIT, MIN_WORKER_LEASE, NamespaceStatus, NoticedRollback, OLDEST_COPY_MS, Pace, PatternStatus,
    PoolLease, PoolStatus, RecentGrants, RevokedFloors, State, WorkerPools, WorkerStatus, WorkerTotals,
    forgotten_links, repaired_links,
};
pub use wire::DecodeError;
