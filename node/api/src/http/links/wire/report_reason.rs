//! Why a visitor reports a link.

use serde::Deserialize;
use utoipa::ToSchema;

/// What is wrong with a link.
#[derive(Clone, Copy, Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum ReportReason {
    /// It pretends to be another site.
    #[default]
    Phishing,
    /// It installs harmful software.
    Malware,
    /// It was sent to people who didn't ask for it.
    Spam,
    /// Something else.
    Other,
}

impl ReportReason {
    /// The name in requests.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Phishing => "phishing",
            Self::Malware => "malware",
            Self::Spam => "spam",
            Self::Other => "other",
        }
    }
}
