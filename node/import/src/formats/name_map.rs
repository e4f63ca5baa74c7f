//! Recognises a JSON object whose keys are names, as in `{"fair": "https://example.com/fair"}`, and converts its
//! entries to objects with named fields.

use serde::de::DeserializeOwned;
use serde_json::{Deserializer, Value};

use crate::address::begins_with_file;
use crate::field::{Field, has_part, plain};

/// How many entries are sampled to decide whether an object maps names to targets.
pub(super) const SAMPLE: usize = 16;

/// Parses the JSON value at the start of `text`. Also returns the text after the following `separator`.
fn take<T: DeserializeOwned>(text: &str, separator: char) -> Option<(T, &str)> {
    let mut values = Deserializer::from_str(text).into_iter();
    let value = values.next()?.ok()?;
    Some((value, text[values.byte_offset()..].trim_start().trim_start_matches(separator)))
}

/// Whether a value is a URL or a path.
fn is_address(value: &Value) -> bool {
    value.as_str().is_some_and(|text| text.contains("://") || text.starts_with('/') || begins_with_file(text))
}

/// Whether a value is a target, or an object with one, such as `{"to": "/menu"}`.
fn has_target(value: &Value) -> bool {
    let is_target = |(name, value): (&String, &Value)| {
        is_address(value) && (plain(name) == "to" || Field::named(name) == Some(Field::Url))
    };
    is_address(value) || value.as_object().is_some_and(|link| link.iter().any(is_target))
}

/// Whether an object maps names to targets, instead of being one link. `fields` is the text after its `{`.
pub(super) fn is_map(fields: &[u8]) -> bool {
    let text = String::from_utf8_lossy(fields);
    let mut rest = &*text;
    let mut entries = 0;
    let mut targets = 0;
    let mut headings = 0;
    while entries < SAMPLE
        && let Some((key, after)) = take::<String>(rest, ':')
        && let Some((value, after)) = take::<Value>(after, ',')
    {
        targets += usize::from(has_target(&value));
        let is_heading = matches!(Field::named(&key), Some(Field::Url | Field::ShortUrl | Field::Alias));
        headings += usize::from(is_heading || has_part(&plain(&key), "url href") || key == "from" || key == "to");
        rest = after;
        entries += 1;
    }
    targets * 3 > entries * 2 && headings * 3 < entries
}

/// Converts the JSON texts of a map's key and value to the JSON object of a link.
pub(super) fn link(key: &[u8], value: &[u8]) -> Vec<u8> {
    let start = b"{\"custom_alias\":";
    match value.strip_prefix(b"{").map(<[u8]>::trim_ascii_start) {
        Some(b"}") => [&start[..], key, b"}"].concat(),
        Some(fields) => [&start[..], key, b",", fields].concat(),
        None => [&start[..], key, b",\"url\":", value, b"}"].concat(),
    }
}
