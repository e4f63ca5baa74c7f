//! `/ui/shared`: statistics that anybody with a secret URL can see. `sharing.html` has the form that shares them.

use std::sync::Arc;

use askama::Template;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::http::{HeaderValue, StatusCode};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use axum::{Extension, Router};
use serde::Deserialize;
use stint_api::format::without_scheme;
use stint_api::http::error::{Problem, ProblemKind};
use stint_api::http::extract::Query;
use stint_api::http::html::form::CheckedForm;
use stint_api::http::html::layout::{Layout, Section, page};
use stint_api::http::html::session::Session;
use stint_api::http::limits::Sender;
use stint_api::http::links::find_link::find;
use stint_api::http::links::visitor_limits::admit;
use stint_api::http::site::zone::Zone;
use stint_api::http::state::Api;
use stint_model::values::label::Tags;
use stint_service::links::stats::shared::Shown;
use url::form_urlencoded::byte_serialize;

use super::{Audience, Statistics, StatisticsQuery};

pub(crate) fn routes() -> Router<Arc<Api>> {
    Router::new().route("/ui/shared", post(change)).route("/ui/shared/{secret}", get(show))
}

/// The form that shares the statistics of a link or tag, with their secret URL if they are shared.
pub(crate) struct Sharing {
    /// The name and value of the form field that says what to share, such as `("tag", "summer")`.
    pub(crate) field: (&'static str, String),
    pub(crate) url: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct ShareForm {
    /// `share` or `stop`.
    #[serde(rename = "do")]
    action: String,
    link: String,
    tag: String,
}

#[derive(Template)]
#[template(path = "shared.html")]
struct SharedPage {
    layout: Layout,
    name: String,
    statistics: Statistics,
}

impl Sharing {
    /// `None` if the visitor may not share anything.
    pub(crate) async fn load(api: &Api, session: &Session, what: &Shown) -> Result<Option<Self>, Problem> {
        let Ok(writer) = session.permit() else { return Ok(None) };
        let secret = api.shared_stats.secret(&writer, what).await?;
        let field = match what {
            Shown::Link(link) => ("link", api.path_name(link)),
            Shown::Tag(tag) => ("tag", tag.clone()),
        };
        Ok(Some(Self { field, url: secret.map(|secret| format!("{}/ui/shared/{secret}", api.settings.public_url)) }))
    }
}

/// One page of the list of a team's shared statistics.
#[derive(Default)]
pub(super) struct Shares {
    /// For each shared link or tag: its display name, and the URL of its statistics for the team.
    pub(crate) rows: Vec<(String, String)>,
    /// The URL of the list's next page, if there is one.
    pub(super) older: Option<String>,
}

/// Lists the statistics that the user's team shares. Empty if the user may not write links.
pub(super) async fn of_team(api: &Api, session: &Session, query: &StatisticsQuery) -> Result<Shares, Problem> {
    let Ok(writer) = session.permit() else { return Ok(Shares::default()) };
    let (shown, next) = api.shared_stats.of_team(&writer, query.newer_shares.parse().unwrap_or(0)).await?;
    Ok(Shares {
        rows: shown.iter().map(|what| (name(api, what), own_page(api, what))).collect(),
        older: next.map(|skip| query.with(&[("newer_shares", &skip.to_string())]) + "#shared"),
    })
}

pub(crate) fn name(api: &Api, what: &Shown) -> String {
    match what {
        Shown::Link(link) => without_scheme(&api.short_url(link.domain(), &api.code(link))).to_owned(),
        Shown::Tag(tag) => format!("links with the tag “{tag}”"),
    }
}

/// The URL of the sharing form on the team's own statistics page for this link or tag.
fn own_page(api: &Api, what: &Shown) -> String {
    let page = match what {
        Shown::Link(link) => format!("links/{}", api.path_name(link)),
        Shown::Tag(tag) => format!("statistics?tag={}", byte_serialize(tag.as_bytes()).collect::<String>()),
    };
    format!("{}/ui/{page}#share", api.settings.base_path())
}

async fn change(
    State(api): State<Arc<Api>>,
    CheckedForm { session, form }: CheckedForm<ShareForm>,
) -> Result<Response, Problem> {
    let writer = session.permit()?;
    let what = if form.link.is_empty() {
        Tags::parse(&[&form.tag])
            .map_err(|error| Problem::field(ProblemKind::InvalidField, "tag", error.to_string()))?;
        Shown::Tag(form.tag)
    } else {
        Shown::Link(find(&api, &form.link, &session.permit()?).await?.into())
    };
    api.shared_stats.set(&writer, &what, form.action == "share").await?;
    Ok(Redirect::to(&own_page(&api, &what)).into_response())
}

async fn show(
    State(api): State<Arc<Api>>,
    sender: Option<Extension<Sender>>,
    secret: Result<Path<String>, PathRejection>,
    zone: Zone,
    Query(query): Query<StatisticsQuery>,
) -> Result<Response, Problem> {
    admit(&api, sender).await?;
    let secret = secret.map_or_else(|_| String::new(), |secret| secret.0);
    let Some((what, selection)) = api.shared_stats.open(&secret).await? else {
        let detail = "these statistics aren't shared any more, or the address is incomplete";
        return Err(Problem::new(ProblemKind::NotFound, detail).guessed());
    };
    let mut response = match Statistics::load_or_save(&api, selection, query, &zone, Audience::Public).await? {
        Ok(statistics) => {
            let layout = Layout::new(&api, None, Section::None);
            page(StatusCode::OK, &SharedPage { layout, name: name(&api, &what), statistics })
        }
        Err(file) => file,
    };
    response.headers_mut().insert("x-robots-tag", HeaderValue::from_static("noindex"));
    // Keep the secret URL out of the `Referer` of styles and images, which proxies log.
    response.headers_mut().insert("referrer-policy", HeaderValue::from_static("strict-origin"));
    Ok(response)
}
