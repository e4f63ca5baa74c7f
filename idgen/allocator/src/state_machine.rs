//! Connects the allocators' state machine to openraft. The rules for IDs are in [`State`]; this module feeds it the
//! committed entries, and saves and restores its snapshots.
//!
//! The state lives in memory. At a start, it is restored from the last snapshot, and openraft applies the entries after
//! that again. Each applied entry is also shown to the audit, and its position is remembered to detect rollbacks.
//!
//! Guarantees: applying an entry uses no clock, no randomness and no file, so all members reach the same state. A
//! snapshot is on disk before openraft may delete the entries that it covers.

#[cfg(test)]
mod tests;

use std::fmt::Debug;
use std::io;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures_util::future::BoxFuture;
use futures_util::{Stream, TryStreamExt};
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::{EntryPayload, OptionalSend, RaftSnapshotBuilder};
use parking_lot::{Mutex, MutexGuard};
use stint_idgen::allocator::{Command, Loss, State};

use super::audit::AuditLog;
use super::recent_entries::RecentEntries;
use super::types::{Applied, Entry, LogId, Proposal, Snapshot, SnapshotMeta, StoredMembership, TypeConfig};

/// The handle of a running member.
pub(crate) type Raft = openraft::Raft<TypeConfig, StateMachine>;

/// Stores snapshots. It keeps only the newest one.
pub trait SnapshotStore: Debug + Send + Sync + 'static {
    /// The stored snapshot: its metadata, and the encoded state.
    ///
    /// # Errors
    /// If it can't be read.
    fn load(&self) -> io::Result<Option<(SnapshotMeta, Vec<u8>)>>;

    /// Replaces the snapshot. Returns once the new one is on disk.
    fn save(&self, meta: &SnapshotMeta, state: Vec<u8>) -> BoxFuture<'static, io::Result<()>>;
}

/// The replicated state of one member. Clones share it.
#[derive(Clone, Debug)]
pub struct StateMachine {
    replica: Arc<Mutex<Replica>>,
    audit: Arc<AuditLog>,
    recent_entries: Arc<Mutex<RecentEntries>>,
    /// A copy of [`State::generation`] that needs no lock.
    generation: Arc<AtomicU64>,
    snapshots: Arc<Snapshots>,
}

/// The store of snapshots, and the last entry of the snapshot that this process has saved there.
#[derive(Debug)]
struct Snapshots {
    store: Arc<dyn SnapshotStore>,
    saved: tokio::sync::Mutex<Option<LogId>>,
}

/// The state, and the last log entry that it contains.
#[derive(Clone, Debug, Default)]
pub struct Replica {
    /// The allocators' state.
    pub state: State,
    /// The last entry applied.
    pub last_applied: Option<LogId>,
    /// The members, according to the last applied entry.
    pub membership: StoredMembership,
    /// The term of the last entry with commands that this process has applied.
    pub last_commands: Option<u64>,
    /// The Unix milliseconds between the last entry before all members were down and the first one after it, as far as
    /// this process has applied them.
    pub outages: Vec<RangeInclusive<u64>>,
}

/// A copy of the state, to be saved as a snapshot.
#[derive(Debug)]
pub struct SnapshotBuilder {
    meta: SnapshotMeta,
    state: Vec<u8>,
    snapshots: Arc<Snapshots>,
}

impl StateMachine {
    /// The state from the stored snapshot, or an empty state if there is none.
    ///
    /// # Errors
    /// If the snapshot can't be read, or was written by a newer version.
    pub fn restore(snapshots: Arc<dyn SnapshotStore>) -> io::Result<Self> {
        let replica = match snapshots.load()? {
            Some((meta, state)) => Replica::restore(&meta, &state)?,
            None => Replica::default(),
        };
        let audit = Arc::new(AuditLog::resume(&replica.state));
        let machine = Self {
            replica: Arc::new(Mutex::new(replica)),
            audit,
            recent_entries: Arc::default(),
            generation: Arc::default(),
            snapshots: Arc::new(Snapshots { store: snapshots, saved: tokio::sync::Mutex::default() }),
        };
        machine.remember_last_entry();
        Ok(machine)
    }

    /// The last entries that this member has applied.
    pub(crate) fn recent_entries(&self) -> MutexGuard<'_, RecentEntries> {
        self.recent_entries.lock()
    }

    pub(crate) fn generation(&self) -> u64 {
        self.generation.load(Ordering::Acquire)
    }

    fn remember_last_entry(&self) {
        self.read(|replica| {
            self.generation.store(replica.state.generation(), Ordering::Release);
            if let Some(id) = replica.last_applied {
                self.recent_entries().note(id, &replica.state);
            }
        });
    }

    /// The audit of the entries that this member has applied.
    pub const fn audit(&self) -> &Arc<AuditLog> {
        &self.audit
    }

    /// Checks that a snapshot can be restored.
    ///
    /// # Errors
    /// If it can't be read, or was written by a newer version.
    pub fn check(snapshot: &Snapshot) -> io::Result<()> {
        Replica::restore(&snapshot.meta, &snapshot.snapshot).map(drop)
    }

    /// Reads the state of this member, which may be behind the leader's.
    pub fn read<T>(&self, read: impl FnOnce(&Replica) -> T) -> T {
        read(&self.replica.lock())
    }
}

impl Snapshots {
    /// Saves a snapshot, unless a newer one was saved.
    ///
    /// openraft builds snapshots in a task of its own. Meanwhile, the member can install a newer snapshot from the
    /// leader, and delete the log up to it. If the older snapshot then replaced it, the entries between the two would
    /// be missing, and the member couldn't start again.
    async fn save(&self, meta: &SnapshotMeta, state: Vec<u8>) -> io::Result<()> {
        let mut saved = self.saved.lock().await;
        if meta.last_log_id >= *saved {
            self.store.save(meta, state).await?;
            *saved = meta.last_log_id;
        }
        Ok(())
    }
}

impl Replica {
    fn restore(meta: &SnapshotMeta, state: &[u8]) -> io::Result<Self> {
        let state = State::decode(state).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
        Ok(Self { state, last_applied: meta.last_log_id, membership: meta.last_membership.clone(), ..Self::default() })
    }

    fn apply(&mut self, entry: Entry, audit: &AuditLog) -> Applied {
        let Entry { log_id, payload } = entry;
        let applied = match payload {
            EntryPayload::Blank => Vec::new(),
            EntryPayload::Normal(Proposal(commands)) => {
                if let [first] = &commands[..]
                    && follows_outage(&first.command)
                {
                    self.outages.push(self.state.clock_ms()..=first.at_ms);
                }
                let replies: Vec<_> = commands.iter().map(|stamped| self.state.apply(stamped)).collect();
                audit.observe(log_id.index, &commands, &replies);
                self.last_commands = Some(log_id.leader_id.term);
                replies
            }
            EntryPayload::Membership(membership) => {
                self.membership = StoredMembership::new(Some(log_id), membership);
                Vec::new()
            }
        };
        self.last_applied = Some(log_id);
        applied
    }
}

/// Whether this is the command with which a leader skips IDs after all members were down.
const fn follows_outage(command: &Command) -> bool {
    matches!(
        command,
        Command::SkipAhead { .. } | Command::Recover(Loss::Copy) | Command::RecoverFrom { loss: Loss::Copy, .. }
    )
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotData = Vec<u8>;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        Ok(self.read(|replica| (replica.last_applied, replica.membership.clone())))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + OptionalSend,
    {
        while let Some((entry, responder)) = entries.try_next().await? {
            let applied = self.replica.lock().apply(entry, &self.audit);
            // This comes before the reply, so that the position that a node gets with its block includes that block's
            // entry. With an earlier position, the node couldn't reveal that the entry was lost.
            self.remember_last_entry();
            if let Some(responder) = responder {
                responder.send(applied);
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        let (meta, state) = self.read(|replica| {
            let last_membership = replica.membership.clone();
            (SnapshotMeta { last_log_id: replica.last_applied, last_membership }, replica.state.encode())
        });
        SnapshotBuilder { meta, state, snapshots: Arc::clone(&self.snapshots) }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, state: Vec<u8>) -> io::Result<()> {
        // Decoded before it replaces the stored snapshot, so that an unreadable one is never stored.
        let replica = Replica::restore(meta, &state)?;
        let bytes = state.len();
        self.snapshots.save(meta, state).await?;
        tracing::info!(index = meta.last_log_id.map(|id| id.index), bytes, "installed a snapshot from the leader");
        self.audit.skip_to(&replica.state);
        *self.replica.lock() = replica;
        self.remember_last_entry();
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        Ok(self.snapshots.store.load()?.map(|(meta, snapshot)| Snapshot { meta, snapshot }))
    }
}

impl RaftSnapshotBuilder<TypeConfig> for SnapshotBuilder {
    type SnapshotData = Vec<u8>;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        let snapshot = Snapshot { meta: self.meta.clone(), snapshot: self.state.clone() };
        self.snapshots.save(&self.meta, self.state.clone()).await?;
        Ok(snapshot)
    }
}
