//! Retired namespaces, which grant nothing until an operator reinstates them.
//!
//! Retiring changes nothing else. The namespace keeps its name and its floor, and recoveries move or pause it like any
//! other: a backup in which it is retired says nothing about whether it was reinstated and used afterwards.

use super::{RevokedFloors, State};
use crate::allocator::{NamespaceName, Refusal, Reply};

impl State {
    /// Whether an operator has retired the namespace.
    pub fn is_retired(&self, name: &NamespaceName) -> bool {
        self.retired.contains(name)
    }

    /// [`Self::revoked_floors`], with a floor above all counters for each retired namespace.
    pub fn floors_for_nodes(&self) -> RevokedFloors {
        let mut revoked = self.notices.revoked.clone();
        revoked.floors.extend(self.retired.iter().map(|name| (name.clone(), u64::MAX)));
        revoked
    }

    pub(super) fn check_not_retired(&self, name: &NamespaceName) -> Result<(), Refusal> {
        if self.is_retired(name) { Err(Refusal::Retired(name.clone())) } else { Ok(()) }
    }

    pub(super) fn set_retired(&mut self, name: &NamespaceName, retired: bool) -> Result<Reply, Refusal> {
        let spec = self.namespaces.get(name).ok_or_else(|| Refusal::UnknownNamespace(name.clone()))?.spec;
        if !retired {
            self.retired.remove(name);
        } else if self.retired.insert(name.clone()) {
            // This count makes the nodes fetch the floors.
            self.notices.revoked.changes = self.notices.revoked.changes.saturating_add(1);
        }
        Ok(Reply::Namespace { spec, created: false })
    }
}
