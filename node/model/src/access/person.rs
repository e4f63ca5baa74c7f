//! People, their teams, and their roles in them. A team is an owner of links.

use std::fmt;
use std::str::FromStr;

use super::{OwnerId, Scope, Scopes};
use crate::values::label::Title;

/// The longest email address, in bytes, as in SMTP.
pub(crate) const MAX_ADDRESS_LENGTH: usize = 254;

/// The prefix of the name that a team gets when it is removed. The renaming frees its old name.
pub const REMOVED_TEAM: &str = "removed team ";

/// The number of a person.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct PersonId(pub i64);

/// A random number that all sessions of a person contain. Replacing the stamp ends these sessions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stamp(pub i64);

/// An owner of links, other than `anonymous`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Team {
    pub id: OwnerId,
    /// An operator can rename the team.
    pub name: Title,
}

/// What a person may do in a team. Each role includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Role {
    /// Sees the links and their statistics.
    Viewer,
    /// Also creates, changes and deletes links.
    Editor,
    /// Also manages the people and API keys of the team.
    TeamAdmin,
}

/// A role in one team, or the right to do everything in all of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rank {
    Member(Role),
    /// Has the scope `admin`.
    Operator,
}

/// A text that isn't the name of a role.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("use one of viewer, editor, admin")]
pub struct UnknownRole;

/// An email address in lower case. Stint sends no mail: it only names a person.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Address(Box<str>);

/// A text that isn't an email address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("enter one email address, such as name@example.com, with at most {MAX_ADDRESS_LENGTH} characters")]
pub struct InvalidAddress;

/// A person's place in a team.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Membership {
    pub team: Team,
    /// `None` if the person was removed from the team, and single sign-on must not add them again.
    pub role: Option<Role>,
}

/// Somebody who signs in with a password, or through single sign-on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Person {
    pub id: PersonId,
    /// The email address, unique only among people with a password. Empty after it was erased.
    pub address: Address,
    /// The name that others see.
    pub name: Title,
    /// The hash of their password. People from single sign-on have none.
    pub password_hash: Option<String>,
    /// A session of this person is valid only if it contains this stamp.
    pub stamp: Stamp,
    /// Whether they may do everything.
    pub is_operator: bool,
    /// Whether they were removed from all teams, and single sign-on must not let them in again.
    pub is_removed: bool,
    /// Their teams, oldest first.
    pub memberships: Vec<Membership>,
}

impl Team {
    /// The team of the admin key.
    pub fn admin() -> Self {
        Self { id: OwnerId::ADMIN, name: Title::from_stored("admin".to_owned()) }
    }
}

impl Role {
    /// The role's name in settings, forms and the database.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Viewer => "viewer",
            Self::Editor => "editor",
            Self::TeamAdmin => "admin",
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for Role {
    type Err = UnknownRole;

    fn from_str(text: &str) -> Result<Self, UnknownRole> {
        [Self::Viewer, Self::Editor, Self::TeamAdmin].into_iter().find(|role| role.as_str() == text).ok_or(UnknownRole)
    }
}

impl Rank {
    /// The lowest rank that manages a team.
    pub const TEAM_ADMIN: Self = Self::Member(Role::TeamAdmin);
    /// All ranks, from the lowest to the highest.
    pub const ALL: [Self; 4] =
        [Self::Member(Role::Viewer), Self::Member(Role::Editor), Self::TEAM_ADMIN, Self::Operator];

    /// The rank's name in forms and the database.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Member(role) => role.as_str(),
            Self::Operator => "operator",
        }
    }

    /// The API key scopes that give the same rights on links as this rank.
    pub fn scopes(self) -> Scopes {
        match self {
            Self::Member(Role::Viewer) => Scopes::only(Scope::LinksRead),
            Self::Member(_) => [Scope::LinksRead, Scope::LinksWrite].into_iter().collect(),
            Self::Operator => Scopes::only(Scope::Admin),
        }
    }
}

impl FromStr for Rank {
    type Err = UnknownRole;

    fn from_str(text: &str) -> Result<Self, UnknownRole> {
        Self::ALL.into_iter().find(|rank| rank.as_str() == text).ok_or(UnknownRole)
    }
}

impl Address {
    /// Creates an address from a stored value, which was validated before.
    pub fn from_stored(address: String) -> Self {
        Self(address.into())
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for Address {
    type Err = InvalidAddress;

    fn from_str(text: &str) -> Result<Self, InvalidAddress> {
        let address = text.trim().to_lowercase();
        // Invisible characters would make two addresses look the same. The refused punctuation delimits addresses in
        // lists.
        let is_allowed = |c: char| c.is_alphanumeric() || (c.is_ascii_graphic() && !"@,;<>()".contains(c));
        let is_part = |part: &str| !part.is_empty() && part.chars().all(is_allowed);
        let is_valid = address.split_once('@').is_some_and(|(name, domain)| is_part(name) && is_part(domain));
        if is_valid && address.len() <= MAX_ADDRESS_LENGTH { Ok(Self(address.into())) } else { Err(InvalidAddress) }
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Person {
    /// Whether a provider of single sign-on says who they are, and which roles they have.
    pub const fn is_from_provider(&self) -> bool {
        self.password_hash.is_none()
    }

    /// The person's address, marked with "(single sign-on)" where that applies. A password account and a single sign-on
    /// account can have the same address.
    pub fn account(&self) -> String {
        if self.is_from_provider() { format!("{} (single sign-on)", self.label()) } else { self.address.to_string() }
    }

    /// Whether their name and address were erased when they were removed from all teams.
    pub fn is_erased(&self) -> bool {
        self.address.as_str().is_empty()
    }

    /// What stands in place of their name after it was erased.
    pub fn erased_name(&self) -> String {
        format!("Removed person {}", self.id.0)
    }

    /// The person's address, or their placeholder name if the address was erased.
    pub fn label(&self) -> &str {
        if self.is_erased() { self.name.as_str() } else { self.address.as_str() }
    }

    /// The teams in which they have a role.
    pub fn roles(&self) -> impl Iterator<Item = (&Team, Role)> {
        let memberships = self.memberships.iter().filter(|_| !self.is_removed);
        memberships.filter_map(|membership| Some((&membership.team, membership.role?)))
    }

    /// Their role in a team, whether they are an operator or not.
    pub fn role_in(&self, team: OwnerId) -> Option<Role> {
        self.roles().find(|(other, _)| other.id == team).map(|(_, role)| role)
    }

    /// What they may do in a team, if anything.
    pub fn rank_in(&self, team: OwnerId) -> Option<Rank> {
        if self.is_operator && !self.is_removed { Some(Rank::Operator) } else { self.role_in(team).map(Rank::Member) }
    }

    /// The team in which they begin after signing in. `None` if they may do nothing.
    pub fn first_team(&self) -> Option<Team> {
        let team = self.roles().next().map_or_else(Team::admin, |(team, _)| team.clone());
        self.rank_in(team.id).map(|_| team)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_trimmed_and_in_lower_case() {
        assert_eq!(" Editor+x@Example.COM\n".parse::<Address>().unwrap().as_str(), "editor+x@example.com");
        assert_eq!("BÜRO@example.com".parse::<Address>().unwrap().as_str(), "büro@example.com");
    }

    #[test]
    fn lists_invisible_characters_and_long_texts_are_no_addresses() {
        let long = format!("{}@example.com", "a".repeat(243));
        for text in ["", "a", "a@", "@b", "a@b@c", "a b@c", "a@b,c", "<a@b>", "a\u{200b}@b", "a\0@b", &long] {
            assert_eq!(text.parse::<Address>(), Err(InvalidAddress), "{text:?}");
        }
        assert!(long[1..].parse::<Address>().is_ok());
    }
}
