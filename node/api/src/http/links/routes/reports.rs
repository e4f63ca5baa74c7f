//! Visitors report abusive links, and admins list and dismiss the reports.

use std::sync::Arc;

use axum::extract::{FromRequest as _, Request, State};
use axum::http::StatusCode;
use axum::{Extension, Json};
use serde::{Deserialize, Serialize};
use stint_model::links::short_domain::NameSet;
use utoipa::{IntoParams, ToSchema};

use crate::http::error::documented::{AccessProblems, BodyProblems, LinkProblems, ServerProblems, VisitorProblems};
use crate::http::error::{Problem, ProblemBody};
use crate::http::extract::{Authenticated, JsonBody, Name, OnDomain, Query, page_size, parse_optional};
use crate::http::limits::Sender;
use crate::http::links::visitor_limits::{admit, count_report};
use crate::http::links::wire::links::LinkResponse;
use crate::http::links::wire::report_reason::ReportReason;
use crate::http::state::Api;

/// A report of a link.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ReportRequest {
    pub reason: ReportReason,
    /// What the operator should know, at most 300 characters.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]+$", max_length = 300, example = "It asks for my bank password.")]
    pub comment: Option<String>,
}

/// All reports of one link for one reason.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ReportResponse {
    link: LinkResponse,
    #[schema(value_type = ReportReason)]
    reason: String,
    /// The first five different comments, one on each line.
    comment: Option<String>,
    /// How often the link was reported for this reason.
    count: i64,
    /// The time of the latest report, RFC 3339.
    #[schema(format = DateTime)]
    reported_at: String,
}

/// The latest reports.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ListReportsResponse {
    /// The reports, newest first.
    reports: Vec<ReportResponse>,
}

/// Which reports to list.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ListReportsParams {
    /// The maximum number of reports, 1 to 1,000. The default is 100.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<usize>,
}

/// Report a link
///
/// Tells the operator about abuse. This needs no API key, and stores nothing about the sender.
#[utoipa::path(
    post,
    path = "/api/v1/links/{code}/reports",
    tag = "Abuse",
    params(("code" = String, Path, description = "A code or alias"), OnDomain),
    request_body = ReportRequest,
    responses(
        (status = 204, description = "The report is stored"),
        (status = 422, description = "`invalid-field`", body = ProblemBody, content_type = "application/problem+json"),
        LinkProblems,
        VisitorProblems,
        BodyProblems,
        ServerProblems,
    )
)]
pub(crate) async fn report_link(
    State(api): State<Arc<Api>>,
    sender: Option<Extension<Sender>>,
    Name(code): Name,
    request: Request,
) -> Result<StatusCode, Problem> {
    admit(&api, sender).await?;
    let JsonBody(ReportRequest { reason, comment }) = JsonBody::from_request(request, &api).await?;
    let comment = parse_optional("comment", comment)?;
    count_report(&api, sender).await?;
    api.reports.add(NameSet::FIRST, &code, reason.as_str(), comment).await?;
    api.link_metrics.reports.increment(1);
    Ok(StatusCode::NO_CONTENT)
}

/// List reports
///
/// Reports stay in this list until you dismiss them. It ends early when its links have 2 MiB.
#[utoipa::path(
    get,
    path = "/api/v1/reports",
    tag = "Abuse",
    params(ListReportsParams),
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 200, description = "The latest reports", body = ListReportsResponse),
        (status = 400, description = "`invalid-query`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        ServerProblems,
    )
)]
pub(crate) async fn list_reports(
    State(api): State<Arc<Api>>,
    authenticated: Authenticated,
    Query(params): Query<ListReportsParams>,
) -> Result<Json<ListReportsResponse>, Problem> {
    let reports = api.reports.list(&authenticated.permit()?, page_size(params.limit)?).await?;
    let reports = reports.into_iter().map(|(report, link)| ReportResponse {
        link: LinkResponse::new(&api, &link),
        reason: report.reason,
        comment: report.comments.iter().map(ToString::to_string).reduce(|all, next| format!("{all}\n{next}")),
        count: report.count,
        reported_at: report.reported_at.to_string(),
    });
    Ok(Json(ListReportsResponse { reports: reports.collect() }))
}

/// Dismiss the reports of a link
#[utoipa::path(
    delete,
    path = "/api/v1/links/{code}/reports",
    tag = "Abuse",
    params(("code" = String, Path, description = "A code or alias"), OnDomain),
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 204, description = "The link has no reports now"),
        (status = 404, description = "`link-not-found`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        ServerProblems,
    )
)]
pub(crate) async fn dismiss_reports(
    State(api): State<Arc<Api>>,
    authenticated: Authenticated,
    Name(code): Name,
) -> Result<StatusCode, Problem> {
    let admin = authenticated.permit()?;
    api.reports.dismiss(&admin, &code).await?;
    Ok(StatusCode::NO_CONTENT)
}
