//! Shortens an old and a new text so that the part in which they differ stays visible.

/// How many characters are kept at each end of a long text that both have in common.
const CONTEXT: usize = 30;
/// The same for a text that differs.
const DIFFERENCE: usize = 100;

/// The old text is `before`, `old` and `after`, and the new one has `new` in the middle.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Excerpt {
    pub before: String,
    pub old: String,
    pub new: String,
    pub after: String,
}

impl Excerpt {
    pub(super) fn of(old: &str, new: &str) -> Self {
        let start = common(old.chars(), new.chars());
        let end = common(old[start..].chars().rev(), new[start..].chars().rev());
        Self {
            before: ends_of(&old[..start], CONTEXT),
            old: abridged(&old[start..old.len() - end]),
            new: abridged(&new[start..new.len() - end]),
            after: ends_of(&old[old.len() - end..], CONTEXT),
        }
    }
}

/// How many bytes two texts share at their beginning. A word that differs is left out whole, unless it is long.
fn common(mut one: impl Iterator<Item = char>, mut other: impl Iterator<Item = char>) -> usize {
    let (mut shared, mut word) = (0, 0);
    loop {
        match (one.next(), other.next()) {
            (Some(own), Some(its)) if own == its => {
                shared += own.len_utf8();
                word = if own.is_alphanumeric() { word + own.len_utf8() } else { 0 };
            }
            (own, its) if word <= CONTEXT && own.into_iter().chain(its).any(char::is_alphanumeric) => {
                return shared - word;
            }
            _ => return shared,
        }
    }
}

pub(super) fn abridged(text: &str) -> String {
    ends_of(text, DIFFERENCE)
}

/// The first and the last `kept` characters, with `…` for the rest.
fn ends_of(text: &str, kept: usize) -> String {
    match text.char_indices().nth(kept).zip(text.char_indices().nth_back(kept - 1)) {
        Some(((head, _), (tail, _))) if head + CONTEXT / 3 < tail => format!("{}…{}", &text[..head], &text[tail..]),
        _ => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_differing_words_are_marked_and_only_long_parts_are_cut() {
        let (long, end) = ("é/".repeat(500), "é/".repeat(15));
        for (old, new, expected) in [
            ("a.test/fair-2026?x=1", "a.test/fair-2027?x=1", "a.test/fair-[2026|2027]?x=1"),
            ("print", "print, web", "print[|, web]"),
            ("a a", "a a a", "a a[| a]"),
            ("aa", "aaa", "[aa|aaa]"),
            (&format!("{long}1-{long}"), &format!("{long}2+{long}"), &format!("{end}…{end}[1-|2+]{end}…{end}")),
        ] {
            let Excerpt { before, old, new, after } = Excerpt::of(old, new);
            assert_eq!(format!("{before}[{old}|{new}]{after}"), expected);
        }
    }
}
