//! `/ui/account`: people see their roles, and change their name and password.

use std::sync::Arc;

use askama::Template;
use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use serde::Deserialize;
use stint_api::format::sentence;
use stint_api::http::error::{Problem, ProblemKind};
use stint_api::http::html::form::CheckedForm;
use stint_api::http::html::layout::{Layout, Section, page};
use stint_api::http::html::session::Session;
use stint_api::http::state::Api;
use stint_model::access::person::{Person, Rank};
use stint_service::access::people::{MIN_PASSWORD_LENGTH, PeopleError};

use super::guesser::Guesser;
use super::login::set_session;
use super::people::{refusal_status, title};

/// The page says "Saved" if its address ends like this.
const SAVED: &str = "/ui/account#done";

pub(crate) fn routes() -> Router<Arc<Api>> {
    Router::new()
        .route("/ui/account", get(show).post(rename))
        .route("/ui/account/password", get(show).post(change_password))
}

#[derive(Template)]
#[template(path = "account.html")]
struct AccountPage {
    layout: Layout,
    person: Arc<Person>,
    /// The name of each of the person's teams, and the person's role there.
    roles: Vec<(String, &'static str)>,
    shortest: usize,
    name: String,
    name_error: Option<String>,
    is_old_wrong: bool,
    new_error: Option<String>,
}

#[derive(Deserialize)]
struct NameForm {
    name: String,
    /// The person's name when the form was opened, to detect a concurrent change.
    seen: Option<String>,
}

#[derive(Deserialize)]
struct PasswordForm {
    old: String,
    new: String,
}

async fn show(State(api): State<Arc<Api>>, session: Session) -> Result<Response, Problem> {
    Ok(page(StatusCode::OK, &AccountPage::new(&api, &session)?))
}

async fn rename(
    State(api): State<Arc<Api>>,
    CheckedForm { session, form }: CheckedForm<NameForm>,
) -> Result<Response, Problem> {
    let shown = AccountPage::new(&api, &session)?;
    match api.people.rename(&session.identity, form.seen.as_deref(), &form.name).await {
        Ok(()) => Ok(Redirect::to(&format!("{}{SAVED}", api.settings.base_path())).into_response()),
        Err(error @ (PeopleError::UnfitName | PeopleError::Stale)) => {
            let name_error = Some(sentence(&error.to_string()));
            Ok(page(refusal_status(&error), &AccountPage { name: form.name, name_error, ..shown }))
        }
        Err(error) => Err(error.into()),
    }
}

async fn change_password(
    State(api): State<Arc<Api>>,
    guesser: Guesser,
    CheckedForm { session, form }: CheckedForm<PasswordForm>,
) -> Result<Response, Problem> {
    let shown = AccountPage::new(&api, &session)?;
    guesser.admit(&api)?;
    let refused = match api.people.change_password(&session.identity, guesser.client, &form.old, &form.new).await {
        Ok(credential) => {
            let sealed = api.sessions.begin(&credential, "", session.end, None);
            return Ok(set_session(&api, &sealed, session.end, SAVED));
        }
        Err(PeopleError::WrongPassword) => {
            guesser.note_password(&api).await?;
            AccountPage { is_old_wrong: true, ..shown }
        }
        Err(error @ PeopleError::UnfitPassword) => {
            AccountPage { new_error: Some(sentence(&error.to_string())), ..shown }
        }
        Err(error) => return Err(error.into()),
    };
    Ok(page(StatusCode::UNPROCESSABLE_ENTITY, &refused))
}

impl AccountPage {
    fn new(api: &Api, session: &Session) -> Result<Self, Problem> {
        let no_person =
            || Problem::new(ProblemKind::Forbidden, "you have signed in with an API key, which has no account");
        let person = session.person.clone().ok_or_else(no_person)?;
        Ok(Self {
            layout: Layout::new(api, Some(session), Section::Home),
            roles: person.roles().map(|(team, role)| (team.name.to_string(), title(Rank::Member(role)))).collect(),
            shortest: MIN_PASSWORD_LENGTH,
            name: person.name.to_string(),
            person,
            name_error: None,
            is_old_wrong: false,
            new_error: None,
        })
    }
}
