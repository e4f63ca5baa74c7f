//! The client with which nodes and the command line call the allocators.
//!
//! It sends a call to one member after the other until one answers, for some seconds at most (`attempts`). Only the
//! client retries: a follower forwards a call to the leader once, and never repeats it. The headers of each answer tell
//! the client who leads, who the voters are, and how far the log has come. The client sends that position back with its
//! next call, so that the group can detect a rollback.
//!
//! Guarantees: the result is "unknown" whenever one of the attempts may have had an effect. After its first contact
//! with a cluster, the client accepts no other cluster, which would grant the same IDs again.

mod admission;
mod attempts;
mod batches;
mod endpoints;
mod error;
mod founding;
mod seen;
mod witnesses;

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use futures_util::future::join_all;
use http::{HeaderMap, Response};
use parking_lot::Mutex;
use serde::Serialize;
use serde::de::DeserializeOwned;
use stint_idgen::allocator::{
    Command, GrantRecord, IdOrigin, NamespaceName, PatternStatus, PoolLease, Reply, RevokedFloors, Setting, WorkerPools,
};
use tokio::sync::OnceCell;
use tokio::time::{Instant, sleep};
use tokio_util::sync::{CancellationToken, DropGuard};

use self::attempts::{ATTEMPT_TIMEOUT, Retry};
use self::endpoints::Endpoints;
use self::error::{NoAnswer, RemoteError};
use self::seen::Seen;
use super::audit;
use super::channel::{CallError, Channel};
use super::codec::{decode_record, encode_record};
use super::recent_entries::Progress;
use super::rpc::{
    CHANGE_TIMEOUT, CLUSTER, Caller, ClusterSecret, GrantsRequest, LEADER, OriginRequest, RefusalKind, Replacement,
    StatusExtras, TIMELINE, VOTERS, export, path,
};
use super::transport::{Connections, Dial, RoundTrip};
use crate::ports::coordination::{
    Allocator, AuditStream, Availability, ClusterStatus, Condition, CoordinationError, GroupExport, Listed,
    MemberChange, MemberError, NamespaceReport, Witnesses,
};
use crate::ports::error_chain::Chain;
use crate::witnesses::{Seal, Tokens};

/// How long to look for a member that answers a question about the group's state.
const STATUS_PATIENCE: Duration = Duration::from_millis(1_500);
/// How long to look for a member that can change the members.
const CHANGE_PATIENCE: Duration = Duration::from_secs(2);
/// How long to retry a change of members after an attempt got no answer. If the leader was just cut off, a call to it,
/// or to any member that still follows it, takes a second to fail.
const PATIENCE_AFTER_SILENCE: Duration = Duration::from_secs(4);
/// How often [`RemoteAllocator::watch`] checks the allocators.
const WATCH_INTERVAL: Duration = Duration::from_secs(1);
/// The pause after all members were asked without success.
const PAUSE: Duration = Duration::from_millis(25);
/// How long after its start a node waits for the allocators without a warning. They often start at the same time.
const START_PATIENCE: Duration = Duration::from_secs(10);

/// How to reach the allocators.
#[derive(Clone, Debug)]
pub struct RemoteOptions {
    /// The allocators' addresses, as `host:port`. One is enough, but it is better to give all.
    pub addresses: Vec<String>,
    /// The cluster's secret.
    pub secret: Option<ClusterSecret>,
    /// The ID that the cluster must have, if one is configured.
    pub cluster_id: Option<String>,
    /// How long a command may take before it fails.
    pub patience: Duration,
}

/// A client of the allocators.
#[derive(Debug)]
pub struct RemoteAllocator {
    endpoints: Mutex<Endpoints>,
    seen: Seen,
    seal: OnceLock<Seal>,
    /// Cancelled when commands no longer wait: see [`Allocator::hold_commands`].
    released: OnceLock<CancellationToken>,
    secret: Option<ClusterSecret>,
    cluster_id: OnceLock<Arc<str>>,
    /// The highest Postgres timeline (failover epoch) that any allocator has reported.
    timeline: AtomicU64,
    patience: Duration,
    round_trip: RoundTrip,
    /// Set once the name of an allocator was looked up.
    prepared: OnceCell<()>,
    /// The result of the last check by [`RemoteAllocator::watch`].
    availability: Mutex<Result<(), String>>,
    is_rejected: AtomicBool,
    was_reached: AtomicBool,
    /// Whether the allocators accept this newly started node: see [`Availability::admission`].
    admission: Mutex<Result<(), String>>,
}

impl RemoteAllocator {
    /// A client for the allocators at these addresses. It doesn't connect yet.
    pub fn new(options: RemoteOptions, dialer: &Arc<dyn Dial>, connections: &Connections) -> Self {
        let cluster_id = OnceLock::new();
        if let Some(expected) = options.cluster_id {
            let _ = cluster_id.set(expected.into());
        }
        Self {
            endpoints: Mutex::new(Endpoints::new(&options.addresses, Arc::clone(dialer), connections.clone())),
            seen: Seen::default(),
            seal: OnceLock::new(),
            released: OnceLock::new(),
            secret: options.secret,
            cluster_id,
            timeline: AtomicU64::new(0),
            patience: options.patience,
            prepared: OnceCell::new(),
            round_trip: connections.round_trip,
            availability: Mutex::new(Err("the allocators were not contacted yet".to_owned())),
            is_rejected: AtomicBool::new(false),
            was_reached: AtomicBool::new(false),
            admission: Mutex::new(Err("the allocators were not contacted yet".to_owned())),
        }
    }

    /// Checks the allocators once a second; never returns. Logs when they become unavailable and when they recover.
    /// This is also how the client learns of new members.
    pub async fn watch(&self) {
        let began = Instant::now();
        // Whether the last line in the log said that the allocators are available. `None` before the first line.
        let mut logged = None;
        loop {
            let (availability, ()) = tokio::join!(self.ask_for_leader(), self.check_admission());
            let may_be_starting = logged.is_none() && began.elapsed() < START_PATIENCE && !self.is_rejected();
            self.availability.lock().clone_from(&availability);
            match &availability {
                Ok(()) if logged != Some(true) => {
                    tracing::info!("the allocators answer and have a leader");
                    logged = Some(true);
                }
                Err(error) if logged != Some(false) && !may_be_starting => {
                    tracing::warn!(
                        error,
                        "can't get new IDs: no allocator answers, or there is no leader; see /readyz"
                    );
                    logged = Some(false);
                }
                _ => {}
            }
            tokio::join!(sleep(WATCH_INTERVAL), self.retry_avoided());
        }
    }

    /// Checks once that the allocators have a leader.
    ///
    /// # Errors
    /// Why they have none, or don't answer.
    pub async fn ask_for_leader(&self) -> Result<(), String> {
        let asked = async {
            let mut answer = self.ask(path::LEADER, Bytes::new(), self.status_patience()).await;
            if let Err(NoAnswer { error, .. }) = &mut answer
                && let RemoteError::Call(cause) = error
                && let Some(mismatch) = self.tls_mismatch(cause).await
            {
                *error = RemoteError::TlsMismatch(mismatch);
            }
            self.is_rejected.store(answer.as_ref().is_err_and(|none| none.error.is_rejection()), Ordering::Relaxed);
            let answer = answer?;
            decode_record::<Option<u64>>(&answer).map_err(unreadable)
        };
        match asked.await {
            Ok(Some(_)) => Ok(()),
            Ok(None) => {
                self.endpoints.lock().prefer_next();
                Err("the allocator has no leader: no new IDs".to_owned())
            }
            Err(error) => Err(Chain(&error).to_string()),
        }
    }

    /// Sends a query whose answer is JSON.
    async fn query<T: DeserializeOwned>(&self, path: &'static str, question: Bytes) -> Result<T, CoordinationError> {
        serde_json::from_slice(&self.ask(path, question, self.status_patience()).await?).map_err(unreadable)
    }

    /// Tries once to get the leader's progress.
    async fn learn_progress(&self) {
        let _ = self.ask(path::LEADER, Bytes::new(), ATTEMPT_TIMEOUT).await;
    }

    fn status_patience(&self) -> Duration {
        self.patience.min(self.round_trip.scale(STATUS_PATIENCE))
    }

    fn headers(&self) -> HeaderMap {
        Caller { secret: self.secret.clone(), cluster_id: self.cluster_id.get().cloned(), member: None }.headers(None)
    }

    /// Checks that an answer is from the known cluster, and records the timeline, progress, voters and leader from
    /// its headers. `sent` is the progress that the call carried.
    fn accept(&self, from: &Channel, sent: Option<Progress>, answer: Response<Bytes>) -> Result<Bytes, RemoteError> {
        let header = |name: &'static str| answer.headers().get(name).and_then(|value| value.to_str().ok());
        if let Some(found) = header(CLUSTER) {
            let expected = self.cluster_id.get_or_init(|| found.into());
            if **expected != *found {
                return Err(RemoteError::OtherCluster { found: found.to_owned(), expected: expected.to_string() });
            }
            self.was_reached.store(true, Ordering::Relaxed);
            if self.seal.get().is_none()
                && let Some(seal) = Seal::of_headers(found, answer.headers())
            {
                self.seal.get_or_init(|| seal);
            }
        }
        if let Some(timeline) = header(TIMELINE).and_then(|timeline| timeline.parse().ok()) {
            self.timeline.fetch_max(timeline, Ordering::Relaxed);
        }
        if let Some(progress) = Progress::of_headers(answer.headers()) {
            self.seen.note(sent, progress);
        }
        let mut endpoints = self.endpoints.lock();
        if let Some(voters) = header(VOTERS) {
            endpoints.learn(voters.split(','));
        }
        endpoints.prefer(from.address(), header(LEADER));
        Ok(answer.into_body())
    }
}

#[async_trait]
impl Allocator for RemoteAllocator {
    fn cluster_id(&self) -> Option<Arc<str>> {
        self.cluster_id.get().cloned()
    }

    /// The cached Postgres timeline. While [`RemoteAllocator::watch`] runs, it is at most a second old.
    fn known_timeline(&self) -> u64 {
        self.timeline.load(Ordering::Relaxed)
    }

    fn recoveries(&self) -> u64 {
        self.seen.recoveries()
    }

    fn witnesses(self: Arc<Self>) -> Arc<dyn Witnesses> {
        Tokens::of(self)
    }

    fn hold_commands(&self) -> Option<DropGuard> {
        Some(self.released.get_or_init(CancellationToken::new).clone().drop_guard())
    }

    fn revocations(&self) -> u64 {
        self.seen.progress().map_or(0, |progress| progress.revocations)
    }

    async fn revoked_floors(&self) -> Result<RevokedFloors, CoordinationError> {
        self.query(path::FLOORS, Bytes::new()).await
    }

    async fn submit(&self, command: Command) -> Result<Reply, CoordinationError> {
        // The database isn't used before its timeline is recorded, so that command can't wait for the stored token.
        if !matches!(command, Command::RaiseTimeline { .. }) {
            self.await_release().await?;
        }
        let answer = self.ask_with(Retry::of(&command), path::SUBMIT, command.encode().into(), self.patience).await?;
        Reply::decode(&answer).map_err(unreadable)
    }

    async fn submit_all(&self, commands: Vec<Command>) -> Vec<Result<Reply, CoordinationError>> {
        let calls = batches::split(&commands).into_iter().map(|batch| self.submit_batch(batch));
        join_all(calls).await.into_iter().flatten().collect()
    }

    async fn replace(&self, old: Setting, new: Setting) -> Result<Reply, CoordinationError> {
        // With an outdated progress, the first attempt would be refused.
        self.learn_progress().await;
        let answer = self.ask(path::REPLACE, encoded(&Replacement { old, new }), self.patience).await?;
        Reply::decode(&answer).map_err(unreadable)
    }

    async fn status(&self) -> Result<ClusterStatus, CoordinationError> {
        self.query(path::STATUS, Bytes::new()).await
    }

    async fn status_and_condition(&self) -> Result<(ClusterStatus, Condition), CoordinationError> {
        self.status_with(&Listed::All).await
    }

    async fn status_with(&self, listed: &Listed) -> Result<(ClusterStatus, Condition), CoordinationError> {
        let answer = self.ask(path::STATUS, json(listed), self.status_patience()).await?;
        let StatusExtras { condition, .. } = serde_json::from_slice(&answer).map_err(unreadable)?;
        Ok((serde_json::from_slice(&answer).map_err(unreadable)?, condition))
    }

    async fn tested_status(&self, listed: &Listed) -> Result<(ClusterStatus, Condition), CoordinationError> {
        crate::write_probe::tested_status(self, listed).await
    }

    async fn namespace(&self, name: &NamespaceName) -> Result<Option<NamespaceReport>, CoordinationError> {
        // A request for IDs follows this lookup. If its answer had the first progress, that could count as a recovery
        // (see `Seen::replace`), and the IDs would become a gap.
        if self.seen.progress().is_none() {
            self.learn_progress().await;
        }
        self.query(path::NAMESPACE, encoded(name)).await
    }

    async fn current_namespace(&self, name: &NamespaceName) -> Result<Option<NamespaceReport>, CoordinationError> {
        self.query(path::CURRENT_NAMESPACE, encoded(name)).await
    }

    async fn pattern_of(&self, name: &NamespaceName) -> Result<Option<PatternStatus>, CoordinationError> {
        self.query(path::PATTERN, encoded(name)).await
    }

    async fn export(&self) -> Result<GroupExport, CoordinationError> {
        export::decode(&self.ask(path::EXPORT, Bytes::new(), self.patience).await?).map_err(unreadable)
    }

    async fn still_running(&self, export: &GroupExport) -> Vec<String> {
        self.running_members(export).await
    }

    async fn init(&self) -> Result<(String, bool), MemberError> {
        self.found_group().await
    }

    async fn worker_pools(&self) -> Result<WorkerPools, CoordinationError> {
        self.query(path::POOLS, Bytes::new()).await
    }

    async fn pool_leases(&self, pool: &NamespaceName) -> Result<Option<Vec<PoolLease>>, CoordinationError> {
        self.query(path::LEASES, encoded(pool)).await
    }

    async fn find_origin(&self, namespace: &NamespaceName, id: u64) -> Result<Option<IdOrigin>, CoordinationError> {
        let question = OriginRequest { namespace: namespace.clone(), id };
        let answer = self.ask(path::ORIGIN, encoded(&question), self.patience).await?;
        decode_record(&answer).map_err(unreadable)
    }

    async fn latest_grants(
        &self,
        namespace: &NamespaceName,
        count: usize,
        only_live: bool,
    ) -> Result<Vec<GrantRecord>, CoordinationError> {
        self.query(path::GRANTS, encoded(&GrantsRequest { namespace: namespace.clone(), count, only_live })).await
    }

    async fn audit(&self, after: Option<u64>, follow: bool) -> Result<AuditStream, CoordinationError> {
        // Finds a member that has the first records. All later ones must come from the same member, because members
        // keep different records.
        self.ask(path::AUDIT, encoded(&after), ATTEMPT_TIMEOUT).await?;
        let channel = self.endpoints.lock().preferred();
        let (headers, patience) = (self.headers(), self.patience);
        Ok(audit::records(after, follow, move |after| {
            let (channel, headers) = (channel.clone(), headers.clone());
            async move {
                let answer = channel.call(path::AUDIT, headers, encoded(&after), patience).await?;
                decode_record(answer.body()).map_err(unreadable)
            }
        }))
    }

    async fn change_members(&self, change: MemberChange) -> Result<(), MemberError> {
        let request = json(&change);
        // Repeating a transfer without a target could transfer leadership twice.
        let is_repeatable = change != MemberChange::Transfer { to: None };
        let began = Instant::now();
        let mut may_have_worked = false;
        loop {
            // A change may take a minute, so it is only sent to a member that has just answered a question.
            if let Err(NoAnswer { error, .. }) = self.ask(path::LEADER, Bytes::new(), CHANGE_PATIENCE).await {
                return Err(CoordinationError::from(NoAnswer { error, may_have_worked }).into());
            }
            let channel = self.endpoints.lock().preferred();
            let answer = channel.call(path::MEMBERS, self.headers(), request.clone(), CHANGE_TIMEOUT).await;
            let Err(error) = answer else { return Ok(()) };
            may_have_worked |= !error.is_without_effect();
            let patience = if may_have_worked { PATIENCE_AFTER_SILENCE } else { CHANGE_PATIENCE };
            let is_last = began.elapsed() >= patience || (may_have_worked && !is_repeatable);
            match error {
                // A running member says why the change isn't possible.
                CallError::Refused { refusal, .. }
                    if refusal.kind == RefusalKind::Members
                        || (refusal.kind == RefusalKind::Unavailable && is_last && !may_have_worked) =>
                {
                    return Err(MemberError::Refused(refusal.message));
                }
                error if is_last => {
                    return Err(CoordinationError::from(NoAnswer { error: error.into(), may_have_worked }).into());
                }
                _ => {}
            }
            self.endpoints.lock().prefer_next();
            sleep(PAUSE).await;
        }
    }
}

impl Availability for RemoteAllocator {
    fn availability(&self) -> Result<(), String> {
        self.availability.lock().clone()
    }

    fn is_rejected(&self) -> bool {
        self.is_rejected.load(Ordering::Relaxed)
    }

    fn was_reached(&self) -> bool {
        self.was_reached.load(Ordering::Relaxed)
    }

    fn addresses(&self) -> Vec<String> {
        self.endpoints.lock().by_preference().iter().map(|channel| channel.address().to_owned()).collect()
    }

    fn admission(&self) -> Result<(), String> {
        self.admission.lock().clone()
    }
}

fn encoded(question: &impl Serialize) -> Bytes {
    encode_record(question).into()
}

fn json(question: &impl Serialize) -> Bytes {
    serde_json::to_vec(question).expect("a value in memory always has a JSON form").into()
}

/// An allocator has answered, but the answer can't be read, so the result is unknown.
fn unreadable(error: impl std::error::Error) -> CoordinationError {
    CoordinationError::OutcomeUnknown { source: Box::new(RemoteError::Answer(Chain(&error).to_string())) }
}
