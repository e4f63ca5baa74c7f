//! Turns a Redis key into the name of a namespace, by the rule in `docs/ids/redis-protocol.md`.
//!
//! The mapping of an accepted key must never change: with another namespace, the key would repeat its earlier IDs.

use stint_idgen::allocator::NamespaceName;

/// The key has no namespace.
#[derive(Debug, thiserror::Error)]
#[error("a key needs a letter from a to z, with which its namespace begins")]
pub struct KeyWithoutLetter;

/// The namespace of `key`. The name is written into `buffer`, so a caller that keeps its buffer allocates nothing.
#[inline]
pub fn namespace_of(key: &[u8], mut buffer: String) -> Result<NamespaceName, KeyWithoutLetter> {
    let kept = key.iter().skip_while(|byte| !byte.is_ascii_alphabetic()).filter(|byte| !matches!(byte, b'{' | b'}'));
    buffer.clear();
    buffer.extend(kept.take(NamespaceName::MAX_LEN).map(|byte| match byte.to_ascii_lowercase() {
        byte @ (b'a'..=b'z' | b'0'..=b'9' | b'_' | b'-') => char::from(byte),
        _ => '.',
    }));
    NamespaceName::try_from(buffer).map_err(|_| KeyWithoutLetter)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn in_a_valid_name_with_colons_only_these_change(key in "[a-z][a-z0-9._:-]{0,63}") {
            let name = namespace_of(key.as_bytes(), "earlier".to_owned()).unwrap();
            prop_assert_eq!(name.as_str(), key.replace(':', "."));
        }

        #[test]
        fn every_key_with_a_letter_has_a_namespace(key in prop::collection::vec(any::<u8>(), 0..100)) {
            prop_assert_eq!(namespace_of(&key, String::new()).is_ok(), key.iter().any(u8::is_ascii_alphabetic));
        }
    }
}
