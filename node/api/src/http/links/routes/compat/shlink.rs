//! `/rest`: the operations of Shlink 5 for its health and for one short URL.

mod errors;
mod wire;

use std::collections::HashMap;
use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::request::Parts;
use axum::http::{Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{any, get, post};
use axum::{Json, Router};
use serde_json::json;
use stint_model::access::permit::{Permit, ReadLinks, Whose};
use stint_model::links::link::Link;
use stint_model::links::ports::link_store::Expected;
use stint_model::links::short_domain::on_domain::OnDomain;
use stint_service::access::author::Author;
use stint_service::access::keys::tokens::Bearer;
use stint_service::health::Check;
use stint_service::links::lists::ListRequest;
use stint_service::links::short_domains::DomainError;
use url::form_urlencoded;

use self::errors::Asked;
use self::wire::{Given, short_url};
use super::{accept, admit_guess, clicks, find, finish, take_one, unique_name, with_allowance};
use crate::http::context::log_fields;
use crate::http::error::{Problem, ProblemKind};
use crate::http::extract::{Name, presented_key};
use crate::http::links::new_links;
use crate::http::state::Api;
use crate::problem::links::refused;

/// The version of Shlink that this API emulates. Clients read it to decide what they can send.
const VERSION: &str = "5.1.5";
/// `findIfExists` looks at this many of the newest links that contain the target.
const MAX_COMPARED: usize = 1000;

pub(super) fn routes() -> Router<Arc<Api>> {
    let unversioned = Router::new().route("/rest/health", get(health)).route("/rest/{*path}", any(left_out));
    // Shlink behaves the same under all three version prefixes.
    ["/rest/v1", "/rest/v2", "/rest/v3"].into_iter().fold(unversioned, |router, base| {
        router
            .route(&format!("{base}/health"), get(health))
            .route(&format!("{base}/short-urls"), post(create).get(left_out))
            .route(&format!("{base}/short-urls/shorten"), get(shorten))
            .route(&format!("{base}/short-urls/{{*code}}"), get(one_link).patch(one_link).delete(one_link))
    })
}

async fn health(State(api): State<Arc<Api>>) -> Response {
    let has_failed = api.cluster.public_report().iter().any(Check::has_failed);
    let (status, word) = if has_failed { (StatusCode::SERVICE_UNAVAILABLE, "fail") } else { (StatusCode::OK, "pass") };
    let links = json!({ "about": "https://shlink.io", "project": "https://github.com/shlinkio/shlink" });
    let body = Json(json!({ "status": word, "version": VERSION, "links": links }));
    finish(Ok((status, [(header::CONTENT_TYPE, "application/health+json")], body).into_response()), |_| None)
}

async fn left_out() -> Response {
    let detail = "of Shlink's API, Stint has only health, and creating, showing, editing and deleting one short URL";
    Asked::default().finish(Err(Problem::new(ProblemKind::NotFound, detail)))
}

async fn create(State(api): State<Arc<Api>>, request: Request) -> Response {
    log_fields::note_new_link();
    let ((request, body), mut asked) = (request.into_parts(), Asked::default());
    let outcome = async {
        let bearer = authenticate(&api, &request).await?;
        let author = bearer.author()?;
        let allowance = take_one(&api, &bearer, author).await?;
        let given = Given::read(&api, &request.headers, body).await?;
        asked.domain = given.domain()?.map(str::to_owned);
        asked.name = given.slug()?.unwrap_or_default();
        let (link, is_new) = create_or_find(&api, &bearer, author, &given).await?;
        let clicks = if is_new { 0 } else { clicks(&api, &bearer, &link).await? };
        Ok(with_allowance(Json(short_url(&api, &link, clicks)).into_response(), allowance.as_ref()))
    };
    let outcome = outcome.await;
    asked.finish(outcome)
}

/// The link that the request describes, and whether it is new.
async fn create_or_find(api: &Api, bearer: &Bearer, author: Author, given: &Given) -> Result<(Link, bool), Problem> {
    let request = given.new_link()?;
    if given.flag("findIfExists")? == Some(true)
        && let Ok(reader) = bearer.reader()
        && let Some(link) = find_existing(api, &reader, given).await?
    {
        api.link_metrics.reused.increment(1);
        return Ok((link, false));
    }
    let created = new_links::create(api, author, &header::HeaderMap::new(), request).await?;
    Ok((Arc::unwrap_or_clone(created.link), created.created))
}

/// Implements `findIfExists`: the oldest link that has all given values. Stint's `reuse` can't do this, because it
/// skips links with options, and Shlink's links set `forward_query`.
async fn find_existing(api: &Api, reader: &Permit<ReadLinks>, given: &Given) -> Result<Option<Link>, Problem> {
    let wanted = given.wanted()?;
    let search = Some(given.slug()?.unwrap_or_else(|| wanted.url.to_string()));
    let domain = OnDomain::only(api.short_domains.named(given.domain()?.unwrap_or_default()).await?);
    let request = ListRequest {
        whose: Whose::Own,
        tags: Vec::new(),
        search,
        domain,
        deleted: false,
        after: None,
        limit: MAX_COMPARED,
    };
    let links = api.lists.list(reader, request).await?.links;
    Ok(links.into_iter().rev().find(|link| wanted.matches(api, link)))
}

/// The single-step create, for programs that can only open a URL.
async fn shorten(State(api): State<Arc<Api>>, request: Request) -> Response {
    log_fields::note_new_link();
    let request = request.into_parts().0;
    let query = query(&request);
    let outcome = async {
        let token = query.get("apiKey").filter(|token| !token.is_empty()).ok_or_else(errors::no_key)?;
        let bearer = accept(&api, token, api.tokens.in_url(token)).await?;
        let author = bearer.shortener()?;
        let allowance = take_one(&api, &bearer, author).await?;
        // `forwardQuery` is on only if the API key has the scope `links:write`, which link options need.
        let given = Given::of_url(query.get("longUrl"), bearer.author().is_ok());
        let (link, _) = create_or_find(&api, &bearer, author, &given).await?;
        let accepted = request.headers.get(header::ACCEPT).and_then(|value| value.to_str().ok()?.split(',').next());
        let wants_text = match query.get("format") {
            Some(format) => format.eq_ignore_ascii_case("txt"),
            None => accepted.is_some_and(|first| first.to_ascii_lowercase().contains("text/plain")),
        };
        let response = if wants_text {
            api.short_url(link.domain(), &api.code(&link)).into_response()
        } else {
            Json(short_url(&api, &link, 0)).into_response()
        };
        Ok(with_allowance(response, allowance.as_ref()))
    };
    Asked { has_key_in_query: true, ..Asked::default() }.finish(outcome.await)
}

/// Shows, edits or deletes a link.
async fn one_link(State(api): State<Arc<Api>>, request: Request) -> Response {
    let (mut request, body) = request.into_parts();
    let name = Name::in_path(&mut request, &api).await.unwrap_or_default();
    let domain = query(&request).remove("domain").filter(|domain| !domain.is_empty());
    let outcome = async {
        let bearer = authenticate(&api, &request).await?;
        let on = match api.short_domains.names_at(domain.as_deref().unwrap_or_default()).await {
            Err(error @ DomainError::Unknown(_)) => Err(Problem::new(ProblemKind::LinkNotFound, error.to_string())),
            on => Ok(on?),
        }?;
        let link = if request.method.is_safe() {
            find(&api, &request, &bearer, on, &name).await?
        } else {
            admit_guess(&api, &request, &bearer)?;
            let (editor, refused) = (bearer.editor()?, |error| refused(error, bearer.caller()));
            let name = unique_name(&api, &bearer, on, &name).await?;
            if request.method == Method::DELETE {
                api.links.delete(&name, Expected::Any, &editor).await.map_err(refused)?;
                return Ok(StatusCode::NO_CONTENT.into_response());
            }
            let change = Given::read(&api, &request.headers, body).await?.change()?.validate()?;
            api.links.update(&name, change, &editor).await.map_err(refused)?
        };
        Ok(Json(short_url(&api, &link, clicks(&api, &bearer, &link).await?)).into_response())
    };
    let outcome = outcome.await;
    Asked { name, domain, has_key_in_query: false }.finish(outcome)
}

async fn authenticate(api: &Api, request: &Parts) -> Result<Bearer, Problem> {
    let key = presented_key(&request.headers)?.ok_or_else(errors::no_key)?;
    accept(api, key, api.tokens.in_header(key)).await
}

/// The query parameters that the supported operations use. All others are ignored, as in Shlink.
fn query(request: &Parts) -> HashMap<String, String> {
    let pairs = form_urlencoded::parse(request.uri.query().unwrap_or_default().as_bytes()).into_owned();
    pairs.filter(|(name, _)| ["apiKey", "longUrl", "format", "domain"].contains(&name.as_str())).collect()
}
