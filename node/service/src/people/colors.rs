//! The colour of a team's QR codes.

use stint_model::domain::access::OwnerId;
use stint_model::domain::color::DarkColor;
use stint_model::domain::permit::{ManageTeam, Permit};
use stint_model::ports::link_store::StoreError;

use super::ManagePeople;

impl ManagePeople {
    /// The colour that the team has chosen. It is no secret, because it is printed.
    pub async fn color_of(&self, team: OwnerId) -> Result<Option<DarkColor>, StoreError> {
        self.store.team_color(team).await
    }

    /// Chooses the colour of the sender's team.
    pub async fn choose_color(&self, by: &Permit<ManageTeam>, color: DarkColor) -> Result<(), StoreError> {
        let details = format!("{color} for `{}`", by.team_name);
        self.audit.record(by, "team.color", details, self.store.set_team_color(by.caller.owner, color)).await
    }
}
