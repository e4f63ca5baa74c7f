//! What the pages call each field. People type these words as headings, so an import accepts them.

use std::sync::LazyLock;

use super::{Field, plain};

/// The [`plain`] labels that are headings by themselves. People's tables have other things under "Name", so that is
/// asked about. A time of day counts only beside its date, and the campaign has a label for each of its parts.
pub(crate) static HEADINGS: LazyLock<Vec<(Field, String)>> = LazyLock::new(|| {
    let unclear = [Field::Alias, Field::ValidTime, Field::ExpiresTime, Field::Utm, Field::Ignore];
    let clear = Field::all().filter(|field| !unclear.contains(field));
    let elsewhere = [(Field::ExpiredUrl, "Afterwards"), (Field::FormerCodes, "Add other names")];
    clear.map(|field| (field, field.label())).chain(elsewhere).map(|(field, label)| (field, plain(label))).collect()
});

/// The [`plain`] labels of the campaign's parts, each with the heading of the same parameter.
pub(crate) const CAMPAIGN: [(&str, &str); 5] = [
    ("campaignname", "utmcampaign"),
    ("source", "utmsource"),
    ("medium", "utmmedium"),
    ("term", "utmterm"),
    ("content", "utmcontent"),
];

impl Field {
    pub(super) fn labelled(heading: &str) -> Option<Self> {
        HEADINGS.iter().find(|(_, label)| label == heading).map(|(field, _)| *field)
    }

    pub const fn label(self) -> &'static str {
        match self {
            Self::Url => "Target",
            Self::Alias => "Name",
            Self::ShortUrl => "Name, from a short link",
            Self::FormerCodes => "Further names",
            Self::DrawnCode => "Generated code",
            Self::SecretKey => "Secret after the name",
            Self::Domain => "Short domain",
            Self::Title => "Title",
            Self::Notes => "Notes",
            Self::Tags => "Tags",
            Self::CreatedAt => "Creation date",
            Self::Clicks => "Clicks",
            Self::ValidFrom => "Works from",
            Self::ValidTime => "Start time",
            Self::ExpiresAt => "Works until",
            Self::ExpiresTime => "End time",
            Self::ExpiredUrl => "Afterwards, send visitors to",
            Self::MaxVisits => "Visit limit",
            Self::Visits => "Visits used",
            Self::Password => "Password",
            Self::Disabled => "Whether it is disabled",
            Self::Enabled => "Whether it is enabled",
            Self::Deleted => "Whether it was deleted",
            Self::Status => "Status",
            Self::ForwardQuery => "Pass on the query",
            Self::ForwardPath => "Pass on a longer path",
            Self::Rules => "Other targets",
            Self::AliasLength => "Random name of this length",
            Self::RedirectStatus => "Redirect type",
            Self::SocialTitle => "Preview title",
            Self::SocialDescription => "Preview description",
            Self::SocialImage => "Preview image",
            Self::IosUrl => "Target for iPhones",
            Self::AndroidUrl => "Target for Android",
            Self::Utm => "Campaign (UTM)",
            Self::HasOptions => "Whether it has options",
            Self::SavedCells => "Which cells were edited",
            Self::Ignore => "Not imported",
        }
    }
}
