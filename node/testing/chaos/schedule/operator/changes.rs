//! Routine changes of namespaces, patterns, pools, keys and the leader. They also happen during faults, and shortly
//! before a loss that undoes them. So any of them may fail, and its outcome may be unknown.

use super::Operator;
use super::repairs::{Namespace, Pattern};
use crate::schedule::callers::{Admitted, Target};
use crate::schedule::catalog::{Definition, Kind, SENTINEL};
use crate::schedule::commands;
use crate::schedule::history::Event;
use crate::schedule::machines::Layout;

/// How many requests it takes to drain one block of a node's reserve.
const STEPS_PER_BLOCK: u64 = 8;
/// The most blocks that are drained from each node.
const DRAINED_BLOCKS: u64 = 3;

impl Operator {
    /// Makes a few random changes.
    pub(super) async fn make_changes(&mut self) {
        for _ in 0..self.random.u8(2..=5) {
            // The history has the error.
            let _ = self.make_change().await;
            self.idle(400).await;
        }
    }

    async fn make_change(&mut self) -> anyhow::Result<()> {
        match self.random.u8(..16) {
            0..=2 => {
                let kind = self.pick(&Kind::ALL);
                self.create_namespace(kind).await
            }
            3 => {
                let kind = self.pick(&Kind::COUNTERS);
                self.create_pattern(kind).await
            }
            4..=9 => self.change_namespace().await,
            10 | 11 => self.retire_for_a_moment().await,
            12 => {
                let command = commands::change_pool(self.step, &mut self.random);
                self.run(&command).await.map(drop)
            }
            13 => self.rotate_key().await,
            14 => self.run(commands::RESET_TIME).await.map(drop),
            _ => self.transfer_or_export().await,
        }
    }

    pub(super) async fn create_namespace(&mut self, kind: Kind) -> anyhow::Result<()> {
        let definition = Definition::namespace(kind, self.defined, &mut self.random);
        self.define(definition).await
    }

    pub(super) async fn create_pattern(&mut self, kind: Kind) -> anyhow::Result<()> {
        let definition = Definition::pattern(kind, self.defined, &mut self.random);
        self.define(definition).await
    }

    /// Adds a namespace or a pattern to the catalog, and tries once to create it.
    pub(super) async fn define(&mut self, definition: Definition) -> anyhow::Result<()> {
        self.defined += 1;
        self.history.record(Event::Defined { name: definition.name.clone(), form: definition.form() });
        let command = commands::create(&definition, true, &mut self.random);
        self.catalog.push(definition);
        self.announce_catalog();
        self.run(&command).await.map(drop)
    }

    /// Chooses a namespace or a pattern other than the sentinel, and sends more of the callers to it.
    fn choose_definition(&mut self) -> Definition {
        let candidates: Vec<_> = (0..self.catalog.len()).filter(|&at| self.catalog[at].name != SENTINEL).collect();
        let at = self.pick(&candidates);
        let definition = self.catalog.remove(at);
        self.catalog.push(definition.clone());
        self.announce_catalog();
        definition
    }

    async fn change_namespace(&mut self) -> anyhow::Result<()> {
        let definition = self.choose_definition();
        if definition.is_pattern() && self.random.bool() {
            let patterns: Vec<Pattern> = self.list(commands::LIST_PATTERNS).await?;
            let Some(pattern) = patterns.iter().find(|pattern| pattern.prefix() == definition.name) else {
                return Ok(());
            };
            let command = commands::change_pattern(&definition.name, pattern.floor, &mut self.random);
            return self.run(&command).await.map(drop);
        }
        let name = self.pick(&definition.namespaces());
        let namespaces = self.namespaces().await?;
        let Some(Namespace { floor, .. }) = namespaces.into_iter().find(|namespace| namespace.name == name) else {
            return Ok(());
        };
        if definition.kind.is_counter() && !definition.is_pattern() && self.random.u8(..4) == 0 {
            let max = floor + self.random.u64(..3_000) * definition.stride;
            return self.set_max(&name, max).await;
        }
        let command = commands::change_namespace(&name, floor, &mut self.random);
        self.run(&command).await.map(drop)
    }

    pub(super) async fn set_max(&mut self, name: &str, max: u64) -> anyhow::Result<()> {
        self.history.record(Event::MaxRequested { namespace: name.to_owned(), max });
        self.run(&commands::set_max(name, max)).await?;
        self.history.record(Event::MaxConfirmed { namespace: name.to_owned(), max });
        Ok(())
    }

    /// Retires a namespace while it is in use, and reinstates it before or after the nodes have noticed.
    async fn retire_for_a_moment(&mut self) -> anyhow::Result<()> {
        let definition = self.choose_definition();
        let name = definition.namespaces().remove(0);
        self.idle(500).await;
        if definition.kind.is_ordered() || self.random.u8(..3) == 0 {
            self.run(&commands::retire(&name)).await?;
        } else {
            // A busy node hears of the retirement at once, with the leader's next answer. Without other callers, it
            // goes on using its reserve for up to a second.
            self.callers.admit(Admitted::Nobody).await;
            let retired = self.run(&commands::retire(&name)).await;
            self.drain_reserves(&definition, &name).await;
            self.callers.admit(Admitted::Everybody).await;
            retired?;
        }
        self.idle(1_500).await;
        self.run(&commands::reinstate(&name)).await.map(drop)
    }

    /// Takes the nodes' reserved IDs in small steps, so that each node asks for its next block in advance.
    async fn drain_reserves(&mut self, definition: &Definition, name: &str) {
        let target = Target { name: name.to_owned(), is_ordered: false };
        let block = definition.max_block.unwrap_or(self.machines.setup.min_block);
        let mut servers = self.machines.servers();
        for _ in 0..STEPS_PER_BLOCK * DRAINED_BLOCKS {
            for server in std::mem::take(&mut servers) {
                if self.callers.draw(&server, &target, block.div_ceil(STEPS_PER_BLOCK), &mut self.random).await {
                    servers.push(server);
                }
            }
            self.idle(60).await;
        }
    }

    async fn transfer_or_export(&mut self) -> anyhow::Result<()> {
        if self.layout() == Layout::Dev {
            return Ok(());
        }
        let command = match self.random.u8(..3) {
            0 => commands::export(&self.machines.dir.join(format!("daily-{}.json", self.step))),
            1 => commands::transfer(None),
            _ => {
                let member = self.pick(&self.machines.members());
                commands::transfer(self.machines.all[member].number())
            }
        };
        self.run(&command).await.map(drop)
    }
}
