//! `/ui/abuse`: admins review reports, block domains, and read the latest entries of the audit log.

use std::sync::Arc;

use askama::Template;
use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use serde::Deserialize;
use stint_api::format::{day, sentence, time, without_scheme};
use stint_api::http::error::Problem;
use stint_api::http::html::form::CheckedForm;
use stint_api::http::html::layout::{Layout, Section, page};
use stint_api::http::html::session::Session;
use stint_api::http::state::Api;
use stint_model::access::ports::audit_store::AuditEntry;
use stint_model::links::hosts::HostPattern;
use stint_model::links::link::{Link, LinkContent};
use stint_model::links::ports::abuse_store::{DomainEntry, Report};
use stint_model::values::timestamp::UnixMs;

use super::parts::inactive::inactive_reason;

/// How many reports and entries of the audit log the page shows.
const SHOWN: usize = 50;
/// How many characters of a reported link's target the page shows.
const URL_CHARACTERS: usize = 300;

pub(crate) fn routes() -> Router<Arc<Api>> {
    Router::new().route("/ui/abuse", get(show).post(act))
}

#[derive(Template)]
#[template(path = "abuse.html")]
struct AbusePage {
    layout: Layout,
    reports: Vec<ReportRow>,
    domains: Vec<DomainEntry>,
    /// The entries of the audit log, each with its formatted time.
    entries: Vec<(String, AuditEntry)>,
    /// A pattern that was refused, and why.
    refused: Option<(String, String)>,
}

struct ReportRow {
    report: Report,
    day: String,
    /// The link's name in `/ui/links/{name}`.
    page: String,
    /// The short URL without its scheme.
    short: String,
    targets: Vec<String>,
    inactive_reason: Option<&'static str>,
}

#[derive(Deserialize)]
struct ActionForm {
    #[serde(rename = "do")]
    action: Action,
    /// The code of a link, or the pattern of a domain.
    subject: String,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Action {
    Dismiss,
    Block,
    Allow,
    Remove,
}

async fn show(State(api): State<Arc<Api>>, session: Session) -> Result<Response, Problem> {
    Ok(page(StatusCode::OK, &AbusePage::load(&api, &session).await?))
}

async fn act(
    State(api): State<Arc<Api>>,
    CheckedForm { session, form }: CheckedForm<ActionForm>,
) -> Result<Response, Problem> {
    let admin = &session.permit()?;
    match (form.action, form.subject.trim().parse::<HostPattern>()) {
        (Action::Dismiss, _) => api.reports.dismiss(admin, &form.subject).await?,
        (Action::Remove, Ok(pattern)) => api.domains.remove(admin, &pattern).await.map(drop)?,
        (action, Ok(pattern)) => {
            api.domains.put(admin, &DomainEntry { pattern, is_allowed: action == Action::Allow }).await?;
        }
        (_, Err(error)) => {
            let refused = Some((form.subject, sentence(&error.to_string())));
            let shown = AbusePage { refused, ..AbusePage::load(&api, &session).await? };
            return Ok(page(StatusCode::UNPROCESSABLE_ENTITY, &shown));
        }
    }
    Ok(Redirect::to(&format!("{}/ui/abuse", api.settings.base_path())).into_response())
}

impl AbusePage {
    async fn load(api: &Api, session: &Session) -> Result<Self, Problem> {
        let admin = &session.permit()?;
        let (reports, entries) = (api.reports.list(admin, SHOWN).await?, api.audit.list(admin, i64::MAX, SHOWN).await?);
        Ok(Self {
            layout: Layout::new(api, Some(session), Section::Abuse),
            reports: reports.into_iter().map(|(report, link)| ReportRow::new(api, report, &link)).collect(),
            domains: api.domains.list(admin).await?,
            entries: entries.into_iter().map(|entry| (time(entry.event.at), entry)).collect(),
            refused: None,
        })
    }
}

impl ReportRow {
    fn new(api: &Api, report: Report, link: &Link) -> Self {
        let targets = link.content.iter().flat_map(LinkContent::targets);
        Self {
            day: day(report.reported_at),
            report,
            page: api.path_name(link),
            short: without_scheme(&api.short_url(link.domain(), &api.code(link))).to_owned(),
            targets: targets.map(|url| url.as_str().chars().take(URL_CHARACTERS).collect()).collect(),
            inactive_reason: inactive_reason(api, link, UnixMs::from_clock(api.clock.unix_ms())),
        }
    }
}
