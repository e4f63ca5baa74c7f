//! The host that a request was sent to, and the short domain that it names.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use axum::extract::ConnectInfo;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Request, Uri, header};
use stint_model::links::short_domain::ShortDomain;

use crate::http::state::IdApi;

const FORWARDED_HOST: HeaderName = HeaderName::from_static("x-forwarded-host");

/// The host in the visitor's address bar, perhaps with a port. Empty if the request names none.
pub(crate) fn requested<'a>(api: &IdApi, uri: &'a Uri, headers: &'a HeaderMap, peer: Option<IpAddr>) -> &'a [u8] {
    if peer.is_some_and(|peer| api.clients.is_proxy(peer))
        && let Some(hosts) = headers.get(FORWARDED_HOST)
    {
        // Each proxy in a chain appends a host, so the first entry is the host that the visitor asked for.
        return hosts.as_bytes().split(|byte| *byte == b',').next().unwrap_or_default().trim_ascii();
    }
    uri.host().map(str::as_bytes).or_else(|| headers.get(header::HOST).map(HeaderValue::as_bytes)).unwrap_or_default()
}

/// The further short domain (one that an operator has added) that a request was sent to. `None` for the public URL's
/// host and for unknown hosts.
pub fn domain_of<B>(api: &IdApi, request: &Request<B>) -> Option<Arc<ShortDomain>> {
    let known = &api.shortener.as_ref()?.known_domains;
    known.newest()?;
    known.of_request(of(api, request))
}

/// The host that the visitor asked for. Calls [`requested`] with the peer address from the request's extensions.
pub fn of<'a, B>(api: &IdApi, request: &'a Request<B>) -> &'a [u8] {
    let peer = request.extensions().get().map(|ConnectInfo::<SocketAddr>(peer)| peer.ip());
    requested(api, request.uri(), request.headers(), peer)
}
