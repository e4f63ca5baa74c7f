//! Answers the requests for ordered IDs that a node has sent together.

use bytes::Bytes;
use futures_util::future::try_join_all;
use stint_idgen::allocator::{Command, Reply};

use super::Group;
use crate::channel::CallError;
use crate::ports::coordination::CoordinationError;
use crate::recent_entries::Progress;
use crate::rpc::{Refusal, batch, path};

impl Group {
    /// While this member leads, lets it commit up to `largest` IDs of each ordered namespace in advance, and issue them
    /// from memory. A change of the leader or of the namespace then leaves a gap of at most that size. The default is 0.
    pub fn use_ordered_window(&self, largest: u64) {
        self.proposer.windows.lock().largest = largest;
    }

    /// Answers a [`batch`], or forwards it. Also returns the leader's progress. `None` if the leader is too old.
    pub(crate) async fn answer_batch(
        &self,
        seen: Option<Progress>,
        body: &[u8],
        may_forward: bool,
    ) -> Result<Option<(Bytes, Option<Progress>)>, Refusal> {
        if may_forward
            && let Some(asked) = self.ask_leader(path::TAKE, seen, body.to_vec(), self.proposer.submit_timeout).await
        {
            return match asked {
                Ok(answer) => Ok(Some((answer.body().clone(), Progress::of_headers(answer.headers())))),
                Err(CallError::NoSuchCall { .. }) => Ok(None),
                Err(error) => Err(CoordinationError::from(error).into()),
            };
        }
        let commands = batch::decode_commands(body).map_err(Refusal::unreadable)?;
        self.check_for_rollback(seen).await.map_err(CoordinationError::unavailable)?;
        let replies = self.propose_together(commands).await?;
        Ok(Some((batch::encode(&replies, Reply::encode), self.progress())))
    }

    async fn propose_together(&self, commands: Vec<Command>) -> Result<Vec<Reply>, CoordinationError> {
        self.check_takes_part().map_err(|refusal| CoordinationError::unavailable(refusal.message))?;
        if commands.iter().all(|command| self.is_known_to_all(command.entry_version())) {
            return Ok(self.proposer.propose_all(commands).await?);
        }
        // A restore has lost the kind of namespace that a command is for, so each needs its own check of versions.
        let replies = try_join_all(commands.into_iter().map(|command| self.propose(command))).await;
        replies.map_err(|error| CoordinationError::OutcomeUnknown { source: Box::new(error) })
    }
}
