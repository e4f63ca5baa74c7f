//! A channel sends calls to one address over HTTP/2. Nodes use it to call members, and members to call each other. It
//! never retries a call.
//!
//! It has two connections: small calls share one, and [`large`] calls the other, so that no heartbeat or request for
//! IDs waits behind a snapshot. Each connection is opened when it is first needed, and again after it was lost. While a
//! call waits, pings check that the server is still there, because TCP would take minutes to notice a cut network.
//!
//! Guarantees: a small call ends by its deadline. If the server no longer answers, the connection and its small calls
//! end within a second or so, however long they may take. An error says whether the call may have had an effect.

mod cork;
mod large;

use std::future::pending;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use http::{HeaderMap, Method, Request, Response, StatusCode, Uri};
use http_body_util::{BodyExt, Either, Full, Limited};
use hyper::body::Incoming;
use hyper::client::conn::http2::{Builder, SendRequest};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, timeout, timeout_at};

use self::cork::Corked;
use super::rpc::{REFUSED, Refusal, RefusalKind};
use super::transport::{Connections, Dial, mismatch};
use crate::ports::coordination::{CoordinationError, MemberError};
use crate::ports::trace::TraceContext;

/// How long opening a connection may take.
const DIAL_TIMEOUT: Duration = Duration::from_secs(1);
/// If the server has sent nothing for this time while a call waits, it gets a ping.
const PING_AFTER: Duration = Duration::from_millis(250);
/// If the server doesn't answer a ping within this time, the connection is closed.
const PING_TIMEOUT: Duration = Duration::from_millis(750);
/// How long the client remembers a cancelled HTTP/2 stream, so that it can ignore a late answer. This timer uses the
/// real clock even in a simulation, so it is longer than any simulation runs.
const ANSWERS_IGNORED_FOR: Duration = Duration::from_mins(10);
/// The largest answer, in bytes: a status with ten thousand namespaces.
const MAX_ANSWER: usize = 16 << 20;

/// Why a call has no answer.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum CallError {
    /// The connection failed, so the call was not sent.
    #[error("can't connect to {address}")]
    Dial {
        address: String,
        #[source]
        source: Arc<io::Error>,
    },
    /// The connection was lost. The server may have received the call.
    #[error("the connection to {address} broke")]
    Broken {
        address: String,
        #[source]
        source: Arc<hyper::Error>,
    },
    /// No answer arrived in time. The server may have received the call.
    #[error("{address} gave no answer within {} ms", waited.as_millis())]
    Silent { address: String, waited: Duration },
    /// The server refused the call.
    #[error("{address} refuses: {refusal}")]
    Refused { address: String, refusal: Refusal },
    /// The server answered 404: it doesn't know the call's path.
    #[error("{address} doesn't know this call: it runs an older version of stint, or is no allocator")]
    NoSuchCall { address: String },
    /// The server received the call, but its answer is too long, incomplete or not from Stint.
    #[error("the answer of {address} can't be read: {problem}")]
    Answer { address: String, problem: String },
}

impl CallError {
    /// Whether it is certain that the call had no effect.
    pub(crate) const fn is_without_effect(&self) -> bool {
        match self {
            Self::Dial { .. } | Self::NoSuchCall { .. } => true,
            Self::Refused { refusal, .. } => !matches!(refusal.kind, RefusalKind::Unknown),
            Self::Broken { .. } | Self::Silent { .. } | Self::Answer { .. } => false,
        }
    }

    /// The server's address, if the server has ended the connection in a way that TLS may have caused.
    pub(crate) fn ended_by(&self) -> Option<&str> {
        use io::ErrorKind::{BrokenPipe, ConnectionReset, InvalidData, Other};
        match self {
            Self::Broken { address, .. } => Some(address),
            Self::Dial { address, source }
                if matches!(source.kind(), BrokenPipe | ConnectionReset | InvalidData | Other) =>
            {
                Some(address)
            }
            _ => None,
        }
    }

    /// The kind of refusal, if the server refused the call.
    pub(crate) fn refusal(&self) -> Option<RefusalKind> {
        match self {
            Self::Refused { refusal, .. } => Some(refusal.kind),
            _ => None,
        }
    }
}

impl From<CallError> for CoordinationError {
    fn from(error: CallError) -> Self {
        let is_without_effect = error.is_without_effect();
        let source = Box::new(error);
        if is_without_effect { Self::Unavailable { source } } else { Self::OutcomeUnknown { source } }
    }
}

impl From<CallError> for MemberError {
    fn from(error: CallError) -> Self {
        match error {
            CallError::Refused { refusal, .. } if refusal.kind == RefusalKind::Members => {
                Self::Refused(refusal.message)
            }
            error => Self::Coordination(error.into()),
        }
    }
}

/// The connections to one address. Clones share them.
#[derive(Clone, Debug)]
pub(crate) struct Channel {
    address: Arc<str>,
    dialer: Arc<dyn Dial>,
    connections: Connections,
    slots: Arc<ConnectionSlots>,
}

/// Which of the two connections a call takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ConnectionKind {
    Small,
    Large,
}

/// The last attempt to open each connection.
#[derive(Debug, Default)]
struct ConnectionSlots {
    small: Mutex<Option<DialOutcome>>,
    large: Mutex<Option<DialOutcome>>,
    /// How many bytes of a large request the link has last taken at once without a delay. 0 if that is unknown.
    piece_size: AtomicUsize,
    /// How many connections for large calls were attempted since one last gave an answer.
    unanswered_large_dials: AtomicUsize,
    /// Whether a background task is testing the connection for large calls.
    is_probing: AtomicBool,
}

type RequestBody = Either<Full<Bytes>, large::Pieces>;
type Sender = SendRequest<RequestBody>;
/// The result of an attempt to connect. `None` while the attempt is in progress.
type DialOutcome = watch::Receiver<Option<Result<Sender, CallError>>>;

impl Channel {
    /// A channel to `address`. It doesn't connect yet.
    pub(crate) fn new(address: &str, dialer: Arc<dyn Dial>, connections: Connections) -> Self {
        Self { address: address.into(), dialer, connections, slots: Arc::default() }
    }

    pub(crate) fn address(&self) -> &str {
        &self.address
    }

    /// Waits for the first DNS lookup of the server's name, so that a slow lookup can't fail a call that isn't retried.
    pub(crate) async fn prepare(&self) {
        self.dialer.prepare(&self.address).await;
    }

    /// Sends a call, and waits for its answer for at most `within`. The time in which a large request or answer is on
    /// its way doesn't count.
    pub(crate) async fn call(
        &self,
        path: &'static str,
        headers: HeaderMap,
        body: Bytes,
        within: Duration,
    ) -> Result<Response<Bytes>, CallError> {
        self.call_unless(path, headers, body, within, pending()).await
    }

    /// Like [`Self::call`], but gives up if `hopeless` resolves before the answer begins.
    pub(crate) async fn call_unless(
        &self,
        path: &'static str,
        headers: HeaderMap,
        body: Bytes,
        within: Duration,
        hopeless: impl Future<Output = ()>,
    ) -> Result<Response<Bytes>, CallError> {
        let began = Instant::now();
        let kind = ConnectionKind::of(path, &body);
        let (head, body) = tokio::select! {
            biased;
            answer = self.begin(path, headers, body, within) => answer?.into_parts(),
            () = hopeless => return Err(self.silent(began.elapsed())),
        };
        let body = match kind {
            ConnectionKind::Small => {
                timeout_at(began + within, self.read(body)).await.map_err(|_| self.silent(within))??
            }
            ConnectionKind::Large => Box::pin(self.download(body)).await?,
        };
        self.check(Response::from_parts(head, body))
    }

    /// Sends a call, and waits until its answer begins. The answer may be a refusal.
    pub(crate) async fn begin(
        &self,
        path: &'static str,
        headers: HeaderMap,
        body: Bytes,
        within: Duration,
    ) -> Result<Response<Incoming>, CallError> {
        let kind = ConnectionKind::of(path, &body);
        if kind == ConnectionKind::Large && self.must_use_small_connection(path) {
            self.probe_large_connection(headers.clone());
            return Box::pin(self.upload(ConnectionKind::Small, path, headers, body, within)).await;
        }
        if kind == ConnectionKind::Large && body.len() > self.piece_size() {
            return Box::pin(self.upload(kind, path, headers, body, within)).await;
        }
        let answered = timeout(within, async {
            let request = self.request(path, headers, Either::Left(Full::new(body)))?;
            self.connect(kind).await?.send_request(request).await.map_err(|error| self.broken(error))
        });
        let answer = answered.await.map_err(|_| self.silent(within))??;
        self.note_answer(kind);
        Ok(answer)
    }

    /// Checks whether the TLS settings of this process and the server fit together, and says why not.
    pub(crate) async fn tls_mismatch(&self) -> Option<mismatch::Mismatch> {
        let finding = mismatch::find(&*self.dialer, &self.address);
        timeout(self.connections.round_trip.scale(DIAL_TIMEOUT), finding).await.ok()?
    }

    /// The open connection, or a new one. Callers that arrive while it is being opened wait for it.
    async fn connect(&self, kind: ConnectionKind) -> Result<Sender, CallError> {
        let mut dial = self.current_dial(kind);
        let outcome = dial.wait_for(Option::is_some).await.ok().and_then(|outcome| outcome.clone());
        outcome.unwrap_or_else(|| Err(self.not_dialled(io::Error::other("this process is stopping"))))
    }

    /// Returns the open or pending connection, or starts to connect. Connecting runs in its own task, so that it
    /// continues for the next caller if this caller times out.
    fn current_dial(&self, kind: ConnectionKind) -> DialOutcome {
        let mut last = if kind == ConnectionKind::Small { &self.slots.small } else { &self.slots.large }.lock();
        let is_usable = |dial: &&DialOutcome| match &*dial.borrow() {
            // The attempt is still in progress, unless its task was dropped, which closes the watch channel.
            None => dial.has_changed().is_ok(),
            Some(outcome) => outcome.as_ref().is_ok_and(|sender| !sender.is_closed()),
        };
        if let Some(dial) = last.as_ref().filter(is_usable) {
            return dial.clone();
        }
        match kind {
            // Whatever has ended this connection may have hit the other one too, which would take longer to notice.
            ConnectionKind::Small if last.is_some() => self.forget_large_connection(),
            ConnectionKind::Small => {}
            ConnectionKind::Large => {
                self.forget_piece_size();
                self.slots.unanswered_large_dials.fetch_add(1, Ordering::Relaxed);
            }
        }
        let (outcome, dial) = watch::channel(None);
        let channel = self.clone();
        self.connections.spawn(async move { drop(outcome.send(Some(channel.dial(kind).await))) });
        last.insert(dial).clone()
    }

    async fn dial(&self, kind: ConnectionKind) -> Result<Sender, CallError> {
        let round_trip = self.connections.round_trip;
        let mut http = Builder::new(TokioExecutor::new());
        http.timer(TokioTimer::new())
            .keep_alive_interval(PING_AFTER)
            .keep_alive_timeout(round_trip.scale(PING_TIMEOUT))
            .reset_stream_duration(ANSWERS_IGNORED_FOR);
        if kind == ConnectionKind::Large {
            large::configure(&mut http, round_trip);
        }
        let dialled = timeout(round_trip.scale(DIAL_TIMEOUT), async {
            let stream = self.dialer.dial(&self.address).await?;
            http.handshake(TokioIo::new(Corked::new(stream))).await.map_err(io::Error::other)
        });
        let dialled = dialled.await.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
        let (sender, connection) = dialled.map_err(|source| self.not_dialled(source))?;
        self.connections.spawn(async move {
            // The calls on this connection receive its error.
            let _ = connection.await;
        });
        Ok(sender)
    }

    fn request(
        &self,
        path: &'static str,
        headers: HeaderMap,
        body: RequestBody,
    ) -> Result<Request<RequestBody>, CallError> {
        let uri = Uri::builder().scheme("http").authority(&*self.address).path_and_query(path).build();
        let mut request = Request::new(body);
        *request.method_mut() = Method::POST;
        *request.uri_mut() =
            uri.map_err(|error| self.not_dialled(io::Error::new(io::ErrorKind::InvalidInput, error)))?;
        *request.headers_mut() = headers;
        if let Some(trace) = TraceContext::current() {
            trace.put_into(request.headers_mut());
        }
        Ok(request)
    }

    async fn read(&self, body: Incoming) -> Result<Bytes, CallError> {
        let body = Limited::new(body, MAX_ANSWER).collect().await;
        Ok(body.map_err(|error| self.unreadable(error.to_string()))?.to_bytes())
    }

    /// Turns a refusal into an error.
    fn check(&self, answer: Response<Bytes>) -> Result<Response<Bytes>, CallError> {
        let word = answer.headers().get(REFUSED).and_then(|word| word.to_str().ok());
        match (answer.status(), word.and_then(RefusalKind::of)) {
            (StatusCode::OK, None) => Ok(answer),
            (_, Some(kind)) => {
                if matches!(kind, RefusalKind::Target | RefusalKind::Cluster) {
                    // Reconnect for the next call: the host name may have resolved to an outdated address, which now
                    // belongs to another allocator.
                    self.slots.small.lock().take();
                    self.forget_large_connection();
                }
                let refusal = Refusal::new(kind, String::from_utf8_lossy(answer.body()).trim_end());
                Err(CallError::Refused { address: self.address.to_string(), refusal })
            }
            (StatusCode::NOT_FOUND, None) => Err(CallError::NoSuchCall { address: self.address.to_string() }),
            (status, None) => Err(self.unreadable(format!("it has the status {status}; is this an allocator?"))),
        }
    }

    fn silent(&self, waited: Duration) -> CallError {
        CallError::Silent { address: self.address.to_string(), waited }
    }

    fn unreadable(&self, problem: String) -> CallError {
        CallError::Answer { address: self.address.to_string(), problem }
    }

    fn not_dialled(&self, source: io::Error) -> CallError {
        CallError::Dial { address: self.address.to_string(), source: Arc::new(source) }
    }

    fn broken(&self, error: hyper::Error) -> CallError {
        CallError::Broken { address: self.address.to_string(), source: Arc::new(error) }
    }
}

#[cfg(test)]
mod tests;
