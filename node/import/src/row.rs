//! A row of an input with its link, and what can go wrong with a row or with the whole input.

use std::sync::Arc;
use std::{fmt, io};

use serde::{Deserialize, Serialize};
use serde_json::Value;
use stint_model::domain::alias::AliasError;
use stint_model::domain::label::{MAX_NOTES_BYTES, MAX_TAG_LENGTH, MAX_TAGS, MAX_TITLE_LENGTH};

use super::MAX_ROW;
use super::columns::{Field, Mapping};
use super::headings::fitting_fields;
use super::hint::{Hint, Message};
use super::record::Record;

/// How many characters of a cell a message shows.
const QUOTED: usize = 60;

/// A row of the input.
#[derive(Debug, Clone)]
pub struct Row {
    /// The number of its first line, starting with 1. In JSON and SQL, the number of the link.
    pub line: u64,
    /// Where it ends in the input. It is higher for each row.
    pub end: u64,
    /// What it adds to a request, in bytes.
    pub size: usize,
    /// The create request. `None` if the row is skipped.
    pub link: Result<Option<Record>, Refusal>,
    /// The requests for its names on other domains than that of `link`.
    pub siblings: Vec<Record>,
    /// Where the names of its hosts go.
    pub routes: Vec<Route>,
    /// What the link doesn't keep as it was.
    pub notes: Vec<Note>,
    pub(super) origin: Option<Origin>,
    /// What it was before it became a further name of another row's link.
    pub(super) pointer: Option<Record>,
    /// Whether an earlier row of the input has the same link, because one points at the other.
    pub(super) shares_link: bool,
}

/// Where the names of a host go.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Route {
    /// The host in the input. Empty for names without one.
    pub host: String,
    /// The host of the domain.
    pub to: String,
}

/// The columns of a row.
#[derive(Debug, Clone)]
pub(super) struct Origin {
    pub(super) mapping: Arc<Mapping>,
    /// The columns of the link's first name and of its last one.
    pub(super) names: Option<(usize, usize)>,
    /// The target of a row that is refused.
    pub(super) url: Option<String>,
    /// The host and the path of each short URL in the row.
    pub(super) printed: Vec<(String, String)>,
}

/// The result of a row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// The row has a link.
    Made {
        /// 201 for a new link, and 200 for one that existed.
        status: u16,
        /// Its code or alias.
        code: String,
        /// Its short URL.
        short_url: String,
    },
    /// The row has none.
    Refused(Refusal),
}

/// Why a row gets no link.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal {
    /// The status that the API has for this problem.
    pub status: u16,
    /// The `type` that the API has for it.
    pub kind: String,
    /// The name of the column.
    pub column: Option<String>,
    /// What is wrong.
    pub cause: Message,
    /// The choice that settles it.
    pub remedy: Option<Remedy>,
    /// Whether the link exists all the same, and only lacks a further name.
    pub link_exists: bool,
}

/// What a user has to choose so that a row can be read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Remedy {
    /// The order of dates.
    Dates,
    /// The decimal mark.
    DecimalMark,
    /// Whether the folder of short URLs belongs to their names.
    Folder,
    /// A list of URLs, or a table.
    Format,
    /// What the column with this name contains.
    Column(String),
    /// Doing without the column with this name.
    Drop(String),
    /// Which column has the targets. It is probably the one with this name.
    Target(Option<String>),
    /// Another API key, or doing without the column with this name.
    Key(String),
    /// Registering the short domain with this host, or doing without the domains of the input.
    Domain(String),
}

/// Why an import must not begin.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{place}: {refusal}")]
pub struct Stop {
    /// The first row that shows it, such as `line 3`.
    pub place: String,
    /// What is wrong there.
    pub refusal: Refusal,
}

/// Why an input can't be read.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// Its bytes can't be read.
    #[error("cannot read the input")]
    Io(#[from] io::Error),
    /// It is damaged, too large, or of another kind.
    #[error("{0}")]
    Unreadable(Message),
    /// It can be read in several ways.
    #[error("{0}")]
    Unclear(Box<Stop>),
}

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
}

impl Row {
    pub(super) fn new(link: Result<Option<Record>, Refusal>) -> Self {
        Self {
            line: 0,
            end: 0,
            size: 0,
            link,
            siblings: Vec::new(),
            routes: Vec::new(),
            notes: Vec::new(),
            origin: None,
            pointer: None,
            shares_link: false,
        }
    }

    /// Sets where the row is in the input.
    pub(super) fn at(self, line: u64, end: u64, size: usize) -> Self {
        Self { line, end, size: self.size + size, ..self }
    }

    /// The outcome if the server has a link for the row. A further name is shown in place of the link's first one.
    pub fn made(&self, status: u16, code: String, short_url: String) -> Outcome {
        let own = self.pointer.as_ref().and_then(|pointer| pointer.text("alias"));
        match own.zip(short_url.strip_suffix(&code)) {
            Some((name, base)) => Outcome::Made { status, code: name.to_owned(), short_url: format!("{base}{name}") },
            None => Outcome::Made { status, code, short_url },
        }
    }

    /// The outcome if the server refuses the link because of `field`. It names the field's column.
    pub fn refused(&self, status: u16, kind: &str, field: Option<&str>, detail: &str) -> Outcome {
        let column = field.and_then(|field| self.column_of(field));
        let lacking = detail.split('`').nth(1).filter(|name| status == 409 && self.has_further_name(name));
        let (cause, link_exists) = match self.field("alias").and_then(Value::as_str).zip(lacking) {
            Some((alias, name)) if alias != name => {
                (format!("the link exists as `{alias}`, but lacks the name `{name}`: {detail}"), true)
            }
            _ => (detail.to_owned(), false),
        };
        Outcome::Refused(Refusal {
            status,
            kind: kind.to_owned(),
            column,
            cause: cause.into(),
            remedy: None,
            link_exists,
        })
    }

    /// The outcome if the server has created the link, but refuses one of its [`siblings`](Self::siblings).
    pub fn lacking(&self, sibling: &Record, status: u16, kind: &str, detail: &str) -> Outcome {
        let [alias, name] =
            [self.field("alias"), sibling.get("alias")].map(|it| it.and_then(Value::as_str).unwrap_or_default());
        let domain = sibling.get("domain").and_then(Value::as_str).unwrap_or("the first domain");
        let cause = format!("the link exists as `{alias}`, but lacks the name `{name}` on {domain}: {detail}");
        Outcome::Refused(Refusal {
            status,
            kind: kind.to_owned(),
            column: None,
            cause: cause.into(),
            remedy: None,
            link_exists: true,
        })
    }

    fn field(&self, name: &str) -> Option<&Value> {
        self.link.iter().flatten().find_map(|link| link.get(name))
    }

    /// The server adds these names after it has created the link.
    fn has_further_name(&self, name: &str) -> bool {
        self.field("restore").is_some_and(|restore| {
            restore["former_codes"]
                .as_array()
                .is_some_and(|names| names.iter().chain([&restore["drawn_code"]]).any(|it| it == name))
        })
    }

    pub(super) fn column_of(&self, field: &str) -> Option<String> {
        let Origin { mapping, names, .. } = self.origin.as_ref()?;
        let at = match field.trim_start_matches("restore.").split(['.', '[']).next()? {
            // The server reports any of a link's names as `alias`.
            "alias" | "former_codes" | "drawn_code" => {
                let (first, last) = (*names)?;
                let (first, last) = (&mapping.columns[first].name, &mapping.columns[last].name);
                return Some(if first == last { first.clone() } else { format!("{first}\" or \"{last}") });
            }
            field => mapping.find(field.parse::<Field>().ok()?)?,
        };
        Some(mapping.columns[at].name.clone())
    }

    /// The row's entry in the results file.
    pub fn entry(&self, outcome: &Outcome) -> Record {
        let url = self.pointer.as_ref().map_or_else(|| self.field("url"), |pointer| pointer.get("url")).cloned();
        let url = url.unwrap_or_else(|| self.origin.as_ref().and_then(|origin| origin.url.clone()).into());
        let line = Value::from(self.line);
        let mut entry = match outcome {
            Outcome::Made { status, code, short_url } => Record::from_iter([
                ("line", line),
                ("status", (*status).into()),
                ("code", code.as_str().into()),
                ("short_url", short_url.as_str().into()),
                ("url", url),
            ]),
            Outcome::Refused(refusal) => Record::from_iter([
                ("line", line),
                ("status", refusal.status.into()),
                ("type", refusal.kind.as_str().into()),
                ("detail", refusal.to_string().into()),
                ("url", url),
            ]),
        };
        if let (Outcome::Refused(Refusal { link_exists: true, .. }), Some(alias)) = (outcome, self.field("alias")) {
            entry.set("code", alias.clone());
        }
        entry
    }
}

impl ReadError {
    pub(super) fn unreadable(cause: impl Into<Message>) -> Self {
        Self::Unreadable(cause.into())
    }
}

impl Outcome {
    /// Whether the row's link exists, even if it lacks a name.
    pub const fn has_link(&self) -> bool {
        matches!(self, Self::Made { .. } | Self::Refused(Refusal { link_exists: true, .. }))
    }
}

impl Refusal {
    /// The refusal of a row for a domain that is registered, but not for the team.
    pub fn closed_domain(host: &str) -> Self {
        Self::new(403, "forbidden", format!("your team can't create links on {host}; ask an operator to allow it"))
    }

    pub(super) fn new(status: u16, problem: &str, cause: impl Into<Message>) -> Self {
        Self {
            status,
            kind: format!("/docs/problems/{problem}"),
            column: None,
            cause: cause.into(),
            remedy: None,
            link_exists: false,
        }
    }

    pub(super) fn invalid(cause: impl Into<Message>) -> Self {
        Self::new(422, "invalid-field", cause)
    }

    pub(super) fn too_long() -> Self {
        Self::new(413, "body-too-large", format!("the line is longer than {} KiB", MAX_ROW >> 10))
    }

    pub(super) fn of_name(name: &str, error: AliasError) -> Self {
        let problem = if error == AliasError::Reserved { "alias-reserved" } else { "invalid-alias" };
        Self::new(422, problem, format!("{} can't be a name: {error}", quote(name)))
    }

    pub(super) fn in_column(self, name: &str) -> Self {
        Self { column: Some(name.to_owned()), ..self }
    }

    pub(super) fn with(self, remedy: Remedy) -> Self {
        Self { remedy: Some(remedy), ..self }
    }
}

/// The beginning of a cell, for a message.
pub(super) fn quote(cell: &str) -> String {
    match cell.char_indices().nth(QUOTED) {
        Some((end, _)) => format!("`{}…`", &cell[..end]),
        None => format!("`{cell}`"),
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(column) = &self.column {
            write!(f, "column \"{column}\": ")?;
        }
        self.cause.fmt(f)?;
        self.remedy.as_ref().map_or(Ok(()), |remedy| write!(f, "; {remedy}"))
    }
}

/// In the words of the command.
impl fmt::Display for Remedy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Dates => f.write_str("use --dates day-first or --dates month-first"),
            Self::DecimalMark => f.write_str("use --decimal-mark point or --decimal-mark comma"),
            Self::Folder => f.write_str("use --folder keep or --folder drop"),
            Self::Format => f.write_str("use --format text or --format csv"),
            Self::Column(name) => write!(
                f,
                "say what it contains with --column '{name}=FIELD' (such as {}), or drop it with --column \
                 '{name}=ignore'",
                fitting_fields(name)
            ),
            Self::Drop(name) => write!(f, "to do without it, use --column '{name}=ignore'"),
            Self::Target(name) => {
                let name = name.as_deref().unwrap_or("NAME");
                write!(f, "name that column `url`, or use for example --column '{name}=url'")
            }
            Self::Key(name) => {
                write!(f, "use a key with the scope `links:write`, or drop the column with --column '{name}=ignore'")
            }
            Self::Domain(host) => write!(
                f,
                "add it with `stint domains add {host}`, or use --column domain=ignore to give such links other short \
                 URLs"
            ),
        }
    }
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
            Self::BothFolders => {
                f.write_str("all short URLs have the same folder, so each name works with and without it")
            }
        }
    }
}
