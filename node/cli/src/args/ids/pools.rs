//! Arguments of `stint pools …`.

use clap::{ArgGroup, Args, Subcommand, value_parser};
use stint_idgen::allocator::NamespaceName;

use crate::args::client::ClientArgs;

const CREATE_EXAMPLES: &str = "\
A pool can't be deleted. IDs are unique only within a pool. Example:
  stint pools create billing --size 32";

const SET_EXAMPLES: &str = "\
Nodes use the pool `snowflake`, and follow a change within a minute. Examples:
  stint pools set snowflake --first 128 --size 128    the worker IDs of a second region
  stint pools set snowflake --epoch-ms 1288834974657  Twitter's epoch";

/// `stint pools …`
#[derive(Debug, Subcommand)]
pub enum PoolsCommand {
    /// Create a pool, unless it exists with the same worker IDs
    #[command(after_help = CREATE_EXAMPLES)]
    Create(CreatePoolArgs),
    /// List the pools that the API key may use, and how many of their worker IDs are blocked
    List(PoolOutputArgs),
    /// List who holds the worker IDs of a pool, and until when
    Leases(PoolLeasesArgs),
    /// Change the worker IDs of a pool, or the epoch of the cluster's Snowflake IDs
    #[command(after_help = SET_EXAMPLES)]
    Set(SetPoolArgs),
}

/// The arguments that all pool commands share.
#[derive(Debug, Args)]
pub struct PoolOutputArgs {
    /// Print each pool or lease as a line of JSON
    #[arg(long)]
    pub json: bool,
    /// The server to connect to.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// `stint pools create`
#[derive(Debug, Args)]
pub struct CreatePoolArgs {
    /// The pool: 1 to 64 of a-z, 0-9, `.`, `_` and `-`, beginning with a letter
    pub name: NamespaceName,
    /// How many worker IDs it has, up to 1024
    #[arg(long, value_name = "N", value_parser = value_parser!(u16).range(1..=1024))]
    pub size: u16,
    /// The lowest worker ID
    #[arg(long, value_name = "WORKER", default_value_t = 0, value_parser = value_parser!(u16).range(0..1024))]
    pub first: u16,
    /// The server, and the form of the output.
    #[command(flatten)]
    pub output: PoolOutputArgs,
}

/// `stint pools leases`
#[derive(Debug, Args)]
pub struct PoolLeasesArgs {
    /// The pool; nodes use `snowflake`
    pub name: NamespaceName,
    /// The server, and the form of the output.
    #[command(flatten)]
    pub output: PoolOutputArgs,
}

/// `stint pools set`
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("change").args(["first", "size", "epoch_ms", "resume"]).required(true).multiple(true)))]
pub struct SetPoolArgs {
    /// The pool
    pub name: NamespaceName,
    /// The lowest worker ID
    #[arg(long, value_name = "WORKER", value_parser = value_parser!(u16).range(0..1024))]
    pub first: Option<u16>,
    /// How many worker IDs it has, up to 1024
    #[arg(long, value_name = "N", value_parser = value_parser!(u16).range(1..=1024))]
    pub size: Option<u16>,
    /// The epoch in Unix milliseconds, only for `snowflake`; it can only move earlier, so this can't be undone
    #[arg(long, value_name = "TIME")]
    pub epoch_ms: Option<u64>,
    /// After a loss of data, lease to services again at once; first stop those that may still have a lease
    #[arg(long)]
    pub resume: bool,
    /// The server, and the form of the output.
    #[command(flatten)]
    pub output: PoolOutputArgs,
}

impl PoolsCommand {
    /// The arguments that all commands have.
    pub const fn output(&self) -> &PoolOutputArgs {
        match self {
            Self::Create(CreatePoolArgs { output, .. })
            | Self::List(output)
            | Self::Leases(PoolLeasesArgs { output, .. })
            | Self::Set(SetPoolArgs { output, .. }) => output,
        }
    }
}
