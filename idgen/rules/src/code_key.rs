//! The code key: a deployment's 128-bit secret, with which codes are computed from link keys.
//!
//! It can't be changed later, because every code would change. It never appears in logs; nodes compare its fingerprint.

use std::fmt;
use std::str::FromStr;

use sha2::{Digest, Sha256};

/// Domain separation: a derived key never equals another hash of the same bytes.
const DERIVATION_DOMAIN: &[u8] = b"stint key derived from the code key v1\0";
/// Domain separation: the fingerprint never equals another hash of the same bytes.
const FINGERPRINT_DOMAIN: &[u8] = b"stint code key fingerprint v1\0";

/// An AES-128 key, written as 32 hexadecimal digits. `Debug` and `Display` only show its fingerprint.
#[derive(Clone, PartialEq, Eq)]
pub struct CodeKey([u8; 16]);

/// Why a text is not a code key. The errors don't contain the text, because it could be a mistyped secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CodeKeyError {
    /// The text doesn't have 32 characters.
    #[error("a code key has 32 hexadecimal digits, not {found} characters")]
    Length {
        /// The number of characters found.
        found: usize,
    },
    /// A character is not a hexadecimal digit.
    #[error("a code key has only hexadecimal digits, but character {position} is not one")]
    Digit {
        /// The character's position, starting with 1.
        position: usize,
    },
}

impl CodeKey {
    /// Creates the key from these bytes, which must come from a cryptographic random number generator.
    pub const fn from_bytes(bytes: [u8; 16]) -> Self {
        Self(bytes)
    }

    /// The secret as text. Use it only for the file that stores the key, never in a log.
    pub fn expose_hex(&self) -> String {
        hex::encode(self.0)
    }

    /// 16 hexadecimal digits that identify the key without revealing it: the first 8 bytes of a domain-separated
    /// SHA-256.
    pub fn fingerprint(&self) -> String {
        let digest = Sha256::new().chain_update(FINGERPRINT_DOMAIN).chain_update(self.0).finalize();
        hex::encode(&digest[..8])
    }

    /// Derives a separate key for `purpose`, the same on all nodes. It reveals nothing about the code key or other
    /// derived keys.
    pub fn derive(&self, purpose: &str) -> [u8; 32] {
        let digest = Sha256::new().chain_update(DERIVATION_DOMAIN).chain_update(self.0).chain_update(purpose);
        digest.finalize().into()
    }

    pub(crate) const fn as_bytes(&self) -> &[u8; 16] {
        &self.0
    }
}

impl FromStr for CodeKey {
    type Err = CodeKeyError;

    fn from_str(text: &str) -> Result<Self, CodeKeyError> {
        let found = text.chars().count();
        if found != 32 {
            return Err(CodeKeyError::Length { found });
        }
        let mut bytes = [0; 16];
        for (index, character) in text.chars().enumerate() {
            let digit = character.to_digit(16).and_then(|digit| u8::try_from(digit).ok());
            let digit = digit.ok_or(CodeKeyError::Digit { position: index + 1 })?;
            bytes[index / 2] = bytes[index / 2] << 4 | digit;
        }
        Ok(Self(bytes))
    }
}

impl fmt::Debug for CodeKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "CodeKey({self})")
    }
}

impl fmt::Display for CodeKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "<secret, fingerprint {}>", self.fingerprint())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "000102030405060708090a0b0c0d0eFF";

    #[test]
    fn thirty_two_hex_digits_of_either_case_are_a_key() {
        let key: CodeKey = TEXT.parse().unwrap();
        assert_eq!(key.as_bytes(), &[0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 255]);
        assert_eq!(key.expose_hex(), TEXT.to_lowercase());
    }

    #[test]
    fn a_refusal_says_what_is_wrong_and_does_not_repeat_the_text() {
        assert_eq!("".parse::<CodeKey>(), Err(CodeKeyError::Length { found: 0 }));
        assert_eq!(TEXT[1..].parse::<CodeKey>(), Err(CodeKeyError::Length { found: 31 }));
        assert_eq!(TEXT.replace('F', "g").parse::<CodeKey>(), Err(CodeKeyError::Digit { position: 31 }));
        assert_eq!("é".repeat(32).parse::<CodeKey>(), Err(CodeKeyError::Digit { position: 1 }));
        assert!(format!("+{}", &TEXT[1..]).parse::<CodeKey>().is_err());
    }

    #[test]
    fn no_formatting_shows_the_secret() {
        let key: CodeKey = TEXT.parse().unwrap();
        for shown in [format!("{key}"), format!("{key:?}"), format!("{key:#?}")] {
            assert!(!shown.contains(&TEXT[..8]) && shown.contains(&key.fingerprint()), "{shown}");
        }
    }

    #[test]
    fn derived_keys_differ_by_purpose_and_code_key() {
        let (one, other) = (CodeKey::from_bytes([0; 16]), CodeKey::from_bytes([1; 16]));
        assert_eq!(one.derive("cursors"), one.derive("cursors"));
        assert_ne!(one.derive("cursors"), one.derive("others"));
        assert_ne!(one.derive("cursors"), other.derive("cursors"));
    }

    #[test]
    fn the_fingerprint_is_pinned() {
        // sha256("stint code key fingerprint v1\0" + 16 zero bytes), computed with another implementation.
        assert_eq!(CodeKey::from_bytes([0; 16]).fingerprint(), "b22ccece7fa6d513");
    }
}
