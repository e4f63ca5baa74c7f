//! `/ui/bin`: deleted links that can still be restored, and the page of one such link.

use std::collections::HashMap;
use std::sync::Arc;

use askama::Template;
use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use serde::Deserialize;
use stint_api::format::without_scheme;
use stint_api::http::error::{Problem, ProblemKind};
use stint_api::http::extract::Query;
use stint_api::http::html::form::CheckedForm;
use stint_api::http::html::layout::{Layout, Section, page};
use stint_api::http::html::session::Session;
use stint_api::http::links::wire::parameters::position;
use stint_api::http::state::Api;
use stint_api::problem::links::refused;
use stint_model::access::permit::Whose;
use stint_model::access::{OwnerId, Scope};
use stint_model::links::bin::Binned;
use stint_model::links::link::Link;
use stint_model::links::ports::link_store::Expected;
use stint_service::links::manage::{LinkError, may_restore};

use super::parts::changes::{Event, events_after};
use crate::own_links;

/// How many links a page shows.
const PAGE: usize = 50;
/// How many characters of a target are shown.
const URL_CHARACTERS: usize = 200;

pub(crate) fn routes() -> Router<Arc<Api>> {
    Router::new().route("/ui/bin", get(show).post(act))
}

/// The query parameters of `/ui/bin`.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Filter {
    /// `all` shows the links of all owners to an admin.
    owner: String,
    cursor: Option<String>,
}

#[derive(Template)]
#[template(path = "bin.html")]
struct BinPage {
    layout: Layout,
    is_for_all: bool,
    is_first: bool,
    rows: Vec<Row>,
    /// The cursor of the next page, if there is one.
    next: Option<String>,
}

/// The page of a link in the bin. It also asks before the link is deleted for good.
#[derive(Template)]
#[template(path = "bin_link.html")]
struct BinnedPage {
    layout: Layout,
    row: Row,
    is_for_all: bool,
    is_asking: bool,
    /// Whether the user has just submitted changes, which weren't saved because the link is deleted.
    is_unsaved: bool,
    events: Vec<Event>,
}

/// A link in the bin.
struct Row {
    /// The link's name in `/ui/links/{name}`.
    code: String,
    version: i64,
    /// The short URL without its scheme.
    short: String,
    title: Option<String>,
    target: String,
    /// The name of the link's team. Only set in the list of all owners' links.
    team: Option<String>,
    deleted: String,
    deleted_by: Option<String>,
    kept_until: String,
    can_write: bool,
    can_restore: bool,
}

#[derive(Deserialize)]
struct ActionForm {
    #[serde(rename = "do")]
    action: Action,
    code: String,
    /// The version that the page showed. A link that somebody has restored since must not be erased.
    version: i64,
    /// `all` if the form is in the list of all owners.
    #[serde(default)]
    owner: String,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Action {
    Restore,
    Ask,
    Erase,
}

async fn show(
    State(api): State<Arc<Api>>,
    session: Session,
    Query(filter): Query<Filter>,
) -> Result<Response, Problem> {
    let is_for_all = filter.owner == "all";
    let (whose, after) = (
        if is_for_all { Whose::All } else { own_links(&api, session.identity.caller) },
        position(&api, filter.cursor.as_deref())?,
    );
    let found = api.links.list_bin(&session.permit()?, whose, after, PAGE).await?;
    let teams = if is_for_all { team_names(&api, &session).await? } else { HashMap::new() };
    let row = |(link, binned): &(Link, Binned)| Row {
        team: teams.get(&link.owner).cloned(),
        ..Row::new(&api, &session, link, binned)
    };
    let bin = BinPage {
        layout: Layout::new(&api, Some(&session), Section::Links),
        is_for_all,
        is_first: after.is_none(),
        rows: found.links.iter().map(row).collect(),
        next: found.next.map(|position| api.cursors.seal(position)),
    };
    Ok(page(StatusCode::OK, &bin))
}

async fn act(
    State(api): State<Arc<Api>>,
    CheckedForm { session, form }: CheckedForm<ActionForm>,
) -> Result<Response, Problem> {
    let (writer, base, is_for_all) = (session.permit()?, api.settings.base_path(), form.owner == "all");
    let changed = "somebody has restored or changed this link since you opened the page, so it wasn’t deleted";
    let next = match form.action {
        Action::Restore => {
            let link = match api.links.restore(&form.code, &writer).await {
                // Already restored, by somebody else or because the form was sent twice.
                Err(LinkError::NotInBin) => api.links.get(&form.code, &session.permit()?).await,
                restored => restored,
            };
            let link = link.map_err(|error| refused(error, writer.caller))?;
            format!("{base}/ui/links/{}#restored", api.path_name(&link))
        }
        Action::Ask => {
            let shown = BinnedPage::load(&api, &session, &form.code).await?;
            let shown = shown.ok_or_else(|| {
                Problem::new(ProblemKind::NotInBin, "somebody has restored it or deleted it for good")
            })?;
            return Ok(page(StatusCode::OK, &BinnedPage { is_asking: true, is_for_all, ..shown }));
        }
        Action::Erase => match api.links.delete(&form.code, Expected::version(form.version), &writer).await {
            Ok(()) => format!("{base}/ui/bin{}#done", if is_for_all { "?owner=all" } else { "" }),
            Err(LinkError::Stale(_)) => return Err(Problem::new(ProblemKind::LinkChanged, changed)),
            Err(error) => return Err(refused(error, writer.caller)),
        },
    };
    Ok(Redirect::to(&next).into_response())
}

/// Renders the page of a link in the bin. Fails with `link-deleted` if the link is deleted for good.
pub(super) async fn deleted(api: &Api, session: &Session, code: &str, is_unsaved: bool) -> Result<Response, Problem> {
    let shown = BinnedPage::load(api, session, code).await?.ok_or(LinkError::Deleted)?;
    Ok(page(if is_unsaved { StatusCode::GONE } else { StatusCode::OK }, &BinnedPage { is_unsaved, ..shown }))
}

/// The names of all owners, for an admin.
pub(super) async fn team_names(api: &Api, session: &Session) -> Result<HashMap<OwnerId, String>, Problem> {
    let teams = api.people.teams(&session.permit()?).await?.into_iter().map(|team| (team.id, team.name.to_string()));
    Ok(teams.chain([(OwnerId::ANONYMOUS, "anonymous".to_owned())]).collect())
}

/// The sorted names of the teams to which a link can be handed: all `owners` except `anonymous`.
pub(super) fn receiving_teams(mut owners: HashMap<OwnerId, String>) -> Vec<String> {
    owners.remove(&OwnerId::ANONYMOUS);
    let mut teams: Vec<String> = owners.into_values().collect();
    teams.sort_by_key(|name| name.to_lowercase());
    teams
}

impl BinnedPage {
    /// `None` if the link isn't in the bin.
    async fn load(api: &Api, session: &Session, code: &str) -> Result<Option<Self>, Problem> {
        let reader = session.permit()?;
        let found = api.links.find_in_bin(code, &reader).await.map_err(|error| refused(error, reader.caller))?;
        let Some((link, binned)) = found else { return Ok(None) };
        Ok(Some(Self {
            layout: Layout::new(api, Some(session), Section::Links),
            row: Row::new(api, session, &link, &binned),
            is_for_all: link.owner != reader.caller.owner,
            is_asking: false,
            is_unsaved: false,
            events: events_after(0, &api.links.history(code, &reader).await?, &session.zone),
        }))
    }
}

impl Row {
    fn new(api: &Api, session: &Session, link: &Link, binned: &Binned) -> Self {
        let caller = session.identity.caller;
        Self {
            code: api.path_name(link),
            version: link.version,
            short: without_scheme(&api.short_url(link.domain(), &api.code(link))).to_owned(),
            title: binned.content.title.as_ref().map(ToString::to_string),
            target: without_scheme(binned.content.url.as_str()).chars().take(URL_CHARACTERS).collect(),
            team: None,
            deleted: session.zone.day(binned.deleted_at),
            deleted_by: binned.deleted_by.clone(),
            kept_until: session.zone.day(binned.kept_until()),
            can_write: caller.scopes.allow(Scope::LinksWrite),
            can_restore: may_restore(link, caller),
        }
    }
}
