//! Random aliases that people can read aloud and type from paper, such as `k7mq`.

use super::Alias;

/// Digits and lower-case letters, without `0 o 1 l i`, which people mix up, and without vowels, which form words.
const ALPHABET: &[u8; 27] = b"23456789bcdfghjkmnpqrstvwxz";
/// Rude words that can be read without vowels, or with the look-alikes of [`as_letter`].
const RUDE_WORDS: &str = "anus arse ass btch cck cnt crap cum cunt dck dmn fag fap fck fcuk fgt fkn fuc fuk fux jzz \
                          kkk kunt naz negr ngga ngr nsfw prn puss puta rape sex sht stfu suck twat wank wnk wtf xxx";
const MIN: u8 = 4;
/// 16 characters use 77 of the 128 random bits, so all aliases are practically equally likely.
const MAX: u8 = 16;

/// The number of characters in a random alias.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AliasLength(u8);

#[derive(Debug, thiserror::Error)]
#[error("use a number from {MIN} to {MAX}")]
pub struct BadAliasLength;

impl AliasLength {
    pub const fn get(self) -> u8 {
        self.0
    }

    /// Spells a random number as an alias. `None` if the result has a rude word, or if a spreadsheet would read it as
    /// a number, such as `8262`.
    pub fn spell(self, mut random: u128) -> Option<Alias> {
        let mut name = String::new();
        for _ in 0..self.0 {
            name.push(ALPHABET[(random % 27) as usize].into());
            random /= 27;
        }
        name.parse().ok().filter(|_| name.parse::<f64>().is_err() && !is_rude(&name))
    }
}

fn is_rude(name: &str) -> bool {
    let letters: String = name.chars().map(as_letter).collect();
    RUDE_WORDS.split(' ').any(|word| letters.contains(word))
}

/// The letter that people read for this character inside a word.
const fn as_letter(character: char) -> char {
    match character {
        '3' => 'e',
        '4' => 'a',
        '5' => 's',
        '6' | '9' => 'g',
        '7' => 't',
        '8' => 'b',
        'v' => 'u',
        other => other,
    }
}

impl TryFrom<i64> for AliasLength {
    type Error = BadAliasLength;

    fn try_from(length: i64) -> Result<Self, BadAliasLength> {
        u8::try_from(length).ok().filter(|length| (MIN..=MAX).contains(length)).map(Self).ok_or(BadAliasLength)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spell(word: &str) -> Option<Alias> {
        let digit = |letter| ALPHABET.iter().position(|known| *known == letter).unwrap() as u128;
        let length = AliasLength(u8::try_from(word.len()).unwrap());
        length.spell(word.bytes().rev().fold(0, |sum, it| sum * 27 + digit(it)))
    }

    #[test]
    fn a_rude_word_or_a_number_is_never_spelt() {
        for word in ["8262", "3s3xv6", "fck2", "2fvck", "b455", "mkkkm"] {
            assert_eq!(spell(word), None, "{word}");
        }
        assert_eq!(spell("k7mq"), Some("k7mq".parse().unwrap()));
    }

    #[test]
    fn names_have_no_vowels_and_few_are_drawn_again() {
        let names: Vec<_> = (0..5000).filter_map(|step| AliasLength(4).spell(step * 106)).collect();
        assert!(names.len() > 4900, "{}", names.len());
        assert!(names.iter().all(|name| !name.as_str().contains(['a', 'e', 'i', 'o', 'u', 'y'])));
    }
}
