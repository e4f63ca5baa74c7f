//! How the HTTPS port differs from the plain one.

use axum::http::{HeaderMap, HeaderName, HeaderValue, header};

/// The answer to plain HTTP. A redirect would hide that the client has just sent its API key in clear text.
pub(super) const NOT_HTTPS: &str = concat!(
    "HTTP/1.1 400 Bad Request\r\ncontent-type: application/problem+json\r\nconnection: close\r\n\r\n",
    r#"{"type":"/docs/problems/https-required","title":"This port needs HTTPS","status":400,"#,
    r#""detail":"this port speaks HTTPS, but got plain HTTP: use https:// in the address","request_id":"none"}"#,
    "\n"
);

/// Tells handlers the scheme in the same way as a proxy does.
pub(super) fn mark_request(headers: &mut HeaderMap) {
    const FORWARDED_PROTO: HeaderName = HeaderName::from_static("x-forwarded-proto");
    const HTTPS: HeaderValue = HeaderValue::from_static("https");
    headers.insert(FORWARDED_PROTO, HTTPS);
}

/// Adds `Secure` to a response's cookies. Browsers ignore ports, and would otherwise send them to the plain port too.
pub(super) fn secure_cookies(headers: &mut HeaderMap) {
    const SECURE: &[u8] = b"; Secure";
    for (name, value) in headers {
        if name == header::SET_COOKIE && !value.as_bytes().ends_with(SECURE) {
            *value = HeaderValue::from_bytes(&[value.as_bytes(), SECURE].concat()).expect("both parts are valid");
        }
    }
}
