//! Builds the normalized text that a search matches: a link's code, alias, target, title and tags.

use unicode_normalization::UnicodeNormalization as _;

use super::alias::Alias;
use super::label::Title;
use super::link::Link;
use super::target_url::readable;

/// Shorter ASCII search terms would match too many links, so they must match a whole field.
const SHORTEST_PART: usize = 3;
/// How many bytes of a target are searched. Longer ones contain data, which would make the index large and slow.
const SEARCHED_BYTES: usize = 8192;

/// The text of a link with this code: a line each for its code, alias, target, title and tags, between line breaks.
/// The target is there as it is stored, and also in readable form if that differs. `None` if the link was deleted.
pub fn search_text(link: &Link, code: &str) -> Option<String> {
    let content = link.content.as_ref()?;
    let url = content.url.as_str();
    let url = url.get(..SEARCHED_BYTES).unwrap_or(url);
    let mut fields = vec![code.to_lowercase(), url.to_lowercase(), normalize(readable(url))];
    fields.extend(link.alias.as_ref().map(Alias::as_str).map(str::to_lowercase));
    fields.extend(content.title.as_ref().map(Title::as_str).map(str::to_lowercase).map(normalize));
    fields.extend(content.tags.iter().map(str::to_lowercase).map(normalize));
    // Most targets are stored in their readable form.
    fields.dedup();
    Some(format!("\n{}\n", fields.join("\n")))
}

/// What to look for in the texts of links. A link is found if its text contains one of these: the text as typed, or in
/// readable form. Empty if there is nothing to search for.
pub fn search_terms(typed: &str) -> Vec<String> {
    let typed = typed.trim();
    let mut terms = vec![normalize(typed.to_lowercase()), normalize(readable(typed))];
    terms.dedup();
    terms.retain(|term| !term.is_empty());
    let is_short = |term: &str| term.is_ascii() && term.len() < SHORTEST_PART;
    terms.into_iter().map(|term| if is_short(&term) { field(&term) } else { term }).collect()
}

/// What to look for to find links with this tag. The search ignores case, so it also finds similar tags.
pub fn tag_term(tag: &str) -> String {
    field(&normalize(tag.to_lowercase()))
}

/// Matches only a whole field.
fn field(text: &str) -> String {
    format!("\n{text}\n")
}

/// Composes accents with their letters, which macOS writes separately. Control characters become spaces, because a line
/// break separates fields, and Postgres refuses NUL.
fn normalize(text: String) -> String {
    if text.bytes().all(|byte| matches!(byte, b' '..=b'~')) {
        return text;
    }
    text.nfc().map(|character| if character.is_control() { ' ' } else { character }).collect()
}

#[cfg(test)]
mod tests {
    use stint_idgen::Key;

    use super::*;
    use crate::domain::access::OwnerId;
    use crate::domain::label::Tags;
    use crate::domain::link::LinkContent;
    use crate::domain::sparse::Sparse;
    use crate::domain::timestamp::UnixMs;

    fn text(url: &str, title: &str) -> String {
        let content = LinkContent {
            url: url.parse().unwrap(),
            expires_at: None,
            limit: None,
            title: Some(title.parse().unwrap()),
            tags: Tags::parse(&["News", "a b"]).unwrap(),
            disabled: None,
            options: Sparse::default(),
        };
        let link = Link {
            key: Key::new(1).unwrap(),
            alias: Some("My-Link".parse().unwrap()),
            owner: OwnerId(1),
            version: 1,
            created_at: UnixMs::MAX,
            content: Some(content),
            naming: Sparse::default(),
        };
        search_text(&link, "4nBv2Kq").unwrap()
    }

    #[test]
    fn a_text_has_a_line_for_each_field() {
        assert_eq!(
            text("https://Example.com/a", "Summer 🎁"),
            "\n4nbv2kq\nhttps://example.com/a\nmy-link\nsummer 🎁\nnews\na b\n"
        );
        assert_eq!(
            text("https://xn--bcher-kva.example/%C3%84", "x").lines().skip(2).take(2).collect::<Vec<_>>(),
            ["https://xn--bcher-kva.example/%c3%84", "https://bücher.example/ä"]
        );
    }

    #[test]
    fn composed_and_separate_accents_are_the_same() {
        let separate = "Cafe\u{301}";
        for (url, title) in [("https://a.example/Cafe%CC%81", "x"), ("https://a.example/", separate)] {
            for typed in ["café", "CAFÉ", separate, "caf%C3%A9", "cafe%CC%81"] {
                assert!(search_terms(typed).iter().any(|term| text(url, title).contains(term)), "{typed} in {url}");
            }
        }
    }

    #[test]
    fn short_texts_find_only_whole_fields() {
        let text = text("https://ab.example/", "x");
        for (typed, found) in [("x", true), ("a b", true), ("ab", false), ("ex", false), ("exa", true)] {
            assert_eq!(search_terms(typed).iter().any(|term| text.contains(term)), found, "{typed}");
        }
        assert_eq!(search_terms("東"), ["東"], "a word can be one character");
        assert_eq!(search_terms(" \n"), [""; 0]);
        assert_eq!(tag_term("News"), "\nnews\n");
    }

    #[test]
    fn control_characters_join_no_fields_and_reach_no_database() {
        assert!(text("https://a.example/%00b%0Ac", "x").contains("\nhttps://a.example/ b c\n"));
        assert_eq!(search_terms("a%00b\nc"), ["a%00b c", "a b c"]);
    }
}
