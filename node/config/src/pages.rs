//! Section `pages`: the look of the pages for browsers.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use super::text;
use super::value::BadValue;

/// Section `pages`.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct PagesConfig {
    /// The site's name.
    #[serde(with = "text::optional")]
    pub name: Option<String>,
    /// The site's colour.
    #[serde(with = "text::optional")]
    pub color: Option<Color>,
    /// The file with the site's logo.
    #[serde(with = "text::optional")]
    pub logo: Option<String>,
    /// The codes of the languages for visitors. Empty for all.
    #[serde(with = "text::list")]
    pub languages: Vec<String>,
}

/// A colour, such as `#0b6e4f`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Color(String);

impl Color {
    /// The colour in CSS.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for Color {
    type Err = BadValue;

    fn from_str(text: &str) -> Result<Self, BadValue> {
        let digits = text.strip_prefix('#').unwrap_or_default();
        if digits.len() == 6 && digits.bytes().all(|digit| digit.is_ascii_hexdigit()) {
            Ok(Self(text.to_owned()))
        } else {
            Err(BadValue::expected(text, "a colour such as #0b6e4f"))
        }
    }
}

impl fmt::Display for Color {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
