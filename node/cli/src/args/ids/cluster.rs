//! Arguments of `stint cluster …`, which talks to a shortener or directly to the allocators.

use std::path::PathBuf;

use clap::builder::RangedU64ValueParser;
use clap::{Args, Subcommand};
use stint_config::{ClientEnvironment, Flag, HostPort, Peer, WebUrl};

use crate::args::client::{ClientArgs, Target};

const EXAMPLES: &str = "\
These commands connect to a node (--server URL --key KEY), or directly to the allocators (--allocators), which also
works if no node is running. STINT_CLUSTER__ALLOCATORS replaces --allocators if neither --server nor STINT_SERVER is
set. The allocators require the secret: STINT_CLUSTER_SECRET, or STINT_CLUSTER_SECRET_FILE.

Examples:
  stint cluster status --allocators 127.0.0.1:7101,127.0.0.1:7102,127.0.0.1:7103
  stint cluster recover --since 2027-01-04T23:00:00Z
  stint cluster add 4=allocator-4:7101
  stint cluster remove 2
  stint cluster export allocators.json";

/// `stint cluster …`
#[derive(Debug, Subcommand)]
#[command(after_help = EXAMPLES)]
pub enum ClusterCommand {
    /// Show the members, the leader and the namespaces, and whether the group is healthy
    Status(StatusArgs),
    /// Found a new group of empty allocators that were started with the same --peers; an existing group stays as it is
    Init(GroupArgs),
    /// Tell running allocators that they have lost data, as after a rollback; they skip ahead, and nodes drop their IDs
    Recover(RecoverArgs),
    /// Add a running allocator to the group; it votes once it has caught up
    Add(AddArgs),
    /// Remove a member from the group
    Remove(RemoveArgs),
    /// Make another voter the leader
    Transfer(TransferArgs),
    /// Save the namespaces, the pools and the epoch in a file; this is safe at any time, and one member is enough
    Export(ExportFileArgs),
    /// Continue with an export in a new group, above all IDs that the old one may have granted; stop the old one first
    Import(ImportFileArgs),
    /// Set the group's time back to the allocators' clocks, after wrong clocks have moved it ahead
    ResetTime(GroupArgs),
    /// Save the ID of a new group in Kubernetes, unless cluster.id is set; the Helm chart runs this
    Record(RecordArgs),
}

/// `stint cluster status`
#[derive(Debug, Args)]
pub struct StatusArgs {
    /// Print JSON
    #[arg(long)]
    pub json: bool,
    /// How to reach the group.
    #[command(flatten)]
    pub group: GroupArgs,
}

/// `stint cluster add`
#[derive(Debug, Args)]
pub struct AddArgs {
    /// The new member's number, higher than all previous ones, and its address
    #[arg(value_name = "NODE_ID=HOST:PORT")]
    pub member: Peer,
    /// How to reach the group.
    #[command(flatten)]
    pub group: GroupArgs,
}

/// `stint cluster remove`
#[derive(Debug, Args)]
pub struct RemoveArgs {
    /// The member's number, as `stint cluster status` shows it
    #[arg(value_name = "NODE_ID", value_parser = RangedU64ValueParser::<u64>::new().range(1..))]
    pub node_id: u64,
    /// How to reach the group.
    #[command(flatten)]
    pub group: GroupArgs,
}

/// `stint cluster transfer`
#[derive(Debug, Args)]
pub struct TransferArgs {
    /// The new leader [default: a healthy voter, with the highest priority]
    #[arg(value_name = "NODE_ID", value_parser = RangedU64ValueParser::<u64>::new().range(1..))]
    pub node_id: Option<u64>,
    /// How to reach the group.
    #[command(flatten)]
    pub group: GroupArgs,
}

/// `stint cluster recover`
#[derive(Debug, Args)]
pub struct RecoverArgs {
    /// When the snapshot was made, such as 2027-01-04T23:00:00Z [default: skip as far as the oldest possible one needs]
    #[arg(long, value_name = "TIME")]
    pub since: Option<jiff::Timestamp>,
    /// Don't ask first
    #[arg(long)]
    pub yes: bool,
    /// How to reach the group.
    #[command(flatten)]
    pub group: GroupArgs,
}

/// `stint cluster export`
#[derive(Debug, Args)]
pub struct ExportFileArgs {
    /// The file for the export, or - for standard output
    pub file: PathBuf,
    /// How to reach the group.
    #[command(flatten)]
    pub group: GroupArgs,
}

/// `stint cluster import`
#[derive(Debug, Args)]
pub struct ImportFileArgs {
    /// The file with the export, or - for standard input
    pub file: PathBuf,
    /// Only check the export, and print what an import would do to each namespace now; this needs no group
    #[arg(long)]
    pub dry_run: bool,
    /// How to reach the group.
    #[command(flatten)]
    pub group: GroupArgs,
}

/// `stint cluster record`
#[derive(Debug, Args)]
pub struct RecordArgs {
    /// The name of the ConfigMap to create
    #[arg(value_name = "CONFIG_MAP")]
    pub config_map: String,
    /// The API server of Kubernetes; set SSL_CERT_FILE to the certificate of its authority
    #[arg(long, value_name = "URL")]
    pub kubernetes: WebUrl,
    /// The directory with the files `token` and `namespace` of a service account
    #[arg(long, value_name = "DIR")]
    pub account: PathBuf,
    /// How to reach the group.
    #[command(flatten)]
    pub group: GroupArgs,
}

/// How to reach the group.
#[derive(Debug, Clone, Default, Args)]
pub struct GroupArgs {
    /// The node to connect to.
    #[command(flatten)]
    pub client: ClientArgs,
    /// Connect directly to the allocators [env: STINT_CLUSTER__ALLOCATORS]
    #[arg(long, value_name = "HOST:PORT,…", value_delimiter = ',', conflicts_with_all = ["server", "key", "data_dir"])]
    pub allocators: Vec<HostPort>,
}

impl ClusterCommand {
    /// The arguments for the connection to the group.
    pub const fn group(&self) -> &GroupArgs {
        match self {
            Self::Status(args) => &args.group,
            Self::Add(args) => &args.group,
            Self::Remove(args) => &args.group,
            Self::Transfer(args) => &args.group,
            Self::Record(args) => &args.group,
            Self::Export(args) => &args.group,
            Self::Import(args) => &args.group,
            Self::Recover(args) => &args.group,
            Self::Init(group) | Self::ResetTime(group) => group,
        }
    }
}

impl GroupArgs {
    /// The server named by a flag or the environment. `None` if there is none. The command then asks the allocators, if
    /// any are configured.
    pub fn named_server(&self, environment: &ClientEnvironment) -> Option<Target> {
        let client = &self.client;
        let named = client.server.is_some() || client.key.is_some() || client.data_dir.is_some();
        let named = named || (self.allocators.is_empty() && environment.server.is_some());
        named.then(|| client.target(environment))
    }

    /// The flags as the top layer of the configuration.
    pub fn flags(&self) -> Vec<Flag> {
        let value = self.allocators.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
        let flag = Flag { flag: "--allocators", key: "cluster.allocators", value };
        if self.allocators.is_empty() { Vec::new() } else { vec![flag] }
    }
}
