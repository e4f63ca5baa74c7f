//! Keeps a form that was sent after its session had ended, so that the visitor can send it again after signing in.
//!
//! The fields are sent back in the response page, so no node stores them. **The form gets the new session's CSRF token
//! only if the browser says that it comes from one of our pages, and is resent only when the visitor confirms it.**

use askama::Template;
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::response::Response;
use url::form_urlencoded;

use super::layout::{Layout, Section, page};
use super::session::Session;
use crate::http::sessions::is_from_own_page;
use crate::http::state::IdApi;

/// More fields than any form has. The limit prevents amplification, because each field is echoed with HTML around it.
const MAX_FIELDS: usize = 500;
/// The password of a link. It is asked for again, because no page shows a password.
const PASSWORD: &str = "password";
/// The fields of the form that changes an account's password. That form is never kept for resubmitting after a sign-in,
/// because it has only passwords.
const SECRETS: [&str; 2] = ["old", "new"];
/// Fields that are left out when a form is kept for resubmitting after a sign-in. The user must confirm a bulk action
/// again, because the new session may be in a team with other links.
const DROPPED: [&str; 3] = ["csrf", "confirmed", "counted_at"];

#[derive(Template)]
#[template(path = "held_form.html")]
struct HeldForm {
    layout: Layout,
    fields: Vec<(String, String)>,
    has_password: bool,
}

/// Renders a page from which the form's `fields` can be submitted again. `session` is the browser's new session, if
/// any. `None` if the form wasn't opened in a session, or can't be kept.
pub fn hold(api: &IdApi, request: &Parts, fields: &[u8], session: Option<&Session>) -> Option<Response> {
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
    Some(page(status, &HeldForm { layout: Layout::new(api, session, Section::None), fields, has_password }))
}
