//! The people of a team: listing them, changing their roles, and removing them.

use stint_model::access::permit::{Administer, ManageTeam, Permit};
use stint_model::access::person::{Person, PersonId, Rank, Role};
use stint_model::ports::store_error::StoreError;

use super::{ManagePeople, PeopleError};

/// A person whom the sender may see, and what the sender can do about them.
#[derive(Clone, Debug)]
pub struct Member {
    pub person: Person,
    /// Whether [`ManagePeople::members`] lists the person. Only an operator can see unlisted people.
    pub is_listed: bool,
    /// The person's rank in the sender's team.
    pub rank: Option<Rank>,
    /// Whether the sender may change or remove them.
    pub may_change: bool,
    /// Whether the sender may reset their password.
    pub may_reset: bool,
    /// Set if the person is the sender, and is the last operator or the team's last admin.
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

/// What the sender knew when they asked for a change.
#[derive(Clone, Copy, Debug, Default)]
pub struct Intent<'a> {
    /// The [`Member::version`] that the sender saw.
    pub seen: Option<&'a str>,
    /// Whether the sender has confirmed stepping down as the last operator or team admin.
    pub is_confirmed: bool,
}

impl Member {
    /// A version that forms send back, to detect a concurrent change of the person's rank.
    pub fn version(&self) -> &'static str {
        self.rank.map_or("none", Rank::as_str)
    }

    /// Refuses a change to `rank`, or a removal, that the sender may not make or hasn't confirmed.
    fn check(&self, rank: Option<Rank>, is_confirmed: bool) -> Result<(), PeopleError> {
        match self.last {
            _ if !self.may_change => Err(PeopleError::OperatorsOnly),
            Some(last) if rank < Some(last) && !is_confirmed => Err(PeopleError::Last(last)),
            _ => Ok(()),
        }
    }

    /// Like [`Self::check`], but also requires that the person is in the sender's team, with the rank that the sender
    /// saw.
    fn check_in_team(&self, rank: Option<Rank>, intent: Intent<'_>) -> Result<(), PeopleError> {
        if intent.seen.is_some_and(|seen| seen != self.version()) {
            return Err(PeopleError::Stale);
        }
        if self.is_listed { self.check(rank, intent.is_confirmed) } else { Err(PeopleError::NoPerson) }
    }

    pub(crate) fn check_rank(
        &self,
        by: &Permit<ManageTeam>,
        rank: Rank,
        intent: Intent<'_>,
    ) -> Result<(), PeopleError> {
        if rank == Rank::Operator && !by.is_operator() {
            return Err(PeopleError::OperatorsOnly);
        }
        self.check_in_team(Some(rank), intent)?;
        if self.person.is_from_provider() { Err(PeopleError::FromProvider) } else { Ok(()) }
    }

    pub(crate) fn check_removal(
        &self,
        by: &Permit<ManageTeam>,
        removal: Removal,
        intent: Intent<'_>,
    ) -> Result<(), PeopleError> {
        match removal {
            Removal::FromTeam => self.check_in_team(None, intent),
            Removal::Everywhere if by.is_operator() => self.check(None, intent.is_confirmed),
            Removal::Everywhere => Err(PeopleError::OperatorsOnly),
        }
    }
}

impl ManagePeople {
    /// The people of all teams, and those who are in none, sorted by address.
    pub async fn everybody(&self, _: &Permit<Administer>) -> Result<Vec<Person>, StoreError> {
        self.store.all_people(None).await
    }

    /// The people of the sender's team. An operator also sees all operators.
    pub async fn members(&self, by: &Permit<ManageTeam>) -> Result<Vec<Person>, StoreError> {
        self.store.list_people(by.caller.owner, by.is_operator()).await
    }

    /// Finds a member of the sender's team. An operator can find any person.
    pub async fn member(&self, by: &Permit<ManageTeam>, id: PersonId) -> Result<Member, PeopleError> {
        let (team, mut others) = (by.caller.owner, self.members(by).await?);
        let place = others.iter().position(|it| it.id == id);
        let person = match place {
            Some(place) => others.swap_remove(place),
            None if by.is_operator() => self.store.find_person(id).await?.ok_or(PeopleError::NoPerson)?,
            None => return Err(PeopleError::NoPerson),
        };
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
        Ok(Member { is_listed: place.is_some(), rank: person.rank_in(team), person, may_change, may_reset, last })
    }

    /// Changes a person's rank in the sender's team, after [`Member::check_rank`]. Making them an operator keeps their
    /// team roles. Giving an operator another role removes their operator rights and revokes their `admin` keys, and the
    /// kept roles apply again. Returns how many keys were revoked.
    pub(crate) async fn set_rank(
        &self,
        by: &Permit<ManageTeam>,
        person: &Person,
        rank: Rank,
    ) -> Result<usize, StoreError> {
        let (team, id) = (by.caller.owner, person.id);
        // The keys go first, so that after a failure the change can be repeated.
        let is_demoted = person.is_operator && rank != Rank::Operator;
        let revoked = if is_demoted { self.callers.revoke_admin_keys(by, id).await?.len() } else { 0 };
        let changing = async {
            let Rank::Member(role) = rank else { return self.store.set_operator(id, true).await };
            self.store.set_role(id, team, Some(role)).await?;
            if person.is_operator {
                // An unused invitation must not make the person an operator again.
                self.store.withdraw_invitations(&person.address, None).await?;
                self.store.set_operator(id, false).await?;
            }
            Ok(())
        };
        let details = format!("{} is {} in `{}`", person.account(), rank.as_str(), by.team_name);
        self.change(by, ("person.role", details), id, changing).await?;
        Ok(revoked)
    }

    /// Removes somebody, after [`Member::check_removal`], and ends their sessions. Their links stay with the team.
    pub(crate) async fn remove(
        &self,
        by: &Permit<ManageTeam>,
        person: &Person,
        removal: Removal,
    ) -> Result<(), StoreError> {
        let team = (removal == Removal::FromTeam && !person.is_operator).then_some(by.caller.owner);
        let stays_elsewhere = person.roles().any(|(other, _)| Some(other.id) != team);
        let removing = async {
            // Withdraw the person's invitations to this team, or to all teams if this was their last, so they can't
            // return.
            self.store.withdraw_invitations(&person.address, team.filter(|_| stays_elsewhere)).await?;
            self.store.remove_person(person, team, self.new_stamp()).await
        };
        let from = match team {
            Some(_) => format!("`{}`", by.team_name),
            None if person.is_from_provider() => format!("all teams, and listed as `{}`", person.erased_name()),
            None => "all teams".to_owned(),
        };
        self.change(by, ("person.remove", format!("{} from {from}", person.account())), person.id, removing).await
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
