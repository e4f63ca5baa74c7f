//! Changes the members of the group, and its leader. A change that was interrupted can be repeated, and then continues.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use openraft::ChangeMembers;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{ClientWriteError, RaftError};
use stint_idgen::allocator::{Command, Reply};
use tokio::time::{Instant, sleep, timeout};

use super::super::channel::CallError;
use super::super::rpc::{CHANGE_TIMEOUT, Hello, Incarnation};
use super::super::types::{Member, NodeId, TypeConfig};
use super::Group;
use super::leader::POLL_INTERVAL;
use super::quorum::refused;
use crate::disk::STALLED_AFTER;
use crate::elections::WRITES_PER_ELECTION;
use crate::ports::coordination::{Allocator, CoordinationError, MemberChange, MemberError};
use crate::ports::error_chain::Chain;

/// How long a transfer of leadership may take before it counts as failed.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(3);

/// The error for a change that did not finish in time and may still be in progress.
#[derive(Debug, thiserror::Error)]
#[error("the change is not finished after {} s: check `stint cluster status`", CHANGE_TIMEOUT.as_secs())]
struct TimedOut;

impl Group {
    /// Changes the members or the leader. Fails unless this member leads.
    pub(crate) async fn change_here(&self, change: MemberChange) -> Result<(), MemberError> {
        if self.leading().is_none() {
            return Err(self.no_leader());
        }
        let changed = timeout(CHANGE_TIMEOUT, async {
            match change {
                MemberChange::Add { node_id, address } => self.add(node_id, address).await,
                MemberChange::Remove { node_id } => self.remove(node_id).await,
                MemberChange::Transfer { to } => self.transfer(to).await,
            }
        });
        changed.await.unwrap_or_else(|_| Err(CoordinationError::OutcomeUnknown { source: Box::new(TimedOut) }.into()))
    }

    /// If this member leads, transfers leadership to another member, if there is one. Called before this member stops.
    pub async fn step_down(&self) {
        if self.leading().is_some()
            && self.voters().len() > 1
            && let Err(error) = self.transfer(None).await
        {
            tracing::warn!(error = %Chain(&error), "leadership was not transferred; the others will elect a leader");
        }
    }

    /// Whether the sender may be a member: its node ID is either unknown, or registered with the same data directory.
    pub(crate) fn may_be_member(&self, sender: &Incarnation) -> bool {
        self.state.read(|replica| {
            let known = replica.membership.membership().get_node(&sender.node_id);
            known.is_none_or(|member| member.incarnation == sender.incarnation)
        })
    }

    async fn add(&self, node_id: NodeId, address: String) -> Result<(), MemberError> {
        let unreachable = |error: CallError| refused(Chain(&error).to_string());
        let hello = self.peers.hello(&address).await.map_err(unreachable)?;
        self.check_newcomer(node_id, &address, &hello)?;
        self.check_not_moved(node_id, &address)?;
        self.check_majority(&self.future_voters()).await?;
        self.admit_all().await?;
        self.admit(node_id, &hello.incarnation).await?;
        let member = Member { address: address.clone(), incarnation: hello.incarnation };
        self.peers.invite(node_id, &member, &self.cluster.id).await.map_err(unreachable)?;
        self.raft.add_learner(node_id, member, true).await.map_err(change_error)?;
        let unchanged = self.unchanged();
        let mut voters = self.future_voters();
        voters.insert(node_id);
        self.check_majority(&voters).await?;
        let change = ChangeMembers::AddVoterIds(BTreeSet::from([node_id]));
        self.raft.change_membership_if(change, true, [unchanged]).await.map_err(change_error)?;
        tracing::info!(node_id, address, "a member was added");
        Ok(())
    }

    fn check_newcomer(&self, node_id: NodeId, address: &str, hello: &Hello) -> Result<(), MemberError> {
        if hello.node_id != node_id {
            return Err(refused(format!("the node at {address} is node {}, not node {node_id}", hello.node_id)));
        }
        if hello.bootstrapping.is_some() {
            return Err(refused(format!("node {node_id} is founding a cluster: start it without --bootstrap")));
        }
        self.check_number(node_id)?;
        let known = self.member(node_id);
        if let Some(known) = known.filter(|known| known.incarnation != hello.incarnation) {
            return Err(refused(format!(
                "node {node_id} is a member already, at {}, with another data directory: remove it first, and give the \
                 new one a number that was never used",
                known.address
            )));
        }
        match &hello.cluster_id {
            Some(other) if **other != *self.cluster.id => {
                Err(refused(format!("the node at {address} belongs to cluster {other}")))
            }
            // The node may have joined in an earlier attempt that was interrupted.
            _ => Ok(()),
        }
    }

    /// Refuses a number below all earlier ones. The key of the witness tokens is the incarnation of the member with the
    /// lowest number, so such a member would change the key, and no token from before would reveal a rollback.
    fn check_number(&self, node_id: NodeId) -> Result<(), MemberError> {
        let used: BTreeSet<NodeId> = self.state.read(|replica| {
            let recorded = replica.state.members().map(|(number, _)| number);
            let current = replica.membership.nodes().map(|(&number, _)| number);
            recorded.chain(current).collect()
        });
        match used.first().zip(used.last()) {
            Some((&lowest, &highest)) if node_id < lowest => Err(refused(format!(
                "the number {node_id} is lower than that of every earlier member: start the node with an empty data \
                 directory and a higher number, such as {}",
                highest.saturating_add(1)
            ))),
            _ => Ok(()),
        }
    }

    /// Refuses a member that runs at a new address. The group would keep calling the old one.
    fn check_not_moved(&self, node_id: NodeId, address: &str) -> Result<(), MemberError> {
        let Some(known) = self.member(node_id).filter(|known| known.address != address) else { return Ok(()) };
        Err(refused(format!(
            "node {node_id} is a member already, and its address can't change: keep it reachable at {}, or run \
             `stint cluster remove {node_id}` and add the machine with an empty data directory and a new number",
            known.address
        )))
    }

    async fn remove(&self, node_id: NodeId) -> Result<(), MemberError> {
        if self.member(node_id).is_none() {
            // An earlier attempt may have removed the member.
            let was_member = self.state.read(|replica| replica.state.members().any(|(known, _)| known == node_id));
            return if was_member { Ok(()) } else { Err(refused(format!("there is no member {node_id}"))) };
        }
        let unchanged = self.unchanged();
        let mut remaining = self.future_voters();
        remaining.remove(&node_id);
        if remaining.is_empty() {
            return Err(refused(format!("node {node_id} is the only voter: add another member first")));
        }
        self.check_majority(&remaining).await?;
        self.admit_all().await?;
        if node_id == self.identity.node_id {
            // The next leader removes this member.
            self.transfer(None).await?;
            return self.change_members(MemberChange::Remove { node_id }).await;
        }
        let which = BTreeSet::from([node_id]);
        let change = if self.voters().contains(&node_id) {
            ChangeMembers::RemoveVoters(which)
        } else {
            ChangeMembers::RemoveNodes(which)
        };
        self.raft.change_membership_if(change, false, [unchanged]).await.map_err(change_error)?;
        tracing::info!(node_id, "a member was removed");
        Ok(())
    }

    async fn transfer(&self, to: Option<NodeId>) -> Result<(), MemberError> {
        if to == Some(self.identity.node_id) {
            return Ok(());
        }
        let to = self.check_transfer(to).await?;
        tracing::info!(to, "handing over the leadership, as requested or before a stop");
        self.transfer_to(to).await
    }

    /// Checks that `to`, or else any voter, can take over the leadership, and returns that voter.
    pub(super) async fn check_transfer(&self, to: Option<NodeId>) -> Result<NodeId, MemberError> {
        // The new leader needs the votes of a majority.
        self.check_majority(&self.future_voters()).await?;
        self.successor(to).await
    }

    /// Hands over to a voter that has passed [`Self::check_transfer`], and waits until it leads.
    pub(super) async fn transfer_to(&self, to: NodeId) -> Result<(), MemberError> {
        let own = self.identity.node_id;
        self.raft.trigger().transfer_leader(to).await.map_err(|_| self.no_leader())?;
        let began = Instant::now();
        let within = self.scaled(TRANSFER_TIMEOUT) + self.write_time().min(STALLED_AFTER) * WRITES_PER_ELECTION;
        while began.elapsed() < within {
            let leader = self.raft.metrics().borrow_watched().current_leader;
            match leader {
                Some(leader) if leader == to => return Ok(()),
                Some(leader) if leader != own => {
                    return Err(refused(format!("node {leader} leads now instead of node {to}")));
                }
                _ => sleep(POLL_INTERVAL).await,
            }
        }
        Err(refused(format!("node {to} did not take over within {} s", within.as_secs())))
    }

    /// Records permanently which data directory has each node ID, so that no node ID is reused.
    async fn admit_all(&self) -> Result<(), MemberError> {
        let members: BTreeMap<NodeId, String> = self.state.read(|replica| {
            replica.membership.nodes().map(|(&node_id, member)| (node_id, member.incarnation.clone())).collect()
        });
        for (node_id, incarnation) in members {
            self.admit(node_id, &incarnation).await?;
        }
        Ok(())
    }

    async fn admit(&self, node_id: NodeId, incarnation: &str) -> Result<(), MemberError> {
        let number = u128::from_str_radix(incarnation, 16)
            .map_err(|_| refused(format!("the identity of node {node_id} is invalid: {incarnation:?}")))?;
        match self.propose(Command::AdmitMember { node_id, incarnation: number }).await? {
            Reply::Refused(refusal) => Err(refused(refusal.to_string())),
            _ => Ok(()),
        }
    }

    pub(super) fn member(&self, node_id: NodeId) -> Option<Member> {
        self.raft.metrics().borrow_watched().membership_config.membership().get_node(&node_id).cloned()
    }

    /// The address at which the other members call this one. `None` while it isn't a member.
    pub fn own_address(&self) -> Option<String> {
        self.member(self.identity().node_id).map(|member| member.address)
    }
}

fn change_error(error: RaftError<TypeConfig, ClientWriteError<TypeConfig>>) -> MemberError {
    match error {
        RaftError::APIError(ClientWriteError::ChangeMembershipError(error)) => refused(error.to_string()),
        RaftError::APIError(ClientWriteError::PreconditionFailed(_)) => {
            refused("the members were changed at the same time: check `stint cluster status`, then try again")
        }
        // The outcome is unknown even if this member no longer leads: a change takes two log entries, and the first may
        // be committed.
        error => CoordinationError::OutcomeUnknown { source: Box::new(error) }.into(),
    }
}
