//! Audit records as JSON.

use serde::Serialize;
use stint_idgen::IdRange;
use stint_idgen::allocator::{AuditEvent, AuditRecord, Grant, HolderId, NamespaceName, NamespaceSpec, WorkerLease};
use stint_model::ids::ports::id_source::IdRun;
use stint_model::values::timestamp::UnixMs;
use utoipa::ToSchema;

use super::super::RangeBody;
use crate::http::ids::wire::int64::capped;

/// One change in who owns which IDs.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct AuditLine {
    /// Its index in the log. It rises from line to line, and is the same on every node.
    index: u64,
    /// When the change was made, RFC 3339.
    at: String,
    #[serde(flatten)]
    event: AuditEventBody,
    /// Which earlier record it contradicts. If this field is present, you have found a bug in Stint.
    #[serde(skip_serializing_if = "Option::is_none")]
    violation: Option<String>,
}

/// What changed. Allocators grant counters: counter `c` stands for the ID `start + offset + (c - start) * stride` of
/// its namespace. Without a stride and offset, both numbers are the same.
#[derive(Debug, Serialize, ToSchema)]
#[serde(tag = "event", rename_all = "kebab-case")]
enum AuditEventBody {
    /// A namespace was created or changed.
    Namespace {
        /// Its name.
        namespace: String,
        /// The first ID, before `offset` is added. It is also the first counter.
        start: u64,
        /// All IDs are below this number. The highest limit, 2^63, is reported as 2^63 - 1.
        limit: u64,
        /// The distance between neighbouring IDs.
        stride: u64,
        /// What is added to `start`, from 0 to `stride` - 1.
        offset: u64,
        /// How many IDs nodes can receive in total.
        quota: Option<u64>,
        /// The maximum number of IDs in one grant.
        max_block: u64,
    },
    /// A process received a range.
    Granted {
        /// The namespace.
        namespace: String,
        /// The grant's number.
        grant: u64,
        /// The counters that it received.
        counters: CounterRange,
        /// The IDs that it received. Left out for `links`.
        #[serde(skip_serializing_if = "Option::is_none")]
        ids: Option<RangeBody>,
        /// The process: 32 hex digits.
        holder: String,
        /// The readable name of the process.
        label: String,
    },
    /// A process reported how much of a grant it used. Counters from `used_to` on were not issued.
    Returned {
        /// The grant's number.
        grant: u64,
        /// One more than the last counter that was issued.
        used_to: u64,
        /// The process: 32 hex digits.
        holder: String,
    },
    /// Counters below the floor are no longer granted.
    FloorRaised {
        /// The namespace.
        namespace: String,
        /// The floor, a counter.
        floor: u64,
    },
    /// A process received a lease of a Snowflake worker ID.
    WorkerLeased(LeaseBody),
    /// A worker lease was extended.
    WorkerRenewed(LeaseBody),
    /// A worker lease was ended early.
    WorkerReleased {
        /// The worker ID.
        worker: u16,
        /// The process: 32 hex digits.
        holder: String,
    },
}

/// A range of counters.
#[derive(Debug, Serialize, ToSchema)]
struct CounterRange {
    /// The first counter.
    start: u64,
    /// One more than the last counter.
    end: u64,
}

/// A worker lease. Only its holder can issue IDs with this worker ID and a timestamp between `not_before` and
/// `lease_until`.
#[derive(Debug, Serialize, ToSchema)]
struct LeaseBody {
    /// The worker ID, 0 to 1,023.
    worker: u16,
    /// The lease's number.
    lease: u64,
    /// The process: 32 hex digits.
    holder: String,
    /// The first allowed timestamp, RFC 3339.
    not_before: String,
    /// One millisecond after the last allowed timestamp, RFC 3339.
    lease_until: String,
}

impl AuditLine {
    /// Converts an audit record. A granted block always has its counters (positions in the namespace). It also has its
    /// IDs if `spec` returns the namespace's settings, except in the namespace `links`.
    pub(super) fn new<'a>(record: AuditRecord, spec: impl Fn(&NamespaceName) -> Option<&'a NamespaceSpec>) -> Self {
        let event = match record.event {
            AuditEvent::Namespace { name, spec } => namespace(name, &spec),
            AuditEvent::Granted { grant, label } => {
                let spec = spec(&grant.namespace).filter(|_| !grant.namespace.is_links());
                granted(&grant, label, spec)
            }
            AuditEvent::Returned { grant, holder: by, used_to } => {
                AuditEventBody::Returned { grant: grant.0, used_to, holder: holder(by) }
            }
            AuditEvent::FloorRaised { namespace, floor } => {
                AuditEventBody::FloorRaised { namespace: namespace.into(), floor: capped(floor) }
            }
            AuditEvent::WorkerLeased(lease) => AuditEventBody::WorkerLeased(lease.into()),
            AuditEvent::WorkerRenewed(lease) => AuditEventBody::WorkerRenewed(lease.into()),
            AuditEvent::WorkerReleased { worker, holder: by } => {
                AuditEventBody::WorkerReleased { worker: worker.get(), holder: holder(by) }
            }
        };
        Self { index: record.index, at: moment(record.at_ms), event, violation: record.violation }
    }

    /// One line of JSON, with its line break.
    pub(super) fn to_line(&self) -> String {
        let mut line = serde_json::to_string(self).expect("strings and numbers are always valid JSON");
        line.push('\n');
        line
    }
}

impl From<WorkerLease> for LeaseBody {
    fn from(lease: WorkerLease) -> Self {
        Self {
            worker: lease.worker.get(),
            lease: lease.lease.0,
            holder: holder(lease.holder),
            not_before: moment(lease.not_before_ms),
            lease_until: moment(lease.lease_until_ms),
        }
    }
}

impl From<IdRange> for CounterRange {
    fn from(range: IdRange) -> Self {
        Self { start: range.start(), end: range.end() }
    }
}

fn namespace(name: NamespaceName, spec: &NamespaceSpec) -> AuditEventBody {
    let &NamespaceSpec { start, limit, max_block, stride, offset, quota } = spec;
    AuditEventBody::Namespace {
        namespace: name.into(),
        start,
        limit: capped(limit),
        stride: capped(stride),
        offset,
        quota: quota.map(capped),
        max_block,
    }
}

fn granted(grant: &Grant, label: String, spec: Option<&NamespaceSpec>) -> AuditEventBody {
    AuditEventBody::Granted {
        namespace: grant.namespace.as_str().to_owned(),
        grant: grant.id.0,
        counters: grant.range.into(),
        ids: spec.and_then(|spec| IdRun::of_counters(spec, grant.range)).map(RangeBody::from),
        holder: holder(grant.holder),
        label,
    }
}

fn holder(holder: HolderId) -> String {
    format!("{:032x}", holder.0)
}

fn moment(unix_ms: u64) -> String {
    UnixMs::from_clock(unix_ms).to_string()
}
