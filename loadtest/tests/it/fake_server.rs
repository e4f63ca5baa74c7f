//! A fake server with the part of Stint's API that the load test uses. It can have one defect.

mod answers;
mod tls;

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;

use axum::Router;
use axum::routing::{get, post};
use parking_lot::{Mutex, MutexGuard};
use tokio::net::TcpListener;
use tokio::task::JoinSet;

pub(crate) use self::tls::Authority;

/// The defect of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Defect {
    /// The server works correctly.
    Nothing,
    /// Every tenth redirect leads to another URL.
    Location,
    /// The stored URL differs from the one that was sent.
    StoredUrl,
    /// Every tenth new link gets the previous link's code.
    CodeTwice,
    /// A plain URL gets a new code each time.
    NoReuse,
    /// Every tenth request for IDs gets an ID that was issued before.
    IdTwice,
    /// All competing requests for an alias succeed.
    AliasForAll,
    /// All requests for an alias are refused.
    AliasForNone,
    /// An alias leads to the URL of the last request for it, instead of the first.
    AliasLeadsElsewhere,
    /// The first request that follows a new link gets 404.
    NotFoundAtFirst,
    /// The metrics count one link too many.
    CountOfLinks,
    /// The metrics count only half of the redirects.
    CountOfRedirects,
    /// The metrics count one ID too many.
    CountOfIds,
    /// The statistics of each link are wrong by this many clicks.
    CountOfClicks(i64),
    /// The response to a bulk request lacks the last row.
    BulkRowMissing,
    /// Requests need an API key, but every key is rejected.
    KnowsNoKey,
    /// Creating a link takes 60 ms.
    Slow,
    /// The server can't follow links that were created through it, only those of the other servers.
    KnowsOnlyOthers,
}

/// The data of one or more servers.
#[derive(Debug, Default)]
pub(crate) struct Memory {
    pub(crate) links: HashMap<String, String>,
    pub(crate) codes: HashMap<String, String>,
    /// The number of the server that created each code.
    pub(crate) makers: HashMap<String, usize>,
    /// How often browsers have followed each code.
    pub(crate) clicks: HashMap<String, i64>,
    pub(crate) next_code: u64,
    pub(crate) next_id: u64,
    pub(crate) created: u64,
    pub(crate) reused: u64,
    pub(crate) followed: u64,
    pub(crate) ids: u64,
}

/// What the request handlers need.
#[derive(Clone, Debug)]
pub(crate) struct HandlerState {
    pub(crate) defect: Defect,
    /// The number of this server among those that share the data.
    pub(crate) number: usize,
    memory: Arc<Mutex<Memory>>,
}

impl HandlerState {
    pub(crate) fn memory(&self) -> MutexGuard<'_, Memory> {
        self.memory.lock()
    }
}

/// A running server. It is stopped when this is dropped.
#[derive(Debug)]
pub(crate) struct FakeServer {
    pub(crate) url: String,
    state: HandlerState,
    _tasks: JoinSet<()>,
}

impl FakeServer {
    /// Starts a server with plain HTTP.
    pub(crate) async fn start(defect: Defect) -> Self {
        Self::with(HandlerState { defect, number: 0, memory: Arc::default() }).await
    }

    /// Starts another server with the same defect, which shares this one's data.
    pub(crate) async fn beside(&self) -> Self {
        Self::with(HandlerState { number: self.state.number + 1, ..self.state.clone() }).await
    }

    async fn with(state: HandlerState) -> Self {
        let (listener, address) = listen().await;
        let router = router(state.clone());
        let mut tasks = JoinSet::new();
        tasks.spawn(async move { axum::serve(listener, router).await.unwrap() });
        Self { url: format!("http://{address}"), state, _tasks: tasks }
    }

    /// Starts a server with HTTPS and a certificate of this authority.
    pub(crate) async fn start_tls(authority: &Authority) -> Self {
        let (listener, address) = listen().await;
        let state = HandlerState { defect: Defect::Nothing, number: 0, memory: Arc::default() };
        let router = router(state.clone());
        let mut tasks = JoinSet::new();
        tasks.spawn(tls::serve(listener, authority.acceptor(), router));
        Self { url: format!("https://{address}"), state, _tasks: tasks }
    }

    pub(crate) fn memory(&self) -> MutexGuard<'_, Memory> {
        self.state.memory()
    }
}

async fn listen() -> (TcpListener, SocketAddr) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    (listener, address)
}

fn router(state: HandlerState) -> Router {
    Router::new()
        .route("/health", get(|| async { "{\"status\":\"pass\"}" }))
        .route("/metrics", get(answers::metrics))
        .route("/api/v1/links", post(answers::create))
        .route("/api/v1/links/bulk", post(answers::bulk))
        .route("/api/v1/links/{code}/stats", get(answers::stats))
        .route("/api/v1/namespaces", post(answers::namespace))
        .route("/api/v1/ids", post(answers::draw))
        .route("/{code}", get(answers::follow))
        .with_state(state)
}
