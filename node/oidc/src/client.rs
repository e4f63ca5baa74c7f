//! Requests to the provider. Each is limited in time and bytes, follows no redirect, and is encrypted unless the
//! provider runs on this machine.

#[cfg(test)]
mod tests;

use std::error::Error;
use std::io;
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use http::{Method, Request, StatusCode, header};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use serde::de::DeserializeOwned;
use stint_model::access::ports::identity_provider::ProviderError;
use stint_model::ports::error_chain::Chain;
use tokio_rustls::rustls::RootCertStore;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use url::{Host, Url};

/// The time limit of one request. Two of them fit into the default of `http.request_timeout`.
pub(super) const ANSWERED_WITHIN: Duration = Duration::from_secs(4);
/// The largest answer, in bytes. That is enough for tokens with thousands of groups.
const MAX_REPLY: usize = 1 << 20;

/// The HTTP client for one provider.
#[derive(Clone, Debug)]
pub struct ProviderClient {
    http: Client<HttpsConnector<HttpConnector>, Full<Bytes>>,
    /// Whether the issuer's URL uses plain `http`, which the configuration allows only for loopback addresses.
    is_local: bool,
}

/// An HTTP response of the provider, with its whole body.
pub(super) struct Reply {
    url: String,
    pub(super) status: StatusCode,
    pub(super) body: Bytes,
}

impl ProviderClient {
    /// A client for `issuer`. It trusts the authorities in the PEM file `ca`, or else those of the system.
    ///
    /// # Errors
    /// The certificates of the authorities can't be read.
    pub fn new(issuer: &str, ca: Option<&Path>) -> io::Result<Self> {
        let is_local = issuer.starts_with("http:");
        let trusting =
            |roots: RootCertStore| HttpsConnectorBuilder::new().with_tls_config(stint_config::tls::client(roots));
        let tls = match ca {
            Some(file) => trusting(read_authorities(file)?),
            None if is_local => trusting(RootCertStore::empty()),
            None => HttpsConnectorBuilder::new().with_provider_and_native_roots(stint_config::tls::provider())?,
        };
        // No connection pool: sign-ins are rare, and a single-use authorization code can't be resent if an idle
        // connection turns out to be closed.
        let http = Client::builder(TokioExecutor::new())
            .pool_max_idle_per_host(0)
            .build(tls.https_or_http().enable_http1().build());
        Ok(Self { http, is_local })
    }

    /// Parses an endpoint's URL, and checks that it is safe for secrets: HTTPS, or loopback HTTP for a local provider.
    pub(super) fn endpoint(&self, url: &str) -> Result<Url, ProviderError> {
        let is_safe = |url: &Url| {
            let is_loopback = match url.host() {
                Some(Host::Domain(name)) => name == "localhost",
                Some(Host::Ipv4(ip)) => ip.is_loopback(),
                Some(Host::Ipv6(ip)) => ip.is_loopback(),
                None => false,
            };
            url.scheme() == "https" || (url.scheme() == "http" && self.is_local && is_loopback)
        };
        let unsafe_url = || ProviderError::Answer(format!("its endpoint {url:?} is not an https URL"));
        Url::parse(url).ok().filter(is_safe).ok_or_else(unsafe_url)
    }

    /// Sends a GET request, or a POST request if there is a form.
    pub(super) async fn send(
        &self,
        url: &str,
        authorization: Option<String>,
        form: Option<String>,
    ) -> Result<Reply, ProviderError> {
        let mut request = Request::builder()
            .uri(self.endpoint(url)?.as_str())
            .header(header::USER_AGENT, concat!("stint/", env!("CARGO_PKG_VERSION")))
            .header(header::ACCEPT, "application/json");
        if let Some(authorization) = authorization {
            request = request.header(header::AUTHORIZATION, authorization);
        }
        if form.is_some() {
            request = request.method(Method::POST).header(header::CONTENT_TYPE, "application/x-www-form-urlencoded");
        }
        let request = request.body(Full::new(Bytes::from(form.unwrap_or_default())));
        let request = request.map_err(|error| ProviderError::Answer(format!("{url} can't be asked: {error}")))?;
        let failed = |error: &dyn Error| ProviderError::Unavailable(format!("{url}: {}", Chain(error)));
        let exchange = async {
            let (head, body) = self.http.request(request).await.map_err(|error| failed(&error))?.into_parts();
            let body = Limited::new(body, MAX_REPLY).collect().await.map_err(|error| failed(&*error))?;
            Ok(Reply { url: url.to_owned(), status: head.status, body: body.to_bytes() })
        };
        let timed_out = |_| ProviderError::Unavailable(format!("{url} did not answer within {ANSWERED_WITHIN:?}"));
        tokio::time::timeout(ANSWERED_WITHIN, exchange).await.map_err(timed_out)?
    }
}

impl Reply {
    /// The JSON of an answer with the status 200.
    pub(super) fn json<T: DeserializeOwned>(&self) -> Result<T, ProviderError> {
        let Self { url, status, body } = self;
        if status.is_server_error() || *status == StatusCode::TOO_MANY_REQUESTS {
            return Err(ProviderError::Unavailable(format!("{url} answered {status}")));
        }
        if *status != StatusCode::OK {
            return Err(ProviderError::Answer(format!("{url} answered {status}")));
        }
        // Discard the parser's error message, because it could leak a token.
        serde_json::from_slice(body).map_err(|_| ProviderError::Answer(format!("{url} did not send the expected JSON")))
    }
}

fn read_authorities(file: &Path) -> io::Result<RootCertStore> {
    let mut roots = RootCertStore::empty();
    for certificate in CertificateDer::pem_slice_iter(&std::fs::read(file)?) {
        roots.add(certificate.map_err(io::Error::other)?).map_err(io::Error::other)?;
    }
    if roots.is_empty() { Err(io::Error::other("the file contains no certificate")) } else { Ok(roots) }
}
