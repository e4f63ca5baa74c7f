//! What the auditor remembers of each namespace, and the checks of grants against it.

use std::collections::BTreeMap;

use super::intervals::Intervals;
use crate::IdRange;
use crate::allocator::{Grant, GrantId, HolderId, NamespaceName, NamespaceSpec, NamespaceStatus};

/// Every namespace seen so far, and the highest grant number.
#[derive(Clone, Debug, Default)]
pub(super) struct SeenNamespaces {
    by_name: BTreeMap<NamespaceName, Seen>,
    last_grant: GrantId,
}

#[derive(Clone, Debug)]
struct Seen {
    spec: NamespaceSpec,
    /// The counters that were granted or skipped.
    spent: Intervals,
    /// The highest counter to which a command has successfully raised the namespace. No later block may begin below it.
    floor: u64,
}

impl SeenNamespaces {
    pub(super) const fn new() -> Self {
        Self { by_name: BTreeMap::new(), last_grant: GrantId(0) }
    }

    pub(super) fn resume<'a>(namespaces: impl Iterator<Item = NamespaceStatus<'a>>, last_grant: GrantId) -> Self {
        let by_name = namespaces.map(|it| (it.name.clone(), Seen::resume(it.spec, it.floor))).collect();
        Self { by_name, last_grant }
    }

    /// Whether a grant with this number was seen.
    pub(super) fn knows(&self, grant: GrantId) -> bool {
        grant <= self.last_grant
    }

    pub(super) fn spec(&self, name: &NamespaceName) -> Option<&NamespaceSpec> {
        self.by_name.get(name).map(|seen| &seen.spec)
    }

    /// Records a new namespace.
    pub(super) fn create(&mut self, name: &NamespaceName, spec: NamespaceSpec, violations: &mut Vec<String>) {
        if self.by_name.contains_key(name) {
            violations.push(format!("the namespace `{name}` was created twice"));
            return;
        }
        self.by_name.insert(name.clone(), Seen::resume(spec, spec.start));
    }

    /// Records a namespace in which another group has granted the counters below `floor`.
    pub(super) fn import(&mut self, name: &NamespaceName, spec: NamespaceSpec, floor: u64) {
        self.by_name.entry(name.clone()).or_insert_with(|| Seen::resume(spec, floor));
    }

    /// Records that an operator has asked for this limit.
    pub(super) fn raise_limit(&mut self, name: &NamespaceName, limit: u64) {
        if let Some(seen) = self.by_name.get_mut(name) {
            seen.spec.limit = seen.spec.limit.max(limit);
        }
    }

    /// Like [`Self::raise_limit`]. All counters that were granted or skipped must still be in the namespace.
    pub(super) fn lower_limit(&mut self, name: &NamespaceName, limit: u64, violations: &mut Vec<String>) {
        let Some(seen) = self.by_name.get_mut(name) else { return };
        seen.spec.limit = seen.spec.limit.min(limit);
        if seen.next() > seen.spec.counter_limit() {
            violations.push(format!("the limit {limit} of the namespace `{name}` is below IDs that were granted"));
        }
    }

    /// Records the new settings of a namespace. Counters that were already granted must keep their IDs.
    pub(super) fn change(&mut self, name: &NamespaceName, spec: NamespaceSpec, violations: &mut Vec<String>) {
        let Some(seen) = self.find(name, violations) else { return };
        let fixed = |it: &NamespaceSpec| (it.start, it.limit, it.stride, it.offset);
        if fixed(&seen.spec) != fixed(&spec) {
            violations.push(format!("the start, limit, stride or offset of the namespace `{name}` was changed"));
        }
        seen.spec = spec;
    }

    /// Records a new grant. It can't be empty, because [`crate::IdRange`] doesn't allow that.
    pub(super) fn grant(
        &mut self,
        (namespace, want, holder): (&NamespaceName, u64, HolderId),
        grant: &Grant,
        violations: &mut Vec<String>,
    ) {
        self.last_grant = grant.id;
        if (namespace, holder) != (&grant.namespace, grant.holder) {
            violations.push("the grant has another namespace or holder than the request".to_owned());
        }
        if grant.range.len() > want {
            violations.push(format!("the grant has {} counters, but only {want} were requested", grant.range.len()));
        }
        if let Some(seen) = self.find(&grant.namespace, violations) {
            seen.grant(grant.range, violations);
        }
    }

    /// Records counters that were taken without a grant.
    pub(super) fn take(&mut self, name: &NamespaceName, count: u64, range: IdRange, violations: &mut Vec<String>) {
        if range.len() != count {
            violations.push(format!("{} counters were taken, but {count} were requested", range.len()));
        }
        if let Some(seen) = self.find(name, violations) {
            seen.grant(range, violations);
        }
    }

    /// Whether `floor` differs from the namespace's next free counter, as the auditor knows it.
    pub(super) fn is_new_floor(&self, name: &NamespaceName, floor: u64) -> bool {
        self.by_name.get(name).is_none_or(|seen| seen.next() != floor)
    }

    /// Records a namespace's next free counter, `floor`, after a request to raise it to at least `wanted`.
    pub(super) fn raise(&mut self, name: &NamespaceName, (wanted, floor): (u64, u64), violations: &mut Vec<String>) {
        let Some(seen) = self.find(name, violations) else { return };
        let next = seen.next();
        if floor < next || floor < wanted {
            violations.push(format!("the floor is {floor}, but must be at least {}", next.max(wanted)));
        }
        if floor > seen.spec.counter_limit() {
            violations.push(format!("the floor {floor} is above the namespace's last counter"));
        }
        seen.floor = seen.floor.max(floor);
        seen.skip(floor);
    }

    fn find(&mut self, name: &NamespaceName, violations: &mut Vec<String>) -> Option<&mut Seen> {
        let seen = self.by_name.get_mut(name);
        if seen.is_none() {
            violations.push(format!("the namespace `{name}` was never created"));
        }
        seen
    }
}

impl Seen {
    /// A namespace in which everything below `floor` was granted or skipped.
    fn resume(spec: NamespaceSpec, floor: u64) -> Self {
        let mut seen = Self { spec, spent: Intervals::default(), floor };
        seen.skip(floor);
        seen
    }

    /// The lowest counter that can still be granted.
    fn next(&self) -> u64 {
        self.spent.end().unwrap_or(self.spec.start).max(self.floor)
    }

    fn skip(&mut self, floor: u64) {
        if let Ok(skipped) = IdRange::new(self.spec.start, floor) {
            self.spent.add(skipped);
        }
    }

    fn grant(&mut self, range: IdRange, violations: &mut Vec<String>) {
        let (start, end) = (range.start(), range.end());
        let (first, limit) = (self.spec.start, self.spec.counter_limit());
        if start < first || end > limit {
            violations.push(format!("[{start}, {end}) is outside the namespace's counters, [{first}, {limit})"));
        }
        if let Some((from, to)) = self.spent.overlapped_by(range) {
            violations.push(format!("[{start}, {end}) overlaps [{from}, {to}), which was granted or skipped before"));
        }
        if let Some(highest) = self.spent.end().filter(|&highest| start < highest) {
            violations.push(format!("[{start}, {end}) starts below {highest}, where an earlier grant or skip ended"));
        }
        if start < self.floor {
            violations.push(format!("[{start}, {end}) starts below the floor {}", self.floor));
        }
        self.spent.add(range);
    }
}
