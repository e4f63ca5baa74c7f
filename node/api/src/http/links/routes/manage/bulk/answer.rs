//! The response to a bulk request: one result for each row. The results are encoded while they are sent.

use std::future::ready;
use std::sync::Arc;

use axum::body::Body;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use futures_util::{StreamExt as _, stream};
use serde::Serialize;
use stint_import::{Answer, Change};
use stint_service::access::limits::{Allowance, Excess};
use stint_tasks::shares::Share;
use utoipa::ToSchema;

use super::rows::Shape;
use crate::http::error::{Problem, ProblemBody};
use crate::http::limits::add_allowance_headers;
use crate::http::limits::capacity::Pace;
use crate::http::links::new_links::drafts::{Outcome, answer_with};
use crate::http::links::routes::manage::history::LinkFieldChange;
use crate::http::state::{Api, RequestId};

const NDJSON: HeaderValue = HeaderValue::from_static("application/x-ndjson");
const JSON: HeaderValue = HeaderValue::from_static("application/json");
/// How many rows are encoded at a time.
const ENCODED_TOGETHER: usize = 256;

/// The result of one row.
#[derive(Debug, Default, Serialize, ToSchema)]
pub(crate) struct BulkResult {
    /// The index of the row, from 0.
    index: usize,
    /// The status that a single request would have had: 201 for a new link, 200 for an existing one, or an error.
    #[schema(example = 201)]
    status: u16,
    /// The link's alias, or its code if it has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(example = "4nBv2Kq")]
    code: Option<String>,
    /// The short URL.
    #[serde(skip_serializing_if = "Option::is_none")]
    short_url: Option<String>,
    /// The fields that an update has changed, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    changed: Option<Vec<String>>,
    /// True if an update has brought a deleted link back.
    #[serde(skip_serializing_if = "Option::is_none")]
    was_deleted: Option<bool>,
    /// The old and new values of an update. Left out once those of the request take 8 MiB. This and the next four
    /// fields need the scope `links:read`.
    #[serde(skip_serializing_if = "Option::is_none")]
    differences: Option<Vec<LinkFieldChange>>,
    /// When the link was last changed before this update, or else created.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime)]
    last_changed_at: Option<String>,
    /// The name of the person or API key that made that change.
    #[serde(skip_serializing_if = "Option::is_none")]
    last_changed_by: Option<String>,
    /// The protection that the link keeps although the row lacks it, such as `password`, and `other_names`.
    #[serde(skip_serializing_if = "Option::is_none")]
    kept: Option<Vec<String>>,
    /// The row's names that the link lacks and doesn't get, such as `128.0` for the link `128`.
    #[serde(skip_serializing_if = "Option::is_none")]
    ignored_names: Option<Vec<String>>,
    /// After a change of `expires_at`: says that a rule keeps everybody from the target anyway.
    #[serde(skip_serializing_if = "Option::is_none")]
    warning: Option<String>,
    /// With `mode.saved_cells`: the fields that keep a newer value, because the row has the saved one.
    #[serde(skip_serializing_if = "Option::is_none")]
    unedited: Option<Vec<String>>,
    /// With `mode.saved_cells`: the fields whose newer value the row has replaced.
    #[serde(skip_serializing_if = "Option::is_none")]
    overwritten: Option<Vec<String>>,
    /// With `mode.keep_newer`: the fields whose edited cells weren't applied, because the link has changed since.
    #[serde(skip_serializing_if = "Option::is_none")]
    contested: Option<Vec<String>>,
    /// With `mode.saved_cells`: true if the link is deleted, and the row doesn't bring it back.
    #[serde(skip_serializing_if = "Option::is_none")]
    stays_deleted: Option<bool>,
    /// Why no link was created. If there is also a `code`, the link was updated, but didn't get the row's new names.
    #[serde(skip_serializing_if = "Option::is_none")]
    problem: Option<ProblemBody>,
}

/// Why a response is cut off.
#[derive(Debug, thiserror::Error)]
#[error("the client reads the response too slowly")]
struct TooSlow;

/// Streams the results as JSON. The bulk request's `permit` is held until the end, because the results are in memory.
pub(super) fn answer(
    api: Arc<Api>,
    shape: Shape,
    RequestId(id): RequestId,
    outcomes: Vec<Outcome>,
    allowance: Option<Allowance>,
    permit: Share,
) -> Response {
    let mut headers = HeaderMap::new();
    if let Some(allowance) = &allowance {
        add_allowance_headers(&mut headers, allowance);
    }
    let excess = allowance.filter(Allowance::is_short).map(|allowance| allowance.excess());
    if let Some(excess) = &excess {
        headers.insert(header::RETRY_AFTER, HeaderValue::from(excess.retry_after()));
        let refused = outcomes.iter().filter(|outcome| matches!(outcome, Outcome::Limited));
        refused.for_each(|_| api.clients.count(excess));
    }
    let (media_type, begin, between, end) = match shape {
        Shape::Array => (JSON, "[", ",\n", "]\n"),
        Shape::Lines => (NDJSON, "", "\n", "\n"),
    };
    let end = if outcomes.is_empty() && shape == Shape::Lines { "" } else { end };
    let (mut transfer, mut asked_at) = (Pace::new(api.settings.request_timeout), api.clock.monotonic());
    let results = stream::iter(outcomes).enumerate().chunks(ENCODED_TOGETHER).map(move |outcomes| {
        let _permit = &permit;
        let mut text = String::new();
        for (index, outcome) in outcomes {
            if index > 0 {
                text.push_str(between);
            }
            let result = BulkResult::new(&api, index, outcome, excess, &id);
            text.push_str(&serde_json::to_string(&result).expect("strings and numbers are always valid JSON"));
        }
        // This closure runs when the client has read the previous chunk, so the time between calls shows its speed.
        let now = api.clock.monotonic();
        let waited = now.saturating_sub(std::mem::replace(&mut asked_at, now));
        if transfer.keeps_up(waited, text.len()) { Ok(text) } else { Err(TooSlow) }
    });
    let once = |text: &'static str| stream::once(ready(Ok(text.to_owned())));
    let body = once(begin).chain(results).chain(once(end));
    headers.insert(header::CONTENT_TYPE, media_type);
    (headers, Body::from_stream(body)).into_response()
}

impl BulkResult {
    fn new(api: &Api, index: usize, outcome: Outcome, excess: Option<Excess>, request_id: &str) -> Self {
        let failed = |result: Self, problem: &Problem| {
            let body = problem.body(api.settings.base_path(), request_id);
            Self { status: problem.kind().status().as_u16(), problem: Some(body), ..result }
        };
        let empty = Self { index, ..Self::default() };
        match outcome {
            Outcome::Done(link) => Self::of_link(index, answer_with(api, link)),
            Outcome::LacksNames(link, problem) => failed(Self::of_link(index, answer_with(api, *link)), &problem),
            Outcome::Accepted => Self { status: StatusCode::CREATED.as_u16(), ..empty },
            Outcome::Failed(problem) => failed(empty, &problem),
            Outcome::Limited => failed(empty, &excess.expect("rows are only refused if a limit was reached").into()),
        }
    }

    fn of_link(index: usize, Answer { status, code, short_url, change, problem: _ }: Answer) -> Self {
        let Change {
            changed,
            was_deleted,
            differences,
            kept,
            ignored_names,
            last_changed_at,
            last_changed_by,
            warning,
            unedited,
            overwritten,
            contested,
            stays_deleted,
        } = change;
        Self {
            index,
            status,
            code: Some(code),
            short_url: Some(short_url),
            changed: unless_empty(changed),
            was_deleted: was_deleted.then_some(true),
            differences: unless_empty(differences.into_iter().map(LinkFieldChange::from).collect()),
            last_changed_at,
            last_changed_by,
            kept: unless_empty(kept),
            ignored_names: unless_empty(ignored_names),
            warning,
            unedited: unless_empty(unedited),
            overwritten: unless_empty(overwritten),
            contested: unless_empty(contested),
            stays_deleted: stays_deleted.then_some(true),
            problem: None,
        }
    }
}

fn unless_empty<T>(list: Vec<T>) -> Option<Vec<T>> {
    Some(list).filter(|list| !list.is_empty())
}
