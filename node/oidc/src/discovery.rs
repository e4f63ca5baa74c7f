//! The provider's endpoints and public keys, fetched when a sign-in needs them.
//!
//! **Invariant: a node begins at most one fetch in two seconds**, however many sign-ins begin, fail or are cancelled.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, Shared};
use openidconnect::core::CoreJsonWebKeySet;
use parking_lot::Mutex;
use serde::Deserialize;
use stint_model::access::ports::identity_provider::ProviderError;
use stint_model::ports::clock::Clock;
use url::Url;

use super::client::{ANSWERED_WITHIN, ProviderClient};

/// How long the discovery document and signing keys are cached. After that, a withdrawn key is no longer trusted.
const KEPT_FOR: Duration = Duration::from_mins(10);
/// The shortest time between two fetches.
const PAUSE: Duration = Duration::from_secs(2);

/// A fetch that concurrent sign-ins share. If one sign-in is cancelled, another continues the fetch.
type Fetch = Shared<BoxFuture<'static, Result<Arc<Known>, ProviderError>>>;

/// Fetches and caches the provider's discovery document and signing keys.
pub(super) struct Discovery {
    issuer: String,
    client: ProviderClient,
    clock: Arc<dyn Clock>,
    /// The latest fetch, and the monotonic time at which it began.
    latest: Mutex<Option<(Duration, Fetch)>>,
}

/// The provider's discovery document and signing keys.
pub(super) struct Known {
    pub(super) metadata: Metadata,
    pub(super) keys: CoreJsonWebKeySet,
}

/// The parts of the discovery document that Stint uses.
#[derive(Deserialize)]
pub(super) struct Metadata {
    /// The issuer, exactly as tokens must name it.
    pub(super) issuer: String,
    pub(super) authorization_endpoint: String,
    pub(super) token_endpoint: String,
    pub(super) userinfo_endpoint: Option<String>,
    jwks_uri: String,
    token_endpoint_auth_methods_supported: Option<Vec<String>>,
}

impl Metadata {
    /// Whether the client secret belongs in the form. HTTP Basic is the standard's default.
    pub(super) fn wants_secret_in_form(&self) -> bool {
        let offers = |method: &str| self.token_endpoint_auth_methods_supported.iter().flatten().any(|it| it == method);
        offers("client_secret_post") && !offers("client_secret_basic")
    }
}

impl Discovery {
    pub(super) fn new(issuer: String, client: ProviderClient, clock: Arc<dyn Clock>) -> Self {
        Self { issuer, client, clock, latest: Mutex::default() }
    }

    /// The provider's endpoints and keys, cached for up to `KEPT_FOR`.
    pub(super) async fn recent(&self) -> Result<Arc<Known>, ProviderError> {
        self.not_older_than(KEPT_FOR).await
    }

    /// Fetches the provider's endpoints and keys again, unless a fetch has only just begun.
    pub(super) async fn fresh(&self) -> Result<Arc<Known>, ProviderError> {
        self.not_older_than(PAUSE).await
    }

    fn not_older_than(&self, max_age: Duration) -> Fetch {
        let mut latest = self.latest.lock();
        let now = self.clock.monotonic();
        if let Some((began, fetch)) = &*latest {
            let max_age = match fetch.peek() {
                Some(Ok(_)) => max_age,
                Some(Err(_)) => PAUSE,
                None => ANSWERED_WITHIN,
            };
            if now.saturating_sub(*began) < max_age {
                return fetch.clone();
            }
        }
        let fetch = discover(self.issuer.clone(), self.client.clone()).boxed().shared();
        *latest = Some((now, fetch.clone()));
        fetch
    }
}

async fn discover(issuer: String, client: ProviderClient) -> Result<Arc<Known>, ProviderError> {
    let url = format!("{issuer}/.well-known/openid-configuration");
    let metadata: Metadata = client.send(&url, None, None).await?.json()?;
    // Some issuers end with a slash, which the settings drop.
    if !Url::parse(&metadata.issuer).is_ok_and(|named| named.as_str().trim_end_matches('/') == issuer) {
        let named = &metadata.issuer;
        return Err(ProviderError::Answer(format!("it calls itself {named:?}, but sso.issuer is {issuer:?}")));
    }
    let keys = client.send(&metadata.jwks_uri, None, None).await?.json()?;
    Ok(Arc::new(Known { metadata, keys }))
}

impl fmt::Debug for Discovery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Discovery").field("issuer", &self.issuer).finish_non_exhaustive()
    }
}
