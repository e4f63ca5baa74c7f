//! Starts the workers that write new links and visits in batches. A write continues even if its request is cancelled.

use std::sync::Arc;

use stint_idgen::Key;
use stint_model::ports::link_store::{CreateOutcome, LinkStore, NewLink, VisitOutcome};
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

/// Counts the visits of links with a limit.
pub fn of_visits(store: Arc<dyn LinkStore>, spawn: &dyn Spawn) -> Batcher<Key, VisitOutcome> {
    let (visits, worker) = Batcher::new(spawn.stopping(), 1, move |keys| {
        let store = Arc::clone(&store);
        async move { store.count_visits(keys).await }
    });
    spawn.spawn("visit counter", Box::pin(worker));
    visits
}
