//! Exports the state as a backup, and imports such an export into a new group.
//!
//! An export can be too large for one command, so the import has steps: `Begin`, the plain namespaces, the other kinds
//! of namespaces followed by the patterns (`More`), the pools of worker IDs, and `End`. After an interruption, the
//! sender repeats all steps, so each is idempotent. Until the last one, no other command can create a namespace or
//! lease a worker ID, because a later step may still import them.
//!
//! **Invariant: an import skips as many IDs as the restore of an equally old backup would**, because the old group may
//! have granted more IDs after the export. A namespace that can't skip them arrives paused.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::namespaces::Namespace;
use super::patterns::Pattern;
use super::shapes::Shaped;
use super::skips::{Restores, SkipSize};
use super::{MAX_NAMESPACES, Pools, State};
use crate::allocator::export::{ExportedGroup, ExportedNamespace, More, Part};
use crate::allocator::stamp::MAX_DRIFT_MS;
use crate::allocator::{Export, ImportStep, NamespaceName, NamespaceTotals, Refusal, Reply};

/// The import with which a group began.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Import {
    /// The time of the export.
    time_ms: u64,
    /// The export's age when the import began.
    age_ms: u64,
    is_finished: bool,
}

impl State {
    /// Exports the state at `now_ms`, in Unix milliseconds. A state that lags behind the leader's gives an older
    /// export.
    ///
    /// # Errors
    /// [`Refusal::ImportUnfinished`]
    pub fn export(&self, now_ms: u64) -> Result<Export, Refusal> {
        self.check_no_import()?;
        // A clock that is ahead would make the export look younger than it is.
        let time_ms = self.clock_ms.min(now_ms);
        let Restores { skipped, repaired, .. } = self.restores;
        let epochs = self.pools.epochs.clone();
        let group = ExportedGroup { time_ms, timeline: self.timeline, epochs, skipped, repaired };
        let mut namespaces = Vec::new();
        let mut more = Vec::new();
        for (name, namespace) in &self.namespaces {
            let exported = namespace.exported(name, self.is_ordered(name), self.is_paused(name));
            let namespace = ExportedNamespace { created_with: self.first_spec(name, namespace), ..exported };
            match self.shaped.get(name).cloned() {
                None if self.is_compact(name) => more.push(More::Compact { namespace }),
                None => namespaces.push(namespace),
                Some(Shaped { shape, key, lost_before_ms }) => {
                    let needs_floor = namespace.paused && lost_before_ms.is_none();
                    more.push(More::Shaped { namespace, shape, key, needs_floor });
                }
            }
        }
        for (prefix, pattern) in &self.patterns {
            let Pattern { ordered, paused, max_namespaces, first_max, .. } = *pattern;
            let template = pattern.template.exported(prefix, ordered, paused);
            more.push(if self.compact.patterns.contains(prefix) {
                More::CompactPattern { template, max_namespaces, first_max }
            } else {
                More::Pattern { template, max_namespaces, first_max }
            });
        }
        Ok(Export { group, namespaces, pools: self.export_pools(time_ms), more })
    }

    /// Exports `latest`, which is this state after further commands that may not be committed.
    ///
    /// Those commands may come from a leader that was cut off, while its successor was already granting IDs. So the export
    /// leaves out whatever could make an import repeat IDs:
    ///
    /// - Their time. An import skips the IDs that may have been granted since the export's time, so with a later time it
    ///   would skip too little.
    /// - A new namespace or pattern, unless it has granted IDs, which proves that its creation was committed. The caller
    ///   may have created it again at the successor, with a higher start or another scramble key. An operator notices a
    ///   missing namespace, but not one with wrong settings.
    /// - The end of a pause, because the operator may have given the successor a higher floor.
    ///
    /// # Errors
    /// [`Refusal::ImportUnfinished`]
    pub fn export_with_uncommitted(&self, latest: &Self, now_ms: u64) -> Result<Export, Refusal> {
        let mut safe = latest.clone();
        safe.namespaces.retain(|name, namespace| self.namespaces.contains_key(name) || namespace.totals.granted > 0);
        // A pattern has granted IDs if one of its namespaces has.
        let is_new = |name: &&NamespaceName| !self.namespaces.contains_key(*name);
        let used: BTreeSet<_> =
            safe.namespaces.keys().filter(is_new).filter_map(|name| Some(latest.covering(name)?.0)).collect();
        safe.patterns.retain(|prefix, _| self.patterns.contains_key(prefix) || used.contains(prefix));

        for name in self.paused().difference(latest.paused()) {
            safe.set_paused(name, true);
        }
        for (prefix, pattern) in &mut safe.patterns {
            pattern.paused |= self.patterns.get(prefix).is_some_and(|committed| committed.paused);
        }
        safe.export(self.clock_ms.min(now_ms))
    }

    pub(super) fn check_no_import(&self) -> Result<(), Refusal> {
        match self.recovery.import {
            Some(Import { is_finished: false, .. }) => Err(Refusal::ImportUnfinished),
            _ => Ok(()),
        }
    }

    pub(super) fn import(&mut self, step: &ImportStep) -> Result<Reply, Refusal> {
        match (self.recovery.import, &step.part) {
            (None, Part::Begin(group)) => self.begin_import(group)?,
            (None, _) => return Err(Refusal::BadExport),
            // The time identifies the export, so this step belongs to another one.
            (Some(import), _) if import.time_ms != step.time_ms => return Err(Refusal::GroupIsUsed),
            // The sender is repeating its steps.
            (Some(Import { is_finished: true, .. }), _) | (Some(_), Part::Begin(_)) => {}
            (Some(import), Part::Namespaces(some)) => self.import_namespaces(some, SkipSize::of_age(import.age_ms))?,
            (Some(import), Part::More(some) | Part::WithCompact(some)) => {
                some.iter().try_for_each(|more| self.import_more(more, SkipSize::of_age(import.age_ms)))?;
            }
            (Some(_), Part::Pool(pool)) => self.import_pool(pool)?,
            (Some(import), Part::End) => self.recovery.import = Some(Import { is_finished: true, ..import }),
        }
        Ok(Reply::Imported)
    }

    fn begin_import(&mut self, group: &ExportedGroup) -> Result<(), Refusal> {
        // A group with only `links` counts as unused: nodes create `links` before they notice that the group is new.
        if !self.namespaces.keys().all(NamespaceName::is_links)
            || self.pools != Pools::default()
            || self.has_shapes_or_patterns()
        {
            return Err(Refusal::GroupIsUsed);
        }
        // An export from the future would count as new, however old it is, and too few IDs would be skipped.
        let ms = group.time_ms.saturating_sub(self.clock_ms);
        if ms > MAX_DRIFT_MS {
            return Err(Refusal::ExportIsAhead { ms });
        }
        if !group.epochs.is_valid() {
            return Err(Refusal::BadExport);
        }
        let age_ms = self.age_ms(group.time_ms);
        self.recovery.import = Some(Import { time_ms: group.time_ms, age_ms, is_finished: false });
        self.timeline = self.timeline.max(group.timeline);
        self.pools.epochs = group.epochs.clone();
        self.restores.add(self.clock_ms, group.skipped.saturating_add(SkipSize::of_age(age_ms).ids), group.repaired);
        self.end_all_leases();
        self.delay_leases();
        Ok(())
    }

    /// Adds the namespaces with their floors raised by `size`. One that is paused, or too small for the skip, keeps its
    /// floor and arrives paused.
    fn import_namespaces(&mut self, exported: &[ExportedNamespace], size: SkipSize) -> Result<(), Refusal> {
        let all: Vec<_> = exported.iter().map(Namespace::imported).collect::<Option<_>>().ok_or(Refusal::BadExport)?;
        let new = exported.iter().filter(|it| !self.namespaces.contains_key(&it.name)).count();
        // A pattern counts its namespaces once, when it is imported, and reserves room for the rest. The loop below
        // updates no pattern. A namespace that arrived later could therefore make that count wrong or take the reserved
        // room, and the next snapshot would fail its check when it is read. A valid export lists all namespaces before
        // the first pattern, and a repeated step brings no new ones.
        if new > 0 && !self.patterns.is_empty() {
            return Err(Refusal::BadExport);
        }
        if self.namespaces.len() + new > MAX_NAMESPACES as usize {
            return Err(Refusal::TooManyNamespaces(MAX_NAMESPACES));
        }
        for (ExportedNamespace { name, created_with, ordered, paused, .. }, mut namespace) in exported.iter().zip(all) {
            let is_paused = *paused || !namespace.skip_lost(name, size);
            // The namespace exists if this step is repeated, or if it is `links`. Its floor may only rise.
            if let Some(known) = self.namespaces.get_mut(name) {
                known.floor = namespace.floor.clamp(known.floor, known.spec.counter_limit());
                continue;
            }
            if is_paused {
                self.recovery.paused.insert(name.clone());
            }
            if *ordered {
                self.ordered.insert(name.clone());
            }
            if created_with.limit != namespace.spec.limit {
                self.recovery.first_limits.insert(name.clone(), created_with.limit);
            }
            self.namespaces.insert(name.clone(), namespace);
        }
        Ok(())
    }

    /// Imports a compact, periodic or scrambled namespace, or a pattern.
    ///
    /// Two kinds can't skip the IDs that the old group may have granted after the export, so they arrive paused, which
    /// also keeps their floors as they are. A compact namespace or pattern promises that its numbers never jump, and
    /// waits for an operator to say where it continues. A periodic namespace has too few IDs in a period. The lost ones
    /// all have dates before the import, so its pause ends by itself in a later period, unless it was already waiting
    /// for an operator (`needs_floor`). Scrambled namespaces and other patterns skip like plain namespaces.
    fn import_more(&mut self, more: &More, size: SkipSize) -> Result<(), Refusal> {
        match more {
            // In the first three cases, the step is repeated.
            More::Shaped { namespace, .. } if self.shaped.contains_key(&namespace.name) => {}
            More::Pattern { template, .. } | More::CompactPattern { template, .. }
                if self.patterns.contains_key(&template.name) => {}
            More::Compact { namespace } if self.is_compact(&namespace.name) => {}
            More::Compact { namespace } if self.namespaces.contains_key(&namespace.name) => {
                return Err(Refusal::BadExport);
            }
            More::Compact { namespace } => {
                let paused = ExportedNamespace { ordered: true, paused: true, ..namespace.clone() };
                self.import_namespaces(&[paused], size)?;
                self.compact.namespaces.insert(namespace.name.clone());
            }
            &More::CompactPattern { ref template, max_namespaces, first_max } => {
                let paused = ExportedNamespace { ordered: true, paused: true, ..template.clone() };
                self.import_more(&More::Pattern { template: paused, max_namespaces, first_max }, size)?;
                self.compact.patterns.insert(template.name.clone());
            }
            More::Shaped { namespace, shape, key, needs_floor } => {
                let is_periodic = shape.periodic().is_some();
                let lost_before_ms = if is_periodic && !needs_floor { Some(self.clock_ms) } else { None };
                let shaped = Shaped { shape: shape.clone(), key: *key, lost_before_ms };
                let is_new = !self.namespaces.contains_key(&namespace.name) && !namespace.name.is_links();
                if !is_new || !shaped.fits(namespace.spec) || namespace.ordered != is_periodic {
                    return Err(Refusal::BadExport);
                }
                let paused = namespace.paused || is_periodic;
                self.import_namespaces(&[ExportedNamespace { paused, ..namespace.clone() }], size)?;
                self.shaped.insert(namespace.name.clone(), shaped);
            }
            &More::Pattern { ref template, max_namespaces, first_max } => {
                let &ExportedNamespace { name: ref prefix, spec, ordered, paused, floor, .. } = template;
                let template = Namespace { floor, ..Namespace::new(spec) };
                let pattern = Pattern { template, ordered, paused, namespaces: 0, max_namespaces, first_max };
                let mut pattern = self.admit_pattern(prefix, pattern)?;
                pattern.skip_lost(prefix, size);
                self.patterns.insert(prefix.clone(), pattern);
            }
        }
        Ok(())
    }
}

impl Namespace {
    fn exported(&self, name: &NamespaceName, ordered: bool, paused: bool) -> ExportedNamespace {
        let Self { spec, floor, totals, .. } = *self;
        ExportedNamespace { name: name.clone(), spec, created_with: spec, ordered, paused, floor, totals }
    }

    /// Converts an exported namespace. `None` if its settings, floor or totals are inconsistent.
    fn imported(exported: &ExportedNamespace) -> Option<Self> {
        let &ExportedNamespace { spec, created_with, floor, totals, .. } = exported;
        // The holders of live grants can't report to the new group.
        let totals = NamespaceTotals { live: 0, lost: totals.lost.checked_add(totals.live)?, ..totals };
        let namespace = Self { spec, floor, totals, ..Self::new(created_with) };
        namespace.check().ok()?;
        Some(namespace)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::allocator::{Command, NamespaceSpec, PatternAction, Shape, Stamped};
    use crate::scramble::ScrambleKey;

    #[test]
    fn uncommitted_commands_give_an_export_neither_their_time_nor_an_unused_key() {
        let name: NamespaceName = "orders".parse().unwrap();
        let key = ScrambleKey::from_bytes([7; 16]);
        let shape = Shape::Scrambled { digits: 12 };
        let mut committed = State::default();
        committed.apply(&Stamped { at_ms: 1_000, command: Command::RaiseTimeline { timeline: 1 } });

        let mut latest = committed.clone();
        let command =
            Command::CreateShapedNamespace { name: name.clone(), shape, key: Some(key), quota: None, max_block: 100 };
        latest.apply(&Stamped { at_ms: 2_000, command });
        let exported = |committed: &State, latest: &State| {
            let export = committed.export_with_uncommitted(latest, 9_000).unwrap();
            (export.time_ms(), export.more.len())
        };
        assert_eq!(exported(&committed, &latest), (1_000, 0));
        assert_eq!(exported(&latest, &latest), (2_000, 1));

        let command = Command::TakeScrambled { namespace: name, count: 5, fingerprint: key.fingerprint() };
        latest.apply(&Stamped { at_ms: 3_000, command });
        assert_eq!(exported(&committed, &latest), (1_000, 1));
    }

    /// The export of `committed` after these further commands.
    fn export_after(committed: &State, commands: &[Command]) -> Export {
        let mut latest = committed.clone();
        for command in commands {
            let reply = latest.apply(&Stamped { at_ms: 2_000, command: command.clone() });
            assert!(!matches!(reply, Reply::Refused(_)), "{reply:?}");
        }
        committed.export_with_uncommitted(&latest, 9_000).unwrap()
    }

    #[test]
    fn an_uncommitted_namespace_or_pattern_is_exported_only_once_it_has_granted_ids() {
        let name = |text: &str| text.parse::<NamespaceName>().unwrap();
        let spec = NamespaceSpec::contiguous(1, 1 << 53, 100);
        let action = PatternAction::Create { spec, ordered: true, max_namespaces: 9 };
        let commands = [
            Command::CreateOrderedNamespace { name: name("orders"), spec },
            Command::Pattern { prefix: name("tickets."), action },
            Command::BeginNamespace { name: name("tickets.a") },
            Command::Take { namespace: name("orders"), count: 1 },
            Command::Take { namespace: name("tickets.a"), count: 1 },
        ];
        let counts = [3, 4, 5].map(|applied| {
            let export = export_after(&State::default(), &commands[..applied]);
            (export.namespaces.len(), export.more.len())
        });
        assert_eq!(counts, [(0, 0), (1, 0), (2, 1)]);
    }

    #[test]
    fn an_uncommitted_command_ends_no_pause_in_an_export() {
        let namespace: NamespaceName = "orders".parse().unwrap();
        let spec = NamespaceSpec::contiguous(1, 1 << 53, 100);
        let mut committed = State::default();
        for command in [
            Command::CreateNamespace { name: namespace.clone(), spec },
            Command::Pause { namespace: namespace.clone() },
        ] {
            committed.apply(&Stamped { at_ms: 1_000, command });
        }
        assert!(export_after(&committed, &[Command::Resume { namespace, floor: 500 }]).namespaces[0].paused);
    }
}
