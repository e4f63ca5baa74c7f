//! What is known about the sender of a request: the name of their API key or their own, their team, their rights, and
//! the namespaces that they may use.

use std::time::Duration;

use stint_idgen::allocator::NamespaceName;
use wildmatch::WildMatch;

use super::person::{Person, PersonId, Rank, Role, Stamp, Team};
use super::{ApiKeyHash, Caller, OwnerId, Scope, Scopes};
use crate::values::label::Title;

/// How long a session lasts that began with an API key or a password.
pub const SESSION_LIFETIME: Duration = Duration::from_hours(14 * 24);
/// The maximum number of namespace patterns, such as `orders.*`, of one API key.
const MAX_PATTERNS: usize = 100;

/// The sender of a valid API key, or a person who has signed in.
#[derive(Clone, Debug, PartialEq)]
pub struct Identity {
    /// The number of the key, if it is in the database.
    pub key_id: Option<i64>,
    /// The person, if the sender is one.
    pub person: Option<PersonId>,
    /// The name of the key or the person.
    pub name: Title,
    /// A person's email address, for the audit log. `name` isn't enough there, because anybody can choose any name.
    pub account: Option<String>,
    /// The name of the owner in `caller`.
    pub team_name: Title,
    /// Whether the sender manages the people and API keys of their current team. True for operators.
    pub manages_team: bool,
    /// Whether the sender may change the current team's links only as an operator. The audit log records this.
    pub is_guest: bool,
    /// The key's owner and scopes, or the person's current team and the scopes of their role.
    pub caller: Caller,
    /// The ID namespaces that the sender may use.
    pub namespaces: Namespaces,
}

/// What a request has shown to prove who sends it. It can be checked again at any time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Credential {
    Key {
        hash: ApiKeyHash,
        /// The team to which an operator's session has switched.
        team: Option<Team>,
    },
    /// The session of a person.
    Person {
        id: PersonId,
        /// The person's [`Stamp`] when the session began. The session ends when the stamp is replaced.
        stamp: Stamp,
        /// The session's current team.
        team: Team,
    },
}

/// The namespaces that a key may use, as patterns in which `*` stands for any text. By default, it may use all.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Namespaces(Option<Vec<WildMatch>>);

/// Why a key can't be limited to these namespaces.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NamespacesError {
    #[error("name 1 to {MAX_PATTERNS} namespaces, or leave `namespaces` out to allow all")]
    Count,
    /// No namespace can match a pattern.
    #[error("`{0}` matches no namespace; use a name such as `orders`, or a pattern such as `orders.*`")]
    Pattern(String),
    /// The limit would have no effect with these scopes.
    #[error("a key with `namespaces` needs the scope `ids`, and can't have the scope `admin`")]
    Scopes,
}

/// A key may not use a namespace.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the API key may not use the namespace `{0}`; it needs the scope `ids`, and its `namespaces` must match")]
pub struct ForeignNamespace(pub NamespaceName);

impl Credential {
    /// The credential of an API key that hasn't switched to another team.
    pub const fn key(hash: ApiKeyHash) -> Self {
        Self::Key { hash, team: None }
    }

    /// A session of this person.
    pub const fn of(person: &Person, team: Team) -> Self {
        Self::Person { id: person.id, stamp: person.stamp, team }
    }

    /// This credential, switched to `team`. It doesn't check that the sender may act for that team.
    #[must_use]
    pub const fn in_team(&self, team: Team) -> Self {
        match *self {
            Self::Key { hash, .. } => Self::Key { hash, team: Some(team) },
            Self::Person { id, stamp, .. } => Self::Person { id, stamp, team },
        }
    }
}

impl Identity {
    /// The sender of the admin key.
    pub fn admin() -> Self {
        Self::of_key(Title::from_stored("admin".to_owned()), Team::admin(), Caller::BOOTSTRAP.scopes)
    }

    /// The sender of a key that isn't in the database, and may use all namespaces.
    pub fn of_key(name: Title, owner: Team, scopes: Scopes) -> Self {
        Self {
            key_id: None,
            person: None,
            name,
            account: None,
            team_name: owner.name,
            manages_team: scopes.allow(Scope::Admin),
            is_guest: false,
            caller: Caller { owner: owner.id, scopes },
            namespaces: Namespaces::default(),
        }
    }

    /// The identity of `person` acting for `team`. `None` if they have no rights in that team.
    pub fn of_person(person: &Person, team: &Team) -> Option<Self> {
        let rank = person.rank_in(team.id).filter(|_| team.id != OwnerId::ANONYMOUS)?;
        Some(Self {
            person: Some(person.id),
            account: Some(person.account()),
            manages_team: rank >= Rank::TEAM_ADMIN,
            is_guest: rank == Rank::Operator && person.role_in(team.id) < Some(Role::Editor),
            ..Self::of_key(person.name.clone(), team.clone(), rank.scopes())
        })
    }

    /// This API key's identity, switched to `team`. `None` unless the sender is an operator.
    pub fn switched_to(&self, team: Team) -> Option<Self> {
        self.is_operator().then(|| Self {
            is_guest: team.id != self.caller.owner,
            caller: Caller { owner: team.id, ..self.caller },
            team_name: team.name,
            ..self.clone()
        })
    }

    /// Somebody who is just signing in, for the audit log.
    pub fn without_rights(account: String, team: &Team) -> Self {
        Self::of_key(Title::from_stored(account), team.clone(), Scopes::default())
    }

    /// Whether the sender may do everything.
    pub const fn is_operator(&self) -> bool {
        self.caller.scopes.allow(Scope::Admin)
    }

    /// The team for which the sender works.
    pub fn team(&self) -> Team {
        Team { id: self.caller.owner, name: self.team_name.clone() }
    }

    /// The one team whose people and keys the sender may see. `None` for an operator, who sees all.
    pub fn only_team(&self) -> Option<OwnerId> {
        (!self.is_operator()).then_some(self.caller.owner)
    }

    /// Whether the key may see this namespace and get its IDs.
    pub fn may_use(&self, namespace: &str) -> bool {
        let matches = |patterns: &Vec<WildMatch>| patterns.iter().any(|pattern| pattern.matches(namespace));
        self.caller.scopes.allow(Scope::Ids) && self.namespaces.0.as_ref().is_none_or(matches)
    }

    /// Checks [`Identity::may_use`].
    ///
    /// # Errors
    /// [`ForeignNamespace`], whether the namespace exists or not.
    pub fn check(&self, namespace: &NamespaceName) -> Result<(), ForeignNamespace> {
        if self.may_use(namespace.as_str()) { Ok(()) } else { Err(ForeignNamespace(namespace.clone())) }
    }
}

impl Namespaces {
    /// The namespaces of a key with these scopes. Without `patterns`, it may use all.
    pub fn parse(patterns: Option<&[String]>, scopes: Scopes) -> Result<Self, NamespacesError> {
        let Some(patterns) = patterns else { return Ok(Self::default()) };
        if scopes.allow(Scope::Admin) || !scopes.allow(Scope::Ids) {
            return Err(NamespacesError::Scopes);
        }
        if !(1..=MAX_PATTERNS).contains(&patterns.len()) {
            return Err(NamespacesError::Count);
        }
        match patterns.iter().find(|pattern| pattern.replace('*', "a").parse::<NamespaceName>().is_err()) {
            Some(invalid) => Err(NamespacesError::Pattern(invalid.escape_default().take(70).collect())),
            None => Ok(Self(Some(patterns.iter().map(|pattern| WildMatch::new(pattern)).collect()))),
        }
    }

    /// The patterns. `None` if all namespaces are allowed.
    pub fn patterns(&self) -> Option<Vec<String>> {
        self.0.as_ref().map(|patterns| patterns.iter().map(ToString::to_string).collect())
    }

    /// A lower bound for the next name after `after` that can match a pattern. `None` if no later name can match.
    ///
    /// Listing uses it to skip ahead: with the pattern `shop.*`, it jumps from `a` to `shop.`.
    pub fn next_possible(&self, after: &str) -> Option<String> {
        let next = || format!("{after}\0");
        let Some(patterns) = self.patterns() else { return Some(next()) };
        let first_of = |pattern: &String| match pattern.split_once('*') {
            Some((prefix, _)) if after.starts_with(prefix) => Some(next()),
            Some((prefix, _)) => (prefix > after).then(|| prefix.to_owned()),
            None => (pattern.as_str() > after).then(|| pattern.clone()),
        };
        patterns.iter().filter_map(first_of).min()
    }

    /// The patterns as they are stored: separated by commas.
    pub fn to_stored(&self) -> Option<String> {
        self.patterns().map(|patterns| patterns.join(","))
    }

    /// The reverse of [`Namespaces::to_stored`].
    pub fn from_stored(stored: Option<&str>) -> Self {
        Self(stored.map(|stored| stored.split(',').map(WildMatch::new).collect()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_jumps_over_the_names_that_no_pattern_matches() {
        let namespaces = Namespaces::from_stored(Some("shop.*,orders"));
        let cases = [("", Some("orders")), ("orders", Some("shop.")), ("shop.a", Some("shop.a\0")), ("shop_", None)];
        for (after, expected) in cases {
            assert_eq!(namespaces.next_possible(after).as_deref(), expected, "{after}");
        }
    }
}
