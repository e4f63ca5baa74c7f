//! What the pages call each field. People type these words as headings, so an import accepts them.

use std::sync::LazyLock;

use super::{Field, plain};

/// The [`plain`] labels that are headings too. People's tables have other things under "Name", so that is asked about.
/// "Campaign" doesn't say which parameter it means.
pub(crate) static HEADINGS: LazyLock<Vec<(Field, String)>> = LazyLock::new(|| {
    let clear = Field::all().filter(|field| !matches!(field, Field::Alias | Field::Utm | Field::Ignore));
    let elsewhere = [(Field::ExpiredUrl, "Afterwards"), (Field::FormerCodes, "Add other names")];
    clear.map(|field| (field, field.label())).chain(elsewhere).map(|(field, label)| (field, plain(label))).collect()
});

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
            Self::ExpiresAt => "Works until",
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
