//! Custom aliases, and the words that are reserved for Stint's own pages.

pub mod length;

use std::borrow::{Borrow, Cow};
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use unicode_normalization::UnicodeNormalization as _;
use unicode_normalization::char::is_combining_mark;
use unicode_security::{GeneralSecurityProfile as _, skeleton};

use crate::values::domain_id::DomainId;

/// The longest alias, in characters.
pub(crate) const MAX_ALIAS_LENGTH: usize = 64;
/// The maximum number of parts between slashes. It limits the lookups for a path that is longer than its link's name.
pub const MAX_SEGMENTS: usize = 4;

/// Words that can't be aliases, in upper or lower case, because Stint's own pages have these paths. Some are for future
/// pages.
pub(crate) const RESERVED_WORDS: [&str; 12] =
    ["api", "docs", "health", "rest", "ui", "static", "admin", "login", "logout", "metrics", "livez", "readyz"];

/// The reserved words that an operator can allow as aliases on a further domain, where Stint doesn't need these pages.
/// The database stores each word's index, so keep the order.
const OWN_WORDS: [&str; 4] = ["docs", "admin", "health", "login"];

/// File names that can't be aliases: files that browsers and crawlers request unasked, and the OpenAPI document.
const RESERVED_FILES: [&str; 4] = ["favicon.ico", "robots.txt", "sitemap.xml", "openapi.json"];
/// Punctuation that often follows a link in a sentence, and the invisible marks that apps add to right-to-left text. No
/// alias ends with one of these.
const PUNCTUATION: &str = ".,;:!?)]}>'\"`*/…”’»。、，！？）」』】》；：\
    \u{60c}\u{61b}\u{61f}\u{6d4}\u{964}\
    \u{61c}\u{200b}\u{200e}\u{200f}\u{202a}\u{202b}\u{202c}\u{202d}\u{202e}\u{2060}\u{2066}\u{2067}\u{2068}\u{2069}\u{feff}";

/// A custom name for a link, such as `spring-sale`, `2023/review`, `v1.2` or `весна`. See [`is_well_formed`].
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Alias(Box<str>);

/// A requested alias that may begin with a reserved word such as `docs` (see [`OwnWords`]). The use case decides
/// whether that is allowed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WantedAlias(pub Alias);

/// A bit set of the reserved words `docs`, `admin`, `health` and `login`. An operator can allow them as aliases on a
/// further domain.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OwnWords(pub i64);

impl OwnWords {
    /// The set with the word that is the first segment of `name`, ignoring case. Empty for other names.
    pub fn of(name: &str) -> Self {
        let first = first_segment(name);
        Self(OWN_WORDS.iter().position(|word| word.eq_ignore_ascii_case(first)).map_or(0, |at| 1 << at))
    }

    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Whether the two sets intersect.
    pub const fn meets(self, other: Self) -> bool {
        self.0 & other.0 != 0
    }
}

/// Why a text can't be an alias.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AliasError {
    #[error("give the alias at least one character, or leave it out")]
    Empty,
    #[error("use at most {MAX_ALIAS_LENGTH} characters")]
    TooLong,
    #[error("use only letters, digits, `_`, `-`, `.` and `/`")]
    BadCharacter,
    /// A slash or dot is in a place where browsers or mail programs would remove it, or there are too many slashes.
    #[error("use `/` and `.` only between other characters, and at most {} slashes", MAX_SEGMENTS - 1)]
    BadSeparator,
    /// The text is a reserved word, or starts with `_`.
    #[error("this name is reserved for Stint's own pages; choose another one")]
    Reserved,
}

/// Whether a code or alias is reserved for Stint's own pages.
pub fn is_reserved(name: &str) -> bool {
    let first = first_segment(name);
    name.starts_with('_')
        // Browsers request many sizes, such as `apple-touch-icon-120x120.png`. Only `.png` names are reserved, because
        // existing links have other names with this prefix.
        || first.strip_suffix(".png").is_some_and(|stem| stem.starts_with("apple-touch-icon"))
        || RESERVED_WORDS.iter().chain(&RESERVED_FILES).any(|word| word.eq_ignore_ascii_case(first))
}

/// Whether `name` has 1 to 64 characters: letters and digits of any modern script, `_` and `-`, with `.` and `/`
/// between them. This is true for every code, too.
pub fn is_well_formed(name: &str) -> bool {
    check(name).is_ok()
}

/// Normalizes `name` to Unicode NFC, the form in which aliases are stored.
pub fn compose(name: &str) -> Cow<'_, str> {
    if name.is_ascii() { name.into() } else { name.nfc().collect() }
}

/// Removes punctuation and spaces that were copied together with a link.
pub fn trim_punctuation(name: &str) -> &str {
    name.trim_end_matches(|last: char| last.is_whitespace() || PUNCTUATION.contains(last))
}

/// Calls `find` with `name` as it is stored for `domain`, such as `3 sale` (see [`Alias::on`]), without allocating.
/// `None` if the name doesn't fit the stack buffer.
pub fn with_name_on<T>(domain: DomainId, name: &str, find: impl FnOnce(&[u8]) -> Option<T>) -> Option<T> {
    /// The name's offset in the buffer. It leaves room for the longest domain ID and a space.
    const NAME: usize = 11;
    let mut text = [b' '; NAME + MAX_ALIAS_LENGTH];
    text.get_mut(NAME..NAME + name.len())?.copy_from_slice(name.as_bytes());
    let (mut start, mut number) = (NAME - 1, domain.get().unsigned_abs());
    while number > 0 {
        start -= 1;
        text[start] = b"0123456789"[(number % 10) as usize];
        number /= 10;
    }
    find(&text[start..NAME + name.len()])
}

fn first_segment(name: &str) -> &str {
    name.split_once('/').map_or(name, |(first, _)| first)
}

fn check(name: &str) -> Result<(), AliasError> {
    // Unicode's profile for identifiers (UTS #39) has no invisible, obsolete or decorative letters.
    let is_letter = |c: char| (c.is_alphanumeric() || is_combining_mark(c)) && c.identifier_allowed();
    let is_bad_segment = |segment: &str| segment.is_empty() || segment.starts_with('.') || segment.ends_with('.');
    if name.is_empty() {
        Err(AliasError::Empty)
    } else if name.chars().count() > MAX_ALIAS_LENGTH {
        Err(AliasError::TooLong)
    } else if !name.chars().all(|c| c.is_ascii_alphanumeric() || "_-./".contains(c) || is_letter(c)) {
        Err(AliasError::BadCharacter)
    } else if name.split('/').count() > MAX_SEGMENTS || name.split('/').any(is_bad_segment) {
        Err(AliasError::BadSeparator)
    } else {
        Ok(())
    }
}

impl Alias {
    /// Creates an alias from a stored value, which was validated before.
    pub fn from_stored(alias: String) -> Self {
        Self(alias.into())
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// A name that is equal for all aliases that look alike, such as `paypal` and `paypa1` (the skeleton of UTS #39).
    /// It is stored like an alias. Because of its space, it can't be requested as one.
    #[must_use]
    pub fn look_alike_form(&self) -> Self {
        Self("look ".chars().chain(skeleton(&self.0)).collect())
    }

    /// A name that is equal for all aliases that differ only in case: `Sale` gives `case sale`.
    #[must_use]
    pub fn caseless_form(&self) -> Self {
        Self(format!("case {}", self.0.to_lowercase()).into())
    }

    /// The alias as it is stored for `domain`. A further domain adds its ID and a space as a prefix, as in `3 sale`.
    /// Because of the space, no visitor can request the stored form.
    pub fn on(&self, domain: Option<DomainId>) -> Cow<'_, Self> {
        domain.map_or(Cow::Borrowed(self), |domain| Cow::Owned(Self(format!("{domain} {self}").into())))
    }

    /// The lower and upper bound for a range scan over the stored names of `domain`.
    pub fn bounds_on(domain: DomainId) -> (String, String) {
        (format!("{domain} "), format!("{domain}!"))
    }
}

impl FromStr for Alias {
    type Err = AliasError;

    fn from_str(text: &str) -> Result<Self, AliasError> {
        let text = compose(text);
        check(&text)?;
        let imitates = |word: &&str| skeleton(word).eq(skeleton(first_segment(&text)));
        if is_reserved(&text) || (!text.is_ascii() && RESERVED_WORDS.iter().any(imitates)) {
            return Err(AliasError::Reserved);
        }
        Ok(Self(text.into()))
    }
}

impl FromStr for WantedAlias {
    type Err = AliasError;

    fn from_str(text: &str) -> Result<Self, AliasError> {
        match text.parse::<Alias>() {
            Err(AliasError::Reserved) if !OwnWords::of(text).is_empty() => Ok(Self(Alias(compose(text).into()))),
            parsed => parsed.map(Self),
        }
    }
}

impl Borrow<str> for Alias {
    fn borrow(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Alias {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ordinary_aliases_are_kept_as_given() {
        for text in [
            "a",
            "summer1",
            "my-link_2026",
            &"x".repeat(64),
            "-",
            "Api1",
            "apple-touch-icon-guide",
            "2023/review",
            "v1.2",
            "весна",
            "東京",
            "हिन्दी",
        ] {
            assert_eq!(text.parse::<Alias>().unwrap().as_str(), text);
        }
    }

    #[test]
    fn a_name_on_a_further_domain_has_the_same_text_with_and_without_allocating() {
        let alias: Alias = "x".repeat(MAX_ALIAS_LENGTH).parse().unwrap();
        for domain in [1, 10, 907, i32::MAX].map(|number| DomainId::new(number).unwrap()) {
            let stored = alias.on(Some(domain)).to_string();
            assert!(!is_well_formed(&stored));
            assert_eq!(with_name_on(domain, alias.as_str(), |text| Some(text.to_vec())), Some(stored.into_bytes()));
        }
    }

    #[test]
    fn reserved_words_are_refused_in_any_case() {
        for text in
            ["api", "API", "ReadyZ", "_x", "_", "metrics", "ui/x", "robots.txt", "apple-touch-icon.png", "l\u{43e}gin"]
        {
            assert_eq!(text.parse::<Alias>(), Err(AliasError::Reserved), "{text}");
        }
    }

    #[test]
    fn invalid_characters_and_lengths_are_refused() {
        assert_eq!("".parse::<Alias>(), Err(AliasError::Empty));
        assert_eq!("x".repeat(65).parse::<Alias>(), Err(AliasError::TooLong));
        for text in ["/a", "a/", "a//b", "a/../b", ".a", "a.", "a/b/c/d/e"] {
            assert_eq!(text.parse::<Alias>(), Err(AliasError::BadSeparator), "{text}");
        }
        for text in ["a b", "a+", "a%", "a?", "a\\b", "a\0", "a\u{200d}", "a\u{202e}", "a\u{3164}", "ａ"] {
            assert_eq!(text.parse::<Alias>(), Err(AliasError::BadCharacter), "{text}");
        }
    }
}
