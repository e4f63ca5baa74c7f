//! Sends the commands of several namespaces in one call, or one by one to older members.

use std::time::Duration;

use futures_util::future::join_all;
use stint_idgen::allocator::{Command, Reply};
use tokio::time::Instant;

use super::attempts::Retry;
use super::error::{NoAnswer, RemoteError};
use super::{RemoteAllocator, unreadable};
use crate::channel::CallError;
use crate::ports::coordination::{Allocator as _, CoordinationError};
use crate::rpc::{batch, path};

/// How long commands are sent one by one after an older member was found. It may have been upgraded by then.
const ONE_BY_ONE_FOR: Duration = Duration::from_secs(10);

/// Splits commands into runs that can share a call. A call is repeated as a whole, so they need the same [`Retry`].
pub(super) fn split(commands: &[Command]) -> Vec<&[Command]> {
    let runs = commands.chunk_by(|a, b| batch::admits(a) && batch::admits(b) && Retry::of(a) == Retry::of(b));
    runs.flat_map(|run| run.chunks(batch::MAX_LEN)).collect()
}

impl RemoteAllocator {
    /// Sends one run from [`split`].
    pub(super) async fn submit_batch(&self, commands: &[Command]) -> Vec<Result<Reply, CoordinationError>> {
        let is_held = self.released.get().is_some_and(|released| !released.is_cancelled());
        if commands.len() == 1 || is_held || self.batch_refused.lock().is_some_and(|at| at.elapsed() < ONE_BY_ONE_FOR) {
            return self.submit_each(commands, false).await;
        }
        let body = batch::encode(commands, Command::encode);
        let replies = match self.ask_with(Retry::of(&commands[0]), path::TAKE, body, self.patience).await {
            Ok(answer) => batch::decode_replies(&answer, commands.len()).map_err(unreadable),
            Err(NoAnswer { error: RemoteError::Call(CallError::NoSuchCall { .. }), may_have_worked }) => {
                *self.batch_refused.lock() = Some(Instant::now());
                return self.submit_each(commands, may_have_worked).await;
            }
            Err(no_answer) => Err(no_answer.into()),
        };
        match replies {
            Ok(replies) => replies.into_iter().map(Ok).collect(),
            Err(error) => error.repeated().take(commands.len()).map(Err).collect(),
        }
    }

    /// `may_have_worked` says whether an earlier attempt may have had an effect.
    async fn submit_each(&self, commands: &[Command], may_have_worked: bool) -> Vec<Result<Reply, CoordinationError>> {
        let answers = join_all(commands.iter().map(|command| self.submit(command.clone()))).await;
        let doubted = |error| match error {
            CoordinationError::Unavailable { source } if may_have_worked => {
                CoordinationError::OutcomeUnknown { source }
            }
            error => error,
        };
        answers.into_iter().map(|answer| answer.map_err(doubted)).collect()
    }
}
