//! The provider of single sign-on, which tells Stint who somebody is.

use std::fmt;

use async_trait::async_trait;
use serde::{Deserialize, Serialize};

use crate::access::claims::Claims;

/// The secrets of one sign-in. Only the browser in which it began keeps them, so nobody else can finish it.
#[derive(Serialize, Deserialize)]
pub struct Attempt {
    /// OAuth's `state` parameter, which the provider's redirect brings back.
    pub state: String,
    /// Comes back in the ID token.
    pub nonce: String,
    /// Must be sent with the code (PKCE). It has 43 to 128 letters and digits.
    pub verifier: String,
}

/// What the provider returns in exchange for an authorization code.
pub struct Proof {
    /// The claims of the ID token.
    pub claims: Claims,
    /// The token for the provider's userinfo endpoint.
    pub access_token: String,
}

/// Why the provider hasn't said who somebody is. The texts are for the log, and contain no secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProviderError {
    /// The provider can't be reached, or has an internal error.
    #[error("the provider is unavailable: {0}")]
    Unavailable(String),
    /// The provider refuses the authorization code, usually because it has expired or was used.
    #[error("the provider refused the code: {0}")]
    Code(String),
    /// The provider's answer fails a check, or doesn't fit the settings.
    #[error("the provider's answer is not accepted: {0}")]
    Answer(String),
}

/// A provider that speaks OpenID Connect.
#[async_trait]
pub trait IdentityProvider: Send + Sync + fmt::Debug + 'static {
    /// Where to send the browser. With `asks_again`, the provider doesn't reuse the account that is signed in there.
    ///
    /// # Errors
    /// [`ProviderError`] if the provider's endpoints can't be discovered.
    async fn sign_in_url(&self, attempt: &Attempt, asks_again: bool) -> Result<String, ProviderError>;

    /// Exchanges the code that the browser has brought back. `issuer` is the parameter `iss` that came with it.
    ///
    /// # Errors
    /// [`ProviderError`], unless the provider has signed a current ID token for this client and this attempt.
    async fn redeem(&self, attempt: &Attempt, code: &str, issuer: Option<&str>) -> Result<Proof, ProviderError>;

    /// Adds the claims of the userinfo endpoint, if there is one.
    async fn complete(&self, proof: Proof) -> Result<Claims, ProviderError>;
}

impl fmt::Debug for Attempt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Attempt")
    }
}

impl fmt::Debug for Proof {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Proof").field("claims", &self.claims).finish_non_exhaustive()
    }
}
