//! `/api/v1/links/{code}/stats`: how often visitors followed a link, when, and from where.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use serde::Serialize;
use stint_model::links::link::Link;
use stint_model::links::ports::click_store::ClickTotals;
use stint_model::links::statistics::calendar::Interval;
use stint_model::links::statistics::period::Day;
use stint_service::links::stats::Selection;
use utoipa::ToSchema;

use super::refused;
use crate::http::error::documented::{AccessProblems, LinkProblems, ServerProblems};
use crate::http::error::{Problem, ProblemBody};
use crate::http::extract::{Authenticated, Name, OnDomain, Query};
use crate::http::links::find_link::find;
use crate::http::links::routes::stats::wire::{LiveCount, StatsFormat, StatsParams, StatsResponse, UnfilteredParams};
use crate::http::links::routes::stats::{answer, live};
use crate::http::state::Api;

/// How often a link was followed.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct LinkStatsResponse {
    /// The link's alias, or its code if it has none.
    #[schema(example = "4nBv2Kq")]
    code: String,
    /// How often it was followed in total.
    clicks: u64,
    /// By day, latest first. Days without a click are left out.
    days: Vec<DayClicks>,
    /// The exact number of visits since the link has had a limit. Only for links with `max_visits`.
    #[serde(skip_serializing_if = "Option::is_none")]
    visits: Option<i64>,
    /// How often it can be followed. Only for links with a limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    max_visits: Option<i64>,
    /// More about the clicks in these days. Only if the request has `interval` or `group`.
    #[serde(skip_serializing_if = "Option::is_none")]
    period: Option<StatsResponse>,
}

/// How often a link was followed on one day.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct DayClicks {
    /// The day, in the time zone `tz`.
    #[schema(example = "2026-11-25", format = Date)]
    day: String,
    /// How often the link was followed on this day.
    clicks: u64,
}

/// Show how often a link was followed
///
/// HEAD requests, prefetches, and programs that identify themselves (bots, chat previews) don't count as clicks. A
/// click appears within two seconds, or within 30 under load. With `interval` or `group`, the
/// response says more about the clicks.
#[utoipa::path(
    get,
    path = "/api/v1/links/{code}/stats",
    tag = "Links",
    params(("code" = String, Path, description = "A code or alias"), OnDomain, UnfilteredParams),
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 200, description = "The clicks. With `format=csv`, a table with the columns `group`, `value`, \
         `people`, `bots` and `visitors`", content((LinkStatsResponse = "application/json"), (String = "text/csv"))),
        (status = 400, description = "`invalid-query`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        LinkProblems,
        ServerProblems,
    )
)]
pub(crate) async fn link_stats(
    State(api): State<Arc<Api>>,
    authenticated: Authenticated,
    Name(code): Name,
    Query(params): Query<StatsParams>,
) -> Result<Response, Problem> {
    let reader = authenticated.permit()?;
    params.refuse_filters()?;
    let view = params.view(&api)?;
    let link = find(&api, &code, &reader).await?;
    let selection = Selection::link(&reader, &link)?;
    if view.format == StatsFormat::Csv {
        return answer(&api, &view, &selection).await;
    }
    let totals = api.stats.by_day(&reader, &link, &params.calendar(&api, Interval::Day)?).await?;
    let period = if params.wants_period() { Some(view.read(&api, &selection).await?) } else { None };
    Ok(Json(LinkStatsResponse::new(&api, &link, &totals, period)).into_response())
}

/// Reset a link's statistics
///
/// Deletes the link's clicks for good, for example after tests. They are also taken out of the statistics of its owner
/// and its domain. A link with `max_visits` keeps its visits.
#[utoipa::path(
    delete,
    path = "/api/v1/links/{code}/stats",
    tag = "Links",
    params(("code" = String, Path, description = "A code or alias"), OnDomain),
    security(("bearer" = []), ("api_key" = [])),
    responses((status = 204, description = "The link has no clicks"), AccessProblems, LinkProblems, ServerProblems)
)]
pub(crate) async fn reset_link_stats(
    State(api): State<Arc<Api>>,
    authenticated: Authenticated,
    Name(code): Name,
) -> Result<StatusCode, Problem> {
    let sender = authenticated.permit()?;
    api.links.reset_statistics(&code, &sender).await.map_err(|error| refused(error, sender.caller))?;
    Ok(StatusCode::NO_CONTENT)
}

/// Watch the clicks on a link
///
/// A stream of server-sent events: the total number of clicks, and again each time that it has changed. It ends after
/// ten minutes, or when the API key is revoked. Browsers then connect again. An owner can have 32 streams on a node.
#[utoipa::path(
    get,
    path = "/api/v1/links/{code}/stats/live",
    tag = "Links",
    params(("code" = String, Path, description = "A code or alias"), OnDomain),
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 200, description = "Each event has this object as `data`", body = LiveCount,
         content_type = "text/event-stream"),
        AccessProblems,
        LinkProblems,
        ServerProblems,
    )
)]
pub(crate) async fn watch_link(
    State(api): State<Arc<Api>>,
    authenticated: Authenticated,
    Name(code): Name,
    request: Parts,
) -> Result<Response, Problem> {
    let reader = authenticated.permit()?;
    let link = find(&api, &code, &reader).await?;
    live(api, request, Selection::link(&reader, &link)?)
}

impl LinkStatsResponse {
    fn new(api: &Api, link: &Link, totals: &ClickTotals, period: Option<StatsResponse>) -> Self {
        let limit = link.content.as_ref().and_then(|content| content.limit);
        Self {
            code: api.code(link),
            clicks: totals.total,
            days: totals.days.iter().map(DayClicks::new).collect(),
            visits: limit.map(|limit| limit.visits),
            max_visits: limit.map(|limit| limit.max),
            period,
        }
    }
}

impl DayClicks {
    fn new((day, clicks): &(Day, u64)) -> Self {
        Self { day: day.to_string(), clicks: *clicks }
    }
}
