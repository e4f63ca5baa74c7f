//! Losses of data: restores, imports into a new group, and rollbacks. Each ends with the manual's repairs.
//!
//! A loss goes back only to a moment within the same step. So it never undoes an earlier recovery or a change of the
//! members, for which the manual has further steps.

use std::time::Duration;

use futures_util::future::join_all;
use jiff::Timestamp;

use super::Operator;
use crate::pace::wait;
use crate::schedule::callers::{Admitted, RareWitness, Target, WITNESS_WITH_SERVICE_KEY, WITNESSES};
use crate::schedule::catalog::{Kind, LINKS, SENTINEL};
use crate::schedule::commands;
use crate::schedule::history::{Answer, Event, Proof};
use crate::schedule::machines::Layout;

/// The time within which every node with a leader hears of a recovery.
const NODES_HEAR_WITHIN: Duration = Duration::from_secs(2);
/// A member stores within this time which entries are committed.
const COMMITS_STORED_WITHIN: Duration = Duration::from_millis(1_200);
/// More IDs than a restart skips, so that the group would repeat some of them.
const MANY_IDS: u64 = 20_000;

/// How Stint learns of a rollback.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Discovery {
    Declared,
    /// A shortener or `stint dev` is started with `--repair-ids`.
    DeclaredAtStart,
    Witnesses,
    /// One node has all the traffic. The others get their first request during the recovery, from a witness.
    WitnessesAtIdleNodes,
    /// The only witness has an API key that is newer than the snapshots.
    WitnessWithNewKey,
    /// The only witnesses are members with later data, which start after the others have gone on.
    LateMembers,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Loss {
    /// The operator declares a loss, although there was none.
    FalseAlarm,
    Restore,
    Import,
    Rollback(Discovery),
}

impl Operator {
    pub(super) async fn lose_data(&mut self) -> anyhow::Result<()> {
        if self.next_losses.is_empty() {
            self.next_losses = self.possible_losses();
            self.random.shuffle(&mut self.next_losses);
        }
        match self.next_losses.remove(0) {
            Loss::FalseAlarm => self.declare_without_loss().await?,
            Loss::Restore => self.restore().await?,
            Loss::Import => self.import_into_new_group().await?,
            Loss::Rollback(discovery) => self.roll_back(discovery).await?,
        }
        self.repair().await
    }

    fn possible_losses(&self) -> Vec<Loss> {
        let mut losses = vec![
            Loss::FalseAlarm,
            Loss::Restore,
            Loss::Rollback(Discovery::Declared),
            Loss::Rollback(Discovery::WitnessWithNewKey),
            // Twice, because this depends most on timing.
            Loss::Rollback(Discovery::Witnesses),
            Loss::Rollback(Discovery::Witnesses),
        ];
        if self.layout() != Layout::Dev {
            losses.push(Loss::Import);
            losses.push(Loss::Rollback(Discovery::LateMembers));
        }
        if self.layout() == Layout::SeparateNodes {
            // Several times, because a witness's request only sometimes shares its log entry with the recovery.
            losses.extend([Loss::Rollback(Discovery::WitnessesAtIdleNodes); 3]);
        }
        if self.machines.setup.has_database() {
            losses.push(Loss::Rollback(Discovery::DeclaredAtStart));
        }
        losses
    }

    async fn declare_without_loss(&mut self) -> anyhow::Result<()> {
        self.history.record(Event::RecoveryBegun);
        self.declare(Timestamp::now()).await?;
        self.let_nodes_hear().await
    }

    /// Restores a backup of all members, or of most of them.
    async fn restore(&mut self) -> anyhow::Result<()> {
        let all = self.machines.with_data();
        let mut restored = all.clone();
        if all.len() > 1 && self.random.bool() {
            restored.remove(self.random.usize(..all.len()));
        }
        self.machines.take_snapshots(&restored).await?;
        self.do_what_will_be_lost().await?;
        self.cut_power(all, false).await?;
        self.history.record(Event::RecoveryBegun);
        for index in restored {
            self.machines.restore(index).await?;
        }
        self.machines.start_all()?;
        self.wait_until_healthy().await?;
        self.let_nodes_hear().await
    }

    /// Loses all members for good, and continues with an export.
    async fn import_into_new_group(&mut self) -> anyhow::Result<()> {
        let file = self.machines.dir.join(format!("backup-{}.json", self.step));
        self.insist(&commands::export(&file)).await?;
        self.do_what_will_be_lost().await?;
        let members = self.machines.members();
        let all = [members.clone(), self.machines.separate_nodes()].concat();
        self.machines.kill(&all).await?;
        self.callers.admit(Admitted::Nobody).await;
        self.history.record(Event::RecoveryBegun);
        for &index in &members {
            self.machines.renew_member(index)?;
        }
        self.machines.choose_founders();
        for index in members {
            self.machines.start(index)?;
        }
        self.insist(commands::FOUND_GROUP).await?;
        self.run(&commands::import(&file, true)).await?;
        self.insist(&commands::import(&file, false)).await?;
        self.machines.start_all()?;
        self.wait_until_healthy().await?;
        self.let_nodes_hear().await
    }

    async fn roll_back(&mut self, discovery: Discovery) -> anyhow::Result<()> {
        let mut early = self.machines.with_data();
        self.random.shuffle(&mut early);
        let minority = early.len() / 2;
        let has_late_members = discovery == Discovery::LateMembers || (minority > 0 && self.random.u8(..4) == 0);
        let late =
            if has_late_members { early.split_off(early.len() - self.random.usize(1..=minority)) } else { vec![] };

        let oldest_snapshot = Timestamp::now();
        if self.random.bool() {
            self.machines.take_snapshots(&early).await?;
        } else {
            for &index in &early {
                self.machines.take_snapshots(&[index]).await?;
                self.idle(700).await;
            }
        }
        self.history.record(Event::SnapshotsTaken);
        if discovery == Discovery::WitnessWithNewKey {
            self.create_key().await?;
        }
        self.do_what_will_be_lost().await?;
        self.wait_for_witnesses().await?;
        let has_idle_nodes = discovery == Discovery::WitnessesAtIdleNodes;
        let rare_witnesses = if has_idle_nodes { self.leave_nodes_idle().await? } else { Vec::new() };
        let mut rolled_back = early.clone();
        if has_late_members {
            wait(COMMITS_STORED_WITHIN).await;
        }
        if has_late_members && self.random.bool() {
            self.machines.take_snapshots(&late).await?;
            rolled_back.extend(&late);
        }

        let admitted = match discovery {
            Discovery::Witnesses => Admitted::Everybody,
            Discovery::WitnessWithNewKey | Discovery::WitnessesAtIdleNodes => Admitted::OneWitness,
            Discovery::LateMembers => Admitted::NoWitness,
            Discovery::Declared | Discovery::DeclaredAtStart => {
                self.pick(&[Admitted::Everybody, Admitted::NoWitness, Admitted::Nobody])
            }
        };
        self.callers.admit(admitted).await;
        // A node that keeps running is a witness too.
        let is_one_witness_alone = matches!(discovery, Discovery::WitnessWithNewKey | Discovery::LateMembers);
        self.cut_power(self.machines.with_data(), is_one_witness_alone || has_idle_nodes).await?;
        self.history.record(Event::RolledBack);
        for index in rolled_back {
            self.machines.roll_back(index).await?;
        }
        self.start_after_rollback(&early).await?;
        if has_idle_nodes {
            self.call_idle_nodes(rare_witnesses).await?;
        }
        self.wait_until_servers_hear_leader().await?;

        match discovery {
            Discovery::Declared => self.declare(oldest_snapshot).await?,
            Discovery::DeclaredAtStart => self.declare_at_start().await?,
            Discovery::Witnesses => self.wait_for_answer_to(&WITNESSES).await?,
            Discovery::WitnessWithNewKey | Discovery::WitnessesAtIdleNodes => {
                self.wait_for_answer_to(&[WITNESS_WITH_SERVICE_KEY]).await?;
            }
            Discovery::LateMembers => self.start_late_members(&late).await?,
        }
        self.let_nodes_hear().await?;
        if discovery != Discovery::LateMembers {
            self.start_late_members(&late).await?;
        }
        Ok(())
    }

    /// Makes changes, and draws many IDs.
    async fn do_what_will_be_lost(&mut self) -> anyhow::Result<()> {
        self.make_changes().await;
        if self.random.bool() {
            let kind = self.pick(&Kind::COUNTERS);
            self.create_namespace(kind).await?;
            self.idle(1_000).await;
        }
        let mut targets = self.callers.targets();
        targets.retain(|target| target.name != LINKS);
        for target in [self.pick(&targets), self.pick(&targets), Target::sentinel()] {
            let server = self.pick_server();
            self.callers.draw(&server, &target, MANY_IDS, &mut self.random).await;
        }
        Ok(())
    }

    /// Waits until each witness has a token that names a later entry than all snapshots so far.
    async fn wait_for_witnesses(&mut self) -> anyhow::Result<()> {
        let since = self.history.now();
        for witness in WITNESSES {
            self.until(&format!("{witness} has a new token"), async |this| {
                this.history.has_call(since, |call| {
                    call.caller == witness && call.namespace == SENTINEL && matches!(call.answer, Answer::Ids(_))
                })
            })
            .await?;
        }
        Ok(())
    }

    /// Kills these machines, and all separate nodes or some of them.
    async fn cut_power(&mut self, mut victims: Vec<usize>, with_all_nodes: bool) -> anyhow::Result<()> {
        let mut nodes = self.machines.separate_nodes();
        if !with_all_nodes && self.random.bool() {
            nodes.retain(|_| self.random.bool());
        }
        victims.extend(nodes);
        self.machines.kill(&victims).await
    }

    /// Starts the nodes, and then the `early` members. So requests are waiting when the first leader appears.
    async fn start_after_rollback(&mut self, early: &[usize]) -> anyhow::Result<()> {
        for index in self.machines.separate_nodes() {
            self.machines.start(index)?;
        }
        self.idle(1_000).await;
        for &index in early {
            self.machines.start(index)?;
        }
        Ok(())
    }

    /// Sends all callers to one node, and returns a witness for each other node.
    async fn leave_nodes_idle(&mut self) -> anyhow::Result<Vec<RareWitness>> {
        let mut witnesses = Vec::new();
        for server in self.machines.servers() {
            // This node is never idle, because it renews its worker lease.
            if server.has_snowflakes {
                self.callers.instruct(|instructions| instructions.only_server = Some(server));
                continue;
            }
            let mut witness = RareWitness::at(server);
            let has_token = async |this: &mut Self| witness.call(&this.callers, &mut this.random).await;
            self.until("a rare witness has a token", has_token).await?;
            witnesses.push(witness);
        }
        Ok(witnesses)
    }

    /// Lets the witnesses call just after the busy node's first answer, with which the recovery begins.
    async fn call_idle_nodes(&mut self, witnesses: Vec<RareWitness>) -> anyhow::Result<()> {
        let since = self.history.now();
        self.until("the busy node answers", async |this| {
            this.history
                .has_call(since, |call| call.proof != Proof::FromReserve && !matches!(call.answer, Answer::Failed(_)))
        })
        .await?;
        let mut calls = Vec::new();
        for mut witness in witnesses {
            let callers = self.callers.clone();
            let mut random = self.random.fork();
            let pause = self.machines.setup.delay.mul_f64(random.f64() * 4.0);
            calls.push(async move {
                wait(pause).await;
                witness.call(&callers, &mut random).await;
            });
        }
        join_all(calls).await;
        self.callers.instruct(|instructions| instructions.only_server = None);
        Ok(())
    }

    async fn declare(&mut self, oldest_snapshot: Timestamp) -> anyhow::Result<()> {
        let since = if self.random.u8(..3) == 0 { None } else { Some(oldest_snapshot) };
        self.insist(&commands::recover(since)).await.map(drop)
    }

    async fn declare_at_start(&mut self) -> anyhow::Result<()> {
        let index = self.machines.serving()[0];
        self.machines.stop(index).await?;
        let command = commands::with_repair(&self.machines.start_command(index));
        self.machines.start_with(index, &command)?;
        self.wait_until_servers_hear_leader().await?;
        self.until("the group has recovered", async |this| {
            let namespaces = this.namespaces().await.unwrap_or_default();
            namespaces.iter().any(|namespace| namespace.name == SENTINEL && namespace.paused)
        })
        .await
    }

    /// Waits until a call of one of these witnesses was answered, with IDs or with a refusal.
    async fn wait_for_answer_to(&mut self, witnesses: &[&str]) -> anyhow::Result<()> {
        let since = self.history.now();
        self.until("a witness is answered", async |this| {
            this.history.has_call(since, |call| {
                witnesses.contains(&call.caller.as_str()) && !matches!(call.answer, Answer::Failed(_))
            })
        })
        .await
    }

    /// Starts members that still have the lost entries, and waits until they have exited.
    async fn start_late_members(&mut self, late: &[usize]) -> anyhow::Result<()> {
        // Only an entry that the others have committed without them makes the histories differ.
        self.insist(commands::RESET_TIME).await?;
        for &index in late {
            self.machines.start(index)?;
        }
        self.until("the members with another history exit", async |this| {
            late.iter().all(|&index| !this.machines.all[index].is_running())
        })
        .await
    }

    /// Gives the nodes their time to hear of the recovery. From then on, no ID may repeat.
    async fn let_nodes_hear(&mut self) -> anyhow::Result<()> {
        wait(NODES_HEAR_WITHIN).await;
        self.wait_until_servers_hear_leader().await?;
        self.history.record(Event::LossKnown);
        let sentinel = Target::sentinel();
        for server in self.machines.servers() {
            self.callers.draw(&server, &sentinel, 1, &mut self.random).await;
        }
        self.idle(1_500).await;
        Ok(())
    }
}
