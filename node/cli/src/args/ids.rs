//! Arguments of `stint namespaces …` and `stint ids`.

pub(crate) mod allocator;
pub(crate) mod cluster;
pub(crate) mod patterns;
pub(crate) mod pools;

use clap::builder::PossibleValuesParser;
use clap::{ArgGroup, Args, Subcommand, value_parser};
use stint_idgen::allocator::NamespaceName;

use super::client::ClientArgs;

const CREATE_EXAMPLES: &str = "\
A namespace can only be retired, not deleted, and its kind, digits, start, stride and order can't be changed. Examples:
  stint namespaces create orders
  stint namespaces create invoices --start 1005000001 --ordered
  stint namespaces create users --stride 8 --remainder 1 --int53
  stint namespaces create parcels --kind periodic --period day --digits 4 --time-zone Europe/Berlin
  stint namespaces create bookings --kind scrambled --digits 8";

const COUNTERS_EXAMPLES: &str = "\
Without IDs, it reads one from each line of the standard input, as psql or a CSV export writes them. Examples:
  stint namespaces counters bookings 48291377 73011402
  psql -c 'SELECT id FROM bookings' | stint namespaces counters bookings --only-floor";

const SET_EXAMPLES: &str = "\
Clients still issue the IDs that they have reserved. Examples:
  stint namespaces set orders --quota 1000000
  stint namespaces set orders --no-quota --floor 9000001
  stint namespaces set orders --max 2147483647
  stint namespaces set tickets --resume --floor 250001
  stint namespaces set invoice.7 --floor 501    also creates it, if a pattern such as `invoice.*` matches
The floor of a scrambled namespace is a counter, not an ID: `stint namespaces counters --only-floor` finds it.";

pub(super) const IDS_EXAMPLES: &str = "\
Examples:
  stint ids orders
  stint ids orders --count 1000000 > ids.txt";

/// `stint namespaces …`
#[derive(Debug, Subcommand)]
pub enum NamespacesCommand {
    /// Create a namespace, unless it exists with the same settings
    #[command(after_help = CREATE_EXAMPLES)]
    Create(CreateNamespaceArgs),
    /// List the namespaces that the API key may use
    List(ListNamespacesArgs),
    /// Show the settings of a namespace, and how its IDs were used
    Show(NamespaceArgs),
    /// Change the quota, the max or the block size of a namespace, raise its floor, or end its pause
    #[command(after_help = SET_EXAMPLES)]
    Set(SetNamespaceArgs),
    /// Stop a namespace from issuing IDs and raising alerts; it keeps its name and its floor
    Retire(NamespaceArgs),
    /// Let a retired namespace issue IDs again
    Reinstate(NamespaceArgs),
    /// Turn scrambled IDs back into their counters, and find the floor to resume with after a restore
    #[command(after_help = COUNTERS_EXAMPLES)]
    Counters(CountersArgs),
}

/// The arguments that all commands for one namespace share.
#[derive(Debug, Args)]
pub struct NamespaceArgs {
    /// The namespace: 1 to 64 of a-z, 0-9, `.`, `_` and `-`, beginning with a letter
    pub name: NamespaceName,
    /// Print the namespace as JSON
    #[arg(long)]
    pub json: bool,
    /// The server to connect to.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// `stint namespaces create`
#[derive(Debug, Args)]
pub struct CreateNamespaceArgs {
    /// What the IDs look like; by default they are a counter
    #[arg(long, value_parser = PossibleValuesParser::new(["counter", "periodic", "scrambled"]))]
    pub kind: Option<String>,
    /// The digits of each scrambled ID (6 to 18), or of the counter that follows the date in a periodic ID
    #[arg(long, value_name = "N", requires = "kind", required_if_eq_any([("kind", "periodic"), ("kind", "scrambled")]))]
    pub digits: Option<u8>,
    /// How often the counter of periodic IDs starts again
    #[arg(
        long,
        requires = "kind",
        required_if_eq("kind", "periodic"),
        value_parser = PossibleValuesParser::new(["day", "month", "year"])
    )]
    pub period: Option<String>,
    /// The time zone of the periods, such as Europe/Berlin [default: UTC]
    #[arg(long, value_name = "ZONE", requires = "period")]
    pub time_zone: Option<String>,
    /// The range of the IDs, and how they are issued.
    #[command(flatten)]
    pub settings: SettingsArgs,
    /// The namespace.
    #[command(flatten)]
    pub namespace: NamespaceArgs,
}

/// The settings that a namespace and a pattern have in common.
#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a setting of its own")]
pub struct SettingsArgs {
    /// The first ID, before the offset is added [default: 1]
    #[arg(long, value_name = "ID")]
    pub start: Option<u64>,
    /// The distance between neighbouring IDs, for clusters that share the namespace [default: 1]
    #[arg(long, value_name = "N", value_parser = value_parser!(u64).range(1..))]
    pub stride: Option<u64>,
    /// This cluster's own number, below the stride: what remains of each ID when it is divided by the stride
    #[arg(long, value_name = "N", requires = "stride", conflicts_with = "offset")]
    pub remainder: Option<u64>,
    /// What is added to the start; keeps clusters apart only if all have the same start [default: 0]
    #[arg(long, value_name = "N")]
    pub offset: Option<u64>,
    /// How many IDs nodes can receive in total [default: no limit]
    #[arg(long, value_name = "N", value_parser = value_parser!(u64).range(1..))]
    pub quota: Option<u64>,
    /// The highest ID, such as 2147483647 for an INT column [default: 2^63 - 1]
    #[arg(long, value_name = "ID")]
    pub max: Option<u64>,
    /// The most IDs that a node reserves at once; a node that stops loses up to two such blocks
    #[arg(long, value_name = "N", value_parser = value_parser!(u64).range(1..))]
    pub max_block: Option<u64>,
    /// Keep all IDs below 2^53, so that JavaScript can represent them exactly
    #[arg(long)]
    pub int53: bool,
    /// Let IDs rise in the order of the requests, on all nodes; each request then waits for the allocators
    #[arg(long)]
    pub ordered: bool,
    /// For numbers that people read: ordered, and no jump at a restart; a restore pauses the namespace instead
    #[arg(long)]
    pub compact: bool,
    /// Don't begin paused after a restore, since this name never issued IDs; not for scripts that rerun after restores
    #[arg(long)]
    pub never_existed: bool,
}

/// `stint namespaces counters`
#[derive(Debug, Args)]
pub struct CountersArgs {
    /// The scrambled namespace
    pub name: NamespaceName,
    /// The scrambled IDs [default: read from standard input]
    #[arg(value_name = "ID")]
    pub ids: Vec<u64>,
    /// Print the floor instead of the counters
    #[arg(long)]
    pub only_floor: bool,
    /// The server to connect to.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// `stint namespaces list`
#[derive(Debug, Args)]
pub struct ListNamespacesArgs {
    /// Print each namespace as a line of JSON
    #[arg(long)]
    pub json: bool,
    /// The server to connect to.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// `stint namespaces set`
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("change").args(["quota", "no_quota", "floor", "max", "max_block", "resume"]).required(true).multiple(true)))]
pub struct SetNamespaceArgs {
    /// How many IDs nodes can receive in total, including those that they have already received
    #[arg(long, value_name = "N", value_parser = value_parser!(u64).range(1..))]
    pub quota: Option<u64>,
    /// Remove the quota
    #[arg(long, conflicts_with = "quota")]
    pub no_quota: bool,
    /// The lowest ID (if scrambled: counter) that nodes can receive from now on; it never goes down again
    #[arg(long, value_name = "ID")]
    pub floor: Option<u64>,
    /// End the pause after a restore; first restart the clients, then name a floor above all that was issued
    #[arg(long, requires = "floor")]
    pub resume: bool,
    /// The new highest ID; it can't be below the floor
    #[arg(long, value_name = "ID")]
    pub max: Option<u64>,
    /// The most IDs that a node reserves at once
    #[arg(long, value_name = "N", value_parser = value_parser!(u64).range(1..))]
    pub max_block: Option<u64>,
    /// The namespace.
    #[command(flatten)]
    pub namespace: NamespaceArgs,
}

/// `stint ids`
#[derive(Debug, Args)]
pub struct IdsArgs {
    /// The namespace of the IDs, or `snowflake`
    pub namespace: NamespaceName,
    /// How many IDs
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = value_parser!(u64).range(1..))]
    pub count: u64,
    /// The server to connect to.
    #[command(flatten)]
    pub client: ClientArgs,
}

impl NamespacesCommand {
    /// The arguments for the connection.
    pub const fn client(&self) -> &ClientArgs {
        match self {
            Self::Create(args) => &args.namespace.client,
            Self::List(args) => &args.client,
            Self::Show(args) | Self::Retire(args) | Self::Reinstate(args) => &args.client,
            Self::Set(args) => &args.namespace.client,
            Self::Counters(args) => &args.client,
        }
    }
}
