//! A fake server with the part of Stint's API that the load test uses. It can have one defect.

mod answers;
mod ids;
mod tls;

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::{ConnectInfo, Request, State};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::Response;
use axum::routing::{delete, get, post};
use parking_lot::{Mutex, MutexGuard};
use serde_json::Value;
use tokio::net::TcpListener;
use tokio::sync::{RwLock, RwLockWriteGuard};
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
    /// A list of several IDs has its first ID twice.
    IdTwiceInAnswer,
    /// Each answer has new IDs, but lower ones than the answer before.
    FallingIds,
    /// The Redis port counts by itself, far below the IDs of HTTP.
    RedisPortIsBehind,
    /// Half of the requests that follow a link or draw IDs are refused as overloaded.
    RefusesHalf,
    /// No link can be followed.
    LosesLinks,
    /// In a bulk request, the second row is refused as overloaded, and the third gets the first row's code.
    BulkRefusalAndDuplicate,
    /// Following a link takes 200 ms, however many requests there are.
    SlowRedirects,
    /// Following a link takes 200 ms, but one request in ten is answered at once.
    MostlySlowRedirects,
    /// The headers of an answer with IDs arrive at once, and its body half a second later.
    SlowBody,
    /// The Redis port answers an increment with bytes that break the protocol.
    GarbledIncrement,
    /// The server follows one link at a time, and takes 10 ms for each.
    HoldsAHundred,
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
    /// The numbers of the servers that refuse to follow any link.
    pub(crate) down: Vec<usize>,
    /// The requests that follow a link or draw IDs.
    pub(crate) requests: u64,
    /// The settings of each namespace.
    pub(crate) namespaces: HashMap<String, Value>,
    /// The settings of each pattern, by its beginning.
    pub(crate) patterns: HashMap<String, Value>,
    /// The clicks that deleted links have left in the totals.
    pub(crate) clicks_left: i64,
    /// The number of requests for IDs on each connection, by its client's address. Only plain HTTP is counted.
    pub(crate) draws_by_connection: HashMap<SocketAddr, u64>,
}

/// What the request handlers need.
#[derive(Clone, Debug)]
pub(crate) struct HandlerState {
    pub(crate) defect: Defect,
    /// The number of this server among those that share the data.
    pub(crate) number: usize,
    memory: Arc<Mutex<Memory>>,
    /// While somebody holds this for writing, the server answers nothing.
    running: Arc<RwLock<()>>,
}

impl HandlerState {
    fn new(defect: Defect) -> Self {
        Self { defect, number: 0, memory: Arc::default(), running: Arc::default() }
    }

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
        Self::with(HandlerState::new(defect)).await
    }

    /// Starts another server with the same defect, which shares this one's data.
    pub(crate) async fn beside(&self) -> Self {
        Self::with(HandlerState { number: self.state.number + 1, running: Arc::default(), ..self.state.clone() }).await
    }

    /// Starts a Redis port with this server's data, whose password is `key`.
    pub(crate) async fn redis_port(&self) -> Self {
        let (listener, address) = listen().await;
        let mut tasks = JoinSet::new();
        tasks.spawn(ids::serve_redis(listener, self.state.clone()));
        Self { url: format!("redis://{address}"), state: self.state.clone(), _tasks: tasks }
    }

    async fn with(state: HandlerState) -> Self {
        let (listener, address) = listen().await;
        let router = router(state.clone()).layer(from_fn_with_state(state.clone(), count_draws));
        let service = router.into_make_service_with_connect_info::<SocketAddr>();
        let mut tasks = JoinSet::new();
        tasks.spawn(async move { axum::serve(listener, service).await.unwrap() });
        Self { url: format!("http://{address}"), state, _tasks: tasks }
    }

    /// Starts a server with HTTPS and a certificate of this authority.
    pub(crate) async fn start_tls(authority: &Authority) -> Self {
        let (listener, address) = listen().await;
        let state = HandlerState::new(Defect::Nothing);
        let router = router(state.clone());
        let mut tasks = JoinSet::new();
        tasks.spawn(tls::serve(listener, authority.acceptor(), router));
        Self { url: format!("https://{address}"), state, _tasks: tasks }
    }

    pub(crate) fn memory(&self) -> MutexGuard<'_, Memory> {
        self.state.memory()
    }

    /// Answers no request until the result is dropped.
    pub(crate) async fn freeze(&self) -> RwLockWriteGuard<'_, ()> {
        self.state.running.write().await
    }

    /// Waits until the server's data meets `condition`.
    pub(crate) async fn until(&self, condition: impl Fn(&Memory) -> bool) {
        for _ in 0..6_000 {
            if condition(&self.memory()) {
                return;
            }
            take(Duration::from_millis(10)).await;
        }
        panic!("the load test didn't get that far");
    }
}

/// Takes this long, as a slow server does.
pub(crate) async fn take(time: Duration) {
    tokio::time::sleep(time).await;
}

async fn unless_frozen(State(state): State<HandlerState>, request: Request, next: Next) -> Response {
    drop(state.running.read().await);
    next.run(request).await
}

async fn count_draws(
    State(state): State<HandlerState>,
    ConnectInfo(client): ConnectInfo<SocketAddr>,
    request: Request,
    next: Next,
) -> Response {
    if request.uri().path() == "/api/v1/ids" {
        *state.memory().draws_by_connection.entry(client).or_default() += 1;
    }
    next.run(request).await
}

async fn listen() -> (TcpListener, SocketAddr) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    (listener, address)
}

fn router(state: HandlerState) -> Router {
    Router::new()
        .route("/health", get(|| async { "{\"status\":\"pass\",\"version\":\"9.8.7\"}" }))
        .route("/metrics", get(answers::metrics))
        .route("/api/v1/links", post(answers::create))
        .route("/api/v1/links/bulk", post(answers::bulk))
        .route("/api/v1/links/{code}", delete(answers::delete))
        .route("/api/v1/links/{code}/stats", get(answers::stats).delete(answers::reset))
        .route("/api/v1/namespaces", post(ids::create_namespace))
        .route("/api/v1/namespaces/{name}", get(ids::namespace))
        .route("/api/v1/patterns", get(ids::patterns))
        .route("/api/v1/ids", post(ids::draw))
        .route("/{code}", get(answers::follow))
        .layer(from_fn_with_state(state.clone(), unless_frozen))
        .with_state(state)
}
