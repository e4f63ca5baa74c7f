//! `/api/v1/ids`: issues IDs.

pub(crate) mod audit;
pub(crate) mod counters;
pub(crate) mod decode;
pub(crate) mod grants;
pub(crate) mod next;

use std::sync::Arc;

use axum::extract::State;
use axum::http::{HeaderMap, HeaderValue, header};
use axum::response::Response;
use serde::{Deserialize, Serialize};
use stint_idgen::base62;
use stint_model::access::permit::{Permit, UseIds};
use stint_model::ids::ports::id_source::IdRun;
use utoipa::ToSchema;

use crate::http::error::documented::{AccessProblems, BodyProblems, ServerProblems};
use crate::http::error::{Problem, ProblemBody};
use crate::http::extract::{JsonBody, namespace_name};
use crate::http::ids::witnesses::{Witness, witnessed};
use crate::http::state::IdApi;

/// Serializing more IDs than this takes milliseconds, so longer lists need a permit for CPU-heavy work.
const SHORT_LIST: u64 = 10_000;
const JSON: HeaderValue = HeaderValue::from_static("application/json");

/// The format of IDs:
/// - `number`: JSON numbers. JavaScript and other readers that use doubles lose digits above 2^53
/// - `string`: decimal strings
/// - `base62`: Base62 strings with the digits `0-9A-Za-z`
/// - `ranges`: ranges with `start`, `end` (exclusive) and `step`
#[derive(Clone, Copy, Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum IdFormat {
    /// JSON numbers. Readers that use doubles lose digits above 2^53.
    #[default]
    Number,
    /// Decimal strings.
    String,
    /// Base62 strings, digits `0-9A-Za-z`.
    Base62,
    /// Ranges `{"start","end"}`. The end is exclusive. `"step"` is left out if it is 1.
    Ranges,
}

/// A request for IDs.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct IssueIdsRequest {
    /// The namespace of the IDs.
    #[schema(pattern = "^[a-z][a-z0-9._-]{0,63}$", example = "orders")]
    namespace: String,
    /// How many IDs: 1 to 100,000, or up to 10,000,000 as `ranges` (not for Snowflake, ordered or scrambled IDs).
    #[serde(default = "one")]
    #[schema(default = 1, minimum = 1, maximum = 10_000_000)]
    count: u64,
    /// The format of the IDs in the response.
    #[serde(default, rename = "as")]
    format: IdFormat,
}

const fn one() -> u64 {
    1
}

/// Newly issued IDs. No other request gets them.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct IssueIdsResponse {
    /// The namespace of the IDs.
    namespace: String,
    /// The IDs, unless you requested `ranges`.
    #[serde(skip_serializing_if = "Option::is_none")]
    ids: Option<Ids>,
    /// The IDs as ranges, if you requested `ranges`.
    #[serde(skip_serializing_if = "Option::is_none")]
    ranges: Option<Vec<RangeBody>>,
}

/// IDs as numbers or as strings.
#[derive(Debug, Serialize, ToSchema)]
#[serde(untagged)]
pub(crate) enum Ids {
    /// JSON numbers.
    Numbers(Vec<u64>),
    /// Decimal or Base62 strings.
    Strings(Vec<String>),
}

/// A range of IDs: `start`, `start + step`, … up to but not including `end`. It has `(end - start) / step` IDs.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct RangeBody {
    /// The first ID.
    start: u64,
    /// One step after the last ID.
    end: u64,
    /// The distance between neighbouring IDs. It is 1 if this field is missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    step: Option<u64>,
}

impl From<IdRun> for RangeBody {
    fn from(run: IdRun) -> Self {
        Self { start: run.first(), end: run.end(), step: Some(run.step()).filter(|step| *step != 1) }
    }
}

impl IssueIdsResponse {
    fn new(namespace: String, runs: Vec<IdRun>, format: IdFormat) -> Self {
        let all = || runs.iter().flat_map(|run| run.ids());
        let ids = match format {
            IdFormat::Number => Ids::Numbers(all().collect()),
            IdFormat::String => Ids::Strings(all().map(|id| id.to_string()).collect()),
            IdFormat::Base62 => Ids::Strings(all().map(base62::shortest).collect()),
            IdFormat::Ranges => {
                let ranges = runs.into_iter().map(RangeBody::from).collect();
                return Self { namespace, ids: None, ranges: Some(ranges) };
            }
        };
        Self { namespace, ids: Some(ids), ranges: None }
    }
}

/// Get IDs
///
/// No two requests get the same ID of a namespace, whichever node you ask. IDs rise within a response, unless they are
/// scrambled, and there are gaps. IDs from different nodes are in order only if the namespace is `ordered`.
///
/// IDs of the namespace `snowflake` contain the time of their creation. They need a node with `--ids snowflake`.
#[utoipa::path(
    post,
    path = "/api/v1/ids",
    tag = "Ids",
    request_body = IssueIdsRequest,
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 200, description = "The IDs", body = IssueIdsResponse,
         headers(("Stint-Witness" = String, description = "Tokens that let Stint notice a rollback of its disks. Send the whole value back in this header with your next request for IDs or a lease"))),
        (status = 404, description = "`namespace-not-found`", body = ProblemBody, content_type = "application/problem+json"),
        (status = 409, description = "`quota-reached`, `ids-exhausted`, `namespace-paused`, `namespace-retired`, `period-full`, `period-is-past`, `ids-not-reservable`, `pattern-full`", body = ProblemBody, content_type = "application/problem+json"),
        (status = 422, description = "`invalid-field`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        BodyProblems,
        ServerProblems,
    )
)]
pub(crate) async fn issue_ids(
    State(api): State<Arc<IdApi>>,
    Witness { sender, presented, .. }: Witness,
    headers: HeaderMap,
    JsonBody(request): JsonBody<IssueIdsRequest>,
) -> Result<Response, Problem> {
    witnessed(&api, &sender, presented, answer(&api, &sender, request, headers)).await
}

/// Issues the IDs of a request. The response reuses the memory of `spare`.
pub(crate) async fn answer(
    api: &IdApi,
    sender: &Permit<UseIds>,
    request: IssueIdsRequest,
    spare: HeaderMap,
) -> Result<Response, Problem> {
    let namespace = namespace_name("namespace", request.namespace)?;
    let as_ranges = matches!(request.format, IdFormat::Ranges);
    let issued = api.ids.issue(sender, &namespace, request.count, as_ranges).await;
    let runs = issued.map_err(|error| Problem::from(error).in_namespace(&namespace))?;
    let write = move || {
        let ids = IssueIdsResponse::new(namespace.into(), runs, request.format);
        serde_json::to_vec(&ids).expect("texts, numbers and lists are JSON")
    };
    let is_quick = as_ranges || request.count <= SHORT_LIST;
    Ok(respond(JSON, if is_quick { write() } else { Box::pin(api.capacity.compute(write)).await? }, spare))
}

/// Builds a response. Pass the request's header map as `spare`: hyper recycles the response's map for the next request,
/// so no map is allocated.
fn respond(content_type: HeaderValue, body: Vec<u8>, mut spare: HeaderMap) -> Response {
    spare.clear();
    spare.insert(header::CONTENT_TYPE, content_type);
    let mut response = Response::new(body.into());
    *response.headers_mut() = spare;
    response
}
