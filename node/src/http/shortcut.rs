//! Answers the two most frequent requests in front of the router, whose own work would take longer than they do: a
//! redirect from memory, and a request for IDs. Responses, metrics and clicks are the same on both ways.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::ConnectInfo;
use axum::handler::Handler as _;
use axum::http::{Method, Request, header};
use axum::response::Response;
use hyper::body::Incoming;
use tower::ServiceExt as _;

use super::layers::{Exchange, FOLLOW, handle_route};
use super::routes::{follow, ids};
use super::state::{Api, IdApi};

/// The route for issuing IDs.
const IDS: &str = "/api/v1/ids";

/// Everything that a port answers.
#[derive(Debug)]
pub struct Routes {
    pub(super) router: Router,
    /// Set if the port issues IDs.
    pub(super) ids: Option<Arc<IdApi>>,
    /// Set if the port redirects.
    pub(super) links: Option<Arc<Api>>,
}

impl From<Router> for Routes {
    fn from(router: Router) -> Self {
        Self { router, ids: None, links: None }
    }
}

impl Routes {
    /// Redirects if this needs nothing but the node's memory. Otherwise, the request stays unchanged and nothing is
    /// counted.
    pub(super) fn redirect(&self, request: &mut Request<Incoming>, peer: SocketAddr) -> Option<Response> {
        let api = self.links.as_deref().filter(|_| request.method() == Method::GET)?;
        let started = api.clock.monotonic();
        let redirect = follow::from_memory(api, request.uri(), request.headers(), peer.ip())?;
        let exchange = Exchange::begin(api, FOLLOW, request, started);
        // hyper reuses the response's table of headers for the next request, so no new one is allocated.
        let mut response = redirect.into_response(std::mem::take(request.headers_mut()));
        exchange.end(&mut response);
        Some(response)
    }

    /// Answers any request.
    pub(super) async fn answer(&self, request: Request<Incoming>, peer: SocketAddr) -> Response {
        let mut request = request.map(Body::new);
        request.extensions_mut().insert(ConnectInfo(peer));
        if let Some(api) = self.ids.as_ref().filter(|_| request.method() == Method::POST && request.uri().path() == IDS)
// The router adds the headers for CORS.
&& !request.headers().contains_key(header::ORIGIN)
        {
            return handle_route(api, IDS, request, |request| ids::issue_ids.call(request, Arc::clone(api))).await;
        }
        let Ok(response) = self.router.clone().oneshot(request).await;
        response
    }
}
