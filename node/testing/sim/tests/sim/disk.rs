//! A member's simulated disk: the Raft log, the vote and the snapshot, written through one ordered queue.
//!
//! A write becomes durable, and is acknowledged, after a delay. A crash keeps all durable writes. Of the writes in
//! progress, it keeps the first few, or none or all. It replaces the real `log_store`, which has its own tests.

mod log;

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use openraft::storage::IOFlushed;
use openraft::vote::RaftLeaderId;
use parking_lot::{Mutex, MutexGuard};
use stint_allocator::disk::{Cluster, Identity};
use stint_allocator::group::Storage;
use stint_allocator::types::{Entry, LogId, NodeId, SnapshotMeta, TypeConfig, Vote};
use tokio::sync::{mpsc, oneshot};

use self::log::SimDisk;
pub(crate) use self::log::SimLog;
use crate::history::{Event, History};
use crate::random::Random;

/// How many writes can wait for the disk.
const QUEUE: usize = 1_024;
/// How long a flush takes.
const FLUSH_MS: std::ops::RangeInclusive<u64> = 1..=8;
/// How long a flush takes while the disk is slow.
const SLOW_FLUSH_MS: std::ops::RangeInclusive<u64> = 20..=120;

/// A machine's disk. Its data survives the processes that use it.
#[derive(Clone, Debug)]
pub(crate) struct Platter(Arc<Mutex<Contents>>);

#[derive(Debug)]
struct Contents {
    identity: Identity,
    durable: Stored,
    /// Writes that are not durable yet, in order.
    pending: VecDeque<Write>,
    slow: bool,
    /// The time that each flush takes in addition.
    extra_delay: Duration,
    /// When the current flush began, in the simulation's time.
    flushing_since: Option<Duration>,
    last_flush: Duration,
    /// Whether this disk is a copy of another disk, and was not marked as the original yet.
    is_copy: bool,
    /// Whether this disk was ever a copy of another disk.
    was_copied: bool,
    random: Random,
    history: History,
}

/// The data that can be read.
#[derive(Clone, Debug, Default)]
struct Stored {
    cluster: Option<Cluster>,
    vote: Option<Vote>,
    committed: Option<LogId>,
    purged: Option<LogId>,
    entries: BTreeMap<u64, Entry>,
    snapshot: Option<(SnapshotMeta, Vec<u8>)>,
}

/// One write, and the last committed entry at the time when it was queued.
#[derive(Clone, Debug)]
struct Write {
    op: Op,
    committed: Option<LogId>,
}

#[derive(Clone, Debug)]
enum Op {
    Vote(Vote),
    Append(Vec<Entry>),
    Truncate { from: u64 },
    Purge { upto: LogId },
    Snapshot(SnapshotMeta, Vec<u8>),
    Join(Cluster),
    Nothing,
}

/// The receiver of the result, once a write is durable.
enum Told {
    Nobody,
    Waiter(oneshot::Sender<io::Result<()>>),
    Core(IOFlushed<TypeConfig>),
}

impl Platter {
    /// An empty disk for the member with this number.
    pub(crate) fn empty(node_id: NodeId, mut random: Random, history: &History) -> Self {
        let incarnation = format!("{:016x}{:016x}", random.next(), random.next());
        let identity = Identity { node_id, incarnation, cluster: None };
        Self(Arc::new(Mutex::new(Contents::new(identity, random, history))))
    }

    /// A backup of the disk's durable data.
    pub(crate) fn copy(&self) -> Self {
        let mut contents = self.contents();
        let empty = Contents::new(contents.identity.clone(), contents.random.fork(), &contents.history);
        Self(Arc::new(Mutex::new(Contents {
            durable: contents.durable.clone(),
            is_copy: true,
            was_copied: true,
            ..empty
        })))
    }

    pub(crate) fn is_copy(&self) -> bool {
        self.contents().is_copy
    }

    fn mark_as_copy(&self) {
        let mut contents = self.contents();
        contents.is_copy = true;
        if !contents.was_copied {
            let what = format!("member {} distrusts a disk that has lost nothing", contents.identity.node_id);
            contents.history.violate("no_false_loss", what);
        }
    }

    pub(crate) fn mark_as_original(&self) {
        self.contents().is_copy = false;
    }

    /// Makes flushes slow, or normal again.
    pub(crate) fn set_slow(&self, slow: bool) {
        self.contents().slow = slow;
    }

    /// Ends the delays for the flushes that haven't begun yet.
    pub(crate) fn remove_delay(&self) {
        self.contents().extra_delay = Duration::ZERO;
    }

    /// Makes each flush take this much longer.
    pub(crate) fn add_delay(&self, delay: Duration) {
        self.contents().extra_delay += delay;
    }

    /// Opens the disk for a new process. After a crash, some of the writes that were in progress may have become
    /// durable.
    pub(crate) fn open(&self) -> Storage<SimLog> {
        let mut contents = self.contents();
        let waiting = contents.pending.len() as u64;
        let kept = contents.random.between(0..=waiting);
        contents.flush(usize::try_from(kept).expect("it is a length"));
        contents.pending.clear();
        contents.flushing_since = None;
        let identity = Identity { cluster: contents.durable.cluster.clone(), ..contents.identity.clone() };
        let view = Arc::new(Mutex::new(contents.durable.clone()));
        drop(contents);
        let (queue, told) = mpsc::channel(QUEUE);
        spawn_writer(self.clone(), told);
        let log = SimLog::new(self.clone(), view, queue);
        let disk = Arc::new(SimDisk::new(log.clone()));
        Storage { snapshots: Arc::new(log.clone()), log, disk, identity }
    }

    /// The durable snapshot.
    fn snapshot(&self) -> Option<(SnapshotMeta, Vec<u8>)> {
        self.contents().durable.snapshot.clone()
    }

    /// Adds a write to the queue. Writes become durable in order.
    fn take(&self, write: Write) {
        self.contents().pending.push_back(write);
    }

    /// The member knows that its vote is durable, so it can send it to others. If it crashes before this, the vote
    /// doesn't count.
    fn voted(&self, vote: &Vote) {
        let contents = self.contents();
        let (term, candidate) = (vote.leader_id.term(), *vote.leader_id.node_id());
        let node_id = contents.identity.node_id;
        contents.history.record(&Event::Voted { node_id, term, candidate, committed: vote.committed });
    }

    fn contents(&self) -> MutexGuard<'_, Contents> {
        self.0.lock()
    }
}

impl Contents {
    fn new(identity: Identity, random: Random, history: &History) -> Self {
        Self {
            identity,
            durable: Stored::default(),
            pending: VecDeque::new(),
            slow: false,
            extra_delay: Duration::ZERO,
            flushing_since: None,
            last_flush: Duration::ZERO,
            is_copy: false,
            was_copied: false,
            random,
            history: history.clone(),
        }
    }

    /// Makes the first `count` writes durable.
    fn flush(&mut self, count: usize) {
        for write in self.pending.drain(..count) {
            self.durable.apply(write);
        }
    }

    fn delay(&mut self) -> Duration {
        self.random.ms(if self.slow { SLOW_FLUSH_MS } else { FLUSH_MS }) + self.extra_delay
    }
}

impl Stored {
    fn apply(&mut self, Write { op, committed }: Write) {
        self.committed = committed;
        match op {
            Op::Vote(vote) => self.vote = Some(vote),
            Op::Append(entries) => self.entries.extend(entries.into_iter().map(|entry| (entry.log_id.index, entry))),
            Op::Truncate { from } => drop(self.entries.split_off(&from)),
            Op::Purge { upto } => {
                self.entries = self.entries.split_off(&(upto.index + 1));
                self.purged = self.purged.max(Some(upto));
            }
            Op::Snapshot(meta, state) => self.snapshot = Some((meta, state)),
            Op::Join(cluster) => self.cluster = Some(cluster),
            Op::Nothing => {}
        }
    }

    fn last(&self) -> Option<LogId> {
        self.entries.last_key_value().map(|(_, entry)| entry.log_id).or(self.purged)
    }
}

impl Told {
    fn tell(self) {
        match self {
            Self::Nobody => {}
            // The caller may have given up.
            Self::Waiter(waiter) => drop(waiter.send(Ok(()))),
            Self::Core(core) => core.io_completed(Ok(())),
        }
    }
}

/// Starts the task that makes writes durable: all waiting writes together, with one acknowledgement for each.
#[expect(clippy::disallowed_methods, reason = "it ends with its host's runtime")]
fn spawn_writer(platter: Platter, mut queue: mpsc::Receiver<Told>) {
    tokio::spawn(async move {
        let mut batch = Vec::new();
        while queue.recv_many(&mut batch, QUEUE).await > 0 {
            let delay = platter.contents().delay();
            platter.contents().flushing_since = turmoil::sim_elapsed();
            tokio::time::sleep(delay).await;
            let mut contents = platter.contents();
            contents.flush(batch.len());
            contents.flushing_since = None;
            contents.last_flush = delay;
            drop(contents);
            batch.drain(..).for_each(Told::tell);
        }
    });
}
