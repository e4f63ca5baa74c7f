//! The allocator's RPC server. It accepts connections, does the TLS handshake, and serves HTTP/2 on each in a task of
//! its own. `calls` answers the requests.

mod calls;

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use hyper::server::conn::http2::Builder;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use parking_lot::Mutex;
use tokio::time::{sleep, timeout};

use super::member::AllocatorMember;
use super::transport::{Connection, Connections, Listen, Tls};

/// How long a TLS handshake may take.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// The most concurrent calls on one connection. Further calls wait until others have ended.
const MAX_CALLS: u32 = 4_096;
/// After this time without data, the server checks whether the client still answers, and closes the connection if not.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(20);
/// The pause after a connection could not be accepted, usually because there are no free file descriptors.
const PAUSE: Duration = Duration::from_millis(100);

/// Serves a member's calls.
#[derive(Debug)]
pub struct RpcServer {
    member: Arc<AllocatorMember>,
    tls: Option<Tls>,
    connections: Connections,
    handshakes: Arc<Handshakes>,
}

/// The last failed handshake: the client's address and the reason.
#[derive(Debug, Default)]
struct Handshakes(Mutex<Option<(IpAddr, String)>>);

impl RpcServer {
    /// Serves `member`, with TLS if certificates are given. `connections` closes the server's connections.
    pub fn new(member: Arc<AllocatorMember>, tls: Option<Tls>, connections: Connections) -> Self {
        Self { member, tls, connections, handshakes: Arc::default() }
    }

    /// Accepts connections until the server is stopped.
    pub async fn run(self, mut listener: impl Listen) {
        loop {
            let accepted = tokio::select! {
                accepted = listener.accept() => accepted,
                () = self.connections.stopping().cancelled() => return,
            };
            match accepted {
                Ok((connection, from)) => self.spawn(connection, from),
                Err(error) => {
                    tracing::warn!(%error, "can't accept a connection");
                    sleep(PAUSE).await;
                }
            }
        }
    }

    fn spawn(&self, connection: Connection, from: SocketAddr) {
        let (tls, member, handshakes) = (self.tls.clone(), Arc::clone(&self.member), Arc::clone(&self.handshakes));
        self.connections.spawn(async move {
            match handshake(connection, tls).await {
                Ok(connection) => serve(connection, from, member).await,
                Err(error) => handshakes.note(from.ip(), &*error),
            }
        });
    }
}

type Failure = Box<dyn std::error::Error + Send + Sync>;

async fn handshake(connection: Connection, tls: Option<Tls>) -> Result<Connection, Failure> {
    match tls {
        Some(tls) => Ok(timeout(HANDSHAKE_TIMEOUT, tls.accept(connection)).await??),
        None => Ok(connection),
    }
}

async fn serve(connection: Connection, from: SocketAddr, member: Arc<AllocatorMember>) {
    let mut http = Builder::new(TokioExecutor::new());
    http.timer(TokioTimer::new())
        .max_concurrent_streams(MAX_CALLS)
        // By default, hyper closes a connection after 20 cancelled calls that a busy member hasn't read yet. That would
        // also interrupt Raft's calls on the connection.
        .max_pending_accept_reset_streams(MAX_CALLS as usize)
        .keep_alive_interval(KEEP_ALIVE_INTERVAL)
        .keep_alive_timeout(HANDSHAKE_TIMEOUT);
    let service = service_fn(move |call| calls::answer(Arc::clone(&member), call));
    if let Err(error) = http.serve_connection(TokioIo::new(connection), service).await {
        tracing::debug!(%error, %from, "a connection ended");
    }
}

impl Handshakes {
    /// Logs a failure unless it is the same as the last one, because a node with a wrong certificate retries
    /// continuously.
    fn note(&self, from: IpAddr, error: &(dyn std::error::Error + 'static)) {
        let failure = (from, error.to_string());
        let mut last = self.0.lock();
        if last.as_ref() != Some(&failure) {
            tracing::warn!(%from, error = failure.1, "a TLS handshake failed");
            *last = Some(failure);
        }
    }
}
