//! Keeps commands for pools out of the log until all members can read them.
//!
//! A member can't store an entry that it can't read, nor any later one. During an upgrade, one such command would stop
//! all grants, or leave the group without a spare member.

use std::time::Duration;

use futures_util::future::join_all;
use openraft::async_runtime::WatchReceiver;
use stint_idgen::allocator::{Command, Refusal};
use tokio::time::timeout;

use super::Group;

/// How long a member may take to say its version. Nodes wait for 500 ms before they ask another member.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(300);

impl Group {
    /// The refusal of `command`, if a member may be unable to read it.
    pub(super) async fn unreadable_for_a_member(&self, command: &Command) -> Option<Refusal> {
        if !self.state.read(|replica| replica.state.is_first_for_pools(command)) {
            return None;
        }
        let membership = self.raft.metrics().borrow_watched().membership_config.clone();
        let others = membership.nodes().filter(|(node_id, _)| **node_id != self.identity.node_id);
        let others: Vec<_> = others.map(|(&node_id, member)| (node_id, member.address.clone())).collect();
        let asked = others.into_iter().map(|(node_id, address)| async move {
            let hello = timeout(ANSWER_TIMEOUT, self.peers.hello(&address)).await;
            (!matches!(hello, Ok(Ok(hello)) if hello.has_pools)).then_some(node_id)
        });
        join_all(asked).await.into_iter().flatten().next().map(Refusal::MemberLacksPools)
    }
}
