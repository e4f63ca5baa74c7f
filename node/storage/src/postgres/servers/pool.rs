//! Pools of connections that don't stay blocked if connections go silent, and don't stay empty if logins are slow.
//!
//! A firewall or proxy may drop connections without telling either side. The driver waits for such a connection without
//! a time limit, and keeps its place in the pool. So a pool reports when one has gone silent. The whole pool is then
//! replaced, because its other connections have probably gone silent too.
//!
//! A login to a busy or distant server can take longer than any caller waits. If it ended with its caller, the pool
//! would never get a connection. So it goes on in the background, and a later caller gets its connection.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::FutureExt as _;
use parking_lot::Mutex;
use sqlx::Connection as _;
use sqlx::postgres::{PgConnectOptions, PgPool};
use tokio::sync::{Semaphore, oneshot};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

use super::check::{Lineage, check_primary};
use super::record::TimelineRecord;
use crate::postgres::Connection;
use crate::postgres::connection::{ANSWERED_WITHIN, LOGIN_LIMIT, no_answer, pool_options, set_up};

/// How long a request waits for a free connection. After that, its client has probably given up.
const ACQUIRE_TIMEOUT: Duration = Duration::from_secs(2);
/// A connection that was idle for longer is tested before it is used, because firewalls and restarts close idle
/// connections.
const TESTED_AFTER_IDLE: Duration = Duration::from_secs(10);
/// The timeout for pinging an idle connection. It leaves the caller time to open a new connection.
const TEST_DEADLINE: Duration = Duration::from_secs(1);
/// A pool counts as blocked if all its connections are in use, and none was taken or returned for this long. That
/// is longer than a statement or a login may take.
const BLOCKED_AFTER: Duration = LOGIN_LIMIT.saturating_add(Duration::from_secs(1));

/// The connections to one server.
#[derive(Clone, Debug)]
pub(in crate::postgres) struct Pool {
    /// The driver's pool. Requests take their connections with [`Self::acquire`] instead.
    pub(in crate::postgres) connections: PgPool,
    signs: Arc<Signs>,
    /// One permit for each connection. This limits the attempts that go on without a caller.
    attempts: Arc<Semaphore>,
    /// The attempts that didn't find an idle connection.
    background: Arc<Mutex<JoinSet<()>>>,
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
        Self { connections, signs, attempts: Arc::new(Semaphore::new(size as usize)), background: Arc::default() }
    }

    /// Takes an idle connection, or opens one. If the caller gives up, the login goes on until it succeeds, reaches its
    /// time limit, or the pool is closed. The driver counts it towards the pool's size meanwhile.
    pub(in crate::postgres) async fn acquire(&self) -> sqlx::Result<Connection> {
        timeout(ACQUIRE_TIMEOUT, self.attempt()).await.unwrap_or(Err(sqlx::Error::PoolTimedOut))
    }

    async fn attempt(&self) -> sqlx::Result<Connection> {
        let permit = Arc::clone(&self.attempts).acquire_owned().await.map_err(|_| sqlx::Error::PoolClosed)?;
        let mut acquiring = Box::pin(self.connections.acquire());
        // Most callers find an idle connection, and need no task.
        if let Some(acquired) = acquiring.as_mut().now_or_never() {
            return acquired;
        }
        let mut closed = self.connections.close_event();
        let (reply, acquired) = oneshot::channel();
        self.spawn(async move {
            let acquired = closed.do_until(acquiring).await.flatten();
            drop(permit);
            // Without a receiver, the connection is dropped here, and so becomes an idle one.
            drop(reply.send(acquired));
        });
        acquired.await.unwrap_or(Err(sqlx::Error::PoolClosed))
    }

    fn spawn(&self, attempt: impl Future<Output = ()> + Send + 'static) {
        let mut background = self.background.lock();
        while background.try_join_next().is_some() {}
        background.spawn(attempt);
    }

    /// Reports that a connection didn't answer. The whole pool is replaced after the next check.
    pub(in crate::postgres) fn report_silence(&self) {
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

#[cfg(test)]
mod tests {
    use stint_testbed::eventually;
    use stint_testbed::postgres::Postgres;

    use super::*;

    fn pool_with_slow_logins(size: u32, seconds: u32) -> (Postgres, Pool) {
        let server = Postgres::start();
        server.execute(&format!("ALTER SYSTEM SET pre_auth_delay = {seconds}"));
        server.execute("SELECT pg_reload_conf()");
        let pool = Pool::new(server.url("postgres").parse().unwrap(), size, None);
        (server, pool)
    }

    #[tokio::test]
    async fn slow_logins_go_on_without_their_callers_and_count_towards_the_size() {
        let (_server, pool) = pool_with_slow_logins(2, 4);
        let answers = futures_util::future::join_all((0..10).map(|_| pool.acquire())).await;
        assert!(answers.iter().all(|answer| matches!(answer, Err(sqlx::Error::PoolTimedOut))), "{answers:?}");
        assert_eq!(pool.connections.size(), 2);
        eventually("both logins have finished", async || pool.connections.num_idle() == 2).await;
        pool.acquire().await.unwrap();
    }

    #[tokio::test]
    async fn a_slow_login_ends_with_its_pool() {
        let (_server, pool) = pool_with_slow_logins(1, 30);
        let closing = async {
            eventually("the login has begun", async || pool.connections.size() == 1).await;
            pool.close();
        };
        let (answer, ()) = tokio::join!(pool.attempt(), closing);
        assert!(matches!(answer, Err(sqlx::Error::PoolClosed)), "{answer:?}");
        assert_eq!(pool.connections.size(), 0);
    }
}
