//! Tokens: what stands for an API key in a URL, or in a program that was written for YOURLS or Shlink.
//!
//! **Invariant: a token can at most create and read the links of its owner**, whatever its key can do. It works for as
//! long as its key does, because it only leads to the key's hash, which is then checked like any other.
//!
//! Nothing is stored. A token is the key's number, and an HMAC of the key's hash whose secret comes from the code key.
//! So the database alone doesn't reveal it. It is written as a UUID, because Shlink's browser extension accepts nothing
//! else.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use md5::{Digest as _, Md5};
use quick_cache::sync::Cache;
use ring::{digest, hmac};
use stint_idgen::CodeKey;
use stint_model::access::identity::{Credential, Identity};
use stint_model::access::permit::{Denied, Permit, ReadLinks, WriteLinks};
use stint_model::access::{ApiKeyHash, Caller, Scope, Scopes};
use stint_model::ports::store_error::StoreError;
use subtle::ConstantTimeEq as _;
use tokio::sync::Mutex;

use super::{CACHED_FOR, IdentifyCallers, MAX_CACHED, ManageKeys};
use crate::access::author::Author;

/// A timed signature (YOURLS' hash of a time and a token) doesn't identify its API key, so it is tried against this
/// many of the most recently used keys with link scopes. This limits the cost of an unauthenticated request.
const MAX_SIGNING_KEYS: usize = 1000;
/// How far the time of a signature may be from now, as in YOURLS. WordPress plugins send their local time.
const SIGNATURE_LIFE_S: u64 = 12 * 3600;
/// The number in the token of the admin key, which isn't in the database.
const ADMIN_NUMBER: u32 = 0;
/// The scopes that a token keeps.
const FOR_LINKS: [Scope; 3] = [Scope::LinksRead, Scope::LinksWrite, Scope::LinksShorten];

/// Pairs of (token, API key hash), against which timed signatures are checked.
type Signers = Arc<[(String, ApiKeyHash)]>;

/// Derives tokens from API keys, and finds out who sends one.
pub struct Tokens {
    secret: hmac::Key,
    callers: IdentifyCallers,
    keys: Arc<ManageKeys>,
    /// A cache from the hash of a valid token to the hash of its API key.
    known: Cache<ApiKeyHash, ApiKeyHash>,
    /// The cached API keys against which YOURLS-style signatures are checked, and when this list expires.
    signers: Mutex<(Signers, Duration)>,
}

/// The sender of an API key or of its token.
#[derive(Debug)]
pub struct Bearer {
    identity: Arc<Identity>,
    key: ApiKeyHash,
    may_change: bool,
}

/// A hash of a time and a token, as YOURLS defines it.
#[derive(Clone, Copy)]
pub struct TimedSignature<'a> {
    /// Seconds since 1970, as they were sent.
    pub timestamp: &'a str,
    /// The hash, as hexadecimal digits. Its length says which function made it.
    pub hash: &'a str,
}

/// Why a token or key isn't accepted. No variant contains what was sent.
#[derive(Debug, thiserror::Error)]
pub enum TokenError {
    /// The token or key is unknown, expired or revoked.
    #[error("the API key or token is unknown, expired or revoked; check it, or ask for a new one")]
    Unknown,
    /// An API key was sent in a URL, and has more rights than are safe there.
    #[error(
        "this API key can do more than create and read links, so it must not be in a URL; send its token, which \
         `stint keys token` prints, and rotate the key"
    )]
    TooPowerful,
    /// The time of a signature is invalid.
    #[error("`timestamp` must be the seconds since 1970, at most 12 hours from now; check the clock")]
    Outdated,
    /// The key has no token.
    #[error("only the admin key and keys from the database that have a scope for links have a token")]
    NoToken,
    /// The store didn't respond.
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl fmt::Debug for Tokens {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Tokens")
    }
}

impl Tokens {
    /// All nodes with the same code key derive the same tokens.
    pub fn new(code_key: &CodeKey, callers: IdentifyCallers, keys: Arc<ManageKeys>) -> Self {
        let secret = hmac::Key::new(hmac::HMAC_SHA256, &code_key.derive("tokens of API keys"));
        Self { secret, callers, keys, known: Cache::new(MAX_CACHED), signers: Mutex::default() }
    }

    /// The token of the API key with this hash, whose sender is `identity`.
    pub async fn of(&self, identity: &Identity, key: ApiKeyHash) -> Result<String, TokenError> {
        let number = match identity.key_id {
            Some(id) => u32::try_from(id).ok(),
            None => (self.callers.configured.admin == Some(key)).then_some(ADMIN_NUMBER),
        };
        let number = number.filter(|_| !for_links(identity.caller.scopes).is_empty()).ok_or(TokenError::NoToken)?;
        let (signers, until) = &mut *self.signers.lock().await;
        if signers.iter().all(|(_, signer)| *signer != key) {
            // Expire the cached list, so that the signatures of a new key work on this node at once.
            *until = Duration::ZERO;
        }
        Ok(self.derive(number, key))
    }

    /// Like [`IdentifyCallers::has_seen`], for a token or an API key.
    pub fn has_seen(&self, text: &str) -> bool {
        let hash = ApiKeyHash::of(text);
        self.callers.has_seen(&Credential::key(self.known.get(&hash).unwrap_or(hash)))
    }

    /// Finds the sender of a token or an API key in a header.
    pub async fn in_header(&self, text: &str) -> Result<Bearer, TokenError> {
        if let Some(key) = self.key_of(text).await? {
            return self.bearer_of_token(key).await;
        }
        let key = ApiKeyHash::of(text);
        let identity = self.callers.identify(key).await?.ok_or(TokenError::Unknown)?;
        Ok(Bearer { identity, key, may_change: true })
    }

    /// Finds the sender of a token that may be in a URL. An API key is accepted only if it can do no more than a token.
    pub async fn in_url(&self, text: &str) -> Result<Bearer, TokenError> {
        let bearer = self.in_header(text).await?;
        let is_harmless = |scope| matches!(scope, Scope::LinksRead | Scope::LinksShorten);
        if bearer.may_change && !bearer.identity.caller.scopes.iter().all(is_harmless) {
            return Err(TokenError::TooPowerful);
        }
        Ok(bearer)
    }

    /// Finds the sender of a timed signature: a hash of a timestamp and a token, as YOURLS clients send it.
    pub async fn signed(&self, TimedSignature { timestamp, hash }: TimedSignature<'_>) -> Result<Bearer, TokenError> {
        // Some clients send a fraction of a second. The length is limited because the text is hashed for each key.
        let seconds = timestamp.split('.').next().filter(|_| timestamp.len() <= 20).and_then(|text| text.parse().ok());
        if seconds.is_none_or(|seconds| (self.keys.now().get() / 1000).abs_diff(seconds) >= SIGNATURE_LIFE_S) {
            return Err(TokenError::Outdated);
        }
        let hash = hex::decode(hash).map_err(|_| TokenError::Unknown)?;
        let signers = self.signers().await?;
        let found =
            signers.iter().find(|(token, _)| is_hash(&hash, timestamp, token) || is_hash(&hash, token, timestamp));
        self.bearer_of_token(found.ok_or(TokenError::Unknown)?.1).await
    }

    fn derive(&self, number: u32, key: ApiKeyHash) -> String {
        let tag = hmac::sign(&self.secret, &key.0);
        let (digits, variant) = (hex::encode(tag), 8 | (tag.as_ref()[31] & 3));
        // The token has 90 bits of the HMAC. The `4` and `variant` make it a valid version 4 UUID.
        format!("{number:08x}-{}-4{}-{variant:x}{}-{}", &digits[..4], &digits[4..7], &digits[7..10], &digits[10..22])
    }

    /// The hash of the key whose token this is. The key may have been revoked.
    async fn key_of(&self, text: &str) -> Result<Option<ApiKeyHash>, StoreError> {
        let number = text.split_once('-').filter(|_| text.len() == 36).map(|(first, _)| u32::from_str_radix(first, 16));
        let Some(Ok(number)) = number else { return Ok(None) };
        let hash = ApiKeyHash::of(text);
        if let Some(key) = self.known.get(&hash) {
            return Ok(Some(key));
        }
        let key = if number == ADMIN_NUMBER {
            self.callers.configured.admin
        } else if self.callers.in_memory(hash).is_some() {
            // A configured key can be a UUID too, and works without the database.
            None
        } else {
            let _permit = self.keys.unknown_lookups.acquire().await;
            self.keys.store.key_hash(number.into()).await?
        };
        let key = key.filter(|key| self.derive(number, *key).as_bytes().ct_eq(text.as_bytes()).into());
        Ok(key.inspect(|key| self.known.insert(hash, *key)))
    }

    /// The tokens against which timed signatures are checked. The list is cached for a second.
    async fn signers(&self) -> Result<Signers, StoreError> {
        let (signers, until) = &mut *self.signers.lock().await;
        if self.keys.clock.monotonic() >= *until {
            let scopes = FOR_LINKS.into_iter().chain([Scope::Admin]).collect();
            let stored = self.keys.store.latest_keys(scopes, self.keys.now(), MAX_SIGNING_KEYS).await?;
            let stored = stored.into_iter().filter_map(|(id, key)| Some((u32::try_from(id).ok()?, key)));
            let keys = self.callers.configured.admin.map(|key| (ADMIN_NUMBER, key)).into_iter().chain(stored);
            *signers = keys.map(|(number, key)| (self.derive(number, key), key)).collect();
            *until = self.keys.clock.monotonic() + CACHED_FOR;
        }
        Ok(Arc::clone(signers))
    }

    async fn bearer_of_token(&self, key: ApiKeyHash) -> Result<Bearer, TokenError> {
        let identity = Arc::unwrap_or_clone(self.callers.identify(key).await?.ok_or(TokenError::Unknown)?);
        let caller = Caller { scopes: for_links(identity.caller.scopes), ..identity.caller };
        Ok(Bearer { identity: Arc::new(Identity { caller, manages_team: false, ..identity }), key, may_change: false })
    }
}

fn for_links(scopes: Scopes) -> Scopes {
    FOR_LINKS.into_iter().filter(|scope| scopes.allow(*scope)).collect()
}

/// Whether `hash` is the MD5, SHA-1 or SHA-2 of both texts.
fn is_hash(hash: &[u8], first: &str, second: &str) -> bool {
    let algorithm = match hash.len() {
        16 => return Md5::new().chain_update(first).chain_update(second).finalize()[..].ct_eq(hash).into(),
        20 => &digest::SHA1_FOR_LEGACY_USE_ONLY,
        32 => &digest::SHA256,
        48 => &digest::SHA384,
        64 => &digest::SHA512,
        _ => return false,
    };
    let mut context = digest::Context::new(algorithm);
    context.update(first.as_bytes());
    context.update(second.as_bytes());
    context.finish().as_ref().ct_eq(hash).into()
}

impl Bearer {
    /// Who has sent the token or key.
    pub fn sender(&self) -> Arc<Identity> {
        Arc::clone(&self.identity)
    }

    /// The hash of the API key. A key and its token share their rate limit.
    pub const fn key(&self) -> ApiKeyHash {
        self.key
    }

    /// The owner and the scopes.
    pub fn caller(&self) -> Caller {
        self.identity.caller
    }

    /// The right to read links.
    pub fn reader(&self) -> Result<Permit<ReadLinks>, Denied> {
        Permit::new(Arc::clone(&self.identity))
    }

    /// The right to create links with a generated code and no options.
    pub fn shortener(&self) -> Result<Author, Denied> {
        Author::shortening(&self.identity)
    }

    /// The right to create any link.
    pub fn author(&self) -> Result<Author, Denied> {
        Ok(Author::writing(&Permit::new(Arc::clone(&self.identity))?))
    }

    /// The right to change and delete links.
    ///
    /// # Errors
    /// [`Denied`], always for a token.
    pub fn editor(&self) -> Result<Permit<WriteLinks>, Denied> {
        if self.may_change { Permit::new(Arc::clone(&self.identity)) } else { Err(Denied::Token) }
    }
}
