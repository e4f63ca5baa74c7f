//! Chooses the primary. It must accept writes, belong to this deployment, and be on the highest timeline that any node
//! has used.
//!
//! A single task decides, so that there is only one decision at a time. A new timeline is first recorded in the
//! database, then in the register that all nodes share. Only then is the primary used.

use std::error::Error as _;
use std::sync::Arc;
use std::time::Duration;

use sqlx::{Connection, PgConnection};
use stint_model::health::database::{Cause, LossyFailover, WriteBlocker};
use stint_model::health::warning::Warning;
use stint_model::ports::error_chain::Chain;
use stint_model::ports::timeline::TimelineRegister;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::check::{Commits, Lineage, Role, StuckCommits, check_primary};
use super::lossy_failover;
use super::record::{self, Record, TimelineRecord};
use super::state::Candidate;
use super::succession::{Adopts, Claim, Origin, Outdated, Recorded, Succession, Used};
use super::tracker::Tracker;
use crate::postgres::connection::{LOGIN_LIMIT, code, lacks_connections, no_answer};
use crate::postgres::refusal::is_permanent;
use crate::postgres::schema::faults;

/// The timeout for the timeline register (the allocators or Redis). It is longer than the retries of their clients
/// take.
const REGISTER_DEADLINE: Duration = Duration::from_secs(8);
/// How long reading or recording a timeline in the database may take.
const RECORD_DEADLINE: Duration = Duration::from_secs(5);
/// The pause after a primary was found but could not be used.
const TRIED_AGAIN_AFTER: Duration = Duration::from_secs(1);

/// How a node recognizes the primary of its deployment.
#[derive(Clone, Debug, Default)]
pub struct Deployment {
    /// Where all nodes record the highest timeline. Without it, a node only knows the timelines that it has seen itself.
    pub register: Option<Arc<dyn TimelineRegister>>,
    /// The fingerprint of the code key. The timeline of a database with another code key is never announced to the
    /// other nodes.
    pub code_key: Option<String>,
    /// Whether the first primary that this node finds may be a copy or an empty database. That database then replaces
    /// the original for all nodes.
    pub adopts: Adopts,
}

/// Why a server isn't used as the primary, although it says that it is one.
#[derive(Debug, thiserror::Error)]
enum Refusal {
    #[error("it changed while it was being checked")]
    Changed,
    #[error("it has no schema yet: run `stint migrate`")]
    NoSchema,
    #[error("{0}")]
    Incomplete(Warning),
    #[error("`stint move` has not finished: wait for it, or run it again")]
    Moving,
    #[error("its database was used with another code key")]
    OtherCodeKey,
    #[error(
        "its system identifier is {found}, but the database records {recorded}: if you restored this copy on purpose, \
         delete 'system_identifier' from the table settings"
    )]
    OtherSystem { found: i64, recorded: String },
    #[error(transparent)]
    Outdated(#[from] Outdated),
    #[error("it lacks data that another primary had on the same timeline")]
    Diverged,
    #[error(transparent)]
    Stuck(#[from] StuckCommits),
    #[error("its timeline can't be recorded in the database")]
    Recording(#[from] sqlx::Error),
    #[error("its timeline was not recorded in the database within {RECORD_DEADLINE:?}")]
    RecordingTooSlow,
    #[error("timeline {timeline} is new and can't be registered with the allocators or Redis: {reason}")]
    NoRegister { timeline: u32, reason: String },
}

impl Refusal {
    fn cause(&self) -> Cause {
        match self {
            Self::Stuck(_) => Cause::NoStandby,
            Self::NoRegister { .. } => Cause::Unconfirmed,
            Self::Recording(error) if lacks_connections(error) => Cause::NoConnection,
            Self::Recording(error) if code(error) == Some("53100") => Cause::DiskFull,
            Self::Recording(error) if is_permanent(error) => Cause::Rejected,
            Self::Changed | Self::Diverged | Self::Recording(_) | Self::RecordingTooSlow => Cause::Starting,
            Self::Outdated(Outdated::Old { .. }) => Cause::Replaced,
            Self::NoSchema
            | Self::Incomplete(_)
            | Self::Moving
            | Self::OtherCodeKey
            | Self::OtherSystem { .. }
            | Self::Outdated(_) => Cause::Rejected,
        }
    }
}

/// Chooses a primary once, by the same rules as [`choose`], but records its timeline nowhere.
pub(super) async fn rehearse(tracker: &Tracker, deployment: Deployment) {
    let mut chooser = Chooser { tracker, deployment, used: None, diverged: None };
    let candidates = tracker.candidates(&mut tracker.state());
    for candidate in candidates {
        let judging = async {
            let mut connection = chooser.log_in(candidate).await?;
            let found = chooser.inspect(&mut connection, candidate.1).await?;
            connection.close().await?;
            let claim = chooser.claim(&found);
            claim.judge()?;
            Ok((claim.timeline(), found))
        };
        match in_time(judging).await {
            Ok((timeline, found)) => {
                let mut state = tracker.state();
                state.lossy_failover = found.lossy_failover;
                return tracker.use_as_primary(&mut state, candidate, timeline, found.record);
            }
            Err(refusal) => chooser.note(candidate, &refusal),
        }
    }
}

/// Chooses a primary whenever there is a new one, until `stop` is cancelled.
pub(super) async fn choose(tracker: Arc<Tracker>, deployment: Deployment, stop: CancellationToken) {
    let register = deployment.register.clone();
    let mut chooser = Chooser { tracker: &tracker, deployment, used: None, diverged: None };
    let deciding = async {
        loop {
            tracker.checked.notified().await;
            if !chooser.try_candidates().await {
                sleep(TRIED_AGAIN_AFTER).await;
            }
        }
    };
    // Another node may find a newer primary that this one can't reach.
    let learning = async {
        let Some(register) = register else { return std::future::pending().await };
        loop {
            let newest = tracker.state().newest;
            tracker.learn(register.raised_above(newest).await);
        }
    };
    tokio::select! {
        () = deciding => {}
        () = learning => {}
        () = stop.cancelled() => {}
    }
}

#[derive(Debug)]
struct Chooser<'a> {
    tracker: &'a Tracker,
    deployment: Deployment,
    /// The primary that was chosen last. Its timeline was checked against the highest one that the nodes share, unless
    /// that check is optional.
    used: Option<Used>,
    /// The candidate that the last attempt refused because it lacks data that another primary wrote under the same
    /// timeline number. It gets a new timeline number only in the second attempt: the server with the complete data may
    /// return.
    diverged: Option<Candidate>,
}

/// A candidate for the primary: its cluster, timeline and WAL position, and what nodes have recorded in its database.
#[derive(Debug)]
struct Found {
    lineage: Lineage,
    position: u64,
    recorded: Recorded,
    record: TimelineRecord,
    lossy_failover: Option<LossyFailover>,
}

impl Chooser<'_> {
    /// Makes the first candidate that passes all checks the primary. Returns false if there are candidates, but all
    /// were refused.
    async fn try_candidates(&mut self) -> bool {
        let mut candidates = self.tracker.candidates(&mut self.tracker.state());
        let diverged = self.diverged.take();
        candidates.sort_by_key(|candidate| Some(*candidate) == diverged);
        for &candidate in &candidates {
            match self.take(candidate, Some(candidate) == diverged).await {
                Ok(()) => return true,
                Err(refusal) => self.note(candidate, &refusal),
            }
        }
        candidates.is_empty()
    }

    async fn take(&mut self, candidate: Candidate, may_renumber: bool) -> Result<(), Refusal> {
        let (index, lineage) = candidate;
        let mut connection = self.log_in(candidate).await?;
        let found = in_time(self.inspect(&mut connection, lineage)).await?;
        self.ask_register(candidate, &found).await?;
        if self.tracker.state().seen[index].commits() == Commits::Stuck {
            return Err(StuckCommits.into());
        }
        let (used, found) = in_time(self.record(&mut connection, lineage, may_renumber)).await?;
        // An error doesn't matter here, because everything is committed.
        let _ = timeout(RECORD_DEADLINE, connection.close()).await;
        if self.used.is_none_or(|last| last.timeline != used.timeline) {
            self.raise(used.timeline, used.timeline, true).await?;
        }
        let mut state = self.tracker.state();
        // The servers may have changed in the meantime.
        if used.timeline < state.newest || !self.tracker.candidates(&mut state).contains(&candidate) {
            return Err(Refusal::Changed);
        }
        let is_loss_known = state.lossy_failover == found.lossy_failover;
        state.lossy_failover = found.lossy_failover;
        self.tracker.use_as_primary(&mut state, candidate, used.timeline, found.record);
        if !is_loss_known && let Some(failover) = state.recent_lossy_failover() {
            tracing::warn!("{}", failover.warning());
        }
        if !lineage.shows_log && self.used.is_none() {
            tracing::warn!(
                "the database doesn't show its write-ahead log, like Amazon Aurora, so nodes read no replicas and \
                 can't recognize an old primary: the service must ensure that there is only one writer, and that a \
                 failover loses no commit"
            );
        }
        (self.used, self.deployment.adopts) = (Some(used), Adopts::Nothing);
        Ok(())
    }

    /// Waits for a slow login, but only while the server is a candidate, because another one may take its place.
    async fn log_in(&self, candidate: Candidate) -> Result<PgConnection, Refusal> {
        let login = timeout(LOGIN_LIMIT, self.tracker.servers[candidate.0].connect());
        let lost = async {
            while self.tracker.candidates(&mut self.tracker.state()).contains(&candidate) {
                self.tracker.checked.notified().await;
            }
        };
        tokio::select! {
            connection = login => Ok(connection.unwrap_or_else(|_| Err(no_answer()))?),
            () = lost => Err(Refusal::Changed),
        }
    }

    async fn inspect(&self, connection: &mut PgConnection, lineage: Lineage) -> Result<Found, Refusal> {
        let mut transaction = connection.begin().await?;
        let found = self.look(&mut transaction, lineage).await?;
        transaction.commit().await?;
        // The check at the node's start has missed this if the server was down then, as it may be during a restore.
        if self.used.is_none()
            && let Some(fault) = faults(connection).await.unwrap_or_default().fatal.into_iter().next()
        {
            return Err(Refusal::Incomplete(fault));
        }
        Ok(found)
    }

    /// Checks the server again, and reads what nodes have recorded in it, such as the last timeline. In a transaction,
    /// a connection pooler uses one server for both.
    async fn look(&self, transaction: &mut PgConnection, lineage: Lineage) -> Result<Found, Refusal> {
        let role = check_primary(transaction, lineage).await?.map(|check| check.role);
        let Some(Role::Primary { position, .. }) = role else { return Err(Refusal::Changed) };
        let record = Record::read(transaction).await?.ok_or(Refusal::NoSchema)?;
        if record.code_key.as_deref() == Some(super::MOVING) {
            return Err(Refusal::Moving);
        }
        if record.code_key.as_ref().zip(self.deployment.code_key.as_ref()).is_some_and(|(its, ours)| its != ours) {
            return Err(Refusal::OtherCodeKey);
        }
        match record.required_system.clone().filter(|required| *required != lineage.system.to_string()) {
            Some(recorded) => Err(Refusal::OtherSystem { found: lineage.system, recorded }),
            None => Ok(Found {
                lineage,
                position,
                recorded: record.recorded(),
                record: record.timeline_record(),
                lossy_failover: record.lossy_failover(),
            }),
        }
    }

    fn claim<'a>(&self, found: &'a Found) -> Claim<'a> {
        let state = self.tracker.state();
        let position = state.last_position();
        Claim {
            own_timeline: found.lineage.timeline,
            position: found.position,
            recorded: &found.recorded,
            newest: state.newest,
            used: self.used.map(|used| Used { position: used.position.max(position), ..used }),
            adopts: self.deployment.adopts,
        }
    }

    /// Asks the allocators or Redis for the highest Postgres timeline that any node has used, unless the answer
    /// wouldn't change anything.
    async fn ask_register(&self, candidate: Candidate, found: &Found) -> Result<(), Refusal> {
        let claim = self.claim(found);
        let timeline = claim.timeline();
        if timeline < claim.newest {
            claim.judge()?;
        }
        if self.used.is_some_and(|used| used.timeline == timeline) {
            return Ok(());
        }
        // The server can already be used for reads while the node waits for the highest known timeline.
        self.tracker.state().set_pending(candidate);
        // For a copy of the database, the highest known timeline must be read first. Using the copy overwrites the rows
        // that identify it as one, so `--adopt-database` wouldn't work later.
        let may_skip = match claim.origin() {
            Origin::Same | Origin::New => true,
            Origin::Unrecorded => claim.adopts == Adopts::Nothing,
            Origin::Copy => false,
        };
        self.raise(0, timeline, may_skip).await
    }

    /// Raises the shared timeline register to at least `value` (0 only reads it), and passes its value to the tracker.
    /// With `may_skip`, the failure of an optional register is ignored. `timeline` is only for messages.
    async fn raise(&self, value: u32, timeline: u32, may_skip: bool) -> Result<(), Refusal> {
        let Some(register) = &self.deployment.register else { return Ok(()) };
        let reason = match timeout(REGISTER_DEADLINE, register.raise(value)).await {
            Ok(Ok(newest)) => {
                self.tracker.learn(newest);
                return Ok(());
            }
            // For Redis, only the cause is shown, because the outer error's message is about the allocators.
            Ok(Err(error)) if register.is_optional() => Chain(error.source().unwrap_or(&error)).to_string(),
            Ok(Err(error)) => Chain(&error).to_string(),
            Err(_) => format!("no answer within {REGISTER_DEADLINE:?}"),
        };
        if !(may_skip && register.is_optional()) {
            return Err(Refusal::NoRegister { timeline, reason });
        }
        if value > 0 {
            tracing::warn!(timeline, reason, "the timeline can't be stored in Redis: using the primary without this");
        }
        Ok(())
    }

    /// Decides which number the server's timeline gets, and records it in the database. Also returns what the database
    /// records afterwards.
    async fn record(
        &self,
        connection: &mut PgConnection,
        lineage: Lineage,
        may_renumber: bool,
    ) -> Result<(Used, Found), Refusal> {
        let mut transaction = connection.begin().await?;
        record::lock(&mut transaction).await?;
        // Read the highest announced timeline before the one in the database, because other nodes write them in the
        // opposite order.
        let newest = self.tracker.state().newest;
        let mut found = self.look(&mut transaction, lineage).await?;
        let succession = Claim { newest, ..self.claim(&found) }.judge()?;
        let offset = match succession {
            Succession::Continues => found.recorded.offset,
            Succession::Diverged if may_renumber => found.recorded.offset.saturating_add(1),
            Succession::Diverged => return Err(Refusal::Diverged),
            Succession::Adopted(offset) => offset,
        };
        let timeline = offset.saturating_add(lineage.timeline);
        let (began, record) = record::write(&mut transaction, &found.recorded, timeline, offset).await?;
        found.record = record;
        let is_synchronous = self.tracker.state().is_synchronous();
        if !is_synchronous && self.claim(&found).is_failover_to(timeline) {
            found.lossy_failover = lossy_failover::write(&mut transaction, timeline).await?;
        }
        super::deployment_id::assign(&mut transaction, matches!(succession, Succession::Adopted(_))).await?;
        transaction.commit().await?;
        match succession {
            Succession::Continues => {}
            Succession::Diverged => tracing::warn!(timeline, "{}: continuing on a new timeline", Refusal::Diverged),
            Succession::Adopted(_) => tracing::warn!(timeline, "adopted this database server in place of the old one"),
        }
        Ok((Used { timeline, began, position: found.position }, found))
    }

    /// Records why a server was not chosen. Logs each reason once.
    fn note(&mut self, candidate: Candidate, refusal: &Refusal) {
        let mut state = self.tracker.state();
        state.pending_primary = None;
        state.is_denied = matches!(refusal, Refusal::Recording(error) if is_permanent(error));
        match refusal {
            // A server without free connections isn't used for reads either.
            Refusal::Recording(error) if lacks_connections(error) => {}
            Refusal::Stuck(_) | Refusal::Recording(_) | Refusal::RecordingTooSlow | Refusal::NoRegister { .. } => {
                state.set_pending(candidate);
            }
            // Allows reads, so that the startup checks find the same problem and stop the node with a better message.
            Refusal::NoSchema | Refusal::OtherCodeKey if self.used.is_none() => state.set_pending(candidate),
            Refusal::NoSchema
            | Refusal::OtherCodeKey
            | Refusal::Outdated(Outdated::Replaced | Outdated::Empty | Outdated::NotAdopted) => {
                state.note_foreign(candidate.1.system);
            }
            Refusal::Diverged => self.diverged = Some(candidate),
            Refusal::Changed
            | Refusal::Incomplete(_)
            | Refusal::Moving
            | Refusal::OtherSystem { .. }
            | Refusal::Outdated(Outdated::Old { .. }) => {}
        }
        self.tracker.refuse(
            &mut state,
            candidate.0,
            WriteBlocker { cause: refusal.cause(), detail: Chain(refusal).to_string() },
        );
    }
}

async fn in_time<T>(work: impl Future<Output = Result<T, Refusal>>) -> Result<T, Refusal> {
    timeout(RECORD_DEADLINE, work).await.unwrap_or(Err(Refusal::RecordingTooSlow))
}
