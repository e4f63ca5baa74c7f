//! Handles `?domain=HOST` after a link's name, by replacing the name with the link's generated code, which is unique
//! across domains.

use std::sync::Arc;

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use stint_model::access::permit::Administer;
use stint_model::links::short_domain::NameSet;
use stint_service::links::manage::LinkError;
use stint_service::links::short_domains::DomainError;
use url::form_urlencoded;
use utoipa::IntoParams;

use super::Authenticated;
use crate::http::error::{Problem, ProblemKind};
use crate::http::state::Api;

/// The parameter, for the OpenAPI document.
#[derive(IntoParams)]
#[into_params(parameter_in = Query)]
#[expect(dead_code, reason = "it only describes a parameter in the OpenAPI document")]
pub(crate) struct OnDomain {
    /// The host of the further short domain on which the link has this name.
    #[param(nullable = false)]
    domain: Option<String>,
}

/// Looks up the link `name` on the domain in `?domain=`, and returns its generated code, which is unique across
/// domains. On the first domain (the public URL's host), returns `name` unchanged.
pub(super) async fn unique_name(parts: &mut Parts, api: &Arc<Api>, name: String) -> Result<String, Problem> {
    let query = parts.uri.query().unwrap_or_default().as_bytes();
    let host = form_urlencoded::parse(query).find(|(name, _)| name == "domain").map(|(_, host)| host.into_owned());
    let Some(host) = host else { return Ok(name) };
    let names = match api.short_domains.names_at(&host).await {
        Ok(NameSet::FIRST) => return Ok(name),
        Err(error @ DomainError::Unknown(_)) => return Err(Problem::new(ProblemKind::LinkNotFound, error.to_string())),
        names => names?,
    };
    if let Some(key) = api.resolve.key_in(names, &name).await? {
        return Ok(api.code_of(key, None));
    }
    let sender = <Authenticated as FromRequestParts<Arc<Api>>>::from_request_parts(parts, api).await;
    let missing = Problem::from(LinkError::Missing);
    Err(if sender.and_then(Authenticated::permit::<Administer>).is_ok() { missing } else { missing.guessed() })
}
