//! `/ui/links/{code}`: the statistics of one link. Its settings are the second view of the page.

mod settings;

use std::sync::Arc;

use askama::Template;
use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::middleware::from_fn;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use serde::de::IgnoredAny;
use stint_api::format;
use stint_api::http::error::{Problem, ProblemKind};
use stint_api::http::extract::{Name, Query};
use stint_api::http::html::form::CheckedForm;
use stint_api::http::html::layout::{Layout, Section, page};
use stint_api::http::html::session::Session;
use stint_api::http::links::find_link::{find, find_for_page};
use stint_api::http::site::zone::Zone;
use stint_api::http::state::Api;
use stint_api::problem::links::refused;
use stint_model::links::alias::Alias;
use stint_model::links::link::disabled::Disabled;
use stint_model::links::link::{Link, LinkContent};
use stint_model::links::redirect::Rule;
use stint_model::values::local_time;
use stint_model::values::timestamp::UnixMs;
use stint_service::links::stats::Selection;
use stint_service::links::stats::shared::Shown;

use super::bin;
use super::list::marks::visits_of;
use super::parts::diversion::Diversion;
use super::parts::file_name::name_table;
use super::parts::inactive::inactive_reason;
use super::parts::scripted::name_next_page;
use super::qr::{Look, ShortLink, file_name};
use super::statistics::sharing::Sharing;
use super::statistics::{Audience, Statistics, StatisticsQuery};

/// The routes of a link's statistics and settings. Each POST path also answers GET, because signing in after an expired
/// session redirects back to that path.
pub(crate) fn routes() -> Router<Arc<Api>> {
    Router::new()
        .route("/ui/links/{code}", get(show))
        .route("/ui/links/{code}/reset", get(show).post(reset))
        .route("/ui/links/{code}/settings", get(settings::show).layer(from_fn(name_next_page)))
        .route("/ui/links/{code}/save", get(settings::show).post(settings::save).layer(from_fn(name_next_page)))
        .route("/ui/links/{code}/owner", get(settings::show).post(settings::hand_over))
        .route("/ui/links/{code}/color", get(settings::show).post(settings::choose_color))
}

#[derive(Template)]
#[template(path = "link.html")]
struct LinkPage {
    layout: Layout,
    head: Head,
    statistics: Statistics,
    sharing: Option<Sharing>,
}

/// The header above a link's statistics and settings, rendered by `link_head.html`.
struct Head {
    link: ShortLink,
    is_for_settings: bool,
    title: Option<String>,
    notes: Option<String>,
    url: String,
    diversion: Option<Diversion>,
    /// The conditions and target of each rule.
    rules: Vec<(String, String)>,
    has_password: bool,
    /// The start, the end and the visit limit, such as `Works until 1 March 2030 · 3 of 100 visits used`.
    period: String,
    expired_url: Option<String>,
    other_names: Vec<OtherName>,
    created: String,
    clicks: String,
    /// Why the link doesn't redirect now, such as "Expired".
    inactive_reason: Option<&'static str>,
    disabled: Option<Disabled>,
}

/// An additional name of the link, with its short URL and the file name of its QR code.
struct OtherName {
    name: String,
    url: String,
    file: String,
}

async fn show(
    State(api): State<Arc<Api>>,
    session: Session,
    zone: Zone,
    Name(code): Name,
    Query(query): Query<StatisticsQuery>,
) -> Result<Response, Problem> {
    let Some(link) = find_live(&api, &session, &code).await? else {
        return bin::deleted(&api, &session, &code, false).await;
    };
    // Load the page header first, so that its click total never includes a click that the statistics below lack.
    let shown_zone = zone.unless(&query.tz).unwrap_or_else(|_| zone.clone());
    let head = Head::load(&api, &session, &link, &Look::default(), &shown_zone).await?;
    let selection = Selection::link(&session.permit()?, &link)?;
    let statistics = match Statistics::load_or_save(&api, selection, query, &zone, Audience::Team).await? {
        Ok(statistics) => statistics,
        Err(file) => return Ok(name_table(file, "statistics", &api.code(&link))),
    };
    let sharing = Sharing::load(&api, &session, &Shown::Link(link.into())).await?;
    let layout = Layout::new(&api, Some(&session), Section::Links);
    Ok(page(StatusCode::OK, &LinkPage { layout, head, statistics, sharing }))
}

async fn reset(
    State(api): State<Arc<Api>>,
    Name(code): Name,
    CheckedForm { session, .. }: CheckedForm<IgnoredAny>,
) -> Result<Response, Problem> {
    let writer = session.permit()?;
    let link = find(&api, &code, &session.permit()?).await?;
    api.links.reset_statistics(&code, &writer).await.map_err(|error| refused(error, writer.caller))?;
    Ok(go(&api, &link, "#cleared"))
}

/// Redirects to `/ui/links/{name}` followed by `rest`, such as `/settings#done`.
fn go(api: &Api, link: &Link, rest: &str) -> Response {
    Redirect::to(&format!("{}/ui/links/{}{rest}", api.settings.base_path(), api.path_name(link))).into_response()
}

/// The link, unless it was deleted.
async fn find_live(api: &Api, session: &Session, code: &str) -> Result<Option<Link>, Problem> {
    match find_for_page(api, code, session).await {
        Err(problem) if problem.kind() == ProblemKind::LinkDeleted => Ok(None),
        found => found.map(Some),
    }
}

impl Head {
    async fn load(api: &Api, session: &Session, link: &Link, look: &Look, zone: &Zone) -> Result<Self, Problem> {
        let content = link.content_or_blank();
        let clicks = api.stats.totals(&session.permit()?, std::slice::from_ref(link)).await?;
        let other_name = |name: &Alias| OtherName {
            name: name.to_string(),
            url: api.short_url(link.domain(), name.as_str()),
            file: file_name(name.as_str()),
        };
        Ok(Self {
            link: ShortLink::with(api, link, look).await?,
            is_for_settings: false,
            title: content.title.as_ref().map(ToString::to_string),
            notes: content.notes.as_ref().map(ToString::to_string),
            url: content.url.to_string(),
            diversion: Diversion::of(api, link, zone),
            rules: content.options.rules.iter().map(|rule| (conditions(rule, zone), rule.url.to_string())).collect(),
            has_password: content.options.password_hash.is_some(),
            period: period(content, zone),
            expired_url: content.options.expired_url.as_ref().map(ToString::to_string),
            other_names: link.naming.former_codes.iter().map(other_name).collect(),
            created: zone.at(link.created_at).strftime("%-d %B %Y").to_string(),
            clicks: format::clicks(clicks.get(&link.key).copied().unwrap_or(0)),
            inactive_reason: inactive_reason(api, link, UnixMs::from_clock(api.clock.unix_ms())),
            disabled: content.disabled.clone(),
        })
    }

    fn name(&self) -> &str {
        self.title.as_deref().unwrap_or(&self.link.short)
    }
}

/// Formats a rule's conditions, such as `ios or android, language de`.
fn conditions(rule: &Rule, zone: &Zone) -> String {
    let lists = [("", &rule.devices), ("language ", &rule.languages), ("in ", &rule.countries)];
    let lists = lists
        .into_iter()
        .filter(|(_, values)| !values.is_empty())
        .map(|(word, values)| format!("{word}{}", values.join(" or ")));
    let times = [("from", rule.from), ("until", rule.until)]
        .into_iter()
        .filter_map(|(word, at)| Some(format!("{word} {}", moment(at?, zone))));
    lists.chain(times).collect::<Vec<_>>().join(", ")
}

fn period(content: &LinkContent, zone: &Zone) -> String {
    let times = [("from", content.options.valid_from), ("until", content.expires_at)];
    let times: Vec<_> =
        times.into_iter().filter_map(|(word, at)| Some(format!("{word} {}", moment(at?, zone)))).collect();
    let times = (!times.is_empty()).then(|| format!("Works {}", times.join(" ")));
    let visits = content.limit.map(|limit| format!("{} used", visits_of(limit)));
    times.into_iter().chain(visits).collect::<Vec<_>>().join(" · ")
}

fn moment(at: UnixMs, zone: &Zone) -> String {
    format!("{} {}", zone.at(at).strftime("%-d %B %Y, %H:%M"), local_time::abbreviation(at, &zone.0))
}
