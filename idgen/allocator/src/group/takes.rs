//! Answers the commands that a node has sent together.

use bytes::Bytes;
use stint_idgen::allocator::Reply;

use super::Group;
use crate::ports::coordination::CoordinationError;
use crate::recent_entries::Progress;
use crate::rpc::{Refusal, batch, path};

impl Group {
    /// While this member leads, lets it commit up to `largest` IDs of each ordered namespace in advance, and issue them
    /// from memory. A change of the leader or of the namespace then leaves a gap of at most that size. The default is 0.
    pub fn use_ordered_window(&self, largest: u64) {
        self.proposer.windows.lock().largest = largest;
    }

    /// Answers a [`batch`], or forwards it. Also returns the leader's progress.
    pub(crate) async fn answer_batch(
        &self,
        seen: Option<Progress>,
        body: &[u8],
        may_forward: bool,
    ) -> Result<(Bytes, Option<Progress>), Refusal> {
        if may_forward
            && let Some(asked) = self.ask_leader(path::TAKE, seen, body.to_vec(), self.proposer.submit_timeout).await
        {
            let answer = asked.map_err(CoordinationError::from)?;
            return Ok((answer.body().clone(), Progress::of_headers(answer.headers())));
        }
        let commands = batch::decode_commands(body).map_err(Refusal::unreadable)?;
        self.check_for_rollback(seen).await.map_err(CoordinationError::unavailable)?;
        self.check_takes_part().map_err(|refusal| CoordinationError::unavailable(refusal.message))?;
        let replies = self.proposer.propose_all(commands).await.map_err(CoordinationError::from)?;
        Ok((batch::encode(&replies, Reply::encode), self.progress()))
    }
}
