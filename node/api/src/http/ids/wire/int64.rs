//! Keeps reported bounds within OpenAPI's `int64`.
//!
//! A namespace's limit can be 2^63, and its quota even higher. Generators for Go and Java have no type for that: they
//! turn the format `uint64` into 32 bits. Stored values, and ranges of issued IDs, stay exact.

/// `number`, but at most 2^63 − 1.
pub(crate) fn capped(number: u64) -> u64 {
    number.min(i64::MAX.cast_unsigned())
}
