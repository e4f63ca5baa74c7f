//! Decides whether an empty node may found a cluster.
//!
//! **Invariant: a majority never forgets its data because a data directory was lost.** An empty node founds a cluster
//! only if it was told to, and all its peers are empty as well and were told to found the same cluster. It also joins a
//! cluster that a peer has already founded, if the founders include this node with the incarnation of this data
//! directory. A directory that is empty because its volume was lost has another incarnation, so it is refused. The
//! tests below and `node/sim` check this.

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

/// Checks one peer's answer. The error is the decision that follows from it.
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
        let founders = hello.founders.clone().filter(|founders| {
            founders.keys().eq(peers.keys())
                && founders.get(&me.node_id).is_some_and(|mine| mine.incarnation == me.incarnation)
        });
        return Err(match founders.map(Cluster::founded_by).filter(|cluster| *cluster.id == **cluster_id) {
            Some(cluster) => Decision::Found(cluster),
            None => Decision::Refuse(format!(
                "node {node_id} at {address} already belongs to cluster {cluster_id}, which doesn't know this empty data \
                 directory: if its volume was lost, run `stint cluster remove {}`, start this node with a --node-id that \
                 was never used and without --bootstrap, and run `stint cluster add NODE_ID=HOST:PORT`",
                me.node_id
            )),
        });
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
