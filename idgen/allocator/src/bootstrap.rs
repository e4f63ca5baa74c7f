//! Decides whether an empty node may found a cluster.
//!
//! A node can't tell its first start from a start after its volume was lost, and `--bootstrap` often stays in its
//! command line. So it asks all its peers, and founds a cluster only if each of them is empty as well and was told to
//! found the same one. `stint cluster init` has the same conditions. The founders are identified by the *incarnations* of their data directories, which are random. A
//! directory that replaces a lost one has another incarnation, so it can't take a founder's place.
//!
//! **Invariant: a majority never forgets its data because a data directory was lost.**
//! `docs/contributing/adr/0004-group-identity.md` has the reasons.

use std::collections::BTreeMap;

use super::channel::CallError;
use super::disk::{Cluster, Identity};
use super::rpc::{Hello, RefusalKind};
use super::types::{Member, NodeId};
use crate::ports::error_chain::Chain;

/// What to do after the peers have answered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Decision {
    /// Ask again later. The text says what is missing.
    Wait(String),
    /// Become a founder of this cluster.
    Found(Cluster),
    /// Stop with an error that an operator must fix.
    Refuse(String),
}

/// Decides whether to found a cluster at `stint cluster init`, to which the peers that wait for it agree too.
pub(super) fn decide_at_init(
    me: &Identity,
    peers: &BTreeMap<NodeId, String>,
    mut answers: BTreeMap<NodeId, Result<Hello, CallError>>,
) -> Decision {
    for (node_id, hello) in answers.iter_mut().filter_map(|(node_id, answer)| Some((node_id, answer.as_mut().ok()?))) {
        hello.bootstrapping = hello.bootstrapping.take().or(hello.awaiting_init.take());
        if hello.bootstrapping.is_none() && hello.cluster_id.is_none() {
            return Decision::Refuse(format!(
                "node {node_id} at {} waits to be added to a group: it needs --peers with its own number, and no cluster.id",
                peers[node_id]
            ));
        }
    }
    decide(me, peers, &answers)
}

/// Decides from the answers of all peers except this node.
pub(super) fn decide(
    me: &Identity,
    peers: &BTreeMap<NodeId, String>,
    answers: &BTreeMap<NodeId, Result<Hello, CallError>>,
) -> Decision {
    let mut founders = BTreeMap::new();
    let mut missing = Vec::new();
    for (&node_id, address) in peers {
        if node_id == me.node_id {
            founders.insert(node_id, Member { address: address.clone(), incarnation: me.incarnation.clone() });
            continue;
        }
        match answers.get(&node_id) {
            Some(Ok(hello)) => match check_answer(me, peers, (node_id, address), hello) {
                Ok(()) => {
                    let incarnation = hello.incarnation.clone();
                    founders.insert(node_id, Member { address: address.clone(), incarnation });
                }
                Err(Decision::Wait(why)) => missing.push(why),
                Err(decision) => return decision,
            },
            Some(Err(error)) if error.refusal() == Some(RefusalKind::Secret) => {
                return Decision::Refuse(format!(
                    "node {node_id} at {address} has another cluster secret: give every node the same STINT_CLUSTER_SECRET"
                ));
            }
            Some(Err(error)) => missing.push(format!("node {node_id}: {}", Chain(error))),
            None => missing.push(format!("node {node_id} at {address} was not asked yet")),
        }
    }
    if missing.is_empty() { Decision::Found(Cluster::founded_by(founders)) } else { Decision::Wait(missing.join("; ")) }
}

/// Checks one peer's answer. `Ok` means that the peer is empty and wants to found the same cluster. Any other answer
/// leads to a decision of its own, which is returned as the error, even if it is [`Decision::Found`].
fn check_answer(
    me: &Identity,
    peers: &BTreeMap<NodeId, String>,
    (node_id, address): (NodeId, &str),
    hello: &Hello,
) -> Result<(), Decision> {
    if hello.node_id != node_id {
        return Err(Decision::Refuse(format!(
            "the node at {address} is node {}, not {node_id}: give every node its own --node-id, and all the same --peers",
            hello.node_id
        )));
    }
    if let Some(cluster_id) = &hello.cluster_id {
        // The founders don't decide at the same moment. The peer may have heard from all of them, including this node,
        // and founded the cluster while this node was still waiting for another answer. This node is then a founder
        // already, and only has to learn it. That is safe, because a directory takes no part in Raft before it has
        // stored its cluster, so this one has no vote or entry to forget. The incarnation tells this case from a volume
        // that was lost.
        if let Some(founders) = &hello.founders {
            let has_same_peers = founders.keys().eq(peers.keys());
            let is_founder = founders.get(&me.node_id).is_some_and(|mine| mine.incarnation == me.incarnation);
            let cluster = Cluster::founded_by(founders.clone());
            if has_same_peers && is_founder && *cluster.id == **cluster_id {
                return Err(Decision::Found(cluster));
            }
        }
        return Err(Decision::Refuse(format!(
            "node {node_id} at {address} already belongs to cluster {cluster_id}, which doesn't know this empty data \
             directory: if its volume was lost, run `stint cluster remove {}`, start this node with a --node-id that \
             was never used and without --bootstrap, and run `stint cluster add NODE_ID=HOST:PORT`",
            me.node_id
        )));
    }
    match &hello.bootstrapping {
        None => {
            Err(Decision::Wait(format!("node {node_id} at {address} is empty, but was started without --bootstrap")))
        }
        Some(theirs) if theirs != peers => Err(Decision::Refuse(format!(
            "node {node_id} at {address} was given other --peers ({}) than this node ({}): give all nodes the same",
            list(theirs),
            list(peers)
        ))),
        Some(_) => Ok(()),
    }
}

fn list(peers: &BTreeMap<NodeId, String>) -> String {
    peers.iter().map(|(node_id, address)| format!("{node_id}={address}")).collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests;
