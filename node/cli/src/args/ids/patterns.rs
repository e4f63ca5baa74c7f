//! Arguments of `stint patterns …`.

use std::path::PathBuf;

use clap::{ArgGroup, Args, Subcommand};
use stint_idgen::allocator::NamespaceName;

use super::SettingsArgs;
use crate::args::client::ClientArgs;

const CREATE_EXAMPLES: &str = "\
Each name that matches becomes a namespace with these settings at its first use. A pattern can't be deleted. Example:
  stint patterns create 'tickets.*' --compact --max-namespaces 5000";

const SET_EXAMPLES: &str = "\
Examples:
  stint patterns set 'tickets.*' --max-namespaces 0         no further namespaces
  stint patterns set 'tickets.*' --resume --floor 250001    after a restore, all tenants continue at this ID
  psql -X --csv -c 'SELECT tenant, max(id) FROM tickets GROUP BY tenant' > highest.txt
  stint patterns set 'tickets.*' --resume --highest-ids highest.txt --complete --dry-run
  stint patterns set 'tickets.*' --resume --highest-ids highest.txt --complete";

/// `stint patterns …`
#[derive(Debug, Subcommand)]
pub enum PatternsCommand {
    /// Create a pattern, unless it exists with the same settings
    #[command(after_help = CREATE_EXAMPLES)]
    Create(CreatePatternArgs),
    /// List the patterns, and how many namespaces each has
    List(PatternOutputArgs),
    /// Change how many namespaces a pattern may have, raise its floor, or end its pause
    #[command(after_help = SET_EXAMPLES)]
    Set(SetPatternArgs),
}

/// The arguments that all pattern commands share.
#[derive(Debug, Args)]
pub struct PatternOutputArgs {
    /// Print each pattern as a line of JSON
    #[arg(long)]
    pub json: bool,
    /// The server to connect to.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// `stint patterns create`
#[derive(Debug, Args)]
pub struct CreatePatternArgs {
    /// The pattern: a name that ends in `.`, `-` or `_`, and then `*`
    #[arg(value_parser = parse_pattern)]
    pub pattern: String,
    /// How many namespaces it may have [default: 1000]
    #[arg(long, value_name = "N")]
    pub max_namespaces: Option<u32>,
    /// The settings of each of its namespaces.
    #[command(flatten)]
    pub settings: SettingsArgs,
    /// The server, and the form of the output.
    #[command(flatten)]
    pub output: PatternOutputArgs,
}

/// `stint patterns set`
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("change").args(["max_namespaces", "floor", "resume"]).required(true).multiple(true)))]
#[command(group(ArgGroup::new("floors").args(["floor", "highest_ids"]).multiple(true)))]
pub struct SetPatternArgs {
    /// The pattern, such as `tickets.*`
    #[arg(value_parser = parse_pattern)]
    pub pattern: String,
    /// How many namespaces it may have; those that exist stay
    #[arg(long, value_name = "N")]
    pub max_namespaces: Option<u32>,
    /// The first ID of its new namespaces; it never goes down again
    #[arg(long, value_name = "ID")]
    pub floor: Option<u64>,
    /// End the pause of the pattern and its namespaces after a restore, with --highest-ids or a floor above all IDs
    #[arg(long, requires = "floors")]
    pub resume: bool,
    /// A file with a tenant and its highest ID on each line, from psql or a CSV export; each resumes above its own
    #[arg(long, value_name = "FILE", requires = "resume")]
    pub highest_ids: Option<PathBuf>,
    /// The file has every tenant that got IDs, so the others begin at the start; otherwise they need --floor
    #[arg(long, requires = "highest_ids", conflicts_with = "floor")]
    pub complete: bool,
    /// Only check the file, and list the namespaces that it would create
    #[arg(long, requires = "highest_ids")]
    pub dry_run: bool,
    /// The server, and the form of the output.
    #[command(flatten)]
    pub output: PatternOutputArgs,
}

impl PatternsCommand {
    /// The arguments that all commands have.
    pub const fn output(&self) -> &PatternOutputArgs {
        match self {
            Self::Create(CreatePatternArgs { output, .. })
            | Self::List(output)
            | Self::Set(SetPatternArgs { output, .. }) => output,
        }
    }
}

/// Validates a pattern. A valid pattern needs no escaping in a URL.
fn parse_pattern(text: &str) -> Result<String, String> {
    if text.contains(':') {
        return Err(format!("a `:` in a Redis key is a `.` in a namespace, so write `{}`", text.replace(':', ".")));
    }
    let Some(prefix) = text.strip_suffix('*').filter(|prefix| prefix.ends_with(['.', '-', '_'])) else {
        return Err(
            "a pattern ends in `.*`, `-*` or `_*`; put it in quotes, so that the shell keeps the `*`".to_owned()
        );
    };
    prefix.parse::<NamespaceName>().map(|_| text.to_owned()).map_err(|error| error.to_string())
}
