//! Turns redirects into click statistics, in the background. Begin with [`start`], which connects these stages:
//!
//! 1. `collector` buffers each visit in memory, and `aggregator` turns the visits into counts per link.
//! 2. `sender` sends the counts to a Redis stream in *chunks*, ten times a second.
//! 3. `consumer` moves each chunk exactly once to a queue in the database. Without Redis, or while the consumer lags,
//!    the sender appends to that queue directly.
//! 4. `counter` adds the queue to the statistics, on the one node that holds a lease.
//!
//! Chunks and transactions are sized by *cost*: an estimate of the database's work, in bytes (`Count::cost`).
//! `docs/running/failures.md` says which clicks can be lost, and `docs/reference/limits.md` has the sizes.

mod agent;
mod aggregator;
mod chunks;
mod cleanup;
mod collector;
mod consumer;
mod counter;
mod countries;
mod entry;
mod origin;
mod redis_stream;
mod salts;
mod sender;
mod transit;
mod watcher;
mod writer;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use futures_util::FutureExt as _;
use stint_model::links::ports::click_queue::ClicksInTransit;
use stint_model::links::ports::click_store::{ClickStore, KnowsDomains};
use stint_model::ports::entropy::{Entropy, random_128};
use stint_model::ports::retention_clock::RetentionClock;
use stint_model::ports::spawn::Spawn;
use stint_telemetry::metrics::ClickMetrics;
use tokio_util::sync::CancellationToken;

pub use self::agent::{Agent, AgentKind};
use self::aggregator::ClickAggregator;
pub use self::cleanup::OldClicks;
pub use self::collector::{Collector, Profile, Target, Visit};
use self::consumer::Consumer;
use self::counter::Counter;
pub use self::countries::{Countries, CountriesError};
use self::redis_stream::ClickStream;
use self::salts::Salts;
use self::sender::{Delivery, Sender};
use self::transit::Transit;
use self::watcher::Watcher;
use self::writer::Writer;
use stint_redis::server::RedisServer;

/// Limits and intervals for counting clicks.
#[derive(Clone, Debug)]
pub struct ClickOptions {
    /// How many links may have clicks that wait in memory. Above this, owners with many such links lose clicks.
    pub max_waiting: usize,
    /// How long the oldest clicks wait in the database's queue before a round counts them, at least.
    pub count_interval: Duration,
    /// The database that maps IP addresses to countries, if one is configured.
    pub countries: Option<Arc<Countries>>,
    /// The short domains. If there are several, the statistics also have totals per domain.
    pub domains: Option<Arc<dyn KnowsDomains>>,
    /// How often collected clicks are sent. A crash loses the clicks of up to this time.
    pub send_every: Duration,
    /// The pause after reading all new entries of the stream.
    pub poll_every: Duration,
    /// How long a stream entry may stay unacknowledged before another node claims it. Older releases wait longer, so
    /// during an upgrade, new nodes get the entries that old nodes can't read.
    pub claim_after: Duration,
    /// How long a stopping node tries to deliver the last chunks to Redis or the database.
    pub stop_patience: Duration,
}

impl ClickOptions {
    /// The default intervals, with room for the clicks on this many links.
    pub const fn new(max_waiting: usize) -> Self {
        Self {
            max_waiting,
            count_interval: Duration::ZERO,
            countries: None,
            domains: None,
            send_every: Duration::from_millis(100),
            poll_every: Duration::from_millis(400),
            claim_after: Duration::from_secs(5),
            stop_patience: Duration::from_secs(5),
        }
    }
}

/// The handles through which the rest of a node records clicks, waits for them, and reads their metrics.
#[derive(Debug)]
pub struct Clicks {
    pub collector: Arc<Collector>,
    pub in_transit: Arc<dyn ClicksInTransit>,
    pub metrics: ClickMetrics,
}

/// Starts counting clicks into `store`, through `stream` if there is one. When the tasks of `spawn` are asked to
/// finish, they first send the clicks recorded so far. Later clicks are lost.
pub fn start(
    options: ClickOptions,
    stream: Option<RedisServer>,
    store: Arc<dyn ClickStore>,
    clock: RetentionClock,
    entropy: Arc<dyn Entropy>,
    spawn: &dyn Spawn,
    metrics: ClickMetrics,
) -> Clicks {
    let process = u128::from_be_bytes(random_128(&*entropy));
    let collector = Arc::new(Collector::new(metrics.shed.clone()));
    let salts = Arc::new(Salts::new(&*entropy));
    let keeping = Arc::clone(&salts).keep(Arc::clone(&store), clock.clone(), entropy, metrics.salts.clone());
    spawn_endless(spawn, "visitor salts", keeping);
    if let Some(countries) = options.countries.clone() {
        spawn_endless(spawn, "countries", countries.keep());
    }
    let stream = stream.map(|server| ClickStream::new(server, process, clock.clone()));
    let is_behind = Arc::new(AtomicBool::new(false));
    let mut counter = Counter::new(store.clone(), process, clock.clone(), metrics.clone());
    counter.interval = options.count_interval;
    if let Some(stream) = stream.clone() {
        spawn_endless(spawn, "click backlog", Watcher::new(stream.clone(), metrics.clone()).run());
        let writer = Writer::new(store.clone(), clock.clone(), counter.appended.clone());
        let consumer =
            Consumer::new(stream, writer, clock.clone(), is_behind.clone(), metrics.clone(), options.clone());
        spawn.spawn("click consumer", Box::pin(consumer.run(counter.is_standing_by.subscribe(), spawn.stopping())));
    }
    let in_transit = Arc::new(Transit { stream: stream.clone(), send_every: options.send_every });
    let writer = Writer::new(store, clock, counter.appended.clone());
    let mut aggregator =
        ClickAggregator::new(options.max_waiting, salts, options.countries.clone(), metrics.shed.clone());
    aggregator.without_details = metrics.without_details.clone();
    aggregator.domains.clone_from(&options.domains);
    let delivery = Delivery::new(process, stream, is_behind, writer, metrics.clone());
    let sender = Sender { collector: Arc::clone(&collector), aggregator, delivery, options };
    // The counter stops after the sender, so that its last round has the last clicks.
    let all_sent = CancellationToken::new();
    spawn.spawn("click counter", Box::pin(counter.run(all_sent.clone())));
    spawn.spawn("click sender", Box::pin(sender.run(spawn.stopping()).map(move |()| all_sent.cancel())));
    Clicks { collector, in_transit, metrics }
}

/// Starts a task that never ends by itself.
fn spawn_endless(spawn: &dyn Spawn, name: &'static str, task: impl Future<Output = ()> + Send + 'static) {
    let stop = spawn.stopping();
    let task = async move {
        stop.run_until_cancelled(task).await;
    };
    spawn.spawn(name, Box::pin(task));
}
