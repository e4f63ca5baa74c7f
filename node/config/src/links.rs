//! Section `links`: the names and targets of links.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use stint_model::links::target_url::{TargetUrl, TargetUrlError};

use super::text;
use super::value::BadValue;

/// Section `links`.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct LinksConfig {
    /// Whether aliases are case-insensitive.
    pub ignore_case: bool,
    /// The schemes that new targets can have.
    #[serde(with = "text::list")]
    pub schemes: Vec<Scheme>,
    /// Whether new targets can have private addresses.
    pub allow_private: bool,
    /// The files with blocked domains.
    #[serde(with = "text::list")]
    pub blocklists: Vec<String>,
    /// The files with allowed domains.
    #[serde(with = "text::list")]
    pub allowlists: Vec<String>,
    /// Where visitors of the front page are sent.
    #[serde(with = "text::optional")]
    pub home_url: Option<TargetUrl>,
    /// Where visitors of unknown codes are sent.
    #[serde(with = "text::optional")]
    pub unknown_url: Option<TargetUrl>,
    /// Where visitors of expired and used-up links are sent.
    #[serde(with = "text::optional")]
    pub expired_url: Option<TargetUrl>,
}

/// A scheme that is safe for targets, such as `https`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scheme(String);

impl FromStr for Scheme {
    type Err = BadValue;

    fn from_str(text: &str) -> Result<Self, BadValue> {
        match format!("{text}://example.com").parse::<TargetUrl>() {
            Ok(url) if url.scheme() == text => Ok(Self(text.to_owned())),
            Err(TargetUrlError::UnsafeScheme(_)) => {
                Err(BadValue::new(format!("{text:?} is unsafe for visitors; remove it")))
            }
            _ => Err(BadValue::expected(text, "a scheme such as https, without a colon")),
        }
    }
}

impl fmt::Display for Scheme {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
