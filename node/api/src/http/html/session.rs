//! Reads the visitor's session and submitted forms. A handler with the parameter `Session` is only for visitors who
//! have signed in: others are sent to the sign-in page. A handler with `CheckedForm` reads a form of such a visitor.

use std::sync::{Arc, OnceLock};

use axum::body::Body;
use axum::extract::{FromRequest, FromRequestParts, OptionalFromRequestParts, Request};
use axum::http::HeaderMap;
use axum::http::request::Parts;
use axum::http::uri::PathAndQuery;
use axum::response::{IntoResponse, Redirect, Response};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use stint_model::domain::identity::{Credential, Identity};
use stint_model::domain::permit::{Permit, Right};
use stint_model::domain::person::Person;
use stint_model::domain::timestamp::UnixMs;
use stint_service::keys::Checked;
use subtle::ConstantTimeEq;
use url::form_urlencoded::byte_serialize;

use super::held_form::hold;
use crate::http::error::{Problem, ProblemKind};
use crate::http::extract::{content_type, find_session, read_body, wrong_content_type};
use crate::http::sessions::{Ticket, is_from_own_page};
use crate::http::state::Api;

const FORM: &str = "application/x-www-form-urlencoded";
/// Enough for a link with the longest URL, title and tags, with every byte encoded.
pub const LARGEST_FORM: usize = 256 << 10;
/// Enough for a password, an API key or a report, and the address of a page, with every byte encoded.
pub const SMALL_FORM: usize = 16 << 10;

/// A visitor who has signed in. `Option<Session>` is for pages that are open to everybody.
#[derive(Clone, Debug)]
pub struct Session {
    /// Who the visitor is, and what they may do.
    pub identity: Arc<Identity>,
    /// The person, unless the visitor has signed in with an API key.
    pub person: Option<Arc<Person>>,
    /// What the cookie contains.
    pub credential: Credential,
    /// When the session ends.
    pub end: UnixMs,
    /// The value that the hidden field `csrf` of each form must have.
    pub(crate) csrf: String,
}

impl Session {
    /// The visitor, if they have the right that a use case asks for.
    pub fn permit<R: Right>(&self) -> Result<Permit<R>, Problem> {
        Ok(Permit::new(Arc::clone(&self.identity))?)
    }
}

/// The session to which a request belongs, once its handler has found it. If the request then fails, the error page
/// still has the visitor's menu.
#[derive(Clone, Debug, Default)]
pub(crate) struct KnownSession(Arc<OnceLock<Session>>);

impl KnownSession {
    /// Attaches itself to a request for a page under `/ui/`. The error pages of all others have no menu.
    pub(crate) fn attach<B>(request: &mut Request<B>) -> Option<Self> {
        let known = request.uri().path().starts_with("/ui/").then(Self::default)?;
        request.extensions_mut().insert(known.clone());
        Some(known)
    }

    /// The session, if it is known.
    pub(crate) fn get(&self) -> Option<&Session> {
        self.0.get()
    }
}

/// A form of a visitor who has signed in. It was submitted from one of our own pages.
///
/// A field that the visitor left empty is sent as `""`, so use `String` instead of `Option`. Fields that can be missing
/// or repeated, such as checkboxes, are a `Vec` with `#[serde(default)]`.
#[derive(Debug)]
pub struct CheckedForm<T> {
    /// Who submitted it.
    pub session: Session,
    /// Its fields.
    pub form: T,
}

#[derive(Deserialize)]
struct Token {
    #[serde(default)]
    csrf: String,
}

impl OptionalFromRequestParts<Arc<Api>> for Session {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, api: &Arc<Api>) -> Result<Option<Self>, Problem> {
        let Some((Checked { identity, person }, ticket)) = find_session(parts, api).await? else { return Ok(None) };
        let Ticket { credential, end, csrf } = ticket;
        let session = Self { identity, person, credential, end, csrf };
        if let Some(KnownSession(known)) = parts.extensions.get() {
            known.get_or_init(|| session.clone());
        }
        Ok(Some(session))
    }
}

impl FromRequestParts<Arc<Api>> for Session {
    type Rejection = Response;

    async fn from_request_parts(parts: &mut Parts, api: &Arc<Api>) -> Result<Self, Response> {
        let found = <Self as OptionalFromRequestParts<Arc<Api>>>::from_request_parts(parts, api).await;
        found.map_err(IntoResponse::into_response)?.ok_or_else(|| sign_in_first(api, parts))
    }
}

/// Leads to the sign-in page, and from there back to the page with this address. If a form was submitted, the visitor
/// reads that nothing was saved.
pub fn sign_in_first(api: &Api, request: &Parts) -> Response {
    let page = request.uri.path_and_query().map_or("/", PathAndQuery::as_str);
    let next: String = byte_serialize(page.as_bytes()).collect();
    let unsaved = if request.method.is_safe() { "" } else { "&unsaved=yes" };
    Redirect::to(&format!("{}/login?next={next}{unsaved}", api.settings.base_path())).into_response()
}

impl<T: DeserializeOwned> FromRequest<Arc<Api>> for CheckedForm<T> {
    type Rejection = Response;

    async fn from_request(request: Request, api: &Arc<Api>) -> Result<Self, Response> {
        let (mut parts, body) = request.into_parts();
        refuse_other_sites(api, &parts.headers).map_err(IntoResponse::into_response)?;
        let found = <Session as OptionalFromRequestParts<Arc<Api>>>::from_request_parts(&mut parts, api).await;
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

/// The answer to a form that needs a session, and has none. It keeps what was entered, if it can.
pub async fn signed_out(api: &Api, request: &Parts, body: Body) -> Response {
    let fields = read_fields(api, &request.headers, body, LARGEST_FORM).await.unwrap_or_default();
    hold(api, request, &fields, None).unwrap_or_else(|| sign_in_first(api, request))
}

/// The same if the form wasn't made for this session.
pub fn refuse_other_session(api: &Api, request: &Parts, fields: &[u8], session: &Session) -> Option<Response> {
    let problem = check_token(fields, session).err()?;
    Some(hold(api, request, fields, Some(session)).unwrap_or_else(|| problem.into_response()))
}

/// Refuses a form that another site submits on behalf of its visitors. Programs don't say where a form comes from, and
/// other sites can't misuse them like this.
pub fn refuse_other_sites(api: &Api, headers: &HeaderMap) -> Result<(), Problem> {
    if is_from_own_page(headers, &api.settings.public_url) == Some(false) {
        return Err(Problem::new(
            ProblemKind::ForeignForm,
            "open this site's own page to do this; programs use the API",
        ));
    }
    Ok(())
}

/// Refuses a form that wasn't made for this session.
pub fn check_token(fields: &[u8], session: &Session) -> Result<(), Problem> {
    let Token { csrf } = parse_fields(fields)?;
    if csrf.as_bytes().ct_eq(session.csrf.as_bytes()).into() {
        return Ok(());
    }
    Err(Problem::new(
        ProblemKind::ForeignForm,
        "you have signed in again or switched teams since you opened this form; go back, and reload",
    ))
}

/// Reads the body of a form, which has at most `limit` bytes.
pub async fn read_fields(api: &Api, headers: &HeaderMap, body: Body, limit: usize) -> Result<Vec<u8>, Problem> {
    let media_type = content_type(headers);
    if media_type.as_deref() != Some(FORM) {
        return Err(wrong_content_type(media_type.as_deref(), "the form as application/x-www-form-urlencoded"));
    }
    read_body(api, body, limit).await
}

/// Parses the fields of a form.
pub fn parse_fields<T: DeserializeOwned>(fields: &[u8]) -> Result<T, Problem> {
    serde_html_form::from_bytes(fields).map_err(|error| Problem::new(ProblemKind::InvalidField, error.to_string()))
}
