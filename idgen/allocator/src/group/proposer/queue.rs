//! The commands that wait for the next log entry. Those of one call stay together, so they have one outcome.

use std::collections::VecDeque;

use stint_idgen::allocator::{Command, Reply};
use tokio::sync::oneshot;

use super::failure::Failure;
use super::overwrites::Precondition;
use crate::rpc::MAX_REQUEST;
use crate::types::MAX_COMMANDS;

/// The most bytes of commands in an entry. This is the size of the largest call, so the size limits of messages also
/// hold for entries with many commands.
pub(super) const MAX_BYTES: usize = MAX_REQUEST;

/// The result of a call: a reply to each of its commands.
pub(super) type Answer = Result<Vec<Reply>, Failure>;

#[derive(Debug, Default)]
pub(super) struct Queue {
    pub(super) waiting: VecDeque<Waiting>,
    /// Whether an entry is in progress. Then waiting commands go into the next entry.
    pub(super) in_progress: bool,
    /// The last ticket issued. A ticket identifies a queued call, so that it can be withdrawn.
    pub(super) ticket: u64,
}

#[derive(Debug)]
pub(super) struct Waiting {
    pub(super) ticket: u64,
    pub(super) commands: Vec<Command>,
    /// Only a call with a single command can have one.
    pub(super) precondition: Option<Precondition>,
    pub(super) bytes: usize,
    pub(super) answer: oneshot::Sender<Answer>,
}

impl Queue {
    /// Takes the calls of the next entry out of the queue. If there are none, the task that commits them ends.
    pub(super) fn take(&mut self) -> Option<Vec<Waiting>> {
        self.in_progress = !self.waiting.is_empty();
        if !self.in_progress {
            return None;
        }
        let (mut bytes, mut commands) = (0, 0);
        let fits = |waiting: &&Waiting| {
            bytes += waiting.bytes;
            commands += waiting.commands.len();
            bytes <= MAX_BYTES && commands <= MAX_COMMANDS
        };
        // Every single call fits, because larger ones are refused on arrival.
        let count = self.waiting.iter().take_while(fits).count().max(1);
        Some(self.waiting.drain(..count).collect())
    }

    /// Removes a call. Returns `false` if its commands were already proposed.
    pub(super) fn withdraw(&mut self, ticket: u64) -> bool {
        let place = self.waiting.iter().position(|waiting| waiting.ticket == ticket);
        place.is_some_and(|place| self.waiting.remove(place).is_some())
    }
}
