//! The shared cache in Redis (L2). It keeps links and aliases for about a day, and for each changed link its
//! *minimum version*: the oldest version that may be cached.
//!
//! **Invariant: a node never uses a value that is older than a recorded change**, even if Redis lost its data or
//! restored old data. `trust` explains how. A request waits for Redis at most 100 ms. After a timeout, requests skip
//! Redis until there is a new connection. Writes are queued and delay no request.

mod hints;
mod keys;
mod scripts;
mod session;
#[cfg(test)]
mod tests;
mod trust;
mod value;
mod writes;

use std::future::Future;
use std::sync::Arc;

use async_trait::async_trait;
use futures_util::future::{FutureExt as _, join};
pub use hints::listen;
use metrics::Counter;
use parking_lot::Mutex;
use redis::RedisError;
use stint_idgen::Key;
use stint_link_cache::MemoryLinkCache;
use stint_model::links::alias::Alias;
use stint_model::links::link::Link;
use stint_model::links::ports::change_feed::FeedPosition;
use stint_model::links::ports::shared_cache::SharedCache;
use stint_model::ports::clock::Clock;
use stint_model::ports::entropy::{Entropy, random_128};
use stint_tasks::batch::Batcher;
use stint_telemetry::metrics::{CacheMetrics, CacheReads};
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;

use self::keys::Names;
use self::scripts::Scripts;
use self::session::Bookmarks;
use self::trust::{Session, Trust, TrustScope};
use self::value::{Stamp, Value};
use self::writes::{Waiting, Write};
use crate::server::{PAUSE_AFTER_REFUSAL, RedisServer, Refusal};

/// How many full batches are read at the same time. This only matters if Redis is far away.
const CONCURRENT_READS: usize = 4;
/// How many writes may wait. A busy node stores about as many in a second.
const QUEUE_LENGTH: usize = 4096;
/// Bounds the write queue's memory: a link is dropped if its size times the queue's length exceeds this many bytes.
const QUEUE_BYTES: usize = 8 << 20;

/// The prefix of the cache's Redis keys, in all deployments.
const PREFIX: &str = "st:";

/// Links and aliases in Redis.
#[derive(Debug)]
pub struct RedisLinkCache {
    shared: Arc<Shared>,
    reads: Batcher<Vec<u8>, Fetched>,
    queue: mpsc::Sender<Waiting>,
}

/// An encoded value from Redis, with the `TrustScope` that applied when it was read. `None` for a cache miss.
type Fetched = Option<(TrustScope, Vec<u8>)>;

/// The state shared by the cache's reader, its writer, and the code that invalidates changed links.
#[derive(Debug)]
struct Shared {
    server: RedisServer,
    trust: Trust,
    bookmarks: Bookmarks,
    /// The earliest time at which link changes may be replayed into Redis: a backoff after Redis has refused a command.
    next_replay: Mutex<Instant>,
    scripts: Scripts,
    names: Names,
    /// The node's in-memory cache (L1). It knows the minimum valid version of each link that changed in the last
    /// minute.
    local: Arc<MemoryLinkCache>,
    metrics: CacheMetrics,
    clock: Arc<dyn Clock>,
}

/// The prefix of a deployment's Redis keys.
pub fn prefix_of(deployment: &str) -> String {
    format!("{PREFIX}{deployment}:")
}

impl RedisLinkCache {
    /// A cache on `server` for names that begin with `prefix`, and a worker that must be spawned. The worker reads and
    /// writes in batches, and ends when `stop` is cancelled. `local` is the node's own cache in memory.
    pub fn new(
        server: RedisServer,
        prefix: &str,
        local: Arc<MemoryLinkCache>,
        metrics: CacheMetrics,
        clock: Arc<dyn Clock>,
        entropy: &dyn Entropy,
        stop: CancellationToken,
    ) -> (Self, impl Future<Output = ()> + Send + 'static) {
        let (queue, waiting) = mpsc::channel(QUEUE_LENGTH);
        let shared = Arc::new(Shared {
            server,
            trust: Trust::default(),
            bookmarks: Bookmarks::default(),
            next_replay: Mutex::new(Instant::now()),
            scripts: Scripts::default(),
            names: Names { prefix: prefix.as_bytes().to_owned(), process: random_128(entropy) },
            local,
            metrics,
            clock,
        });
        let reading = Arc::clone(&shared);
        let (reads, reader) = Batcher::new(stop.clone(), CONCURRENT_READS, move |names: Vec<Vec<u8>>| {
            let shared = Arc::clone(&reading);
            async move { Ok(shared.fetch(names).await) }
        });
        let writer = writes::write(Arc::clone(&shared), waiting, stop);
        (Self { shared, reads, queue }, join(reader, writer).map(drop))
    }

    async fn find_link(&self, key: Key, counters: &CacheReads) -> Option<Arc<Link>> {
        let name = self.shared.names.link(key);
        let read = |scope: &TrustScope, bytes: &[u8]| match value::decode(&name, Some(key), bytes)? {
            (stamp, Value::Link(link)) if scope.includes_link(stamp) => Some(Arc::from(link)),
            _ => None,
        };
        self.find(&name, counters, read).await
    }

    /// Looks up a value, if it can be trusted, and counts a hit or miss.
    ///
    /// The trust is checked again after the read. Meanwhile, the node may have learned of a failover, or failed to
    /// record a change in Redis, and the value may then be outdated.
    async fn find<T>(
        &self,
        name: &[u8],
        counters: &CacheReads,
        decode: impl FnOnce(&TrustScope, &[u8]) -> Option<T>,
    ) -> Option<T> {
        let Shared { trust, server, .. } = &*self.shared;
        // The timeout includes queueing behind the previous batch, so it counts as a cache miss, not as a failure of
        // Redis.
        let found = if trust.scope().is_some()
            && let Ok(Ok(Some((scope, bytes)))) =
                timeout(server.timeouts().redirect, self.reads.submit(name.into())).await
            && trust.scope() == Some(scope)
        {
            decode(&scope, &bytes)
        } else {
            None
        };
        let counter = if found.is_some() { &counters.hits } else { &counters.misses };
        counter.increment(1);
        found
    }

    /// Queues a write. Drops it if the queue is full or the node doesn't trust Redis now: the value is then read from
    /// the store again.
    fn put(&self, write: Write) {
        if self.shared.trust.scope().is_none() {
            self.shared.metrics.dropped_untrusted.increment(1);
            return;
        }
        let waiting_before = QUEUE_LENGTH - self.queue.capacity();
        let fits = !matches!(&write, Write::Link(link, _) if link.weight() * waiting_before > QUEUE_BYTES);
        let waiting = Waiting { write, since: self.shared.clock.monotonic() };
        if !fits || self.queue.try_send(waiting).is_err() {
            self.shared.metrics.dropped_full.increment(1);
        }
    }
}

impl Shared {
    fn failed(&self, session: Session, error: &RedisError) {
        self.note_error(error);
        self.server.report_failure_of(session.generation, error);
        self.lose(session);
    }

    fn note_error(&self, error: &RedisError) {
        self.metrics.errors.increment(1);
        self.metrics.shared_reads.failed(error);
        if Refusal::of(error).is_some() {
            *self.next_replay.lock() = Instant::now() + PAUSE_AFTER_REFUSAL;
        }
    }

    fn lose(&self, session: Session) {
        self.trust.lose(session);
        self.update_trust_metric();
    }

    fn update_trust_metric(&self) {
        self.metrics.trusted.set(if self.trust.scope().is_some() { 1.0 } else { 0.0 });
    }
}

#[async_trait]
impl SharedCache for RedisLinkCache {
    async fn link(&self, key: Key) -> Option<Arc<Link>> {
        self.find_link(key, &self.shared.metrics.links).await
    }

    async fn touch(&self, key: Key) -> bool {
        self.find_link(key, &CacheReads { hits: Counter::noop(), misses: Counter::noop() }).await.is_some()
    }

    async fn alias(&self, alias: &Alias) -> Option<Key> {
        let name = self.shared.names.alias(alias);
        let read = |scope: &TrustScope, bytes: &[u8]| read_key(&name, scope, bytes);
        self.find(&name, &self.shared.metrics.aliases, read).await
    }

    fn put_link(&self, link: &Arc<Link>, as_of: FeedPosition) {
        self.put(Write::Link(Arc::clone(link), as_of));
    }

    fn put_alias(&self, alias: &Alias, key: Key, as_of: FeedPosition) {
        self.put(Write::Key(self.shared.names.alias(alias), key, as_of));
    }

    async fn note_changes(&self, timeline: u32, changes: &[(Key, i64)]) -> bool {
        self.shared.record_changes(timeline, changes).await
    }

    fn announce(&self) {
        self.put(Write::Announcement);
    }

    fn needs_replay(&self) -> bool {
        let generation = self.shared.server.generation();
        self.shared.trust.scope().is_none_or(|scope| scope.session.generation != generation)
    }

    async fn begin_replay(&self) -> bool {
        if let Some(session) = self.shared.trust.session() {
            self.shared.lose(session);
        }
        if Instant::now() < *self.shared.next_replay.lock() {
            return false;
        }
        let Ok(session) = self.shared.begin_session().await else { return false };
        self.shared.trust.begin(session);
        true
    }

    async fn finish_replay(&self, covered: FeedPosition) -> bool {
        let Some(session) = self.shared.trust.session() else { return false };
        // Redis may have been emptied after the last change was recorded.
        self.shared.check_session(session).await;
        let is_trusted = self.shared.trust.finish(session, covered);
        self.shared.update_trust_metric();
        is_trusted
    }
}

fn read_key(name: &[u8], scope: &TrustScope, bytes: &[u8]) -> Option<Key> {
    match value::decode(name, None, bytes)? {
        (stamp, Value::Key(key)) if scope.includes_key(stamp) => Some(key),
        _ => None,
    }
}

impl Stamp {
    /// Whether the value was read on the Postgres timeline in `scope`, so with no failover in between. Only then may it
    /// be cached.
    const fn fits(self, scope: &TrustScope) -> bool {
        self.as_of.timeline == scope.covered.timeline
    }
}
