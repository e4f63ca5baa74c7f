//! The auditor. It reads each committed log entry once, in order, and reports what contradicts earlier entries.

use std::collections::BTreeMap;

use super::namespaces::SeenNamespaces;
use super::workers::SeenWorkers;
use super::{AuditEvent, AuditRecord};
use crate::allocator::{Command, Creation, ImportStep, NamespaceName, PoolAction, Reply, Stamped, State};

/// `Take` commands get an audit record only when the namespace's counter passes a multiple of this number. That is
/// enough to show a namespace's progress.
const TAKEN_PER_RECORD: u64 = 1_000_000;

/// Checks the allocator's decisions against each other, independently of the code that makes them.
#[derive(Clone, Debug, Default)]
pub struct Auditor {
    namespaces: SeenNamespaces,
    pools: BTreeMap<NamespaceName, SeenWorkers>,
    /// The highest timestamp seen, in Unix milliseconds.
    now_ms: u64,
    violations: u64,
}

impl Auditor {
    /// Creates an auditor that starts with the first log entry.
    pub const fn new() -> Self {
        Self { namespaces: SeenNamespaces::new(), pools: BTreeMap::new(), now_ms: 0, violations: 0 }
    }

    /// Creates an auditor that continues after a snapshot. It assumes that everything granted in the state is correct.
    pub fn resume(state: &State) -> Self {
        let namespaces = SeenNamespaces::resume(state.namespaces(), state.last_grant());
        Self { namespaces, pools: SeenWorkers::resume(state), now_ms: state.clock_ms(), violations: 0 }
    }

    /// The number of records with a violation so far.
    pub const fn violations(&self) -> u64 {
        self.violations
    }

    /// Checks a log entry and its reply. Returns `None` for retries, refusals, and entries that change no ownership.
    ///
    /// `index` is the entry's index in the log. Pass every entry, because the auditor also needs their timestamps.
    pub fn observe(&mut self, index: u64, entry: &Stamped, reply: &Reply) -> Option<AuditRecord> {
        let was_reset = matches!(reply, Reply::TimeReset { by_ms: 1.. });
        self.now_ms = if was_reset { entry.at_ms } else { self.now_ms.max(entry.at_ms) };
        if let Command::RecoverFrom { witness: Some(witness), .. } = &entry.command {
            self.now_ms = self.now_ms.max(witness.clock_ms);
        }
        let mut violations = Vec::new();
        let event = self
            .namespace_event(&entry.command, reply, &mut violations)
            .or_else(|| self.counter_event(&entry.command, reply, &mut violations))
            .or_else(|| self.worker_event(&entry.command, reply, &mut violations))?;
        let violation = (!violations.is_empty()).then(|| violations.join("; "));
        self.violations += u64::from(violation.is_some());
        Some(AuditRecord { index, at_ms: entry.at_ms, event, violation })
    }

    fn namespace_event(
        &mut self,
        command: &Command,
        reply: &Reply,
        violations: &mut Vec<String>,
    ) -> Option<AuditEvent> {
        let namespaces = &mut self.namespaces;
        match (command, reply) {
            (
                Command::CreateNamespace { name, .. }
                | Command::CreateOrderedNamespace { name, .. }
                | Command::CreateShapedNamespace { name, .. }
                | Command::Create {
                    creation:
                        Creation::Counter { name, .. }
                        | Creation::CompactCounter { name, .. }
                        | Creation::Shaped { name, .. },
                    ..
                }
                | Command::BeginNamespace { name },
                &Reply::Namespace { spec, created: true },
            ) => {
                namespaces.create(name, spec, violations);
                Some(AuditEvent::Namespace { name: name.clone(), spec })
            }
            (Command::Import(ImportStep { part, .. }), Reply::Imported) => {
                for namespace in part.namespaces() {
                    namespaces.import(&namespace.name, namespace.spec, namespace.floor);
                }
                None
            }
            (
                Command::UpdateNamespace { name, .. }
                | Command::RaiseLimit { namespace: name, .. }
                | Command::LowerLimit { namespace: name, .. },
                &Reply::Namespace { spec, .. },
            ) => {
                if namespaces.spec(name) == Some(&spec) {
                    return None;
                }
                match *command {
                    Command::RaiseLimit { limit, .. } => namespaces.raise_limit(name, limit),
                    Command::LowerLimit { limit, .. } => namespaces.lower_limit(name, limit, violations),
                    _ => {}
                }
                namespaces.change(name, spec, violations);
                Some(AuditEvent::Namespace { name: name.clone(), spec })
            }
            _ => None,
        }
    }

    fn counter_event(&mut self, command: &Command, reply: &Reply, violations: &mut Vec<String>) -> Option<AuditEvent> {
        let namespaces = &mut self.namespaces;
        match (command, reply) {
            (
                Command::Grant { namespace, want, holder, label, .. }
                | Command::GrantScrambled { namespace, want, holder, label, .. },
                Reply::Granted(grant),
            ) => {
                if namespaces.knows(grant.id) {
                    return None;
                }
                namespaces.grant((namespace, *want, *holder), grant, violations);
                Some(AuditEvent::Granted { grant: grant.clone(), label: label.clone() })
            }
            // Most `Take` commands get no audit record, because they would soon displace all other records.
            (
                Command::Take { namespace, count }
                | Command::TakeCompact { namespace, count }
                | Command::TakeScrambled { namespace, count, .. }
                | Command::TakeInPeriod { namespace, count, .. },
                &Reply::Taken(range),
            ) => {
                namespaces.take(namespace, *count, range, violations);
                let raised = || AuditEvent::FloorRaised { namespace: namespace.clone(), floor: range.end() };
                let is_due = range.start() / TAKEN_PER_RECORD != range.end() / TAKEN_PER_RECORD;
                (is_due || !violations.is_empty()).then(raised)
            }
            (&Command::Return { holder, grant, used_to }, Reply::Returned { .. }) => {
                if !namespaces.knows(grant) {
                    violations.push(format!("the grant {} was returned, but never existed", grant.0));
                }
                Some(AuditEvent::Returned { grant, holder, used_to })
            }
            (
                Command::RaiseFloor { namespace, floor: wanted }
                | Command::Resume { namespace, floor: wanted }
                | Command::RevokeBelow { namespace, floor: wanted, .. },
                &Reply::Floor(floor),
            ) => {
                if !namespaces.is_new_floor(namespace, floor) && floor >= *wanted {
                    return None;
                }
                namespaces.raise(namespace, (*wanted, floor), violations);
                Some(AuditEvent::FloorRaised { namespace: namespace.clone(), floor })
            }
            _ => None,
        }
    }

    /// Audits a command for worker leases. Audit events have no field for the pool, so pools other than `snowflake` get
    /// a record only for a violation.
    fn worker_event(&mut self, command: &Command, reply: &Reply, violations: &mut Vec<String>) -> Option<AuditEvent> {
        let (pool, action) = command.pool_action().filter(|_| !matches!(reply, Reply::Refused(_)))?;
        let (workers, now_ms) = (self.pools.entry(pool.clone()).or_default(), self.now_ms);
        let event = match (action, reply.worker_lease()) {
            (PoolAction::Lease { holder, .. }, Some((lease, _))) if !workers.knows(lease.lease) => {
                workers.lease(holder, &lease, violations);
                AuditEvent::WorkerLeased(lease)
            }
            (PoolAction::Renew { .. }, Some((renewed, _))) if workers.must_record_renewal(&renewed, now_ms) => {
                workers.renew(&renewed, now_ms, violations);
                AuditEvent::WorkerRenewed(renewed)
            }
            (PoolAction::Release { holder, worker, lease }, _) => {
                workers.release(worker, lease, now_ms).then_some(AuditEvent::WorkerReleased { worker, holder })?
            }
            _ => return None,
        };
        if !pool.is_snowflake() {
            let first = violations.first_mut()?;
            *first = format!("in the pool `{pool}`, {first}");
        }
        Some(event)
    }
}
