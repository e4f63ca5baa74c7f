//! Finds out whether most allocators refuse a new node. A rollout of such nodes must stop while the old ones still run.

use bytes::Bytes;
use futures_util::stream::{FuturesUnordered, StreamExt as _};

use super::RemoteAllocator;
use crate::channel::{CallError, Channel};
use crate::ports::error_chain::Chain;
use crate::rpc::{RefusalKind, path};
use crate::transport::mismatch::Mismatch;

impl RemoteAllocator {
    /// Checks whether most allocators refuse this node, for
    /// [`Availability::admission`](crate::ports::coordination::Availability::admission). Allocators that are down don't
    /// count as refusing, but those whose TLS settings don't fit this node's do.
    pub async fn check_admission(&self) {
        if self.admission.lock().is_ok() {
            return;
        }
        let channels = self.endpoints.lock().by_preference();
        let majority = channels.len() / 2 + 1;
        let mut answers: FuturesUnordered<_> = channels.iter().map(|channel| self.refusal_of(channel)).collect();
        let mut refusals = Vec::new();
        while refusals.len() < majority && refusals.len() + answers.len() >= majority {
            refusals.extend(answers.next().await.flatten());
        }
        *self.admission.lock() = refusals.into_iter().nth(majority - 1).map_or(Ok(()), Err);
    }

    async fn refusal_of(&self, channel: &Channel) -> Option<String> {
        channel.prepare().await;
        let error = channel.call(path::LEADER, self.headers(), Bytes::new(), self.status_patience()).await.err()?;
        match error.refusal() {
            Some(RefusalKind::Secret | RefusalKind::Cluster) => Some(Chain(&error).to_string()),
            _ => match self.tls_mismatch(&error).await? {
                Mismatch::Settings(reason) => Some(reason),
                Mismatch::Dates(_) => None,
            },
        }
    }

    /// Says what doesn't fit, if the TLS settings of this process keep it from an allocator.
    pub async fn find_tls_mismatch(&self) -> Option<String> {
        let channels = self.endpoints.lock().by_preference();
        let mut found: FuturesUnordered<_> = channels.iter().map(Channel::tls_mismatch).collect();
        while let Some(mismatch) = found.next().await {
            if let Some(mismatch) = mismatch {
                return Some(mismatch.to_string());
            }
        }
        None
    }

    /// If a call has failed because of TLS on either side, says what doesn't fit.
    pub(super) async fn tls_mismatch(&self, error: &CallError) -> Option<Mismatch> {
        let channel = self.endpoints.lock().channel(error.ended_by()?);
        channel.tls_mismatch().await
    }
}
