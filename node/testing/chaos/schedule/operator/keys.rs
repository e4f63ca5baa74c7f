//! The services' API key, in the database or in each machine's file.

use anyhow::Context as _;

use super::{Operator, Printed};
use crate::schedule::commands;

impl Operator {
    /// Gives the services a new key, whatever has become of the old one.
    pub(super) async fn create_key(&mut self) -> anyhow::Result<()> {
        let name = format!("service-{}", self.history.now().as_millis());
        if self.machines.setup.has_database() {
            let printed = self.insist(&commands::create_key(&name, None)).await?;
            return self.use_key_in_database(&printed);
        }
        let printed = self.run(&commands::create_key(&name, Some(&self.machines.keys_file()))).await?;
        self.machines.distribute_keys()?;
        self.hand_out_key(&printed);
        Ok(())
    }

    pub(super) async fn rotate_key(&mut self) -> anyhow::Result<()> {
        let Some(old) = self.key_id else { return self.create_key().await };
        let printed = self.run(&commands::rotate_key(old)).await?;
        self.use_key_in_database(&printed)?;
        self.run(&commands::revoke_key(old)).await.map(drop)
    }

    fn use_key_in_database(&mut self, printed: &Printed) -> anyhow::Result<()> {
        let (_, after) = printed.stderr.split_once("created API key ").context("the command names the new key")?;
        let digits: String = after.chars().take_while(char::is_ascii_digit).collect();
        self.key_id = Some(digits.parse()?);
        self.hand_out_key(printed);
        Ok(())
    }

    fn hand_out_key(&self, printed: &Printed) {
        self.callers.instruct(|instructions| printed.stdout.trim().clone_into(&mut instructions.service_key));
    }
}
