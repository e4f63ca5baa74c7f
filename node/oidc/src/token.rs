//! Checks an ID token as section 3.1.3.7 of OpenID Connect Core describes. Its claims can't be read without the checks.
//!
//! `openidconnect` reads the keys and verifies the signature. Its type for whole tokens isn't used, because it can't
//! parse some of real providers: `iss` without a scheme, or `email_verified` and `updated_at` as texts.

#[cfg(test)]
mod tests;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use openidconnect::JsonWebKey as _;
use openidconnect::core::{CoreJsonWebKeySet, CoreJwsSigningAlgorithm};
use serde::Deserialize;
use serde_json::{Map, Value};
use stint_model::access::claims::GOOGLE;
use stint_model::access::ports::identity_provider::ProviderError;

/// The accepted signature algorithms, all asymmetric. With `HS256`, whoever knows the client secret could forge tokens.
const ALGORITHMS: [&str; 9] = ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "EdDSA"];
/// By how many seconds the provider's clock may differ.
const CLOCK_SKEW: f64 = 60.0;
/// The standard's limit for the subject, in bytes.
const MAX_SUBJECT: usize = 255;

/// A token that hasn't been checked.
pub(super) struct IdToken<'a> {
    /// The header and the claims, as they were signed.
    signed: &'a str,
    signature: Vec<u8>,
    algorithm: CoreJwsSigningAlgorithm,
    key_id: Option<String>,
    claims: Map<String, Value>,
}

/// The values against which an ID token's claims are checked.
pub(super) struct Expected<'a> {
    pub(super) issuer: &'a str,
    pub(super) client_id: &'a str,
    pub(super) nonce: &'a str,
    pub(super) now_ms: u64,
}

#[derive(Deserialize)]
struct Header {
    alg: String,
    kid: Option<String>,
    /// Extensions that a reader must understand. Stint knows none.
    crit: Option<Value>,
}

impl<'a> IdToken<'a> {
    pub(super) fn parse(token: &'a str) -> Result<Self, ProviderError> {
        let split = || {
            let (signed, signature) = token.rsplit_once('.')?;
            let (header, claims) = signed.split_once('.')?;
            let [header, claims, signature] = [header, claims, signature].map(|it| URL_SAFE_NO_PAD.decode(it).ok());
            let header = serde_json::from_slice::<Header>(&header?).ok().filter(|header| header.crit.is_none())?;
            Some((signed, header, serde_json::from_slice::<Map<String, Value>>(&claims?).ok()?, signature?))
        };
        let (signed, header, claims, signature) = split().ok_or_else(|| wrong("is encrypted or malformed"))?;
        let Header { alg, kid: key_id, .. } = header;
        let algorithm = serde_json::from_value(alg.as_str().into()).ok().filter(|_| ALGORITHMS.contains(&alg.as_str()));
        let algorithm = algorithm.ok_or_else(|| wrong(&format!("has the algorithm {alg:?}; choose RS256")))?;
        Ok(Self { signed, signature, algorithm, key_id, claims })
    }

    pub(super) fn is_signed_by(&self, keys: &CoreJsonWebKeySet) -> bool {
        let named = self.key_id.as_deref();
        keys.keys()
            .iter()
            .filter(|key| named.is_none() || key.key_id().map(|id| id.as_str()) == named)
            .any(|key| key.verify_signature(&self.algorithm, self.signed.as_bytes(), &self.signature).is_ok())
    }

    /// The subject and all claims of a token that passes every check.
    pub(super) fn verify(
        self,
        keys: &CoreJsonWebKeySet,
        expected: &Expected<'_>,
    ) -> Result<(String, Map<String, Value>), ProviderError> {
        if !self.is_signed_by(keys) {
            return Err(wrong("has a signature that fits none of the provider's keys"));
        }
        Ok((expected.check(&self.claims)?.to_owned(), self.claims))
    }
}

impl Expected<'_> {
    pub(super) fn is_issuer(&self, named: &str) -> bool {
        named == self.issuer || (self.issuer == GOOGLE && GOOGLE.strip_prefix("https://") == Some(named))
    }

    /// Validates the issuer, audience, lifetime and nonce, and returns the claim `sub`.
    fn check<'c>(&self, claims: &'c Map<String, Value>) -> Result<&'c str, ProviderError> {
        let claim = |name: &str| claims.get(name).unwrap_or(&Value::Null);
        if !claim("iss").as_str().is_some_and(|issuer| self.is_issuer(issuer)) {
            return Err(wrong(&format!("has the issuer {}", claim("iss"))));
        }
        let audiences = claim("aud").as_array().map_or(std::slice::from_ref(claim("aud")), Vec::as_slice);
        // With several audiences, `azp` says which of them has asked for the token.
        let is_ours = if claim("azp").is_null() { audiences.len() == 1 } else { claim("azp") == self.client_id };
        if !is_ours || !audiences.iter().any(|audience| audience == self.client_id) {
            return Err(wrong(&format!("has the audience {} (azp: {})", claim("aud"), claim("azp"))));
        }
        let now = std::time::Duration::from_millis(self.now_ms).as_secs_f64();
        if claim("exp").as_f64().is_none_or(|end| end + CLOCK_SKEW <= now) {
            return Err(wrong("has expired; check the clocks"));
        }
        if claim("nbf").as_f64().is_some_and(|start| start - CLOCK_SKEW > now) {
            return Err(wrong("is not valid yet; check the clocks"));
        }
        if claim("nonce") != self.nonce {
            return Err(wrong("has the nonce of another sign-in"));
        }
        let is_valid = |subject: &&str| {
            !subject.trim().is_empty() && subject.len() <= MAX_SUBJECT && !subject.contains(char::is_control)
        };
        claim("sub").as_str().filter(is_valid).ok_or_else(|| wrong("has no valid subject"))
    }
}

fn wrong(how: &str) -> ProviderError {
    ProviderError::Answer(format!("the ID token {how}"))
}
