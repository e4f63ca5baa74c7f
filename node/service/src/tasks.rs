//! Background maintenance: metrics, the search index, and old data in the database.

pub mod changes;

use std::sync::Arc;
use std::time::Duration;

use stint_model::links::link::LEAST_WEIGHT;
use stint_model::links::ports::change_feed::ChangeFeed;
use stint_model::links::ports::link_search::{IndexBatch, Indexed};
use stint_model::links::ports::link_store::LinkStore;
use stint_model::links::ports::record_store::RecordStore;
use stint_model::ports::error_chain::Chain;
use stint_model::ports::store_error::StoreError;
use stint_model::values::timestamp::UnixMs;
use stint_tasks::batch::batch_size::BatchSize;
use stint_tasks::cleanup::Cleanup;
use stint_telemetry::failing::TaskMonitor;
use stint_telemetry::metrics::Registry;
use stint_telemetry::trouble::Outage;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use crate::access::keys::ManageKeys;
use crate::links::lists::ListLinks;
use crate::links::targets::domains::ManageDomains;

/// How often histogram samples are added to their buckets.
const UPKEEP_EVERY: Duration = Duration::from_secs(5);
const IDEMPOTENCY_KEPT: Duration = Duration::from_hours(24);
/// The cleanup of the change record stops once a batch deletes fewer rows than this. Any rows left to delete then have
/// only expired during the run.
const MANY_CHANGES: u64 = 5000;
/// How often new links are added to the search index. Until then, each search reads them one by one.
const INDEX_LINKS_EVERY: Duration = Duration::from_secs(1);
/// How often the indexer polls after a minute without new links.
const INDEX_IDLE_EVERY: Duration = Duration::from_secs(10);
/// A small batch size for the search index, in bytes: about 150 ordinary links, or four with long targets.
const SMALL_INDEX_BATCH: usize = 64 << 10;
const LARGEST_INDEX_BATCH: usize = 4 << 20;
/// How often a node looks for changed domains. They must apply within a second.
const REFRESH_DOMAINS_EVERY: Duration = Duration::from_millis(400);
const SAVE_KEY_USES_EVERY: Duration = Duration::from_secs(1);

/// Adds raw histogram samples to their buckets. Otherwise they would take more and more memory.
pub async fn fold_metrics(registry: Registry, stop: CancellationToken) {
    while pause(UPKEEP_EVERY, &stop).await {
        registry.run_upkeep();
    }
}

/// Idempotency keys are deleted after 24 hours.
#[derive(Debug)]
pub struct OldIdempotencyKeys(pub Arc<dyn LinkStore>);

impl Cleanup for OldIdempotencyKeys {
    async fn delete_some(&mut self, now: UnixMs) -> Result<bool, StoreError> {
        Ok(self.0.forget_idempotency_before(now.minus(IDEMPOTENCY_KEPT)).await? > 0)
    }
}

/// Links are erased after their time in the bin.
#[derive(Debug)]
pub struct OldLinksInBin(pub Arc<dyn RecordStore>);

impl Cleanup for OldLinksInBin {
    async fn delete_some(&mut self, now: UnixMs) -> Result<bool, StoreError> {
        self.0.erase_expired(now).await
    }
}

/// Changes are deleted from the change record after an hour, by the database's clock.
#[derive(Debug)]
pub struct OldChanges(pub Arc<dyn ChangeFeed>);

impl Cleanup for OldChanges {
    const EVERY: Duration = Duration::from_mins(5);

    async fn delete_some(&mut self, _: UnixMs) -> Result<bool, StoreError> {
        Ok(self.0.forget_old_changes().await? >= MANY_CHANGES)
    }
}

/// Adds new and changed links to the search index. After a failure, the batch size shrinks. If a batch of a single link
/// fails, that link is skipped until the others are done.
pub async fn index_links(lists: Arc<ListLinks>, monitor: TaskMonitor, stop: CancellationToken) {
    let mut batch_size = BatchSize::new(SMALL_INDEX_BATCH, LARGEST_INDEX_BATCH, lists.search.batch_time());
    batch_size = batch_size.at_least(SMALL_INDEX_BATCH);
    let (mut waiting, mut skipped) = (0, 0);
    let mut outage = Outage::default();
    let mut last_work = Instant::now();
    loop {
        let started = Instant::now();
        let outcome = lists.index(IndexBatch { cost: batch_size.size(), skipped }).await;
        monitor.note(&outcome);
        let rest = match outcome {
            Ok(Indexed { cost: 0, .. }) => {
                if skipped == 0 && outage.ends() {
                    tracing::info!("new links are added to the search index again");
                }
                (waiting, skipped) = (0, 0);
                if last_work.elapsed() < Duration::from_mins(1) { INDEX_LINKS_EVERY } else { INDEX_IDLE_EVERY }
            }
            Ok(Indexed { cost, waiting: left }) => {
                last_work = started;
                batch_size.succeeded(cost, started.elapsed());
                match std::mem::replace(&mut waiting, left) {
                    _ if left == 0 => INDEX_LINKS_EVERY,
                    // The backlog grows, for example during an import. Back off, to leave the database to the writes.
                    before if left > before => 4 * started.elapsed(),
                    _ => Duration::ZERO,
                }
            }
            Err(error) => {
                if outage.begins() {
                    tracing::warn!(error = %Chain(&error), "can't add new links to the search index; trying again");
                }
                // At this size, the failed batch had a single link, so skip that link.
                skipped += u32::from(batch_size.size() < LEAST_WEIGHT);
                batch_size.failed();
                INDEX_LINKS_EVERY
            }
        };
        if !pause(rest, &stop).await {
            return;
        }
    }
}

/// Follows the changes of blocked and allowed domains; never returns.
pub async fn follow_domains(domains: Arc<ManageDomains>, monitor: TaskMonitor) {
    repeat(REFRESH_DOMAINS_EVERY, monitor, || domains.refresh()).await;
}

/// Records when API keys were last used; never returns.
pub async fn save_key_uses(keys: Arc<ManageKeys>, monitor: TaskMonitor) {
    repeat(SAVE_KEY_USES_EVERY, monitor, || keys.save_uses()).await;
}

async fn repeat<F: Future<Output = Result<(), StoreError>>>(
    pause: Duration,
    mut monitor: TaskMonitor,
    work: impl Fn() -> F,
) {
    loop {
        sleep(pause).await;
        monitor.note_and_log(&work().await);
    }
}

/// Waits. Returns false if `stop` was cancelled.
async fn pause(duration: Duration, stop: &CancellationToken) -> bool {
    tokio::select! {
        () = sleep(duration) => true,
        () = stop.cancelled() => false,
    }
}
