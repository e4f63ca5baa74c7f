//! Keeps new kinds of commands out of the log until all members can read them.
//!
//! A member can't store an entry that it can't read, nor any later one. During an upgrade, one such command would stop
//! all grants, or leave the group without a spare member.

use stint_idgen::allocator::{Command, Refusal};

use super::Group;

/// The version of log entries that every member can read: that of Stint 0.1.21, the oldest that may run in a group.
const OLDEST_RUNNING: u8 = 12;

impl Group {
    /// The refusal of `command`, if a member may be unable to read it.
    pub(super) async fn unreadable_for_a_member(&self, command: &Command) -> Option<Refusal> {
        let version = command.entry_version();
        if version <= OLDEST_RUNNING {
            return None;
        }
        let mut answers = self.poller.ask().await.into_iter();
        let (older, _) = answers.find(|(_, hello)| !hello.as_ref().is_some_and(|hello| hello.reads(version)))?;
        Some(Refusal::MemberIsOlder(older))
    }
}
