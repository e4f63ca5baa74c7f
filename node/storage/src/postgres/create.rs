//! Creates many links at once, in two steps: read everything that they may conflict with, then insert the new ones.
//! Each step is one statement, however many links and kinds of links there are. Plain links and large imports skip the
//! first step.
//!
//! If another node creates something in between that conflicts, the insert fails as a whole, and both steps are
//! repeated. If the connection breaks, the insert may have been committed. The next attempt recognizes such links.

mod existing;
mod insert;
mod plain;
mod streak;
#[cfg(test)]
mod tests;

use std::time::Duration;

use sqlx::PgConnection;
use stint_model::links::ports::link_store::{CreateOutcome, NewLink};
use stint_model::ports::store_error::StoreError;
use tokio::time::{Instant, sleep};

use self::streak::Plan;
pub(super) use self::streak::Streak;
use super::connection::{code, is_broken, is_contended, is_server_failure};
use super::servers::Primary;
use super::statements::MAX_RETRY_TIME;
use super::{PgStore, failed};

/// The pause between attempts while there is no primary.
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// What happened to the earlier attempts to create a batch of links.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Earlier {
    /// This is the first attempt.
    None,
    /// All earlier attempts failed without any effect.
    Undone,
    /// An earlier attempt may have been committed.
    InDoubt,
}

impl PgStore {
    pub(super) async fn create_batch(&self, batch: Vec<NewLink>) -> Result<Vec<CreateOutcome>, StoreError> {
        if batch.is_empty() {
            return Ok(Vec::new());
        }
        let (mut earlier, mut failing_since, mut pause) = (Earlier::None, None, Duration::ZERO);
        loop {
            let error = match self.servers.writable_primary() {
                Ok(primary) => match self.create_once(&primary, &batch, &mut earlier).await {
                    Ok(outcomes) => return Ok(outcomes),
                    Err(error) if can_retry(&error) => failed("create links")(error),
                    Err(error) => return Err(failed("create links")(error)),
                },
                // Nothing was started yet, so callers can get the error immediately.
                Err(error) if failing_since.is_none() => return Err(error),
                Err(error) => error,
            };
            if failing_since.get_or_insert_with(Instant::now).elapsed() >= MAX_RETRY_TIME {
                return Err(error);
            }
            sleep(pause).await;
            pause = RETRY_PAUSE.min(pause + Duration::from_millis(5));
        }
    }

    /// Makes one attempt to create the batch. After a failure, `earlier` says whether the attempt may have committed.
    async fn create_once(
        &self,
        primary: &Primary,
        batch: &[NewLink],
        earlier: &mut Earlier,
    ) -> Result<Vec<CreateOutcome>, sqlx::Error> {
        let (began, before) = (Instant::now(), *earlier);
        let plan = if before == Earlier::None { self.streak.plan(batch) } else { Plan::ReadFirst };
        let creating = async {
            let mut connection = primary.pool.acquire().await?;
            if matches!(plan, Plan::Plain)
                && let Some(outcomes) = plain::create(&mut connection, batch).await?
            {
                return Ok((outcomes, true));
            }
            let (outcomes, inserts) = if let Plan::AssumeNew(outcomes, inserts) = plan {
                (outcomes, inserts)
            } else {
                let found = existing::find(&mut connection, batch, before).await?;
                self.streak.note(batch, &found);
                found.decide(batch)
            };
            Ok((outcomes, insert::run(&mut connection, &inserts).await?))
        };
        let (outcomes, has_written) = self.servers.run_on(primary, creating).await.inspect_err(|error| {
            self.servers.failed_writes.note_failed_links(primary.timeline, error);
            *earlier = before.max(if is_broken(error) { Earlier::InDoubt } else { Earlier::Undone });
        })?;
        if has_written {
            *earlier = Earlier::InDoubt;
            self.servers.failed_writes.note_new_links();
            self.servers.confirm_if_slow(primary, began).await?;
        } else {
            self.servers.confirm(primary).await?;
        }
        Ok(outcomes)
    }
}

/// Inserts the row that reserves a link's new name, in the edit's transaction. Does nothing if the name already leads
/// to the link.
pub(super) async fn create_pointer(
    connection: &mut PgConnection,
    pointer: &NewLink,
) -> Result<Result<(), Box<CreateOutcome>>, sqlx::Error> {
    match existing::find(connection, std::slice::from_ref(pointer), Earlier::None).await?.decide_pointer(pointer) {
        Ok(inserts) => insert::run(connection, &inserts).await.map(|_| Ok(())),
        Err(refusal) => Ok(Err(refusal)),
    }
}

fn can_retry(error: &sqlx::Error) -> bool {
    is_server_failure(error) || has_lost_race(error)
}

/// Whether another transaction came first, so that this one had no effect and must read again.
pub(super) fn has_lost_race(error: &sqlx::Error) -> bool {
    // 23505: another transaction has inserted the same key, alias, target or idempotency key.
    is_contended(error) || code(error) == Some("23505")
}
