//! Exports a member's state, including the entries that the member has stored but not applied.
//!
//! If the other members die right after a commit, this member never learns of that commit, although the leader has
//! confirmed it. So an export applies the rest of the log to a copy of the state. That can also include an entry that
//! was never committed, which is allowed: its caller was told that the outcome is unknown, and no command lowers a floor.
//!
//! Two things are not taken from those entries, because this member may be a leader that was cut off, and may have
//! stored them while its successor was already granting IDs:
//!
//! - Their time. An import skips the IDs that may have been granted since the export's time, so with a later time it
//!   would skip too little.
//! - New scrambled namespaces. The caller may have created the namespace again at the successor, with another key, and
//!   IDs from two keys can be equal. An operator notices a missing namespace, but not a wrong key.

use std::fmt::{self, Debug};
use std::io;

use async_trait::async_trait;
use openraft::{EntryPayload, RaftLogReader};
use stint_idgen::allocator::{Command, Creation, Export, Refusal, Stamped, State};
use tokio::sync::Mutex;

use super::Group;
use crate::ports::coordination::{CoordinationError, GroupExport};
use crate::state_machine::Replica;
use crate::types::{Entry, Proposal, TypeConfig};

/// Reads the end of this member's log. Unlike openraft's reader, it can be stored without knowing the log's type.
#[async_trait]
pub(super) trait LogTail: Send + Sync {
    /// The stored entries from this index on.
    async fn entries_from(&self, index: u64) -> io::Result<Vec<Entry>>;
}

#[async_trait]
impl<R: RaftLogReader<TypeConfig>> LogTail for Mutex<R> {
    async fn entries_from(&self, index: u64) -> io::Result<Vec<Entry>> {
        self.lock().await.try_get_log_entries(index..).await
    }
}

impl Debug for dyn LogTail {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("LogTail")
    }
}

impl Group {
    /// The export of all that this member has stored.
    pub(super) async fn export_stored(&self) -> Result<GroupExport, CoordinationError> {
        let Replica { state, last_applied, membership, .. } = self.state.read(Replica::clone);
        let next = last_applied.map_or(0, |id| id.index + 1);
        let entries = self.log_tail.entries_from(next).await.map_err(CoordinationError::unavailable)?;
        if entries.first().is_some_and(|first| first.log_id.index != next) {
            return Err(CoordinationError::unavailable("a snapshot has just replaced the entries of this member"));
        }
        let unapplied = entries.iter().flat_map(commands_of);
        let export = export_with(state, unapplied, self.now_ms()).map_err(CoordinationError::unavailable)?;
        if export.time_ms() == 0 {
            return Err(CoordinationError::unavailable("this member has no data yet"));
        }
        let members = membership.nodes().map(|(_, member)| member.address.clone()).collect();
        Ok(GroupExport::new(self.cluster.id.to_string(), members, export))
    }
}

fn commands_of(entry: &Entry) -> &[Stamped] {
    match &entry.payload {
        EntryPayload::Normal(Proposal(commands)) => commands,
        EntryPayload::Blank | EntryPayload::Membership(_) => &[],
    }
}

/// Exports `state` as it would be after the `unapplied` commands, but without their time and their scramble keys.
fn export_with<'a>(
    mut state: State,
    unapplied: impl IntoIterator<Item = &'a Stamped>,
    now_ms: u64,
) -> Result<Export, Refusal> {
    let time_ms = state.clock_ms().min(now_ms);
    for stamped in unapplied {
        if !has_scramble_key(&stamped.command) {
            state.apply(stamped);
        }
    }
    state.export(time_ms)
}

/// Whether the command creates a scrambled namespace.
const fn has_scramble_key(command: &Command) -> bool {
    matches!(
        command,
        Command::CreateShapedNamespace { key: Some(_), .. }
            | Command::Create { creation: Creation::Shaped { key: Some(_), .. }, .. }
    )
}

#[cfg(test)]
mod tests {
    use stint_idgen::allocator::Shape;
    use stint_idgen::scramble::ScrambleKey;

    use super::*;
    use crate::testing::{create_links, grant, orders};

    #[test]
    fn unapplied_commands_add_their_grants_but_neither_their_time_nor_their_keys() {
        let applied_ms = 1_800_000_000_000;
        let mut state = State::default();
        state.apply(&Stamped { at_ms: applied_ms, command: create_links() });
        let key = Some(ScrambleKey::from_bytes([7; 16]));
        let shape = Shape::Scrambled { digits: 12 };
        let scrambled = Creation::Shaped { name: orders(), shape, key, quota: None, max_block: 100 };

        for never_existed in [false, true] {
            let commands = [scrambled.clone().request(never_existed), grant(1, 1)];
            let unapplied = commands.map(|command| Stamped { at_ms: applied_ms + 500, command });
            let export = export_with(state.clone(), &unapplied, applied_ms + 9_000).unwrap();
            assert_eq!(export.time_ms(), applied_ms);
            let export = serde_json::to_value(export).unwrap();
            assert_eq!(export["namespaces"][0]["floor"], 11, "{export}");
            assert!(export.get("more").is_none(), "{export}");
        }
    }
}
