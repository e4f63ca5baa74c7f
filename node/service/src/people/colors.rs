//! The colour of a team's QR codes.

use super::ManagePeople;
use crate::domain::access::OwnerId;
use crate::domain::color::DarkColor;
use crate::domain::permit::{ManageTeam, Permit};
use crate::ports::link_store::StoreError;

impl ManagePeople {
    /// The colour that the team has chosen. It is no secret, because it is printed.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn color_of(&self, team: OwnerId) -> Result<Option<DarkColor>, StoreError> {
        self.store.team_color(team).await
    }

    /// Chooses the colour of the sender's team.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn choose_color(&self, by: &Permit<ManageTeam>, color: DarkColor) -> Result<(), StoreError> {
        self.store.set_team_color(by.caller.owner, color).await
    }
}
