//! Namespaces with a *shape*: periodic (IDs begin with the day, month or year) or scrambled (IDs are encrypted).
//!
//! **Invariant: a periodic or scrambled namespace gives counters only to the commands for its shape.** A node that
//! knows no shapes would issue the counters as they are.
//!
//! A periodic namespace has one counter for all periods, which only rises. So no clock can make it repeat a number.

use serde::{Deserialize, Serialize};

use super::State;
use super::namespaces::{Namespace, Order};
use crate::allocator::stamp::MAX_DRIFT_MS;
use crate::allocator::{NamespaceName, NamespaceSpec, Period, Periodic, Refusal, Reply, Shape};
use crate::scramble::ScrambleKey;

/// The additional state of a periodic or scrambled [`Namespace`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Shaped {
    pub(super) shape: Shape,
    /// The key that encrypts a scrambled namespace's counters into IDs. `None` for a periodic namespace.
    pub(super) key: Option<ScrambleKey>,
    /// For a periodic namespace that is paused: the Unix millisecond before which all lost numbers were issued, if that
    /// is known. The pause ends in the first period that begins later.
    pub(super) lost_before_ms: Option<u64>,
}

impl Shaped {
    pub(super) const fn is_periodic(&self) -> bool {
        self.shape.periodic().is_some()
    }

    /// Whether a namespace with these settings can have this shape and key.
    pub(super) fn fits(&self, spec: NamespaceSpec) -> bool {
        self.shape.spec(spec.quota, spec.max_block) == Some(spec) && self.key.is_none() == self.is_periodic()
    }
}

impl State {
    /// Whether a namespace's IDs begin with a date or are scrambled. `None` if they are plain counters.
    pub fn shape(&self, name: &NamespaceName) -> Option<&Shape> {
        self.shaped.get(name).map(|shaped| &shaped.shape)
    }

    /// The namespaces whose IDs begin with a date or are scrambled, sorted by name.
    pub fn shapes(&self) -> impl Iterator<Item = (&NamespaceName, &Shape)> {
        self.shaped.iter().map(|(name, shaped)| (name, &shaped.shape))
    }

    /// The key that encrypts a scrambled namespace's counters into IDs.
    pub fn scramble_key(&self, name: &NamespaceName) -> Option<ScrambleKey> {
        self.shaped.get(name)?.key
    }

    /// Whether a paused namespace may resume in this day, month or year, because it began after log entries were lost.
    pub fn period_ends_pause(&self, name: &NamespaceName, period: Period) -> bool {
        let lost_before_ms = self.shaped.get(name).and_then(|shaped| shaped.lost_before_ms);
        lost_before_ms.is_some_and(|lost_ms| period.begins_ms > lost_ms.saturating_add(MAX_DRIFT_MS))
    }

    pub(super) fn check_plain(&self, name: &NamespaceName) -> Result<(), Refusal> {
        if self.shaped.contains_key(name) { Err(Refusal::OtherShape(name.clone())) } else { Ok(()) }
    }

    pub(super) fn check_key(&self, name: &NamespaceName, fingerprint: u64) -> Result<(), Refusal> {
        let is_same = self.scramble_key(name).is_some_and(|key| key.fingerprint() == fingerprint);
        if is_same { Ok(()) } else { Err(self.lacks_shape(name)) }
    }

    pub(super) fn lacks_shape(&self, name: &NamespaceName) -> Refusal {
        let refusal = if self.namespaces.contains_key(name) { Refusal::OtherShape } else { Refusal::UnknownNamespace };
        refusal(name.clone())
    }

    /// Creates a periodic or scrambled namespace. A retry carries a new random key, but the namespace keeps its first
    /// key.
    pub(super) fn create_shaped(
        &mut self,
        name: &NamespaceName,
        (shape, key): (&Shape, Option<ScrambleKey>),
        (quota, max_block): (Option<u64>, u64),
    ) -> Result<Reply, Refusal> {
        let mut shaped = Shaped { shape: shape.clone(), key, lost_before_ms: None };
        let spec = shape.spec(quota, max_block).filter(|spec| shaped.fits(*spec) && !name.is_links());
        let reply =
            self.create_namespace(name, spec.ok_or(Refusal::BadShape)?, Order::of(shaped.is_periodic()), Some(shape))?;
        if !matches!(reply, Reply::Namespace { created: true, .. }) {
            return Ok(reply);
        }
        // The namespace may have existed in the part of the log that the last restore has lost.
        let restored_ms = self.restores.at_ms;
        if let Some(Periodic { unit, .. }) = shape.periodic()
            && restored_ms > 0
            && self.clock_ms < restored_ms.saturating_add(unit.longest_ms())
            && self.recovery.paused.insert(name.clone())
        {
            shaped.lost_before_ms = if self.restores.repaired == 0 { Some(restored_ms) } else { None };
        }
        self.shaped.insert(name.clone(), shaped);
        Ok(reply)
    }

    /// Takes the next `count` IDs of this day, month or year: all of them or none.
    pub(super) fn take_in_period(
        &mut self,
        name: &NamespaceName,
        count: u64,
        period: Period,
    ) -> Result<Reply, Refusal> {
        let found = self.shaped.get(name).and_then(|shaped| shaped.shape.periodic());
        let (Some(periodic), Some(stored)) = (found, self.namespaces.get(name)) else {
            return Err(self.lacks_shape(name));
        };
        self.check_not_retired(name)?;
        if !(period.begins_ms..period.ends_ms).contains(&self.clock_ms) {
            return Err(Refusal::OtherPeriod { now_ms: self.clock_ms });
        }
        if !self.period_ends_pause(name, period) {
            self.check_not_paused(name)?;
        }
        if !periodic.unit.has_number(period.number) {
            return Err(Refusal::OtherShape(name.clone()));
        }
        let ids = periodic.ids(period.number);
        if stored.floor > ids.end {
            return Err(Refusal::PeriodIsPast { namespace: name.clone(), latest: periodic.last_period(stored.floor) });
        }
        let mut namespace = Namespace { floor: stored.floor.max(ids.start), ..stored.clone() };
        let left = ids.end.saturating_sub(namespace.floor);
        if count > left {
            return Err(Refusal::PeriodFull { namespace: name.clone(), left, ends_ms: period.ends_ms });
        }
        let range = namespace.take_exactly(name, count)?;
        self.namespaces.insert(name.clone(), namespace);
        self.set_paused(name, false);
        Ok(Reply::Taken(range))
    }

    /// After a loss of log entries, pauses all namespaces whose IDs begin with the date, because a period has too few
    /// IDs to skip. If `knows_time`, the clock can be trusted, so no lost ID belongs to a future period.
    pub(super) fn pause_periodic(&mut self, knows_time: bool) {
        for (name, shaped) in self.shaped.iter_mut().filter(|(_, shaped)| shaped.is_periodic()) {
            let was_paused = !self.recovery.paused.insert(name.clone());
            // A pause that only an operator can end must not become one that ends with the period.
            let needs_floor = was_paused && shaped.lost_before_ms.is_none();
            let lost_before_ms = shaped.lost_before_ms.unwrap_or(0).max(self.clock_ms);
            shaped.lost_before_ms = if knows_time && !needs_floor { Some(lost_before_ms) } else { None };
        }
    }

    /// Checks the invariants of decoded data. The error names the broken invariant.
    pub(super) fn check_shapes(&self) -> Result<(), &'static str> {
        for (name, shaped) in &self.shaped {
            let is_periodic = shaped.is_periodic();
            if !self.namespaces.get(name).is_some_and(|namespace| shaped.fits(namespace.spec)) {
                return Err("a namespace with a shape is missing, or has other settings");
            }
            if is_periodic != self.is_ordered(name) || (shaped.lost_before_ms.is_some() && !self.is_paused(name)) {
                return Err("the order or the pause of a namespace doesn't fit its shape");
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
