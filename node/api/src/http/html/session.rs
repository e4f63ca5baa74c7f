//! Reads the visitor's session. A handler with the parameter `Session` is only for visitors who
//! have signed in: others are sent to the sign-in page.

use std::sync::{Arc, OnceLock};

use axum::extract::{FromRequestParts, OptionalFromRequestParts, Request};
use axum::http::request::Parts;
use axum::http::uri::PathAndQuery;
use axum::response::{IntoResponse, Redirect, Response};
use stint_model::access::identity::{Credential, Identity};
use stint_model::access::permit::{Permit, Right};
use stint_model::access::person::Person;
use stint_model::values::timestamp::UnixMs;
use stint_service::access::keys::Checked;
use url::form_urlencoded::byte_serialize;

use crate::http::access::sessions::Ticket;
use crate::http::error::Problem;
use crate::http::extract::find_session;
use crate::http::site::zone::Zone;
use crate::http::state::IdApi;

/// A visitor who has signed in. `Option<Session>` is for pages that are open to everybody.
#[derive(Clone, Debug)]
pub struct Session {
    /// Who the visitor is, and what they may do.
    pub identity: Arc<Identity>,
    /// The person, unless the visitor has signed in with an API key.
    pub person: Option<Arc<Person>>,
    /// The API key's hash, or the person and team, from the session cookie.
    pub credential: Credential,
    /// When the session ends.
    pub end: UnixMs,
    /// The secret in the hidden field `csrf` of each form.
    pub csrf: String,
    /// The browser's time zone, in which pages show times.
    pub zone: Zone,
}

impl Session {
    /// Proof that the signed-in user has the right `R`, or else the error `forbidden`.
    pub fn permit<R: Right>(&self) -> Result<Permit<R>, Problem> {
        Ok(Permit::new(Arc::clone(&self.identity))?)
    }
}

/// The session to which a request belongs, once its handler has found it. If the request then fails, the error page
/// still has the visitor's menu.
#[derive(Clone, Debug, Default)]
pub(crate) struct KnownSession(Arc<OnceLock<Session>>);

impl KnownSession {
    /// Adds an empty slot for the session to a request under `/ui/`. `None` for other paths, whose error pages have no
    /// menu.
    pub(crate) fn attach<B>(request: &mut Request<B>) -> Option<Self> {
        let known = request.uri().path().starts_with("/ui/").then(Self::default)?;
        request.extensions_mut().insert(known.clone());
        Some(known)
    }

    pub(crate) fn get(&self) -> Option<&Session> {
        self.0.get()
    }
}

impl<A: AsRef<IdApi> + Send + Sync> OptionalFromRequestParts<Arc<A>> for Session {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, api: &Arc<A>) -> Result<Option<Self>, Problem> {
        let Some((Checked { identity, person }, ticket)) = find_session(parts, A::as_ref(api)).await? else {
            return Ok(None);
        };
        let Ticket { credential, end, csrf } = ticket;
        let session = Self { identity, person, credential, end, csrf, zone: Zone::of_browser(&parts.headers) };
        if let Some(KnownSession(known)) = parts.extensions.get() {
            known.get_or_init(|| session.clone());
        }
        Ok(Some(session))
    }
}

impl<A: AsRef<IdApi> + Send + Sync> FromRequestParts<Arc<A>> for Session {
    type Rejection = Response;

    async fn from_request_parts(parts: &mut Parts, api: &Arc<A>) -> Result<Self, Response> {
        let found = <Self as OptionalFromRequestParts<Arc<A>>>::from_request_parts(parts, api).await;
        found.map_err(IntoResponse::into_response)?.ok_or_else(|| sign_in_first(A::as_ref(api), parts))
    }
}

/// Redirects to the sign-in page, which returns to the requested URL afterwards. If a form was submitted, the sign-in
/// page says that nothing was saved.
pub fn sign_in_first(api: &IdApi, request: &Parts) -> Response {
    let page = request.uri.path_and_query().map_or("/", PathAndQuery::as_str);
    let next: String = byte_serialize(page.as_bytes()).collect();
    let unsaved = if request.method.is_safe() { "" } else { "&unsaved=yes" };
    Redirect::to(&format!("{}/login?next={next}{unsaved}", api.settings.base_path())).into_response()
}
