//! The version of a link in HTTP: `ETag` in responses, and `If-Match` in requests.

use axum::http::{HeaderMap, HeaderName, header};
use stint_model::links::link::Link;
use stint_model::links::ports::link_store::Expected;
use utoipa::IntoParams;

/// The header `If-Match`, for the OpenAPI document.
#[derive(IntoParams)]
#[into_params(parameter_in = Header)]
#[expect(dead_code, reason = "it only describes a header in the OpenAPI document")]
pub(crate) struct IfMatch {
    /// The link's `ETag`, such as `"3"`. If the link has another version, nothing is changed, and the status is 412.
    #[param(rename = "If-Match", nullable = false)]
    if_match: Option<String>,
}

/// The header `ETag` for a link. Visits and clicks don't change it.
pub(crate) fn etag(link: &Link) -> [(HeaderName, String); 1] {
    [(header::ETAG, format!("\"{}\"", link.version))]
}

/// The versions that `If-Match` names. A tag that isn't one of ours matches no version.
pub(crate) fn expected(headers: &HeaderMap) -> Expected {
    let lines = headers.get_all(header::IF_MATCH).iter().map(|line| line.to_str().unwrap_or_default());
    let tags: Vec<&str> = lines.flat_map(|line| line.split(',')).map(str::trim).collect();
    if tags.is_empty() || tags.contains(&"*") {
        return Expected::Any;
    }
    Expected::OneOf(tags.into_iter().filter_map(version).collect())
}

/// Proxies that compress a response turn `"3"` into `W/"3"` or `"3-gzip"`, and shells remove the quotes.
fn version(tag: &str) -> Option<i64> {
    tag.trim_start_matches("W/").trim_matches('"').split('-').next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn if_match_is_read_as_clients_and_proxies_write_it() {
        let read = |lines: &[&str]| {
            let headers: HeaderMap = lines.iter().map(|line| (header::IF_MATCH, line.parse().unwrap())).collect();
            expected(&headers)
        };
        assert_eq!([read(&[]), read(&["*"])], [Expected::Any, Expected::Any]);
        assert_eq!(read(&[r#""1", W/"2","3-gzip""#, "4"]), Expected::OneOf(vec![1, 2, 3, 4]));
        for unknown in ["", "\"\"", "\"*\"", "\"abc\"", "\"-1\"", "\"99999999999999999999\""] {
            assert_eq!(read(&[unknown]), Expected::OneOf(Vec::new()), "{unknown}");
        }
    }
}
