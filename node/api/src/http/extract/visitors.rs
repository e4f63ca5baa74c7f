//! Reads what a request says about its sender: whether it is a person or a program, where it comes from, whether it is
//! a prefetch, and whether the client wants a page or JSON.

use std::net::IpAddr;

use axum::http::{HeaderMap, HeaderValue, Uri, header};
use stint_clicks::{Agent, Profile};

use crate::http::state::IdApi;

/// The longest referrer in a hidden form field, in bytes. The statistics truncate it further.
const MAX_ORIGIN: usize = 100;

/// The query parameter that marks a click as a QR scan. Printed QR codes contain it, so it must never change.
pub(crate) const SCAN_MARKER: &str = "_qr";

/// Whether this parameter of a query is the [`SCAN_MARKER`]. Forms and some apps add a `=`.
pub(crate) fn is_scan_marker(parameter: &str) -> bool {
    matches!(parameter.strip_prefix(SCAN_MARKER), Some("" | "="))
}

/// The same, also with the plus that asks for a preview.
pub(crate) fn is_of_scan(parameter: &str) -> bool {
    is_scan_marker(without_plus(parameter).unwrap_or(parameter))
}

/// Whether somebody has added a plus to the address of a QR code, which ends with the [`SCAN_MARKER`].
#[inline]
pub(crate) fn previews_scan(uri: &Uri) -> bool {
    uri.query().and_then(without_plus).and_then(|query| query.rsplit('&').next()).is_some_and(is_scan_marker)
}

/// The text before a final plus. `None` if there is none.
pub(crate) fn without_plus(text: &str) -> Option<&str> {
    ["+", "%2B", "%2b"].iter().find_map(|plus| text.strip_suffix(plus))
}

/// Whether the client is a browser that wants a page.
pub(crate) fn wants_html(headers: &HeaderMap) -> bool {
    accept(headers).is_some_and(|accept| accept.contains("text/html"))
}

/// Whether the client asks for JSON.
pub(crate) fn wants_json(headers: &HeaderMap) -> bool {
    accept(headers).is_some_and(|accept| accept.contains("json") && !accept.contains("text/html"))
}

fn accept(headers: &HeaderMap) -> Option<&str> {
    headers.get(header::ACCEPT)?.to_str().ok()
}

/// The client, according to its `User-Agent`.
pub(crate) fn agent(headers: &HeaderMap) -> Agent {
    Agent::parse(headers.get(header::USER_AGENT).map_or(&b""[..], HeaderValue::as_bytes))
}

/// The scheme and host in `Referer`. The password and confirmation pages pass them on in a hidden field.
pub(crate) fn origin(headers: &HeaderMap) -> Option<&str> {
    let url = headers.get(header::REFERER)?.to_str().ok()?;
    let host = url.find("://")? + "://".len();
    let end = url[host..].find(['/', '?', '#']).map_or(url.len(), |length| host + length);
    Some(&url[..end.min(MAX_ORIGIN)])
}

/// Sets `Referer` to the origin that the password or confirmation page passed on, so the click counts for that site.
pub(crate) fn restore_origin(headers: &mut HeaderMap, origin: Option<&str>) {
    if let Some(origin) = origin.and_then(|origin| HeaderValue::from_str(origin).ok()) {
        headers.insert(header::REFERER, origin);
    }
}

/// What a browser says about itself and its user, for the statistics. `None` if the user doesn't want to be tracked
/// (Global Privacy Control, Do Not Track).
pub(crate) fn profile<'a>(
    headers: &'a HeaderMap,
    query: Option<&'a str>,
    sender: Option<IpAddr>,
    country: Option<[u8; 2]>,
) -> Option<Profile<'a>> {
    let (mut agent, mut referrer, mut language) = (None, None, None);
    // One pass costs less than looking each header up.
    for (name, value) in headers {
        let first = match name.as_str() {
            "sec-gpc" | "dnt" if value == "1" => return None,
            "user-agent" => &mut agent,
            "referer" => &mut referrer,
            "accept-language" => &mut language,
            _ => continue,
        };
        first.get_or_insert(value.as_bytes());
    }
    Some(Profile {
        sender,
        country,
        agent: agent.unwrap_or_default(),
        referrer: referrer.unwrap_or_default(),
        language: language.unwrap_or_default(),
        query: query.unwrap_or_default().as_bytes(),
    })
}

/// The country that a trusted proxy has named, in capital letters. Cloudflare sends `XX` if it doesn't know it.
#[inline]
pub(crate) fn named_country(api: &IdApi, headers: &HeaderMap, peer: Option<IpAddr>) -> Option<[u8; 2]> {
    let value = headers
        .get(api.settings.country_header.as_ref()?)
        .filter(|_| peer.is_some_and(|it| api.clients.is_proxy(it)))?;
    let code = <[u8; 2]>::try_from(value.as_bytes()).ok()?.map(|letter| letter.to_ascii_uppercase());
    (code.iter().all(u8::is_ascii_uppercase) && code != *b"XX").then_some(code)
}

/// Whether a browser prefetches the link before a click. On the click it sends the request again, unless the prefetch
/// returned a page.
pub(crate) fn is_prefetch(headers: &HeaderMap) -> bool {
    headers.iter().any(|(name, value)| match name.as_str() {
        "sec-purpose" | "purpose" | "x-moz" => value.as_bytes().starts_with(b"prefetch"),
        "x-purpose" => value.as_bytes().starts_with(b"preview"),
        _ => false,
    })
}
