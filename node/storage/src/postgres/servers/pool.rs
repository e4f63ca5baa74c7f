//! Pools of connections that don't stay blocked if connections go silent.
//!
//! A firewall or proxy may drop connections without telling either side. The driver waits for such a connection without
//! a time limit, and keeps its place in the pool. So a pool reports when one has gone silent. The whole pool is then
//! replaced, because its other connections have probably gone silent too.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use sqlx::Connection as _;
use sqlx::postgres::{PgConnectOptions, PgPool};
use tokio::time::{Instant, timeout};

use super::check::{Lineage, check_primary};
use super::record::TimelineRecord;
use crate::postgres::connection::{ANSWERED_WITHIN, no_answer, pool_options, set_up};

/// A connection that was idle for longer is tested before it is used, because firewalls and restarts close idle
/// connections.
const TESTED_AFTER_IDLE: Duration = Duration::from_secs(10);
/// The timeout for pinging an idle connection. It leaves the caller time to open a new connection.
const TEST_DEADLINE: Duration = Duration::from_secs(1);
/// A pool counts as blocked if all its connections are in use, and none was taken or returned for this long.
const BLOCKED_AFTER: Duration = ANSWERED_WITHIN.saturating_add(Duration::from_secs(1));

/// The connections to one server.
#[derive(Debug)]
pub(super) struct Pool {
    pub(super) connections: PgPool,
    signs: Arc<Signs>,
}

/// The liveness of a pool: whether a connection has timed out, and when a connection was last used.
#[derive(Debug)]
struct Signs {
    is_silent: AtomicBool,
    last_use: Mutex<Instant>,
}

#[derive(Debug, thiserror::Error)]
#[error("this connection leads to a server that is not the current primary")]
struct WrongServer;

impl Pool {
    /// A pool of up to `size` connections, which are opened when they are needed. With `primary`, a new connection is
    /// only accepted if it leads to the primary with that database cluster, timeline and timeline record, because a
    /// host name may lead to another server since the last check.
    pub(super) fn new(options: PgConnectOptions, size: u32, primary: Option<(Lineage, TimelineRecord)>) -> Self {
        let signs = Arc::new(Signs { is_silent: AtomicBool::new(false), last_use: Mutex::new(Instant::now()) });
        let [opened, taken, returned] = [(); 3].map(|()| Arc::clone(&signs));
        let connections = pool_options(size)
            .after_connect(move |connection, _| {
                opened.note_use();
                let primary = primary.clone();
                Box::pin(async move {
                    if let Some((lineage, record)) = primary
                        && (check_primary(connection, lineage).await?.is_none()
                            || record.is_contradicted_by(TimelineRecord::read(connection).await?.as_ref()))
                    {
                        return Err(sqlx::Error::Configuration(Box::new(WrongServer)));
                    }
                    set_up(connection).await
                })
            })
            .before_acquire(move |connection, meta| {
                let signs = Arc::clone(&taken);
                Box::pin(async move {
                    let test =
                        async { if meta.idle_for > TESTED_AFTER_IDLE { connection.ping().await } else { Ok(()) } };
                    signs.expect_answer(TEST_DEADLINE, test).await
                })
            })
            .after_release(move |connection, _| {
                let signs = Arc::clone(&returned);
                // `flush` only waits if the caller was cancelled while its statement was still running.
                Box::pin(async move { signs.expect_answer(ANSWERED_WITHIN, connection.flush()).await })
            })
            .connect_lazy_with(options);
        Self { connections, signs }
    }

    /// Reports that a connection didn't answer.
    pub(super) fn report_silence(&self) {
        self.signs.is_silent.store(true, Ordering::Relaxed);
    }

    /// Whether the pool should be replaced. The driver's own test of a returned connection has no time limit, so a pool
    /// can also become blocked without a report.
    pub(super) fn is_silent(&self) -> bool {
        let pool = &self.connections;
        let is_full = pool.num_idle() == 0 && pool.size() >= pool.options().get_max_connections();
        self.signs.is_silent.load(Ordering::Relaxed) || is_full && self.signs.last_use.lock().elapsed() > BLOCKED_AFTER
    }

    /// Gives out no more connections. Those in use are closed when they are returned.
    pub(super) fn close(&self) {
        // Drops the idle connections now. sqlx would keep them until all others are returned, and a hung connection
        // never is.
        while let Some(idle) = self.connections.try_acquire() {
            drop(idle.detach());
        }
        // Calling `close` is enough. Awaiting it would wait for the connections in use.
        drop(self.connections.close());
    }
}

impl Signs {
    fn note_use(&self) {
        *self.last_use.lock() = Instant::now();
    }

    /// Waits for the answer of a connection. After an error, the driver closes the connection.
    async fn expect_answer(
        &self,
        limit: Duration,
        answer: impl Future<Output = sqlx::Result<()>>,
    ) -> sqlx::Result<bool> {
        let Ok(answer) = timeout(limit, answer).await else {
            self.is_silent.store(true, Ordering::Relaxed);
            return Err(no_answer());
        };
        self.note_use();
        answer.map(|()| true)
    }
}
