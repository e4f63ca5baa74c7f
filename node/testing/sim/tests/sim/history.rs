//! The events of a run, in order. Each event is passed to the invariants immediately. A hash of all events shows
//! whether two runs were the same.

use std::collections::hash_map::DefaultHasher;
use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::fs::File;
use std::hash::{Hash, Hasher};
use std::io::{BufWriter, Write};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use stint_idgen::IdRange;
use stint_idgen::allocator::{GrantId, HolderId, LeaseId, NamespaceName, NamespaceTotals, Reply, WorkerLease};
use stint_idgen::snowflake::WorkerId;

use crate::invariants::{self, Invariant};

/// How many of the last events are printed when an invariant is violated.
const SHOWN: usize = 60;

#[derive(Clone, Debug)]
pub(crate) enum Event {
    /// A raw client, which calls the allocators directly, is about to send a request for the first time.
    Asked { holder: HolderId, request: u64, namespace: NamespaceName },
    /// A raw client received an answer, for the first time or again.
    Answered { holder: HolderId, request: u64, reply: Reply },
    /// The allocators accepted a raw client's report of how many IDs of a block it left unused.
    Returned { grant: GrantId, unused: u64 },
    /// A node is about to request IDs of a namespace whose IDs must rise across nodes.
    WantsOrdered { process: u64, namespace: NamespaceName },
    /// The allocators have confirmed the operator's floor for an ordered namespace.
    FloorRaised { namespace: NamespaceName, floor: u64 },
    /// The operator begins to raise a namespace's quota (field 0) or block size (field 1).
    RaisesSetting { field: usize },
    /// The allocators have confirmed that change. The namespace then had this quota and block size.
    SettingRaised { field: usize, values: [u64; 2] },
    /// A node has confirmed a seed: the namespace, which nobody uses, continues above it.
    Seeded { namespace: NamespaceName, seed: u64 },
    /// The allocators have confirmed a recovery or a floor, after which nodes must drop their IDs below `floor`.
    Revoked { namespace: NamespaceName, floor: u64, by_recovery: bool },
    /// The operator begins to change a namespace's retirement or `max`.
    Ends { namespace: NamespaceName },
    /// The allocators have confirmed that the namespace is retired.
    Retired { namespace: NamespaceName },
    /// The allocators have confirmed that all IDs of the namespace are below `limit`.
    Limited { namespace: NamespaceName, limit: u64 },
    /// A node is about to send a command, whose answer tells it of all recoveries so far.
    Asks { process: u64 },
    /// That command was answered.
    Heard { process: u64 },
    /// The faults have ended, and all nodes have reached the leader since.
    Calm,
    /// A node issued IDs.
    Drew { process: u64, namespace: NamespaceName, range: IdRange },
    /// A node issued Snowflake IDs. `lease` is the lease of the last one.
    Made { process: u64, lease: Option<(WorkerId, LeaseId)>, ids: Vec<u64> },
    /// A worker ID was leased to a node's process or to a raw client, or the lease was renewed.
    Leased { process: Option<u64>, lease: WorkerLease },
    /// A client on this host received what it requested.
    Served { host: String, what: &'static str },
    /// A member knows that its vote is durable.
    Voted { node_id: u64, term: u64, candidate: u64, committed: bool },
    /// A member takes part in the cluster with this data directory.
    TakesPart { node_id: u64, incarnation: String },
    /// The state of a member, as observed.
    Found(Observation),
    /// All allocators continue from an old backup, and all clients were restarted.
    Restored,
    /// An action of the fault injector or the operator, or a member that stopped with an error; only for the trace.
    Note(#[expect(dead_code, reason = "it is read in the trace")] String),
}

/// A member's state, observed from outside.
#[derive(Clone, Debug)]
pub(crate) struct Observation {
    pub(crate) node_id: u64,
    pub(crate) term: u64,
    pub(crate) leads: bool,
    pub(crate) applied: u64,
    pub(crate) clock_ms: u64,
    pub(crate) namespaces: Vec<(NamespaceName, u64, NamespaceTotals)>,
    /// The quota and the block size that the operator raises.
    pub(crate) settings: [u64; 2],
    /// Where the namespaces begin that seeds create.
    pub(crate) seeded_from: u64,
    pub(crate) has_noticed_rollback: bool,
    /// A hash of the encoded state; `None` if it wasn't encoded, which is expensive.
    pub(crate) state: Option<u64>,
    /// How many contradictions the member's own audit has found.
    pub(crate) audit_violations: u64,
}

/// A violated invariant.
#[derive(Clone, Debug)]
pub(crate) struct Violation {
    pub(crate) invariant: &'static str,
    pub(crate) what: String,
    pub(crate) at: Duration,
    /// The last events before the violation.
    pub(crate) before: Vec<String>,
}

/// The history of one run. Clones share it.
#[derive(Clone)]
pub(crate) struct History(Arc<Mutex<Inner>>);

struct Inner {
    now: Duration,
    file: Option<BufWriter<File>>,
    hash: DefaultHasher,
    events: u64,
    last: VecDeque<String>,
    invariants: Vec<Box<dyn Invariant>>,
    violation: Option<Violation>,
    processes: u64,
    /// When each client last received each thing that it requests.
    served: BTreeMap<(String, &'static str), Duration>,
    /// For each namespace, one past the highest ID that was issued.
    ends: BTreeMap<NamespaceName, u64>,
}

impl History {
    /// A new history. Its events are also written to the file `trace`, if there is one.
    pub(crate) fn new(trace: Option<&str>) -> Self {
        let file = trace.map(|path| BufWriter::new(File::create(path).expect("the trace can be written")));
        Self(Arc::new(Mutex::new(Inner {
            now: Duration::ZERO,
            file,
            hash: DefaultHasher::new(),
            events: 0,
            last: VecDeque::new(),
            invariants: invariants::all(),
            violation: None,
            processes: 0,
            served: BTreeMap::new(),
            ends: BTreeMap::new(),
        })))
    }

    /// Sets the time for the following events.
    pub(crate) fn set_now(&self, now: Duration) {
        self.inner().now = now;
    }

    pub(crate) fn record(&self, event: &Event) {
        let mut inner = self.inner();
        let line = format!("{:>9.3} {event:?}", inner.now.as_secs_f64());
        line.hash(&mut inner.hash);
        if let Some(file) = &mut inner.file {
            writeln!(file, "{line}").expect("the trace can be written");
        }
        inner.events += 1;
        if !matches!(event, Event::Found(_)) {
            inner.last.push_back(line);
        }
        if inner.last.len() > SHOWN {
            inner.last.pop_front();
        }
        if let Event::Served { host, what } = event {
            let now = inner.now;
            inner.served.insert((host.clone(), what), now);
        }
        if let Event::Drew { namespace, range, .. } = event {
            let end = inner.ends.entry(namespace.clone()).or_default();
            *end = range.end().max(*end);
        }
        inner.judge(|invariant, now| invariant.event(now, event));
        if matches!(event, Event::Restored) {
            for (invariant, fresh) in inner.invariants.iter_mut().zip(invariants::all()) {
                if !invariant.outlives_a_restore() {
                    *invariant = fresh;
                }
            }
        }
    }

    /// Checks the invariants that can be checked only at the end. Later events aren't checked.
    pub(crate) fn end(&self) {
        let mut inner = self.inner();
        inner.judge(|invariant, _| invariant.end());
        inner.invariants.clear();
    }

    /// Records the violation of an invariant that is checked elsewhere.
    pub(crate) fn violate(&self, invariant: &'static str, what: String) {
        self.inner().violate(invariant, what);
    }

    /// The first violation.
    pub(crate) fn violation(&self) -> Option<Violation> {
        self.inner().violation.clone()
    }

    /// Identifies this history: the number of events and their hash.
    pub(crate) fn trace(&self) -> (u64, u64) {
        let inner = self.inner();
        (inner.events, inner.hash.finish())
    }

    /// When a client last received what it requests.
    pub(crate) fn served(&self, host: &str, what: &'static str) -> Option<Duration> {
        self.inner().served.get(&(host.to_owned(), what)).copied()
    }

    /// One past the highest ID that was issued, as the users of the namespace know it.
    pub(crate) fn end_of(&self, namespace: &NamespaceName) -> u64 {
        self.inner().ends.get(namespace).copied().unwrap_or(0)
    }

    /// A number for a new process.
    pub(crate) fn next_process(&self) -> u64 {
        let mut inner = self.inner();
        inner.processes += 1;
        inner.processes
    }

    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.0.lock()
    }
}

impl Inner {
    fn judge(&mut self, verdict: impl Fn(&mut dyn Invariant, Duration) -> Result<(), String>) {
        let mut broken = None;
        for invariant in &mut self.invariants {
            if let Err(what) = verdict(&mut **invariant, self.now) {
                broken.get_or_insert((invariant.name(), what));
            }
        }
        if let Some((invariant, what)) = broken {
            self.violate(invariant, what);
        }
    }

    fn violate(&mut self, invariant: &'static str, what: String) {
        if self.violation.is_none() {
            let before = self.last.iter().cloned().collect();
            self.violation = Some(Violation { invariant, what, at: self.now, before });
        }
    }
}

impl fmt::Debug for History {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("History")
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "invariant {} is broken after {:.3} s: {}", self.invariant, self.at.as_secs_f64(), self.what)?;
        writeln!(f, "the events before it:")?;
        self.before.iter().try_for_each(|line| writeln!(f, "  {line}"))
    }
}
