//! Creates and updates namespaces, takes counters from them, and raises their floors (next free counters).

use serde::{Deserialize, Serialize};

use super::{NamespaceStatus, State};
use crate::IdRange;
use crate::allocator::{NamespaceName, NamespaceSpec, NamespaceTotals, Refusal, Reply, Shape};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Namespace {
    pub(super) spec: NamespaceSpec,
    /// The changeable settings that the namespace was created with. They are needed to recognise a late retry of its
    /// creation.
    pub(super) created_with: Settings,
    /// All counters below this one are granted or skipped permanently.
    pub(super) floor: u64,
    pub(super) totals: NamespaceTotals,
}

/// The settings that can be changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Settings {
    quota: Option<u64>,
    max_block: u64,
}

/// How nodes get the counters of a namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Order {
    Blocks,
    Ordered,
    /// IDs rise in the order of the requests, and restarts and restores skip none.
    Compact,
}

impl Order {
    pub(super) const fn of(ordered: bool) -> Self {
        if ordered { Self::Ordered } else { Self::Blocks }
    }
}

impl State {
    pub(super) fn create_namespace(
        &mut self,
        name: &NamespaceName,
        spec: NamespaceSpec,
        order: Order,
        shape: Option<&Shape>,
    ) -> Result<Reply, Refusal> {
        let ordered = order != Order::Blocks;
        let compact = order == Order::Compact;
        self.check_no_import()?;
        if let Some(namespace) = self.namespaces.get(name) {
            if shape != self.shape(name) || compact != self.is_compact(name) {
                return Err(Refusal::OtherShape(name.clone()));
            }
            if ordered != self.is_ordered(name) {
                return Err(if ordered { Refusal::NotOrdered(name.clone()) } else { Refusal::Ordered(name.clone()) });
            }
            // A deployment script may repeat the creation after an operator has changed the namespace. So the original
            // settings match as well as the current ones. The limit is compared separately, because another command
            // changes it.
            let now = namespace.spec;
            let first = self.first_spec(name, namespace);
            let has_limit = spec.limit == now.limit || spec.limit == first.limit;
            if has_limit && [now, first].iter().any(|known| spec == NamespaceSpec { limit: spec.limit, ..*known }) {
                return Ok(Reply::Namespace { spec: now, created: false });
            }
            return Err(Refusal::NamespaceDiffers { name: name.clone(), spec: now });
        }
        if !spec.is_servable() {
            return Err(Refusal::BadSpec);
        }
        // A periodic or scrambled namespace must not match a pattern such as `tickets.*`: if a restore lost the
        // namespace, the pattern would recreate it as a plain counter.
        if shape.is_some()
            && let Some((prefix, _)) = self.covering(name)
        {
            return Err(Refusal::ShapeInPattern(prefix.clone()));
        }
        self.check_room(name)?;
        let mut namespace = Namespace::new(spec);
        // A new namespace skips the IDs that earlier restores may have lost, but `links` doesn't: the database tracks
        // which link keys were issued, and nodes refuse a `links` that has skipped without the database knowing.
        if !name.is_links() && !compact && shape.and_then(Shape::periodic).is_none() {
            namespace.catch_up(self.restores);
        }
        Ok(self.add_namespace(name, namespace, order))
    }

    /// Adds a namespace that doesn't exist yet. If it matches a pattern such as `tickets.*`, it starts at the pattern's
    /// counter, and is paused if the pattern is.
    pub(super) fn add_namespace(&mut self, name: &NamespaceName, mut namespace: Namespace, order: Order) -> Reply {
        let prefix = self.covering(name).map(|(prefix, _)| prefix.clone());
        if let Some(pattern) = prefix.and_then(|prefix| self.patterns.get_mut(&prefix)) {
            pattern.namespaces += 1;
            if pattern.pass_on(&mut namespace) {
                self.recovery.paused.insert(name.clone());
            }
        }
        let spec = namespace.spec;
        self.namespaces.insert(name.clone(), namespace);
        if order != Order::Blocks {
            self.ordered.insert(name.clone());
        }
        if order == Order::Compact {
            self.compact.namespaces.insert(name.clone());
        }
        Reply::Namespace { spec, created: true }
    }

    /// The settings that the namespace was created with.
    pub(super) fn first_spec(&self, name: &NamespaceName, namespace: &Namespace) -> NamespaceSpec {
        let limit = self.recovery.first_limits.get(name).copied().unwrap_or(namespace.spec.limit);
        NamespaceSpec { limit, ..namespace.created_with.apply(namespace.spec) }
    }

    /// Extends a namespace's range of IDs up to `limit`. Existing counters still map to the same IDs.
    pub(super) fn raise_limit(&mut self, name: &NamespaceName, limit: u64) -> Result<Reply, Refusal> {
        self.check_plain(name)?;
        let spec = &mut self.namespaces.get_mut(name).ok_or_else(|| Refusal::UnknownNamespace(name.clone()))?.spec;
        if limit > spec.limit {
            self.recovery.first_limits.entry(name.clone()).or_insert(spec.limit);
            spec.limit = limit;
        }
        Ok(Reply::Namespace { spec: *spec, created: false })
    }

    /// Ends a namespace's range of IDs below `limit`. The floor stays inside the range, so no ID that a node or a
    /// client holds is above the new end.
    pub(super) fn lower_limit(&mut self, name: &NamespaceName, limit: u64) -> Result<Reply, Refusal> {
        self.check_plain(name)?;
        let Namespace { spec, floor, .. } =
            self.namespaces.get_mut(name).ok_or_else(|| Refusal::UnknownNamespace(name.clone()))?;
        if limit < spec.limit {
            let lowest_max = spec.lowest_max(*floor);
            if limit <= lowest_max {
                return Err(Refusal::LimitTooLow { lowest_max });
            }
            self.recovery.first_limits.entry(name.clone()).or_insert(spec.limit);
            spec.limit = limit;
        }
        Ok(Reply::Namespace { spec: *spec, created: false })
    }

    /// Changes the quota and the block size. Existing grants stay valid, even if they exceed the new quota or block
    /// size.
    pub(super) fn update_namespace(
        &mut self,
        name: &NamespaceName,
        quota: Option<u64>,
        max_block: u64,
    ) -> Result<Reply, Refusal> {
        let namespace = self.namespaces.get_mut(name).ok_or_else(|| Refusal::UnknownNamespace(name.clone()))?;
        let spec = Settings { quota, max_block }.apply(namespace.spec);
        if !spec.is_servable() {
            return Err(Refusal::BadSpec);
        }
        namespace.spec = spec;
        Ok(Reply::Namespace { spec, created: false })
    }

    /// Takes all `count` counters or none. They are issued at once, so the block size doesn't limit them.
    pub(super) fn take_exactly(&mut self, name: &NamespaceName, count: u64) -> Result<Reply, Refusal> {
        self.check_not_retired(name)?;
        self.check_not_paused(name)?;
        let namespace = self.namespaces.get_mut(name).ok_or_else(|| Refusal::UnknownNamespace(name.clone()))?;
        namespace.take_exactly(name, count).map(Reply::Taken)
    }

    /// Raises a namespace's floor, its next free counter. Skipped IDs were never granted, so the totals don't change.
    pub(super) fn raise_floor(&mut self, name: &NamespaceName, floor: u64) -> Result<Reply, Refusal> {
        let namespace = self.namespaces.get_mut(name).ok_or_else(|| Refusal::UnknownNamespace(name.clone()))?;
        namespace.raise_floor(floor)?;
        Ok(Reply::Floor(namespace.floor))
    }
}

impl Namespace {
    pub(super) fn new(spec: NamespaceSpec) -> Self {
        let created_with = Settings { quota: spec.quota, max_block: spec.max_block };
        Self { spec, created_with, floor: spec.start, totals: NamespaceTotals::default() }
    }

    pub(super) const fn status<'a>(&self, name: &'a NamespaceName) -> NamespaceStatus<'a> {
        NamespaceStatus { name, spec: self.spec, floor: self.floor, totals: self.totals }
    }

    /// Checks the invariants of decoded data. The error names the broken invariant.
    pub(super) fn check(&self) -> Result<(), &'static str> {
        let Self { spec, created_with, floor, totals } = *self;
        if !spec.is_servable() || !created_with.apply(spec).is_servable() {
            return Err("a namespace's settings are invalid");
        }
        if floor < spec.start || floor > spec.counter_limit() {
            return Err("a namespace's floor is outside its range");
        }
        let sum = [totals.live, totals.used, totals.returned, totals.lost].into_iter().try_fold(0, u64::checked_add);
        if sum != Some(totals.granted) || totals.granted > floor - spec.start {
            return Err("a namespace's totals do not add up");
        }
        Ok(())
    }

    pub(super) fn raise_floor(&mut self, floor: u64) -> Result<(), Refusal> {
        if floor > self.spec.counter_limit() {
            return Err(Refusal::FloorPastLimit { floor });
        }
        self.floor = self.floor.max(floor);
        Ok(())
    }

    /// Takes the next `count` counters, which count as used at once.
    pub(super) fn take_exactly(&mut self, name: &NamespaceName, count: u64) -> Result<IdRange, Refusal> {
        if count > self.spec.counter_limit().saturating_sub(self.floor) {
            return Err(Refusal::Exhausted(name.clone()));
        }
        if let Some(quota) = self.spec.quota
            && count > quota.saturating_sub(self.totals.granted)
        {
            return Err(Refusal::QuotaReached { namespace: name.clone(), quota });
        }
        let range = IdRange::new(self.floor, self.floor + count).map_err(|_| Refusal::NoIdsRequested)?;
        self.floor = range.end();
        self.totals.granted += count;
        self.totals.used += count;
        Ok(range)
    }

    /// Takes the next counters and marks them as granted: at most `want`, and at most one block.
    ///
    /// This is the step that keeps IDs unique. The range begins at the floor, and the floor moves to its end before any
    /// other command is applied. All members apply the same commands in the same order, so the next range begins above
    /// this one, whichever member is the leader by then.
    pub(super) fn take_range(&mut self, name: &NamespaceName, want: u64) -> Result<IdRange, Refusal> {
        let left = self.spec.counter_limit().saturating_sub(self.floor);
        if left == 0 {
            return Err(Refusal::Exhausted(name.clone()));
        }
        let quota = self.spec.quota.unwrap_or(u64::MAX);
        let left_in_quota = quota.saturating_sub(self.totals.granted);
        let size = want.min(self.spec.max_block).min(left).min(left_in_quota);
        // The other three bounds are at least 1, so an empty range means that the quota is used up.
        let range = IdRange::new(self.floor, self.floor + size)
            .map_err(|_| Refusal::QuotaReached { namespace: name.clone(), quota })?;
        self.floor = range.end();
        self.totals.granted += size;
        self.totals.live += size;
        Ok(range)
    }
}

impl Settings {
    const fn apply(self, spec: NamespaceSpec) -> NamespaceSpec {
        NamespaceSpec { quota: self.quota, max_block: self.max_block, ..spec }
    }
}
