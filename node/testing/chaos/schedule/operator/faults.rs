//! Faults that lose no data. The operator goes on making changes while they last.

use rustix::process::Signal;
use serde_json::Value;

use super::Operator;
use crate::schedule::catalog::SENTINEL;
use crate::schedule::commands;
use crate::schedule::history::Answer;

impl Operator {
    pub(super) async fn cause_fault(&mut self) -> anyhow::Result<()> {
        let victim = if self.random.bool() { self.leader().await } else { None };
        let victim = victim.unwrap_or_else(|| self.random.usize(..self.machines.all.len()));
        let is_member = self.machines.all[victim].number().is_some();
        match self.random.u8(..7) {
            0 => self.cut_all_power().await?,
            1 => self.pause(victim).await?,
            2 if is_member => self.cut_off(victim).await,
            3 if is_member => self.return_to_older_disk(victim).await?,
            4 => {
                self.machines.stop(victim).await?;
                self.make_changes().await;
            }
            _ => {
                self.machines.kill(&[victim]).await?;
                self.make_changes().await;
            }
        }
        self.machines.start_all()
    }

    /// The index of the leader's machine.
    pub(super) async fn leader(&mut self) -> Option<usize> {
        let printed = self.run_quietly(commands::GROUP_STATUS_AS_JSON, "").await.ok()?;
        let status: Value = serde_json::from_str(&printed.stdout).ok()?;
        let leader = status["leader"].as_u64()?;
        self.machines.all.iter().position(|machine| machine.number() == Some(leader))
    }

    /// Kills all members, and some of the nodes. That must not look like a rollback.
    async fn cut_all_power(&mut self) -> anyhow::Result<()> {
        let mut victims = self.machines.separate_nodes();
        victims.retain(|_| self.random.bool());
        victims.extend(self.machines.with_data());
        self.machines.kill(&victims).await?;
        self.random.shuffle(&mut victims);
        for victim in victims {
            self.idle(1_000).await;
            self.machines.start(victim)?;
        }
        Ok(())
    }

    async fn pause(&mut self, victim: usize) -> anyhow::Result<()> {
        self.history.note(format!("pause {}", self.machines.all[victim].name));
        self.machines.signal(&[victim], Signal::STOP)?;
        self.paused = Some(victim);
        if self.machines.serving() == [victim] {
            self.idle(3_000).await;
        } else {
            self.make_changes().await;
        }
        self.paused = None;
        self.history.note("the pause ends");
        self.machines.signal(&[victim], Signal::CONT)
    }

    /// Lets no call reach a member. Its own calls still work.
    async fn cut_off(&mut self, victim: usize) {
        self.history.note(format!("cut the calls to {}", self.machines.all[victim].name));
        self.machines.all[victim].proxy().expect("it is a member").cut();
        self.make_changes().await;
        self.history.note("the cut ends");
        self.machines.all[victim].proxy().expect("it is a member").restore();
    }

    /// Rolls back or restores one member. The others have committed an entry without it, so they have all entries.
    async fn return_to_older_disk(&mut self, victim: usize) -> anyhow::Result<()> {
        self.machines.take_snapshots(&[victim]).await?;
        self.make_changes().await;
        self.machines.kill(&[victim]).await?;
        let since = self.history.now();
        self.until("the other members commit an entry", async |this| {
            this.history.has_call(since, |call| call.namespace == SENTINEL && matches!(call.answer, Answer::Ids(_)))
        })
        .await?;
        if self.random.bool() {
            self.machines.roll_back(victim).await?;
        } else {
            self.machines.restore(victim).await?;
        }
        self.machines.distribute_keys()
    }
}
