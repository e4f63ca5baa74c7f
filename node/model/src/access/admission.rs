//! Who may enter by single sign-on, and with which roles.
//!
//! **Invariant: nobody is admitted without a verified address in a listed domain, or a listed group.**

#[cfg(test)]
mod tests;

use std::fmt;
use std::str::FromStr;

use super::OwnerId;
use super::claims::Claims;
use super::person::{Address, Role};
use crate::values::label::Title;

/// The operator's rules.
#[derive(Clone, Debug)]
pub struct Admission {
    /// People with a verified address in one of these domains are admitted.
    pub domains: Vec<String>,
    /// Members of these groups at the provider are admitted.
    pub groups: Vec<String>,
    /// The name of the claim that lists a person's groups.
    pub groups_claim: String,
    /// The team and role that every admitted person gets.
    pub default_role: Option<(Title, Role)>,
    /// The roles that members of certain groups get, in addition to `default_role`.
    pub roles: Vec<GroupRole>,
    /// The groups whose members are operators.
    pub operator_groups: Vec<String>,
}

/// How single sign-on affects passwords and teams. The default describes a site without single sign-on.
#[derive(Clone, Debug, Default)]
pub struct SsoPolicy {
    /// Whether passwords and invitations are switched off.
    pub is_only_way: bool,
    /// The teams that the admission rules mention, by name or by number, such as `#7` (see [`team_number`]).
    pub teams: Vec<Title>,
}

/// The number of a team that a rule names as `#7`. Such a rule survives the renaming of its team.
pub fn team_number(name: &Title) -> Option<OwnerId> {
    name.as_str().strip_prefix('#')?.parse::<u32>().ok().map(|number| OwnerId(number.into()))
}

/// The role that the members of a group have in a team, written as `GROUP=TEAM:ROLE`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupRole {
    group: String,
    team: Title,
    role: Role,
}

/// A text that isn't a [`GroupRole`].
#[derive(Debug, thiserror::Error)]
#[error("{0:?} is not a rule such as marketing=Marketing:editor (GROUP=TEAM:ROLE, with viewer, editor or admin)")]
pub struct BadGroupRole(String);

/// What an admitted person gets.
#[derive(Debug, PartialEq, Eq)]
pub struct Rights {
    /// The highest role in each team.
    pub roles: Vec<(Title, Role)>,
    /// Whether the person is an operator.
    pub is_operator: bool,
}

/// Why a person whom the provider knows may not enter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotAdmitted {
    /// The address is in a listed domain, but it could be somebody else's.
    #[error(
        "the provider has not verified the address; Authentik sends `email_verified: false` by default, so change its \
         scope mapping for `email`, or admit a group with sso.groups"
    )]
    Unverified,
    /// No domain and no group matches.
    #[error("the account matches neither sso.domains nor sso.groups")]
    NotListed,
    /// The provider omitted the groups claim, so the person's roles can't be determined.
    #[error("the provider left out the groups because there are too many")]
    TooManyGroups,
    /// The person would belong to no team, and so could see nothing.
    #[error("the account matches no rule of sso.roles, and sso.default_team is not set")]
    NoTeam,
    /// The page "People" needs an email address for everybody. A user name that looks like an address is enough.
    #[error("the provider sent no email address")]
    NoAddress,
}

impl Admission {
    /// Whether the ID token lacks something that the rules need, so that the userinfo endpoint must be asked.
    pub fn needs_more_than(&self, claims: &Claims) -> bool {
        let address = if self.domains.is_empty() { claims.address() } else { claims.verified_address() };
        address.is_none() || (self.uses_groups() && claims.groups(&self.groups_claim).is_none())
    }

    /// The rights of the person with these claims.
    pub fn decide(&self, claims: &Claims) -> Result<Rights, NotAdmitted> {
        let groups = claims.groups(&self.groups_claim);
        if groups.is_none() && self.uses_groups() && claims.is_left_out(&self.groups_claim) {
            return Err(NotAdmitted::TooManyGroups);
        }
        let groups = groups.unwrap_or_default();
        let is_member = |group: &String| groups.contains(&group.as_str());
        if !self.has_domain_of(claims.verified_address()) && !self.groups.iter().any(is_member) {
            let is_unverified = self.has_domain_of(claims.address());
            return Err(if is_unverified { NotAdmitted::Unverified } else { NotAdmitted::NotListed });
        }
        let mut roles: Vec<_> = self.default_role.clone().into_iter().collect();
        for rule in self.roles.iter().filter(|rule| is_member(&rule.group)) {
            match roles.iter_mut().find(|(team, _)| *team == rule.team) {
                Some((_, role)) => *role = rule.role.max(*role),
                None => roles.push((rule.team.clone(), rule.role)),
            }
        }
        let is_operator = self.operator_groups.iter().any(is_member);
        if roles.is_empty() && !is_operator {
            return Err(NotAdmitted::NoTeam);
        }
        claims.account().parse::<Address>().map_err(|_| NotAdmitted::NoAddress)?;
        Ok(Rights { roles, is_operator })
    }

    /// The teams in which the rules give roles.
    pub fn teams(&self) -> Vec<Title> {
        let default = self.default_role.iter().map(|(team, _)| team);
        default.chain(self.roles.iter().map(|rule| &rule.team)).cloned().collect()
    }

    fn uses_groups(&self) -> bool {
        !(self.groups.is_empty() && self.roles.is_empty() && self.operator_groups.is_empty())
    }

    fn has_domain_of(&self, address: Option<&str>) -> bool {
        let Some((_, domain)) = address.and_then(|address| address.split_once('@')) else { return false };
        self.domains.iter().any(|listed| listed.eq_ignore_ascii_case(domain))
    }
}

impl FromStr for GroupRole {
    type Err = BadGroupRole;

    fn from_str(text: &str) -> Result<Self, BadGroupRole> {
        // From the right, because the names of groups can contain both separators.
        let parse = || {
            let (rest, role) = text.rsplit_once(':')?;
            let (group, team) = rest.rsplit_once('=').filter(|(group, _)| !group.trim().is_empty())?;
            Some(Self {
                group: group.trim().to_owned(),
                team: team.trim().parse().ok()?,
                role: role.trim().parse().ok()?,
            })
        };
        parse().ok_or_else(|| BadGroupRole(text.to_owned()))
    }
}

impl fmt::Display for GroupRole {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}:{}", self.group, self.team, self.role)
    }
}
