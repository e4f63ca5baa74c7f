//! `/ui/invitation`: the page to which the link of an invitation leads. Opening it uses nothing up, because mail
//! programs and chats open links by themselves.

use std::sync::Arc;

use askama::Template;
use axum::Router;
use axum::extract::{Request, State};
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::Response;
use axum::routing::get;
use serde::Deserialize;
use stint_api::format::sentence;
use stint_api::http::account;
use stint_api::http::error::Problem;
use stint_api::http::extract::Query;
use stint_api::http::html::fields::{SMALL_FORM, parse_fields, read_fields};
use stint_api::http::html::form::refuse_other_sites;
use stint_api::http::html::layout::{Layout, Section, page};
use stint_api::http::state::Api;
use stint_model::access::ports::people_store::Invitation;
use stint_service::access::people::invitations::{Offer, Step};
use stint_service::access::people::{MIN_PASSWORD_LENGTH, PeopleError};

use super::guesser::Guesser;
use super::login::begin_session;
use super::people::{help, title};

pub(crate) fn routes() -> Router<Arc<Api>> {
    Router::new().route("/ui/invitation", get(show).post(accept))
}

#[derive(Template)]
#[template(path = "invitation.html")]
struct InvitationPage {
    layout: Layout,
    invitation: Invitation,
    /// The name of the role and what it allows. `None` if the invitation only resets a password.
    role: Option<(&'static str, &'static str)>,
    needs_name: bool,
    has_password: bool,
    shortest: usize,
    token: String,
    name: String,
    name_error: Option<String>,
    password_error: Option<String>,
}

#[derive(Template)]
#[template(path = "invitation_gone.html")]
struct GonePage {
    layout: Layout,
}

#[derive(Deserialize)]
struct Link {
    #[serde(default)]
    token: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Entered {
    token: String,
    name: String,
    password: String,
}

async fn show(State(api): State<Arc<Api>>, Query(Link { token }): Query<Link>) -> Result<Response, Problem> {
    let mut response = form(&api, Entered { token, ..Entered::default() }, None).await?;
    // The URL contains the secret token. Keep it out of the `Referer` of styles and images, which proxies log.
    response.headers_mut().insert(header::REFERRER_POLICY, HeaderValue::from_static("strict-origin"));
    Ok(response)
}

async fn accept(State(api): State<Arc<Api>>, guesser: Guesser, request: Request) -> Result<Response, Problem> {
    let (parts, body) = request.into_parts();
    refuse_other_sites(&api, &parts.headers)?;
    guesser.admit(&api)?;
    let entered: Entered = parse_fields(&read_fields(&api, &parts.headers, body, SMALL_FORM).await?)?;
    match api.people.accept(account::party(), guesser.client, &entered.token, &entered.name, &entered.password).await {
        Ok(signed_in) => Ok(begin_session(&api, signed_in, "/ui/links")),
        Err(PeopleError::NoInvitation) => Ok(gone(&api)),
        Err(error @ PeopleError::WrongPassword) => {
            guesser.note_password(&api).await?;
            form(&api, entered, Some(error)).await
        }
        Err(error @ (PeopleError::UnfitName | PeopleError::UnfitPassword)) => form(&api, entered, Some(error)).await,
        Err(error) => Err(error.into()),
    }
}

async fn form(
    api: &Api,
    Entered { token, name, .. }: Entered,
    error: Option<PeopleError>,
) -> Result<Response, Problem> {
    let Offer { invitation, step } = match api.people.offer(&token).await {
        Err(PeopleError::NoInvitation) => return Ok(gone(api)),
        offer => offer?,
    };
    let status = if error.is_some() { StatusCode::UNPROCESSABLE_ENTITY } else { StatusCode::OK };
    let (name_error, password_error) = match error {
        Some(error @ PeopleError::UnfitName) => (Some(sentence(&error.to_string())), None),
        Some(PeopleError::WrongPassword) => (None, Some("This isn’t the password of this address.".to_owned())),
        error => (None, error.map(|error| sentence(&error.to_string()))),
    };
    let shown = InvitationPage {
        layout: Layout::new(api, None, Section::None),
        role: invitation.rank.map(|rank| (title(rank), help(rank))),
        invitation,
        needs_name: matches!(step, Step::Register(_)),
        has_password: matches!(step, Step::Join(..)),
        shortest: MIN_PASSWORD_LENGTH,
        token,
        name,
        name_error,
        password_error,
    };
    Ok(page(status, &shown))
}

fn gone(api: &Api) -> Response {
    page(StatusCode::NOT_FOUND, &GonePage { layout: Layout::new(api, None, Section::None) })
}
