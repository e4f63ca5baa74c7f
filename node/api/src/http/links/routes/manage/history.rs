//! `/api/v1/links/{code}/history`: who changed what and when.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use serde::Serialize;
use serde_json::{Value, json};
use stint_model::links::history::{Actor, Entry, FieldChange};
use utoipa::ToSchema;

use crate::http::error::Problem;
use crate::http::error::documented::{AccessProblems, LinkProblems, ServerProblems};
use crate::http::extract::{Authenticated, Name, OnDomain};
use crate::http::state::Api;
use crate::problem::links::refused;

/// The history of a link.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct LinkHistoryResponse {
    /// The entries, newest first. The last one is the creation.
    entries: Vec<LinkHistoryEntry>,
    /// True if old changes were dropped. A link keeps at most 50, with 64 KiB together.
    truncated: bool,
}

/// One change of a link.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct LinkHistoryEntry {
    /// The version that the link had afterwards.
    version: i64,
    /// When it was made, RFC 3339. Null if it wasn't recorded.
    #[schema(format = DateTime)]
    at: Option<String>,
    /// Who made it. Null if that wasn't recorded.
    by: Option<LinkEditor>,
    /// `created`, `changed`, `binned`, `restored`, `reclaimed` or `handed_over`. `unrecorded` stands for one or more
    /// changes by a release that keeps no history.
    #[schema(value_type = String, example = "changed")]
    action: Value,
    /// The fields that got another value.
    changes: Vec<LinkFieldChange>,
}

/// The person or API key that made a change.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct LinkEditor {
    /// Their name at that time.
    name: String,
    /// The number of the API key. Null for people, the admin key and keys in a file.
    key_id: Option<i64>,
    /// The number of the person. Null for API keys.
    person_id: Option<i64>,
}

/// A field that got another value. A value of more than 4,000 bytes becomes a text with its beginning and `…`.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct LinkFieldChange {
    /// A field of the request that changes a link, or `owner`.
    #[schema(example = "url")]
    field: String,
    /// Its value before. For `password`, this is null.
    old: Value,
    /// Its value afterwards. For `password`, this is `set`, `changed` or `removed`.
    new: Value,
}

impl From<FieldChange> for LinkFieldChange {
    fn from(FieldChange { field, old, new }: FieldChange) -> Self {
        Self { field, old, new }
    }
}

/// Show the history of a link
///
/// Who changed what and when, with old and new values. A link in the bin still has its history.
#[utoipa::path(
    get,
    path = "/api/v1/links/{code}/history",
    tag = "Links",
    params(("code" = String, Path, description = "A code or alias"), OnDomain),
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 200, description = "The history", body = LinkHistoryResponse),
        AccessProblems,
        LinkProblems,
        ServerProblems,
    )
)]
pub(crate) async fn link_history(
    State(api): State<Arc<Api>>,
    authenticated: Authenticated,
    Name(code): Name,
) -> Result<Json<LinkHistoryResponse>, Problem> {
    let reader = authenticated.permit()?;
    let history = api.links.history(&code, &reader).await.map_err(|error| refused(error, reader.caller))?;
    Ok(Json(LinkHistoryResponse {
        entries: history.entries.into_iter().map(show).collect(),
        truncated: history.is_cut,
    }))
}

fn show(Entry { version, at, by, action, changes }: Entry) -> LinkHistoryEntry {
    LinkHistoryEntry {
        version,
        at: at.map(|at| at.to_string()),
        by: by.map(|Actor { name, key_id, person_id }| LinkEditor { name, key_id, person_id }),
        action: json!(action),
        changes: changes.into_iter().map(LinkFieldChange::from).collect(),
    }
}
