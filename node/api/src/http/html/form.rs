//! Reads submitted forms. A handler with the parameter [`CheckedForm`] gets only forms from the visitor's own session,
//! which were opened in its current team.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{FromRequest, OptionalFromRequestParts, Request};
use axum::http::HeaderMap;
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use serde::de::DeserializeOwned;

use super::fields::{LARGEST_FORM, parse_fields, read_fields};
use super::held_form::hold;
use super::session::{Session, sign_in_first};
use super::token::Token;
use crate::http::access::sessions::is_from_own_page;
use crate::http::error::{Problem, ProblemKind};
use crate::http::state::IdApi;

/// The paths of forms that do the same in every team.
const IN_ANY_TEAM: [&str; 3] = ["/ui/teams/switch", "/ui/account", "/ui/account/password"];

/// A form of a visitor who has signed in. It was submitted from one of our own pages.
///
/// A field that the visitor left empty is sent as `""`, so use `String` instead of `Option`. Fields that can be missing
/// or repeated, such as checkboxes, are a `Vec` with `#[serde(default)]`.
#[derive(Debug)]
pub struct CheckedForm<T> {
    /// The session that submitted the form.
    pub session: Session,
    pub form: T,
}

impl<T: DeserializeOwned, A: AsRef<IdApi> + Send + Sync> FromRequest<Arc<A>> for CheckedForm<T> {
    type Rejection = Response;

    async fn from_request(request: Request, state: &Arc<A>) -> Result<Self, Response> {
        let api = A::as_ref(state);
        let (mut parts, body) = request.into_parts();
        refuse_other_sites(api, &parts.headers).map_err(IntoResponse::into_response)?;
        let found = <Session as OptionalFromRequestParts<Arc<A>>>::from_request_parts(&mut parts, state).await;
        let Some(session) = found.map_err(IntoResponse::into_response)? else {
            return Err(signed_out(api, &parts, body).await);
        };
        let fields = read_fields(api, &parts.headers, body, LARGEST_FORM).await.map_err(IntoResponse::into_response)?;
        if let Some(refusal) = refuse_other_session(api, &parts, &fields, &session) {
            return Err(refusal);
        }
        Ok(Self { session, form: parse_fields(&fields).map_err(IntoResponse::into_response)? })
    }
}

/// The response to a form that was submitted without a session: a page that keeps the entered values if possible, or
/// else a redirect to the sign-in page.
pub async fn signed_out(api: &IdApi, request: &Parts, body: Body) -> Response {
    let fields = read_fields(api, &request.headers, body, LARGEST_FORM).await.unwrap_or_default();
    hold(api, request, &fields, None).unwrap_or_else(|| sign_in_first(api, request))
}

/// The refusal for a form of another session or team, which keeps the entered values if possible.
pub fn refuse_other_session(api: &IdApi, request: &Parts, fields: &[u8], session: &Session) -> Option<Response> {
    let check = if IN_ANY_TEAM.contains(&request.uri.path()) { Token::check_session } else { Token::check };
    let problem = Token::read(fields).and_then(|token| check(&token, session)).err()?;
    Some(hold(api, request, fields, Some(session)).unwrap_or_else(|| problem.into_response()))
}

/// Refuses cross-site form submissions (CSRF). Requests without `Sec-Fetch-Site` and `Origin` pass: they come from
/// programs, which other sites can't control.
pub fn refuse_other_sites(api: &IdApi, headers: &HeaderMap) -> Result<(), Problem> {
    if is_from_own_page(headers, &api.settings.public_url) == Some(false) {
        return Err(Problem::new(
            ProblemKind::ForeignForm,
            "open this site's own page to do this; programs use the API",
        ));
    }
    Ok(())
}
