//! Keeps a command out of the log if it would undo a change of a setting that its sender hasn't seen.
//!
//! **Invariant: a command with a [`Precondition`] is appended only if the setting has the value that it names, and was
//! not written since the command was sent.** The value alone wouldn't do: after a quota was set and removed, a late
//! copy of the first command would set it again.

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

/// The settings that one leader has written.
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
        let Some(current) = Setting::written_by(command).and_then(|new| new.value_in(state)) else { return Ok(()) };
        if let Some(Precondition { value, seen }) = precondition {
            // An entry of this term comes after all writes of earlier leaders.
            let seen = seen.filter(|seen| seen.term == last.term).map(|seen| seen.index);
            if *value != current || seen <= self.written_after.get(current.name()).copied() {
                return Err(current);
            }
        }
        self.written_after.insert(current.name().clone(), last.index);
        Ok(())
    }
}
