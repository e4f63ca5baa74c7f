//! Builds the normalized text that a search matches: a link's code, names, target, title, notes and tags.

use unicode_normalization::UnicodeNormalization as _;

use super::{Link, LinkContent};
use crate::links::alias::Alias;
use crate::links::target_url::readable;
use crate::values::label::{Notes, Title};

/// Shorter ASCII search terms would match too many links, so they must match a whole field.
const SHORTEST_PART: usize = 3;
/// How many bytes of a target are searched. Longer ones contain data, which would make the index large and slow.
const SEARCHED_BYTES: usize = 8192;
/// A query with more words is searched as one phrase, because the database scans each link once for each word.
const MAX_WORDS: usize = 16;
/// How many bytes at each end of a long search word the database compares. Matching gets slower with the length of both
/// the word and the text.
const WORD_END: usize = 256;

/// Words that must all be in a link's text, in any order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Words(Vec<String>);

/// The text of a link with this code: a line each for its code, target, `expired_url`, names, title, notes and
/// tags, between line breaks. A URL is there as it is stored, and also in readable form if that differs.
/// `None` if it was deleted.
pub fn search_text(link: &Link, code: &str) -> Option<String> {
    let Link { key: _, alias, owner: _, version: _, created_at: _, content, naming, place: _ } = link;
    let LinkContent { url, expires_at: _, limit: _, title, notes, tags, disabled: _, options } = content.as_ref()?;
    let mut fields = vec![code.to_lowercase()];
    for url in [url].into_iter().chain(&options.expired_url) {
        let url = url.as_str().get(..SEARCHED_BYTES).unwrap_or(url.as_str());
        fields.extend([url.to_lowercase(), normalize(readable(url))]);
    }
    fields.extend(alias.iter().chain(&naming.former_codes).map(Alias::as_str).map(str::to_lowercase));
    fields.extend(title.as_ref().map(Title::as_str).map(str::to_lowercase).map(normalize));
    fields.extend(notes.as_ref().map(Notes::as_str).map(str::to_lowercase).map(normalize));
    fields.extend(tags.iter().map(str::to_lowercase).map(normalize));
    // Most targets are stored in their readable form.
    fields.dedup();
    Some(format!("\n{}\n", fields.join("\n")))
}

/// What to look for in the texts of links. A link is found if its text contains one of these: the words as typed, or in
/// readable form, also without their quotation marks and with the other apostrophe. Empty if there is nothing to search
/// for.
pub fn search_terms(typed: &str) -> Vec<Words> {
    let unquoted = without_quotes(typed);
    let mut terms = Vec::new();
    for text in [typed, &unquoted, &unquoted.replace('’', "'"), &unquoted.replace('\'', "’")] {
        for words in [Words::new(text, str::to_lowercase), Words::new(text, readable)] {
            if !terms.contains(&words) && words.0.iter().all(|word| !word.is_empty()) {
                terms.push(words);
            }
        }
    }
    terms
}

/// Whether a search for this finds only links that have it as a whole name, title or tag.
pub fn needs_whole_field(typed: &str) -> bool {
    let typed = without_quotes(typed);
    !typed.is_empty() && is_short(&typed)
}

fn without_quotes(typed: &str) -> String {
    const QUOTES: [char; 11] = ['"', '“', '”', '„', '«', '»', '\'', '‘', '’', '「', '」'];
    let words: Vec<&str> = typed.trim().split(' ').map(|word| word.trim_matches(QUOTES)).collect();
    words.join(" ").trim().to_owned()
}

impl Words {
    fn new(typed: &str, convert: fn(&str) -> String) -> Self {
        let mut words: Vec<String> = typed.split_whitespace().map(convert).map(normalize).collect();
        words.sort_unstable_by(|one, other| other.len().cmp(&one.len()).then_with(|| one.cmp(other)));
        words.dedup();
        if words.len() <= MAX_WORDS && words.iter().any(|word| !is_short(word)) {
            words.sort_by_key(|word| is_short(word));
            return Self(words);
        }
        let whole = normalize(convert(typed.trim()));
        Self(vec![if is_short(&whole) && !whole.is_empty() { field(&whole) } else { whole }])
    }

    /// Whether the text contains all words.
    pub fn are_in(&self, text: &str) -> bool {
        self.0.iter().all(|word| text.contains(word))
    }

    /// Replaces each very long word with its prefix and suffix. Every text that matched before still matches.
    #[must_use]
    pub fn shortened(&self) -> Self {
        let ends = |word: &String| match word.len() {
            length if length <= 2 * WORD_END => vec![word.clone()],
            length => {
                let (start, end) = (word.floor_char_boundary(WORD_END), word.ceil_char_boundary(length - WORD_END));
                vec![word[end..].to_owned(), word[..start].to_owned()]
            }
        };
        Self(self.0.iter().flat_map(ends).collect())
    }

    /// The words that an index can look up, the longest first. There is at least one.
    pub fn indexed(&self) -> impl Iterator<Item = &str> {
        self.all().filter(|word| !is_short(word))
    }

    /// A substring that every matching text contains, as a cheap prefilter. It has no space, because normalization
    /// turns other characters into spaces.
    pub fn clue(&self) -> &str {
        let longest = self.all().flat_map(str::split_whitespace).max_by_key(|part| part.len()).unwrap_or_default();
        &longest[..longest.floor_char_boundary(WORD_END)]
    }

    pub fn all(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(String::as_str)
    }
}

fn is_short(word: &str) -> bool {
    word.is_ascii() && word.len() < SHORTEST_PART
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
    use crate::access::OwnerId;
    use crate::links::redirect::sparse::Sparse;
    use crate::links::short_domain::Place;
    use crate::values::label::Tags;
    use crate::values::timestamp::UnixMs;

    fn text(url: &str, title: &str) -> String {
        let content = LinkContent {
            title: Some(title.parse().unwrap()),
            tags: Tags::parse(&["News", "a b"]).unwrap(),
            ..LinkContent::new(url.parse().unwrap())
        };
        let link = Link {
            key: Key::new(1).unwrap(),
            alias: Some("My-Link".parse().unwrap()),
            owner: OwnerId(1),
            version: 1,
            created_at: UnixMs::MAX,
            content: Some(content),
            naming: Sparse::default(),
            place: Place::default(),
        };
        search_text(&link, "4nBv2Kq").unwrap()
    }

    fn words(typed: &str) -> Vec<Vec<String>> {
        search_terms(typed).into_iter().map(|Words(words)| words).collect()
    }

    #[test]
    fn words_are_found_in_any_order_and_in_different_fields() {
        let text = text("https://shop.example/hats", "Summer sale on 2 days");
        for (typed, found) in [("sale summer", true), ("hats  news 2", true), ("2 on", false), ("sale winter", false)] {
            assert_eq!(search_terms(typed).iter().any(|term| term.are_in(&text)), found, "{typed}");
        }
    }

    #[test]
    fn a_database_compares_only_the_ends_of_a_long_word() {
        let long = format!("start{}end", "é".repeat(2000));
        let short = search_terms(&long)[0].shortened();
        assert_eq!(short.all().map(str::len).collect::<Vec<_>>(), [255, 255]);
        assert!(short.are_in(&long) && !short.are_in(&long[1..]));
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
                assert!(search_terms(typed).iter().any(|term| term.are_in(&text(url, title))), "{typed} in {url}");
            }
        }
    }

    #[test]
    fn short_texts_find_only_whole_fields() {
        let text = text("https://ab.example/", "x");
        for (typed, found) in [("x", true), ("a b", true), ("ab", false), ("ex", false), ("exa", true)] {
            assert_eq!(search_terms(typed).iter().any(|term| term.are_in(&text)), found, "{typed}");
        }
        assert_eq!(words("東"), [["東"]], "a word can be one character");
        assert_eq!(search_terms(" \n"), []);
        assert_eq!(tag_term("News"), "\nnews\n");
    }

    #[test]
    fn control_characters_join_no_fields_and_reach_no_database() {
        assert!(text("https://a.example/%00b%0Ac", "x").contains("\nhttps://a.example/ b c\n"));
        assert_eq!(words("a%00b\0c"), [["a%00b c"], ["a b c"]]);
    }
}
