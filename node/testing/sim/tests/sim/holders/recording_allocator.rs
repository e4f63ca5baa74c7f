//! The allocators as one process of a holder calls them. It also records which worker IDs this process leases.

use std::sync::Arc;

use async_trait::async_trait;
use stint_idgen::allocator::{Command, IdOrigin, NamespaceName, Reply};
use stint_model::ports::coordination::{
    Allocator, AuditStream, ClusterStatus, CoordinationError, MemberChange, MemberError,
};

use crate::history::{Event, History};

/// Forwards all calls to the allocators.
#[derive(Debug)]
pub(super) struct RecordingAllocator {
    pub(super) allocator: Arc<dyn Allocator>,
    pub(super) process: u64,
    pub(super) history: History,
}

#[async_trait]
impl Allocator for RecordingAllocator {
    fn cluster_id(&self) -> Option<Arc<str>> {
        self.allocator.cluster_id()
    }

    async fn submit(&self, command: Command) -> Result<Reply, CoordinationError> {
        let reply = self.allocator.submit(command).await?;
        if let Reply::WorkerLeased(lease) | Reply::WorkerRenewed(lease) = &reply {
            self.history.record(&Event::Leased { process: Some(self.process), lease: *lease });
        }
        Ok(reply)
    }

    async fn status(&self) -> Result<ClusterStatus, CoordinationError> {
        self.allocator.status().await
    }

    async fn find_origin(&self, namespace: &NamespaceName, id: u64) -> Result<Option<IdOrigin>, CoordinationError> {
        self.allocator.find_origin(namespace, id).await
    }

    async fn audit(&self, after: Option<u64>, follow: bool) -> Result<AuditStream, CoordinationError> {
        self.allocator.audit(after, follow).await
    }

    async fn change_members(&self, change: MemberChange) -> Result<(), MemberError> {
        self.allocator.change_members(change).await
    }
}
