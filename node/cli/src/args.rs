//! Parses the command line. It opens no files and prints nothing.
//!
//! Usage errors exit with 64, as configuration errors do. `--help` and `--version` exit with 0.

mod client;
mod dev;
mod doctor;
mod ids;
mod links;
mod moving;
mod serve;

use std::ffi::OsString;
use std::path::PathBuf;

pub use self::ids::allocator::AllocatorArgs;
pub use self::ids::cluster::{
    AddArgs, ClusterCommand, GroupArgs, RecordArgs, RecoverArgs, RemoveArgs, StatusArgs, TransferArgs,
};
pub use self::ids::patterns::{CreatePatternArgs, PatternOutputArgs, PatternsCommand, SetPatternArgs};
pub use self::ids::pools::{CreatePoolArgs, PoolLeasesArgs, PoolOutputArgs, PoolsCommand, SetPoolArgs};
pub use self::links::domains::{
    AddHostArgs, CheckHostArgs, DomainArgs, DomainsCommand, ListDomainsArgs, RemoveDomainArgs,
};
pub use self::links::fields::LinkFields;
pub use self::links::reading::ReadingArgs;
use clap::error::ErrorKind;
use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
pub use client::{ClientArgs, CreateKeyArgs, KeysCommand, RevokeKeyArgs, RotateKeyArgs, Target};
pub use dev::DevArgs;
pub use doctor::DoctorArgs;
pub use ids::{
    CountersArgs, CreateNamespaceArgs, IdsArgs, ListNamespacesArgs, NamespaceArgs, NamespacesCommand, SetNamespaceArgs,
    SettingsArgs,
};
pub use links::{
    CreateLinkArgs, ExportArgs, ImportArgs, LinksCommand, ListLinksArgs, OneLinkArgs, ShowLinkArgs, StdioPath,
    UpdateLinkArgs,
};
pub use moving::MoveArgs;
pub use serve::ServeArgs;
use stint_config::{EXIT_USAGE, Role, WebUrl};

const EXAMPLES: &str = "\
Examples:
  stint                                      run a complete URL shortener, with its data in ./stint-data
  stint --listen 0.0.0.0:80 --public-url https://sho.rt
  stint links create https://example.com/    shorten a URL
  stint links import urls.txt                shorten all URLs in a file, one per line
  export STINT_KEY=$(cat stint-data/admin.key)
  stint namespaces create orders             create a sequence of unique IDs
  stint ids orders --count 3                 get three of them
  stint demo                                 try an ID cluster of three processes, and kill its leader
  stint doctor                               find out what is wrong, and what to do
  stint config show                          show all settings, and where changed ones come from

All settings: docs/reference/configuration.md.
Exit codes: 0 success, 1 failure, 2 warnings of `doctor`, 64 wrong arguments or configuration, 130 interrupted import.";

const MIGRATE_EXAMPLES: &str = "\
Example:
  DATABASE_URL=postgres://stint:password@db:5432/stint stint migrate

You can repeat this, also while nodes are running: nodes of the previous version work with the new schema.";

const CONFIG_EXAMPLES: &str = "\
Examples:
  stint config show
  stint --config /etc/stint.toml config check --role serve";

/// A parsed command line.
#[derive(Debug)]
pub struct Invocation {
    /// `--config`.
    pub config: Option<PathBuf>,
    /// The command. The default is `dev`.
    pub command: Command,
}

/// A command.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Run a complete URL shortener in one process, with embedded storage (the default command)
    Dev(DevArgs),
    /// Run a stateless node, with Postgres, Redis and the allocators
    Serve(ServeArgs),
    /// Run an allocator, which gives blocks of IDs to nodes
    Allocator(AllocatorArgs),
    /// Try an ID cluster of three processes on this machine; Ctrl-C stops it and deletes its data
    #[command(after_help = "It uses free loopback ports and a temporary directory, and reads no settings.")]
    Demo,
    /// Create or update the schema of the Postgres database (DATABASE_URL)
    #[command(after_help = MIGRATE_EXAMPLES)]
    Migrate,
    /// Move the data of a stopped `stint dev` to Postgres and allocators
    Move(MoveArgs),
    /// Create, list, rotate and revoke API keys
    #[command(subcommand)]
    Keys(KeysCommand),
    /// Create, show, list, delete, import and export links
    #[command(subcommand)]
    Links(LinksCommand),
    /// List, add, change and remove short domains, the hosts of short URLs (not blocked domains of targets)
    #[command(subcommand)]
    Domains(DomainsCommand),
    /// Create, list, show and change namespaces of IDs
    #[command(subcommand)]
    Namespaces(NamespacesCommand),
    /// Create, list and change patterns, whose namespaces begin at their first use
    #[command(subcommand)]
    Patterns(PatternsCommand),
    /// Get new IDs, and print one on each line
    #[command(after_help = ids::IDS_EXAMPLES)]
    Ids(IdsArgs),
    /// Create, list and change pools of worker IDs for Snowflake IDs
    #[command(subcommand)]
    Pools(PoolsCommand),
    /// Show the allocators' group, and add or remove members
    #[command(subcommand)]
    Cluster(ClusterCommand),
    /// Show or check the configuration
    #[command(subcommand, after_help = CONFIG_EXAMPLES)]
    Config(ConfigCommand),
    /// Say what works for users, what doesn't, why, and what to do; changes nothing
    Doctor(DoctorArgs),
    /// Check whether a node is ready: exit code 0 if it is, otherwise 1
    Healthcheck(HealthcheckArgs),
    /// Print the OpenAPI document of the HTTP API
    Openapi,
}

/// `stint config …`
#[derive(Debug, Clone, Copy, PartialEq, Eq, Subcommand)]
pub enum ConfigCommand {
    /// Print all settings as TOML, with masked secrets and the sources of changed values
    Show(RoleArgs),
    /// Print "ok", or all problems
    Check(RoleArgs),
}

/// Selects the role whose configuration is loaded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::Args)]
pub struct RoleArgs {
    /// The command whose configuration is meant
    #[arg(long, value_enum, default_value_t = Role::Dev)]
    role: Role,
}

/// `stint healthcheck`
#[derive(Debug, clap::Args)]
pub struct HealthcheckArgs {
    /// The URL to request
    #[arg(long, value_name = "URL", default_value = "http://127.0.0.1:9464/readyz")]
    pub url: WebUrl,
}

/// A command line that doesn't run a command: it is invalid, or asks for help or the version.
#[derive(Debug)]
pub struct UsageError(clap::Error);

#[derive(Debug, Parser)]
#[command(name = "stint", bin_name = "stint", version = stint_model::release::name(), after_help = EXAMPLES)]
#[command(about = "A distributed ID-generation cluster, and a horizontally scaled URL shortener that is built on it")]
struct Cli {
    /// Read settings from this TOML file
    #[arg(long, value_name = "FILE", global = true)]
    config: Option<PathBuf>,
    #[command(flatten)]
    dev: DevArgs,
    #[command(subcommand)]
    command: Option<Command>,
}

impl Invocation {
    /// All commands, with their flags and help.
    pub fn definition() -> clap::Command {
        Cli::command()
    }

    /// Parses a command line. The first argument is the program's name.
    ///
    /// # Errors
    /// [`UsageError`], which contains the message and the exit code.
    pub fn parse<T: Into<OsString> + Clone>(arguments: impl IntoIterator<Item = T>) -> Result<Self, UsageError> {
        let mut definition = Self::definition();
        let matches = definition.try_get_matches_from_mut(arguments).map_err(UsageError)?;
        let cli = Cli::from_arg_matches(&matches).map_err(UsageError)?;
        let command = match cli.command {
            None => Command::Dev(cli.dev),
            // clap accepts `--listen` before the command, but doesn't pass it to the command.
            Some(_) if cli.dev != DevArgs::default() => {
                let message = "flags must follow the command, as in `stint dev --listen 127.0.0.1:8080`";
                return Err(UsageError(definition.error(ErrorKind::ArgumentConflict, message)));
            }
            Some(command) => command,
        };
        Ok(Self { config: cli.config, command })
    }
}

impl RoleArgs {
    pub const fn get(self) -> Role {
        self.role
    }
}

impl UsageError {
    /// 64, or 0 for `--help` and `--version`.
    pub fn exit_code(&self) -> u8 {
        if self.0.use_stderr() { EXIT_USAGE } else { 0 }
    }

    /// Prints errors to stderr, and help and the version to stdout. Uses colours if that is a terminal.
    ///
    /// # Errors
    /// If the message can't be written.
    pub fn print(&self) -> std::io::Result<()> {
        self.0.print()
    }
}

impl std::fmt::Display for UsageError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(f)
    }
}

impl std::error::Error for UsageError {}

#[cfg(test)]
mod tests;
