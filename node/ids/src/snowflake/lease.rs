//! The task that acquires and renews a worker lease, and releases it when the node stops.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use stint_idgen::WorkerWindow;
use stint_idgen::allocator::{Command, HolderId, Refusal, Reply, WorkerLease};
use stint_idgen::snowflake::Epoch;
use stint_model::backoff::Backoff;
use stint_model::ids::ports::id_source::SnowflakeError;
use stint_model::ports::coordination::CoordinationError;
use stint_model::ports::entropy::random_128;
use stint_model::ports::error_chain::Chain;
use stint_telemetry::trouble::Outage;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::leased_generator::LeasedGenerator;
use super::{LeaseState, Shared, Unavailability};

/// How often the lease is checked. Timers stop while the machine sleeps, but leases don't.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The first backoff after a failed request. It doubles up to [`LONGEST_PAUSE`].
const FIRST_PAUSE: Duration = Duration::from_millis(20);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);
/// A request to the allocators times out after a fifth of the lease's duration. That leaves time for one retry.
const REQUESTS_PER_LEASE: u32 = 5;
/// How long stopping may take to release the worker ID. If it isn't released, it is free once the lease has expired.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(1);

/// The holder of worker leases. It has a new identity after each start, so it can't be confused with an earlier
/// process.
struct Holder {
    id: HolderId,
    request: u64,
}

/// Why a request has no answer.
#[derive(Debug, thiserror::Error)]
enum RequestError {
    #[error("the allocator gave no answer")]
    Allocator(#[from] CoordinationError),
    #[error("the allocator gave no answer in time")]
    Late,
}

/// Keeps a lease until the node stops.
pub(super) async fn run(shared: Arc<Shared>, stop: CancellationToken) {
    let mut holder = Holder { id: HolderId(u128::from_be_bytes(random_128(&*shared.entropy))), request: 0 };
    tokio::select! {
        () = stop.cancelled() => {}
        () = keep_lease(&shared, &mut holder) => {}
    }
    let window = shared.window();
    // Stop generating IDs before the worker ID is released.
    shared.drop_lease(Unavailability::Unavailable(SnowflakeError::Stopping));
    if let Some(window) = window {
        release(&shared, holder.id, &window).await;
    }
}

/// Keeps a lease; never returns. It can be dropped at any await, because the current lease is in `shared`.
async fn keep_lease(shared: &Shared, holder: &mut Holder) {
    loop {
        shared.recoveries.store(shared.allocator.recoveries(), Ordering::Release);
        let (window, epoch) = lease(shared, holder).await;
        tracing::info!(worker = %window.worker(), lease = window.lease().0, "leased a worker ID");
        let mut leased = LeasedGenerator::new(window, &*shared.generators);
        leased.move_epoch(epoch);
        shared.set_lease(LeaseState::Held(leased));
        keep_renewing(shared, holder.id).await;
        let (worker, lease) = (window.worker(), window.lease().0);
        tracing::warn!(%worker, lease, "the worker lease has ended; requesting another one");
        shared.drop_lease(Unavailability::Unavailable(SnowflakeError::LeaseOver));
    }
}

/// Requests a lease until it gets one.
///
/// The request number stays the same until an answer arrives. So if an answer is lost, the next attempt returns the
/// same lease, and no worker ID is blocked unused. A refusal is also an answer, so the next attempt has a new number.
async fn lease(shared: &Shared, holder: &mut Holder) -> (WorkerWindow, Epoch) {
    let mut backoff = Backoff::new(FIRST_PAUSE, LONGEST_PAUSE);
    loop {
        holder.request += 1;
        let sent_at = shared.clock.monotonic();
        let command = Command::LeaseWorker {
            holder: holder.id,
            label: shared.options.label.clone(),
            request: holder.request,
            duration_ms: shared.duration_ms(),
        };
        let refusal = match lease_in(submit_until_answered(shared, &command, &mut backoff).await) {
            Ok((granted, epoch)) => {
                let window = WorkerWindow::new(&granted, sent_at);
                if window.may_issue(shared.clock.monotonic()) {
                    return (window, epoch);
                }
                sleep(backoff.next_pause()).await;
                continue;
            }
            Err(refusal) => refusal,
        };
        tracing::error!(%refusal, "the allocators refused to lease a worker ID; trying again");
        shared.set_lease(LeaseState::Missing(match refusal {
            Refusal::NoWorkerFree { free_at_ms } => {
                Unavailability::Unavailable(SnowflakeError::NoWorkerFree { free_at_ms })
            }
            refusal => Unavailability::Refused(refusal),
        }));
        sleep(backoff.next_pause()).await;
    }
}

/// Sends `command` until it is answered.
async fn submit_until_answered(shared: &Shared, command: &Command, backoff: &mut Backoff) -> Reply {
    let mut outage = Outage::default();
    loop {
        match request(shared, command).await {
            Ok(reply) => return reply,
            Err(error) => {
                if outage.begins() {
                    tracing::warn!(error = %Chain(&error), "could not lease a worker ID; trying again");
                }
            }
        }
        sleep(backoff.next_pause()).await;
    }
}

async fn request(shared: &Shared, command: &Command) -> Result<Reply, RequestError> {
    let answer = timeout(shared.options.lease / REQUESTS_PER_LEASE, shared.allocator.submit(command.clone())).await;
    Ok(answer.map_err(|_| RequestError::Late)??)
}

/// Renews the current lease until it has expired or is lost.
async fn keep_renewing(shared: &Shared, holder: HolderId) {
    let mut backoff = Backoff::new(FIRST_PAUSE, LONGEST_PAUSE);
    while let Some(window) = shared.window() {
        let now = shared.clock.monotonic();
        shared.metrics.set_lease_remaining(window.stop_at().saturating_sub(now));
        if !window.may_issue(now) {
            return;
        }
        let mut pause = window.renew_at().saturating_sub(now).min(CHECK_INTERVAL);
        // Also renew early if the wall clock has jumped past the lease's end. The renewal covers the new time as soon
        // as the allocators' time has caught up.
        if window.renewal_due(now) || shared.clock.unix_ms() >= window.lease_until_ms() || shared.is_lease_in_doubt() {
            match renew(shared, holder, &window, now).await {
                Ok(true) if !backoff.has_paused() => {}
                Ok(true) => {
                    tracing::info!("the worker lease is renewed again");
                    backoff = Backoff::new(FIRST_PAUSE, LONGEST_PAUSE);
                }
                Ok(false) => return,
                Err(error) => {
                    if !backoff.has_paused() {
                        tracing::warn!(error = %Chain(&error), "could not renew the worker lease; trying again");
                    }
                    pause = backoff.next_pause();
                }
            }
        }
        tokio::select! {
            () = sleep(pause) => {}
            () = shared.wake.notified() => {}
        }
    }
}

/// Tries once to renew the lease. Returns `false` if the lease is lost.
async fn renew(
    shared: &Shared,
    holder: HolderId,
    window: &WorkerWindow,
    sent_at: Duration,
) -> Result<bool, RequestError> {
    let (worker, lease) = (window.worker(), window.lease());
    let duration_ms = shared.duration_ms();
    let recoveries = shared.allocator.recoveries();
    match lease_in(request(shared, &Command::RenewWorker { holder, worker, lease, duration_ms }).await?) {
        Ok((renewed, epoch)) => {
            shared.recoveries.store(recoveries, Ordering::Release);
            shared.renew(&renewed, epoch, sent_at);
            Ok(true)
        }
        // Renewal is also refused if the worker ID was removed from the cluster's range. The node then leases another
        // worker ID.
        Err(refusal) => {
            tracing::warn!(%worker, %refusal, "the allocators refused to renew the worker lease");
            Ok(false)
        }
    }
}

fn lease_in(reply: Reply) -> Result<(WorkerLease, Epoch), Refusal> {
    match (reply.worker_lease(), reply) {
        (Some(lease), _) => Ok(lease),
        (None, Reply::Refused(refusal)) => Err(refusal),
        (None, reply) => unreachable!("unexpected reply to a request for a lease: {reply:?}"),
    }
}

async fn release(shared: &Shared, holder: HolderId, window: &WorkerWindow) {
    let command = Command::ReleaseWorker { holder, worker: window.worker(), lease: window.lease() };
    match timeout(RELEASE_TIMEOUT, shared.allocator.submit(command)).await {
        Ok(Ok(Reply::WorkerReleased | Reply::Refused(Refusal::LeaseNotLive(_)))) => {}
        outcome => tracing::debug!(?outcome, "the worker ID was not released; it is free once its lease has expired"),
    }
}

impl Shared {
    fn duration_ms(&self) -> u64 {
        u64::try_from(self.options.lease.as_millis()).unwrap_or(u64::MAX)
    }

    /// The time window of the current lease.
    fn window(&self) -> Option<WorkerWindow> {
        match &*self.lease.lock() {
            LeaseState::Held(leased) => Some(*leased.window()),
            LeaseState::Missing(_) => None,
        }
    }

    fn renew(&self, renewed: &WorkerLease, epoch: Epoch, sent_at: Duration) {
        if let LeaseState::Held(leased) = &mut *self.lease.lock() {
            leased.renew(renewed, sent_at);
            leased.move_epoch(epoch);
        }
        self.changes.send_replace(());
    }

    fn drop_lease(&self, why: Unavailability) {
        self.set_lease(LeaseState::Missing(why));
        self.metrics.set_lease_remaining(Duration::ZERO);
    }
}
