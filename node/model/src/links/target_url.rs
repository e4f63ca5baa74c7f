//! The URL that a link leads to. A valid URL is stored as given. Typical mistakes in a pasted one are corrected.

mod parts;
#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::fmt::{self, Write as _};
use std::str::FromStr;
use std::sync::Arc;

use idna::punycode;
use idna::uts46::{AsciiDenyList, Hyphens, Uts46};
use percent_encoding::percent_decode_str;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use unicode_security::{RestrictionLevel, RestrictionLevelDetection as _, skeleton};
use url::Url;

use self::parts::{Parts, encode, split_scheme};
use super::hosts::{canonical, is_plain_name};
use crate::values::label::Tags;

/// The maximum length of a target in bytes, both as given and as stored.
pub const MAX_TARGET_LENGTH: usize = 65_536;
/// The longest part of a host name, in bytes. Decoding longer ones could take most of a second.
const MAX_LABEL_LENGTH: usize = 63;
/// The longest host that is shown with its Punycode decoded, in bytes. URLs of apps can have data in its place.
const MAX_READABLE_HOST: usize = 1024;
/// Schemes whose URLs must have a host.
const WEB_SCHEMES: [&str; 3] = ["http", "https", "ftp"];
/// The beginning of a URL for an Android app.
const INTENT: &str = "intent:";
/// The parameter of an `intent:` URL that names a web page for visitors who don't have the app.
const FALLBACK: &str = "S.browser_fallback_url=";
/// Schemes that run code or read files in the visitor's browser. No setting allows them.
pub(crate) const UNSAFE_SCHEMES: [&str; 5] = ["javascript", "vbscript", "data", "blob", "file"];

/// A target URL: at most 65,536 printable ASCII bytes. Clones share the text.
///
/// It is stored and returned as given, except for what a `Location` header requires: a non-ASCII host is converted to
/// Punycode, spaces and other non-ASCII characters are percent-encoded, and a missing scheme becomes `https://`.
#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct TargetUrl(Arc<str>);

/// The first 128 bits of the SHA-256 of a target. Links are looked up by it, and then their targets are compared too.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct UrlHash(pub [u8; 16]);

/// Why a text can't be a target.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TargetUrlError {
    #[error("give the URL that the link should lead to")]
    Empty,
    #[error("the URL has {length} bytes; use at most {MAX_TARGET_LENGTH}")]
    TooLong {
        /// The URL's length in bytes, after encoding.
        length: usize,
    },
    /// The text contains a control character. A line break would split the response's header.
    #[error("the URL contains a line break or another control character at byte {at}; remove it, or percent-encode it")]
    Unprintable {
        /// The position in the text.
        at: usize,
    },
    /// The text begins with neither a scheme nor a domain.
    #[error("this isn't a URL; write it as https://example.com/page")]
    Scheme,
    /// The scheme is one of [`UNSAFE_SCHEMES`].
    #[error("a link can't lead to `{0}:`, which is unsafe; use a URL such as https://example.com/page")]
    UnsafeScheme(&'static str),
    /// A URL for an Android app has an unusual form.
    #[error("write the URL as intent://host/path#Intent;scheme=https;…;end, with at most one web page as its fallback")]
    Intent,
    #[error("the URL has no host; write it as https://host/path")]
    NoHost,
    #[error("the URL begins with two schemes, as in https://https://example.com; remove one")]
    DoubledScheme,
    #[error("the host is invalid: {0}")]
    BadHost(url::ParseError),
    #[error("the host contains the character `{0}`, which isn't allowed in a host")]
    BadHostCharacter(char),
    #[error("the port must be a number up to 65535, not `{0}`")]
    BadPort(String),
}

impl TargetUrl {
    /// Creates a target from a stored value, which was validated before.
    pub fn from_stored(url: &str) -> Self {
        Self(url.into())
    }

    /// The URL, in printable ASCII.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The query, without its question mark. Empty if there is none.
    pub fn query(&self) -> &str {
        // A fast path for targets without a query, because every redirect calls this.
        if self.0.as_bytes().contains(&b'?') { around_query(&self.0).1 } else { "" }
    }

    /// The scheme as it is written, without the colon.
    pub fn scheme(&self) -> &str {
        self.0.split_once(':').map_or("", |(scheme, _)| scheme)
    }

    /// Whether the scheme is `http`, `https` or `ftp`.
    pub fn is_web(&self) -> bool {
        is_web(self.scheme())
    }

    /// The hosts at which a visitor may arrive, as in [`TargetUrl::authority`]. A URL for an Android app can have a
    /// second one, for visitors without the app.
    pub fn hosts(&self) -> impl Iterator<Item = Cow<'_, str>> {
        let fallbacks = self.intent_values(FALLBACK).filter_map(|url| parse_host(&url));
        self.host().into_iter().chain(fallbacks.map(Cow::Owned))
    }

    /// If this is a URL for an Android app: the web pages that it can open, directly or as its fallback.
    pub fn pages_of_app(&self) -> impl Iterator<Item = Self> {
        let scheme = self.intent_values("scheme=").find(|scheme| is_web(scheme));
        let direct = scheme.map(|scheme| format!("{scheme}:{}", &self.0[INTENT.len()..]));
        let pages = direct.into_iter().chain(self.intent_values(FALLBACK));
        pages.filter_map(|page| Some(Self(Url::parse(&page).ok()?.as_str().into())))
    }

    /// If this is a URL for an Android app: the decoded values of the parameters that begin with `start`.
    fn intent_values(&self, start: &str) -> impl Iterator<Item = String> {
        let is_intent = self.0.get(..INTENT.len()).is_some_and(|start| start.eq_ignore_ascii_case(INTENT));
        is_intent.then(|| self.0.split(';')).into_iter().flatten().filter_map(move |parameter| {
            percent_decode_str(parameter).decode_utf8_lossy().strip_prefix(start).map(str::to_owned)
        })
    }

    /// The canonical host. Redirects call this, so it avoids parsing the whole URL.
    fn host(&self) -> Option<Cow<'_, str>> {
        if let Some(host) = self.plain_https_host() {
            return Some(host.into());
        }
        let host = Parts::split(&self.0)?.host;
        let parsed = || parse_host(&format!("http://{host}")).unwrap_or_else(|| canonical(host));
        Some(if is_plain_name(host) { host.into() } else { parsed().into() })
    }

    /// The host of an HTTPS URL, if it is a plain name without a user or port. Most URLs are like this.
    fn plain_https_host(&self) -> Option<&str> {
        let rest = self.0.strip_prefix("https://")?;
        let host = &rest[..rest.bytes().position(|byte| byte == b'/').unwrap_or(rest.len())];
        is_plain_name(host).then_some(host)
    }

    /// The hash for looking up links with the same target and these tags.
    pub fn hash(&self, tags: &Tags) -> UrlHash {
        let start = Sha256::new_with_prefix(self.0.as_bytes());
        let digest = tags.iter().fold(start, |hash, tag| hash.chain_update("\n").chain_update(tag)).finalize();
        let mut short = [0; 16];
        short.copy_from_slice(&digest[..16]);
        UrlHash(short)
    }

    /// The host in lower case, and the port (the default of the scheme if there is none). They show whether the URL
    /// leads back to Stint.
    ///
    /// The host is the one that a browser would use. For example, `0x7f.1` becomes `127.0.0.1`.
    pub fn authority(&self) -> Option<(String, u16)> {
        if let Some(host) = self.plain_https_host() {
            return Some((host.to_owned(), 443));
        }
        if let Ok(parsed) = Url::parse(&self.0) {
            return Some((canonical(parsed.host_str()?), parsed.port_or_known_default()?));
        }
        let parts = Parts::split(&self.0)?;
        Some((canonical(parts.host), parts.port?.parse().ok()?))
    }

    /// The path as browsers interpret it, or `/` if there is none.
    pub fn path(&self) -> String {
        Url::parse(&self.0).map_or_else(|_| "/".to_owned(), |url| url.path().to_owned())
    }

    /// The text before the host, the host, and the text after it. Pages emphasise the host, because it decides where a
    /// visitor arrives.
    pub fn around_host(&self) -> (&str, &str, &str) {
        let (start, length) = Parts::split(&self.0).map_or((0, 0), |parts| (parts.host_start(), parts.host.len()));
        let (before, rest) = self.0.split_at(start);
        let (host, after) = rest.split_at(length);
        (before, host, after)
    }

    /// The host with Punycode decoded, except in labels that could be mistaken for others. `None` if it can't be decoded,
    /// or is much longer than a real one.
    pub fn readable_host(&self) -> Option<String> {
        let host = Some(Parts::split(&self.0)?.host).filter(|host| host.len() <= MAX_READABLE_HOST)?;
        let (readable, outcome) = Uts46::new().to_user_interface(
            host.as_bytes(),
            AsciiDenyList::EMPTY,
            Hyphens::Allow,
            |label, top_level, _| !is_look_alike(label, top_level),
        );
        outcome.is_ok().then(|| readable.into_owned())
    }
}

/// The checks of UTS #39 that browsers make: for unusual characters, mixed scripts, and letters that all look like ASCII.
/// The last is harmless below a top-level domain that isn't ASCII either.
fn is_look_alike(label: &[char], top_level: &[char]) -> bool {
    let label = String::from_iter(label);
    !label.as_str().check_restriction_level(RestrictionLevel::HighlyRestrictive)
        || (top_level.iter().all(char::is_ascii) && skeleton(&label).all(|letter| letter.is_ascii()))
}

/// Whether UTM parameters can be added to this URL. They would become a part of a phone number or an address.
pub fn takes_campaign(url: &str) -> bool {
    let scheme = url.trim_start().split(':').next().unwrap_or_default();
    !["tel", "sms", "mailto"].iter().any(|known| known.eq_ignore_ascii_case(scheme))
}

/// Splits a URL into what comes before the question mark, the query, and the fragment with its `#`.
pub fn around_query(url: &str) -> (&str, &str, &str) {
    let (start, fragment) = url.split_at(url.find('#').unwrap_or(url.len()));
    let (path, query) = start.split_once('?').unwrap_or((start, ""));
    (path, query, fragment)
}

/// Converts a URL, or a part of one, to the form in which people read it and search for it: in lower case, with
/// percent-encoding and Punycode decoded. Parts that don't decode to text stay encoded.
pub fn readable(text: &str) -> String {
    let bytes: Vec<u8> = percent_decode_str(text).collect();
    let mut decoded = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        decoded.push_str(chunk.valid());
        for byte in chunk.invalid() {
            write!(decoded, "%{byte:02x}").expect("writing to a string can't fail");
        }
    }
    let decoded = decoded.to_lowercase();
    if !decoded.contains("xn--") {
        return decoded;
    }
    let ends_label = |character: char| !character.is_ascii_alphanumeric() && character != '-';
    let read = |part: &str| {
        let label = part.trim_end_matches(ends_label);
        let encoded = label.strip_prefix("xn--").filter(|_| label.len() <= MAX_LABEL_LENGTH);
        let readable = encoded.and_then(punycode::decode_to_string);
        readable.map_or_else(|| part.to_owned(), |readable| readable + &part[label.len()..])
    };
    decoded.split_inclusive(ends_label).map(read).collect()
}

fn is_web(scheme: &str) -> bool {
    WEB_SCHEMES.iter().any(|known| known.eq_ignore_ascii_case(scheme))
}

/// Whether an `intent:` URL has the usual form. In other forms, Android could open a host that blocklists miss.
fn is_usual_intent(url: &TargetUrl) -> bool {
    let has_valid_host = |url: &str| Parts::split(url).is_some_and(|parts| parts.check().is_ok());
    let is_page =
        |url: &str| url.split(':').next().is_some_and(is_web) && has_valid_host(url) && parse_host(url).is_some();
    // Android puts this text in front of the host. Apps don't always follow the rules for the names of schemes.
    let is_safe_scheme = |scheme: &str| {
        scheme.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+-._".contains(&byte))
            && find_unsafe(scheme).is_none()
    };
    let schemes: Vec<String> = url.intent_values("scheme=").collect();
    let fallbacks: Vec<String> = url.intent_values(FALLBACK).collect();
    let host_fits = if url.0[INTENT.len()..].starts_with('#') {
        true
    } else if schemes.iter().any(|scheme| is_web(scheme)) {
        has_valid_host(url.as_str())
    } else {
        url.host().is_some_and(|host| !host.is_empty())
    };
    host_fits
        && schemes.iter().all(|scheme| is_safe_scheme(scheme))
        && fallbacks.len() <= 1
        && fallbacks.iter().all(|fallback| is_page(fallback))
}

fn find_unsafe(scheme: &str) -> Option<&'static str> {
    UNSAFE_SCHEMES.into_iter().find(|known| known.eq_ignore_ascii_case(scheme))
}

fn parse_host(url: &str) -> Option<String> {
    Url::parse(url).ok()?.host_str().map(canonical)
}

/// Puts `https://` before a text that begins with a domain, such as `example.com/page` or `localhost:3000`.
fn with_scheme(text: &str) -> Cow<'_, str> {
    let bare = text.trim_prefix("//");
    let authority = bare.split(['/', '?', '#']).next().unwrap_or_default();
    let (host, port) = authority.split_once(':').unwrap_or((authority, "0"));
    let is_domain = (host.trim_end_matches('.').contains('.') || host == "localhost")
        && !host.starts_with('.')
        && host.chars().all(|c| c.is_ascii_alphanumeric() || "-._".contains(c) || !c.is_ascii());
    if is_domain && port.parse::<u16>().is_ok() { format!("https://{bare}").into() } else { text.into() }
}

impl FromStr for TargetUrl {
    type Err = TargetUrlError;

    fn from_str(text: &str) -> Result<Self, TargetUrlError> {
        let text = text.trim();
        if text.is_empty() {
            return Err(TargetUrlError::Empty);
        }
        check_length(text)?;
        if let Some((at, _)) = text.char_indices().find(|(_, c)| c.is_control()) {
            return Err(TargetUrlError::Unprintable { at });
        }
        let text = with_scheme(text);
        let (scheme, rest) = split_scheme(&text).ok_or(TargetUrlError::Scheme)?;
        if let Some(scheme) = find_unsafe(scheme) {
            return Err(TargetUrlError::UnsafeScheme(scheme));
        }
        let stored: Arc<str> = if is_web(scheme) {
            let parts = Parts::split(&text).ok_or(TargetUrlError::NoHost)?;
            parts.check()?;
            if text.is_ascii() && !text.contains(' ') { text.as_ref().into() } else { parts.to_ascii()?.into() }
        } else if rest.is_empty() {
            return Err(TargetUrlError::Scheme);
        } else {
            encode(&text).to_string().into()
        };
        check_length(&stored)?;
        let url = Self(stored);
        if scheme.eq_ignore_ascii_case("intent") && !is_usual_intent(&url) {
            Err(TargetUrlError::Intent)
        } else {
            Ok(url)
        }
    }
}

impl fmt::Display for TargetUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for TargetUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.0, f)
    }
}

const fn check_length(text: &str) -> Result<(), TargetUrlError> {
    if text.len() > MAX_TARGET_LENGTH { Err(TargetUrlError::TooLong { length: text.len() }) } else { Ok(()) }
}
