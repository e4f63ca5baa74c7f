//! Lets in the people for whom a provider of single sign-on vouches.
//!
//! They are identified by issuer and subject, never by their address. So they never become the person who has a
//! password with the same address.

use std::time::Duration;

use stint_model::access::OwnerId;
use stint_model::access::admission::{NotAdmitted, team_number};
use stint_model::access::identity::{Credential, Identity};
use stint_model::access::person::{Person, Role, Team};
use stint_model::access::ports::people_store::NewPerson;
use stint_model::ports::store_error::StoreError;
use stint_model::values::label::Title;

use super::{ManagePeople, PeopleError, SignedIn, SsoIdentity};

/// How long a session lasts. Groups are read only at sign-in, so a change at the provider can take this long to apply.
const LIFETIME: Duration = Duration::from_hours(12);

impl ManagePeople {
    /// Signs somebody in. What the provider says replaces their address, name and roles, also in their other sessions.
    ///
    /// # Errors
    /// [`PeopleError::Removed`], [`PeopleError::NoRole`], [`PeopleError::Address`] or [`PeopleError::Store`].
    pub async fn admit(&self, identity: SsoIdentity) -> Result<SignedIn, PeopleError> {
        let SsoIdentity { issuer, subject, address, name, roles, is_operator } = identity;
        let new = NewPerson { address: &address.parse()?, name: &name, stamp: self.new_stamp() };
        let id = self.store.put_vouched(new, &issuer, &subject).await?.ok_or(PeopleError::Removed)?;
        let before = self.store.find_person(id).await?.ok_or(PeopleError::NoRole)?;
        let replaced = self.replace_rights(&before, &roles, is_operator).await;
        self.known.forget(id);
        replaced?;
        self.store.tidy_person(id).await?;
        let person = self.store.find_person(id).await?.ok_or(PeopleError::NoRole)?;
        // `tidy_person` has kept this person. If they have no role, treat them as removed by an admin.
        let team = person.first_team().ok_or(PeopleError::Removed)?;
        Ok(SignedIn { credential: Credential::of(&person, team), lifetime: LIFETIME })
    }

    /// Ends the roles, sessions, invitations and `admin` keys of somebody whom the rules no longer admit. They aren't
    /// barred: the next sign-in that is admitted gives them roles again.
    pub(crate) async fn shut_out(&self, issuer: &str, subject: &str, why: NotAdmitted) -> Result<(), StoreError> {
        let Some(person) = self.store.find_vouched(issuer, subject).await? else { return Ok(()) };
        let Some(team) = person.first_team() else { return Ok(()) };
        let by = Identity::without_rights(person.account(), &team);
        self.callers.revoke_admin_keys(&by, person.id).await?;
        let entry = ("person.refuse", format!("{} has lost all roles: {why}", person.account()));
        self.change(&by, entry, person.id, self.store.end_rights(person.id, self.new_stamp())).await
    }

    /// The placeholder, such as "Removed person 7", under which operators find a person whose name was erased.
    pub(crate) async fn erased_name(&self, issuer: &str, subject: &str) -> Result<Option<Title>, StoreError> {
        Ok(self.store.find_vouched(issuer, subject).await?.filter(Person::is_erased).map(|person| person.name))
    }

    async fn replace_rights(
        &self,
        person: &Person,
        roles: &[(Title, Role)],
        is_operator: bool,
    ) -> Result<(), StoreError> {
        if person.is_operator != is_operator {
            let by = Identity::without_rights(person.account(), &Team::admin());
            if !is_operator {
                self.callers.revoke_admin_keys(&by, person.id).await?;
            }
            let is = if is_operator { "is" } else { "is no longer" };
            let details = format!("{} {is} operator, as the provider says", person.account());
            self.audit.record(&by, "person.role", details, self.store.set_operator(person.id, is_operator)).await?;
        }
        let mut wanted: Vec<(Team, Role)> = Vec::new();
        for (name, role) in roles {
            let team = self.team_of_rule(person, name).await?;
            wanted.extend((team.id != OwnerId::ANONYMOUS).then_some((team, *role)));
        }
        self.replace_roles(person, &wanted).await
    }

    /// The team that a single sign-on rule names, by name or as `#7`. If there is none, it is created.
    async fn team_of_rule(&self, person: &Person, name: &Title) -> Result<Team, StoreError> {
        if let Some(own) = person.memberships.iter().find(|membership| membership.team.name == *name) {
            return Ok(own.team.clone());
        }
        // A team that is literally named `#7`, which the API allows, takes precedence over the team with the ID 7.
        if let Some(id) = team_number(name)
            && self.store.teams().await?.iter().all(|team| team.name != *name)
            && let Some(team) = self.find_team(id).await?
        {
            return Ok(team);
        }
        self.store.put_team(name).await
    }

    async fn replace_roles(&self, person: &Person, roles: &[(Team, Role)]) -> Result<(), StoreError> {
        let wanted = |id: OwnerId| roles.iter().filter(|(team, _)| team.id == id).map(|(_, role)| *role).max();
        let mut changes: Vec<(&Team, Option<Role>)> = Vec::new();
        for (team, role) in person.roles() {
            changes.extend((wanted(team.id) != Some(role)).then(|| (team, wanted(team.id))));
        }
        for (team, _) in roles {
            let is_known = person.memberships.iter().any(|membership| membership.team.id == team.id)
                || changes.iter().any(|(other, _)| other.id == team.id);
            changes.extend((!is_known).then(|| (team, wanted(team.id))));
        }
        for (team, role) in changes {
            let by = Identity::without_rights(person.account(), team);
            let role_name = role.map_or("nothing", Role::as_str);
            let details = format!("{} is {role_name} in `{}`, as the provider says", person.account(), team.name);
            self.audit.record(&by, "person.role", details, self.store.set_role(person.id, team.id, role)).await?;
        }
        Ok(())
    }
}
