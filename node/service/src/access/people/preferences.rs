//! What a team chooses for its pages: the default domain of new links, and the colour of QR codes.

use stint_model::access::OwnerId;
use stint_model::access::permit::{ManageTeam, Permit};
use stint_model::links::short_domain::{DomainId, ShortDomain};
use stint_model::ports::store_error::StoreError;
use stint_model::values::color::DarkColor;

use super::ManagePeople;

impl ManagePeople {
    /// `None` is the first domain. The domain may have been closed or removed since the team chose it.
    pub async fn default_domain_of(&self, team: OwnerId) -> Result<Option<DomainId>, StoreError> {
        self.store.default_domain(team).await
    }

    pub async fn choose_default_domain(
        &self,
        by: &Permit<ManageTeam>,
        domain: Option<&ShortDomain>,
    ) -> Result<(), StoreError> {
        let details = format!("{} for `{}`", domain.map_or("the first domain", |domain| &domain.host), by.team_name);
        let saving = self.store.set_default_domain(by.caller.owner, domain.map(|domain| domain.id));
        self.audit.record(by, "team.domain", details, saving).await
    }

    /// The colour of the team's QR codes. Reading it needs no permit, because printed codes show it anyway.
    pub async fn color_of(&self, team: OwnerId) -> Result<Option<DarkColor>, StoreError> {
        self.store.team_color(team).await
    }

    /// Chooses the colour of the sender's team.
    pub async fn choose_color(&self, by: &Permit<ManageTeam>, color: DarkColor) -> Result<(), StoreError> {
        let details = format!("{color} for `{}`", by.team_name);
        self.audit.record(by, "team.color", details, self.store.set_team_color(by.caller.owner, color)).await
    }
}
