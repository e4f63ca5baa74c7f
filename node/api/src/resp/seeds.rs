//! The seeds of a connection that haven't taken effect.
//!
//! A pipeline or a transaction sends `INCR` without waiting for the answer to `SET … NX`. If the seed has failed, that
//! `INCR` would begin at 1, and no retry could seed the namespace any more. So an increment first repeats its
//! namespace's failed seed, and fails with it.

use std::collections::HashMap;

use stint_idgen::allocator::{NamespaceName, Refusal};
use stint_model::access::identity::Identity;
use stint_model::ids::ports::id_source::IdError;
use stint_service::ids::issue::{IssueError, IssueIds};

/// For how many namespaces a connection remembers a seed. They take about 100 kB.
pub(super) const MAX_PENDING: usize = 1_000;

#[derive(Default)]
pub(super) struct PendingSeeds(HashMap<NamespaceName, u64>);

impl PendingSeeds {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Remembers the namespace's highest seed. Returns false if there is no room.
    pub(super) fn add(&mut self, namespace: NamespaceName, seed: u64) -> bool {
        self.0.entry(namespace).and_modify(|highest| *highest = seed.max(*highest)).or_insert(seed);
        self.0.len() <= MAX_PENDING
    }

    /// Applies the namespace's seed, if it has one. The seed is forgotten if this succeeds, or if the sender can't
    /// increment the key anyway.
    pub(super) async fn apply(
        &mut self,
        ids: &IssueIds,
        sender: &Identity,
        namespace: &NamespaceName,
    ) -> Result<(), IssueError> {
        let Some(&seed) = self.0.get(namespace) else { return Ok(()) };
        let outcome = ids.seed(sender, namespace, seed).await;
        if let Ok(())
        | Err(IssueError::Foreign(_) | IssueError::Source(IdError::Refused(Refusal::UnknownNamespace(_)))) = outcome
        {
            self.0.remove(namespace);
        }
        outcome
    }
}
