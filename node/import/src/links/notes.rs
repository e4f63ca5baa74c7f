//! Warnings about what a link loses, or what changes, when it is imported.

use std::fmt;

use serde::{Deserialize, Serialize};
use stint_model::values::label::{MAX_NOTES_BYTES, MAX_TAG_LENGTH, MAX_TAGS, MAX_TITLE_LENGTH};

use crate::hint::Hint;

/// A warning that an imported link differs from its row.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Note {
    /// A link of an export gets a new code.
    NewCode,
    /// The API key may not restore the link's creation date and clicks.
    NoHistory,
    /// A cell for a name has a placeholder, such as `N/A`.
    Placeholder,
    /// The link was deleted, so only its names are reserved.
    Deleted,
    /// The link was deleted, and has no name to reserve.
    Skipped,
    /// The link is imported as disabled.
    Disabled,
    TitleCut,
    /// Tags were cut or cleaned to fit the server's limits.
    TagsChanged,
    /// The creation date can't be parsed.
    BadDate,
    /// The click count can't be parsed.
    BadClicks,
    /// The redirect status isn't 301, 302, 307 or 308.
    BadRedirectStatus,
    /// A time has no zone.
    NoTimeZone,
    /// The link gets its name with and without the folder: `go/sale` and `sale`.
    BothFolders,
    /// A name was written as a float, such as `4711.0`.
    WholeNumber,
    /// The password cell has a placeholder, such as `none`.
    NoPassword,
    /// The link loses its redirect rules.
    RedirectRules,
    /// The row has names on several domains, and becomes a link on each.
    SeveralDomains,
    NotesCut,
    /// The name ends with Polr's secret key, as in `name/key`.
    SecretKey,
    /// The link forwards the query, because that is the old shortener's default.
    ForwardsQuery,
    /// The link forwards the rest of the path, because that is the old shortener's default.
    ForwardsPath,
    /// A rule `/name/*` without `:splat` now only matches `/name`.
    Wildcard,
    /// A UTM column conflicts with a parameter of the target, which wins.
    OtherCampaign,
    /// The row points at another row, and becomes an additional name of that row's link.
    FurtherName,
    /// The row points at another row, and gets the final target of the chain.
    FinalTarget,
    /// The old shortener matched names case-insensitively.
    AnyCase,
    /// golink ignored dashes in names.
    AnyDashes,
    /// Shlink let a visitor's query parameter override the target's parameter of the same name.
    OwnParameters,
    /// An update doesn't change the device targets of an existing link.
    RulesStay,
    /// An update doesn't change the clicks, visits and creation date of an existing link.
    HistoryStays,
    /// The row has UTM parameters, but no target to add them to.
    CampaignWithoutTarget,
    /// The row has UTM parameters, but its target is a phone number or an email address.
    CampaignLeftOut,
    /// The short URL is on the public URL's host, but not below its path.
    OutsideBase,
    /// The column `domain` and the short URL name different short domains.
    DomainIgnored,
    /// A cell has a spreadsheet's error, such as `#N/A`.
    FormulaError,
    /// The line begins with `# `, and is no link.
    Comment,
}

impl Note {
    /// Whether the note would be wrong for a link that an update finds.
    pub(super) const fn is_only_for_new_links(self) -> bool {
        matches!(
            self,
            Self::NoPassword
                | Self::Disabled
                | Self::BadDate
                | Self::BadClicks
                | Self::RedirectRules
                | Self::ForwardsQuery
                | Self::ForwardsPath
                | Self::SeveralDomains
                | Self::Wildcard
        )
    }

    pub(super) const fn hint(self) -> Option<Hint> {
        match self {
            Self::NoTimeZone => Some(Hint::NoTimeZone),
            Self::BothFolders => Some(Hint::ChooseFolder),
            _ => None,
        }
    }
}

impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NewCode => "the link gets a new code and loses its names, because of --new-codes",
            Self::NoHistory => {
                "the creation date and clicks are lost: they need a key with the scope `links:write`, and a server \
                 of this release"
            }
            Self::Placeholder => "a placeholder such as N/A is no name",
            Self::Deleted => "the link was deleted, so it doesn't redirect, and its name stays taken",
            Self::Skipped => "the link was deleted and keeps no name, so it is skipped",
            Self::Disabled => "the link was disabled, banned or archived, so it is disabled",
            Self::TitleCut => return write!(f, "the title is cut to {MAX_TITLE_LENGTH} characters"),
            Self::TagsChanged => {
                return write!(
                    f,
                    "the tags are cut to {MAX_TAGS} tags of {MAX_TAG_LENGTH} characters without commas or control \
                     characters"
                );
            }
            Self::BadDate => "the creation date can't be read, so it is lost",
            Self::BadClicks => "the clicks are no whole number, so they are lost",
            Self::BadRedirectStatus => "the redirect status isn't 301, 302, 307 or 308, so it is ignored",
            Self::NoTimeZone => "a time without a zone is read as UTC",
            Self::WholeNumber => "a name such as 4711.0 is a number, so it works as 4711",
            Self::NoPassword => "a placeholder such as `none` or `-` is no password, so the link is open",
            Self::RedirectRules => "the link loses its redirect rules, and keeps its default target",
            Self::SeveralDomains => {
                "the names are on several domains, so each gets a link of its own, and the first has the clicks"
            }
            Self::NotesCut => return write!(f, "the notes are cut to {MAX_NOTES_BYTES} bytes"),
            Self::SecretKey => "the link is secret, so it works only with its key, as in `name/key`",
            Self::ForwardsQuery => "the link passes on the visitor's query, as by default in its product",
            Self::ForwardsPath => "the link passes on a longer path, as by default in its product",
            Self::Wildcard => "without `:splat` in the target, only the name before `/*` redirects",
            Self::OtherCampaign => "the target has another value than a UTM column, and keeps it",
            Self::FurtherName => {
                "the row points at another row's short URL, so it becomes a further name of that link, without \
                 a title, tags, notes or clicks of its own"
            }
            Self::FinalTarget => {
                "the row points at another row's short URL, but needs a link of its own, so it gets the final \
                 target"
            }
            Self::AnyCase => "the name worked in any letter case; here, that needs the setting links.ignore_case",
            Self::AnyDashes => "the name worked without its dashes too; here, that needs another name",
            Self::OwnParameters => "a visitor's parameter no longer replaces one that the target has",
            Self::RulesStay => "if the link exists, it keeps its rules and its targets for devices",
            Self::HistoryStays => "the link exists, so the row's clicks, visits and creation date are ignored",
            Self::CampaignWithoutTarget => "without a column of targets, the UTM columns are ignored",
            Self::CampaignLeftOut => "a phone number or an email address gets no UTM parameters",
            Self::OutsideBase => "the short URL lacks the path of Stint's public URL, so that path is added",
            Self::DomainIgnored => "the cell `domain` is ignored, because the short URL has another domain",
            Self::FormulaError => "a cell with a formula's error, such as #N/A, is ignored",
            Self::Comment => "skipped as a comment",
            Self::BothFolders => "all short URLs have the same folder, so each name works with and without it",
        })
    }
}
