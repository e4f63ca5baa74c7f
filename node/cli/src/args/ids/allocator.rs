//! Arguments of `stint allocator`.

use stint_config::{Config, Flag};

const EXAMPLES: &str = "\
To found a group of three, run this on each machine, with its own --node-id, and then `init` once:
  stint allocator --node-id 1 --listen 0.0.0.0:7101 --data-dir /var/lib/stint \\
    --peers 1=allocator-1:7101,2=allocator-2:7101,3=allocator-3:7101
  stint cluster init --allocators allocator-1:7101

With --serve-ids, these three processes are a complete ID service. They need STINT_ADMIN_KEY or a file with API keys:
  stint allocator --serve-ids --resp-listen 0.0.0.0:6379 --node-id 1 …

To add an allocator to a running group, start it without data, and then add it:
  stint allocator --node-id 4 --listen 0.0.0.0:7101 --data-dir /var/lib/stint
  stint cluster add 4=allocator-4:7101 --allocators allocator-1:7101

All allocators and nodes share one secret: STINT_CLUSTER_SECRET, or STINT_CLUSTER_SECRET_FILE.";

/// Flags of `stint allocator`. They override the environment, the configuration file and the defaults.
#[derive(Debug, Clone, Default, PartialEq, Eq, clap::Args)]
#[command(after_help = EXAMPLES)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag of the command")]
pub struct AllocatorArgs {
    /// This allocator's number, from 1; don't reuse the number of one that lost its data [default: 1]
    #[arg(long, value_name = "NUMBER")]
    pub node_id: Option<String>,
    /// IP address and port for other allocators and for nodes [default: 127.0.0.1:7101]
    #[arg(long, value_name = "ADDRESS")]
    pub listen: Option<String>,
    /// IP address and port for metrics, readiness and the log level [default: 127.0.0.1:9464]
    #[arg(long, value_name = "ADDRESS")]
    pub admin_listen: Option<String>,
    /// All first members, the same list on each: 1=a:7101,2=b:7101,3=c:7101
    #[arg(long, value_name = "NUMBER=HOST:PORT,…")]
    pub peers: Option<String>,
    /// The directory for the log and the snapshots; created if it doesn't exist [default: ./stint-data]
    #[arg(long, value_name = "DIR")]
    pub data_dir: Option<String>,
    /// For trials: without data, found a new group with the other peers, instead of waiting for `stint cluster init`
    #[arg(long)]
    pub bootstrap: bool,
    /// The same as --bootstrap until cluster.id is set; from then on, an allocator without data waits to be added
    #[arg(long, conflicts_with = "bootstrap")]
    pub bootstrap_once: bool,
    /// Also answer requests for IDs, as `stint serve --ids-only` does
    #[arg(long)]
    pub serve_ids: bool,
    /// With --serve-ids: IP address and port for the HTTP API [default: 0.0.0.0:8080]
    #[arg(long, value_name = "ADDRESS")]
    pub http_listen: Option<String>,
    /// With --serve-ids: IP address and port for the Redis protocol [default: no such port]
    #[arg(long, value_name = "ADDRESS")]
    pub resp_listen: Option<String>,
    /// Stop when standard input is closed, so that this process ends with the one that started it
    #[arg(long)]
    pub stop_with_stdin: bool,
}

impl AllocatorArgs {
    /// Whether an allocator without data may bootstrap a new Raft group.
    pub const fn may_found(&self, config: &Config) -> bool {
        self.bootstrap || (self.bootstrap_once && config.cluster.id.is_none())
    }

    /// The flags as the top layer of the configuration.
    pub fn flags(&self) -> Vec<Flag> {
        let flags = [
            ("--node-id", "cluster.node_id", self.node_id.clone()),
            ("--listen", "cluster.listen", self.listen.clone()),
            ("--admin-listen", "admin.listen", self.admin_listen.clone()),
            ("--peers", "cluster.peers", self.peers.clone()),
            ("--data-dir", "cluster.data_dir", self.data_dir.clone()),
            ("--serve-ids", "cluster.serve_ids", self.serve_ids.then(|| "true".to_owned())),
            ("--http-listen", "http.listen", self.http_listen.clone()),
            ("--resp-listen", "resp.listen", self.resp_listen.clone()),
        ];
        flags.into_iter().filter_map(|(flag, key, value)| Some(Flag { flag, key, value: value? })).collect()
    }
}
