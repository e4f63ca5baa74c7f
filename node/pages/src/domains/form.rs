//! The form of a short domain. It has a file, so it is sent as `multipart/form-data`.

use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::multipart::MultipartError;
use axum::extract::{FromRequest as _, Multipart, Request};
use serde::Deserialize;
use stint_api::http::error::{Problem, ProblemKind};
use stint_api::http::extract::{parse_field, parse_optional, read_upload};
use stint_api::http::html::session::{Session, check_token, parse_fields};
use stint_api::http::state::Api;
use stint_model::domain::access::OwnerId;
use stint_model::domain::short_domain::{DomainName, DomainSettings, ShortDomain};
use url::Url;
use url::form_urlencoded::byte_serialize;

/// Much more than the largest logo, so that somebody who picks a photo gets the form back with advice.
const MAX_BODY: usize = 3 << 20;

/// What the operator has entered.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct DomainForm {
    /// The host, with a scheme and a port if they aren't the usual ones.
    pub(super) host: String,
    pub(super) name: String,
    /// The numbers of the chosen teams.
    pub(super) team: Vec<i64>,
    /// Not empty if only these teams can use the domain.
    pub(super) only_some: String,
    pub(super) closed: String,
    pub(super) home_url: String,
    pub(super) unknown_url: String,
    pub(super) expired_url: String,
    pub(super) remove_logo: String,
    /// Not empty if the button for removing the domain was pressed.
    pub(super) remove: String,
    /// The chosen file. Empty if there is none.
    #[serde(skip)]
    pub(super) logo: Bytes,
}

impl DomainForm {
    /// The form for changing this domain.
    pub(super) fn of(domain: &ShortDomain) -> Self {
        let DomainSettings { is_http: _, port: _, name, teams, is_closed, home_url, unknown_url, expired_url } =
            &domain.settings;
        let ticked = |is_set: bool| if is_set { "yes".to_owned() } else { String::new() };
        let [home_url, unknown_url, expired_url] =
            [home_url, unknown_url, expired_url].map(|url| url.as_ref().map(ToString::to_string).unwrap_or_default());
        Self {
            host: domain.readable_url.trim_start_matches("https://").to_owned(),
            name: name.as_ref().map(ToString::to_string).unwrap_or_default(),
            team: teams.iter().flatten().map(|team| team.0).collect(),
            only_some: ticked(teams.is_some()),
            closed: ticked(*is_closed),
            home_url,
            unknown_url,
            expired_url,
            ..Self::default()
        }
    }

    /// Reads a form that was made for this session.
    pub(super) async fn read(api: &Arc<Api>, request: Request, session: &Session) -> Result<Self, Problem> {
        let malformed = |cause: String| Problem::new(ProblemKind::MalformedBody, cause);
        let (parts, body) = request.into_parts();
        let request = Request::from_parts(parts, read_upload(api, body, MAX_BODY).await?.into());
        let multipart = Multipart::from_request(request, api).await.map_err(|error| malformed(error.body_text()))?;
        let (logo, fields) = split(multipart).await.map_err(|error| malformed(error.body_text()))?;
        check_token(fields.as_bytes(), session)?;
        Ok(Self { logo, ..parse_fields(fields.as_bytes())? })
    }

    /// The host and its settings.
    pub(super) fn validate(&self) -> Result<(DomainName, DomainSettings), Problem> {
        let advice = "write it like go.example.com, or http://go.localhost:8080 for local use, without a path";
        let typed = self.host.trim();
        let url = Url::parse(&if typed.contains("://") { typed.to_owned() } else { format!("https://{typed}") }).ok();
        let is_bare = |url: &Url| url.path() == "/" && url.username().is_empty() && url.query().is_none();
        let url = url.filter(|url| ["http", "https"].contains(&url.scheme()) && is_bare(url) && url.domain().is_some());
        let url = url.ok_or_else(|| Problem::field(ProblemKind::InvalidField, "host", advice))?;
        let given = |text: &str| Some(text.trim().to_owned()).filter(|text| !text.is_empty());
        if self.only_some.is_empty() && !self.team.is_empty() {
            let advice = "you have ticked teams: choose “Only these teams”, or remove the ticks";
            return Err(Problem::field(ProblemKind::InvalidField, "teams", advice));
        }
        let settings = DomainSettings {
            is_http: url.scheme() == "http",
            port: url.port(),
            name: parse_optional("name", given(&self.name))?,
            teams: (!self.only_some.is_empty()).then(|| self.team.iter().copied().map(OwnerId).collect()),
            is_closed: !self.closed.is_empty(),
            home_url: parse_optional("home_url", given(&self.home_url))?,
            unknown_url: parse_optional("unknown_url", given(&self.unknown_url))?,
            expired_url: parse_optional("expired_url", given(&self.expired_url))?,
        };
        Ok((parse_field("host", url.domain().unwrap_or_default())?, settings))
    }
}

/// Separates the logo from the other fields, which are returned as a URL-encoded form.
async fn split(mut multipart: Multipart) -> Result<(Bytes, String), MultipartError> {
    let (mut logo, mut fields) = (Bytes::new(), String::new());
    while let Some(field) = multipart.next_field().await? {
        let name = field.name().unwrap_or_default().to_owned();
        let value = field.bytes().await?;
        if name == "logo" {
            logo = value;
        } else {
            fields.extend(byte_serialize(name.as_bytes()).chain(["="]).chain(byte_serialize(&value)).chain(["&"]));
        }
    }
    Ok((logo, fields))
}
