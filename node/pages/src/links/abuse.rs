//! `/ui/abuse`: admins review reports, block domains, and read the latest entries of the audit log.

use std::sync::Arc;

use askama::Template;
use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use indexmap::{IndexMap, IndexSet};
use serde::Deserialize;
use stint_api::format::{sentence, without_scheme};
use stint_api::http::error::Problem;
use stint_api::http::extract::Query;
use stint_api::http::html::form::CheckedForm;
use stint_api::http::html::layout::{Layout, Section, page};
use stint_api::http::html::session::Session;
use stint_api::http::site::zone::Zone;
use stint_api::http::state::Api;
use stint_model::access::ports::audit_store::AuditEntry;
use stint_model::links::hosts::HostPattern;
use stint_model::links::link::{Link, LinkContent};
use stint_model::links::ports::abuse_store::{DomainEntry, Report};
use stint_model::links::target_url::TargetUrl;
use stint_model::values::timestamp::UnixMs;
use stint_service::links::reports::Seen;
use url::form_urlencoded::Serializer;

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
    /// The link whose reports were just dismissed. If it is still listed, it has newer ones.
    dismissed: String,
    zone: Zone,
    domains: Vec<DomainRow>,
    /// The entries of the audit log, each with its formatted time.
    entries: Vec<(String, AuditEntry)>,
    /// A pattern that was refused, and why.
    refused: Option<(String, String)>,
}

/// The question before a reported link's domain is blocked.
#[derive(Template)]
#[template(path = "abuse_block.html")]
struct BlockPage {
    layout: Layout,
    domain: DomainRow,
}

/// A link with its reports.
struct ReportRow {
    /// One for each reason.
    reports: Vec<Report>,
    /// The link's name in `/ui/links/{name}`.
    page: String,
    /// The short URL without its scheme.
    short: String,
    targets: Vec<String>,
    /// The hosts of the targets, unless they are in the list of blocked ones.
    hosts: IndexSet<String>,
    inactive_reason: Option<&'static str>,
    can_be_disabled: bool,
}

struct DomainRow {
    entry: DomainEntry,
    /// For a block without effect: the entry that allows its hosts.
    allowed_by: Option<String>,
}

#[derive(Deserialize)]
struct ActionForm {
    #[serde(rename = "do")]
    action: Action,
    /// The code of a link, or the pattern of a domain.
    subject: String,
    /// The reports that the page has shown, each as `REASON COUNT UNIX_MS`.
    #[serde(default)]
    seen: Vec<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct PageQuery {
    dismissed: String,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Action {
    Dismiss,
    Ask,
    Block,
    Allow,
    Remove,
}

async fn show(
    State(api): State<Arc<Api>>,
    session: Session,
    Query(PageQuery { dismissed }): Query<PageQuery>,
) -> Result<Response, Problem> {
    Ok(page(StatusCode::OK, &AbusePage { dismissed, ..AbusePage::load(&api, &session).await? }))
}

async fn act(
    State(api): State<Arc<Api>>,
    CheckedForm { session, form }: CheckedForm<ActionForm>,
) -> Result<Response, Problem> {
    let admin = &session.permit()?;
    match (form.action, form.subject.trim().parse::<HostPattern>()) {
        (Action::Dismiss, _) => {
            let seen = form.seen.iter().take(SHOWN).filter_map(|text| read_seen(text)).collect();
            api.reports.dismiss_seen(admin, &form.subject, seen).await?;
            let query = Serializer::new(String::new()).append_pair("dismissed", &form.subject).finish();
            return Ok(Redirect::to(&format!("{}/ui/abuse?{query}", api.settings.base_path())).into_response());
        }
        (Action::Ask, Ok(pattern)) => {
            let layout = Layout::new(&api, Some(&session), Section::Abuse);
            let block = DomainEntry { pattern, is_allowed: false };
            let domain = DomainRow::new(&api, &block, &api.domains.list(admin).await?);
            return Ok(page(StatusCode::OK, &BlockPage { layout, domain }));
        }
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

fn read_seen(text: &str) -> Option<Seen> {
    let mut words = text.split(' ');
    Some(Seen {
        reason: words.next()?.to_owned(),
        count: words.next()?.parse().ok()?,
        reported_at: UnixMs::new(words.next()?.parse().ok()?).ok()?,
    })
}

impl AbusePage {
    async fn load(api: &Api, session: &Session) -> Result<Self, Problem> {
        let admin = &session.permit()?;
        let mut reports = IndexMap::new();
        for (report, link) in api.reports.list(admin, SHOWN).await? {
            reports.entry(link.key).or_insert_with(|| ReportRow::new(api, &link)).reports.push(report);
        }
        let domains = api.domains.list(admin).await?;
        let entries = api.audit.list(admin, i64::MAX, SHOWN).await?;
        for row in reports.values_mut() {
            row.hosts.retain(|host| domains.iter().all(|entry| entry.is_allowed || entry.pattern.as_str() != host));
        }
        Ok(Self {
            layout: Layout::new(api, Some(session), Section::Abuse),
            reports: reports.into_values().collect(),
            dismissed: String::new(),
            zone: session.zone.clone(),
            domains: domains.iter().map(|entry| DomainRow::new(api, entry, &domains)).collect(),
            entries: entries.into_iter().map(|entry| (session.zone.time(entry.event.at), entry)).collect(),
            refused: None,
        })
    }
}

impl ReportRow {
    fn new(api: &Api, link: &Link) -> Self {
        let targets = link.content.iter().flat_map(LinkContent::targets);
        let hosts = link.content.iter().flat_map(LinkContent::targets).flat_map(TargetUrl::hosts);
        Self {
            reports: Vec::new(),
            page: api.path_name(link),
            short: without_scheme(&api.short_url(link.domain(), &api.code(link))).to_owned(),
            targets: targets.map(|url| url.as_str().chars().take(URL_CHARACTERS).collect()).collect(),
            hosts: hosts.filter(|host| host.parse::<HostPattern>().is_ok()).map(String::from).collect(),
            inactive_reason: inactive_reason(api, link, UnixMs::from_clock(api.clock.unix_ms())),
            can_be_disabled: link.content.as_ref().is_some_and(|content| content.disabled.is_none()),
        }
    }
}

impl DomainRow {
    fn new(api: &Api, entry: &DomainEntry, all: &[DomainEntry]) -> Self {
        let mut allowed_by = None;
        if !entry.is_allowed && api.domains.is_allowed(&entry.pattern) {
            let allowing = all.iter().find(|other| other.is_allowed && other.pattern.covers(&entry.pattern));
            allowed_by = Some(allowing.map_or("a file of allowed domains", |other| other.pattern.as_str()).to_owned());
        }
        Self { entry: entry.clone(), allowed_by }
    }
}
