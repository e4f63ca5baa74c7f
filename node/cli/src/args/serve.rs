//! Arguments of `stint serve`.

use stint_config::Flag;

const EXAMPLES: &str = "\
Examples:
  stint serve --allocators allocator-1:7101,allocator-2:7101,allocator-3:7101
  stint serve --listen 127.0.0.1:8080 --admin-listen 127.0.0.1:9464 --allocators 127.0.0.1:7101 --ids raft
  stint serve --ids redis
  stint serve --ids-only --allocators 127.0.0.1:7101

Environment variables:
  DATABASE_URL          all Postgres servers that can be the primary; run `stint migrate` first
  REDIS_URL             Redis (optional)
  STINT_CODE_KEY        32 hexadecimal digits, the same on all nodes; never change it
  STINT_CLUSTER_SECRET  the secret that all nodes and allocators share
  STINT_ADMIN_KEY       an API key that may do everything; use it to create others";

/// Flags of `stint serve`. They override the environment, the configuration file and the defaults.
#[derive(Debug, Clone, Default, PartialEq, Eq, clap::Args)]
#[command(after_help = EXAMPLES)]
pub struct ServeArgs {
    /// IP address and port for redirects and the API; port 0 selects a free port [default: 0.0.0.0:8080]
    #[arg(long, value_name = "ADDRESS")]
    pub listen: Option<String>,
    /// IP address and port for metrics, readiness and the log level [default: 127.0.0.1:9464]
    #[arg(long, value_name = "ADDRESS")]
    pub admin_listen: Option<String>,
    /// The addresses of the allocators, separated by commas
    #[arg(long, value_name = "HOST:PORT,…")]
    pub allocators: Option<String>,
    /// Where IDs come from: raft, redis, postgres or snowflake [default: raft]
    #[arg(long, value_name = "SOURCE")]
    pub ids: Option<String>,
    /// Only issue IDs, without links and without a database
    #[arg(long)]
    pub ids_only: bool,
    /// Skip many IDs, so that none repeats after data loss, a rollback or a second restore; use it for one start only
    #[arg(long)]
    pub repair_ids: bool,
    /// Let an upgraded or moved database replace the old one for all nodes, as --repair-ids also does; use it for one
    /// start only
    #[arg(long, conflicts_with = "ids_only")]
    pub adopt_database: bool,
    /// The beginning of short URLs; set it behind a proxy [default: http:// and the listen address]
    #[arg(long, value_name = "URL")]
    pub public_url: Option<String>,
}

impl ServeArgs {
    /// The flags as the top layer of the configuration.
    pub fn flags(&self) -> Vec<Flag> {
        let flags = [
            ("--listen", "http.listen", self.listen.clone()),
            ("--admin-listen", "admin.listen", self.admin_listen.clone()),
            ("--allocators", "cluster.allocators", self.allocators.clone()),
            ("--ids", "ids.source", self.ids.clone()),
            ("--ids-only", "ids.only", self.ids_only.then(|| "true".to_owned())),
            ("--public-url", "http.public_url", self.public_url.clone()),
        ];
        flags.into_iter().filter_map(|(flag, key, value)| Some(Flag { flag, key, value: value? })).collect()
    }
}
