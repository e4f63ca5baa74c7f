//! `/api/v1/stats`: statistics of an owner's links, of all links, and of codes that don't exist.

pub(crate) mod live;

pub(crate) mod view;
pub(crate) mod wire;

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use stint_service::links::stats::Selection;

pub(crate) use self::live::live;
use self::view::StatsView;
use self::wire::{LiveCount, StatsFormat, StatsParams, StatsResponse, UnfilteredParams};
use crate::http::error::documented::{AccessProblems, ServerProblems};
use crate::http::error::{Problem, ProblemBody};
use crate::http::extract::{Authenticated, Query};
use crate::http::state::Api;

/// Show statistics of many links
///
/// How often links were followed, when, by how many people, and from where: your own links, those with a tag or on a
/// domain, or those of all owners. `group=code,tag` lists the links and tags with the most clicks.
#[utoipa::path(
    get,
    path = "/api/v1/stats",
    tag = "Statistics",
    params(StatsParams),
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 200, description = "The statistics. With `format=csv`, a table with the columns `group`, `value`, \
         `people`, `bots` and `visitors`", content((StatsResponse = "application/json"), (String = "text/csv"))),
        (status = 400, description = "`invalid-query`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        ServerProblems,
    )
)]
pub(crate) async fn show_stats(
    State(api): State<Arc<Api>>,
    authenticated: Authenticated,
    Query(params): Query<StatsParams>,
) -> Result<Response, Problem> {
    let selection = params.selection(&api, &authenticated.permit()?).await?;
    answer(&api, &params.view(&api)?, &selection).await
}

/// Show requests for codes that don't exist
///
/// People reach such codes through misspelled or very old links. The group `code` lists the most frequent ones. Needs
/// an API key with the scope `admin`.
#[utoipa::path(
    get,
    path = "/api/v1/stats/missing",
    tag = "Statistics",
    params(UnfilteredParams),
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 200, description = "The statistics",
         content((StatsResponse = "application/json"), (String = "text/csv"))),
        (status = 400, description = "`invalid-query`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        ServerProblems,
    )
)]
pub(crate) async fn missing_codes(
    State(api): State<Arc<Api>>,
    authenticated: Authenticated,
    Query(params): Query<StatsParams>,
) -> Result<Response, Problem> {
    let selection = Selection::missing_codes(&authenticated.permit()?);
    params.refuse_filters()?;
    params.refuse_domain()?;
    answer(&api, &params.view(&api)?, &selection).await
}

/// Watch the clicks on many links
///
/// A stream of server-sent events: the total number of clicks, and again each time that it has changed. It ends after
/// ten minutes, or when the API key is revoked. Browsers then connect again. An owner can have 32 streams on a node.
#[utoipa::path(
    get,
    path = "/api/v1/stats/live",
    tag = "Statistics",
    params(StatsParams),
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 200, description = "Each event has this object as `data`", body = LiveCount,
         content_type = "text/event-stream"),
        (status = 400, description = "`invalid-query`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        ServerProblems,
    )
)]
pub(crate) async fn watch_stats(
    State(api): State<Arc<Api>>,
    authenticated: Authenticated,
    Query(params): Query<StatsParams>,
    request: Parts,
) -> Result<Response, Problem> {
    let selection = params.watched(&api, &authenticated.permit()?).await?;
    live(api, request, selection)
}

/// Reads statistics, and returns them in the format that the client wants.
pub(crate) async fn answer(api: &Api, view: &StatsView, of: &Selection) -> Result<Response, Problem> {
    Ok(match view.format {
        StatsFormat::Json => Json(view.read(api, of).await?).into_response(),
        StatsFormat::Csv => view.table(api, of).await?.into_response(),
    })
}
