//! Reads where a visitor comes from: the host of `Referer`, the first language of `Accept-Language`, and the UTM
//! parameters of the short URL and the target.

use stint_model::links::statistics::values::Kind;
use url::form_urlencoded;

const UTM: [(&str, Kind); 5] = [
    ("utm_source", Kind::UtmSource),
    ("utm_medium", Kind::UtmMedium),
    ("utm_campaign", Kind::UtmCampaign),
    ("utm_term", Kind::UtmTerm),
    ("utm_content", Kind::UtmContent),
];

/// The host of a URL in `Referer`, without `www.`. Apps send the name of their package. Empty if there is none.
pub(super) fn referrer(header: &[u8]) -> String {
    let scheme = header.windows(3).position(|part| part == b"://");
    let Some(rest) = scheme.and_then(|length| std::str::from_utf8(header).ok()?.get(length + 3..)) else {
        return String::new();
    };
    let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
    let host = authority.rsplit('@').next().unwrap_or_default().split(':').next().unwrap_or_default();
    let is_valid = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-' | b'_');
    if !host.bytes().all(is_valid) {
        return String::new();
    }
    let host = host.trim_end_matches('.').to_ascii_lowercase();
    host.strip_prefix("www.").map(str::to_owned).unwrap_or(host)
}

/// The first language in `Accept-Language`, such as `en`, without its region.
pub(super) fn language(header: &[u8]) -> Option<String> {
    let first = header.split(|byte| matches!(byte, b',' | b';' | b'-' | b'_')).next()?.trim_ascii();
    let is_language = (2..=3).contains(&first.len()) && first.iter().all(u8::is_ascii_alphabetic);
    is_language.then(|| String::from_utf8_lossy(first).to_ascii_lowercase())
}

/// The UTM parameters of a click, from the queries of the short URL (`own`) and the target URL. The first value of each
/// parameter wins, and the short URL comes first.
pub(super) fn campaign(own: &[u8], of_target: &[u8]) -> Vec<(Kind, String)> {
    let mut found: Vec<(Kind, String)> = Vec::new();
    for query in [own, of_target].into_iter().filter(|query| query.windows(4).any(|part| part == b"utm_")) {
        for (name, value) in form_urlencoded::parse(query) {
            let Some((_, kind)) = UTM.into_iter().find(|(known, _)| *known == name) else { continue };
            let value = printable(&value);
            if !value.is_empty() && found.iter().all(|(other, _)| *other != kind) {
                found.push((kind, value));
            }
        }
    }
    found
}

/// The text without control characters, which databases and terminals can't take, and without spaces around it.
fn printable(text: &str) -> String {
    let text: String = text.chars().filter(|c| !c.is_control()).collect();
    text.trim().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_host_of_a_referrer_is_kept() {
        for (header, host) in [
            ("https://www.Example.com/private?q=secret", "example.com"),
            ("https://news.example.com", "news.example.com"),
            ("http://user:password@example.com:8080/", "example.com"),
            ("android-app://com.example.mail/", "com.example.mail"),
            ("https://xn--bcher-kva.example./", "xn--bcher-kva.example"),
            ("https://<script>.example/", ""),
            ("https://[2001:db8::1]/", ""),
            ("about:blank", ""),
            ("", ""),
        ] {
            assert_eq!(referrer(header.as_bytes()), host, "{header}");
        }
        assert_eq!(referrer(b"https://\xff.example/"), "");
    }

    #[test]
    fn the_first_language_counts_without_its_region() {
        for (header, expected) in [
            ("de-AT,de;q=0.9,en;q=0.8", Some("de")),
            ("EN", Some("en")),
            (" fil;q=0.5", Some("fil")),
            ("zh_CN", Some("zh")),
            ("*", None),
            ("<b>", None),
            ("", None),
        ] {
            assert_eq!(language(header.as_bytes()).as_deref(), expected, "{header:?}");
        }
    }

    #[test]
    fn utm_parameters_are_decoded_and_others_ignored() {
        let found = campaign(b"utm_source=news%20letter&x=1&utm_campaign=Fr%C3%BChling+26%00&utm_term=&utm_x=2", b"");
        let expected = [(Kind::UtmSource, "news letter"), (Kind::UtmCampaign, "Frühling 26")];
        assert_eq!(found, expected.map(|(kind, value)| (kind, value.to_owned())));
        assert_eq!(campaign(b"continue=1", b""), []);
    }

    #[test]
    fn each_parameter_of_the_short_url_wins_over_that_of_the_target_and_counts_once() {
        let found =
            campaign(b"utm_source=poster&utm_source=again&utm_campaign=", b"utm_source=mail&utm_campaign=xmas&");
        assert_eq!(found, [(Kind::UtmSource, "poster".to_owned()), (Kind::UtmCampaign, "xmas".to_owned())]);
    }
}
