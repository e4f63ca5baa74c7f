//! Sends the commands of several namespaces in one call.

use stint_idgen::allocator::{Command, Reply};

use super::attempts::Retry;
use super::{RemoteAllocator, unreadable};
use crate::ports::coordination::{Allocator as _, CoordinationError};
use crate::rpc::{batch, path};

/// Splits commands into runs that can share a call. A call is repeated as a whole, so they need the same [`Retry`].
pub(super) fn split(commands: &[Command]) -> Vec<&[Command]> {
    let runs = commands.chunk_by(|a, b| batch::admits(a) && batch::admits(b) && Retry::of(a) == Retry::of(b));
    runs.flat_map(|run| run.chunks(batch::MAX_LEN)).collect()
}

impl RemoteAllocator {
    /// Sends one run from [`split`].
    pub(super) async fn submit_batch(&self, commands: &[Command]) -> Vec<Result<Reply, CoordinationError>> {
        if let [command] = commands {
            return vec![self.submit(command.clone()).await];
        }
        match self.replies_to(commands).await {
            Ok(replies) => replies.into_iter().map(Ok).collect(),
            Err(error) => error.repeated().take(commands.len()).map(Err).collect(),
        }
    }

    async fn replies_to(&self, commands: &[Command]) -> Result<Vec<Reply>, CoordinationError> {
        self.await_release().await?;
        let body = batch::encode(commands, Command::encode);
        let answer = self.ask_with(Retry::of(&commands[0]), path::TAKE, body, self.patience).await?;
        batch::decode_replies(&answer, commands.len()).map_err(unreadable)
    }
}
