//! Hands a link with all its names to another team.
//!
//! **Invariant: after a hand-over, no path leads to another link than before.** Owners decide which of `team` and
//! `team/wiki` gets the path `team/wiki/start` (see `resolve::paths`). So a hand-over is refused while the link shares
//! paths with a link of the old or the new team.

use std::collections::HashMap;

use futures_util::future::try_join_all;
use stint_idgen::Key;
use stint_model::access::OwnerId;
use stint_model::access::permit::{Administer, Permit, ReadLinks};
use stint_model::links::alias::Alias;
use stint_model::links::link::Link;
use stint_model::links::ports::link_store::{Edit, Expected};
use stint_model::ports::store_error::StoreError;
use stint_model::values::label::Title;

use super::{LinkError, ManageLinks};

/// The most names with one path prefix, such as `team/…`, that a hand-over checks.
const MAX_BELOW: usize = 1000;
/// How many neighbouring links are read concurrently.
const READ_TOGETHER: usize = 50;

/// Why a link can't be handed over.
#[derive(Debug, thiserror::Error)]
pub enum HandOverRefusal {
    #[error("no team has this name; capital and small letters matter")]
    UnknownTeam,
    /// Some paths could lead to another link afterwards, or to none.
    #[error(
        "this link shares paths with the link `{other}`, so a hand-over would change where some of them lead; first \
         stop `{forwarding}` from passing on longer paths"
    )]
    SharedPaths {
        /// The name of the other link.
        other: Alias,
        /// The name of the link that passes on longer paths.
        forwarding: Alias,
    },
    #[error(
        "more than {MAX_BELOW} names begin with `{0}/`, which is too many to check that a hand-over changes none of \
         their paths"
    )]
    TooManyBelow(Alias),
    /// The link changed between the checks and the hand-over.
    #[error("the link was changed at the same moment; look at it, and try again")]
    Changed,
}

/// A link whose name is a path prefix of the handed-over link's name (`is_above`), or the other way round.
struct Neighbour {
    link: Link,
    is_above: bool,
}

impl ManageLinks {
    /// The names of the teams whose links the sender may read.
    pub async fn team_names(&self, by: &Permit<ReadLinks>) -> Result<HashMap<OwnerId, String>, StoreError> {
        let teams = self.teams.teams().await?.into_iter().map(|team| (team.id, team.name.to_string()));
        let all = teams.chain([(OwnerId::ANONYMOUS, "anonymous".to_owned())]);
        Ok(all.filter(|(owner, _)| by.caller.may_touch(*owner)).collect())
    }

    /// Whether a team or a built-in owner has this name.
    pub async fn has_owner(&self, name: &Title, _: &Permit<Administer>) -> Result<bool, StoreError> {
        Ok(self.teams.find_team(name.as_str()).await?.is_some())
    }

    /// Hands a link to the team with this name. The link keeps its clicks and history, and its past clicks stay in the
    /// old team's totals.
    ///
    /// # Errors
    /// [`LinkError`]. Nothing was changed, unless the store failed.
    pub async fn hand_over(&self, name: &str, team: &str, by: &Permit<Administer>) -> Result<Link, LinkError> {
        let link = self.get_live(name, by.caller).await?;
        let teams = self.teams.teams().await?;
        let to = teams.iter().find(|found| found.name.as_str() == team).ok_or(HandOverRefusal::UnknownTeam)?.id;
        if to == link.owner {
            return Ok(link);
        }
        let old = teams.iter().find(|found| found.id == link.owner).map_or("anonymous", |found| found.name.as_str());
        let (details, teams) = (format!("{name}: from {old} to {team}"), [old.to_owned(), team.to_owned()]);
        let names = self.names_of(&link);
        self.check_paths(&link, &names, to).await?;
        let edit = Edit::HandOver { to, pointers: self.pointers_of(&link, &names).await?, names: teams };
        // Another version could have other names and options than those that were checked.
        let handing = Box::pin(self.edit(&link, edit, Expected::version(link.version), by));
        match self.audit.record(by, "link.hand_over", details, handing).await {
            Err(LinkError::Stale(_) | LinkError::Refused(_)) => Err(HandOverRefusal::Changed.into()),
            outcome => outcome,
        }
    }

    /// All names that lead to the link.
    fn names_of(&self, link: &Link) -> Vec<Alias> {
        let mut names = link.naming.former_codes.clone();
        names.extend([self.shown_name(link), self.code(link.key)]);
        names.sort_unstable();
        names.dedup();
        names
    }

    pub(super) fn shown_name(&self, link: &Link) -> Alias {
        link.alias.clone().unwrap_or_else(|| self.code(link.key))
    }

    async fn pointers_of(&self, link: &Link, names: &[Alias]) -> Result<Vec<Key>, StoreError> {
        let mut pointers = Vec::new();
        for name in names {
            let stored = name.on(link.domain());
            if let Some(key) = self.key_of(&stored).await?
                && let Some(row) = self.store.find(key).await?
                && row.naming.points_to == Some(link.key)
            {
                pointers.push(key);
            }
        }
        Ok(pointers)
    }

    async fn check_paths(&self, link: &Link, names: &[Alias], to: OwnerId) -> Result<(), LinkError> {
        let ignore_case = self.resolve.ignore_case;
        for name in names {
            let neighbours = self.neighbours(link, name).await?;
            for other in neighbours.iter().filter(|other| [link.owner, to].contains(&other.link.owner)) {
                let (upper, lower) = if other.is_above { (&other.link, link) } else { (link, &other.link) };
                let forwarding = if ignore_case {
                    // A path such as `TEAM/wiki/x` goes to the owner of the oldest matching name. So a new owner
                    // matters if any of these links forwards paths.
                    let mut all = [upper, lower].into_iter().chain(neighbours.iter().map(|other| &other.link));
                    all.find(|link| link.options().forward_path)
                } else {
                    // `team` gets the paths that `team/wiki` doesn't handle, but only if both links have the same
                    // owner.
                    (upper.options().forward_path && !lower.covers_longer_paths()).then_some(upper)
                };
                if let Some(forwarding) = forwarding {
                    let (other, forwarding) = (self.shown_name(&other.link), self.shown_name(forwarding));
                    return Err(HandOverRefusal::SharedPaths { other, forwarding }.into());
                }
            }
        }
        Ok(())
    }

    /// The other links whose names can match the same path as `name`, where that can affect a hand-over.
    async fn neighbours(&self, link: &Link, name: &Alias) -> Result<Vec<Neighbour>, LinkError> {
        let mut keys = Vec::new();
        for above in self.stored_names(link, &self.names_above(name)) {
            keys.extend(self.key_of(&above).await?.map(|key| (key, true)));
        }
        if self.resolve.ignore_case || link.options().forward_path {
            for stored in self.stored_names(link, std::slice::from_ref(name)) {
                let below = self.records.keys_below(&stored, MAX_BELOW + 1).await?;
                if below.len() > MAX_BELOW {
                    return Err(HandOverRefusal::TooManyBelow(name.clone()).into());
                }
                keys.extend(below.into_iter().map(|key| (key, false)));
            }
        }
        let mut neighbours = Vec::new();
        for part in keys.chunks(READ_TOGETHER) {
            let reads: Vec<_> = part.iter().map(|(key, is_above)| self.neighbour(link, *key, *is_above)).collect();
            neighbours.extend(try_join_all(reads).await?.into_iter().flatten());
        }
        Ok(neighbours)
    }

    /// For `team/wiki`: `team`. If case is ignored, another link can also have the whole name, in another case.
    fn names_above(&self, name: &Alias) -> Vec<Alias> {
        let text = name.as_str();
        let above = text.match_indices('/').map(|(slash, _)| Alias::from_stored(text[..slash].to_owned()));
        above.chain(self.resolve.ignore_case.then(|| name.clone())).collect()
    }

    /// The stored spellings of `names`, and of their caseless forms, for each domain that can share a host with the
    /// link. A further domain can inherit the older names of the first domain.
    fn stored_names(&self, link: &Link, names: &[Alias]) -> Vec<Alias> {
        let further = self.domains.all().into_iter().filter(|domain| link.place.is_in(domain.names()));
        let domains: Vec<_> = further.map(|domain| Some(domain.id)).chain([None]).collect();
        let forms = names.iter().filter(|_| self.resolve.ignore_case).map(Alias::caseless_form);
        let mut stored = Vec::new();
        for name in names.iter().cloned().chain(forms) {
            stored.extend(domains.iter().map(|domain| name.on(*domain).into_owned()));
        }
        stored
    }

    /// Loads the link that `key` leads to, for the check of shared paths. `None` if that is `link` itself, or if no
    /// short domain serves both links' names.
    async fn neighbour(&self, link: &Link, key: Key, is_above: bool) -> Result<Option<Neighbour>, StoreError> {
        let answers_beside = |one: &Link, other: &Link| one.place.is_in(self.domains.names_on(other.domain()));
        let meets = |row: &Link| answers_beside(row, link) || answers_beside(link, row);
        let mut found = self.store.find(key).await?.filter(meets);
        if let Some(key) = found.as_ref().and_then(|row| row.naming.points_to) {
            found = self.store.find(key).await?;
        }
        Ok(found.filter(|other| other.key != link.key).map(|link| Neighbour { link, is_above }))
    }

    /// The link key of the row that holds `name`: a code, an alias, or an alias's normalized form.
    async fn key_of(&self, name: &Alias) -> Result<Option<Key>, StoreError> {
        match self.codec.key(name.as_str()) {
            Some(key) => Ok(Some(key)),
            None => self.store.find_alias(name).await,
        }
    }
}
