//! Encodes any text with ASCII letters and digits only.
//!
//! Search indexes consist of groups of three characters. Postgres leaves out all characters that aren't letters or
//! digits, and in a database with the locale C everything that isn't ASCII. But URLs differ in their punctuation, and
//! links have titles in every language. Once encoded, even a single Chinese character is long enough to be found.

/// Characters that are common in URLs and titles. They are written as the capital letters from `A` on.
const COMMON: &str = "/.-:_?=&%#+~,@ ";
/// The letters for the octal digits 0 to 7, with which the code points of uncommon characters are encoded.
const DIGITS: [char; 8] = ['R', 'S', 'T', 'U', 'V', 'W', 'X', 'Y'];

/// Encodes text for the search index: `a.b/c` becomes `aBbAc`. The text must be in lower case, because capital letters
/// stand for other characters. A line break becomes a space, the only character that isn't a letter or digit.
///
/// The encoding preserves substring matches: the first letter of a character's encoding determines its length, and such
/// a letter never appears at a later position of an encoding.
pub(super) fn to_letters(text: &str) -> String {
    let mut letters = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            'a'..='z' | '0'..='9' => letters.push(character),
            '\n' => letters.push(' '),
            _ => match ('A'..).zip(COMMON.chars()).find(|(_, common)| *common == character) {
                Some((letter, _)) => letters.push(letter),
                None => push_octal(&mut letters, character.into()),
            },
        }
    }
    letters
}

/// Appends a code point as `P` and four octal digits, or as `Q` and seven. The digits are written as [`DIGITS`].
fn push_octal(letters: &mut String, number: u32) {
    let octal = if number < 0o10000 { format!("P{number:04o}") } else { format!("Q{number:07o}") };
    letters.extend(octal.chars().map(|first| first.to_digit(8).map_or(first, |digit| DIGITS[digit as usize])));
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn every_character_has_letters_of_its_own() {
        assert_eq!(to_letters("\nhttps://a.example/x-1\n"), " httpsDAAaBexampleAxC1 ");
        assert_eq!(to_letters("é本\u{10ffff}"), "PRUWSQRRXUVWVQVSYYYYY");
    }

    proptest! {
        #[test]
        fn letters_contain_others_exactly_if_their_texts_do(
            text in "[a-c/.!é本🎁]{0,12}",
            part in "[a-c/.!é本🎁]{1,3}",
        ) {
            prop_assert_eq!(to_letters(&text).contains(&to_letters(&part)), text.contains(&part));
        }
    }
}
