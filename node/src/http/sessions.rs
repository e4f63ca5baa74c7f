//! Sessions of browsers. A session is an encrypted cookie with the hash of an API key. Every node with the same code
//! key can read it, and none has to store it. It ends when the key is revoked, or after two weeks.

use std::sync::Arc;
use std::time::Duration;

use axum::http::{HeaderMap, HeaderValue, header};
use sha2::{Digest, Sha256};
use stint_idgen::CodeKey;

use super::sealer::Sealer;
use crate::domain::access::ApiKeyHash;
use crate::domain::timestamp::UnixMs;
use crate::ports::entropy::Entropy;

/// The name of the cookie.
pub(super) const COOKIE: &str = "stint_session";
/// How long a session lasts.
pub(super) const LIFETIME: Duration = Duration::from_hours(14 * 24);

/// Begins and recognises sessions.
#[derive(Debug)]
pub struct Sessions(Sealer);

/// What the cookie of a session says. A node of this deployment wrote it, but the key may have been revoked since.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Ticket {
    /// The API key with which the visitor signed in.
    pub(super) key: ApiKeyHash,
    /// The key's name.
    pub(super) name: String,
    /// The secret that all forms of this session contain: a hash of the cookie, which other sites can't know.
    pub(super) csrf: String,
}

impl Sessions {
    /// The sessions of a deployment.
    pub fn new(code_key: &CodeKey, entropy: Arc<dyn Entropy>) -> Self {
        Self(Sealer::new(code_key, "sessions", entropy))
    }

    /// The cookie's value for a session that begins now.
    pub(super) fn begin(&self, key: ApiKeyHash, name: &str, now: UnixMs) -> String {
        let end = u64::try_from(now.get()).unwrap_or_default().saturating_add(LIFETIME.as_secs() * 1000);
        self.0.seal(postcard::to_allocvec(&(end, key.0, name)).expect("numbers and text can always be written"))
    }

    /// The session to which a request belongs, if any.
    pub(super) fn find(&self, headers: &HeaderMap, now: UnixMs) -> Option<Ticket> {
        let cookies = headers.get_all(header::COOKIE).iter().filter_map(|cookies| cookies.to_str().ok());
        let mut values = cookies
            .flat_map(|cookies| cookies.split(';'))
            .filter_map(|cookie| cookie.trim().strip_prefix(COOKIE)?.strip_prefix('='));
        values.find_map(|value| self.open(value, now))
    }

    fn open(&self, value: &str, now: UnixMs) -> Option<Ticket> {
        let content = self.0.open(value)?;
        let (end, key, name): (u64, [u8; 32], String) = postcard::from_bytes(&content).ok()?;
        let is_over = u64::try_from(now.get()).is_ok_and(|now| now >= end);
        let csrf = hex::encode(&Sha256::digest(value)[..16]);
        (!is_over).then_some(Ticket { key: ApiKeyHash(key), name, csrf })
    }
}

/// Whether one of this server's own pages sent the request, according to the browser. `None` if the client doesn't say:
/// programs don't.
pub(super) fn is_from_own_page(headers: &HeaderMap, public_url: &str) -> Option<bool> {
    let text = |name| headers.get(name).map(|value: &HeaderValue| value.to_str().unwrap_or_default());
    if let Some(site) = text("sec-fetch-site") {
        return Some(matches!(site, "same-origin" | "none"));
    }
    let origin = text("origin")?;
    let host = origin.split_once("://").map(|(_, host)| host);
    let is_public = public_url.strip_prefix(origin).is_some_and(|path| path.is_empty() || path.starts_with('/'));
    Some(host.is_some() && (host == text("host") || is_public))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ports::entropy::OsEntropy;

    #[test]
    fn a_session_ends_after_two_weeks() {
        let sessions = Sessions::new(&CodeKey::from_bytes([1; 16]), Arc::new(OsEntropy));
        let day = |number: i64| UnixMs::new(number * 86_400_000).unwrap();
        let key = ApiKeyHash::of("key");
        let cookie = format!("{COOKIE}={}", sessions.begin(key, "laptop", day(1)));
        let headers = HeaderMap::from_iter([(header::COOKIE, HeaderValue::try_from(cookie).unwrap())]);
        let ticket = sessions.find(&headers, day(14)).unwrap();
        assert_eq!((ticket.key, ticket.name.as_str()), (key, "laptop"));
        assert_eq!(sessions.find(&headers, day(15)), None);
    }
}
