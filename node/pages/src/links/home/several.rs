//! Finds out whether a field for one URL has several. Browsers replace the line breaks of a pasted list with spaces, or
//! drop them. A URL can contain spaces and other URLs too, so this is a guess that the visitor can overrule.

use stint_api::format::without_scheme;
use stint_model::links::target_url::TargetUrl;

use crate::links::form::unwrapped;

/// After these characters, a URL is a part of the one before it, as in `?next=https://…` or `git+https://…`.
const EMBEDDING: [char; 5] = ['=', '?', '#', ':', '+'];
/// The Wayback Machine, whose URLs end with the archived page's URL and must not be split.
const ARCHIVE: &str = "web.archive.org/";

/// The URLs in the text.
pub(super) fn split(text: &str) -> Vec<String> {
    let mut urls: Vec<String> = Vec::new();
    let mut has_path = false;
    // Mail programs put `<` and `>` around each URL of a list.
    let text = if text.trim_start().starts_with('<') { text.replace(['<', '>'], " ") } else { text.to_owned() };
    for word in text.split_whitespace().map(unwrapped).flat_map(cut_before_schemes) {
        match urls.last_mut() {
            // Words before the first URL, such as `see` or `(`, aren't links.
            None if word.trim_end_matches([',', ';']).parse::<TargetUrl>().is_err() => {}
            Some(last) if !begins_url(word, has_path) => last.extend([" ", word]),
            _ => {
                has_path = without_scheme(word).contains('/');
                urls.push(word.to_owned());
            }
        }
    }
    urls.iter().map(|url| url.trim_end_matches([',', ';', ' ']).trim_end_matches(" .").to_owned()).collect()
}

/// Whether `word` starts a new URL. After a URL with a path, `report.pdf` counts as part of a file name, not as a host.
fn begins_url(word: &str, is_after_path: bool) -> bool {
    (!is_after_path || word.contains('/') || word.starts_with("www."))
        && word.trim_end_matches([',', ';']).parse::<TargetUrl>().is_ok_and(|url| url.is_web())
}

fn cut_before_schemes(word: &str) -> Vec<&str> {
    let (mut parts, mut start) = (Vec::new(), 0);
    for (at, _) in word.match_indices("http") {
        let (before, rest) = (&word[start..at], &word[at..]);
        let is_embedded = before.is_empty() || before.ends_with(EMBEDDING) || is_archive(before);
        if (rest.starts_with("http://") || rest.starts_with("https://")) && !is_embedded {
            parts.push(before);
            start = at;
        }
    }
    parts.push(&word[start..]);
    parts
}

fn is_archive(url: &str) -> bool {
    ["", "http://", "https://"].iter().any(|scheme| url.strip_prefix(scheme).is_some_and(|it| it.starts_with(ARCHIVE)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pasted_list_is_split_whatever_became_of_its_line_breaks() {
        let urls = ["https://a.example/", "http://b.example/x?y=1", "https://c.example", "https://d.example/é"];
        for separator in ["", " ", "  ", "\r\n", "\t", ",", ", ", " ; "] {
            assert_eq!(split(&urls.join(separator)), urls, "{separator:?}");
        }
        let bare = ["a.example", "b.example", "c.example/my report.pdf", "www.d.example", "e.example/x"];
        assert_eq!(split(&bare.join(" ")), bare);
    }

    #[test]
    fn brackets_quotes_and_words_around_urls_are_no_links() {
        for text in ["<https://a.example/>", "“https://a.example/”,", "(https://a.example/)", "see https://a.example/"]
        {
            assert_eq!(split(text), ["https://a.example/"], "{text}");
        }
        for text in ["<https://a.example/><https://b.example/>", "\"https://a.example/\", \"https://b.example/\""] {
            assert_eq!(split(text), ["https://a.example/", "https://b.example/"], "{text}");
        }
    }

    #[test]
    fn a_url_with_spaces_or_another_url_in_it_is_one() {
        for url in [
            "example.com/annual report v1.2 final.pdf",
            "https://a.example/login?next=https://b.example/",
            "https://web.archive.org/web/2020/https://b.example/",
            "git+https://a.example/repository",
            "https://a.example/about-http",
            "mailto:a@example.com?subject=Re: hello",
        ] {
            assert_eq!(split(url), [url]);
        }
    }
}
