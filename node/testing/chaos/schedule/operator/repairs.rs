//! What the manual tells an operator to do after a loss: restart the services, replace members, create again what is
//! missing, and resume what is paused above the IDs that the services have.

use std::fmt::Write as _;

use serde::Deserialize;

use super::Operator;
use crate::schedule::callers::Admitted;
use crate::schedule::catalog::{Definition, Kind, SENTINEL, TENANTS, prefix_of};
use crate::schedule::commands;
use crate::schedule::history::Event;

/// How many IDs the operator makes room for when it raises a `max`.
const ROOM: u64 = 100_000;

/// A line of `stint namespaces list --json`.
#[derive(Debug, Deserialize)]
pub(super) struct Namespace {
    pub(super) name: String,
    pub(super) floor: u64,
    pub(super) paused: bool,
    retired: bool,
    limit: u64,
    quota: Option<u64>,
}

/// A line of `stint patterns list --json`.
#[derive(Debug, Deserialize)]
pub(super) struct Pattern {
    #[serde(rename = "pattern")]
    name: String,
    pub(super) floor: u64,
    paused: bool,
}

impl Pattern {
    pub(super) fn prefix(&self) -> &str {
        self.name.trim_end_matches('*')
    }
}

impl Operator {
    pub(super) async fn repair(&mut self) -> anyhow::Result<()> {
        self.callers.admit(Admitted::Nobody).await;
        self.callers.instruct(|instructions| instructions.restarts += 1);
        self.machines.distribute_keys()?;
        self.replace_members_that_have_exited().await?;
        self.create_key().await?;
        self.complete_catalog().await?;
        self.resume(SENTINEL).await?;
        self.insist(&commands::resume_pool()).await?;
        self.history.record(Event::Repaired);
        self.callers.admit(Admitted::Everybody).await;
        Ok(())
    }

    /// Replaces each member that has exited for its history. Another one may still do so, until the group is healthy.
    async fn replace_members_that_have_exited(&mut self) -> anyhow::Result<()> {
        loop {
            let mut exited = None;
            self.until("the group is healthy, or a member has exited", async |this| {
                exited = this.machines.members().into_iter().find(|&index| !this.machines.all[index].is_running());
                exited.is_some() || this.is_healthy().await
            })
            .await?;
            match exited {
                Some(index) => self.replace_member(index).await?,
                None => return self.wait_until_servers_hear_leader().await,
            }
        }
    }

    pub(super) async fn namespaces(&mut self) -> anyhow::Result<Vec<Namespace>> {
        self.list(commands::LIST_NAMESPACES).await
    }

    /// Creates what is missing, and resumes what is paused. Only [`Self::repair`] resumes the sentinel, so that the
    /// callers notice a recovery without a loss.
    pub(super) async fn complete_catalog(&mut self) -> anyhow::Result<()> {
        self.until("all namespaces exist, and none is paused", async |this| {
            this.complete_catalog_further().await.is_ok_and(|was_complete| was_complete)
        })
        .await
    }

    /// Returns whether there was nothing to do.
    async fn complete_catalog_further(&mut self) -> anyhow::Result<bool> {
        let namespaces = self.namespaces().await?;
        let patterns: Vec<Pattern> = self.list(commands::LIST_PATTERNS).await?;
        let exists =
            |name: &str| namespaces.iter().any(|it| it.name == name) || patterns.iter().any(|it| it.prefix() == name);
        let missing: Vec<_> = self.catalog.iter().filter(|it| !exists(&it.name)).map(|it| it.name.clone()).collect();
        for name in &missing {
            self.create_again(name).await?;
        }
        let paused_patterns: Vec<_> = patterns.iter().filter(|pattern| pattern.paused).collect();
        for pattern in &paused_patterns {
            self.resume_pattern(pattern, &namespaces).await?;
        }
        if !missing.is_empty() || !paused_patterns.is_empty() {
            return Ok(false);
        }
        let mut paused = namespaces;
        paused.retain(|it| it.paused && !it.retired && it.name != SENTINEL && self.definition_of(&it.name).is_some());
        for namespace in &paused {
            self.resume_namespace(namespace).await?;
        }
        Ok(paused.is_empty())
    }

    fn definition_of(&self, name: &str) -> Option<&Definition> {
        self.catalog.iter().find(|definition| definition.name == prefix_of(name).unwrap_or(name))
    }

    async fn create_again(&mut self, name: &str) -> anyhow::Result<()> {
        let Some(at) = self.catalog.iter().position(|definition| definition.name == name) else { return Ok(()) };
        let definition = &mut self.catalog[at];
        if definition.kind == Kind::Scrambled {
            // Its key is lost, and another key would repeat IDs.
            self.catalog.remove(at);
            self.announce_catalog();
            return Ok(());
        }
        // An operator needn't remember the old start, and a node must not rely on it.
        definition.start += self.random.u64(..5) * definition.stride;
        let command = commands::create(definition, false, &mut self.random);
        self.run(&command).await.map(drop)
    }

    async fn resume(&mut self, name: &str) -> anyhow::Result<()> {
        self.until(&format!("{name} is resumed"), async |this| {
            let namespaces = this.namespaces().await.unwrap_or_default();
            let Some(namespace) = namespaces.iter().find(|namespace| namespace.name == name) else { return false };
            !namespace.paused || this.resume_namespace(namespace).await.is_ok()
        })
        .await
    }

    async fn resume_namespace(&mut self, namespace: &Namespace) -> anyhow::Result<()> {
        let name = &namespace.name;
        let kind = self.definition_of(name).map(|definition| definition.kind);
        let ids = self.history.ids_of(name);
        let above_ids = if kind == Some(Kind::Scrambled) && !ids.is_empty() {
            let lines: Vec<_> = ids.iter().map(u64::to_string).collect();
            self.run_quietly(&commands::find_scrambled_floor(name), &lines.join("\n")).await?.stdout.trim().parse()?
        } else {
            ids.iter().max().map_or(0, |highest| highest + 1)
        };
        let floor = above_ids.max(namespace.floor);
        // The loss may have undone a higher `max`. And Stint asks before a floor takes most of the remaining IDs.
        let leaves_little = floor - namespace.floor + ROOM / 100 > namespace.limit.saturating_sub(floor);
        if kind.is_some_and(Kind::is_counter) && leaves_little {
            self.set_max(name, 2 * floor - namespace.floor + ROOM).await?;
        }
        self.run(&commands::resume_namespace(name, floor)).await.map(drop)
    }

    /// Resumes each tenant above its own highest ID, or all of them above the highest of all.
    async fn resume_pattern(&mut self, pattern: &Pattern, namespaces: &[Namespace]) -> anyhow::Result<()> {
        let prefix = pattern.prefix();
        let tenants = self.definition_of(prefix).map_or_default(Definition::namespaces);
        let mut floor = pattern.floor;
        let mut lines = String::new();
        for tenant in &tenants {
            if let Some(highest) = self.history.ids_of(tenant).into_iter().max() {
                writeln!(lines, "{tenant},{highest}")?;
                floor = floor.max(highest + 1);
            }
        }
        if self.random.bool() {
            let file = self.machines.dir.join("highest-ids.csv");
            std::fs::write(&file, lines)?;
            // This is refused if the data has a higher ID than the services, because an answer was lost.
            if self.run(&commands::resume_pattern_from_file(prefix, &file, true)).await.is_ok() {
                return self.run(&commands::resume_pattern_from_file(prefix, &file, false)).await.map(drop);
            }
        }
        for namespace in namespaces.iter().filter(|namespace| tenants.contains(&namespace.name)) {
            floor = floor.max(namespace.floor);
        }
        self.run(&commands::resume_pattern(prefix, floor)).await.map(drop)
    }

    /// Reinstates all namespaces, and removes the limits that they may have reached.
    pub(super) async fn lift_limits(&mut self) -> anyhow::Result<()> {
        for definition in self.catalog.clone().iter().filter(|definition| definition.is_pattern()) {
            self.insist(&commands::limit_tenants(&definition.name, TENANTS)).await?;
        }
        for Namespace { name, floor, retired, limit, quota, .. } in self.namespaces().await? {
            let Some(kind) = self.definition_of(&name).map(|definition| definition.kind) else { continue };
            if retired {
                self.insist(&commands::reinstate(&name)).await?;
            }
            if quota.is_some() {
                self.insist(&commands::remove_quota(&name)).await?;
            }
            if kind.is_counter() && limit.saturating_sub(floor) < ROOM {
                self.set_max(&name, floor + 10 * ROOM).await?;
            }
        }
        self.complete_catalog().await
    }
}
