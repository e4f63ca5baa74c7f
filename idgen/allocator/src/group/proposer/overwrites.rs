//! Keeps a command out of the log if it would undo a change of a setting that its sender hasn't seen.
//!
//! A command such as `UpdateNamespace` writes several values at once. If one node changes the quota while another
//! changes the block size, the second command would put the old quota back. So each node also sends the old value, and
//! the leader does a compare-and-set.
//!
//! Comparing values isn't enough (the ABA problem): after a quota was set and removed, a late copy of the first command
//! would set it again. So the node also names the last log entry that it has seen, and the leader remembers where in
//! the log it has last written each setting.
//!
//! **Invariant: a command with a [`Precondition`] is appended only if the setting has the value that it names, and was
//! not written since the command was sent.**

use std::collections::BTreeMap;

use stint_idgen::allocator::{Command, NamespaceName, Setting, State};

use crate::recent_entries::Position;

/// What the sender of a command knew of the setting that it overwrites.
#[derive(Debug)]
pub(in crate::group) struct Precondition {
    pub(in crate::group) value: Setting,
    /// The last entry of which the sender had heard.
    pub(in crate::group) seen: Option<Position>,
}

/// Where in the log this member, as the leader, has last written each setting.
#[derive(Debug, Default)]
pub(super) struct Overwrites {
    /// For each name, the index of the last entry before its latest write. A namespace, a pattern and a pool with the
    /// same name share it, which at worst costs a retry.
    written_after: BTreeMap<NamespaceName, u64>,
}

impl Overwrites {
    /// Checks the next command of a batch, and notes its write. `state` has all earlier batches, up to the entry
    /// `last`.
    ///
    /// # Errors
    /// The setting, if the precondition doesn't hold.
    pub(super) fn admit(
        &mut self,
        state: &State,
        last: Position,
        command: &Command,
        precondition: Option<&Precondition>,
    ) -> Result<(), Setting> {
        let Some(new) = Setting::written_by(command) else { return Ok(()) };
        // If the namespace, pattern or pool doesn't exist, the state machine refuses the command.
        let Some(current) = new.value_in(state) else { return Ok(()) };
        if let Some(Precondition { value, seen }) = precondition {
            let last_write = self.written_after.get(current.name());
            let has_seen_all_writes = match seen {
                // An entry of this term comes after all writes of earlier leaders, so only this leader's last write can
                // be news to the sender. If there is none, the sender has missed nothing. The write may still be in the
                // current batch, where comparing values can't find it.
                Some(seen) if seen.term == last.term => last_write.is_none_or(|after| seen.index > *after),
                // The sender has seen no entry of this term. It may have missed a write of another leader, of which
                // this member has no record. The refusal tells it the current position, so its retry can succeed.
                _ => false,
            };
            if *value != current || !has_seen_all_writes {
                return Err(current);
            }
        }
        // Commands without a precondition count as writes too. Older nodes send those.
        self.written_after.insert(current.name().clone(), last.index);
        Ok(())
    }
}
