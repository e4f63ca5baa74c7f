//! Lets queries see the entries that a member has stored but not applied, after its leader has fallen silent.
//!
//! If the leader dies right after a commit, a follower learns of that commit only from the next leader, and never if the
//! majority is lost. The dead leader may have confirmed the entry, so an export would lack a grant whose IDs are in use.
//! The follower therefore applies the rest of its log to a copy of its state, and answers queries from that.
//!
//! The copy can also include an entry that was never committed. Most queries may show such an entry, because its caller
//! was told that the outcome is unknown, and no command lowers a floor. `Group::namespace_report` and
//! [`State::export_with_uncommitted`] explain what they must leave out. The leader never uses the copy for a command.

use std::fmt::{self, Debug};
use std::io;

use async_trait::async_trait;
use openraft::{EntryPayload, LogIdOptionExt as _, RaftLogReader};
use parking_lot::Mutex;
use stint_idgen::allocator::{Stamped, State};

use super::Group;
use crate::state_machine::Replica;
use crate::types::{Entry, LogId, Proposal, TypeConfig};

/// The end of this member's log, and the copy of the state that includes it.
#[derive(Debug)]
pub(super) struct Unapplied {
    log: Box<dyn LogTail>,
    /// All queries share one copy, because copying a large state for each of them could delay the election.
    copy: Mutex<Option<StateCopy>>,
}

#[derive(Debug)]
struct StateCopy {
    /// The last entry that the member had applied. Once it applies another one, it has a leader, and the copy is dropped.
    applied: Option<LogId>,
    /// The last entry in `state`.
    last: LogId,
    state: State,
}

/// Reads the end of this member's log. Unlike openraft's reader, it can be stored without knowing the log's type.
#[async_trait]
trait LogTail: Send + Sync {
    /// The stored entries from this index on.
    async fn entries_from(&self, index: u64) -> io::Result<Vec<Entry>>;
}

#[async_trait]
impl<R: RaftLogReader<TypeConfig>> LogTail for tokio::sync::Mutex<R> {
    async fn entries_from(&self, index: u64) -> io::Result<Vec<Entry>> {
        self.lock().await.try_get_log_entries(index..).await
    }
}

impl Debug for dyn LogTail {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("LogTail")
    }
}

impl Unapplied {
    pub(super) fn new(log: impl RaftLogReader<TypeConfig>) -> Self {
        Self { log: Box::new(tokio::sync::Mutex::new(log)), copy: Mutex::new(None) }
    }
}

impl Group {
    /// Makes [`Self::read_latest`] include the entries that this member has stored by now.
    pub(super) async fn include_unapplied(&self) -> io::Result<()> {
        let applied = self.state.read(|replica| replica.last_applied);
        let entries = self.unapplied.log.entries_from(applied.next_index()).await?;
        self.state.read(|replica| {
            let mut copy = self.unapplied.copy.lock();
            match entries.last() {
                Some(last) if copy.as_ref().is_some_and(|it| it.applied == applied && it.last == last.log_id) => {}
                Some(last) if replica.last_applied == applied => {
                    let mut state = replica.state.clone();
                    for stamped in entries.iter().flat_map(commands_of) {
                        state.apply(stamped);
                    }
                    *copy = Some(StateCopy { applied, last: last.log_id, state });
                }
                // A leader has committed or removed the entries in the meantime.
                _ => *copy = None,
            }
        });
        Ok(())
    }

    /// Calls `read` with what this member has applied, and with the latest state that it knows. That is the copy if there
    /// is one, and otherwise the applied state.
    pub(super) fn read_latest<T>(&self, read: impl FnOnce(&Replica, &State) -> T) -> T {
        self.state.read(|replica| {
            let mut copy = self.unapplied.copy.lock();
            copy.take_if(|copy| copy.applied != replica.last_applied);
            read(replica, copy.as_ref().map_or(&replica.state, |copy| &copy.state))
        })
    }
}

fn commands_of(entry: &Entry) -> &[Stamped] {
    match &entry.payload {
        EntryPayload::Normal(Proposal(commands)) => commands,
        EntryPayload::Blank | EntryPayload::Membership(_) => &[],
    }
}
