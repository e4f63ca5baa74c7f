//! The parts of short URLs, as people write them.

use std::borrow::Cow;

use percent_encoding::percent_decode_str;
use stint_model::links::hosts::MAX_HOST_LENGTH;
use stint_model::links::short_domain;

/// Common endings of files. None of them is a top-level domain, as `zip` and `md` are.
const FILE_TYPES: &str = "html htm shtml xhtml php asp aspx jsp cfm cgi pdf txt xml json csv ics doc docx xls xlsx ppt \
                          pptx png jpg jpeg gif svg webp mp3 mp4";

/// The host in a text such as `Go.Example:8443` or `https://bücher.example/sale`, as the server spells it.
pub fn host_in(text: &str) -> Option<String> {
    let authority = after_scheme(text).unwrap_or(text).split(['/', '?', '#']).next()?;
    short_domain::host_in(authority).filter(|host| (1..=MAX_HOST_LENGTH).contains(&host.len()))
}

/// The host and the path of a short URL. It needs no scheme, and can be just a path.
pub(crate) fn host_and_path(short_url: &str) -> (Option<&str>, &str) {
    let (has_scheme, rest) = after_scheme(short_url).map_or((false, short_url), |rest| (true, rest));
    let rest = rest.split(['?', '#']).next().unwrap_or_default();
    let (first, path) = rest.split_once('/').unwrap_or((rest, ""));
    let ends_like_host = |(_, last): (&str, &str)| last.len() > 1 && last.starts_with(char::is_alphabetic);
    let is_host = has_scheme || first.contains(':') || first.rsplit_once('.').is_some_and(ends_like_host);
    if is_host { (Some(first), path.trim_matches('/')) } else { (None, rest.trim_matches('/')) }
}

/// The text after the first `://`. Searching for a character is much faster than searching for a string.
fn after_scheme(text: &str) -> Option<&str> {
    text.match_indices(':').find_map(|(at, _)| text[at..].strip_prefix("://"))
}

pub(crate) fn decode(name: &str) -> Cow<'_, str> {
    percent_decode_str(name).decode_utf8().unwrap_or(Cow::Borrowed(name))
}

/// Whether the whole text may be one URL.
pub(crate) fn is_one_url(text: &str) -> bool {
    let scheme = text.split_once("://").map(|(scheme, _)| scheme);
    scheme.is_some_and(|scheme| !scheme.is_empty() && scheme.bytes().all(|byte| byte.is_ascii_alphabetic()))
        && !text.contains(char::is_whitespace)
}

/// Of the columns with these cells, the one to suggest for the targets: the last with a URL, because tables have the
/// old address before the new one. `None` if a path comes after it, which may be the new address as well as the name.
pub(crate) fn likely_target<T>(cells: impl Iterator<Item = (T, impl AsRef<str>)>) -> Option<T> {
    let addresses = cells.filter(|(_, cell)| is_one_url(cell.as_ref().trim()) || cell.as_ref().trim().starts_with('/'));
    addresses.last().filter(|(_, cell)| is_one_url(cell.as_ref().trim())).map(|(column, _)| column)
}

/// Whether a target begins with the name of a file, such as `prices.html`, instead of a scheme or a host.
pub(crate) fn begins_with_file(target: &str) -> bool {
    let first = target.split(['/', '?', '#']).next().filter(|first| !first.contains(':'));
    let ending = first.and_then(|first| first.rsplit_once('.')).map(|(_, ending)| ending);
    ending.is_some_and(|ending| FILE_TYPES.split(' ').any(|known| known.eq_ignore_ascii_case(ending)))
}
