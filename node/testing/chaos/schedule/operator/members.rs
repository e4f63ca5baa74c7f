//! Changes of the group's members.

use anyhow::Context as _;

use super::Operator;
use crate::schedule::commands;

impl Operator {
    pub(super) async fn change_members(&mut self) -> anyhow::Result<()> {
        match self.random.u8(..3) {
            0 => {
                let member = self.pick(&self.machines.members());
                if self.random.bool() {
                    self.machines.kill(&[member]).await?;
                    self.make_changes().await;
                }
                self.replace_member(member).await
            }
            1 => {
                let number = self.machines.new_number();
                self.add_for_a_while(number).await
            }
            // The manual asks for a higher number than all earlier ones, but an operator can make this mistake.
            _ => self.add_for_a_while(u64::from(100_u32.saturating_sub(self.step).max(1))).await,
        }
    }

    /// Removes a member, whether it runs or not, and adds its machine again with an empty disk.
    pub(super) async fn replace_member(&mut self, index: usize) -> anyhow::Result<()> {
        let (old_number, _) = self.identity_of(index)?;
        self.insist(&commands::remove_member(old_number)).await?;
        self.machines.kill(&[index]).await?;
        self.machines.renew_member(index)?;
        self.machines.start(index)?;
        let (number, address) = self.identity_of(index)?;
        self.insist(&commands::add_member(number, &address)).await.map(drop)
    }

    /// Adds one more member, unless the group refuses its number, and removes it again after some changes.
    async fn add_for_a_while(&mut self, number: u64) -> anyhow::Result<()> {
        let index = self.machines.add_member(number).await?;
        self.machines.start(index)?;
        let (_, address) = self.identity_of(index)?;
        let mut is_added = false;
        self.until("the member is added or refused", async |this| {
            let added = this.run(&commands::add_member(number, &address)).await;
            is_added = added.is_ok();
            added.err().is_none_or(|error| error.to_string().contains("a higher number"))
        })
        .await?;
        if is_added {
            self.make_changes().await;
            self.insist(&commands::remove_member(number)).await?;
        }
        self.machines.kill(&[index]).await?;
        self.machines.all.remove(index);
        Ok(())
    }

    fn identity_of(&self, index: usize) -> anyhow::Result<(u64, String)> {
        let machine = &self.machines.all[index];
        machine.number().zip(machine.address()).context("the machine has no member")
    }
}
