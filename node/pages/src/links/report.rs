//! `/ui/report`: the form with which visitors report an abusive link. Each short domain has it, with its own brand.

use std::sync::Arc;

use askama::Template;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::response::Response;
use axum::routing::get;
use axum::{Extension, Router};
use serde::Deserialize;
use stint_api::http::error::{Problem, ProblemKind};
use stint_api::http::extract::{Query, hosts, parse_optional};
use stint_api::http::html::fields::{SMALL_FORM, parse_fields, read_fields};
use stint_api::http::html::form::refuse_other_sites;
use stint_api::http::html::layout::Layout;
use stint_api::http::html::visitor::Visitor;
use stint_api::http::limits::Sender;
use stint_api::http::links::visitor_limits::{admit, count_report};
use stint_api::http::links::wire::report_reason::ReportReason;
use stint_api::http::site::texts::Sentence;
use stint_api::http::state::Api;

pub(crate) fn routes() -> Router<Arc<Api>> {
    Router::new().route("/ui/report", get(show).post(send))
}

#[derive(Template)]
#[template(path = "report.html")]
struct ReportPage {
    layout: Layout,
    form: ReportForm,
    /// Why the report was refused.
    problem: Option<Problem>,
    is_sent: bool,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct ReportForm {
    /// A short URL, or only its code.
    link: String,
    reason: ReportReason,
    comment: String,
}

async fn show(State(api): State<Arc<Api>>, Query(form): Query<ReportForm>, request: Request) -> Response {
    let visitor = Visitor::new(&api, hosts::domain_of(&api, &request), request.headers());
    visitor.page(StatusCode::OK, &ReportPage { layout: visitor.layout(), form, problem: None, is_sent: false })
}

async fn send(
    State(api): State<Arc<Api>>,
    sender: Option<Extension<Sender>>,
    request: Request,
) -> Result<Response, Problem> {
    let visitor = Visitor::new(&api, hosts::domain_of(&api, &request), request.headers());
    let own_names = api.short_domains.names_of_request(hosts::of(&api, &request));
    let (parts, body) = request.into_parts();
    refuse_other_sites(&api, &parts.headers)?;
    admit(&api, sender).await?;
    let form: ReportForm = parse_fields(&read_fields(&api, &parts.headers, body, SMALL_FORM).await?)?;
    let in_url = form.link.parse().ok().and_then(|url| api.targets.own_host.name_in(&url));
    let (names, path) = in_url.unwrap_or_else(|| (own_names, form.link.trim().to_owned()));
    let path = path.trim_end_matches('+');
    let comment = Some(form.comment.trim().to_owned()).filter(|comment| !comment.is_empty());
    let reporting = async {
        let comment = parse_optional("comment", comment)?;
        count_report(&api, sender).await?;
        api.reports.add(names, path, form.reason.as_str(), comment).await?;
        api.link_metrics.reports.increment(1);
        Ok::<_, Problem>(())
    };
    let problem = match reporting.await {
        Err(problem) if problem.kind() == ProblemKind::RateLimited || problem.kind().status().is_server_error() => {
            return Err(problem);
        }
        outcome => outcome.err(),
    };
    let status = problem.as_ref().map_or(StatusCode::OK, |problem| problem.kind().status());
    Ok(visitor.page(status, &ReportPage { layout: visitor.layout(), form, is_sent: problem.is_none(), problem }))
}

impl ReportPage {
    fn may_be_mistyped(&self) -> bool {
        self.problem.as_ref().is_some_and(|problem| problem.kind() == ProblemKind::LinkNotFound)
    }

    /// The error message for this input, if it is invalid.
    fn error_in(&self, field: &str) -> Option<&Sentence> {
        let problem = self.problem.as_ref().filter(|problem| problem.invalid_field().unwrap_or("link") == field)?;
        Some(match problem.kind() {
            ProblemKind::LinkDeleted => &self.layout.texts.deleted_title,
            _ if field == "link" => &self.layout.texts.missing_title,
            _ => &self.layout.texts.report_comment_wrong,
        })
    }
}
