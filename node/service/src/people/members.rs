//! The people of a team: listing them, changing their roles, and removing them.

use stint_model::domain::permit::{ManageTeam, Permit};
use stint_model::domain::person::{Person, PersonId, Rank, Role};
use stint_model::ports::link_store::StoreError;

use super::{ManagePeople, PeopleError};

/// A person of the sender's team, and what the sender can do about them.
#[derive(Clone, Debug)]
pub struct Member {
    /// Who it is.
    pub person: Person,
    /// Whether the sender may change or remove them.
    pub may_change: bool,
    /// Whether the sender may reset their password.
    pub may_reset: bool,
    /// Set if they are the sender, and nobody else has this rank.
    pub last: Option<Rank>,
}

/// From where a person is removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Removal {
    /// From the sender's team. An operator can work in every team, and so is always removed from all.
    FromTeam,
    /// From all teams, which only an operator can do.
    Everywhere,
}

impl Member {
    /// Refuses a change to `rank`, or a removal, that the sender may not make or hasn't confirmed.
    fn check(&self, rank: Option<Rank>, is_confirmed: bool) -> Result<(), PeopleError> {
        match self.last {
            _ if !self.may_change => Err(PeopleError::OperatorsOnly),
            Some(last) if rank < Some(last) && !is_confirmed => Err(PeopleError::Last(last)),
            _ => Ok(()),
        }
    }
}

impl ManagePeople {
    /// The people of the sender's team. An operator also sees all operators, and who was removed from all teams.
    pub async fn members(&self, by: &Permit<ManageTeam>) -> Result<Vec<Person>, StoreError> {
        self.store.list_people(by.caller.owner, by.is_operator()).await
    }

    /// One of [`ManagePeople::members`].
    pub async fn member(&self, by: &Permit<ManageTeam>, id: PersonId) -> Result<Member, PeopleError> {
        let (team, mut others) = (by.caller.owner, self.members(by).await?);
        let person = others.swap_remove(others.iter().position(|it| it.id == id).ok_or(PeopleError::NoPerson)?);
        let is_admin = |person: &Person| person.role_in(team) == Some(Role::TeamAdmin);
        let last = if by.person != Some(id) {
            None
        } else if person.is_operator && others.iter().all(|other| !other.is_operator) {
            Some(Rank::Operator)
        } else {
            (is_admin(&person) && !others.iter().any(is_admin)).then_some(Rank::TEAM_ADMIN)
        };
        let may_change = by.is_operator() || !(person.is_operator || person.is_removed);
        let may_reset = !person.is_from_provider() && self.authority_of(by).await?.governs(&person);
        Ok(Member { person, may_change, may_reset, last })
    }

    /// Changes what somebody may do in the sender's team. Any other rank than that of an operator ends being one.
    pub async fn set_rank(
        &self,
        by: &Permit<ManageTeam>,
        id: PersonId,
        rank: Rank,
        is_confirmed: bool,
    ) -> Result<Person, PeopleError> {
        let (team, member) = (by.caller.owner, self.member(by, id).await?);
        if rank == Rank::Operator && !by.is_operator() {
            return Err(PeopleError::OperatorsOnly);
        }
        member.check(Some(rank), is_confirmed)?;
        let person = member.person;
        if person.is_from_provider() {
            return Err(PeopleError::FromProvider);
        }
        let changing = async {
            if person.is_operator && rank != Rank::Operator {
                // An unused invitation must not make them one again.
                self.store.withdraw_invitations(&person.address, None).await?;
            }
            self.store.set_role(id, team, Some(rank.role())).await?;
            if by.is_operator() { self.store.set_operator(id, rank == Rank::Operator).await } else { Ok(()) }
        };
        let details = format!("{} is {} in `{}`", person.account(), rank.as_str(), by.team_name);
        self.change(by, ("person.role", details), id, changing).await?;
        Ok(person)
    }

    /// Removes somebody, and ends their sessions. Their links and the API keys that they made stay with the team.
    pub async fn remove(
        &self,
        by: &Permit<ManageTeam>,
        id: PersonId,
        removal: Removal,
        is_confirmed: bool,
    ) -> Result<Person, PeopleError> {
        let member = self.member(by, id).await?;
        if removal == Removal::Everywhere && !by.is_operator() {
            return Err(PeopleError::OperatorsOnly);
        }
        member.check(None, is_confirmed)?;
        let person = member.person;
        let team = (removal == Removal::FromTeam && !person.is_operator).then_some(by.caller.owner);
        let removing = async {
            if !person.is_from_provider() {
                // An unused invitation must not bring them back.
                self.store.withdraw_invitations(&person.address, team).await?;
            }
            self.store.remove_person(&person, team, self.new_stamp()).await
        };
        let from = team.map_or_else(|| "all teams".to_owned(), |_| format!("`{}`", by.team_name));
        self.change(by, ("person.remove", format!("{} from {from}", person.account())), id, removing).await?;
        Ok(person)
    }

    /// Undoes the removal of somebody from single sign-on. They get their roles when they next sign in.
    pub async fn let_back_in(&self, by: &Permit<ManageTeam>, id: PersonId) -> Result<Person, PeopleError> {
        let member = self.member(by, id).await?;
        member.check(None, true)?;
        let team = (!member.person.is_removed).then_some(by.caller.owner);
        let into = team.map_or_else(|| "all teams".to_owned(), |_| format!("`{}`", by.team_name));
        let details = format!("{} into {into}", member.person.account());
        self.change(by, ("person.readmit", details), id, self.store.let_back_in(id, team)).await?;
        Ok(member.person)
    }
}
