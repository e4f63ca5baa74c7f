//! Checks the configuration for `stint allocator`: errors and warnings.

use super::Role;
use super::cluster::ClusterConfig;
use super::error::ConfigError;
use super::load::Loaded;

/// The warning for a missing `cluster.secret`, if the allocators are only reachable from this machine.
pub(super) const NO_SECRET: &str =
    "is not set: any program on this machine can use the allocators; set STINT_CLUSTER_SECRET";

impl Loaded {
    /// Applies `cluster.serve_ids`: sets `ids.only`, and defaults `cluster.allocators` to this allocator's own group.
    pub(super) fn serving_ids(mut self) -> Self {
        let cluster = &mut self.config.cluster;
        if cluster.allocators.is_empty() {
            cluster.allocators = cluster.own_group();
        }
        self.config.ids.only = true;
        self
    }

    /// Checks that a member can run with this configuration. With `bootstrap`, also checks that it can found the group.
    ///
    /// # Errors
    /// Every problem, in one line each, with the setting and its source.
    pub fn check_allocator(&self, bootstrap: bool) -> Result<(), ConfigError> {
        let cluster = &self.config.cluster;
        let mut problems = Vec::new();
        if bootstrap && cluster.peers.is_empty() {
            let example = "--peers 1=allocator-1:7101,2=allocator-2:7101,3=allocator-3:7101";
            problems.push(self.problem(
                "cluster.peers",
                format_args!("is missing: --bootstrap needs a list of all first members, such as {example}"),
            ));
        }
        problems.extend(self.peer_problems(bootstrap));
        problems.extend(self.shared_ports(Role::Allocator));
        let lacks_secret = cluster.secret.is_none() && !is_on_one_machine(cluster);
        if lacks_secret {
            problems.push(self.problem(
                "cluster.secret",
                "is missing: other machines can reach this allocator; set the same STINT_CLUSTER_SECRET on all \
                 allocators and nodes",
            ));
        }
        if cluster.serve_ids
            && let Err(of_node) = self.check_serve()
        {
            let is_new = |line: &&String| !(lacks_secret && line.starts_with("`cluster.secret`"));
            problems.extend(of_node.problems().iter().filter(is_new).cloned());
        }
        ConfigError::check(problems)
    }

    pub(super) fn allocator_warnings(&self) -> Vec<String> {
        let cluster = &self.config.cluster;
        let mut warnings = Vec::new();
        let voters = cluster.peers.len();
        if voters > 0 && voters.is_multiple_of(2) {
            warnings.push(self.problem(
                "cluster.peers",
                format_args!(
                    "use an odd number of voters: {voters} survive no more failures than {} would",
                    voters - 1
                ),
            ));
        }
        if let Some(own) = cluster.own_peer()
            && cluster.listen.is_loopback()
            && !own.address.is_loopback()
        {
            warnings.push(self.problem(
                "cluster.listen",
                format_args!(
                    "only this machine can connect to {}, but `cluster.peers` names {}",
                    cluster.listen, own.address
                ),
            ));
        }
        if cluster.serve_ids {
            // `serve_warnings` already warns of a missing `cluster.secret`.
            warnings.extend(self.serve_warnings());
        } else if cluster.secret.is_none() {
            warnings.push(self.problem("cluster.secret", NO_SECRET));
        }
        warnings
    }

    fn peer_problems(&self, bootstrap: bool) -> Vec<String> {
        let cluster = &self.config.cluster;
        let mut problems = Vec::new();
        for (index, peer) in cluster.peers.iter().enumerate() {
            if peer.address.is_unspecified() {
                let message = format!(
                    "other nodes can't connect to {}: use the host name or IP address of node {}",
                    peer.address, peer.node_id
                );
                problems.push(self.problem("cluster.peers", message));
            }
            if let Some(earlier) = cluster.peers[..index].iter().find(|earlier| earlier.address == peer.address) {
                let message =
                    format!("nodes {} and {} have the same address, {}", earlier.node_id, peer.node_id, peer.address);
                problems.push(self.problem("cluster.peers", message));
            }
        }
        // Without a bootstrap flag, a node that isn't among the peers waits to be added.
        if bootstrap && !cluster.peers.is_empty() && cluster.own_peer().is_none() {
            let known: Vec<_> = cluster.peers.iter().map(|peer| peer.node_id.to_string()).collect();
            let message = format!(
                "must contain this node, {} (`cluster.node_id`, --node-id), but contains only {}",
                cluster.node_id,
                known.join(", ")
            );
            problems.push(self.problem("cluster.peers", message));
        }
        problems
    }
}

/// Whether all members are on this machine.
fn is_on_one_machine(cluster: &ClusterConfig) -> bool {
    cluster.listen.is_loopback() && cluster.peers.iter().all(|peer| peer.address.is_loopback())
}
