//! Keeps the list of allocators that a client calls, and the order in which it tries them. The list has the configured
//! addresses, and the other voters that the group has named. So a client keeps working after the members that it was
//! configured for have been replaced.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::channel::Channel;
use crate::transport::{Connections, Dial};

/// The connections to the allocators, and which one is asked first.
#[derive(Debug)]
pub(super) struct Endpoints {
    /// The connections: first to the configured addresses, then to the voters that the group has reported.
    channels: Vec<Channel>,
    /// How many of the channels are to configured addresses.
    configured: usize,
    /// The index of the channel that is tried first.
    preferred: usize,
    /// The addresses whose last call failed slowly, for example with a timeout. They are tried last.
    avoided: BTreeSet<String>,
    dialer: Arc<dyn Dial>,
    connections: Connections,
}

impl Endpoints {
    pub(super) fn new(addresses: &[String], dialer: Arc<dyn Dial>, connections: Connections) -> Self {
        let mut endpoints = Self {
            channels: Vec::new(),
            configured: addresses.len(),
            preferred: 0,
            avoided: BTreeSet::new(),
            dialer,
            connections,
        };
        endpoints.channels = addresses.iter().map(|address| endpoints.channel(address)).collect();
        endpoints
    }

    /// The connection to any address.
    pub(super) fn channel(&self, address: &str) -> Channel {
        let new = || Channel::new(address, Arc::clone(&self.dialer), self.connections.clone());
        self.find(address).map_or_else(new, |at| self.channels[at].clone())
    }

    /// The connections in the order in which to try them: the preferred allocator, the configured allocators, then the
    /// other voters. Avoided addresses come last.
    pub(super) fn by_preference(&self) -> Vec<Channel> {
        let mut channels = self.channels.clone();
        if self.preferred < self.configured {
            channels[..self.configured].rotate_left(self.preferred);
        } else if let Some(first) = channels.get_mut(..=self.preferred) {
            first.rotate_right(1);
        }
        channels.sort_by_key(|channel| self.avoided.contains(channel.address()));
        channels
    }

    pub(super) fn set_avoided(&mut self, address: &str, is_avoided: bool) {
        if is_avoided {
            self.avoided.insert(address.to_owned());
        } else {
            self.avoided.remove(address);
        }
    }

    pub(super) fn avoided(&self) -> Vec<Channel> {
        self.channels.iter().filter(|channel| self.avoided.contains(channel.address())).cloned().collect()
    }

    /// The connection to the allocator that is asked first. It exists once any call was answered.
    pub(super) fn preferred(&self) -> Channel {
        self.channels[self.preferred].clone()
    }

    /// Prefers the leader if its address is configured and not avoided, otherwise the member that has answered. The
    /// members may know each other by names that this client can't reach.
    pub(super) fn prefer(&mut self, answering: &str, leader: Option<&str>) {
        let leader = leader.filter(|leader| !self.avoided.contains(*leader));
        let leader = leader.and_then(|leader| self.find(leader)).filter(|at| *at < self.configured);
        self.preferred = leader.or_else(|| self.find(answering)).unwrap_or(0);
    }

    /// Prefers another member, which may be able to reach the leader.
    pub(super) fn prefer_next(&mut self) {
        self.preferred = (self.preferred + 1) % self.channels.len();
    }

    /// Replaces the addresses that were learned from the group with `voters`. Configured addresses stay.
    pub(super) fn learn<'a>(&mut self, voters: impl Iterator<Item = &'a str>) {
        let others = voters.filter(|address| self.find(address).is_none_or(|at| at >= self.configured));
        let others: Vec<_> = others.map(|address| self.channel(address)).collect();
        self.channels.splice(self.configured.., others);
        self.preferred = 0;
    }

    fn find(&self, address: &str) -> Option<usize> {
        self.channels.iter().position(|channel| channel.address() == address)
    }
}
