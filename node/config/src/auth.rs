//! Section `auth`: access without an API key, and the admin key.

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use toml::Value;

use super::secret::Secret;
use super::text;

/// Section `auth`.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct AuthConfig {
    /// Whether links can be created without an API key.
    pub anonymous_create: AnonymousCreate,
    /// The admin key, which has every scope.
    #[serde(with = "text::optional")]
    pub admin_key: Option<Secret>,
    /// The file with more API keys.
    #[serde(with = "text::optional")]
    pub keys_path: Option<String>,
}

/// Whether links can be created without an API key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AnonymousCreate {
    /// The same as `Never`, even on loopback: a node can't tell a local user from a visitor behind a local proxy.
    Auto,
    /// Anybody can create links without an API key.
    Always,
    /// Creating a link always needs an API key.
    Never,
}

impl AnonymousCreate {
    pub const fn is_allowed(self) -> bool {
        matches!(self, Self::Always)
    }
}

impl<'de> Deserialize<'de> for AnonymousCreate {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        match Value::deserialize(deserializer)? {
            Value::Boolean(true) => Ok(Self::Always),
            Value::Boolean(false) => Ok(Self::Never),
            Value::String(text) if text == "auto" => Ok(Self::Auto),
            Value::String(text) if text == "true" => Ok(Self::Always),
            Value::String(text) if text == "false" => Ok(Self::Never),
            other => Err(D::Error::custom(format_args!("{other} is not one of \"auto\", true and false"))),
        }
    }
}

impl Serialize for AnonymousCreate {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Auto => serializer.serialize_str("auto"),
            Self::Always => serializer.serialize_bool(true),
            Self::Never => serializer.serialize_bool(false),
        }
    }
}
