//! A deserializer that reads `60.0` as an integer, and can take a `null` for an absent field.
//!
//! It works on the JSON's text, because a `serde_json::Value` would hide repeated fields.

use std::fmt;

use serde::de::value::{MapDeserializer, SeqDeserializer};
use serde::de::{Deserializer, Error, IntoDeserializer, MapAccess, Visitor};
use serde_json::Value;
use serde_json::value::RawValue;

/// From here on, a floating-point number may have been rounded, so it doesn't count as an integer.
const EXACT_BELOW: u64 = 10_u64.pow(14);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Nulls {
    AreValues,
    AreAbsent,
}

#[derive(Clone, Copy)]
pub(super) struct Lenient<'a> {
    pub(super) json: &'a RawValue,
    pub(super) nulls: Nulls,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum Refusal {
    #[error(transparent)]
    Syntax(#[from] serde_json::Error),
    #[error("missing field `{0}`")]
    Missing(&'static str),
    #[error("duplicate field `{0}`")]
    Repeated(&'static str),
    #[error("{0}")]
    Other(String),
}

impl Error for Refusal {
    fn custom<T: fmt::Display>(message: T) -> Self {
        Self::Other(message.to_string())
    }

    fn missing_field(field: &'static str) -> Self {
        Self::Missing(field)
    }

    fn duplicate_field(field: &'static str) -> Self {
        Self::Repeated(field)
    }
}

/// Collects the fields of an object, with any repeats.
struct Fields;

impl<'a> Visitor<'a> for Fields {
    type Value = Vec<(String, &'a RawValue)>;

    fn expecting(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        to.write_str("an object")
    }

    fn visit_map<A: MapAccess<'a>>(self, mut object: A) -> Result<Self::Value, A::Error> {
        std::iter::from_fn(|| object.next_entry().transpose()).collect()
    }
}

impl<'a> Lenient<'a> {
    /// Visits the value. If nulls count as absent, an object loses those of the `known` fields. A misspelled name is
    /// still refused.
    fn visit<V: Visitor<'a>>(self, known: &[&str], visitor: V) -> Result<V::Value, Refusal> {
        let text = self.json.get();
        if text.starts_with('{') {
            let mut fields = self.json.deserialize_map(Fields)?;
            if self.nulls == Nulls::AreAbsent {
                fields.retain(|(name, json)| json.get() != "null" || !known.contains(&name.as_str()));
            }
            let fields = fields.into_iter().map(|(name, json)| (name, Self { json, ..self }));
            return MapDeserializer::new(fields).deserialize_any(visitor);
        }
        if text.starts_with('[') {
            let items: Vec<&RawValue> = serde_json::from_str(text)?;
            return SeqDeserializer::new(items.into_iter().map(|json| Self { json, ..self })).deserialize_any(visitor);
        }
        self.scalar()?.deserialize_any(visitor).map_err(Refusal::custom)
    }

    /// JSON Schema counts `60.0` as an integer, and many languages write the result of a calculation like this.
    fn scalar(self) -> Result<Value, Refusal> {
        let text = self.json.get();
        if text.starts_with('"') {
            return Ok(serde_json::from_str(text)?);
        }
        let value: Value = serde_json::from_str(text).map_err(|_| Refusal::custom("number out of range"))?;
        let whole = value.as_f64().and_then(|number| number.to_string().parse::<i64>().ok());
        Ok(whole.filter(|whole| whole.unsigned_abs() < EXACT_BELOW).map_or(value, Value::from))
    }
}

impl<'a> Deserializer<'a> for Lenient<'a> {
    type Error = Refusal;

    fn deserialize_any<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, Refusal> {
        self.visit(&[], visitor)
    }

    fn deserialize_struct<V: Visitor<'a>>(self, _: &str, fields: &[&str], visitor: V) -> Result<V::Value, Refusal> {
        self.visit(fields, visitor)
    }

    fn deserialize_option<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, Refusal> {
        if self.json.get() == "null" { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_newtype_struct<V: Visitor<'a>>(self, _: &str, visitor: V) -> Result<V::Value, Refusal> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_enum<V: Visitor<'a>>(self, _: &str, _: &[&str], visitor: V) -> Result<V::Value, Refusal> {
        let Value::String(name) = self.scalar()? else {
            return Err(Refusal::custom(
                "invalid type: use one of the strings that the documentation lists for this field",
            ));
        };
        visitor.visit_enum(name.into_deserializer())
    }

    fn deserialize_ignored_any<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, Refusal> {
        visitor.visit_unit()
    }

    serde::forward_to_deserialize_any! {
        <W: Visitor<'a>>
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf unit unit_struct seq tuple
        tuple_struct map identifier
    }
}

impl<'a> IntoDeserializer<'a, Refusal> for Lenient<'a> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}
