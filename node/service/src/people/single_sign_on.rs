//! Lets in the people for whom a provider of single sign-on vouches.
//!
//! They are identified by issuer and subject, never by their address. So they never become the person who has a
//! password with the same address.

use std::time::Duration;

use stint_model::domain::access::OwnerId;
use stint_model::domain::identity::{Credential, Identity};
use stint_model::domain::label::Title;
use stint_model::domain::person::{Person, Role, Team};
use stint_model::ports::link_store::StoreError;
use stint_model::ports::people_store::NewPerson;

use super::{ManagePeople, PeopleError, SignedIn, Vouched};

/// How long a session lasts. The provider is asked only at a sign-in, so leaving a group there takes effect after this.
const LIFETIME: Duration = Duration::from_hours(12);

impl ManagePeople {
    /// Signs somebody in. What the provider says replaces their address, name and roles, also in their other sessions.
    ///
    /// # Errors
    /// [`PeopleError::Removed`], [`PeopleError::NoRole`], [`PeopleError::Address`] or [`PeopleError::Store`].
    pub async fn admit(&self, vouched: Vouched) -> Result<SignedIn, PeopleError> {
        let Vouched { issuer, subject, address, name, roles, is_operator } = vouched;
        let new = NewPerson { address: &address.parse()?, name: &name, is_operator, stamp: self.new_stamp() };
        let id = self.store.put_vouched(new, &issuer, &subject).await?.ok_or(PeopleError::Removed)?;
        let before = self.store.find_person(id).await?.ok_or(PeopleError::NoRole)?;
        let replaced = self.replace_roles(&before, &roles).await;
        self.known.forget(id);
        replaced?;
        self.store.tidy_person(id).await?;
        let person = self.store.find_person(id).await?.ok_or(PeopleError::NoRole)?;
        // Somebody without a role is only kept if they were removed from a team.
        let team = person.first_team().ok_or(PeopleError::Removed)?;
        Ok(SignedIn { credential: Credential::of(&person, team), lifetime: LIFETIME })
    }

    async fn replace_roles(&self, person: &Person, roles: &[(Title, Role)]) -> Result<(), StoreError> {
        let wanted = |name: &Title| roles.iter().filter(|(team, _)| team == name).map(|(_, role)| *role).max();
        let mut changes: Vec<(Team, Option<Role>)> = Vec::new();
        for (team, role) in person.roles() {
            changes.extend((wanted(&team.name) != Some(role)).then(|| (team.clone(), wanted(&team.name))));
        }
        for (name, _) in roles {
            let is_known = person.memberships.iter().any(|membership| membership.team.name == *name)
                || changes.iter().any(|(team, _)| team.name == *name);
            if !is_known {
                let team = self.store.put_team(name).await?;
                changes.extend((team.id != OwnerId::ANONYMOUS).then(|| (team, wanted(name))));
            }
        }
        for (team, role) in changes {
            let by = Identity::without_rights(person.account(), &team);
            let role_name = role.map_or("nothing", Role::as_str);
            let details = format!("{} is {role_name} in `{}`, as the provider says", person.account(), team.name);
            self.audit.record(&by, "person.role", details, self.store.set_role(person.id, team.id, role)).await?;
        }
        Ok(())
    }
}
