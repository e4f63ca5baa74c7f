//! Records of grants: all live ones, and the latest of those that ended.
//!
//! A grant can be found by its number, or by any counter in its range. Within a namespace, later grants have higher
//! numbers and higher ranges. The only grant that can contain a counter is therefore the last one that starts at or
//! below it.

mod check;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{MAX_ENDED_GRANTS, MAX_ENDED_PER_NAMESPACE};
use crate::IdRange;
use crate::allocator::{GrantFate, GrantId, HolderId, NamespaceName};

/// The records of all namespaces, with indexes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Records {
    /// The number of grants that ever ended. Ended grants are numbered with it.
    ended: u64,
    namespaces: BTreeMap<NamespaceName, NamespaceRecords>,
    /// The namespace of each live grant.
    #[serde(skip)]
    live: BTreeMap<GrantId, NamespaceName>,
    /// The namespace of each remembered grant that ended, the oldest first.
    #[serde(skip)]
    order: BTreeMap<u64, NamespaceName>,
}

/// The records of one namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct NamespaceRecords {
    live: BTreeMap<GrantId, RecordedGrant>,
    /// The returned and lost grants, in the order in which they ended.
    ended: BTreeMap<u64, EndedGrant>,
    /// Live and ended grants, by their first counter.
    #[serde(skip)]
    by_start: BTreeMap<u64, Place>,
}

/// The details of a grant. Its number and namespace are the keys under which it is stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RecordedGrant {
    pub(super) range: IdRange,
    pub(super) holder: HolderId,
    /// The time of the grant, in Unix milliseconds. It is 0 if unknown, which happens only for grants from snapshots of
    /// version 1.
    pub(super) granted_at_ms: u64,
}

/// A grant that was returned or lost.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct EndedGrant {
    id: GrantId,
    grant: RecordedGrant,
    /// One past the last used counter. `None` if the grant was lost.
    used_to: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Place {
    Live(GrantId),
    Ended(u64),
}

impl Records {
    pub(super) fn live_len(&self) -> usize {
        self.live.len()
    }

    pub(super) fn ended_len(&self) -> usize {
        self.order.len()
    }

    pub(super) fn oldest_live(&self) -> Option<GrantId> {
        self.live.first_key_value().map(|(&id, _)| id)
    }

    /// The live grants, each with its holder and its number of IDs.
    pub(super) fn held(&self) -> impl Iterator<Item = (HolderId, GrantId, u64)> {
        self.namespaces
            .values()
            .flat_map(|records| &records.live)
            .map(|(&id, grant)| (grant.holder, id, grant.range.len()))
    }

    pub(super) fn of_namespace(&self, name: &NamespaceName) -> Option<&NamespaceRecords> {
        self.namespaces.get(name)
    }

    /// The live grant with this number.
    pub(super) fn find_live(&self, id: GrantId) -> Option<&RecordedGrant> {
        self.namespaces.get(self.live.get(&id)?)?.live.get(&id)
    }

    /// Records a new grant.
    pub(super) fn add(&mut self, name: &NamespaceName, id: GrantId, grant: RecordedGrant) {
        let records = self.namespaces.entry(name.clone()).or_default();
        records.by_start.insert(grant.range.start(), Place::Live(id));
        records.live.insert(id, grant);
        self.live.insert(id, name.clone());
    }

    /// Ends a live grant: returned, with `used_to`, or lost. Evicts the oldest ended grant if the namespace's limit or
    /// the total limit is exceeded.
    pub(super) fn end(&mut self, id: GrantId, used_to: Option<u64>) -> Option<(NamespaceName, RecordedGrant)> {
        let name = self.live.remove(&id)?;
        let records = self.namespaces.get_mut(&name)?;
        let grant = records.live.remove(&id)?;
        self.ended += 1;
        records.by_start.insert(grant.range.start(), Place::Ended(self.ended));
        records.ended.insert(self.ended, EndedGrant { id, grant: grant.clone(), used_to });
        self.order.insert(self.ended, name.clone());
        if records.ended.len() > MAX_ENDED_PER_NAMESPACE {
            records.ended.first_key_value().map(|(&number, _)| number).inspect(|&number| self.forget(number));
        }
        if self.order.len() > MAX_ENDED_GRANTS {
            self.order.first_key_value().map(|(&number, _)| number).inspect(|&number| self.forget(number));
        }
        Some((name, grant))
    }

    fn forget(&mut self, number: u64) {
        let records = self.order.remove(&number).and_then(|name| self.namespaces.get_mut(&name));
        if let Some(records) = records
            && let Some(gone) = records.ended.remove(&number)
        {
            records.by_start.remove(&gone.grant.range.start());
        }
    }

    /// Caps all stored timestamps at `now_ms`, after the state's clock was set back.
    pub(super) fn reset_time(&mut self, now_ms: u64) {
        for NamespaceRecords { live, ended, .. } in self.namespaces.values_mut() {
            for grant in live.values_mut().chain(ended.values_mut().map(|ended| &mut ended.grant)) {
                grant.granted_at_ms = grant.granted_at_ms.min(now_ms);
            }
        }
    }

    /// Rebuilds the indexes, which snapshots don't contain. Returns `None` if two records have the same number or the
    /// same start.
    pub(super) fn index(&mut self) -> Option<()> {
        self.live.clear();
        self.order.clear();
        for (name, records) in &mut self.namespaces {
            records.by_start.clear();
            for (&id, grant) in &records.live {
                let is_new = self.live.insert(id, name.clone()).is_none()
                    && records.by_start.insert(grant.range.start(), Place::Live(id)).is_none();
                if !is_new {
                    return None;
                }
            }
            for (&number, ended) in &records.ended {
                let is_new = self.order.insert(number, name.clone()).is_none()
                    && records.by_start.insert(ended.grant.range.start(), Place::Ended(number)).is_none();
                if !is_new {
                    return None;
                }
            }
        }
        Some(())
    }
}

impl NamespaceRecords {
    /// The remembered grant that contains a counter.
    pub(super) fn find(&self, counter: u64) -> Option<(GrantId, &RecordedGrant, GrantFate)> {
        let (_, &place) = self.by_start.range(..=counter).next_back()?;
        let found = self.at(place)?;
        if found.1.range.contains(counter) { Some(found) } else { None }
    }

    /// The remembered grants, the latest first.
    pub(super) fn latest(&self) -> impl Iterator<Item = (GrantId, &RecordedGrant, GrantFate)> {
        self.by_start.values().rev().filter_map(|&place| self.at(place))
    }

    /// The live grants, the latest first.
    pub(super) fn latest_live(&self) -> impl Iterator<Item = (GrantId, &RecordedGrant, GrantFate)> {
        self.live.iter().rev().map(|(&id, grant)| (id, grant, GrantFate::Live))
    }

    /// The time of the first remembered grant above a counter. Everything below was granted or skipped by then.
    pub(super) fn granted_above_at_ms(&self, counter: u64) -> Option<u64> {
        let (_, &place) = self.by_start.range(counter..).next()?;
        self.at(place).map(|(_, grant, _)| grant.granted_at_ms).filter(|&at_ms| at_ms > 0)
    }

    fn at(&self, place: Place) -> Option<(GrantId, &RecordedGrant, GrantFate)> {
        match place {
            Place::Live(id) => self.live.get(&id).map(|grant| (id, grant, GrantFate::Live)),
            Place::Ended(number) => self.ended.get(&number).map(|ended| {
                let fate = ended.used_to.map_or(GrantFate::Lost, |used_to| GrantFate::Returned { used_to });
                (ended.id, &ended.grant, fate)
            }),
        }
    }
}

#[cfg(test)]
mod tests;
