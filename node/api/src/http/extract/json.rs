//! Parses a JSON object as generated clients write it. Each error in valid JSON names its field.

mod lenient;

use serde::de::DeserializeOwned;
use serde_json::Value;
use serde_json::value::RawValue;

use self::lenient::{Lenient, Nulls, Refusal};
use crate::http::error::{Problem, ProblemKind};

/// How many characters of a parser's message are returned. The message may quote the request.
const LONGEST_DETAIL: usize = 300;

/// Parses a JSON object.
pub fn parse_object<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Problem> {
    parse(bytes, Nulls::AreValues)
}

/// Like [`parse_object`], but a field that is `null` counts as absent.
pub fn parse_posted<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Problem> {
    parse(bytes, Nulls::AreAbsent)
}

fn parse<T: DeserializeOwned>(bytes: &[u8], nulls: Nulls) -> Result<T, Problem> {
    let malformed = |detail| Problem::new(ProblemKind::MalformedBody, detail);
    let text = std::str::from_utf8(bytes)
        .map_err(|error| malformed(format!("the body is not valid UTF-8 at byte {}", error.valid_up_to())))?;
    // A derived deserializer would also accept a list of the object's values.
    let is_object = text.trim_start().starts_with('{');
    // Most bodies need neither leniency nor an explanation, and both take time.
    if is_object && let Ok(value) = serde_json::from_str(text) {
        return Ok(value);
    }
    let json: &RawValue = serde_json::from_str(text).map_err(|error| {
        // The full parser names more causes, such as a trailing comma.
        malformed(serde_json::from_str::<Value>(text).err().unwrap_or(error).to_string())
    })?;
    if !is_object {
        return Err(Problem::new(ProblemKind::InvalidField, "the body must be a JSON object: {\"name\": value, …}"));
    }
    serde_path_to_error::deserialize(Lenient { json, nulls }).map_err(|error| {
        let is_top_level = error.path().iter().len() == 0;
        let path = error.path().to_string();
        let refusal = error.into_inner();
        let detail: String = refusal.to_string().chars().take(LONGEST_DETAIL).collect();
        match refusal {
            Refusal::Syntax(_) => malformed(detail),
            Refusal::Missing(field) | Refusal::Repeated(field) if is_top_level => {
                Problem::field(ProblemKind::InvalidField, field, detail)
            }
            _ if is_top_level => Problem::new(ProblemKind::InvalidField, detail),
            _ => Problem::field(ProblemKind::InvalidField, path, detail),
        }
    })
}

#[cfg(test)]
mod tests {
    use serde::Deserialize;

    use super::*;

    #[derive(Debug, PartialEq, Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Order {
        count: u8,
        #[serde(default)]
        parts: Vec<Self>,
    }

    #[test]
    fn whole_floats_and_posted_nulls_are_accepted_at_any_depth() {
        let json = br#"{"parts": [{"count": 6e1, "parts": null}], "count": null, "count": 2.0}"#;
        let expected = Order { count: 2, parts: vec![Order { count: 60, parts: Vec::new() }] };
        assert_eq!(parse_posted::<Order>(json).unwrap(), expected);
        assert_eq!(parse_object::<Order>(json).unwrap_err().invalid_field(), Some("parts[0].parts"));
    }

    #[test]
    fn a_trailing_comma_is_named() {
        assert!(parse_posted::<Order>(br#"{"count": 1,}"#).unwrap_err().detail().contains("trailing comma"));
    }

    #[test]
    fn a_refusal_names_its_field() {
        for (json, field, detail) in [
            (r#"{"count": 1.0, "count": 2}"#, "count", "duplicate field `count`"),
            (r#"{"count": null}"#, "count", "missing field `count`"),
            (r#"{"count": 1, "cuont": null}"#, "cuont", "unknown field `cuont`, expected `count` or `parts`"),
            (r#"{"parts": [{"count": 1.5}]}"#, "parts[0].count", "invalid type: floating point `1.5`, expected u8"),
        ] {
            let problem = parse_posted::<Order>(json.as_bytes()).unwrap_err();
            assert_eq!((problem.invalid_field(), problem.detail()), (Some(field), detail));
        }
    }
}
