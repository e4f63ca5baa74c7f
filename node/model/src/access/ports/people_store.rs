//! The storage of teams, people and invitations.

use async_trait::async_trait;

pub use crate::access::person::Team;
use crate::access::person::{Address, Person, PersonId, Rank, Role, Stamp};
use crate::access::{ApiKeyHash, OwnerId};
use crate::ports::store_error::StoreError;
use crate::values::color::DarkColor;
use crate::values::domain_id::DomainId;
use crate::values::label::Title;
use crate::values::timestamp::UnixMs;

/// A person to store.
#[derive(Clone, Copy, Debug)]
pub struct NewPerson<'a> {
    pub address: &'a Address,
    pub name: &'a Title,
    /// A session of this person is valid only if it contains this stamp.
    pub stamp: Stamp,
}

/// Who has made an invitation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Inviter {
    Person(PersonId),
    /// Somebody who had signed in with this API key.
    Key(ApiKeyHash),
}

/// An invitation, without its secret. A team has at most one for each address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Invitation {
    /// The SHA-256 of the secret in the invitation's URL.
    pub hash: [u8; 32],
    /// The team that invites.
    pub team: Team,
    /// Who is invited.
    pub address: Address,
    /// The rank that the invited person gets. `None` for a password reset.
    pub rank: Option<Rank>,
    pub inviter: Inviter,
    pub expires_at: UnixMs,
}

/// Something that keeps a team from being removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Holding {
    /// People other than operators.
    People,
    /// API keys that work.
    Keys,
    /// Links that aren't deleted.
    Links,
    /// Links in the bin.
    Bin,
    /// A short domain whose list of allowed teams includes the team.
    Domain,
}

/// Stores teams, people and invitations.
#[async_trait]
pub trait PeopleStore: Send + Sync + std::fmt::Debug + 'static {
    /// All owners except `anonymous` and the removed ones, sorted by name.
    async fn teams(&self) -> Result<Vec<Team>, StoreError>;

    /// The name of an owner that wasn't removed.
    async fn team_name(&self, id: OwnerId) -> Result<Option<Title>, StoreError>;

    /// The owner with exactly this name, unless it was removed.
    async fn find_team(&self, name: &str) -> Result<Option<Team>, StoreError>;

    /// The owner with this name. If there is none, a new one is created.
    async fn put_team(&self, name: &Title) -> Result<Team, StoreError>;

    /// Renames a team. Returns false, and changes nothing, if it was renamed in the meantime or `name` is taken.
    async fn rename_team(&self, team: &Team, name: &Title) -> Result<bool, StoreError>;

    /// What keeps a team from being removed at this time.
    async fn holdings(&self, team: OwnerId, now: UnixMs) -> Result<Vec<Holding>, StoreError>;

    /// Removes a team with its invitations and shared statistics. Its name can be used again, but its ID can't. Returns
    /// false, and changes nothing, if the team has [`PeopleStore::holdings`].
    async fn remove_team(&self, team: OwnerId, now: UnixMs) -> Result<bool, StoreError>;

    /// Whether anybody has a password.
    async fn has_passwords(&self) -> Result<bool, StoreError>;

    /// Finds a person by their number.
    async fn find_person(&self, id: PersonId) -> Result<Option<Person>, StoreError>;

    /// Finds the person who signs in with this address and a password.
    async fn find_by_address(&self, address: &Address) -> Result<Option<Person>, StoreError>;

    /// Finds the person whom a provider of single sign-on knows by this subject.
    async fn find_vouched(&self, issuer: &str, subject: &str) -> Result<Option<Person>, StoreError>;

    /// Everybody, or everybody with this address, sorted by address.
    async fn all_people(&self, address: Option<&Address>) -> Result<Vec<Person>, StoreError>;

    /// The people of a team, including those removed from it, sorted by address. `for_operator` adds all operators.
    async fn list_people(&self, team: OwnerId, for_operator: bool) -> Result<Vec<Person>, StoreError>;

    /// Stores a person with a password. `None` if somebody with a password has this address.
    async fn insert_person(&self, new: NewPerson<'_>, password_hash: &str) -> Result<Option<PersonId>, StoreError>;

    /// Stores a person from single sign-on, or updates their name and address. `None` if they were removed from all
    /// teams.
    async fn put_vouched(
        &self,
        new: NewPerson<'_>,
        issuer: &str,
        subject: &str,
    ) -> Result<Option<PersonId>, StoreError>;

    async fn rename_person(&self, id: PersonId, name: &Title) -> Result<(), StoreError>;

    /// Replaces a person's password, deletes their password reset links, and ends their sessions by replacing their
    /// stamp. Returns false, and keeps the password, if the stored stamp or operator flag differs from `person`.
    async fn set_password(&self, person: &Person, password_hash: &str, stamp: Stamp) -> Result<bool, StoreError>;

    /// Grants or revokes a person's operator rights.
    async fn set_operator(&self, id: PersonId, is_operator: bool) -> Result<(), StoreError>;

    /// Gives a person a role in a team, unless they are marked as removed from it. `None` takes the role away.
    async fn set_role(&self, id: PersonId, team: OwnerId, role: Option<Role>) -> Result<(), StoreError>;

    /// Replaces a person's stamp, which ends all their sessions.
    async fn end_sessions(&self, id: PersonId, stamp: Stamp) -> Result<(), StoreError>;

    /// Takes all roles from a person, and replaces their stamp to end their sessions. Where the person is marked as
    /// removed, that mark stays.
    async fn end_rights(&self, id: PersonId, stamp: Stamp) -> Result<(), StoreError>;

    /// Removes a person from a team, and replaces their stamp to end their sessions. With `None`, removes them from
    /// all, and erases their name and address. Somebody from single sign-on is marked as removed.
    async fn remove_person(&self, person: &Person, team: Option<OwnerId>, stamp: Stamp) -> Result<(), StoreError>;

    /// Clears the "removed" mark that [`PeopleStore::remove_person`] set. The person gets their role back only at their
    /// next sign-in.
    async fn let_back_in(&self, id: PersonId, team: Option<OwnerId>) -> Result<(), StoreError>;

    /// Deletes the invitations that a person may no longer make. Also deletes a person without rights, unless the row
    /// must remember that an admin removed them. If single sign-on took the last role away, the person stays while they
    /// have API keys or shared statistics, so that an admin can still find and revoke these.
    async fn tidy_person(&self, id: PersonId) -> Result<(), StoreError>;

    /// Stores an invitation in place of the team's earlier one for its address. Deletes all that have expired by `now`.
    async fn put_invitation(&self, invitation: &Invitation, now: UnixMs) -> Result<(), StoreError>;

    /// Finds an invitation that hasn't expired.
    async fn find_invitation(&self, hash: &[u8; 32], now: UnixMs) -> Result<Option<Invitation>, StoreError>;

    /// The invitations of a team that haven't expired, sorted by address.
    async fn list_invitations(&self, team: OwnerId, now: UnixMs) -> Result<Vec<Invitation>, StoreError>;

    /// The invitations that a person has made for a team, or for all with `None`, and that haven't expired.
    async fn invitations_made_by(
        &self,
        person: PersonId,
        team: Option<OwnerId>,
        now: UnixMs,
    ) -> Result<Vec<Invitation>, StoreError>;

    /// Deletes an invitation. Of all callers, at most one gets true.
    async fn use_invitation(&self, hash: &[u8; 32]) -> Result<bool, StoreError>;

    /// Deletes a team's invitation for an address, or those of all teams with `None`.
    async fn withdraw_invitations(&self, address: &Address, team: Option<OwnerId>) -> Result<(), StoreError>;

    /// The colour that a team has chosen for its QR codes.
    async fn team_color(&self, team: OwnerId) -> Result<Option<DarkColor>, StoreError>;

    /// Sets the colour of a team's QR codes.
    async fn set_team_color(&self, team: OwnerId, color: DarkColor) -> Result<(), StoreError>;

    /// The domain that the team's forms for new links preselect. `None` is the first domain.
    async fn default_domain(&self, team: OwnerId) -> Result<Option<DomainId>, StoreError>;

    async fn set_default_domain(&self, team: OwnerId, domain: Option<DomainId>) -> Result<(), StoreError>;
}
