//! Titles, notes and tags of links.

use std::fmt;
use std::str::FromStr;

/// The longest title, in characters.
pub const MAX_TITLE_LENGTH: usize = 300;
/// The longest notes, in bytes.
pub const MAX_NOTES_BYTES: usize = 2000;
/// The longest tag, in characters.
pub const MAX_TAG_LENGTH: usize = 64;
/// The maximum number of tags of a link.
pub const MAX_TAGS: usize = 20;

/// A link's title: 1 to 300 characters, without control characters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Title(Box<str>);

/// What a team writes down about a link: 1 to 2,000 bytes. Its only control characters are `\n` and tabs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Notes(Box<str>);

/// A tag: 1 to 64 characters, without control characters and commas. White space around it is removed, but
/// a stored tag may have some.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Tag(String);

/// A link's tags: at most 20, sorted, without duplicates.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tags(Box<[Tag]>);

/// Why a text can't be a title or tag.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LabelError {
    #[error("give it at least one visible character, or leave it out")]
    Empty,
    #[error("use at most {max} characters")]
    TooLong {
        /// The maximum number of characters.
        max: usize,
    },
    /// The text contains a control character. Databases refuse NUL, and terminals execute others.
    #[error("leave out control characters (a line break, a tab, \\u0000)")]
    ControlCharacter,
    #[error("leave the comma out: it separates tags")]
    Comma,
    #[error("use at most {MAX_TAGS} tags")]
    TooMany,
}

/// Why a text can't be the notes of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotesError {
    #[error("give them at least one visible character, or leave them out")]
    Empty,
    /// The text has this many bytes.
    #[error("use at most {MAX_NOTES_BYTES} bytes, not {0}; a letter with an accent or of another script has 2 to 4")]
    TooLong(usize),
    #[error("leave out control characters, except for line breaks and tabs")]
    ControlCharacter,
}

pub(crate) fn check(text: &str, max: usize) -> Result<(), LabelError> {
    if text.trim().is_empty() {
        return Err(LabelError::Empty);
    }
    if text.chars().count() > max {
        return Err(LabelError::TooLong { max });
    }
    if text.chars().any(char::is_control) {
        return Err(LabelError::ControlCharacter);
    }
    Ok(())
}

/// A tag or campaign in the form in which pages compare it: `xmas` and `Xmas` are the same there.
pub fn caseless(text: &str) -> String {
    text.trim().to_lowercase()
}

/// The `chosen` tags, plus the tags of `in_use` that differ from them only in case. At most 40, because each tag costs
/// an SQL statement.
pub fn spellings(chosen: &[String], in_use: &[String]) -> Vec<String> {
    let wanted: Vec<String> = chosen.iter().map(|tag| caseless(tag)).collect();
    let others = in_use.iter().filter(|tag| !chosen.contains(tag) && wanted.contains(&caseless(tag)));
    chosen.iter().chain(others).take(2 * MAX_TAGS).cloned().collect()
}

impl Title {
    /// Creates a title from a stored value, which was validated before.
    pub fn from_stored(title: String) -> Self {
        Self(title.into())
    }

    /// The title as given.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl Notes {
    /// Creates notes from a stored value, which was validated before.
    pub fn from_stored(notes: String) -> Self {
        Self(notes.into())
    }

    /// The text with `\n` for each line break. Browsers and spreadsheets send `\r\n`.
    pub fn unify_line_breaks(text: &str) -> String {
        text.replace("\r\n", "\n").replace('\r', "\n")
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl Tag {
    /// Removes the white space around a tag. Control characters stay, so that they are refused.
    pub fn trim(text: &str) -> &str {
        text.trim_matches(|c: char| c.is_whitespace() && !c.is_control())
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl Tags {
    /// Converts texts to tags. The result is sorted and has no duplicates.
    ///
    /// # Errors
    /// [`LabelError`] for the first text that can't be a tag, or if there are too many.
    pub fn parse<T: AsRef<str>>(texts: &[T]) -> Result<Self, LabelError> {
        let mut tags = texts.iter().map(|text| text.as_ref().parse()).collect::<Result<Vec<Tag>, _>>()?;
        tags.sort_unstable();
        tags.dedup();
        if tags.len() > MAX_TAGS { Err(LabelError::TooMany) } else { Ok(Self(tags.into())) }
    }

    /// Creates tags from stored values, which were validated before.
    pub fn from_stored(tags: Vec<String>) -> Self {
        Self(tags.into_iter().map(Tag).collect())
    }

    /// The tags without surrounding white space, which stored tags can have. Unchanged if they don't parse.
    #[must_use]
    pub fn trimmed(&self) -> Self {
        Self::parse(&self.iter().collect::<Vec<_>>()).unwrap_or_else(|_| self.clone())
    }

    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The tags, sorted.
    pub fn iter(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(Tag::as_str)
    }
}

impl FromStr for Title {
    type Err = LabelError;

    fn from_str(text: &str) -> Result<Self, LabelError> {
        check(text, MAX_TITLE_LENGTH)?;
        Ok(Self(text.into()))
    }
}

impl FromStr for Notes {
    type Err = NotesError;

    fn from_str(text: &str) -> Result<Self, NotesError> {
        let text = Self::unify_line_breaks(text);
        if text.len() > MAX_NOTES_BYTES {
            return Err(NotesError::TooLong(text.len()));
        }
        if text.trim().is_empty() {
            return Err(NotesError::Empty);
        }
        if text.chars().any(|c| c.is_control() && !matches!(c, '\n' | '\t')) {
            return Err(NotesError::ControlCharacter);
        }
        Ok(Self(text.into()))
    }
}

impl FromStr for Tag {
    type Err = LabelError;

    fn from_str(text: &str) -> Result<Self, LabelError> {
        let text = Self::trim(text);
        check(text, MAX_TAG_LENGTH)?;
        if text.contains(',') { Err(LabelError::Comma) } else { Ok(Self(text.to_owned())) }
    }
}

impl fmt::Display for Title {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Display for Notes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn titles_keep_any_visible_text() {
        for text in ["Summer sale", "été 🏖️", &"x".repeat(300), "a, b"] {
            assert_eq!(text.parse::<Title>().unwrap().as_str(), text);
        }
    }

    #[test]
    fn nul_and_other_control_characters_are_refused() {
        for text in ["a\0b", "a\nb", "a\u{7f}", "\u{85}x"] {
            assert_eq!(text.parse::<Title>(), Err(LabelError::ControlCharacter), "{text:?}");
        }
    }

    #[test]
    fn tags_are_trimmed_and_sorted_and_have_no_duplicates() {
        let tags = Tags::parse(&["b", " a", "b\u{a0}"]).unwrap();
        assert_eq!(tags.iter().collect::<Vec<_>>(), ["a", "b"]);
        assert_eq!(Tags::parse(&["a,b"]), Err(LabelError::Comma));
        let many: Vec<String> = (0..21).map(|n| n.to_string()).collect();
        assert_eq!(Tags::parse(&many), Err(LabelError::TooMany));
    }
}
