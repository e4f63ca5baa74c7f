//! Finds the person and the team of a session. A node remembers them for a second, so a change takes effect on all
//! nodes within that time.

use std::sync::Arc;
use std::time::Duration;

use quick_cache::sync::Cache;
use stint_model::access::OwnerId;
use stint_model::access::admission::SsoPolicy;
use stint_model::access::person::{Person, PersonId, Stamp, Team};
use stint_model::access::ports::people_store::PeopleStore;
use stint_model::ports::clock::Clock;
use stint_model::ports::store_error::StoreError;
use tokio::sync::Semaphore;

/// How long a person is cached.
const CACHED_FOR: Duration = Duration::from_secs(1);
/// The maximum number of cached people.
const MAX_CACHED: usize = 10_000;
/// The limit on concurrent database lookups for sessions that the cache doesn't know as valid.
const UNKNOWN_LOOKUPS: usize = 2;
/// The timeout for looking up a team's name. A session of the admin key must work even without the database.
const TEAM_ASKED_WITHIN: Duration = Duration::from_secs(1);

/// The people who have used this node lately.
#[derive(Debug)]
pub struct KnownPeople {
    store: Arc<dyn PeopleStore>,
    known: Cache<PersonId, (Arc<Person>, Duration)>,
    teams: Cache<OwnerId, (Team, Duration)>,
    pub(crate) sso: SsoPolicy,
    unknown_lookups: Semaphore,
    clock: Arc<dyn Clock>,
}

impl KnownPeople {
    pub fn new(store: Arc<dyn PeopleStore>, sso: SsoPolicy, clock: Arc<dyn Clock>) -> Self {
        Self {
            store,
            known: Cache::new(MAX_CACHED),
            teams: Cache::new(MAX_CACHED),
            sso,
            unknown_lookups: Semaphore::new(UNKNOWN_LOOKUPS),
            clock,
        }
    }

    /// The person of a session, unless the session was revoked (their `stamp` changed) or they have no rights in
    /// `team`.
    pub async fn find(&self, id: PersonId, stamp: Stamp, team: OwnerId) -> Result<Option<Arc<Person>>, StoreError> {
        let fits = |person: &Arc<Person>| {
            person.stamp == stamp
                && person.rank_in(team).is_some()
                && (person.is_from_provider() || !self.sso.is_only_way)
        };
        // A mismatch in the cache doesn't refuse the session, because another node may have just created it. Ask the
        // store.
        let _permit = match self.known.get(&id).filter(|(person, _)| fits(person)) {
            Some((person, until)) if self.clock.monotonic() < until => return Ok(Some(person)),
            Some(_) => None,
            None => self.unknown_lookups.acquire().await.ok(),
        };
        let until = self.clock.monotonic() + CACHED_FOR;
        let person = self.store.find_person(id).await?.map(Arc::new);
        match &person {
            Some(person) => self.known.insert(id, (Arc::clone(person), until)),
            None => self.forget(id),
        }
        Ok(person.filter(fits))
    }

    /// Whether the cache has the person of a session, however old the entry is.
    pub(crate) fn has_seen(&self, id: PersonId, stamp: Stamp) -> bool {
        self.known.get(&id).is_some_and(|(person, _)| person.stamp == stamp)
    }

    /// The team that a session names, with its current name. `None` if it was removed.
    pub(crate) async fn team(&self, named: &Team) -> Option<Team> {
        let now = self.clock.monotonic();
        if let Some((team, _)) = self.teams.get(&named.id).filter(|(_, until)| now < *until) {
            return Some(team);
        }
        let team = match tokio::time::timeout(TEAM_ASKED_WITHIN, self.store.team_name(named.id)).await {
            Ok(Ok(name)) => Team { id: named.id, name: name? },
            _ => named.clone(),
        };
        self.teams.insert(team.id, (team.clone(), now + CACHED_FOR));
        Some(team)
    }

    /// Lets a change of a team take effect on this node at once.
    pub(crate) fn forget_all(&self) {
        self.known.clear();
        self.teams.clear();
    }

    /// Lets a change of this person take effect on this node at once.
    pub fn forget(&self, id: PersonId) {
        self.known.remove(&id);
    }
}
