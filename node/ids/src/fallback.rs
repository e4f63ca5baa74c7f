//! Issues link keys from the first of several sources that works.
//!
//! Each source has its own part of the keys, so switching between them can't repeat a key. After a source has failed,
//! requests don't wait for it again. A task checks once a second whether it has recovered.

#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use futures_util::future::join_all;
use parking_lot::Mutex;
use stint_idgen::Key;
use stint_model::ids::ports::id_source::{IdError, KeySource};
use stint_model::ports::error_chain::Chain;
use stint_model::ports::spawn::Spawn;
use stint_telemetry::metrics::FallbackMetrics;
use tokio::sync::Notify;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

/// How often a failed ID source is probed by taking a link key. That key is not used.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);

/// A source, and its name in metrics and logs.
pub type NamedSource = (&'static str, Arc<dyn KeySource>);

/// Issues link keys from the first ID source that works, in order of preference.
#[derive(Debug)]
pub struct FallbackKeys {
    list: Arc<List>,
}

#[derive(Debug)]
struct List {
    sources: Vec<NamedSource>,
    /// The index in `sources` of the source in use.
    active: AtomicUsize,
    /// Which sources have failed. The lock is never held across an await.
    failed: Mutex<Vec<bool>>,
    /// Wakes the task that checks failed sources.
    source_failed: Notify,
    metrics: FallbackMetrics,
}

impl FallbackKeys {
    /// Uses the first of `sources`. While it is unavailable, uses the next one that works.
    ///
    /// # Panics
    /// If there is no source.
    pub fn start(sources: Vec<NamedSource>, metrics: FallbackMetrics, spawn: &dyn Spawn) -> Self {
        assert!(!sources.is_empty(), "a fallback list needs at least one source");
        let failed = Mutex::new(vec![false; sources.len()]);
        let list = List { sources, active: AtomicUsize::new(0), failed, source_failed: Notify::new(), metrics };
        let list = Arc::new(list);
        spawn.spawn("id fallback", Box::pin(probe_failed_sources(Arc::clone(&list), spawn.stopping())));
        Self { list }
    }

    /// The name of the current source.
    pub fn active(&self) -> &'static str {
        self.list.sources[self.list.active.load(Ordering::Acquire)].0
    }
}

impl List {
    /// Records that a source has failed. Returns the source to use instead, if there is one.
    fn mark_failed(&self, source: usize, error: &IdError) -> Option<usize> {
        let mut failed = self.failed.lock();
        failed[source] = true;
        let next = self.choose(&failed, Some(error));
        self.source_failed.notify_one();
        next
    }

    fn mark_recovered(&self, source: usize) {
        let mut failed = self.failed.lock();
        failed[source] = false;
        self.choose(&failed, None);
    }

    /// Switches to the first source that hasn't failed. If all have failed, doesn't switch.
    fn choose(&self, failed: &[bool], error: Option<&IdError>) -> Option<usize> {
        let chosen = failed.iter().position(|failed| !failed)?;
        let before = self.active.swap(chosen, Ordering::AcqRel);
        if before != chosen {
            let (from, to) = (self.sources[before].0, self.sources[chosen].0);
            self.metrics.count_switch(from, to);
            if let Some(error) = error {
                tracing::warn!(from, to, error = %Chain(error), "switched to another source of link keys");
            } else {
                tracing::info!(from, to, "switched back to a preferred source of link keys");
            }
        }
        Some(chosen)
    }

    fn failed_sources(&self) -> Vec<usize> {
        self.failed.lock().iter().enumerate().filter(|(_, failed)| **failed).map(|(source, _)| source).collect()
    }

    async fn probe(&self, source: usize) {
        if self.sources[source].1.next_key().await.is_ok() {
            self.mark_recovered(source);
        }
    }
}

#[async_trait]
impl KeySource for FallbackKeys {
    /// Permanent errors (the source's range of link keys is used up, or belongs to another source) are returned to the
    /// caller, because an operator must fix them.
    async fn next_key(&self) -> Result<Key, IdError> {
        let mut source = self.list.active.load(Ordering::Acquire);
        let mut first = None;
        for _ in 0..self.list.sources.len() {
            let error = match self.list.sources[source].1.next_key().await {
                Ok(key) => return Ok(key),
                Err(error) if error.retryable() => error,
                Err(error) => return Err(first.unwrap_or(error)),
            };
            let next = self.list.mark_failed(source, &error);
            first.get_or_insert(error);
            let Some(next) = next else { break };
            source = next;
        }
        Err(first.expect("there is at least one source, and it has failed"))
    }
}

/// Checks all failed sources at the same time, until each has recovered.
async fn probe_failed_sources(list: Arc<List>, stop: CancellationToken) {
    let probing = async {
        loop {
            let failed = list.failed_sources();
            if failed.is_empty() {
                list.source_failed.notified().await;
            }
            sleep(PROBE_INTERVAL).await;
            join_all(list.failed_sources().into_iter().map(|source| list.probe(source))).await;
        }
    };
    tokio::select! {
        () = stop.cancelled() => {}
        () = probing => {}
    }
}
