//! `/api/v1/links/bulk`: creates many links with one request, and returns a result for each.
//!
//! Links are created while the body arrives, many at a time. The response begins when all are done, because some
//! clients send everything before they read anything. Until then, a row takes 64 bytes of memory and its alias. If a
//! row fails, the others are kept.

mod answer;

mod rows;

use std::collections::VecDeque;
use std::sync::Arc;

use axum::body::BodyDataStream;
use axum::extract::{Request, State};
use axum::http::HeaderMap;
use axum::response::Response;
use futures_util::{Stream, StreamExt as _, stream};
use stint_service::links::bulk::Row;
use stint_tasks::shares::{Party, Share};

use self::answer::{BulkResult, answer};
use self::rows::{RowError, Rows, Shape};
use crate::http::account;
use crate::http::error::documented::{AccessProblems, BodyProblems, ServerProblems};
use crate::http::error::{Problem, ProblemKind};
use crate::http::extract::{content_type, creator, idempotency_key, wrong_content_type};
use crate::http::limits::capacity::Pace;
use crate::http::links::new_links::drafts::{LinkDraft, Outcome, create_all};
use crate::http::links::wire::links::CreateLinkRequest;
use crate::http::state::{Api, RequestId};

/// The maximum number of rows in one request.
const MAX_ROWS: usize = 100_000;
/// The longest `Idempotency-Key` of a bulk request. It leaves room for each row's suffix, such as `#99999`.
const LONGEST_IDEMPOTENCY_KEY: usize = 248;

/// Reads the rows of a bulk request while its body arrives.
struct BodyReader {
    api: Arc<Api>,
    party: Party,
    body: BodyDataStream,
    pace: Pace,
    /// Splits the body into rows. `None` after the last row.
    rows: Option<Rows>,
    /// Complete rows that wait to be parsed. An error can only be the last item.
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
pub(crate) async fn create_links(State(api): State<Arc<Api>>, request: Request) -> Result<Response, Problem> {
    let (mut head, body) = request.into_parts();
    let creator = creator(&mut head, &api).await?;
    let shape = shape(&head.headers)?;
    let request_id = head.extensions.get::<RequestId>().cloned().unwrap_or_default();
    let idempotency_key = idempotency_key(&head.headers)?.map(str::to_owned);
    if idempotency_key.as_ref().is_some_and(|key| key.len() > LONGEST_IDEMPOTENCY_KEY) {
        let detail = format!("use an Idempotency-Key of at most {LONGEST_IDEMPOTENCY_KEY} characters here");
        return Err(Problem::new(ProblemKind::InvalidIdempotencyKey, detail));
    }
    let permit = api.capacity.bulk_requests.try_take(account::party(), 1)?;
    let reader = BodyReader {
        api: Arc::clone(&api),
        party: account::party(),
        pace: Pace::new(api.settings.request_timeout),
        body: body.into_data_stream(),
        rows: Some(Rows::new(shape, api.settings.max_body_size)),
        ready: VecDeque::new(),
    };
    let rows = reader.into_rows().boxed();
    let (outcomes, allowance) = create_all(&api, creator, idempotency_key, &request_id, rows).await;
    match outcomes.as_slice() {
        // The only result is an error about the body, so the whole request fails.
        [Outcome::Failed(problem)] if is_about_the_body(problem) => Err((**problem).clone()),
        _ => Ok(answer(Arc::clone(&api), shape, request_id, outcomes, allowance, permit)),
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

impl BodyReader {
    fn into_rows(self) -> impl Stream<Item = Row<LinkDraft>> {
        let rows = stream::unfold(self, async |mut reader| Some((reader.next().await?, reader)));
        rows.take(MAX_ROWS + 1)
            .enumerate()
            .map(|(number, draft)| Row { number, draft: if number < MAX_ROWS { draft } else { Err(too_many()) } })
    }

    /// Parses the next row. While it waits for a memory permit, no more of the body is read (backpressure).
    async fn next(&mut self) -> Option<Result<(LinkDraft, Share), Problem>> {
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
            Ok(text) => Some(Ok(LinkDraft::parse(&self.api, self.party, &text).await)),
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
