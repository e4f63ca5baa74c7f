//! Parses a JSON object as generated clients write it. Each error in valid JSON names its field.

use serde::de::DeserializeOwned;
use serde::de::value::MapDeserializer;
use serde_json::Value;

use crate::http::error::{Problem, ProblemKind};

/// How many characters of a parser's message are returned. The message may quote the request.
const LONGEST_DETAIL: usize = 300;

/// Parses a JSON object.
pub fn parse_object<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Problem> {
    let text = std::str::from_utf8(bytes).map_err(|error| {
        let at = error.valid_up_to();
        Problem::new(ProblemKind::MalformedBody, format!("the body is not valid UTF-8 at byte {at}"))
    })?;
    check_object(text)?;
    parse_json(text).or_else(|problem| {
        // JSON Schema counts `60.0` as an integer, and many languages write the result of a calculation like this.
        if problem.detail().starts_with("invalid type: floating point") {
            return parse_json(&with_integers(text));
        }
        Err(problem)
    })
}

/// Like [`parse_object`], but a `null` that an optional field doesn't take counts as if the field were absent.
pub fn parse_posted<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Problem> {
    parse_object(bytes).or_else(|mut problem| {
        if problem.kind() == ProblemKind::InvalidField {
            // The parser has stopped at that field, and removing a null must not repair the syntax behind it.
            check_syntax(bytes)?;
        }
        let mut text = String::from_utf8_lossy(bytes).into_owned();
        // Each round removes all nulls with one known name, so there are only a few.
        while let Some(name) = problem.invalid_field().and_then(|path| path.rsplit('.').next())
            && !problem.detail().starts_with("unknown field")
            && let Some(shorter) = without_nulls(&text, name)
        {
            text = shorter;
            problem = match parse_object(text.as_bytes()) {
                Err(next) if next.detail() == format!("missing field `{name}`") => break,
                Err(next) => next,
                parsed => return parsed,
            };
        }
        Err(problem)
    })
}

/// The JSON without the fields of this name that are `null`. `None` if it has none. All other text stays.
fn without_nulls(mut json: &str, name: &str) -> Option<String> {
    let (mut result, length) = (String::with_capacity(json.len()), json.len());
    while let Some(start) = json.find('"') {
        let mut strings = serde_json::Deserializer::from_str(&json[start..]).into_iter::<String>();
        let is_name = strings.next()?.ok()? == name;
        let (read, after) = json.split_at(start + strings.byte_offset());
        let value = after.trim_start().strip_prefix(':').filter(|_| is_name);
        if let Some(rest) = value.and_then(|value| value.trim_start().strip_prefix("null")).map(str::trim_start) {
            result.push_str(read[..start].trim_end());
            // One of the commas around the field goes with it.
            let follows_another = result.ends_with(',');
            result.truncate(result.len() - usize::from(follows_another));
            json = rest.strip_prefix(',').filter(|_| !follows_another).unwrap_or(rest);
        } else {
            result.push_str(read);
            json = after;
        }
    }
    Some(result + json).filter(|result| result.len() < length)
}

/// Rewrites whole floats in JSON as integers (`60.0` becomes `60`), unless they are so large that they may have been
/// rounded. All other text stays, so that the parser still sees repeated fields.
fn with_integers(mut json: &str) -> String {
    let mut result = String::with_capacity(json.len());
    while let Some(start) = json.find(|first: char| matches!(first, '"' | '-' | '0'..='9')) {
        let (before, rest) = json.split_at(start);
        let mut values = serde_json::Deserializer::from_str(rest).into_iter::<Value>();
        let Some(Ok(value)) = values.next() else { break };
        let (written, after) = rest.split_at(values.byte_offset());
        result.push_str(before);
        match whole_number(&value) {
            Some(whole) => result.push_str(&whole.to_string()),
            None => result.push_str(written),
        }
        json = after;
    }
    result + json
}

fn whole_number(value: &Value) -> Option<i64> {
    value.as_f64()?.to_string().parse().ok().filter(|whole: &i64| whole.unsigned_abs() < 10_u64.pow(14))
}

/// Reads fields that are parsed already, with the same rules and errors as [`parse_object`].
pub fn parse_fields<'a, T: DeserializeOwned>(fields: impl Iterator<Item = (&'a str, &'a Value)>) -> Result<T, Problem> {
    fn normal(value: &Value) -> Value {
        match value {
            Value::Object(fields) => fields.iter().map(|(name, value)| (name, normal(value))).collect(),
            value => whole_number(value).map_or_else(|| value.clone(), Value::from),
        }
    }
    let fields = MapDeserializer::new(fields.map(|(name, value)| (name, normal(value))));
    serde_path_to_error::deserialize(fields).map_err(|error| refuse_json(error, || None))
}

fn parse_json<T: DeserializeOwned>(text: &str) -> Result<T, Problem> {
    let mut reader = serde_json::Deserializer::from_str(text);
    let syntax_error = || serde_json::from_str::<Value>(text).err();
    let value = serde_path_to_error::deserialize(&mut reader).map_err(|error| refuse_json(error, syntax_error))?;
    reader.end().map_err(|error| Problem::new(ProblemKind::MalformedBody, error.to_string()))?;
    Ok(value)
}

/// Rejects everything except an object. (A derived deserializer would also accept a list of the object's values.)
fn check_object(text: &str) -> Result<(), Problem> {
    if text.trim_start().starts_with('{') {
        return Ok(());
    }
    check_syntax(text.as_bytes())?;
    Err(Problem::new(ProblemKind::InvalidField, "the body must be a JSON object: {\"name\": value, …}"))
}

fn check_syntax(json: &[u8]) -> Result<(), Problem> {
    let read = serde_json::from_slice::<serde::de::IgnoredAny>(json);
    read.map(drop).map_err(|error| Problem::new(ProblemKind::MalformedBody, error.to_string()))
}

fn refuse_json(
    error: serde_path_to_error::Error<serde_json::Error>,
    syntax_error: impl FnOnce() -> Option<serde_json::Error>,
) -> Problem {
    let path = error.path().to_string();
    let inner = error.into_inner();
    let mut message = inner.to_string();
    if !inner.is_data() && !message.starts_with("number out of range") {
        if let Some(error) = syntax_error() {
            return Problem::new(ProblemKind::MalformedBody, error.to_string());
        }
        // serde_json takes it for a syntax error if the value of an enum is no string.
        "invalid type: use one of the strings that the documentation lists for this field".clone_into(&mut message);
    }
    // Cut off serde's "at line 1 column 9", because the problem names the field.
    let detail: String = message.split(" at line ").next().unwrap_or(&message).chars().take(LONGEST_DETAIL).collect();
    // If a field is missing or repeated, only the message names it, in backquotes.
    let named = if path == "." { message.split('`').nth(1).map(str::to_owned) } else { Some(path) };
    match named {
        Some(field) => Problem::field(ProblemKind::InvalidField, field, detail),
        None => Problem::new(ProblemKind::InvalidField, detail),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_nulls_of_one_name_are_removed_with_their_commas() {
        for (json, expected) in [
            (r#"{"a":null}"#, Some("{}")),
            (r#"{ "a" : null , "b":null,"a":null,"a":null }"#, Some(r#"{ "b":null}"#)),
            (r#"{"b":[{"a":null,"c":"a"},{"c":1,"a":null}],"a":2}"#, Some(r#"{"b":[{"c":"a"},{"c":1}],"a":2}"#)),
            (r#"{"b":"\"a\":null","c":["a",null]}"#, None),
        ] {
            assert_eq!(without_nulls(json, "a").as_deref(), expected, "{json}");
        }
    }
}
