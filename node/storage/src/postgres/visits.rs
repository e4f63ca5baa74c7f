//! Counts the visits of links that have a limit (`max_visits`).
//!
//! One statement handles a batch of visits. It locks the row of each link, and grants as many visits as the link has
//! left. So no link exceeds its limit, however many nodes count its visits.
//!
//! A batch with several links skips those that are locked, so that one link can't hold up the others. But skipping alone
//! isn't enough: while commits are slow, a popular link is always locked, because Postgres hands it from one waiting node
//! to the next. So the visits of a skipped link then wait for its lock in a batch of their own.

use std::collections::BTreeMap;
use std::time::Duration;

use stint_idgen::Key;
use stint_model::links::ports::link_store::VisitOutcome;
use stint_model::ports::store_error::StoreError;

use super::Connection;
use super::PgStore;
use super::connection::code;

/// Locks the links, then adds the requested visits to each, up to its `max_visits`. After waiting for a lock, both CTEs
/// see the latest version of the row.
macro_rules! count {
    ($condition:literal, $locking:literal, $result:literal) => {
        concat!(
            "WITH held AS (
                 SELECT links.key, greatest(0, least(wanted.visits, links.max_visits - links.visits)) AS granted
                 FROM unnest($1::bigint[], $2::bigint[]) AS wanted (key, visits) JOIN links USING (key)
                 WHERE links.max_visits IS NOT NULL ",
            $condition,
            " FOR UPDATE OF links ",
            $locking,
            "), counted AS (
                 UPDATE links SET visits = links.visits + held.granted
                 FROM held WHERE links.key = held.key AND held.granted > 0
             ) ",
            $result
        )
    };
}

/// Waits for the lock up to `$3` ms. The statement sets this limit itself, which saves a transaction's round trips.
/// Postgres evaluates the subquery before it reads a row, and the setting lasts until the statement's commit.
///
/// After each update of a row, those who wait for it race for the new version, so one node could lose every time. The
/// advisory lock lines them up in order. The comment tells `standbys` that this statement's age says nothing about its
/// commit.
const COUNT: &str = concat!(
    "/* stint queues */",
    count!(
        "AND (SELECT pg_advisory_xact_lock(($1::bigint[])[1])::text FROM set_config('lock_timeout', $3, true)) IS NOT NULL",
        "",
        "SELECT key, granted FROM held"
    )
);
/// Skips the links that are locked. Their `granted` is null.
const COUNT_UNLOCKED: &str = count!(
    "",
    "SKIP LOCKED",
    "SELECT key, granted FROM links LEFT JOIN held USING (key) WHERE key = ANY($1) AND max_visits IS NOT NULL"
);

/// For each link that has a limit, how many visits it grants.
type Granted = Vec<(i64, Option<i64>)>;

impl PgStore {
    /// Counts one visit for each of `keys`, which may repeat, and returns the outcomes in the same order.
    pub(super) async fn count_unlocked(&self, keys: Vec<Key>) -> Result<Vec<VisitOutcome>, StoreError> {
        if keys.is_empty() {
            return Ok(Vec::new());
        }
        let mut wanted: BTreeMap<i64, i64> = BTreeMap::new();
        for key in &keys {
            *wanted.entry(key.get()).or_default() += 1;
        }
        let (wanted, visits): &(Vec<i64>, Vec<i64>) = &wanted.into_iter().unzip();
        let count = |mut db: Connection| async move {
            sqlx::query_as(COUNT_UNLOCKED).bind(wanted).bind(visits).fetch_all(&mut *db).await
        };
        // If the connection breaks, the statement may have committed. Repeating it would use up each visit twice.
        Ok(outcomes(keys, self.run_unrepeatable("count visits", count).await?))
    }

    /// Counts `visits` of one link, and waits for its lock.
    pub(super) async fn count_in_turn(
        &self,
        key: Key,
        visits: usize,
        patience: Duration,
    ) -> Result<Vec<VisitOutcome>, StoreError> {
        let count = |mut db: Connection| async move {
            let query = sqlx::query_as(COUNT).bind([key.get()]).bind([i64::try_from(visits).unwrap_or(i64::MAX)]);
            // A limit of 0 would mean none.
            match query.bind(patience.as_millis().max(1).to_string()).fetch_all(&mut *db).await {
                // The timeouts of the lock and of the statement roll it back, so nothing was counted.
                Err(error) if matches!(code(&error), Some("55P03" | "57014")) => Ok(vec![(key.get(), None)]),
                counted => counted,
            }
        };
        Ok(outcomes(vec![key; visits], self.run_unrepeatable("count visits", count).await?))
    }
}

/// If several requests want a visit of the same link, the earliest requests get the remaining visits.
fn outcomes(keys: Vec<Key>, granted: Granted) -> Vec<VisitOutcome> {
    let mut left: BTreeMap<i64, Option<i64>> = granted.into_iter().collect();
    let outcomes = keys.into_iter().map(|key| match left.get_mut(&key.get()) {
        None => VisitOutcome::NotLimited,
        Some(None) => VisitOutcome::Locked,
        Some(Some(0)) => VisitOutcome::UsedUp,
        Some(Some(visits)) => {
            *visits -= 1;
            VisitOutcome::Counted
        }
    });
    outcomes.collect()
}
