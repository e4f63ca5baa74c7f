//! Keeps a form that was sent after its session had ended or had switched teams, so that the visitor can send it again
//! after signing in or switching back.
//!
//! The fields are sent back in the response page, so no node stores them. **The form gets the new session's CSRF token
//! only if the browser says that it comes from one of our pages, and is resent only when the visitor confirms it.**

use askama::Template;
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::http::uri::PathAndQuery;
use axum::response::Response;
use stint_model::values::label::Title;
use url::form_urlencoded;

use super::fields::is_multipart;
use super::layout::{Layout, Section, page};
use super::session::Session;
use super::token::Token;
use crate::http::access::sessions::is_from_own_page;
use crate::http::state::IdApi;

/// More fields than any form has. The limit prevents amplification, because each field is echoed with HTML around it.
const MAX_FIELDS: usize = 500;
/// The password of a link. It is asked for again, because no page shows a password.
const PASSWORD: &str = "password";
/// The fields of the form that changes an account's password. That form is never kept for resubmitting after a sign-in,
/// because it has only passwords.
const SECRETS: [&str; 2] = ["old", "new"];
/// Fields that are left out when a form is kept. A bulk action must be confirmed again, because time has passed, and
/// somebody else may have signed in.
const DROPPED: [&str; 3] = ["csrf", "confirmed", "counted"];

#[derive(Template)]
#[template(path = "held_form.html")]
struct HeldForm {
    layout: Layout,
    fields: Vec<(String, String)>,
    has_password: bool,
    is_multipart: bool,
    /// Has the new session's secret, but still the team in which the form was opened.
    token: Token,
    other_team: Option<OtherTeam>,
}

/// The team in which the form was opened, if the session is now in another one.
struct OtherTeam {
    name: Title,
    /// The path that switches to that team and submits the form. `None` if the visitor isn't in the team.
    way_back: Option<String>,
}

/// Renders a page from which the form's `fields` can be submitted again. `session` is the browser's new session, if
/// any. `None` if the form wasn't opened in a session, or can't be kept.
pub fn hold(api: &IdApi, request: &Parts, fields: &[u8], session: Option<&Session>) -> Option<Response> {
    let mut token = Token::read(fields).ok()?;
    let mut fields: Vec<_> = form_urlencoded::parse(fields)
        .take(MAX_FIELDS + 1)
        .map(|(name, value)| (name.into_owned(), value.into_owned()))
        .collect();
    let has = |wanted: &str| fields.iter().any(|(name, value)| name == wanted && !value.is_empty());
    let is_own = is_from_own_page(&request.headers, &api.settings.public_url) == Some(true);
    if !is_own || !has("csrf") || fields.len() > MAX_FIELDS || SECRETS.into_iter().any(has) {
        return None;
    }
    let has_password = has(PASSWORD);
    fields.retain(|(name, _)| name != PASSWORD && !DROPPED.contains(&name.as_str()));
    let status = if session.is_some() { StatusCode::FORBIDDEN } else { StatusCode::UNAUTHORIZED };
    let layout = Layout::new(api, session, Section::None);
    let other_team = session.and_then(|session| token.other_team(session)).map(|team| {
        let may_return = layout.is_admin || layout.other_teams.iter().any(|own| own.id == team.id);
        let next = request.uri.path_and_query().map_or("/", PathAndQuery::as_str);
        let next: String = form_urlencoded::byte_serialize(next.as_bytes()).collect();
        OtherTeam { name: team.name.clone(), way_back: may_return.then(|| format!("/ui/teams/return?next={next}")) }
    });
    // No session has the secret "ended", so the next page is this one again.
    session.map_or("ended", |session| &session.csrf).clone_into(&mut token.secret);
    token.team = token.team.or_else(|| Token::of(session?).team);
    let is_multipart = is_multipart(&request.headers);
    Some(page(status, &HeldForm { layout, fields, has_password, is_multipart, token, other_team }))
}
