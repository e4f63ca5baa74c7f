//! Arguments of `stint links …`.

pub(crate) mod domains;
pub(crate) mod fields;
pub(crate) mod reading;

use std::path::PathBuf;
use std::str::FromStr;

use clap::builder::RangedU64ValueParser;
use clap::{Args, Subcommand};
use stint_config::Secret;
use stint_import::Format;

use self::domains::host;
use self::fields::{CLEARABLE, LinkFields};
use self::reading::ReadingArgs;
use super::client::ClientArgs;

const CREATE_EXAMPLES: &str = "\
Examples:
  stint links create https://example.com/a/long/address
  stint links create https://example.com/sale --alias summer1 --tags shop,sale --expires-at 2040-08-31T22:00:00Z";

const UPDATE_EXAMPLES: &str = "\
Examples:
  stint links update summer1 --url https://example.com/new-sale --social-title 'Summer sale'
  stint links update summer1 --clear expires-at,max-visits";

const IMPORT_EXAMPLES: &str = "\
To continue an interrupted import, run the same command again. Examples:
  stint links import urls.txt --results codes.ndjson
  stint links import bitly-export.csv --dry-run
  stint links import corrected.csv --update
  stint links import links.xlsx --dates day-first --column 'Poster code=alias'
  STINT_FROM_KEY_FILE=old.key stint links import --from https://old.example
  zcat links.ndjson.gz | stint links import - --format ndjson";

const EXPORT_EXAMPLES: &str = "\
Examples:
  stint links export --output links.ndjson
  stint links export --data-dir ./stint-data | gzip > links.ndjson.gz";

/// `stint links …`
#[derive(Debug, Subcommand)]
pub enum LinksCommand {
    /// Create a link and print its short URL
    #[command(after_help = CREATE_EXAMPLES)]
    Create(CreateLinkArgs),
    /// Show a link, and how often it was followed
    Show(ShowLinkArgs),
    /// List the links of the API key's owner, newest first
    List(ListLinksArgs),
    /// Change a link; what you leave out stays as it is
    #[command(after_help = UPDATE_EXAMPLES)]
    Update(UpdateLinkArgs),
    /// Move a link to the bin, from which you can restore it for 30 days
    Bin(OneLinkArgs),
    /// Restore a link from the bin
    Restore(OneLinkArgs),
    /// Delete a link without using the bin; its name never goes to another link
    Delete(OneLinkArgs),
    /// Create links from a file
    #[command(after_help = IMPORT_EXAMPLES)]
    Import(ImportArgs),
    /// Write all links, with their codes, as NDJSON
    #[command(after_help = EXPORT_EXAMPLES)]
    Export(ExportArgs),
}

/// `stint links create`
#[derive(Debug, Args)]
pub struct CreateLinkArgs {
    /// The URL to shorten
    pub url: String,
    /// The last part of the short URL [default: a generated code]
    #[arg(long)]
    pub alias: Option<String>,
    /// Generate a name with 4 to 16 characters that is easy to read aloud; short names can be guessed
    #[arg(long, value_name = "NUMBER", conflicts_with = "alias")]
    pub alias_length: Option<u8>,
    /// The short domain [default: the first one]
    #[arg(long, value_name = "HOST", value_parser = host)]
    pub domain: Option<String>,
    #[command(flatten)]
    pub fields: LinkFields,
    /// Print the whole link as JSON
    #[arg(long)]
    pub json: bool,
    /// The server to connect to.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// `stint links show`
#[derive(Debug, Args)]
pub struct ShowLinkArgs {
    /// The link's code, alias or short URL
    pub link: String,
    /// The short domain of the link [default: that of the short URL, or the first one]
    #[arg(long, value_name = "HOST", value_parser = host)]
    pub domain: Option<String>,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
    /// The server to connect to.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// `stint links list`
#[derive(Debug, Args)]
pub struct ListLinksArgs {
    /// Only links whose URL, title, notes or code contain this text
    #[arg(long, value_name = "TEXT")]
    pub search: Option<String>,
    /// Only links with this tag
    #[arg(long)]
    pub tag: Option<String>,
    /// Only links on this short domain
    #[arg(long, value_name = "HOST", value_parser = host)]
    pub domain: Option<String>,
    /// The number of another owner, or `all`; needs an admin key
    #[arg(long)]
    pub owner: Option<String>,
    /// The maximum number of links
    #[arg(long, default_value_t = 100, value_parser = RangedU64ValueParser::<usize>::new().range(1..=1000))]
    pub limit: usize,
    /// Print one JSON object per line
    #[arg(long)]
    pub json: bool,
    /// The server to connect to.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// `stint links update`
#[derive(Debug, Args)]
pub struct UpdateLinkArgs {
    /// The new target
    #[arg(long)]
    pub url: Option<String>,
    /// The new name; the old one keeps working
    #[arg(long)]
    pub alias: Option<String>,
    #[command(flatten)]
    pub fields: LinkFields,
    /// Remove these values, separated by commas
    #[arg(long, value_name = "FIELDS", value_delimiter = ',', value_parser = CLEARABLE)]
    pub clear: Vec<String>,
    /// Stop redirecting; visitors get status 410. The link's team can enable it again, unlike after an operator's `delete`
    #[arg(long, conflicts_with = "enable")]
    pub disable: bool,
    /// Let a disabled link redirect again
    #[arg(long)]
    pub enable: bool,
    /// Print the whole link as JSON
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub which: OneLinkArgs,
}

/// `stint links bin`, `restore` and `delete`
#[derive(Debug, Args)]
pub struct OneLinkArgs {
    /// The link's code, alias or short URL
    pub link: String,
    /// The short domain of the link [default: that of the short URL, or the first one]
    #[arg(long, value_name = "HOST", value_parser = host)]
    pub domain: Option<String>,
    /// The server to connect to.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// `stint links import`
#[derive(Debug, Clone, Args)]
#[expect(clippy::struct_excessive_bools, reason = "they are flags")]
pub struct ImportArgs {
    /// The input, or - for stdin
    #[arg(value_name = "FILE|-", required_unless_present = "from", default_value = "-", hide_default_value = true)]
    pub input: StdioPath,
    /// Read all links of the Shlink or YOURLS at this address; its key is in STINT_FROM_KEY or STINT_FROM_KEY_FILE
    #[arg(long, value_name = "URL", conflicts_with_all = ["input", "format"])]
    pub from: Option<Secret>,
    /// The format of the input
    #[arg(long, value_enum, default_value_t = Format::Auto)]
    pub format: Format,
    /// The short domain for links without a host, or whose host isn't registered [default: the first one]
    #[arg(long, value_name = "HOST", value_parser = host)]
    pub domain: Option<String>,
    /// How many links to send in one request, up to 4096; a low number leaves more of the server to others
    #[arg(long, default_value_t = 4000, value_parser = RangedU64ValueParser::<usize>::new().range(1..=4096))]
    pub jobs: usize,
    /// Write the result of each line to this file, as NDJSON; the file must be new or empty
    #[arg(long, value_name = "FILE")]
    pub results: Option<PathBuf>,
    /// The file for the progress, to continue an interrupted import [default: FILE.stint-import; none for -]
    #[arg(long, value_name = "FILE")]
    pub state: Option<PathBuf>,
    /// Restore exported links with their names, clicks, visits, expiry and creation times, as is the default
    #[arg(long)]
    pub keep_codes: bool,
    /// Give the links of Stint's own export new codes, without their names, clicks and creation times
    #[arg(long, conflicts_with_all = ["keep_codes", "keep_teams", "update"])]
    pub new_codes: bool,
    /// Give each exported link to its team, which is created if necessary (needs the scope `admin`)
    #[arg(long)]
    pub keep_teams: bool,
    /// Change your team's links that have the names in the file, and bring back deleted ones
    #[arg(long, conflicts_with = "keep_teams")]
    pub update: bool,
    /// With a table from "Save as CSV": apply edited cells even to links that were changed or deleted since
    #[arg(long, requires = "update")]
    pub overwrite: bool,
    /// Show what each column becomes, and which rows would be refused or changed, and change nothing
    #[arg(long)]
    pub dry_run: bool,
    /// How to read the input.
    #[command(flatten)]
    pub reading: ReadingArgs,
    /// The server to connect to.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// `stint links export`
#[derive(Debug, Args)]
pub struct ExportArgs {
    /// The output file, or - for stdout
    #[arg(long, value_name = "FILE|-", default_value = "-")]
    pub output: StdioPath,
    /// Only links on this short domain
    #[arg(long, value_name = "HOST", value_parser = host)]
    pub domain: Option<String>,
    /// The server to connect to.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// A file, or stdin or stdout.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StdioPath {
    /// `-`
    Stdio,
    /// Any other argument. `./-` is a file with the name `-`.
    File(PathBuf),
}

impl LinksCommand {
    /// The arguments for the connection.
    pub const fn client(&self) -> &ClientArgs {
        match self {
            Self::Create(CreateLinkArgs { client, .. })
            | Self::Show(ShowLinkArgs { client, .. })
            | Self::List(ListLinksArgs { client, .. })
            | Self::Update(UpdateLinkArgs { which: OneLinkArgs { client, .. }, .. })
            | Self::Bin(OneLinkArgs { client, .. })
            | Self::Restore(OneLinkArgs { client, .. })
            | Self::Delete(OneLinkArgs { client, .. })
            | Self::Import(ImportArgs { client, .. })
            | Self::Export(ExportArgs { client, .. }) => client,
        }
    }
}

impl ImportArgs {
    /// The batch size. Updates get at most 200: each is a transaction, and a request must be answered within 30 s.
    pub(crate) fn rows_per_request(&self) -> usize {
        if self.update { self.jobs.min(200) } else { self.jobs }
    }

    /// The file in which the progress is saved. `None` if the import can't be resumed.
    pub fn state_path(&self) -> Option<PathBuf> {
        self.state.clone().or_else(|| match &self.input {
            StdioPath::Stdio => None,
            StdioPath::File(path) => {
                let mut name = path.as_os_str().to_owned();
                name.push(".stint-import");
                Some(name.into())
            }
        })
    }
}

impl FromStr for StdioPath {
    type Err = !;

    fn from_str(text: &str) -> Result<Self, !> {
        Ok(if text == "-" { Self::Stdio } else { Self::File(text.into()) })
    }
}
