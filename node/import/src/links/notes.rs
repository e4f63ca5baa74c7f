//! What a link doesn't keep as its row has it.

use std::fmt;

use serde::{Deserialize, Serialize};
use stint_model::domain::label::{MAX_NOTES_BYTES, MAX_TAG_LENGTH, MAX_TAGS, MAX_TITLE_LENGTH};

use crate::hint::Hint;

/// Something that a link doesn't keep as it was.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Note {
    /// A link of an export gets a new code.
    NewCode,
    /// The API key can't restore its creation date and clicks.
    NoHistory,
    /// A cell for a name has a placeholder.
    Placeholder,
    /// It stays deleted.
    Deleted,
    /// It was deleted, and has no name to reserve.
    Skipped,
    /// It is disabled.
    Disabled,
    /// Its title was cut.
    TitleCut,
    /// Its tags were changed to fit.
    TagsChanged,
    /// Its creation date can't be read.
    BadDate,
    /// Its clicks can't be read.
    BadClicks,
    /// Its redirect status isn't one that a link can have.
    BadRedirectStatus,
    /// A time has no zone.
    NoTimeZone,
    /// It has a name with and without the folder.
    BothFolders,
    /// A name was written as a number with a fraction.
    WholeNumber,
    /// The cell for its password has a placeholder.
    NoPassword,
    /// It had rules that aren't kept.
    RedirectRules,
    /// It has names on several domains.
    SeveralDomains,
    /// Its notes were cut.
    NotesCut,
    /// Its name ends with a secret.
    SecretKey,
    /// It passes on the query, although no column says so.
    ForwardsQuery,
    /// The same for a longer path.
    ForwardsPath,
    /// It was for longer paths too, which all had one target.
    Wildcard,
    /// A UTM column differs from the target.
    OtherCampaign,
    /// It points at another row, and becomes a name of that link.
    FurtherName,
    /// It points at another row, and gets its target.
    FinalTarget,
    /// Its product found names in any letter case.
    AnyCase,
    /// golink also ignored dashes.
    AnyDashes,
    /// Shlink let a visitor's parameter replace one of the target.
    OwnParameters,
    /// An update doesn't apply the targets for devices.
    RulesStay,
}

impl Note {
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
        match self {
            Self::NewCode => f.write_str("the link gets a new code and loses its names, without --keep-codes"),
            Self::NoHistory => f.write_str(
                "the creation date and clicks are lost: they need a key with the scope `links:write`, and a server \
                 of this release",
            ),
            Self::Placeholder => f.write_str("a placeholder such as N/A is no name"),
            Self::Deleted => f.write_str("the link was deleted, so it doesn't redirect, and its name stays taken"),
            Self::Skipped => f.write_str("the link was deleted and keeps no name, so it is skipped"),
            Self::Disabled => f.write_str("the link was disabled, banned or archived, so it is disabled"),
            Self::TitleCut => write!(f, "the title is cut to {MAX_TITLE_LENGTH} characters"),
            Self::TagsChanged => {
                write!(
                    f,
                    "the tags are cut to {MAX_TAGS} tags of {MAX_TAG_LENGTH} characters without commas or control characters"
                )
            }
            Self::BadDate => f.write_str("the creation date can't be read, so it is lost"),
            Self::BadClicks => f.write_str("the clicks are no whole number, so they are lost"),
            Self::BadRedirectStatus => f.write_str("the redirect status isn't 301, 302, 307 or 308, so it is ignored"),
            Self::NoTimeZone => f.write_str("a time without a zone is read as UTC"),
            Self::WholeNumber => f.write_str("a name such as 4711.0 is a number, so it works as 4711"),
            Self::NoPassword => f.write_str("a placeholder such as `none` or `-` is no password, so the link is open"),
            Self::RedirectRules => f.write_str("the link loses its redirect rules, and keeps its default target"),
            Self::SeveralDomains => f.write_str(
                "the names are on several domains, so each gets a link of its own, and the first has the clicks",
            ),
            Self::NotesCut => write!(f, "the notes are cut to {MAX_NOTES_BYTES} bytes"),
            Self::SecretKey => f.write_str("the link is secret, so it works only with its key, as in `name/key`"),
            Self::ForwardsQuery => f.write_str("the link passes on the visitor's query, as by default in its product"),
            Self::ForwardsPath => f.write_str("the link passes on a longer path, as by default in its product"),
            Self::Wildcard => f.write_str("without `:splat` in the target, only the name before `/*` redirects"),
            Self::OtherCampaign => f.write_str("the target has another value than a UTM column, and keeps it"),
            Self::FurtherName => f.write_str(
                "the row points at another row's short URL, so it becomes a further name of that link, without a \
                 title, tags, notes or clicks of its own",
            ),
            Self::FinalTarget => f.write_str(
                "the row points at another row's short URL, but needs a link of its own, so it gets the final target",
            ),
            Self::AnyCase => {
                f.write_str("the name worked in any letter case; here, that needs the setting links.ignore_case")
            }
            Self::AnyDashes => f.write_str("the name worked without its dashes too; here, that needs another name"),
            Self::OwnParameters => f.write_str("a visitor's parameter no longer replaces one that the target has"),
            Self::RulesStay => f.write_str("if the link exists, it keeps its rules and its targets for devices"),
            Self::BothFolders => {
                f.write_str("all short URLs have the same folder, so each name works with and without it")
            }
        }
    }
}
