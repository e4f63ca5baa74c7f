//! Counts the visits of links that have a limit (`max_visits`).
//!
//! One statement handles a batch of visits. It locks the row of each link, and grants as many visits as the link has
//! left. So no link exceeds its limit, however many nodes count its visits.
//!
//! Nodes wait for each other's locks, so that each gets its turn at a popular link. But a link that stays locked must not
//! hold up the others of its batch. So the wait is short, and after a timeout, batches with such a link skip whatever is
//! locked for a second.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use parking_lot::Mutex;
use sqlx::PgPool;
use stint_idgen::Key;
use stint_model::ports::link_store::{StoreError, VisitOutcome};
use tokio::time::Instant;

use super::PgStore;
use super::connection::code;

/// Locks the links in the order of their keys, then adds the requested visits to each, up to its `max_visits`. After
/// waiting for a lock, both CTEs see the latest version of the row. Without the fixed order, two nodes whose batches
/// share two links could each lock one of them, and wait for the other.
macro_rules! count {
    ($condition:literal, $locking:literal, $result:literal) => {
        concat!(
            "WITH held AS (
                 SELECT links.key, greatest(0, least(wanted.visits, links.max_visits - links.visits)) AS granted
                 FROM unnest($1::bigint[], $2::bigint[]) AS wanted (key, visits) JOIN links USING (key)
                 WHERE links.max_visits IS NOT NULL ",
            $condition,
            " ORDER BY links.key FOR UPDATE OF links ",
            $locking,
            "), counted AS (
                 UPDATE links SET visits = links.visits + held.granted
                 FROM held WHERE links.key = held.key AND held.granted > 0
             ) ",
            $result
        )
    };
}

/// Waits up to 250 ms for each lock. The statement sets this limit itself, which saves a transaction's round trips.
/// Postgres evaluates the subquery before it reads a row, and the setting lasts until the statement's commit.
const COUNT: &str =
    count!("AND (SELECT set_config('lock_timeout', '250ms', true)) IS NOT NULL", "", "SELECT key, granted FROM held");
/// Skips the links that are locked. Their `granted` is null.
const COUNT_UNLOCKED: &str = count!(
    "",
    "SKIP LOCKED",
    "SELECT key, granted FROM links LEFT JOIN held USING (key) WHERE key = ANY($1) AND max_visits IS NOT NULL"
);
/// A statement that waited longer than this has waited for the whole table, which can't be skipped.
const TABLE_IS_LOCKED_AFTER: Duration = Duration::from_secs(2);
/// How long after a lock timeout a node skips the link instead of waiting for it.
///
/// While commits are slow, a popular link is always locked, because Postgres hands it from one waiting node to the next.
/// A node that only skips is never in that queue, and its visitors would all fail. So skipping doesn't extend this time.
const SKIPPED_FOR: Duration = Duration::from_secs(1);

/// The links that this node has recently waited for in vain, each with the time of that timeout.
#[derive(Debug, Default)]
pub(super) struct LockedLinks(Mutex<HashMap<i64, Instant>>);

impl LockedLinks {
    fn has_any(&self, keys: &[i64]) -> bool {
        let mut locked = self.0.lock();
        locked.retain(|_, timed_out| timed_out.elapsed() < SKIPPED_FOR);
        keys.iter().any(|key| locked.contains_key(key))
    }

    /// Forgets the links that the batch could lock. If the batch has `timed_out`, remembers those that it then skipped.
    fn update(&self, granted: &[(i64, Option<i64>)], timed_out: Option<Instant>) {
        let mut locked = self.0.lock();
        for (key, visits) in granted {
            if visits.is_some() {
                locked.remove(key);
            } else if let Some(at) = timed_out {
                locked.insert(*key, at);
            }
        }
    }
}

impl PgStore {
    /// Counts one visit for each of `keys`, which may repeat, and returns the outcomes in the same order.
    pub(super) async fn count_batch(&self, keys: Vec<Key>) -> Result<Vec<VisitOutcome>, StoreError> {
        if keys.is_empty() {
            return Ok(Vec::new());
        }
        let mut wanted: BTreeMap<i64, i64> = BTreeMap::new();
        for key in &keys {
            *wanted.entry(key.get()).or_default() += 1;
        }
        let (wanted, visits): (Vec<i64>, Vec<i64>) = wanted.into_iter().unzip();
        let (wanted, visits) = (&wanted, &visits);
        let count = |pool: PgPool| async move {
            let run = |statement: &'static str| sqlx::query_as(statement).bind(wanted).bind(visits).fetch_all(&pool);
            let mut timed_out = None;
            if !self.locked_links.has_any(wanted) {
                let began = Instant::now();
                // A lock timeout (55P03) rolls back the whole statement, so nothing was counted, and the statement below
                // can count the links that aren't locked.
                match run(COUNT).await {
                    Err(error) if code(&error) == Some("55P03") && began.elapsed() < TABLE_IS_LOCKED_AFTER => {
                        timed_out = Some(Instant::now());
                    }
                    counted => return counted,
                }
            }
            let granted = run(COUNT_UNLOCKED).await?;
            self.locked_links.update(&granted, timed_out);
            Ok(granted)
        };
        // If the connection breaks, the statement may have committed. Repeating it would use up each visit twice.
        let granted: Vec<(i64, Option<i64>)> = self.run_unrepeatable("count visits", count).await?;
        let mut left: BTreeMap<i64, Option<i64>> = granted.into_iter().collect();
        // If several requests want a visit of the same link, the earliest requests get the remaining visits.
        let outcomes = keys.into_iter().map(|key| match left.get_mut(&key.get()) {
            None => VisitOutcome::NotLimited,
            Some(None) => VisitOutcome::Locked,
            Some(Some(0)) => VisitOutcome::UsedUp,
            Some(Some(visits)) => {
                *visits -= 1;
                VisitOutcome::Counted
            }
        });
        Ok(outcomes.collect())
    }
}
