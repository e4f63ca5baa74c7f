//! `/ui/teams`: operators see all teams and create new ones. Everybody switches between their teams here.

mod team;

use std::sync::Arc;

use askama::Template;
use axum::Router;
use axum::extract::{DefaultBodyLimit, Request, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use serde::Deserialize;
use stint_api::format::sentence;
use stint_api::http::error::Problem;
use stint_api::http::extract::Query;
use stint_api::http::html::fields::{LARGEST_FORM, is_multipart, read_fields};
use stint_api::http::html::form::{CheckedForm, refuse_other_sites};
use stint_api::http::html::layout::{Layout, Section, page};
use stint_api::http::html::note::{Note, SealedNote};
use stint_api::http::html::session::Session;
use stint_api::http::html::token::Token;
use stint_api::http::state::Api;
use stint_model::access::OwnerId;
use stint_model::access::person::Team;
use stint_model::values::label::Title;
use stint_service::access::people::PeopleError;

use super::login::continue_session;
use crate::links::import::Submitted;

const PATH: &str = "/ui/teams";
/// How many teams the page shows. A search finds the others.
const SHOWN: usize = 100;

pub(crate) fn routes() -> Router<Arc<Api>> {
    Router::new()
        .route("/ui/teams", get(show).post(create))
        .route("/ui/teams/switch", post(switch))
        .route("/ui/teams/return", post(switch_back).layer(DefaultBodyLimit::disable()))
        .route("/ui/teams/{id}", get(team::show).post(team::act))
}

#[derive(Template)]
#[template(path = "teams.html")]
struct TeamsPage {
    layout: Layout,
    note: Option<Note>,
    teams: Vec<Team>,
    current: i64,
    /// The text in the search box. `None` hides the box, if all teams fit on the page.
    search: Option<String>,
    /// The name of a new team that was refused, to fill the form again.
    name: String,
    error: Option<String>,
}

#[derive(Deserialize)]
struct Search {
    #[serde(default)]
    q: String,
}

#[derive(Deserialize)]
struct NameForm {
    name: String,
}

#[derive(Deserialize)]
struct SwitchForm {
    team: i64,
    /// The page to open after switching teams.
    next: Option<String>,
}

#[derive(Deserialize)]
struct Destination {
    /// The path to which the form was first sent.
    #[serde(default)]
    next: String,
}

async fn show(
    State(api): State<Arc<Api>>,
    session: Session,
    sealed: SealedNote,
    Query(search): Query<Search>,
) -> Result<Response, Problem> {
    let shown = TeamsPage::load(&api, &session, search.q).await?;
    let shown = page(StatusCode::OK, &TeamsPage { note: sealed.open(&api, &session), ..shown });
    Ok(sealed.clear(&api, PATH, shown))
}

/// Creates a team, switches the session to it, and redirects to `/ui/people` for inviting its members.
async fn create(
    State(api): State<Arc<Api>>,
    CheckedForm { session, form }: CheckedForm<NameForm>,
) -> Result<Response, Problem> {
    let by = session.permit()?;
    let created = match form.name.trim().parse::<Title>() {
        Ok(name) => api.people.create_team(&by, &name).await,
        Err(_) => Err(PeopleError::UnfitName),
    };
    match created {
        Ok(team) => Ok(continue_session(&api, &session, &session.credential.in_team(team), "/ui/people")),
        Err(error @ (PeopleError::UnfitName | PeopleError::TeamNameTaken)) => {
            let (shown, error) = (TeamsPage::load(&api, &session, String::new()).await?, sentence(&error.to_string()));
            Ok(page(StatusCode::UNPROCESSABLE_ENTITY, &TeamsPage { name: form.name, error: Some(error), ..shown }))
        }
        Err(error) => Err(error.into()),
    }
}

async fn switch(
    State(api): State<Arc<Api>>,
    CheckedForm { session, form }: CheckedForm<SwitchForm>,
) -> Result<Response, Problem> {
    let credential = api.people.switch(&session.credential, OwnerId(form.team)).await?;
    Ok(continue_session(&api, &session, &credential, form.next.as_deref().unwrap_or("/ui/links")))
}

/// Switches to the team in which a form was opened, and lets the browser send that form again.
async fn switch_back(
    State(api): State<Arc<Api>>,
    session: Session,
    Query(Destination { next }): Query<Destination>,
    request: Request,
) -> Result<Response, Problem> {
    let (parts, body) = request.into_parts();
    refuse_other_sites(&api, &parts.headers)?;
    let token = if is_multipart(&parts.headers) {
        Submitted::read(&api, parts, body).await?.token()?
    } else {
        Token::read(&read_fields(&api, &parts.headers, body, LARGEST_FORM).await?)?
    };
    token.check_session(&session)?;
    let credential = api.people.switch(&session.credential, token.team.ok_or(PeopleError::NotInTeam)?.id).await?;
    Ok((StatusCode::TEMPORARY_REDIRECT, continue_session(&api, &session, &credential, &next)).into_response())
}

impl TeamsPage {
    async fn load(api: &Api, session: &Session, search: String) -> Result<Self, Problem> {
        let (all, wanted) = (api.people.teams(&session.permit()?).await?, search.trim().to_lowercase());
        let search = (all.len() > SHOWN || !wanted.is_empty()).then_some(search);
        let matches = all.into_iter().filter(|team| team.name.as_str().to_lowercase().contains(&wanted));
        Ok(Self {
            layout: Layout::new(api, Some(session), Section::People),
            note: None,
            teams: matches.take(SHOWN).collect(),
            current: session.identity.caller.owner.0,
            search,
            name: String::new(),
            error: None,
        })
    }
}
