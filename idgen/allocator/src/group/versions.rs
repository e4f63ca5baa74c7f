//! Keeps new kinds of commands out of the log until all members can read them.
//!
//! A member can't store an entry that it can't read, nor any later one. During an upgrade, one such command would stop
//! all grants, or leave the group without a spare member.

use stint_idgen::allocator::{Command, Refusal};

use super::Group;

/// The log format version that added pools of worker IDs. Members don't report support for older versions.
const POOLS: u8 = 6;

impl Group {
    /// Whether all members can read log entries of this version, as far as that is known without asking them.
    pub(super) fn is_known_to_all(&self, version: u8) -> bool {
        version < POOLS || version <= self.state.read(|replica| replica.state.used_entry_version())
    }

    /// The refusal of `command`, if a member may be unable to read it.
    pub(super) async fn unreadable_for_a_member(&self, command: &Command) -> Option<Refusal> {
        // A command that creates a namespace can be written to the log in an older form, so check that form.
        let older_form = command.creation().map(|(creation, _)| Command::from(creation));
        let version = older_form.as_ref().unwrap_or(command).entry_version();
        if self.is_known_to_all(version) {
            return None;
        }
        let mut answers = self.poller.ask().await.into_iter();
        let (older, _) = answers.find(|(_, hello)| !hello.as_ref().is_some_and(|hello| hello.reads(version)))?;
        Some(if version == POOLS { Refusal::MemberLacksPools(older) } else { Refusal::MemberIsOlder(older) })
    }
}
