//! Offboarding: lists a person's accounts, and the API keys, invitations and shared statistics that they have made. One
//! request revokes the chosen items.
//!
//! **Invariant: the sender sees and revokes only what they could revoke elsewhere too.** For a team admin, that is what
//! belongs to their team. The one exception: a person's `admin` keys are revoked with their last role, because the
//! person could use them to undo the removal.
//!
//! **Invariant: nobody is removed or demoted while the fate of one of their keys is open.** No default is safe: the
//! person may still know a key that is kept, and production may use one that they have only rotated.

use std::collections::HashSet;

use stint_model::access::Scope;
use stint_model::access::permit::{ManageTeam, Permit};
use stint_model::access::person::{Person, PersonId, Rank};
use stint_model::access::ports::key_store::KeyRecord;
use stint_model::access::ports::people_store::Invitation;
use stint_model::links::ports::shared_stats::{About, Shareable};
use stint_model::ports::store_error::StoreError;

use crate::access::keys::ManageKeys;
use crate::access::keys::of_teams::{ALL_KEYS, are_for_links};
use crate::access::people::members::{Intent, Member, Removal};
use crate::access::people::{ManagePeople, PeopleError};
use crate::links::stats::shared::{ShareStats, Shown};

/// The most keys, invitations and shared statistics (each) that are listed for one account. More appear once the listed
/// items are revoked.
pub const MAX_LISTED: usize = 200;

/// Finds and revokes the access of a person who leaves.
#[derive(Clone, Copy, Debug)]
pub struct Leavers<'a> {
    pub people: &'a ManagePeople,
    pub keys: &'a ManageKeys,
    pub shares: &'a ShareStats,
}

/// Something that gives access besides a person's own account.
#[derive(Clone, Debug)]
pub enum Access {
    /// Another account with the same address, possibly somebody else's. Revoking removes the account from all teams.
    Account(Person),
    /// An API key that one of the person's accounts has made.
    Key(KeyRecord),
    /// An open invitation that one of the person's accounts has made.
    Invitation(Invitation),
    /// Statistics that one of the person's accounts has shared.
    Share(Shareable, Shown),
}

/// A person, and what else gives them access.
#[derive(Clone, Debug)]
pub struct Footprint {
    pub member: Member,
    /// The person's other accounts, API keys, invitations and shared statistics.
    pub access: Vec<Access>,
    /// Whether there may be more than is listed.
    pub is_cut: bool,
}

/// What the sender has chosen, by [`Access::id`].
#[derive(Clone, Debug, Default)]
pub struct Choices {
    pub end: HashSet<String>,
    /// The API keys that are to keep working.
    pub keep: HashSet<String>,
    /// The choice for all other API keys, also for those that didn't fit into the list.
    pub other_keys: Option<KeyFate>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyFate {
    End,
    Keep,
}

/// The result of an attempt to change a person's rank.
#[derive(Clone, Debug)]
pub enum RankChange {
    /// The rank was changed, and so many keys were revoked: chosen ones, and those with the scope `admin`.
    Done { person: Person, chosen_keys: usize, admin_keys: usize },
    /// Nothing was changed. The person could no longer make these keys, and at least one still needs a choice.
    Undecided(Person, Vec<KeyRecord>),
}

/// The result of revoking a person's access.
#[derive(Clone, Debug)]
pub struct Ended {
    /// The person before the removal, and the access that remains.
    pub left: Footprint,
    /// How many of the chosen items were revoked.
    pub count: usize,
    /// How many keys with the scope `admin` were revoked besides.
    pub admin_keys: usize,
}

impl Access {
    /// The value that identifies this item in a form, such as `key-7`.
    pub fn id(&self) -> String {
        match self {
            Self::Account(person) => format!("account-{}", person.id.0),
            Self::Key(key) => key_id(key),
            Self::Invitation(invitation) => format!("invitation-{}", hex::encode(&invitation.hash[..8])),
            Self::Share(what, _) => format!("share-{}", what.subject().number()),
        }
    }
}

/// The [`Access::id`] of a key.
pub fn key_id(key: &KeyRecord) -> String {
    format!("key-{}", key.id)
}

/// Whether a key needs no choice, because it is revoked anyway when `person` stops being an operator.
pub fn ends_with(key: &KeyRecord, person: PersonId) -> bool {
    key.made_by == Some(person) && key.scopes.allow(Scope::Admin)
}

impl Choices {
    fn ends(&self, access: &Access) -> bool {
        match access {
            Access::Key(key) => self.ends_key(key),
            _ => self.end.contains(&access.id()),
        }
    }

    fn ends_key(&self, key: &KeyRecord) -> bool {
        self.fate_of(key) == Some(KeyFate::End)
    }

    /// `None` if the sender still has to choose.
    fn fate_of(&self, key: &KeyRecord) -> Option<KeyFate> {
        let id = key_id(key);
        if self.end.contains(&id) {
            Some(KeyFate::End)
        } else if self.keep.contains(&id) {
            Some(KeyFate::Keep)
        } else {
            self.other_keys
        }
    }
}

/// Whether a person could make this key, if they had `rank` in the sender's team.
fn could_make(key: &KeyRecord, person: &Person, rank: Option<Rank>, by: &Permit<ManageTeam>) -> bool {
    let rank_in_its_team =
        if key.owner == by.caller.owner { rank } else { person.role_in(key.owner).map(Rank::Member) };
    rank == Some(Rank::Operator) || (rank_in_its_team == Some(Rank::TEAM_ADMIN) && are_for_links(key.scopes))
}

impl Leavers<'_> {
    /// A person, and their access as far as the sender may end it.
    pub async fn footprint(&self, by: &Permit<ManageTeam>, id: PersonId) -> Result<Footprint, PeopleError> {
        self.footprint_with(by, id, MAX_LISTED).await
    }

    async fn footprint_with(
        &self,
        by: &Permit<ManageTeam>,
        id: PersonId,
        max_keys: usize,
    ) -> Result<Footprint, PeopleError> {
        let member = self.people.member(by, id).await?;
        let mut footprint = Footprint { member, access: Vec::new(), is_cut: false };
        if !footprint.member.may_change {
            return Ok(footprint);
        }
        let mut makers = vec![id];
        if by.is_operator() && !footprint.member.person.is_erased() {
            let namesakes = self.people.store.all_people(Some(&footprint.member.person.address)).await?;
            for other in namesakes.into_iter().filter(|other| other.id != id) {
                makers.push(other.id);
                footprint.access.push(Access::Account(other));
            }
        }
        for maker in makers {
            self.add_made(by, maker, max_keys, &mut footprint).await?;
        }
        Ok(footprint)
    }

    /// Changes a person's rank in the sender's team, after revoking the chosen keys of those that they could no longer
    /// make.
    pub async fn set_rank(
        &self,
        by: &Permit<ManageTeam>,
        id: PersonId,
        rank: Rank,
        choices: &Choices,
        intent: Intent<'_>,
    ) -> Result<RankChange, PeopleError> {
        let member = self.people.member(by, id).await?;
        member.check_rank(by, rank, intent)?;
        let person = member.person;
        let mut keys = self.keys.made_by(by, id, ALL_KEYS).await?;
        keys.retain(|key| could_make(key, &person, member.rank, by) && !could_make(key, &person, Some(rank), by));
        keys.retain(|key| !ends_with(key, id));
        if keys.iter().any(|key| choices.fate_of(key).is_none()) {
            return Ok(RankChange::Undecided(person, keys));
        }
        keys.retain(|key| choices.ends_key(key));
        for key in &keys {
            self.keys.revoke_as(by, key.id).await?;
        }
        let admin_keys = self.people.set_rank(by, &person, rank).await?;
        Ok(RankChange::Done { person, chosen_keys: keys.len(), admin_keys })
    }

    /// Revokes the chosen access, and then removes the person if there is a `removal`.
    ///
    /// # Errors
    /// [`PeopleError`]. Nothing was revoked, unless the store failed. The person is removed last, so that after a
    /// failure their page still lists the remaining access.
    pub async fn end(
        &self,
        by: &Permit<ManageTeam>,
        id: PersonId,
        choices: &Choices,
        removal: Option<Removal>,
        intent: Intent<'_>,
    ) -> Result<Ended, PeopleError> {
        let mut left = self.footprint_with(by, id, ALL_KEYS).await?;
        let person = &left.member.person;
        let is_last_role = person.is_operator || person.roles().all(|(team, _)| team.id == by.caller.owner);
        let leaves_all = removal.is_some_and(|removal| removal == Removal::Everywhere || is_last_role);
        let mut choices = choices.clone();
        if let Some(removal) = removal {
            left.member.check_removal(by, removal, intent)?;
            for access in &left.access {
                let Access::Key(key) = access else { continue };
                if !leaves_all && key.owner != by.caller.owner {
                    // The person stays in that team, so only a choice for this very key ends it.
                    choices.keep.insert(key_id(key));
                } else if !ends_with(key, id) && choices.fate_of(key).is_none() {
                    return Err(PeopleError::UndecidedKeys);
                }
            }
        }
        let ending: Vec<Access> = left.access.extract_if(.., |access| choices.ends(access)).collect();
        for access in &ending {
            if let Access::Account(other) = access {
                self.people.member(by, other.id).await?.check_removal(by, Removal::Everywhere, intent)?;
            }
        }
        // Accounts come first in the list, but must be removed after their keys, invitations and shared statistics.
        let (accounts, made) = ending.split_at(ending.partition_point(|access| matches!(access, Access::Account(_))));
        for access in made.iter().rev() {
            self.end_one(by, access).await?;
        }
        if left.is_cut {
            // The list was truncated, so read it again to report all remaining access.
            left = self.footprint_with(by, id, ALL_KEYS).await?;
            left.access.retain(|access| !choices.ends(access));
        }
        let mut leaving: Vec<_> = accounts
            .iter()
            .filter_map(|access| if let Access::Account(other) = access { Some(other.id) } else { None })
            .collect();
        if leaves_all {
            leaving.push(id);
        }
        let mut revoked = Vec::new();
        for maker in leaving {
            revoked.extend(self.keys.revoke_admin_keys(by, maker).await?);
        }
        left.access.retain(|access| !matches!(access, Access::Key(key) if revoked.contains(&key.id)));
        for access in accounts {
            self.end_one(by, access).await?;
        }
        match removal {
            Some(removal) => self.people.remove(by, &left.member.person, removal).await?,
            None if ending.is_empty() => {}
            None => self.people.store.tidy_person(id).await?,
        }
        Ok(Ended { left, count: ending.len(), admin_keys: revoked.len() })
    }

    async fn add_made(
        &self,
        by: &Permit<ManageTeam>,
        maker: PersonId,
        max_keys: usize,
        to: &mut Footprint,
    ) -> Result<(), StoreError> {
        let keys = self.keys.made_by(by, maker, max_keys).await?;
        let invitations = self.people.store.invitations_made_by(maker, by.only_team(), self.people.now()).await?;
        let shares = self.shares.store.shares_made_by(maker, by.only_team(), MAX_LISTED).await?;
        to.is_cut |= keys.len() >= max_keys || invitations.len().max(shares.len()) >= MAX_LISTED;
        to.access.extend(keys.into_iter().map(Access::Key));
        to.access.extend(invitations.into_iter().take(MAX_LISTED).map(Access::Invitation));
        for what in shares {
            let shown = self.shares.find(what.clone()).await?;
            to.access.extend(shown.map(|shown| Access::Share(what, shown)));
        }
        Ok(())
    }

    async fn end_one(&self, by: &Permit<ManageTeam>, access: &Access) -> Result<(), PeopleError> {
        match access {
            Access::Account(person) => self.people.remove(by, person, Removal::Everywhere).await?,
            Access::Key(key) => drop(self.keys.revoke_as(by, key.id).await?),
            Access::Invitation(invitation) => match self.people.withdraw_as(by, invitation).await {
                // The invitation was just used or withdrawn. Continue with the other items.
                Err(PeopleError::NoInvitation) => {}
                withdrawn => withdrawn?,
            },
            Access::Share(what, _) => {
                let details = match what.about {
                    About::Link(key) => self.shares.stats.lists.codec.code(key).as_str().to_owned(),
                    About::Tag(_) => "a tag".to_owned(),
                };
                let stopping = self.shares.store.stop_sharing(what);
                self.shares.audit.record(by, "statistics.stop_sharing", details, stopping).await?;
            }
        }
        Ok(())
    }
}
