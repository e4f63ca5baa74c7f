//! Decides which link the path of a request means.
//!
//! **Invariant: a path that has led to one owner's link never leads to another owner's.** Several names can match
//! `team/wiki/start`: that name, `team/wiki` and `team`, each exactly or in another case. They decide in three steps:
//!
//! 1. The longest exact name hides the shorter names of other owners. It can't take their paths, because nobody can
//!    create a name below another owner's.
//! 2. The oldest name that is left decides whose path it is. So a new name doesn't win by matching in another case.
//! 3. Visitors get that owner's link with the longest name that answers for the path.
//!
//! The first two steps use only what never changes: names, their age and their owners. They don't depend on options,
//! deletions or `ignore_case`. Tested by `node/tests/it/links/creating/takeovers.rs`.

use percent_encoding::percent_decode_str;
use stint_model::access::OwnerId;
use stint_model::links::alias::{Alias, MAX_SEGMENTS, trim_punctuation};
use stint_model::links::ports::link_store::{ReplicaAnswer, Replicas};
use stint_model::links::short_domain::{DomainId, NameSet};
use stint_model::ports::store_error::StoreError;

use super::{Located, Named, ResolveLinks, possible_name};

/// A name that matches a path, or its beginning.
struct Match {
    named: Named,
    /// See [`Located::rest_at`].
    rest_at: Option<usize>,
    is_exact: bool,
}

impl ResolveLinks {
    /// Finds the link that a visitor of a host means. `path` is percent-encoded, and has no slash at its beginning.
    ///
    /// Punctuation at the end is ignored. If no link has the name, this finds a link that has the beginning of it, and
    /// that passes on the rest or was deleted.
    ///
    /// # Errors
    /// [`StoreError`] if the store is needed and doesn't respond.
    pub async fn locate(&self, mut among: NameSet, path: &str) -> Result<Option<Located>, StoreError> {
        let mut unconfirmed = None;
        if let Some(host) = among.overlap() {
            among = Box::pin(self.side_of(among.domain, host, path, &mut unconfirmed)).await?;
        }
        if let Some(name) = &whole_name(among.domain, path)
            && let Some(Named { link, tier, place, .. }) = self.find_on(among, name, &mut unconfirmed).await?
        {
            return Ok(Some(Located { link, tier, rest_at: None, place }));
        }
        let names = names_in(among.domain, path);
        let matches = Box::pin(self.find_matches(among, &names, &mut unconfirmed)).await?;
        match choose(matches, self.ignore_case) {
            None => unconfirmed.map_or(Ok(None), Err),
            found => Ok(found),
        }
    }

    /// Finds the links that match `names` (longest first), without other owners' names that are shorter than the
    /// longest exact match: step 1 in the module's docs. The whole path must have no exact match.
    async fn find_matches(
        &self,
        among: NameSet,
        names: &[(Alias, Option<usize>)],
        unconfirmed: &mut Option<StoreError>,
    ) -> Result<Vec<Match>, StoreError> {
        let mut matches = Vec::new();
        let mut longer = names;
        let mut shorter: &[_] = &[];
        let mut exact = None;
        for (index, (name, rest_at)) in names.iter().enumerate().filter(|(_, (_, rest_at))| rest_at.is_some()) {
            exact = self.find_match(among, name, *rest_at, true, unconfirmed).await?;
            if exact.is_some() {
                (longer, shorter) = names.split_at(index);
                break;
            }
        }
        if exact.is_none() && !self.ignore_case {
            return Ok(matches);
        }
        for (name, rest_at) in longer {
            matches.extend(self.find_match(among, name, *rest_at, false, unconfirmed).await?);
        }
        let Some(exact) = exact else { return Ok(matches) };
        // The usual case for a link with `forward_path`: shorter names can't change the result.
        if matches.is_empty() && exact.answers() {
            return Ok(vec![exact]);
        }
        for (name, rest_at) in shorter {
            for is_exact in [true, false] {
                let found = self.find_match(among, name, *rest_at, is_exact, unconfirmed).await?;
                matches.extend(found.filter(|found| found.named.link.owner == exact.named.link.owner));
            }
        }
        Ok(matches)
    }

    async fn find_match(
        &self,
        among: NameSet,
        name: &Alias,
        rest_at: Option<usize>,
        is_exact: bool,
        unconfirmed: &mut Option<StoreError>,
    ) -> Result<Option<Match>, StoreError> {
        let name = if is_exact { name.clone() } else { name.caseless_form() };
        Ok(self.find_on(among, &name, unconfirmed).await?.map(|named| Match { named, rest_at, is_exact }))
    }

    /// Looks up a name. While the primary is down, a name that a replica lacks counts as missing, so that the next
    /// candidate can redirect. That isn't certain enough for a 404, so the error is kept in `unconfirmed`.
    pub(super) async fn find_candidate(
        &self,
        name: &Alias,
        unconfirmed: &mut Option<StoreError>,
    ) -> Result<Option<Named>, StoreError> {
        match self.find_named(name).await {
            Err(error) if error.retryable() && self.replica_lacks(name).await => {
                *unconfirmed = Some(error);
                Ok(None)
            }
            found => found,
        }
    }

    async fn replica_lacks(&self, name: &Alias) -> bool {
        match self.key_of_code(name.as_str()) {
            Some(key) => matches!(self.store.find_on_replica(key, Replicas::All).await, ReplicaAnswer::Missing),
            None => matches!(self.store.find_alias_on_replica(name, Replicas::All).await, ReplicaAnswer::Missing),
        }
    }
}

impl Match {
    /// Whether the link handles the path: its name is the whole path, or it covers longer paths.
    fn answers(&self) -> bool {
        self.rest_at.is_none() || self.named.link.covers_longer_paths()
    }
}

fn whole_name(domain: Option<DomainId>, path: &str) -> Option<Alias> {
    possible_name(domain, trim_punctuation(&percent_decode_str(path).decode_utf8_lossy()))
}

/// The names that can match a path, the longest first, each with its [`Located::rest_at`].
pub(super) fn names_in(domain: Option<DomainId>, path: &str) -> Vec<(Alias, Option<usize>)> {
    let before = |at: usize| possible_name(domain, &percent_decode_str(&path[..at]).decode_utf8_lossy());
    let shorter = path.match_indices('/').take(MAX_SEGMENTS).filter_map(|(at, _)| Some((before(at)?, Some(at))));
    let mut names: Vec<_> = shorter.chain(whole_name(domain, path).map(|name| (name, None))).collect();
    names.reverse();
    names
}

/// Picks the owner of the oldest match, and then that owner's longest name that handles the path (steps 2 and 3 in the
/// module's docs). Falls back to a deleted link, so that visitors learn of the deletion.
fn choose(mut matches: Vec<Match>, ignore_case: bool) -> Option<Located> {
    let owner = matches.iter().min_by_key(|found| found.named.since)?.named.link.owner;
    matches.retain(|found| found.named.link.owner == owner && (found.is_exact || ignore_case));
    // Anonymous links may belong to different people, so the oldest name wins instead of the longest.
    if owner == OwnerId::ANONYMOUS {
        matches.sort_by_key(|found| found.named.since);
    }
    let deleted = || matches.iter().position(|found| found.named.link.content.is_none());
    let chosen = matches.iter().position(Match::answers).or_else(deleted)?;
    let Match { named: Named { link, tier, place, .. }, rest_at, .. } = matches.swap_remove(chosen);
    Some(Located { link, tier, rest_at, place })
}
