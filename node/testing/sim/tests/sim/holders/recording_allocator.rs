//! The allocators as one process of a holder calls them. It also records which worker IDs this process leases.

use std::sync::Arc;

use async_trait::async_trait;
use stint_idgen::allocator::{Command, IdOrigin, NamespaceName, Reply, RevokedFloors, Setting};
use stint_model::ports::coordination::{
    Allocator, AuditStream, ClusterStatus, CoordinationError, MemberChange, MemberError, NamespaceReport, Witnesses,
};
use tokio_util::sync::DropGuard;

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

    fn known_timeline(&self) -> u64 {
        self.allocator.known_timeline()
    }

    fn recoveries(&self) -> u64 {
        self.allocator.recoveries()
    }

    fn witnesses(self: Arc<Self>) -> Arc<dyn Witnesses> {
        Arc::clone(&self.allocator).witnesses()
    }

    fn hold_commands(&self) -> Option<DropGuard> {
        self.allocator.hold_commands()
    }

    fn revocations(&self) -> u64 {
        self.allocator.revocations()
    }

    async fn revoked_floors(&self) -> Result<RevokedFloors, CoordinationError> {
        self.allocator.revoked_floors().await
    }

    async fn replace(&self, old: Setting, new: Setting) -> Result<Reply, CoordinationError> {
        self.allocator.replace(old, new).await
    }

    async fn current_namespace(&self, name: &NamespaceName) -> Result<Option<NamespaceReport>, CoordinationError> {
        self.allocator.current_namespace(name).await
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
