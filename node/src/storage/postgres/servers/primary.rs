//! Chooses the primary. It must accept writes, belong to this database, and be on the highest timeline that any node
//! has seen.
//!
//! A single task decides, so that there is only one decision at a time. A new timeline is first recorded in the
//! register that all nodes share, then in the database. Only then is the primary used.

use std::sync::Arc;
use std::time::Duration;

use sqlx::{Connection, PgConnection};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::check::{Lineage, Role, read_lineage};
use super::restores;
use super::tracker::{State, Tracker};
use crate::ports::error_chain::Chain;
use crate::ports::timeline::TimelineRegister;

/// How long the register may take to answer. This is longer than its clients try.
const REGISTER_DEADLINE: Duration = Duration::from_secs(8);
/// How long marking a new timeline in the database may take.
const MARKING_DEADLINE: Duration = Duration::from_secs(5);
/// The pause after a primary was found but could not be used.
const TRIED_AGAIN_AFTER: Duration = Duration::from_secs(1);
/// How far the marks of the lanes jump after a promotion: more than any replica may have missed.
pub(in crate::storage::postgres) const JUMP: i64 = 1 << 28;

/// A promoted replica may not know the last blocks that the database recorded or issued. So the marks jump ahead, once
/// for each timeline. A mark of 0 jumps as well, because the first blocks may be missing. On timeline 1, there was no
/// promotion yet.
const JUMP_MARKS: &str = "
UPDATE lanes SET mark = CASE WHEN $1 > 1 THEN mark + $2 ELSE mark END, timeline = $1
WHERE lane IN (1, 2) AND timeline < $1";

/// Why a server isn't used as the primary, although it says that it is one.
#[derive(Debug, thiserror::Error)]
enum Refusal {
    #[error("it changed while it was being checked")]
    Changed,
    #[error(
        "its system identifier is {found}, but the database records {recorded}: if you restored this copy on purpose, \
         delete 'system_identifier' from the table settings"
    )]
    OtherSystem { found: i64, recorded: String },
    #[error("its timeline can't be recorded in the database")]
    Marking(#[from] sqlx::Error),
    #[error("its timeline was not recorded in the database within {MARKING_DEADLINE:?}")]
    MarkingTooSlow,
    #[error("it is an old primary, whose timeline {timeline} is behind {highest}")]
    Old { timeline: u32, highest: u32 },
    #[error("timeline {timeline} is new and can't be registered with the allocators or Redis: {reason}")]
    NoRegister { timeline: u32, reason: String },
}

impl Refusal {
    /// Whether the server can still be used for reads.
    const fn concerns_only_writes(&self) -> bool {
        match self {
            Self::Marking(_) | Self::MarkingTooSlow | Self::NoRegister { .. } => true,
            Self::Changed | Self::OtherSystem { .. } | Self::Old { .. } => false,
        }
    }
}

/// Chooses a primary whenever there is a new one, until `stop` is cancelled.
pub(super) async fn adopt(tracker: Arc<Tracker>, register: Option<Arc<dyn TimelineRegister>>, stop: CancellationToken) {
    let mut adoption = Adoption { tracker: &tracker, register: register.as_deref(), confirmed: 0 };
    let deciding = async {
        loop {
            tracker.checked.notified().await;
            let candidate = tracker.state().candidate(&tracker);
            if let Some((index, lineage)) = candidate
                && let Err(refusal) = adoption.take(index, lineage).await
            {
                adoption.note(index, lineage, &refusal);
                sleep(TRIED_AGAIN_AFTER).await;
            }
        }
    };
    tokio::select! {
        () = deciding => {}
        () = stop.cancelled() => {}
    }
}

#[derive(Debug)]
struct Adoption<'a> {
    tracker: &'a Tracker,
    register: Option<&'a dyn TimelineRegister>,
    /// The timeline that the register has confirmed.
    confirmed: u32,
}

impl Adoption<'_> {
    async fn take(&mut self, index: usize, lineage: Lineage) -> Result<(), Refusal> {
        self.confirm(index, lineage).await?;
        let marking = timeout(MARKING_DEADLINE, mark(self.tracker, index, lineage)).await;
        marking.map_err(|_| Refusal::MarkingTooSlow)??;
        let mut state = self.tracker.state();
        // The servers may have changed in the meantime.
        if state.candidate(self.tracker) != Some((index, lineage)) {
            return Err(Refusal::Changed);
        }
        let pool = self.tracker.servers[index].writing_pool(self.tracker.pool_size, lineage);
        self.tracker.use_as_primary(&mut state, index, lineage, pool);
        Ok(())
    }

    /// Makes sure that no node has seen a later timeline, and that no node uses an earlier one from now on.
    async fn confirm(&mut self, index: usize, lineage: Lineage) -> Result<(), Refusal> {
        let timeline = lineage.timeline;
        if self.confirmed == timeline {
            return Ok(());
        }
        // The server can already be used for reads while the register is asked.
        self.tracker.state().held_back = Some((index, lineage));
        let highest = match self.register {
            None => timeline,
            Some(register) => {
                let unanswered = |reason: String| Refusal::NoRegister { timeline, reason };
                let answer = timeout(REGISTER_DEADLINE, register.raise(timeline)).await;
                let answer = answer.map_err(|_| unanswered(format!("no answer within {REGISTER_DEADLINE:?}")))?;
                answer.map_err(|error| unanswered(Chain(&error).to_string()))?
            }
        };
        let mut state = self.tracker.state();
        self.tracker.raise(&mut state, highest);
        let highest = state.highest;
        if highest > timeline {
            return Err(Refusal::Old { timeline, highest });
        }
        self.confirmed = timeline;
        Ok(())
    }

    /// Records why a server was not chosen. Logs each reason once.
    fn note(&self, index: usize, lineage: Lineage, refusal: &Refusal) {
        let mut state = self.tracker.state();
        state.held_back = refusal.concerns_only_writes().then_some((index, lineage));
        let text = Chain(refusal).to_string();
        self.tracker.refuse(&mut state, index, text);
    }
}

impl Tracker {
    /// Records why a server is not used as the primary. Logs the reason if it is a new one.
    fn refuse(&self, state: &mut State, index: usize, why: String) {
        let refused = &mut state.seen[index].refused;
        if refused.as_ref() != Some(&why) {
            tracing::warn!(server = %self.servers[index].name, %why, "a database server is not used as the primary");
            *refused = Some(why);
        }
    }
}

impl State {
    /// The server that should replace the current primary, if any. `None` until every server that may be the primary
    /// was checked: if two say they are, the one on the higher timeline is right, and it may answer later.
    pub(super) fn candidate(&mut self, tracker: &Tracker) -> Option<(usize, Lineage)> {
        let may_be = |index: &usize| tracker.servers[*index].may_be_primary;
        if !(0..tracker.servers.len()).filter(may_be).all(|index| self.seen[index].check.is_some()) {
            return None;
        }
        let claims: Vec<(usize, Lineage, bool)> =
            (0..tracker.servers.len()).filter(may_be).filter_map(|index| self.claim(index)).collect();
        // Before the first primary is chosen, only the order of the configuration says which of two database clusters
        // is right.
        let system = self.last.map(|(_, lineage)| lineage.system);
        let first = || claims.iter().find(|(.., writable)| *writable).or(claims.first());
        let system = system.or_else(|| first().map(|(_, claim, _)| claim.system))?;
        let ours = claims.iter().filter(|(_, claim, _)| claim.system == system);
        let highest = ours.map(|(_, claim, _)| claim.timeline).max().unwrap_or(0).max(self.highest);
        let mut best: Option<(usize, Lineage)> = None;
        for (index, claim, writable) in claims {
            match objection(claim, writable, system, highest) {
                Some(why) => tracker.refuse(self, index, why),
                None => best = best.or(Some((index, claim))),
            }
        }
        let in_use = self.current.and(self.last).map(|(_, lineage)| lineage.timeline);
        best.filter(|(_, lineage)| in_use.is_none_or(|timeline| lineage.timeline > timeline))
    }

    /// The lineage of a server that says it is a primary, and whether it accepts writes.
    fn claim(&self, index: usize) -> Option<(usize, Lineage, bool)> {
        let check = self.seen[index].check.as_ref()?.as_ref().ok()?;
        let writable = matches!(check.role, Role::Primary { writable: true, .. });
        Some((index, check.lineage()?, writable))
    }
}

/// Why a server can't be the primary, according to its last check.
fn objection(claim: Lineage, writable: bool, system: i64, highest: u32) -> Option<String> {
    if claim.system != system {
        return Some("it belongs to another database cluster: its system identifier differs".to_owned());
    }
    if claim.timeline < highest {
        return Some(Refusal::Old { timeline: claim.timeline, highest }.to_string());
    }
    (!writable).then(|| "it is read-only (default_transaction_read_only)".to_owned())
}

/// Checks the server again in the transaction that records the new timeline.
async fn mark(tracker: &Tracker, index: usize, lineage: Lineage) -> Result<(), Refusal> {
    let mut connection = tracker.servers[index].connect().await?;
    // One transaction, so that a connection pooler uses one server. The statements are unnamed for poolers too.
    let mut transaction = connection.begin().await?;
    if read_lineage(&mut transaction).await? != Some(lineage) {
        return Err(Refusal::Changed);
    }
    if has_table(&mut transaction, "settings").await? {
        let recorded = sqlx::query_scalar("SELECT value FROM settings WHERE name = 'system_identifier'");
        let recorded: Option<String> = recorded.persistent(false).fetch_optional(&mut *transaction).await?;
        if let Some(recorded) = recorded.filter(|recorded| *recorded != lineage.system.to_string()) {
            return Err(Refusal::OtherSystem { found: lineage.system, recorded });
        }
    }
    if has_table(&mut transaction, "lanes").await? {
        let jump = sqlx::query(JUMP_MARKS).persistent(false);
        let timeline = i32::try_from(lineage.timeline).unwrap_or(i32::MAX);
        jump.bind(timeline).bind(JUMP).execute(&mut *transaction).await?;
        restores::jump_if_restored(&mut transaction, timeline).await?;
    }
    transaction.commit().await?;
    // An error doesn't matter here, because everything is committed.
    let _ = connection.close().await;
    Ok(())
}

async fn has_table(connection: &mut PgConnection, name: &str) -> sqlx::Result<bool> {
    let found = sqlx::query_scalar("SELECT to_regclass($1) IS NOT NULL").persistent(false);
    found.bind(name).fetch_one(connection).await
}
