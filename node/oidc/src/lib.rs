//! Single sign-on: the client of an OpenID Connect provider, with the authorization code flow and PKCE.
//!
//! Begin with [`OidcProvider`], which builds the sign-in URL and exchanges the returned code for the user's claims.
//! `discovery` caches the provider's endpoints and keys, `token` verifies ID tokens, and `client` sends the HTTP
//! requests.
//!
//! Nothing is sent to the provider before the first sign-in, so a node doesn't depend on it for anything else.

mod client;
mod discovery;
mod token;

use std::sync::Arc;

use async_trait::async_trait;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
pub use client::ProviderClient;
use client::Reply;
use discovery::{Discovery, Metadata};
use http::StatusCode;
use openidconnect::{PkceCodeChallenge, PkceCodeVerifier};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;
use serde_json::{Map, Value};
use stint_config::Secret;
use stint_model::access::claims::{Claims, GOOGLE};
use stint_model::access::ports::identity_provider::{Attempt, IdentityProvider, Proof, ProviderError};
use stint_model::ports::clock::Clock;
use token::{Expected, IdToken};
use url::form_urlencoded::Serializer;

/// Credentials for HTTP Basic must be percent-encoded (RFC 6749), but not every provider decodes them. So the
/// characters that are common in secrets stay as they are.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// How Stint is registered with the provider.
#[derive(Debug)]
pub struct Registration {
    /// The provider's issuer URL, without a trailing slash.
    pub issuer: String,
    pub client_id: String,
    pub client_secret: Secret,
    /// Where the provider sends the browser back to.
    pub redirect_uri: String,
    /// The scopes to ask for.
    pub scopes: Vec<String>,
}

/// Signs users in through one OpenID Connect provider.
#[derive(Debug)]
pub struct OidcProvider {
    registration: Registration,
    client: ProviderClient,
    discovery: Discovery,
    clock: Arc<dyn Clock>,
}

/// The answer of the token endpoint.
#[derive(Deserialize)]
struct Tokens {
    id_token: Option<String>,
    #[serde(default)]
    access_token: String,
}

/// The error response of the token endpoint.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Failure {
    error: String,
    error_description: String,
}

impl OidcProvider {
    /// The provider of this registration. It isn't contacted yet.
    pub fn new(registration: Registration, client: ProviderClient, clock: Arc<dyn Clock>) -> Self {
        let discovery = Discovery::new(registration.issuer.clone(), client.clone(), Arc::clone(&clock));
        Self { registration, client, discovery, clock }
    }

    async fn exchange(&self, metadata: &Metadata, attempt: &Attempt, code: &str) -> Result<Tokens, ProviderError> {
        let Registration { client_id, client_secret, redirect_uri, .. } = &self.registration;
        let mut fields = vec![
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", redirect_uri.as_str()),
            ("code_verifier", attempt.verifier.as_str()),
        ];
        let authorization = if metadata.wants_secret_in_form() {
            fields.extend([("client_id", client_id.as_str()), ("client_secret", client_secret.expose())]);
            None
        } else {
            let [id, secret] = [client_id.as_str(), client_secret.expose()].map(|it| utf8_percent_encode(it, RESERVED));
            Some(format!("Basic {}", STANDARD.encode(format!("{id}:{secret}"))))
        };
        let form = Serializer::new(String::new()).extend_pairs(fields).finish();
        let reply = self.client.send(&metadata.token_endpoint, authorization, Some(form)).await?;
        if matches!(reply.status, StatusCode::BAD_REQUEST | StatusCode::UNAUTHORIZED) {
            return Err(refusal(&reply, &[code, &attempt.verifier, client_secret.expose()]));
        }
        reply.json()
    }
}

/// Why the token endpoint has refused a request. Some providers quote what they got, so `secrets` are removed.
fn refusal(reply: &Reply, secrets: &[&str]) -> ProviderError {
    let Failure { error, error_description } = serde_json::from_slice(&reply.body).unwrap_or_default();
    let said = format!("{error} {error_description}");
    let said = secrets.iter().fold(said.trim().to_owned(), |said, secret| said.replace(*secret, "***"));
    if error == "invalid_grant" {
        return ProviderError::Code(said);
    }
    let status = reply.status;
    ProviderError::Answer(format!(
        "check sso.client_id and sso.client_secret: the token endpoint said {status}: {said}"
    ))
}

#[async_trait]
impl IdentityProvider for OidcProvider {
    async fn sign_in_url(&self, attempt: &Attempt, asks_again: bool) -> Result<String, ProviderError> {
        let Registration { issuer, client_id, redirect_uri, scopes, .. } = &self.registration;
        let known = self.discovery.recent().await?;
        let mut url = self.client.endpoint(&known.metadata.authorization_endpoint)?;
        let challenge = PkceCodeChallenge::from_code_verifier_sha256(&PkceCodeVerifier::new(attempt.verifier.clone()));
        url.query_pairs_mut()
            .append_pair("response_type", "code")
            .append_pair("client_id", client_id)
            .append_pair("redirect_uri", redirect_uri)
            .append_pair("scope", &scopes.join(" "))
            .append_pair("state", &attempt.state)
            .append_pair("nonce", &attempt.nonce)
            .append_pair("code_challenge", challenge.as_str())
            .append_pair("code_challenge_method", "S256");
        if asks_again {
            // Every provider must support `prompt=login`, but Google only offers `select_account`.
            url.query_pairs_mut().append_pair("prompt", if issuer == GOOGLE { "select_account" } else { "login" });
        }
        Ok(url.into())
    }

    async fn redeem(&self, attempt: &Attempt, code: &str, issuer: Option<&str>) -> Result<Proof, ProviderError> {
        let known = self.discovery.recent().await?;
        let expected = Expected {
            issuer: &known.metadata.issuer,
            client_id: &self.registration.client_id,
            nonce: &attempt.nonce,
            now_ms: self.clock.unix_ms(),
        };
        if let Some(other) = issuer.filter(|issuer| !expected.is_issuer(issuer)) {
            return Err(ProviderError::Answer(format!("the browser came back from the issuer {other:?}")));
        }
        let Tokens { id_token, access_token } = self.exchange(&known.metadata, attempt, code).await?;
        let id_token = id_token.ok_or_else(|| ProviderError::Answer("it contains no ID token".to_owned()))?;
        let token = IdToken::parse(&id_token)?;
        // If no cached key verifies the signature, the provider may have rotated its keys.
        let signer = if token.is_signed_by(&known.keys) { Arc::clone(&known) } else { self.discovery.fresh().await? };
        let (subject, content) = token.verify(&signer.keys, &expected)?;
        let claims = Claims { issuer: self.registration.issuer.clone(), subject, sources: vec![content] };
        Ok(Proof { claims, access_token })
    }

    async fn complete(&self, proof: Proof) -> Result<Claims, ProviderError> {
        let Proof { mut claims, access_token } = proof;
        let known = self.discovery.recent().await?;
        let Some(endpoint) = &known.metadata.userinfo_endpoint else { return Ok(claims) };
        let reply = self.client.send(endpoint, Some(format!("Bearer {access_token}")), None).await?;
        let more: Map<String, Value> = reply.json()?;
        if more.get("sub").and_then(Value::as_str) != Some(claims.subject.as_str()) {
            return Err(ProviderError::Answer("the userinfo endpoint describes another subject".to_owned()));
        }
        claims.sources.push(more);
        Ok(claims)
    }
}
