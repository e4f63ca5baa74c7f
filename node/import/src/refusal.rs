//! Why a row or a whole input is refused, and which choice of the user would help.

use std::{fmt, io};

use stint_model::links::alias::AliasError;

use crate::field::Field;
use crate::hint::Message;

/// The maximum length of a row. It has room for a link with every field at its limit.
pub(crate) const MAX_ROW: usize = 256 << 10;
/// How many characters of a cell a message shows.
const QUOTED: usize = 60;

/// Why a row gets no link.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal {
    /// The status that the API has for this problem.
    pub status: u16,
    /// The API's problem `type`, such as `/docs/problems/invalid-url`.
    pub kind: String,
    /// The name of the column.
    pub column: Option<String>,
    /// What is wrong.
    pub cause: Message,
    /// The decision of the user that would fix the problem.
    pub remedy: Option<Remedy>,
    /// Whether the link exists all the same, and only lacks a further name.
    pub link_exists: bool,
}

/// What a user has to choose so that a row can be read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Remedy {
    Dates,
    DecimalMark,
    /// Whether the folder of short URLs belongs to their names.
    Folder,
    /// Whether the input is a list of URLs or a table.
    Format,
    /// What the column with this heading contains. Lists the likely fields, the likeliest first.
    Column(String, &'static [Field]),
    /// Ignoring the column with this heading.
    Drop(String),
    /// Which column has the targets. Holds the heading of the likeliest column.
    Target(Option<String>),
    /// What the columns of a table without headings contain. Holds the likely field for each column number.
    Numbers(Vec<(String, Field)>),
    /// Using another API key, or ignoring the column with this heading.
    Key(String),
    /// Registering the short domain with this host, or doing without the domains of the input.
    Domain(String),
}

/// Why an import must not begin.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{place}: {refusal}")]
pub struct Stop {
    /// The first row with the problem, such as `line 3`.
    pub place: String,
    /// What is wrong there.
    pub refusal: Refusal,
}

/// Why an input can't be read.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    #[error("cannot read the input")]
    Io(#[from] io::Error),
    /// The input is damaged, too large, or in an unsupported format.
    #[error("{0}")]
    Unreadable(Message),
    /// The input is ambiguous, so the user must decide how to read it.
    #[error("{0}")]
    Unclear(Box<Stop>),
}

impl ReadError {
    pub(crate) fn unreadable(cause: impl Into<Message>) -> Self {
        Self::Unreadable(cause.into())
    }
}

impl Refusal {
    /// The refusal of a row for a domain that is registered, but not for the team.
    pub fn closed_domain(host: &str) -> Self {
        Self::new(403, "forbidden", format!("your team can't create links on {host}; ask an operator to allow it"))
    }

    pub fn new(status: u16, problem: &str, cause: impl Into<Message>) -> Self {
        Self {
            status,
            kind: format!("/docs/problems/{problem}"),
            column: None,
            cause: cause.into(),
            remedy: None,
            link_exists: false,
        }
    }

    pub(crate) fn invalid(cause: impl Into<Message>) -> Self {
        Self::new(422, "invalid-field", cause)
    }

    pub(crate) fn too_long() -> Self {
        Self::new(413, "body-too-large", format!("the line is longer than {} KiB", MAX_ROW >> 10))
    }

    pub(crate) fn of_name(name: &str, error: AliasError) -> Self {
        let problem = if error == AliasError::Reserved { "alias-reserved" } else { "invalid-alias" };
        // Such as `2E+045` or `10:00:00 AM`.
        let is_value =
            name.starts_with(|c: char| c.is_ascii_digit()) && ["e+", "E+", ":00"].iter().any(|it| name.contains(it));
        let why = if is_value {
            "a spreadsheet has retyped the name; open the original file again, with this column as text".into()
        } else {
            error.to_string()
        };
        Self::new(422, problem, format!("{} can't be a name: {why}", quote(name)))
    }

    pub(crate) fn in_column(self, name: &str) -> Self {
        Self { column: Some(name.to_owned()), ..self }
    }

    pub(crate) fn with(self, remedy: Remedy) -> Self {
        Self { remedy: Some(remedy), ..self }
    }
}

/// The beginning of a cell, for a message.
pub(crate) fn quote(cell: &str) -> String {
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

impl Remedy {
    /// The column choices that probably fix the problem. Empty if only the user can know.
    pub fn suggestion(&self) -> Vec<(String, Field)> {
        match self {
            Self::Column(name, [field, ..]) => vec![(name.clone(), *field)],
            Self::Target(Some(name)) => vec![(name.clone(), Field::Url)],
            Self::Numbers(likely) => likely.clone(),
            _ => Vec::new(),
        }
    }
}

/// The flags that make these choices, quoted for a shell.
pub fn column_flags(choices: &[(String, Field)]) -> String {
    choices.iter().map(|(name, field)| column_flag(name, field)).collect::<Vec<_>>().join(" ")
}

fn column_flag(name: &str, field: impl fmt::Display) -> String {
    format!("--column '{}={field}'", name.replace('\'', r"'\''"))
}

/// Words the remedy for the command line, with the names of flags.
impl fmt::Display for Remedy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Dates => f.write_str("use --dates day-first or --dates month-first"),
            Self::DecimalMark => f.write_str("use --decimal-mark point or --decimal-mark comma"),
            Self::Folder => f.write_str("use --folder keep or --folder drop"),
            Self::Format => f.write_str("use --format text or --format csv"),
            Self::Column(name, likely) => {
                let fields: Vec<_> =
                    likely.iter().filter(|field| **field != Field::Ignore).map(Field::to_string).collect();
                let examples =
                    if fields.is_empty() { String::new() } else { format!(" (such as {})", fields.join(" or ")) };
                write!(f, "say what it contains with {}{examples}, ", column_flag(name, "FIELD"))?;
                write!(f, "or drop it with {}", column_flag(name, "ignore"))
            }
            Self::Numbers(likely) if likely.is_empty() => f.write_str("or number the targets' column: --column N=url"),
            Self::Numbers(likely) => write!(f, "or number the columns: {}", column_flags(likely)),
            Self::Drop(name) => write!(f, "to do without it, use {}", column_flag(name, "ignore")),
            Self::Target(name) => {
                let name = name.as_deref().unwrap_or("NAME");
                write!(f, "name that column `url`, or use for example {}", column_flag(name, "url"))
            }
            Self::Key(name) => {
                write!(
                    f,
                    "use a key with the scope `links:write`, or drop the column with {}",
                    column_flag(name, "ignore")
                )
            }
            Self::Domain(host) => write!(
                f,
                "add it with `stint domains add {host}`, or use --column domain=ignore to give such links other short \
                 URLs"
            ),
        }
    }
}
