//! Takes a command to the leader's proposer. A follower forwards the command to the leader, once. The leader first
//! checks the position that the node has sent for a rollback, then proposes the command, and returns its own progress
//! with the reply.

use bytes::Bytes;
use http::Response;
use stint_idgen::allocator::{Command, Loss, Reply};
use tokio::time::sleep;
use tokio_util::task::task_tracker::TaskTrackerToken;

use super::Group;
use super::leader::POLL_INTERVAL;
use super::proposer::Precondition;
use crate::codec::encode_record;
use crate::ports::coordination::CoordinationError;
use crate::recent_entries::Progress;
use crate::rpc::{Refusal, RefusalKind, Replacement, path};

/// The reply to a command, and the leader's progress.
pub(crate) type Outcome = Result<(Reply, Option<Progress>), CoordinationError>;

impl Group {
    /// Commits a command as the leader.
    pub(crate) async fn propose(&self, command: Command) -> Result<Reply, CoordinationError> {
        self.propose_if(None, command).await
    }

    async fn propose_if(
        &self,
        precondition: Option<Precondition>,
        command: Command,
    ) -> Result<Reply, CoordinationError> {
        if let Some(refusal) = self.unreadable_for_a_member(&command).await {
            return Ok(Reply::Refused(refusal));
        }
        self.check_takes_part().map_err(|refusal| CoordinationError::unavailable(refusal.message))?;
        let command = match command {
            Command::Restore => self.proposer.skip_for(Loss::Copy, None).await,
            Command::Repair => self.proposer.skip_for(Loss::Unknown, None).await,
            Command::Recover(loss) => self.proposer.skip_for(loss, None).await,
            Command::ResetTime => {
                self.poller.ask().await;
                let clocks_agree = self.poller.time().is_some_and(|time| time.is_agreed);
                if !clocks_agree {
                    return Err(CoordinationError::unavailable("the members' clocks differ: correct them first"));
                }
                command
            }
            command => command,
        };
        Ok(self.proposer.propose(precondition, command).await?)
    }

    /// Commits a command as the leader, and also returns the leader's progress. `seen` is the progress that the calling
    /// node knows. If a rollback has undone it, IDs are skipped first.
    pub(crate) async fn propose_after(&self, seen: Option<Progress>, command: Command) -> Outcome {
        // Any error here means "unavailable", never "outcome unknown": the node's own command wasn't proposed yet.
        self.check_for_rollback(seen).await.map_err(CoordinationError::unavailable)?;
        Ok((self.propose(command).await?, self.progress()))
    }

    /// Like [`Self::propose_after`], but forwards the command if another member leads.
    pub(crate) async fn submit_after(&self, seen: Option<Progress>, command: Command) -> Outcome {
        let asked = self.ask_leader(path::SUBMIT, seen, command.encode(), self.proposer.submit_timeout).await;
        let Some(answer) = asked.transpose()? else { return self.propose_after(seen, command).await };
        outcome_in(&answer)
    }

    /// Like [`Self::submit_after`], for [`Allocator::replace`](crate::ports::coordination::Allocator::replace).
    pub(crate) async fn replace_after(
        &self,
        seen: Option<Progress>,
        change: Replacement,
        may_forward: bool,
    ) -> Outcome {
        let within = self.proposer.submit_timeout;
        if may_forward && let Some(asked) = self.ask_leader(path::REPLACE, seen, encode_record(&change), within).await {
            return outcome_in(&asked?);
        }
        self.check_for_rollback(seen).await.map_err(CoordinationError::unavailable)?;
        let precondition = Precondition { value: change.old, seen: seen.map(|seen| seen.position) };
        Ok((self.propose_if(Some(precondition), change.new.into()).await?, self.progress()))
    }

    /// Admits a call with commands. [`Self::finish_commands`] waits until the token is dropped.
    pub(crate) fn open_call(&self) -> Result<TaskTrackerToken, Refusal> {
        // Take the token before the check. In the other order, `finish_commands` could close the tracker in between,
        // find no open call, and return while this one is admitted.
        let token = self.open_calls.token();
        if self.open_calls.is_closed() {
            return Err(Refusal::new(RefusalKind::Unavailable, "this member is stopping"));
        }
        Ok(token)
    }

    /// Refuses further commands from the network, and answers the open ones. Call this before the member's connections
    /// are closed: a command whose answer is cut off leaves a gap.
    pub async fn finish_commands(&self) {
        self.open_calls.close();
        self.open_calls.wait().await;
        // The connections' tasks still have to write the last answers.
        sleep(POLL_INTERVAL).await;
    }
}

fn outcome_in(answer: &Response<Bytes>) -> Outcome {
    let reply = Reply::decode(answer.body());
    let reply = reply.map_err(|error| CoordinationError::OutcomeUnknown { source: Box::new(error) })?;
    Ok((reply, Progress::of_headers(answer.headers())))
}
