//! `/api/v1/keys` and `/api/v1/token`: API keys, and their tokens.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use serde::{Deserialize, Serialize};
use stint_model::access::identity::Namespaces;
use stint_model::access::ports::key_store::KeyRecord;
use stint_model::access::{ApiKey, Scope, Scopes};
use stint_model::values::label::Title;
use stint_model::values::timestamp::UnixMs;
use stint_service::access::keys::{KeySettings, NewEnd, RotateError};
use utoipa::openapi::schema::{AnyOfBuilder, KnownFormat, ObjectBuilder, Schema, SchemaFormat, Type};
use utoipa::{IntoParams, ToSchema};

use crate::http::error::documented::{AccessProblems, BodyProblems, ServerProblems};
use crate::http::error::{Problem, ProblemBody, ProblemKind};
use crate::http::extract::{Authenticated, JsonBody, Query, page_size, parse_field, parse_optional};
use crate::http::state::Api;

/// For how many seconds a rotated key keeps working by default.
const DEFAULT_GRACE_S: u32 = 86_400;
/// Owners that always exist. A new API key's owner defaults to the key's name, but these two must be requested
/// explicitly with `owner`.
const BUILT_IN_OWNERS: [&str; 2] = ["anonymous", "admin"];

/// A request for an API key.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct CreateKeyRequest {
    /// What the key is for: 1 to 300 characters.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]+$", max_length = 300, example = "newsletter")]
    name: String,
    /// The owner of the links that are created with the key. All keys of an owner share its links. By default, the
    /// owner has the same name as the key.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]+$", max_length = 300, example = "marketing")]
    owner: Option<String>,
    /// What the key allows: `links:read`, `links:write`, `links:shorten`, `ids`, `admin`.
    #[schema(pattern = "^(links:(read|write|shorten)|ids|admin)$",
             min_items = 1, example = json!(["links:read", "links:write"]))]
    scopes: Vec<String>,
    /// The only namespaces that the key may use. `*` stands for any text, as in `orders.*`. By default, it may use all.
    #[schema(pattern = "^[a-z0-9._*-]+$", example = json!(null))]
    namespaces: Option<Vec<String>>,
    /// When the key expires, RFC 3339 with a time zone. By default, it never does.
    #[schema(format = DateTime, example = "2030-01-31T12:00:00Z")]
    expires_at: Option<String>,
}

/// A request to replace an API key.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct RotateKeyRequest {
    /// For how many seconds the old key keeps working. The default is a day.
    #[schema(example = 86_400)]
    grace_s: Option<u32>,
    #[schema(schema_with = time_or_never)]
    expires_at: Option<String>,
}

fn time_or_never() -> Schema {
    let text = || ObjectBuilder::new().schema_type(Type::String);
    AnyOfBuilder::new()
        .item(text().format(Some(SchemaFormat::KnownFormat(KnownFormat::DateTime))))
        .item(text().enum_values(Some(["never"])))
        .item(ObjectBuilder::new().schema_type(Type::Null))
        .description(Some(
            "When the new key expires: RFC 3339 with a time zone, or `never`. By default, it keeps the old key's end.",
        ))
        .build()
        .into()
}

/// An API key, without the key itself.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct KeyResponse {
    /// Its number.
    id: i64,
    /// The key's name.
    name: String,
    /// The name of its owner. All keys of an owner share its links.
    owner: String,
    /// The number of its owner, as in the `owner_id` of links.
    owner_id: i64,
    /// What the key allows.
    scopes: Vec<&'static str>,
    /// The only namespaces that the key may use. Null means all.
    namespaces: Option<Vec<String>>,
    /// When it was created, RFC 3339.
    created_at: String,
    /// When it was revoked, RFC 3339.
    revoked_at: Option<String>,
    /// When it expires, RFC 3339.
    expires_at: Option<String>,
    /// When it was last used, RFC 3339. Later uses within a minute aren't recorded.
    last_used_at: Option<String>,
}

/// A new API key.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct CreateKeyResponse {
    /// The key itself. Save it: it can't be shown again.
    #[schema(example = "stint_0f5c3d9a…")]
    key: String,
    /// True if there was no team with the name in `owner`, so that one was created. Otherwise left out.
    #[serde(skip_serializing_if = "Option::is_none")]
    created_owner: Option<bool>,
    #[serde(flatten)]
    record: KeyResponse,
}

/// The token of an API key.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct TokenResponse {
    /// The token. Send it as `signature` to the YOURLS API, or as the API key to the Shlink API.
    #[schema(example = "00000002-5c3d-49a1-8f0e-7b64d2c81e95")]
    token: String,
}

/// A page of API keys.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ListKeysResponse {
    /// The keys, by number.
    keys: Vec<KeyResponse>,
    /// Pass this as `after` to get the next page. It is null on the last page.
    next_after: Option<i64>,
}

/// Which keys to list.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ListKeysParams {
    /// Only keys with a higher number than this.
    after: Option<i64>,
    /// The maximum number of keys, 1 to 1,000. The default is 100.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<usize>,
}

impl From<KeyRecord> for KeyResponse {
    fn from(record: KeyRecord) -> Self {
        Self {
            id: record.id,
            name: record.name.to_string(),
            owner: record.owner_name.to_string(),
            owner_id: record.owner.0,
            scopes: record.scopes.iter().map(Scope::as_str).collect(),
            namespaces: record.namespaces.patterns(),
            created_at: record.created_at.to_string(),
            revoked_at: record.revoked_at.map(|moment| moment.to_string()),
            expires_at: record.expires_at.map(|moment| moment.to_string()),
            last_used_at: record.last_used_at.map(|moment| moment.to_string()),
        }
    }
}

/// Create an API key
#[utoipa::path(
    post,
    path = "/api/v1/keys",
    tag = "Keys",
    request_body = CreateKeyRequest,
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 201, description = "The new key, which can't be shown again", body = CreateKeyResponse),
        (status = 422, description = "`invalid-field`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        BodyProblems,
        ServerProblems,
    )
)]
pub(crate) async fn create_key(
    State(api): State<Arc<Api>>,
    authenticated: Authenticated,
    JsonBody(request): JsonBody<CreateKeyRequest>,
) -> Result<(StatusCode, Json<CreateKeyResponse>), Problem> {
    let admin = authenticated.permit()?;
    let name = parse_field("name", &request.name)?;
    let owner: Title = parse_field("owner", request.owner.as_deref().unwrap_or(&request.name))?;
    if request.owner.is_none() && BUILT_IN_OWNERS.contains(&owner.as_str()) {
        return Err(Problem::field(
            ProblemKind::InvalidField,
            "owner",
            format!("`{owner}` is a built-in owner; to use it, set `owner` as well; otherwise choose another name"),
        ));
    }
    let scopes = parse_scopes(&request.scopes)?;
    let namespaces = Namespaces::parse(request.namespaces.as_deref(), scopes)
        .map_err(|error| Problem::field(ProblemKind::InvalidField, "namespaces", error.to_string()))?;
    let is_new_team = !api.links.has_owner(&owner, &admin).await?;
    let settings = KeySettings {
        name,
        owner_name: owner,
        scopes,
        namespaces,
        expires_at: parse_expiry(&api, request.expires_at)?,
    };
    let (status, Json(key)) = created(api.keys.create(&admin, settings).await?);
    Ok((status, Json(CreateKeyResponse { created_owner: is_new_team.then_some(true), ..key })))
}

/// Rotate an API key
///
/// Creates a key with the same name, owner, rights and end. The old key expires after `grace_s`, so clients can switch
/// without downtime. If it has already expired, `expires_at` is required.
#[utoipa::path(
    post,
    path = "/api/v1/keys/{id}/rotate",
    tag = "Keys",
    params(("id" = i64, Path, description = "The old key's number")),
    request_body = RotateKeyRequest,
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 201, description = "The new key, which can't be shown again", body = CreateKeyResponse),
        (status = 404, description = "`key-not-found`", body = ProblemBody, content_type = "application/problem+json"),
        (status = 422, description = "`invalid-field`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        BodyProblems,
        ServerProblems,
    )
)]
pub(crate) async fn rotate_key(
    State(api): State<Arc<Api>>,
    authenticated: Authenticated,
    id: Result<Path<i64>, PathRejection>,
    JsonBody(request): JsonBody<RotateKeyRequest>,
) -> Result<(StatusCode, Json<CreateKeyResponse>), Problem> {
    let admin = authenticated.permit()?;
    let missing = || Problem::new(ProblemKind::KeyNotFound, RotateError::NotFound.to_string());
    let Path(id) = id.map_err(|_| missing())?;
    let grace = Duration::from_secs(request.grace_s.unwrap_or(DEFAULT_GRACE_S).into());
    let end = match request.expires_at {
        Some(text) if text == "never" => NewEnd::Never,
        given => parse_expiry(&api, given)?.map_or(NewEnd::Same, NewEnd::At),
    };
    api.keys.rotate(&admin, id, grace, end).await.map(created).map_err(|error| match error {
        RotateError::NotFound => missing(),
        RotateError::Expired => Problem::field(ProblemKind::InvalidField, "expires_at", error.to_string()),
        RotateError::Store(error) => error.into(),
    })
}

fn created((key, record): (ApiKey, KeyRecord)) -> (StatusCode, Json<CreateKeyResponse>) {
    (
        StatusCode::CREATED,
        Json(CreateKeyResponse { key: key.expose().to_owned(), created_owner: None, record: record.into() }),
    )
}

fn parse_expiry(api: &Api, text: Option<String>) -> Result<Option<UnixMs>, Problem> {
    match parse_optional("expires_at", text)? {
        Some(expiry) if expiry <= UnixMs::from_clock(api.clock.unix_ms()) => {
            Err(Problem::field(ProblemKind::InvalidField, "expires_at", "use a time in the future"))
        }
        expiry => Ok(expiry),
    }
}

fn parse_scopes(texts: &[String]) -> Result<Scopes, Problem> {
    let refuse = |detail: String| Problem::field(ProblemKind::InvalidField, "scopes", detail);
    let scopes: Scopes =
        texts.iter().map(|text| text.parse::<Scope>()).collect::<Result<_, _>>().map_err(|e| refuse(e.to_string()))?;
    if scopes.is_empty() { Err(refuse("give the key at least one scope".to_owned())) } else { Ok(scopes) }
}

/// List API keys
#[utoipa::path(
    get,
    path = "/api/v1/keys",
    tag = "Keys",
    params(ListKeysParams),
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 200, description = "The keys, including revoked ones", body = ListKeysResponse),
        (status = 400, description = "`invalid-query`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        ServerProblems,
    )
)]
pub(crate) async fn list_keys(
    State(api): State<Arc<Api>>,
    authenticated: Authenticated,
    Query(params): Query<ListKeysParams>,
) -> Result<Json<ListKeysResponse>, Problem> {
    let admin = authenticated.permit()?;
    let limit = page_size(params.limit)?;
    let records = api.keys.list(&admin, params.after.unwrap_or(0), limit).await?;
    let next_after = if records.len() == limit { records.last().map(|record| record.id) } else { None };
    Ok(Json(ListKeysResponse { keys: records.into_iter().map(KeyResponse::from).collect(), next_after }))
}

/// Revoke an API key
///
/// The key permanently stops working within a second, on all nodes. Its owner's links stay.
#[utoipa::path(
    delete,
    path = "/api/v1/keys/{id}",
    tag = "Keys",
    params(("id" = i64, Path, description = "The key's number")),
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 204, description = "The key is revoked"),
        (status = 404, description = "`key-not-found`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        ServerProblems,
    )
)]
pub(crate) async fn revoke_key(
    State(api): State<Arc<Api>>,
    authenticated: Authenticated,
    id: Result<Path<i64>, PathRejection>,
) -> Result<StatusCode, Problem> {
    let admin = authenticated.permit()?;
    let missing = || Problem::new(ProblemKind::KeyNotFound, "no API key has this number; see GET /api/v1/keys");
    let Path(id) = id.map_err(|_| missing())?;
    api.keys.revoke(&admin, id).await?.ok_or_else(missing)?;
    Ok(StatusCode::NO_CONTENT)
}

/// Show the token of your API key
///
/// Programs for YOURLS and Shlink send the token instead of the key. It can at most create and read the links of the
/// key's owner, so it may be in a URL. It never changes, and works for as long as the key does.
#[utoipa::path(
    get,
    path = "/api/v1/token",
    tag = "Keys",
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 200, description = "The token", body = TokenResponse),
        AccessProblems,
        ServerProblems,
    )
)]
pub(crate) async fn show_token(State(api): State<Arc<Api>>, authenticated: Authenticated) -> Result<Response, Problem> {
    let token = authenticated.token(&api).await?;
    Ok(Json(TokenResponse { token }).into_response())
}
