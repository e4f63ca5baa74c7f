//! The formats of YOURLS: XML, JSON, JSONP and plain text. In each of them, users' text stays text.

use axum::Json;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use indexmap::IndexMap;
use serde::Serialize;
use serde_json::json;

use super::params::Params;

/// The longest name of a JSONP function.
const LONGEST_CALLBACK: usize = 128;

/// An answer, before it has a format.
pub(super) struct Output {
    pub(super) status: StatusCode,
    pub(super) fields: Fields,
    /// The whole answer as plain text.
    pub(super) simple: String,
}

/// Values by name. They keep their order, so that `link_10` comes after `link_9`.
#[derive(Default, Serialize)]
pub(super) struct Fields(IndexMap<String, Value>);

#[derive(Serialize)]
#[serde(untagged)]
pub(super) enum Value {
    Text(String),
    Number(u64),
    Nested(Fields),
}

pub(super) enum Format {
    Xml,
    Json,
    /// JSONP with this callback name.
    Jsonp(String),
    Simple,
}

impl Output {
    pub(super) fn ok(fields: Fields, simple: impl Into<String>) -> Self {
        Self { status: StatusCode::OK, fields, simple: simple.into() }
    }
}

impl Fields {
    /// Adds a value. `name` must be valid in XML.
    pub(super) fn with(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.0.insert(name.to_owned(), value.into());
        self
    }

    fn to_json(&self) -> String {
        serde_json::to_string(self).expect("texts and numbers are always valid JSON")
    }

    fn write_xml(&self, xml: &mut String) {
        for (name, value) in &self.0 {
            xml.extend(["<", name, ">"]);
            match value {
                Value::Text(text) => text.chars().for_each(|c| escape(c, xml)),
                Value::Number(number) => xml.push_str(&number.to_string()),
                Value::Nested(fields) => fields.write_xml(xml),
            }
            xml.extend(["</", name, ">"]);
        }
    }
}

fn escape(character: char, xml: &mut String) {
    match character {
        '&' => xml.push_str("&amp;"),
        '<' => xml.push_str("&lt;"),
        '>' => xml.push_str("&gt;"),
        // XML can't represent most control characters, even as entities.
        '\0'..' ' | '\u{fffe}' | '\u{ffff}' => xml.push(char::REPLACEMENT_CHARACTER),
        _ => xml.push(character),
    }
}

impl Format {
    /// The format that a call asks for. `None` for JSONP without a valid name of a function.
    pub(super) fn of(params: &Params) -> Option<Self> {
        match params.get("format") {
            "" | "xml" => Some(Self::Xml),
            "json" => Some(Self::Json),
            "jsonp" => {
                let name = ["callback", "jsonp"].into_iter().map(|it| params.get(it)).find(|it| !it.is_empty())?;
                let is_safe = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_$.".contains(&byte));
                (is_safe && name.len() <= LONGEST_CALLBACK).then(|| Self::Jsonp(name.to_owned()))
            }
            // The WordPress plugin Better YOURLS asks for `JSON`, and relies on getting plain text.
            _ => Some(Self::Simple),
        }
    }

    pub(super) fn refuse_callback() -> Response {
        let body = json!({ "errorCode": "400", "error": "Invalid callback parameter" });
        (StatusCode::BAD_REQUEST, Json(body)).into_response()
    }

    pub(super) fn write(&self, Output { status, fields, simple }: Output) -> Response {
        let (media_type, body) = match self {
            Self::Xml => {
                let mut xml = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<root>".to_owned();
                fields.write_xml(&mut xml);
                ("application/xml; charset=utf-8", xml + "</root>\n")
            }
            Self::Json => ("application/json; charset=utf-8", fields.to_json()),
            Self::Jsonp(name) => {
                // Older browsers take both characters for the end of a line.
                let json = fields.with("callback", &**name).to_json();
                let json = json.replace('\u{2028}', "\\u2028").replace('\u{2029}', "\\u2029");
                ("application/javascript; charset=utf-8", format!("{name}({json})"))
            }
            Self::Simple => ("text/plain; charset=utf-8", simple),
        };
        (status, [(header::CONTENT_TYPE, media_type)], body).into_response()
    }
}

impl From<&str> for Value {
    fn from(text: &str) -> Self {
        Self::Text(text.to_owned())
    }
}

impl From<String> for Value {
    fn from(text: String) -> Self {
        Self::Text(text)
    }
}

impl From<u64> for Value {
    fn from(number: u64) -> Self {
        Self::Number(number)
    }
}

impl From<Fields> for Value {
    fn from(fields: Fields) -> Self {
        Self::Nested(fields)
    }
}
