//! Reads the parts of a request that handlers need. Each rejection is a problem that says what to change.

mod body;
pub mod hosts;
mod json;
mod on_domain;
pub(crate) mod streams;
pub mod time_limits;
pub(crate) mod visitors;

use std::fmt::Display;
use std::str::FromStr;
use std::sync::Arc;

use axum::extract::{FromRequestParts, MatchedPath, OptionalFromRequestParts};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName, header};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer};
use stint_idgen::allocator::NamespaceName;
use stint_model::access::identity::{Credential, Identity};
use stint_model::access::permit::{Permit, Right};
use stint_model::access::person::Team;
use stint_model::access::{ApiKeyHash, Caller, OwnerId, Scope};
use stint_model::values::label::Title;
use stint_model::values::timestamp::UnixMs;
use stint_service::access::author::Author;
use stint_service::access::keys::Checked;
use stint_service::access::limits::Allowance;
use stint_service::links::create::creator::{Creator, Interruption};
use url::form_urlencoded;

pub use self::body::{JsonBody, content_type, read_body, read_json, read_upload, wrong_content_type};
pub use self::json::{parse_object, parse_posted};
pub(super) use self::on_domain::OnDomain;
use super::access::sessions::{Ticket, is_from_own_page};
use super::context::{self, log_fields};
use super::error::{Problem, ProblemKind};
use super::limits::Sender;
use super::state::{Api, IdApi};

const API_KEY: HeaderName = HeaderName::from_static("x-api-key");
const IDEMPOTENCY_KEY: HeaderName = HeaderName::from_static("idempotency-key");

/// Parses the name of a namespace in `field` of a request.
pub fn namespace_name(field: &str, text: String) -> Result<NamespaceName, Problem> {
    NamespaceName::try_from(text).map_err(|error| Problem::field(ProblemKind::InvalidField, field, error.to_string()))
}

/// Parses the text in `field` of a request.
pub fn parse_field<T: FromStr<Err: Display>>(field: &str, text: &str) -> Result<T, Problem> {
    text.parse().map_err(|error: T::Err| Problem::field(ProblemKind::InvalidField, field, error.to_string()))
}

/// Parses the text in an optional `field` of a request.
pub fn parse_optional<T: FromStr<Err: Display>>(field: &str, text: Option<String>) -> Result<Option<T>, Problem> {
    text.map(|text| parse_field(field, &text)).transpose()
}

/// The parameter `limit` of a list: 1 to 1,000, and 100 by default.
pub(super) fn page_size(limit: Option<usize>) -> Result<usize, Problem> {
    match limit.unwrap_or(100) {
        limit @ 1..=1000 => Ok(limit),
        _ => Err(Problem::new(ProblemKind::InvalidQuery, "use a `limit` of 1 to 1000")),
    }
}

/// Query parameters.
pub struct Query<T>(pub T);

impl<T: DeserializeOwned, S: Send + Sync> FromRequestParts<S> for Query<T> {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Problem> {
        let query = axum::extract::Query::<T>::try_from_uri(&parts.uri).map_err(|rejection| {
            let detail = rejection.body_text();
            let detail = detail.trim_prefix("Failed to deserialize query string: ");
            Problem::new(ProblemKind::InvalidQuery, detail)
        })?;
        Ok(Self(query.0))
    }
}

/// Extracts a link's name (its code or alias) from the path. A route without a parameter, such as `/api/v1/links/bulk`,
/// gives its last segment, because a link may be named `bulk`. A name that isn't UTF-8 gives `link-not-found`. With
/// `?domain=HOST`, the name is replaced by the link's generated code, which is unique across domains.
pub struct Name(pub String);

impl FromRequestParts<Arc<Api>> for Name {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, api: &Arc<Api>) -> Result<Self, Problem> {
        let name = Self::in_path(parts, api).await?;
        on_domain::unique_name(parts, api, name).await.map(Self)
    }
}

impl Name {
    /// The link's name exactly as in the path, ignoring `?domain=`.
    pub(super) async fn in_path(parts: &mut Parts, api: &Arc<Api>) -> Result<String, Problem> {
        type Path = axum::extract::Path<String>;
        let has_parameter = parts.extensions.get::<MatchedPath>().is_some_and(|route| route.as_str().contains('{'));
        let name = if has_parameter {
            <Path as FromRequestParts<Arc<Api>>>::from_request_parts(parts, api).await.ok().map(|path| path.0)
        } else {
            parts.uri.path().rsplit('/').next().map(str::to_owned)
        };
        name.ok_or_else(|| Problem::new(ProblemKind::LinkNotFound, "no link has this code; encode it as UTF-8"))
    }
}

/// A caller with a valid API key. A browser in which somebody has signed in needs no key.
pub struct Authenticated {
    identity: Arc<Identity>,
    credential: Credential,
}

impl Authenticated {
    /// The caller, if the headers have an API key that the node needn't look up in the database.
    pub(super) fn from_memory(api: &IdApi, headers: &HeaderMap) -> Option<Self> {
        let key = ApiKeyHash::of(presented_key(headers).ok()??);
        Some(Self { identity: api.callers.in_memory(key)?, credential: Credential::key(key) })
    }

    /// The sender's identity, for an operation that checks permissions itself because any of several rights is enough.
    pub(super) fn identity(&self) -> &Identity {
        &self.identity
    }

    /// The token that clients of YOURLS and Shlink send in place of the sender's API key.
    pub(super) async fn token(&self, api: &Api) -> Result<String, Problem> {
        let Credential::Key { hash, .. } = self.credential else {
            let detail = "only API keys have tokens; create a key on the page \"API keys\", and send that";
            return Err(Problem::new(ProblemKind::Forbidden, detail));
        };
        Ok(api.tokens.of(&self.identity, hash).await?)
    }

    /// The sender's team and scopes.
    pub(super) fn caller(&self) -> Caller {
        self.identity.caller
    }

    /// Proof that the sender has the right `R`, or else the error `forbidden`.
    pub(super) fn permit<R: Right>(self) -> Result<Permit<R>, Problem> {
        Ok(Permit::new(self.identity)?)
    }
}

impl<A: AsRef<IdApi> + Send + Sync> FromRequestParts<Arc<A>> for Authenticated {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, api: &Arc<A>) -> Result<Self, Problem> {
        <Self as OptionalFromRequestParts<Arc<A>>>::from_request_parts(parts, api).await?.ok_or_else(|| {
            Problem::new(ProblemKind::Unauthorized, "send an API key: Authorization: Bearer KEY, or X-Api-Key: KEY")
        })
    }
}

/// `None` if there is no key. An invalid key is still an error.
impl<A: AsRef<IdApi> + Send + Sync> OptionalFromRequestParts<Arc<A>> for Authenticated {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, api: &Arc<A>) -> Result<Option<Self>, Problem> {
        let api: &IdApi = A::as_ref(api);
        let Some(key) = presented_key(&parts.headers)? else {
            let session = find_session(parts, api).await?;
            return Ok(
                session.map(|(Checked { identity, .. }, Ticket { credential, .. })| Self { identity, credential })
            );
        };
        let key = ApiKeyHash::of(key);
        let credential = Credential::key(key);
        let Checked { identity, .. } = identify(parts, api, &credential).await?.ok_or_else(|| reject(api, key))?;
        Ok(Some(Self { identity, credential }))
    }
}

/// A caller who issues IDs or renews a lease. For that, a server from before the last failover may confirm an API key.
pub struct AuthenticatedForIds(Authenticated);

impl From<AuthenticatedForIds> for Authenticated {
    fn from(caller: AuthenticatedForIds) -> Self {
        caller.0
    }
}

impl FromRequestParts<Arc<IdApi>> for AuthenticatedForIds {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, api: &Arc<IdApi>) -> Result<Self, Problem> {
        let Some(key) = presented_key(&parts.headers)?.map(ApiKeyHash::of) else {
            return <Authenticated as FromRequestParts<_>>::from_request_parts(parts, api).await.map(Self);
        };
        let credential = Credential::key(key);
        let found = log_fields::look_up(api.callers.has_seen(&credential), api.callers.identify_for_ids(key)).await?;
        let identity = found.ok_or_else(|| reject(api, key))?;
        context::identify(Arc::clone(&identity));
        Ok(Self(Authenticated { identity, credential }))
    }
}

/// The error for an API key that doesn't work.
pub fn unknown_key() -> Problem {
    Interruption::KeyEnded.into()
}

/// The same, for the key of the current request, which the log then names.
fn reject(api: &IdApi, key: ApiKeyHash) -> Problem {
    log_fields::reject_key(api.callers.former_sender(key));
    unknown_key()
}

/// Finds the session of the browser that sent the request, and who signed in. Other sites must not change anything on
/// behalf of their visitors, so a request that isn't just for reading must come from one of this server's own pages.
pub(super) async fn find_session(parts: &Parts, api: &IdApi) -> Result<Option<(Checked, Ticket)>, Problem> {
    if !parts.method.is_safe() && is_from_own_page(&parts.headers, &api.settings.public_url) != Some(true) {
        return Ok(None);
    }
    let now = UnixMs::from_clock(api.clock.unix_ms());
    let Some(ticket) = api.sessions.find(&parts.headers, now) else { return Ok(None) };
    let Some(checked) = identify(parts, api, &ticket.credential).await? else { return Ok(None) };
    let Some(id) = team_of_page(parts).filter(|id| *id != checked.identity.caller.owner) else {
        return Ok(Some((checked, ticket)));
    };
    // The name is only a stand-in. Checking the credential looks it up.
    let credential = ticket.credential.in_team(Team { id, name: Title::from_stored(format!("#{}", id.0)) });
    let checked = identify(parts, api, &credential).await?.ok_or_else(|| {
        Problem::new(ProblemKind::Forbidden, "you opened this page in a team to which you no longer belong; reload it")
    })?;
    Ok(Some((checked, Ticket { credential, ..ticket })))
}

/// The team that a page's download or refresh names in `in_team`. All tabs share one session, so its current team may
/// be another one by now. Forms name their team in their token instead.
fn team_of_page(parts: &Parts) -> Option<OwnerId> {
    let query = parts.uri.query().filter(|_| parts.method.is_safe())?;
    let (_, id) = form_urlencoded::parse(query.as_bytes()).find(|(name, _)| name == "in_team")?;
    id.parse().ok().map(OwnerId).filter(|id| *id != OwnerId::ANONYMOUS)
}

/// Finds the caller with this credential. `None` if it doesn't work.
async fn identify(parts: &Parts, api: &IdApi, credential: &Credential) -> Result<Option<Checked>, Problem> {
    let found = log_fields::look_up(api.callers.has_seen(credential), api.callers.check(credential)).await?;
    let Some(checked) = found else { return Ok(None) };
    let identity = &checked.identity;
    context::identify(Arc::clone(identity));
    if let Some(Sender(sender)) = parts.extensions.get::<Sender>()
        && is_about_one_link(parts)
        && !identity.caller.scopes.allow(Scope::Admin)
    {
        api.clients.limits.admit(*sender)?;
    }
    Ok(Some(checked))
}

/// Whether the response reveals if a link exists.
fn is_about_one_link(parts: &Parts) -> bool {
    const ROUTES: [&str; 2] = ["/api/v1/links/{code}", "/ui/links/{code}"];
    let route = parts.extensions.get::<MatchedPath>().map_or("", MatchedPath::as_str);
    ROUTES.iter().any(|about| route.starts_with(about))
}

/// Authorizes a request to create links, before its body is read. The caller needs the scope for that, unless
/// `auth.anonymous_create` lets it do without.
pub async fn creator(parts: &mut Parts, api: &Arc<Api>) -> Result<Creator, Problem> {
    let limits = &api.clients.limits;
    match <Authenticated as OptionalFromRequestParts<Arc<Api>>>::from_request_parts(parts, api).await? {
        Some(Authenticated { identity, credential }) => {
            Ok(Creator::new(limits, Author::writing(&Permit::new(identity)?), credential))
        }
        None if api.settings.anonymous_create => {
            Ok(Creator::anonymous(limits, parts.extensions.get::<Sender>().map(|sender| sender.0)))
        }
        None => Err(Problem::new(
            ProblemKind::Unauthorized,
            "you need an API key to create links: send Authorization: Bearer KEY, or X-Api-Key: KEY",
        )),
    }
}

/// A caller who may create one link. Extracting it counts the link against the rate limit, before the body is read.
pub struct SingleLinkCreator {
    /// The owner of the new link.
    pub author: Author,
    /// What is left of the caller's rate limit, if there is a limit.
    pub(super) allowance: Option<Allowance>,
}

impl FromRequestParts<Arc<Api>> for SingleLinkCreator {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, api: &Arc<Api>) -> Result<Self, Problem> {
        let creator = creator(parts, api).await?;
        let allowance = creator.take_one(&api.clients.limits).await?;
        Ok(Self { author: creator.author, allowance })
    }
}

/// The API key in the headers, if there is one.
pub(super) fn presented_key(headers: &HeaderMap) -> Result<Option<&str>, Problem> {
    let malformed = || {
        Problem::new(ProblemKind::Unauthorized, "send the API key as `Authorization: Bearer KEY` or `X-Api-Key: KEY`")
    };
    if let Some(value) = headers.get(header::AUTHORIZATION) {
        let (scheme, key) = value.to_str().ok().and_then(|value| value.split_once(' ')).ok_or_else(malformed)?;
        let fits = scheme.eq_ignore_ascii_case("bearer") && !key.trim().is_empty();
        return if fits { Ok(Some(key.trim())) } else { Err(malformed()) };
    }
    match headers.get(API_KEY) {
        Some(value) => {
            let key = value.to_str().map_err(|_| malformed())?.trim();
            if key.is_empty() { Err(malformed()) } else { Ok(Some(key)) }
        }
        None => Ok(None),
    }
}

/// The `Idempotency-Key` header, if there is one.
pub(super) fn idempotency_key(headers: &HeaderMap) -> Result<Option<&str>, Problem> {
    let mut values = headers.get_all(IDEMPOTENCY_KEY).iter();
    let Some(value) = values.next() else { return Ok(None) };
    let key = value.to_str().ok().filter(|key| (1..=255).contains(&key.len()) && values.next().is_none());
    key.map(Some).ok_or_else(|| {
        Problem::new(
            ProblemKind::InvalidIdempotencyKey,
            "send one Idempotency-Key of 1 to 255 printable ASCII characters, such as a UUID",
        )
    })
}

/// Distinguishes a field that is `null` from a field that was left out.
#[expect(clippy::option_option, reason = "a field can be missing, null or a value")]
pub(super) fn double_option<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    deserializer: D,
) -> Result<Option<Option<T>>, D::Error> {
    Option::deserialize(deserializer).map(Some)
}
