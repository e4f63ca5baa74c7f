//! The connection to Redis, which the whole process shares. It is replaced when it is lost.
//!
//! Every call ends within a deadline. While Redis is unreachable, callers get an error immediately: there is at most
//! one attempt to connect at a time, and a pause after each failure. Each connection has a number, its generation,
//! because Redis may have lost its data in between.

mod address;
mod certified_names;
mod connection;
mod key_space;
#[cfg(test)]
mod redis_tests;
mod refusals;
mod resolver;
mod startup_check;

use std::mem::DropGuard;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

pub use connection::Connection;
pub use key_space::KeySpace;
use parking_lot::RwLock;
use redis::aio::PubSub;
use redis::{ErrorKind, RedisError};
pub use refusals::{PAUSE_AFTER_REFUSAL, Refusal};
pub use startup_check::{RedisRefused, StartupCheck};
use stint_config::RedisUrl;
use stint_model::backoff::Backoff;
use stint_model::health::deployment::DeploymentId;
use stint_model::health::warning::Warning;
use stint_model::ports::error_chain::Chain;
use tokio::sync::{Mutex, Notify, watch};
use tokio::time::{Instant, sleep, sleep_until, timeout};

use self::address::Address;
use self::refusals::RefusalLog;
use self::resolver::lookup_time;

/// The pause after a failed attempt to connect. It doubles after each further failure.
const FIRST_PAUSE: Duration = Duration::from_millis(50);
/// The longest backoff between attempts to connect. The node may take this long to notice that Redis has recovered.
const LONGEST_PAUSE: Duration = Duration::from_secs(1);
/// How often an idle connection is tested. Otherwise, the first caller after a silent disconnect would have to wait for
/// its deadline. This is most of what an idle node sends.
const PING_INTERVAL: Duration = Duration::from_secs(2);
/// Added to the timeout of a blocking command, because Redis may unblock it late.
const LATE_UNBLOCKING: Duration = Duration::from_secs(2);

/// The channel on which nodes announce changes of links and new timelines. All databases and deployments on a Redis
/// server share it. An announcement from another deployment only causes one more read.
pub const CHANNEL: &str = "stint:changes";

/// A Redis server or cluster. Clones share the connection.
#[derive(Clone, Debug)]
pub struct RedisServer {
    shared: Arc<Shared>,
}

/// Whether there is a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RedisState {
    /// There is a connection.
    Up {
        /// Identifies the connection. It starts at 1, and rises with each reconnect.
        generation: u64,
    },
    /// There is no connection.
    Down,
}

/// How long to wait for Redis.
#[derive(Clone, Copy, Debug)]
pub struct Timeouts {
    /// The timeout for connecting, from the lookup of the server to its first response.
    pub connect: Duration,
    /// The timeout for commands that don't delay a redirect.
    pub response: Duration,
    /// The timeout for commands that delay a redirect: a hundred times their usual latency. Waiting longer would cost
    /// more than asking the database.
    pub redirect: Duration,
}

#[derive(Debug)]
struct Shared {
    address: Address,
    timeouts: Timeouts,
    slot: RwLock<Slot>,
    state: watch::Sender<RedisState>,
    connecting: Mutex<()>,
    /// Whether [`RedisServer::keep_connected`] runs, so that callers don't connect themselves.
    is_kept: AtomicBool,
    connection_lost: Notify,
    refusals: RefusalLog,
    deployment: OnceLock<DeploymentId>,
    /// Caches how this deployment's keys are named, with the generation of the connection on which that was determined.
    key_space: RwLock<Option<(KeySpace, u64)>>,
}

/// The current connection, if there is one, and when the next attempt may begin.
#[derive(Debug)]
struct Slot {
    connection: Option<Connection>,
    generation: u64,
    backoff: Backoff,
    /// When the next attempt to connect may begin, and why the last one failed.
    last_failure: Option<(Instant, RedisError)>,
}

impl Default for Timeouts {
    fn default() -> Self {
        let ms = Duration::from_millis;
        Self { connect: ms(750), response: ms(250), redirect: ms(100) }
    }
}

impl RedisServer {
    /// The server at a URL. This doesn't connect to it yet.
    ///
    /// # Errors
    /// [`RedisError`], if the URL's database number or `ca_file` can't be used.
    pub fn open(url: &RedisUrl) -> Result<Self, RedisError> {
        Self::open_with(url, Timeouts::default())
    }

    /// The same as [`RedisServer::open`], with other time limits.
    ///
    /// # Errors
    /// [`RedisError`], if the URL's database number or `ca_file` can't be used.
    pub fn open_with(url: &RedisUrl, timeouts: Timeouts) -> Result<Self, RedisError> {
        // The redis crate uses the process-wide TLS provider, and rustls has no default if two providers are compiled
        // in. A provider that is already installed stays.
        let _ = stint_config::tls::provider().install_default();
        let backoff = Backoff::new(FIRST_PAUSE, LONGEST_PAUSE);
        let slot = Slot { connection: None, generation: 0, backoff, last_failure: None };
        Ok(Self {
            shared: Arc::new(Shared {
                address: Address::new(url)?,
                timeouts,
                slot: RwLock::new(slot),
                state: watch::Sender::new(RedisState::Down),
                connecting: Mutex::default(),
                is_kept: AtomicBool::new(false),
                connection_lost: Notify::new(),
                refusals: RefusalLog::default(),
                deployment: OnceLock::new(),
                key_space: RwLock::default(),
            }),
        })
    }

    /// The current connection. If there is none, this returns an error immediately, except if
    /// [`RedisServer::keep_connected`] doesn't run and the pause after the last failure is over. Then the caller
    /// connects.
    ///
    /// # Errors
    /// [`RedisError`], if Redis can't be reached.
    pub async fn connection(&self) -> Result<Connection, RedisError> {
        self.connection_with_generation().await.map(|(connection, _)| connection)
    }

    /// The same as [`RedisServer::connection`], with the connection's number.
    ///
    /// # Errors
    /// [`RedisError`], if Redis can't be reached.
    pub async fn connection_with_generation(&self) -> Result<(Connection, u64), RedisError> {
        if let Some(open) = self.current() {
            return Ok(open);
        }
        self.may_connect()?;
        let _connecting = self.shared.connecting.lock().await;
        if let Some(open) = self.current() {
            return Ok(open);
        }
        self.may_connect()?;
        self.connect().await
    }

    pub fn timeouts(&self) -> Timeouts {
        self.shared.timeouts
    }

    /// The number of the current connection, or 0 if there is none.
    pub fn generation(&self) -> u64 {
        match *self.shared.state.borrow() {
            RedisState::Up { generation } => generation,
            RedisState::Down => 0,
        }
    }

    /// Whether there is a connection, with notifications of changes.
    pub fn watch(&self) -> watch::Receiver<RedisState> {
        self.shared.state.subscribe()
    }

    /// Why there is no connection. `None` if there is one.
    pub fn failure(&self) -> Option<String> {
        let slot = self.shared.slot.read();
        let reason =
            slot.last_failure.as_ref().map_or_else(|| "no connection".to_owned(), |(_, it)| Chain(it).to_string());
        slot.connection.is_none().then(|| format!("{}: {reason}", self.shared.address))
    }

    /// A warning for each reason why Redis has recently refused commands, with advice on how to fix it.
    pub fn refusals(&self) -> Vec<Warning> {
        self.shared.refusals.recent()
    }

    /// A new connection to subscribe to channels, which only the caller uses.
    ///
    /// # Errors
    /// [`RedisError`], if Redis can't be reached.
    pub async fn open_pubsub(&self) -> Result<PubSub, RedisError> {
        let Shared { address, timeouts, .. } = &*self.shared;
        let opening = async {
            let client = within(timeouts.connect, address.client()).await?;
            // Pub/sub connections can't use our DNS resolver, so the timeout includes time for their own DNS lookup.
            within(timeouts.connect + 2 * lookup_time(&client).await, client.get_async_pubsub()).await
        };
        opening.await.inspect_err(|_| address.try_another())
    }

    /// A new connection for commands that block for up to `longest`, which only the caller uses.
    pub async fn open_blocking(&self, longest: Duration) -> Result<Connection, RedisError> {
        self.open_connection(longest + LATE_UNBLOCKING).await
    }

    /// Logs the cause if an error is a [`Refusal`], and returns whether it is one. The connection stays in use.
    pub fn report_refusal(&self, error: &RedisError) -> bool {
        self.shared.refusals.note(error)
    }

    /// Reports that a call failed. If the error means that the connection is unusable, callers get errors until there
    /// is a new one.
    pub fn report_failure(&self, error: &RedisError) {
        self.report_failure_of(self.generation(), error);
    }

    /// Reports that a call on the connection `generation` failed.
    pub fn report_failure_of(&self, generation: u64, error: &RedisError) {
        if !ends_connection(error) {
            self.report_refusal(error);
            return;
        }
        let mut slot = self.shared.slot.write();
        if slot.generation != generation || slot.connection.take().is_none() {
            return;
        }
        self.shared.state.send_replace(RedisState::Down);
        drop(slot);
        self.shared.connection_lost.notify_one();
        tracing::warn!(error = %Chain(error), "lost the connection to Redis; continuing without it");
    }

    /// Keeps the server connected: connects, tests the connection, and replaces it when it is lost. Never returns.
    /// While this runs, callers never have to connect themselves.
    pub async fn keep_connected(&self) {
        self.shared.is_kept.store(true, Ordering::Relaxed);
        let _kept = DropGuard::new(&self.shared.is_kept, |is_kept| is_kept.store(false, Ordering::Relaxed));
        loop {
            let Some((mut connection, generation)) = self.current() else {
                let connecting = self.shared.connecting.lock().await;
                // A caller may have connected before this task began.
                let is_down = self.current().is_none() && self.connect().await.is_err();
                drop(connecting);
                let retry_at = self.shared.slot.read().last_failure.as_ref().map(|(retry_at, _)| *retry_at);
                if is_down && let Some(retry_at) = retry_at {
                    sleep_until(retry_at).await;
                }
                continue;
            };
            tokio::select! {
                () = self.shared.connection_lost.notified() => {}
                () = sleep(PING_INTERVAL) => {
                    if let Err(error) = connection.check().await {
                        self.report_failure_of(generation, &error);
                    }
                }
            }
        }
    }

    fn current(&self) -> Option<(Connection, u64)> {
        let slot = self.shared.slot.read();
        slot.connection.clone().map(|connection| (connection, slot.generation))
    }

    /// Returns an error if callers must not connect now.
    fn may_connect(&self) -> Result<(), RedisError> {
        let slot = self.shared.slot.read();
        match &slot.last_failure {
            Some((until, error)) if Instant::now() < *until => Err(error.clone()),
            _ if self.shared.is_kept.load(Ordering::Relaxed) => {
                Err((ErrorKind::Io, "Redis is unreachable; the node is trying to reconnect").into())
            }
            _ => Ok(()),
        }
    }

    async fn connect(&self) -> Result<(Connection, u64), RedisError> {
        let opened = self.open_connection(self.shared.timeouts.response).await;
        let mut slot = self.shared.slot.write();
        match opened {
            Ok(connection) => {
                slot.generation += 1;
                slot.connection = Some(connection.clone());
                slot.backoff = Backoff::new(FIRST_PAUSE, LONGEST_PAUSE);
                slot.last_failure = None;
                self.shared.state.send_replace(RedisState::Up { generation: slot.generation });
                let cluster = connection.has_slots();
                tracing::info!(server = %self.shared.address, generation = slot.generation, cluster, "connected to Redis");
                Ok((connection, slot.generation))
            }
            Err(error) => {
                if !self.report_refusal(&error) && slot.last_failure.is_none() {
                    tracing::warn!(server = %self.shared.address, error = %Chain(&error), "Redis can't be reached");
                }
                let retry_at = Instant::now() + slot.backoff.next_pause();
                slot.last_failure = Some((retry_at, error.clone()));
                Err(error)
            }
        }
    }

    async fn open_connection(&self, response: Duration) -> Result<Connection, RedisError> {
        let Shared { address, timeouts, .. } = &*self.shared;
        Box::pin(Connection::open(address, timeouts.connect, response)).await.inspect_err(|_| address.try_another())
    }
}

/// Whether a new connection may help after this error: the current one is broken or too slow, or the server has
/// changed. It may now be a replica, be loading its data, or have another password.
fn ends_connection(error: &RedisError) -> bool {
    let changed = ["READONLY", "LOADING", "MASTERDOWN", "CLUSTERDOWN", "NOAUTH"];
    error.is_unrecoverable_error()
        || error.is_timeout()
        || error.code().is_some_and(|code| changed.contains(&code))
        || error.kind() == ErrorKind::Parse
}

/// Fails with Redis's error for a timeout if `call` takes longer than `time`.
pub async fn within<T>(time: Duration, call: impl Future<Output = Result<T, RedisError>>) -> Result<T, RedisError> {
    timeout(time, call).await.unwrap_or_else(|_| Err(too_late()))
}

fn too_late() -> RedisError {
    std::io::Error::from(std::io::ErrorKind::TimedOut).into()
}
