//! The flags that `stint links create` and `stint links update` share.

use clap::Args;

/// The values of `--clear`.
pub(super) const CLEARABLE: [&str; 11] = [
    "title",
    "notes",
    "tags",
    "expires-at",
    "expired-url",
    "max-visits",
    "redirect-status",
    "social",
    "social-title",
    "social-description",
    "social-image",
];

#[derive(Debug, Args)]
pub struct LinkFields {
    /// More names that lead to the link, separated by commas
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    pub other_names: Option<Vec<String>>,
    /// A title, which only your team sees
    #[arg(long)]
    pub title: Option<String>,
    /// Notes for your team, which visitors never see
    #[arg(long, value_name = "TEXT")]
    pub notes: Option<String>,
    /// All tags, separated by commas
    #[arg(long, value_delimiter = ',')]
    pub tags: Option<Vec<String>>,
    /// When the link expires, with a time zone, such as 2040-08-31T22:00:00Z
    #[arg(long, value_name = "TIME")]
    pub expires_at: Option<String>,
    /// Where visitors go once the link has expired or is used up
    #[arg(long, value_name = "URL")]
    pub expired_url: Option<String>,
    /// How often the link can be followed
    #[arg(long, value_name = "NUMBER")]
    pub max_visits: Option<u64>,
    /// 302 or 307 for a temporary redirect, 301 or 308 for a permanent one
    #[arg(long, value_name = "STATUS")]
    pub redirect_status: Option<u16>,
    /// The headline of the preview in chats and social networks
    #[arg(long, value_name = "TEXT")]
    pub social_title: Option<String>,
    /// The text of the preview
    #[arg(long, value_name = "TEXT")]
    pub social_description: Option<String>,
    /// The image of the preview
    #[arg(long, value_name = "URL")]
    pub social_image: Option<String>,
}
