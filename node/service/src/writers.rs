//! Starts the worker that writes new links in batches. A write continues even if its request is cancelled.

use std::sync::Arc;

use stint_model::ports::link_store::{CreateOutcome, LinkStore, NewLink};
use stint_model::ports::spawn::Spawn;
use stint_tasks::batch::Batcher;
use stint_telemetry::metrics::LinkMetrics;

/// Writes up to `batches` batches of new links at the same time.
pub fn of_links(
    store: Arc<dyn LinkStore>,
    batches: usize,
    metrics: &LinkMetrics,
    spawn: &dyn Spawn,
) -> Batcher<NewLink, CreateOutcome> {
    let sizes = metrics.batch_size.clone();
    let (links, worker) = Batcher::new(spawn.stopping(), batches, move |links: Vec<_>| {
        let store = Arc::clone(&store);
        sizes.record(u32::try_from(links.len()).unwrap_or(u32::MAX));
        async move { store.create(links).await }
    });
    spawn.spawn("link writer", Box::pin(worker));
    links
}
