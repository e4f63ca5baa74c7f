//! `/api/v1/short-domains`: the further domains on which links can be made.

pub(crate) mod hosts;

use std::sync::Arc;

use axum::Json;
use axum::body::Body;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};
use stint_model::access::{OwnerId, Scope};
use stint_model::links::short_domain::{DomainName, DomainSettings, MAX_LOGO_BYTES, OtherHost, ShortDomain};
use stint_service::links::manage_short_domains::{PutDomain, SavedDomain};
use utoipa::ToSchema;

use crate::http::error::documented::{AccessProblems, BodyProblems, ServerProblems};
use crate::http::error::{Problem, ProblemBody};
use crate::http::extract::{Authenticated, JsonBody, parse_field, parse_optional, read_body};
use crate::http::links::wire::parameters::{in_path, parse_logo};
use crate::http::state::Api;

/// What short URLs begin with.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum ShortDomainScheme {
    /// `https://`
    #[default]
    Https,
    /// `http://`, for local use.
    Http,
}

/// The settings of a short domain. Those that a request leaves out get their defaults.
#[derive(Debug, Default, Deserialize, Serialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
#[schema(examples(json!({ "name": "Example Shop", "home_url": "https://shop.example.com/" })))]
pub(crate) struct ShortDomainSettings {
    pub(crate) scheme: ShortDomainScheme,
    /// The port in its short URLs, for local use.
    #[schema(minimum = 1, maximum = 65535)]
    pub(crate) port: Option<u16>,
    /// The name on its visitors' pages, at most 60 characters. The default is its host.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]+$", max_length = 60)]
    pub(crate) name: Option<String>,
    /// The teams that can create links on it, by their `owner_id`. By default, all can.
    pub(crate) teams: Option<Vec<i64>>,
    /// True if it takes no new links. Its links keep working.
    pub(crate) closed: bool,
    /// Where visitors of its front page are sent, at most 2,048 bytes. By default, they see its name and logo.
    pub(crate) home_url: Option<String>,
    /// Where visitors of unknown codes are sent. `{path}` in it stands for the requested path. By default, they get 404.
    pub(crate) unknown_url: Option<String>,
    /// Where visitors of expired and used-up links are sent. By default, they get 410.
    pub(crate) expired_url: Option<String>,
    /// Only for a new domain: whether the first domain's existing link names also work on the new host, and stay taken
    /// there. Send false if the host has never served Stint. The default is true, unless names could collide.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) inherits_names: Option<bool>,
}

/// A further host of a short domain.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct OtherHostResponse {
    /// The host, in lower case and Punycode.
    #[schema(example = "www.go.example.com")]
    host: String,
    /// Whether the link names that the first domain had when this host was added also work on this host.
    inherits_names: bool,
    /// False while it is being added or removed. If that was interrupted, repeat the request.
    ready: bool,
}

/// A further short domain.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ShortDomainResponse {
    /// Its host, in lower case and Punycode.
    #[schema(example = "go.example.com")]
    host: String,
    /// What its short URLs begin with.
    #[schema(example = "https://go.example.com")]
    url: String,
    /// The name on its visitors' pages.
    name: String,
    /// Whether it has a logo.
    has_logo: bool,
    /// False while it is being registered or removed. If that was interrupted, repeat the request.
    ready: bool,
    /// Whether the link names that the first domain had when this domain was registered also work on this domain.
    inherits_names: bool,
    /// The further hosts on which its links answer.
    other_hosts: Vec<OtherHostResponse>,
    /// Its settings, as `PUT` takes them. Only with the scope `admin`.
    #[serde(skip_serializing_if = "Option::is_none")]
    settings: Option<ShortDomainSettings>,
}

/// The short domains.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ListShortDomainsResponse {
    /// The host of the first domain, which is that of the public URL. Everybody can use it.
    #[schema(example = "sho.rt")]
    first_host: String,
    /// The public URL, with which the short URLs of the first domain begin.
    #[schema(example = "https://sho.rt")]
    public_url: String,
    /// Whether aliases work in any letter case, on all domains: the setting `links.ignore_case`.
    ignore_case: bool,
    /// The further domains, sorted by host.
    domains: Vec<ShortDomainResponse>,
}

impl ShortDomainSettings {
    pub(crate) fn new(settings: &DomainSettings) -> Self {
        let DomainSettings { is_http, port, name, teams, is_closed, home_url, unknown_url, expired_url } = settings;
        Self {
            scheme: if *is_http { ShortDomainScheme::Http } else { ShortDomainScheme::Https },
            port: *port,
            name: name.as_ref().map(ToString::to_string),
            teams: teams.as_ref().map(|teams| teams.iter().map(|team| team.0).collect()),
            closed: *is_closed,
            home_url: home_url.as_ref().map(ToString::to_string),
            unknown_url: unknown_url.as_ref().map(ToString::to_string),
            expired_url: expired_url.as_ref().map(ToString::to_string),
            inherits_names: None,
        }
    }

    pub(crate) fn validate(self) -> Result<DomainSettings, Problem> {
        Ok(DomainSettings {
            is_http: self.scheme == ShortDomainScheme::Http,
            port: self.port,
            name: parse_optional("name", self.name)?,
            teams: self.teams.map(|teams| teams.into_iter().map(OwnerId).collect()),
            is_closed: self.closed,
            home_url: parse_optional("home_url", self.home_url)?,
            unknown_url: parse_optional("unknown_url", self.unknown_url)?,
            expired_url: parse_optional("expired_url", self.expired_url)?,
        })
    }
}

impl ShortDomainResponse {
    fn new(domain: &ShortDomain, with_settings: bool) -> Self {
        let describe = |other: &OtherHost| OtherHostResponse {
            host: other.host.clone(),
            inherits_names: other.inherits_names,
            ready: other.is_ready,
        };
        Self {
            host: domain.host.clone(),
            url: domain.url.clone(),
            name: domain.name(),
            has_logo: domain.logo.is_some(),
            ready: domain.is_ready,
            inherits_names: domain.inherits_names,
            other_hosts: domain.other_hosts.iter().map(describe).collect(),
            settings: with_settings.then(|| ShortDomainSettings::new(&domain.settings)),
        }
    }
}

/// List short domains
///
/// The domains on which your team can create links. With the scope `admin`, all domains and their settings.
#[utoipa::path(
    get,
    path = "/api/v1/short-domains",
    tag = "Short domains",
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 200, description = "The domains", body = ListShortDomainsResponse),
        AccessProblems,
        ServerProblems,
    )
)]
pub(crate) async fn list_short_domains(
    State(api): State<Arc<Api>>,
    authenticated: Authenticated,
) -> Result<Json<ListShortDomainsResponse>, Problem> {
    let sender = authenticated.identity();
    let is_operator = sender.caller.scopes.allow(Scope::Admin);
    let domains = api.manage_short_domains.list(sender).await?;
    Ok(Json(ListShortDomainsResponse {
        first_host: api.short_domains.public_host().to_owned(),
        public_url: api.settings.public_url.clone(),
        ignore_case: api.resolve.ignores_case(),
        domains: domains.iter().map(|domain| ShortDomainResponse::new(domain, is_operator)).collect(),
    }))
}

/// Register or change a short domain
///
/// Replaces all settings, but keeps the logo and the other hosts. Links that exist before a domain is registered keep
/// answering on its host, unless `inherits_names` is false.
/// With Postgres, registering takes about three seconds.
#[utoipa::path(
    put,
    path = "/api/v1/short-domains/{host}",
    tag = "Short domains",
    params(("host" = String, Path, description = "The host, without scheme and port", example = "go.example.com")),
    request_body = ShortDomainSettings,
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 201, description = "The domain is registered", body = ShortDomainResponse),
        (status = 200, description = "The domain is changed", body = ShortDomainResponse),
        (status = 404, description = "`domain-not-found`: it was removed at the same time", body = ProblemBody,
         content_type = "application/problem+json"),
        (status = 409, description = "`domain-change-refused`", body = ProblemBody,
         content_type = "application/problem+json"),
        (status = 422, description = "`invalid-field`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        BodyProblems,
        ServerProblems,
    )
)]
pub(crate) async fn put_short_domain(
    State(api): State<Arc<Api>>,
    authenticated: Authenticated,
    host: Result<Path<String>, PathRejection>,
    JsonBody(body): JsonBody<ShortDomainSettings>,
) -> Result<(StatusCode, Json<ShortDomainResponse>), Problem> {
    let operator = authenticated.permit()?;
    let host: DomainName = parse_field("host", &in_path(host))?;
    let request = PutDomain { inherits_names: body.inherits_names, settings: body.validate()?, expected: None };
    Ok(saved(&api.manage_short_domains.put(&operator, &host, request).await?))
}

fn saved(SavedDomain { domain, created }: &SavedDomain) -> (StatusCode, Json<ShortDomainResponse>) {
    (if *created { StatusCode::CREATED } else { StatusCode::OK }, Json(ShortDomainResponse::new(domain, true)))
}

/// Remove a short domain
///
/// This is only possible until a link is created on it. After that, close it instead.
#[utoipa::path(
    delete,
    path = "/api/v1/short-domains/{host}",
    tag = "Short domains",
    params(("host" = String, Path, description = "The host", example = "go.example.com")),
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 204, description = "The domain is removed"),
        (status = 404, description = "`domain-not-found`", body = ProblemBody, content_type = "application/problem+json"),
        (status = 409, description = "`domain-change-refused`", body = ProblemBody,
         content_type = "application/problem+json"),
        AccessProblems,
        ServerProblems,
    )
)]
pub(crate) async fn remove_short_domain(
    State(api): State<Arc<Api>>,
    authenticated: Authenticated,
    host: Result<Path<String>, PathRejection>,
) -> Result<StatusCode, Problem> {
    api.manage_short_domains.remove(&authenticated.permit()?, &in_path(host)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Set the logo of a short domain
///
/// The body is an SVG, PNG, JPEG, WebP or GIF image of at most 64 KiB. Its content decides its type.
#[utoipa::path(
    put,
    path = "/api/v1/short-domains/{host}/logo",
    tag = "Short domains",
    params(("host" = String, Path, description = "The host", example = "go.example.com")),
    request_body(content = String, content_type = "application/octet-stream"),
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 204, description = "The logo is stored"),
        (status = 404, description = "`domain-not-found`", body = ProblemBody, content_type = "application/problem+json"),
        (status = 422, description = "`invalid-field`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        BodyProblems,
        ServerProblems,
    )
)]
pub(crate) async fn put_logo(
    State(api): State<Arc<Api>>,
    authenticated: Authenticated,
    host: Result<Path<String>, PathRejection>,
    body: Body,
) -> Result<StatusCode, Problem> {
    let operator = authenticated.permit()?;
    let logo = parse_logo(&read_body(&api, body, MAX_LOGO_BYTES).await?)?;
    api.manage_short_domains.set_logo(&operator, &in_path(host), Some(&logo)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Remove the logo of a short domain
#[utoipa::path(
    delete,
    path = "/api/v1/short-domains/{host}/logo",
    tag = "Short domains",
    params(("host" = String, Path, description = "The host", example = "go.example.com")),
    security(("bearer" = []), ("api_key" = [])),
    responses(
        (status = 204, description = "The domain has no logo now"),
        (status = 404, description = "`domain-not-found`", body = ProblemBody, content_type = "application/problem+json"),
        AccessProblems,
        ServerProblems,
    )
)]
pub(crate) async fn remove_logo(
    State(api): State<Arc<Api>>,
    authenticated: Authenticated,
    host: Result<Path<String>, PathRejection>,
) -> Result<StatusCode, Problem> {
    api.manage_short_domains.set_logo(&authenticated.permit()?, &in_path(host), None).await?;
    Ok(StatusCode::NO_CONTENT)
}
