//! On a further short domain, `/` shows the domain's own front page. All other pages but `/ui/report` redirect to the
//! public URL, where browsers have their session cookies.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::uri::PathAndQuery;
use axum::middleware::Next;
use axum::response::{IntoResponse, Redirect, Response};
use percent_encoding::{CONTROLS, utf8_percent_encode};
use stint_api::http::extract::hosts;
use stint_api::http::html::message;
use stint_api::http::html::visitor::Visitor;
use stint_api::http::state::Api;

/// Middleware that redirects pages on a further short domain to the public URL, except for the front page.
pub(crate) async fn divert(State(api): State<Arc<Api>>, request: Request, next: Next) -> Response {
    let Some(domain) = hosts::domain_of(&api, &request) else { return next.run(request).await };
    if request.uri().path() == "/" && request.method().is_safe() {
        return message::front_page(&Visitor::new(&api, Some(Arc::clone(&domain)), request.headers()), &domain);
    }
    // Some clients send non-ASCII characters unencoded, but the `Location` header must be ASCII.
    let page = utf8_percent_encode(request.uri().path_and_query().map_or("/", PathAndQuery::as_str), CONTROLS);
    Redirect::to(&format!("{}{page}", api.settings.public_url)).into_response()
}
