//! `/api/v1/links/bulk`: creates many links with one request, and returns a result for each.
//!
//! Links are created while the body arrives, many at a time. The response begins when all are done, because some
//! clients send everything before they read anything. Until then, a row takes 32 bytes of memory and its alias. If a row
//! fails, the others are kept.

mod answer;
pub(in crate::http) mod prepared;
mod refusals;
mod rows;
mod turns;

use std::collections::{HashSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use axum::body::BodyDataStream;
use axum::extract::{Request, State};
use axum::http::HeaderMap;
use axum::response::Response;
use futures_util::{Stream, StreamExt as _, stream};
use parking_lot::Mutex;
use sha2::{Digest, Sha256};
use stint_idgen::Key;

use self::answer::{BulkResult, answer};
use self::refusals::Refusals;
use self::rows::{RowError, Rows, Shape};
use self::turns::Turns;
use super::count;
use super::wire::CreateLinkRequest;
use crate::domain::alias::Alias;
use crate::domain::short_domain::DomainId;
use crate::http::account;
use crate::http::capacity::Pace;
use crate::http::error::documented::{AccessProblems, BodyProblems, ServerProblems};
use crate::http::error::{Problem, ProblemKind};
use crate::http::extract::{Creator, content_type, idempotency_key, parse_object, wrong_content_type};
use crate::http::state::{Api, RequestId};
use crate::ports::link_store::Idempotency;
use crate::ports::trace::TraceContext;
use crate::service::create::{CreateRequest, CreatedLink};
use crate::service::limits::Allowance;
use crate::shares::{Party, Share};

/// The maximum number of rows in one request.
const MAX_ROWS: usize = 100_000;
/// How many rows are created at the same time: two of the store's largest batches, so that one fills while the other is
/// written.
const IN_FLIGHT: usize = 1024;
/// What a row weighs at least. With this, an owner's share has room for [`IN_FLIGHT`] rows, and all shares together fit
/// into the queue for new links.
const LEAST_WEIGHT: usize = 8 << 10;
/// How many rows are taken from a caller's allowance at a time, if so many have arrived.
const ADMITTED_TOGETHER: usize = 256;
/// The longest `Idempotency-Key`: each row has its own, which is this one, `#` and the row's index.
const LONGEST_IDEMPOTENCY_KEY: usize = 248;

/// The result of a row, which is kept until the response is written.
enum Outcome {
    Done {
        key: Key,
        alias: Option<Alias>,
        domain: Option<DomainId>,
        created: bool,
    },
    Failed(Arc<Problem>),
    /// Rejected by the rate limit in [`Bulk::allowance`].
    Limited,
}

/// A row, and the memory that is reserved for it until it is done.
struct BufferedRow {
    text: Vec<u8>,
    memory: Share,
}

/// A row that is ready to be created, or an error.
enum Row {
    Ready(BufferedRow),
    Failed(Problem),
    /// The caller's allowance is used up.
    Limited,
}

/// What the rows of one request share.
struct Bulk {
    api: Arc<Api>,
    creator: Creator,
    idempotency_key: Option<String>,
    /// Set when a dependency is unreachable. Later rows are then not tried, because each would wait for it.
    gave_up: AtomicBool,
    /// What was left of the caller's allowance at the last check, if there is a limit. Once it isn't enough, all
    /// further rows are rejected, so that the client can send them again.
    allowance: Mutex<Option<Allowance>>,
    /// Rows with passwords take turns, because a thousand hashes take longer than a request may wait for one.
    hashing: tokio::sync::Mutex<()>,
    refusals: Mutex<Refusals>,
    names: Turns,
}

/// The body as it arrives.
struct BodyReader {
    api: Arc<Api>,
    party: Party,
    body: BodyDataStream,
    pace: Pace,
    /// Splits the body into rows. `None` after the last row.
    rows: Option<Rows>,
    /// Rows that have arrived and are not taken yet. An error is always the last.
    ready: VecDeque<Result<Vec<u8>, Problem>>,
}

/// Create many links
///
/// Send up to 100,000 requests, each with the same fields as a request for a single link: as a JSON array, or as one
/// JSON object per line (`application/x-ndjson`). The response has the same format, with one result per row, in the
/// same order.
///
/// The status is 200 even if rows failed, so check the `status` of each row. If two rows have the same alias, the
/// first gets it. With the same URL, either can be first. If the body is cut short, the last result says so, and the rows before it are done. If
/// the API key is revoked in the meantime, the remaining rows get 401.
///
/// With an `Idempotency-Key`, you can repeat the whole request within 24 hours: rows that succeeded return the same
/// links.
#[utoipa::path(
    post,
    path = "/api/v1/links/bulk",
    tag = "Links",
    params(("Idempotency-Key" = Option<String>, Header, nullable = false, max_length = 248,
            pattern = r"^[!-~][\t -~]*$",
            description = "1 to 248 printable ASCII characters, new for each new request, such as a UUID")),
    request_body(content((Vec<CreateLinkRequest> = "application/json"), (CreateLinkRequest = "application/x-ndjson"))),
    security((), ("bearer" = []), ("api_key" = [])),
    responses(
        (status = 200, description = "One result for each row",
         content((Vec<BulkResult> = "application/json"), (BulkResult = "application/x-ndjson"))),
        AccessProblems,
        BodyProblems,
        ServerProblems,
    )
)]
pub(in crate::http) async fn create_links(
    State(api): State<Arc<Api>>,
    creator: Creator,
    request: Request,
) -> Result<Response, Problem> {
    let shape = shape(request.headers())?;
    let request_id = request.extensions().get::<RequestId>().cloned().unwrap_or_default();
    let idempotency_key = idempotency_key(request.headers())?.map(str::to_owned);
    if idempotency_key.as_ref().is_some_and(|key| key.len() > LONGEST_IDEMPOTENCY_KEY) {
        let detail = format!("use an Idempotency-Key of at most {LONGEST_IDEMPOTENCY_KEY} characters here");
        return Err(Problem::new(ProblemKind::InvalidIdempotencyKey, detail));
    }
    let place = api.capacity.bulk_requests.try_take(account::party(), 1)?;
    let reader = BodyReader {
        api: Arc::clone(&api),
        party: account::party(),
        pace: Pace::new(api.settings.request_timeout),
        body: request.into_body().into_data_stream(),
        rows: Some(Rows::new(shape, api.settings.max_body_size)),
        ready: VecDeque::new(),
    };
    let bulk = Bulk::new(Arc::clone(&api), creator, idempotency_key);
    let mut outcomes = Arc::clone(&bulk).create_all(reader.into_rows().enumerate()).await;
    log_first_failure(&api, &outcomes, &request_id);
    match outcomes.as_mut_slice() {
        // The only result is an error about the body, so the whole request fails.
        [Outcome::Failed(problem)] if is_about_the_body(problem) => Err((**problem).clone()),
        _ => Ok(answer(Arc::clone(&api), shape, request_id, outcomes, bulk.last_allowance(), place)),
    }
}

fn shape(headers: &HeaderMap) -> Result<Shape, Problem> {
    match content_type(headers).as_deref() {
        Some("application/json") => Ok(Shape::Array),
        Some("application/x-ndjson" | "application/jsonl" | "application/ndjson") => Ok(Shape::Lines),
        other => Err(wrong_content_type(other, "a JSON array as application/json, or lines as application/x-ndjson")),
    }
}

fn is_about_the_body(problem: &Problem) -> bool {
    matches!(problem.kind(), ProblemKind::MalformedBody | ProblemKind::BodyTooLarge | ProblemKind::BodyTooSlow)
}

impl BufferedRow {
    /// Waits until there is memory for the row.
    async fn new(api: &Api, party: Party, text: Vec<u8>) -> Self {
        let memory = api.capacity.bulk_rows.take(party, account::weight(&text).max(LEAST_WEIGHT)).await;
        Self { text, memory }
    }
}

impl BodyReader {
    fn into_rows(self) -> impl Stream<Item = Result<BufferedRow, Problem>> {
        let rows = stream::unfold(self, async |mut reader| Some((reader.next().await?, reader)));
        rows.take(MAX_ROWS + 1).enumerate().map(|(index, row)| if index < MAX_ROWS { row } else { Err(too_many()) })
    }

    /// The next row. This waits until there is memory for it, and reads nothing more until then.
    async fn next(&mut self) -> Option<Result<BufferedRow, Problem>> {
        while self.ready.is_empty()
            && let Some(mut rows) = self.rows.take()
        {
            match self.read(&mut rows).await {
                Ok(true) => self.rows = Some(rows),
                Ok(false) => self.ready.extend(rows.finish().map_err(refuse).transpose()),
                Err(problem) => self.ready.push_back(Err(problem)),
            }
        }
        match self.ready.pop_front()? {
            Ok(text) => Some(Ok(BufferedRow::new(&self.api, self.party, text).await)),
            Err(problem) => Some(Err(problem)),
        }
    }

    /// Reads the next piece of the body. Returns false at the end.
    async fn read(&mut self, rows: &mut Rows) -> Result<bool, Problem> {
        let too_slow = || Problem::new(ProblemKind::BodyTooSlow, "the rest of the body did not arrive in time");
        let began = self.api.clock.monotonic();
        let piece = tokio::time::timeout(self.api.settings.request_timeout, self.body.next()).await;
        let waited = self.api.clock.monotonic().saturating_sub(began);
        match piece.map_err(|_| too_slow())? {
            None => Ok(false),
            Some(Err(_)) => Err(refuse(RowError::CutShort)),
            Some(Ok(bytes)) if !self.pace.keeps_up(waited, bytes.len()) => Err(too_slow()),
            Some(Ok(bytes)) => {
                rows.push(&bytes, |row| self.ready.push_back(Ok(row))).map_err(refuse)?;
                Ok(true)
            }
        }
    }
}

fn refuse(error: RowError) -> Problem {
    let kind = match error {
        RowError::TooLarge(_) => ProblemKind::BodyTooLarge,
        RowError::NotAnArray | RowError::CutShort => ProblemKind::MalformedBody,
    };
    Problem::new(kind, error.to_string())
}

fn too_many() -> Problem {
    Problem::new(
        ProblemKind::BodyTooLarge,
        format!("send at most {MAX_ROWS} rows; this row and those after it were not read"),
    )
}

impl Bulk {
    fn new(api: Arc<Api>, creator: Creator, idempotency_key: Option<String>) -> Arc<Self> {
        Arc::new(Self {
            api,
            creator,
            idempotency_key,
            gave_up: AtomicBool::new(false),
            allowance: Mutex::default(),
            hashing: tokio::sync::Mutex::default(),
            refusals: Mutex::default(),
            names: Turns::default(),
        })
    }

    /// Creates the links of these rows, each of which comes with its index. The outcomes have the same order.
    async fn create_all(
        self: Arc<Self>,
        rows: impl Stream<Item = (usize, Result<BufferedRow, Problem>)>,
    ) -> Vec<Outcome> {
        let admitting = Arc::clone(&self);
        let rows = rows.ready_chunks(ADMITTED_TOGETHER);
        let rows = rows.then(move |rows| Arc::clone(&admitting).admit(rows)).flat_map(stream::iter);
        rows.map(|(index, row)| self.outcome(index, row)).buffered(IN_FLIGHT).collect().await
    }

    /// Takes as many of these rows from the caller's allowance as it has left, and none once a row was rejected. Rows
    /// that an earlier request with the same `Idempotency-Key` created are free. A revoked API key gets none.
    async fn admit(self: Arc<Self>, rows: Vec<(usize, Result<BufferedRow, Problem>)>) -> Vec<(usize, Row)> {
        if let Err(problem) = self.check_key().await {
            return rows.into_iter().map(|(index, _)| (index, Row::Failed(problem.clone()))).collect();
        }
        let known = self.created_before(&rows).await;
        let is_new = |index: &usize| !known.contains(index);
        let new = rows.iter().filter(|(index, row)| row.is_ok() && is_new(index)).count();
        let wanted = u32::try_from(new).unwrap_or(u32::MAX);
        let mut granted = wanted;
        if self.last_allowance().is_some_and(|allowance| allowance.is_short()) {
            granted = 0;
        } else if let Some(allowance) = self.creator.take(&self.api, wanted).await {
            granted = allowance.taken.granted;
            *self.allowance.lock() = Some(allowance);
        }
        let mut admit = |index: usize, row| match row {
            Err(problem) => Row::Failed(problem),
            Ok(row) if !is_new(&index) => Row::Ready(row),
            Ok(row) => match granted.checked_sub(1) {
                Some(rest) => {
                    granted = rest;
                    Row::Ready(row)
                }
                None => Row::Limited,
            },
        };
        rows.into_iter().map(|(index, row)| (index, admit(index, row))).collect()
    }

    /// Checks that the API key still works, and that the service was available so far.
    async fn check_key(&self) -> Result<(), Problem> {
        self.check_available()?;
        self.creator.check_again(&self.api).await
    }

    fn check_available(&self) -> Result<(), Problem> {
        let detail = "this row was not tried, because the service was unavailable for an earlier one";
        if self.gave_up.load(Ordering::Relaxed) { Err(Problem::new(ProblemKind::Unavailable, detail)) } else { Ok(()) }
    }

    /// Which of the rows an earlier request created. Only needed if there is a limit.
    async fn created_before(&self, rows: &[(usize, Result<BufferedRow, Problem>)]) -> HashSet<usize> {
        let Some(key) = self.idempotency_key.as_ref().filter(|_| self.creator.is_limited()) else {
            return HashSet::new();
        };
        let indices = || rows.iter().map(|(index, _)| *index);
        let keys = indices().map(|index| row_key(key, index)).collect();
        let used = self.api.create.find_used(self.creator.author.owner(), keys).await;
        indices().filter(|index| used.contains(&row_key(key, *index))).collect()
    }

    fn last_allowance(&self) -> Option<Allowance> {
        *self.allowance.lock()
    }

    async fn outcome(&self, index: usize, row: Row) -> Outcome {
        let created = match row {
            Row::Ready(row) => self.create(index, row).await,
            Row::Failed(problem) => Err(problem),
            Row::Limited => {
                self.api.link_metrics.refused.increment(1);
                return Outcome::Limited;
            }
        };
        count(&self.api.link_metrics, &created);
        match created {
            Ok(CreatedLink { link, created }) => {
                Outcome::Done { key: link.key, alias: link.alias.clone(), domain: link.domain(), created }
            }
            Err(problem) => {
                if problem.kind() == ProblemKind::Unavailable {
                    self.gave_up.store(true, Ordering::Relaxed);
                }
                Outcome::Failed(self.refusals.lock().keep(problem))
            }
        }
    }

    async fn create(&self, index: usize, row: BufferedRow) -> Result<CreatedLink, Problem> {
        let BufferedRow { text, memory: _memory } = row;
        let request: CreateLinkRequest = parse_object(&text)?;
        drop(text);
        let _names = self.names.take(request.names()).await;
        self.check_available()?;
        let idempotency = self.idempotency_key.as_ref().map(|key| Idempotency {
            key: row_key(key, index),
            request_hash: Sha256::digest(request.canonical()).into(),
        });
        let request = request.validate(&self.api, self.creator.author, idempotency).await?;
        let _turn = if request.password.is_some() { Some(self.hashing.lock().await) } else { None };
        if request.password.is_some() {
            self.check_key().await?;
        }
        super::create_valid(&self.api, self.creator.author, CreateRequest { is_bulk: true, ..request }).await
    }
}

/// Logs one line for all rows that failed because of the server. They usually have the same cause.
fn log_first_failure(api: &Api, outcomes: &[Outcome], RequestId(id): &RequestId) {
    let mut failed = outcomes.iter().filter_map(|outcome| match outcome {
        Outcome::Failed(problem) => Some(&**problem),
        Outcome::Done { .. } | Outcome::Limited => None,
    });
    if let Some(first) = failed.find(|problem| problem.kind().status().is_server_error()) {
        api.failures.note(first, id, TraceContext::current().as_ref());
    }
}

/// The `Idempotency-Key` of one row.
fn row_key(key: &str, index: usize) -> String {
    format!("{key}#{index}")
}
