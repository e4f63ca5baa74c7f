//! Starts real servers for the tests, the chaos runs and the benchmarks. Each has its own ports and directory, and ends
//! when its handle is dropped. `make test` and `make test-interop` install their programs.

pub mod allocator;
pub mod countries;
pub mod fake_allocator;
pub mod faketime;
pub mod faults;
pub mod http;
pub mod installed;
pub mod nginx;
pub mod oidc;
pub mod order;
pub mod patroni;
pub mod pgbouncer;
pub mod postgres;
pub mod process;
pub mod prometheus;
pub mod redis;
pub mod redis_cluster;
pub mod tcp_proxy;

use std::cell::RefCell;
use std::fmt::Display;
use std::net::Ipv4Addr;
use std::time::{Duration, SystemTime};

use tokio::net::TcpSocket;

/// How long a test waits before it fails. Successful tests don't reach this limit.
pub const DEADLINE: Duration = Duration::from_secs(30);

/// After this time, a single request or attempt counts as hung. A browser's script may take two minutes.
pub const HUNG_AFTER: Duration = Duration::from_mins(3);

/// Fails the test if `work` hangs.
pub fn unless_hung<T>(what: impl Display, work: impl Future<Output = T>) -> impl Future<Output = T> {
    let work = Box::pin(work);
    async move {
        let ended = tokio::time::timeout(HUNG_AFTER, work).await;
        ended.unwrap_or_else(|_| panic!("hung for {HUNG_AFTER:?}, waiting for: {what}"))
    }
}

/// Waits until `condition` holds.
pub async fn eventually<F: Future<Output = bool>>(what: impl Display, mut condition: impl FnMut() -> F) {
    wait_for(what, async || condition().await.then_some(())).await;
}

/// Repeats `attempt` until it returns a value.
pub async fn wait_for<T>(what: impl Display, attempt: impl AsyncFnMut() -> Option<T>) -> T {
    wait_up_to(DEADLINE, what, attempt).await
}

/// Like [`wait_for`], for work that takes longer on a busy machine.
pub async fn wait_up_to<T>(limit: Duration, what: impl Display, mut attempt: impl AsyncFnMut() -> Option<T>) -> T {
    let started = tokio::time::Instant::now();
    loop {
        let asked = tokio::time::Instant::now();
        if let Some(value) = unless_hung(what.to_string(), attempt()).await {
            return value;
        }
        assert!(started.elapsed() < limit, "timed out after {limit:?}, waiting for: {what}");
        // Slow conditions and long waits are polled less often. A few waiting tests would otherwise keep a core busy.
        let pause = (asked.elapsed() * 4).max(started.elapsed() / 8);
        tokio::time::sleep(pause.clamp(Duration::from_millis(10), Duration::from_millis(200))).await;
    }
}

/// Lets real time pass. Use it only if that time is what the test is about: the length of a fault, or a time that the
/// manual promises. A busy machine makes the pause longer, which must not fail the test.
pub async fn let_pass(time: Duration) {
    tokio::time::sleep(time).await;
}

/// For tests whose steps must all happen on the same date: if the day ends within a few minutes, waits for the next one.
/// The time zone is `hours_east` of UTC.
pub async fn away_from_midnight(hours_east: u64) {
    const DAY: u64 = 24 * 3600;
    let now = SystemTime::UNIX_EPOCH.elapsed().expect("it is after 1970").as_secs();
    let left = Duration::from_secs(DAY - (now + hours_east * 3600) % DAY);
    if left < 4 * DEADLINE {
        tokio::time::sleep(left + Duration::from_secs(1)).await;
    }
}

/// Sleeps between two polls of a server, in code that can't await.
#[expect(clippy::disallowed_methods, reason = "the callers wait for a condition, with a deadline")]
fn pause_briefly() {
    std::thread::sleep(Duration::from_millis(10));
}

/// A loopback address with a [`free_port`].
pub fn free_address() -> String {
    format!("127.0.0.1:{}", free_port())
}

/// A free port, which stays reserved until this thread ends, and so for the rest of the test.
///
/// The port stays bound to a socket that never listens, so Linux gives it to no other program that asks for any port.
/// A server can still bind it by its number, because servers set `SO_REUSEADDR`, as this socket does. While no server
/// runs, connections are refused as usual.
pub fn free_port() -> u16 {
    thread_local! {
        static RESERVATIONS: RefCell<Vec<TcpSocket>> = const { RefCell::new(Vec::new()) };
    }
    let socket = TcpSocket::new_v4().expect("a socket");
    socket.set_reuseaddr(true).expect("a socket takes this option");
    socket.bind((Ipv4Addr::LOCALHOST, 0).into()).expect("a port is free");
    let port = socket.local_addr().expect("it is bound").port();
    // macOS doesn't let two sockets bind the same address, so the server couldn't start.
    if cfg!(target_os = "linux") {
        RESERVATIONS.with_borrow_mut(|reservations| reservations.push(socket));
    }
    port
}
