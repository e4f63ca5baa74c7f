//! `GET /api/v1/ids/{id}`: shows what is known about an ID.

use std::sync::Arc;

use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use serde::{Deserialize, Serialize};
use stint_idgen::allocator::{GrantFate, NamespaceName};
use stint_idgen::base62;
use stint_idgen::snowflake::{SEQUENCE_BITS, Snowflake, WORKER_BITS};
use stint_model::access::permit::UseIds;
use stint_model::values::timestamp::UnixMs;
use stint_service::ids::decode::{Block, DecodeError, DecodedId, IdState, Trace};
use utoipa::{IntoParams, ToSchema};

use super::RangeBody;
use crate::http::error::documented::{AccessProblems, ServerProblems};
use crate::http::error::{Problem, ProblemBody, ProblemKind};
use crate::http::extract::{Authenticated, Query, namespace_name};
use crate::http::state::IdApi;

/// How to read the ID.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct DecodeParams {
    /// The namespace of the ID. `links` and scrambled namespaces need the scope `admin`.
    #[param(pattern = "^[a-z][a-z0-9._-]{0,63}$", required = true, example = "orders")]
    namespace: Option<String>,
    /// The format of the ID. It is only needed for Base62 that has no letters: then set `base62`.
    #[serde(rename = "as")]
    #[param(inline)]
    form: Option<IdForm>,
}

/// The format of one ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
enum IdForm {
    /// In decimal.
    Number,
    /// In decimal.
    String,
    /// In Base62, with the digits `0-9A-Za-z`. For a link, this is its code.
    Base62,
}

/// What is known about an ID.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct DecodedIdResponse {
    /// The ID.
    id: IdForms,
    /// The namespace of the ID.
    namespace: String,
    /// The link's code, if the ID is a link key.
    #[serde(skip_serializing_if = "Option::is_none")]
    code: Option<String>,
    /// The counter of a scrambled ID. The range of its `grant` is in counters too.
    #[serde(skip_serializing_if = "Option::is_none")]
    counter: Option<u64>,
    /// The state of the ID. Left out for Snowflake IDs, because there is no record of them.
    #[serde(skip_serializing_if = "Option::is_none")]
    status: Option<IdStatus>,
    /// The block that contains the ID, if it is still on record.
    #[serde(skip_serializing_if = "Option::is_none")]
    grant: Option<GrantBody>,
    /// For the status `forgotten`: the ID was granted or skipped before this time, RFC 3339.
    #[serde(skip_serializing_if = "Option::is_none")]
    before: Option<String>,
    /// The parts of a Snowflake ID.
    #[serde(skip_serializing_if = "Option::is_none")]
    snowflake: Option<SnowflakeBody>,
}

/// An ID in three formats.
#[derive(Debug, Serialize, ToSchema)]
struct IdForms {
    /// A JSON number. Readers that use doubles lose digits above 2^53.
    number: u64,
    /// A decimal string.
    string: String,
    /// A Base62 string.
    base62: String,
}

/// The state of an ID:
/// - `not-issued`: no node has received it yet
/// - `granted`: a node has received it, and may have issued it
/// - `unused`: its node stopped without issuing it, and it will never be issued
/// - `lost`: its node was lost, and the ID was issued or never will be
/// - `forgotten`: it was granted or skipped long ago, and the details are no longer on record
/// - `unknown`: it may have been issued: the namespace is paused after a restore, or no leader confirms that it is free
#[derive(Clone, Copy, Debug, Serialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
enum IdStatus {
    /// No node has received it yet.
    NotIssued,
    /// A node has received it, and may have issued it.
    Granted,
    /// Its node stopped without issuing it. It will never be issued.
    Unused,
    /// Its node was lost. The ID was issued, or never will be.
    Lost,
    /// It was granted or skipped long ago. The details are no longer on record.
    Forgotten,
    /// It may have been issued after a restored backup, or without the answering allocator's knowledge.
    Unknown,
}

/// A block of IDs that was granted to a node.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct GrantBody {
    /// The number of the grant. Later grants have higher numbers.
    number: u64,
    #[serde(flatten)]
    range: RangeBody,
    /// The process that received it: 32 hex digits, which change with each start.
    holder: String,
    /// The readable name of that process.
    label: String,
    /// When it was granted, RFC 3339.
    granted_at: String,
    // In Go, a named enum's constants would collide with those of `IdStatus`. A doc comment would make this an object.
    #[schema(inline)]
    fate: Fate,
    /// For a returned block: how many of its IDs were issued. They are the lowest ones.
    #[serde(skip_serializing_if = "Option::is_none")]
    used: Option<u64>,
}

/// The state of a block:
/// - `live`: its process can issue IDs from it
/// - `returned`: its process has reported which IDs it issued, and the others never will be
/// - `lost`: its process was not heard from for a week
#[derive(Clone, Copy, Debug, Serialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
enum Fate {
    /// Its holder can issue IDs from it.
    Live,
    /// Its holder has reported which IDs it issued. The others are gaps.
    Returned,
    /// Its holder was not heard from for a week.
    Lost,
}

/// The parts of a Snowflake ID.
#[derive(Debug, Serialize, ToSchema)]
struct SnowflakeBody {
    /// When it was created, RFC 3339.
    timestamp: String,
    /// The same time in Unix milliseconds.
    timestamp_ms: u64,
    /// The epoch with which the time was computed, in Unix milliseconds.
    epoch_ms: u64,
    /// The worker ID, 0 to 1,023.
    worker: u16,
    /// The number of the ID within its millisecond.
    sequence: u16,
}

impl DecodedIdResponse {
    fn new(namespace: NamespaceName, decoded: DecodedId) -> Self {
        let number = decoded.id;
        let id = IdForms { number, string: number.to_string(), base62: base62::shortest(number) };
        let (code, counter, namespace) = (decoded.code, decoded.counter, namespace.into());
        let body = Self { id, namespace, code, counter, status: None, grant: None, before: None, snowflake: None };
        match decoded.trace {
            Trace::NotIssued => Self { status: Some(IdStatus::NotIssued), ..body },
            Trace::Unknown | Trace::Unconfirmed => Self { status: Some(IdStatus::Unknown), ..body },
            Trace::Granted { grant, run, state } => {
                let status = match state {
                    IdState::Granted => IdStatus::Granted,
                    IdState::Unused => IdStatus::Unused,
                    IdState::Lost => IdStatus::Lost,
                };
                Self { status: Some(status), grant: Some(GrantBody::new(Block { grant, run })), ..body }
            }
            Trace::Forgotten { before_ms } => {
                Self { status: Some(IdStatus::Forgotten), before: Some(moment(before_ms)), ..body }
            }
            Trace::Snowflake(snowflake) => Self { snowflake: Some(SnowflakeBody::new(number, snowflake)), ..body },
        }
    }
}

impl GrantBody {
    pub(super) fn new(block: Block) -> Self {
        let (used, Block { grant, run }) = (block.used(), block);
        Self {
            number: grant.grant.0,
            range: run.into(),
            used,
            holder: format!("{:032x}", grant.holder.0),
            label: grant.label,
            granted_at: moment(grant.granted_at_ms),
            fate: match grant.fate {
                GrantFate::Live => Fate::Live,
                GrantFate::Returned { .. } => Fate::Returned,
                GrantFate::Lost => Fate::Lost,
            },
        }
    }
}

impl SnowflakeBody {
    fn new(id: u64, Snowflake { timestamp_ms, worker, sequence }: Snowflake) -> Self {
        let epoch_ms = timestamp_ms - (id >> (WORKER_BITS + SEQUENCE_BITS));
        Self { timestamp: moment(timestamp_ms), timestamp_ms, epoch_ms, worker: worker.get(), sequence }
    }
}

fn moment(unix_ms: u64) -> String {
    UnixMs::from_clock(unix_ms).to_string()
}

/// Decode an ID
///
/// Shows which process received the ID, and when. Stint remembers the last 10,000 finished grants of each namespace.
#[utoipa::path(
    get,
    path = "/api/v1/ids/{id}",
    tag = "Ids",
    params(("id" = String, Path, description = "The ID, in decimal, in Base62, or as a client's text such as `ord_00000000004k8`", example = "1042"), DecodeParams),
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 200, description = "What is known about the ID", body = DecodedIdResponse),
        (status = 400, description = "`invalid-query`", body = ProblemBody, content_type = "application/problem+json"),
        (status = 404, description = "`id-not-found`, `namespace-not-found`", body = ProblemBody,
         content_type = "application/problem+json"),
        (status = 422, description = "`invalid-field`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        ServerProblems,
    )
)]
pub(crate) async fn decode_id(
    State(api): State<Arc<IdApi>>,
    authenticated: Authenticated,
    id: Result<Path<String>, PathRejection>,
    Query(params): Query<DecodeParams>,
) -> Result<Json<DecodedIdResponse>, Problem> {
    let sender = authenticated.permit::<UseIds>()?;
    let namespace = params.namespace.ok_or_else(|| {
        let detail = "add the namespace of the ID, such as ?namespace=orders";
        Problem::field(ProblemKind::InvalidField, "namespace", detail)
    })?;
    let namespace = namespace_name("namespace", namespace)?;
    let Path(id) = id.map_err(|_| DecodeError::Malformed)?;
    let decoded = api.decode.decode_for(&sender, &namespace, &id, params.form == Some(IdForm::Base62)).await?;
    Ok(Json(DecodedIdResponse::new(namespace, decoded)))
}
