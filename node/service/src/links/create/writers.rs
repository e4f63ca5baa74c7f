//! Starts the workers that write new links in batches. A write continues even if its request is cancelled.

use std::sync::Arc;

use stint_model::links::ports::link_store::{CreateOutcome, LinkStore, NewLink};
use stint_model::ports::spawn::Spawn;
use stint_tasks::batch::{BatchError, Batcher, LARGEST_BATCH, Pace};
use stint_telemetry::metrics::LinkMetrics;

/// The most rows of bulk requests in one transaction of an embedded database.
const LARGEST_BULK_BATCH: usize = 4096;

/// How new links are grouped into transactions.
#[derive(Clone, Copy, Debug)]
pub enum Batching {
    /// All new links share small batches, of which this many are written at the same time.
    Shared(usize),
    /// The rows of bulk requests get large batches of their own. SQLite writes each changed page whole, and imported
    /// names fall on pages all over its indexes, so small transactions would write the same pages again and again.
    LargeForBulk,
}

/// The queues of new links.
#[derive(Debug)]
pub struct Writers {
    usual: Batcher<NewLink, CreateOutcome>,
    bulk: Option<Batcher<NewLink, CreateOutcome>>,
}

impl Writers {
    pub fn start(store: &Arc<dyn LinkStore>, batching: Batching, metrics: &LinkMetrics, spawn: &dyn Spawn) -> Self {
        let start = |name, pace| {
            let (store, sizes) = (Arc::clone(store), metrics.batch_size.clone());
            let (queue, worker) = Batcher::paced(spawn.stopping(), pace, move |links: Vec<_>| {
                let store = Arc::clone(&store);
                sizes.record(u32::try_from(links.len()).unwrap_or(u32::MAX));
                async move { store.create(links).await }
            });
            spawn.spawn(name, Box::pin(worker));
            queue
        };
        match batching {
            Batching::Shared(max_concurrent) => {
                Self { usual: start("link writer", Pace { max_concurrent, ..Pace::default() }), bulk: None }
            }
            Batching::LargeForBulk => Self {
                usual: start("link writer", Pace::default()),
                bulk: Some(start("bulk link writer", Pace { largest: LARGEST_BULK_BATCH, ..Pace::default() })),
            },
        }
    }

    /// How many rows of a bulk request to create at the same time. With small batches, one fills while another is
    /// written.
    pub const fn rows_in_flight(&self) -> usize {
        if self.bulk.is_some() { LARGEST_BULK_BATCH } else { 2 * LARGEST_BATCH }
    }

    pub(crate) async fn write(&self, link: NewLink, is_bulk: bool) -> Result<CreateOutcome, BatchError> {
        match &self.bulk {
            Some(bulk) if is_bulk => bulk.submit_when_free(link).await,
            _ => self.usual.submit(link).await,
        }
    }
}
