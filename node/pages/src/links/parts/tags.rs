//! Reads the lists that people type into one field.

use std::collections::HashSet;

use stint_model::values::label::caseless;

/// Splits comma-separated tags. Of tags that differ only in case, the first is kept.
pub(crate) fn split_tags(text: &str) -> Vec<String> {
    let mut seen = HashSet::new();
    text.split(',')
        .map(str::trim)
        .filter(|tag| !tag.is_empty() && seen.insert(caseless(tag)))
        .map(str::to_owned)
        .collect()
}
