//! Patterns such as `tickets.*`: a namespace with a matching name is created at its first use.
//!
//! **Invariant: a new namespace begins where it would be if it had always existed, unused.** A restored copy may lack a
//! namespace that has issued IDs. So each pattern has an unused namespace as its template, which takes every skip and
//! pause.
//!
//! A pattern has all namespaces whose names begin with its prefix. Its unused capacity is reserved from
//! [`MAX_NAMESPACES`], so that nothing else can take it.

use serde::{Deserialize, Serialize};

use super::namespaces::{Namespace, Order};
use super::skips::SkipSize;
use super::{MAX_NAMESPACES, State};
use crate::allocator::{NamespaceName, NamespaceSpec, NamespaceTotals, PatternAction, Refusal, Reply};

/// The maximum number of namespace patterns, such as `tickets.*`.
pub const MAX_PATTERNS: u32 = 100;

/// The current state of a pattern such as `tickets.*`, which creates matching namespaces at their first use.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PatternStatus {
    /// The pattern without its `*`, such as `tickets.`. It ends with `.`, `-` or `_`.
    pub prefix: NamespaceName,
    /// The settings of each namespace that the pattern creates.
    pub spec: NamespaceSpec,
    /// Whether IDs rise in the order of the requests, in each namespace that the pattern creates.
    pub ordered: bool,
    /// The counter at which the pattern's new namespaces start.
    pub floor: u64,
    /// Whether the pattern's new namespaces start paused, until an operator says at which ID they can safely start.
    pub paused: bool,
    /// How many namespaces match the pattern.
    pub namespaces: u32,
    /// The pattern creates no more namespaces once it has this many.
    pub max_namespaces: u32,
}

impl PatternStatus {
    /// Whether a pattern can have this prefix. It must end with a separator, so no pattern matches `links` or
    /// `snowflake`.
    pub fn is_prefix(prefix: &NamespaceName) -> bool {
        prefix.as_str().ends_with(['.', '-', '_'])
    }

    /// Whether `name` matches the pattern. The namespace doesn't have to exist.
    pub fn covers(&self, name: &NamespaceName) -> bool {
        covers(&self.prefix, name)
    }

    /// The used fraction of `max_namespaces`, from 0 to 1. A pattern that was closed with a limit of 0 counts as empty.
    pub fn used_ratio(&self) -> f64 {
        if self.max_namespaces == 0 {
            0.0
        } else {
            (f64::from(self.namespaces) / f64::from(self.max_namespaces)).min(1.0)
        }
    }

    /// Checks that the pattern would create the missing namespace `name`.
    ///
    /// # Errors
    /// The refusal of [`crate::allocator::Command::BeginNamespace`].
    pub fn check_may_begin(&self, name: &NamespaceName) -> Result<(), Refusal> {
        // Refuse the bare prefix, such as `tickets.`: a service sends it if its tenant's name is empty by mistake.
        if !self.covers(name) || *name == self.prefix {
            return Err(Refusal::UnknownNamespace(name.clone()));
        }
        if self.namespaces >= self.max_namespaces {
            return Err(Refusal::PatternFull { prefix: self.prefix.clone(), max_namespaces: self.max_namespaces });
        }
        Ok(())
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Pattern {
    pub(super) template: Namespace,
    pub(super) ordered: bool,
    pub(super) paused: bool,
    pub(super) namespaces: u32,
    pub(super) max_namespaces: u32,
    /// The pattern's original `max_namespaces`, to recognise a late retry of its creation.
    pub(super) first_max: u32,
}

impl Pattern {
    fn status(&self, prefix: &NamespaceName) -> PatternStatus {
        let Self { template: Namespace { spec, floor, .. }, ordered, paused, namespaces, max_namespaces, .. } = *self;
        PatternStatus { prefix: prefix.clone(), spec, ordered, floor, paused, namespaces, max_namespaces }
    }

    const fn room(&self) -> u32 {
        self.max_namespaces.saturating_sub(self.namespaces)
    }

    /// Makes the pattern's future namespaces skip the IDs that a restore may have lost. Pauses the pattern if too few
    /// IDs are left.
    pub(super) fn skip_lost(&mut self, prefix: &NamespaceName, size: SkipSize) {
        if !self.paused {
            let has_skipped = self.template.skip_lost(prefix, size);
            self.paused = !has_skipped;
        }
    }

    /// Makes a new namespace skip the IDs that its pattern has skipped, even if their settings differ. Returns whether
    /// the namespace must start paused.
    pub(super) fn pass_on(&self, namespace: &mut Namespace) -> bool {
        let Namespace { spec, floor, .. } = self.template;
        if floor == spec.start {
            return self.paused;
        }
        let inherited = namespace.spec.counter_from(spec.id(floor).unwrap_or(spec.limit));
        namespace.floor = namespace.floor.max(inherited.unwrap_or(0));
        self.paused || inherited.is_none()
    }
}

fn covers(prefix: &NamespaceName, name: &NamespaceName) -> bool {
    name.as_str().starts_with(prefix.as_str())
}

impl State {
    /// All patterns, sorted by prefix.
    pub fn patterns(&self) -> impl Iterator<Item = PatternStatus> {
        self.patterns.iter().map(|(prefix, pattern)| pattern.status(prefix))
    }

    /// The pattern, such as `tickets.*`, that matches this name, whether there is such a namespace or not.
    pub fn pattern_of(&self, name: &NamespaceName) -> Option<PatternStatus> {
        self.covering(name).map(|(prefix, pattern)| pattern.status(prefix))
    }

    /// The prefix of the pattern that matches this name: `tickets.` for the pattern `tickets.*`.
    pub fn prefix_of(&self, name: &NamespaceName) -> Option<&NamespaceName> {
        self.covering(name).map(|(prefix, _)| prefix)
    }

    /// The pattern that matches `name`. Patterns don't overlap, so only the last prefix `<= name` can match.
    pub(super) fn covering(&self, name: &NamespaceName) -> Option<(&NamespaceName, &Pattern)> {
        self.patterns.range(..=name).next_back().filter(|(prefix, _)| covers(prefix, name))
    }

    fn covered<'a>(&'a self, prefix: &'a NamespaceName) -> impl Iterator<Item = (&'a NamespaceName, &'a Namespace)> {
        self.namespaces.range(prefix..).take_while(move |(name, _)| covers(prefix, name))
    }

    /// How many more namespaces can be created, not counting the capacity that patterns have reserved.
    fn free_room(&self) -> u32 {
        let existing = u32::try_from(self.namespaces.len()).unwrap_or(u32::MAX);
        MAX_NAMESPACES.saturating_sub(self.patterns.values().map(Pattern::room).fold(existing, u32::saturating_add))
    }

    /// Checks that there is room for a new namespace with this name.
    pub(super) fn check_room(&self, name: &NamespaceName) -> Result<(), Refusal> {
        let has_room = self.covering(name).is_some_and(|(_, pattern)| pattern.room() > 0) || self.free_room() > 0;
        if has_room { Ok(()) } else { Err(Refusal::TooManyNamespaces(MAX_NAMESPACES)) }
    }

    pub(super) fn begin_namespace(&mut self, name: &NamespaceName) -> Result<Reply, Refusal> {
        self.check_no_import()?;
        if let Some(namespace) = self.namespaces.get(name) {
            return Ok(Reply::Namespace { spec: namespace.spec, created: false });
        }
        let (prefix, pattern) = self.covering(name).ok_or_else(|| Refusal::UnknownNamespace(name.clone()))?;
        pattern.status(prefix).check_may_begin(name)?;
        let namespace = pattern.template.clone();
        let order = self.order_of(prefix, pattern);
        Ok(self.add_namespace(name, namespace, order))
    }

    fn order_of(&self, prefix: &NamespaceName, pattern: &Pattern) -> Order {
        if self.compact.patterns.contains(prefix) { Order::Compact } else { Order::of(pattern.ordered) }
    }

    pub(super) fn create_pattern(
        &mut self,
        prefix: &NamespaceName,
        spec: NamespaceSpec,
        order: Order,
        max_namespaces: u32,
    ) -> Result<Reply, Refusal> {
        self.check_no_import()?;
        if let Some(known) = self.patterns.get(prefix) {
            let has_max = [known.max_namespaces, known.first_max].contains(&max_namespaces);
            if !has_max || (known.template.spec, self.order_of(prefix, known)) != (spec, order) {
                return Err(Refusal::PatternDiffers(prefix.clone()));
            }
            return Ok(Reply::Pattern { status: known.status(prefix), created: false });
        }
        let mut template = Namespace::new(spec);
        if order != Order::Compact {
            template.catch_up(self.restores);
        }
        let ordered = order != Order::Blocks;
        let first_max = max_namespaces;
        let pattern = Pattern { template, ordered, paused: false, namespaces: 0, max_namespaces, first_max };
        let pattern = self.admit_pattern(prefix, pattern)?;
        let status = pattern.status(prefix);
        self.patterns.insert(prefix.clone(), pattern);
        if order == Order::Compact {
            self.compact.patterns.insert(prefix.clone());
        }
        Ok(Reply::Pattern { status, created: true })
    }

    pub(super) fn apply_to_pattern(&mut self, prefix: &NamespaceName, action: PatternAction) -> Result<Reply, Refusal> {
        self.check_no_import()?;
        let known = self.patterns.get(prefix).cloned();
        let pattern = match (action, known) {
            (PatternAction::Create { spec, ordered, max_namespaces }, _) => {
                return self.create_pattern(prefix, spec, Order::of(ordered), max_namespaces);
            }
            (_, None) => return Err(Refusal::UnknownPattern(prefix.clone())),
            (PatternAction::SetMaxNamespaces(max_namespaces), Some(known)) => {
                self.within_room(Pattern { max_namespaces, ..known }, self.patterns[prefix].room())?
            }
            (PatternAction::Pause, Some(known)) => Pattern { paused: true, ..known },
            (PatternAction::RaiseFloor(floor), Some(mut known)) => {
                known.template.raise_floor(floor)?;
                known
            }
            (PatternAction::Resume(floor), Some(known)) => self.resume_pattern(prefix, known, floor)?,
        };
        let reply = Reply::Pattern { status: pattern.status(prefix), created: false };
        self.patterns.insert(prefix.clone(), pattern);
        Ok(reply)
    }

    /// Checks a new pattern, and counts the existing namespaces whose names match it.
    pub(super) fn admit_pattern(&self, prefix: &NamespaceName, pattern: Pattern) -> Result<Pattern, Refusal> {
        if !PatternStatus::is_prefix(prefix) || pattern.template.check().is_err() {
            return Err(Refusal::BadSpec);
        }
        if let Some(other) = self.patterns.keys().find(|other| covers(other, prefix) || covers(prefix, other)) {
            return Err(Refusal::PatternsOverlap(other.clone()));
        }
        if self.patterns.len() >= MAX_PATTERNS as usize {
            return Err(Refusal::TooManyPatterns(MAX_PATTERNS));
        }
        let namespaces = u32::try_from(self.covered(prefix).count()).unwrap_or(u32::MAX);
        self.within_room(Pattern { namespaces, ..pattern }, 0)
    }

    /// Checks that the pattern's `max_namespaces` fits into the free capacity. `own_room` is the capacity that the
    /// pattern has already reserved.
    fn within_room(&self, pattern: Pattern, own_room: u32) -> Result<Pattern, Refusal> {
        let most = pattern.namespaces + own_room + self.free_room();
        if pattern.max_namespaces > most { Err(Refusal::NoRoomForPattern { most }) } else { Ok(pattern) }
    }

    fn resume_pattern(&mut self, prefix: &NamespaceName, mut pattern: Pattern, floor: u64) -> Result<Pattern, Refusal> {
        let spec = pattern.template.spec;
        let range = |it: NamespaceSpec| (it.start, it.limit, it.stride, it.offset);
        let paused: Vec<_> = self
            .covered(prefix)
            .filter(|(name, it)| self.is_paused(name) && self.shape(name).is_none() && range(it.spec) == range(spec))
            // The rows of a retired tenant may be deleted, so the operator's tables don't show how far it has come.
            .filter(|(name, _)| !self.is_retired(name))
            .map(|(name, it)| (name.clone(), it.floor))
            .collect();
        let template_floor = if pattern.paused { Some(pattern.template.floor) } else { None };
        let floors = paused.iter().map(|(_, floor)| *floor).chain(template_floor);
        if let Some(lowest) = floors.max()
            && floor < lowest
        {
            return Err(Refusal::FloorTooLow { lowest: spec.id(lowest).unwrap_or(spec.limit) });
        }
        pattern.template.raise_floor(floor)?;
        for (name, _) in paused {
            self.resume(&name, floor)?;
        }
        Ok(Pattern { paused: false, ..pattern })
    }

    /// Checks the invariants of decoded data. The error names the broken invariant.
    pub(super) fn check_patterns(&self) -> Result<(), &'static str> {
        let mut all = self.namespaces.len();
        for (prefix, pattern) in &self.patterns {
            pattern.template.check()?;
            let overlaps = self.patterns.range(..prefix).next_back().is_some_and(|(other, _)| covers(other, prefix));
            if overlaps || !PatternStatus::is_prefix(prefix) || pattern.template.totals != NamespaceTotals::default() {
                return Err("a pattern is invalid, or overlaps another one");
            }
            if self.covered(prefix).count() != pattern.namespaces as usize {
                return Err("a pattern has another number of namespaces than it says");
            }
            all = all.saturating_add(pattern.room() as usize);
        }
        if self.patterns.len() > MAX_PATTERNS as usize || all > MAX_NAMESPACES as usize {
            return Err("there are too many patterns, or they have too much room");
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
