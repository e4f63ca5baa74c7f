//! Builds the fallback redirect for unknown codes from a URL such as `https://old.example/{path}`, so that the
//! shortener that Stint replaced can answer.

use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};

use crate::links::redirect::forward;
use crate::links::target_url::TargetUrl;

/// Stands for the requested path, without its first slash.
pub const REQUESTED_PATH: &str = "{path}";
/// Browsers read a backslash as a slash.
const IN_PATH: &AsciiSet = &CONTROLS.add(b' ').add(b'\\').add(b'?').add(b'#');
const IN_VALUE: &AsciiSet = &IN_PATH.add(b'&').add(b';').add(b'=').add(b'+');

/// `url` with the percent-encoded `path` in place of its first [`REQUESTED_PATH`], and with the parameters of `query`.
/// A URL without the placeholder stays as it is. `None` if `path` has a `..` segment.
///
/// Only text after the host is replaced, so no request can change the host.
pub fn with_request(url: &TargetUrl, path: &str, query: &str) -> Option<TargetUrl> {
    let (scheme, host, rest) = url.around_host();
    let Some((before, after)) = rest.split_once(REQUESTED_PATH).filter(|(before, _)| before.contains(['/', '?', '#']))
    else {
        return Some(url.clone());
    };
    forward(url, path, std::iter::empty())?;
    let escaped = if before.contains(['?', '#']) { IN_VALUE } else { IN_PATH };
    let path = utf8_percent_encode(path.trim_start_matches('/'), escaped);
    forward(&TargetUrl::from_stored(&format!("{scheme}{host}{before}{path}{after}")), "", query.split('&'))
}
