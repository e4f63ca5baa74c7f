//! Random aliases that people can read aloud and type from paper, such as `k7mq`.

use super::alias::Alias;

/// Digits and lower-case letters, without `0 o 1 l i`, which people mix up.
const ALPHABET: &[u8; 31] = b"23456789abcdefghjkmnpqrstuvwxyz";
const MIN: u8 = 4;
/// 16 characters use 80 of the 128 random bits, so all aliases are practically equally likely.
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

    /// Spells a random number as an alias. `None` if the result is a reserved word, such as `rest`, or if a
    /// spreadsheet would read it as a number, such as `8e62`.
    pub fn spell(self, mut random: u128) -> Option<Alias> {
        let mut name = String::new();
        for _ in 0..self.0 {
            name.push(ALPHABET[(random % 31) as usize].into());
            random /= 31;
        }
        name.parse().ok().filter(|_| name.parse::<f64>().is_err())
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

    #[test]
    fn a_reserved_word_or_a_number_is_never_spelt() {
        let digit = |letter| ALPHABET.iter().position(|known| *known == letter).unwrap() as u128;
        let spell = |word: &str| AliasLength(4).spell(word.bytes().rev().fold(0, |sum, it| sum * 31 + digit(it)));
        assert_eq!(spell("8e62"), None);
        assert_eq!((spell("best"), spell("rest")), (Some("best".parse().unwrap()), None));
    }
}
