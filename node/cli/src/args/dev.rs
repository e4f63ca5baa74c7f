//! Arguments of `stint dev`, the default command.

use stint_config::Flag;

const EXAMPLES: &str = "\
Examples:
  stint dev
  stint dev --data-dir /var/lib/stint --listen 0.0.0.0:8080 --public-url https://sho.rt";

/// Flags of `stint dev`. They override the environment, the configuration file and the defaults.
#[derive(Debug, Clone, Default, PartialEq, Eq, clap::Args)]
#[command(after_help = EXAMPLES)]
pub struct DevArgs {
    /// The directory for all data; created if it doesn't exist [default: ./stint-data]
    #[arg(long, value_name = "DIR")]
    pub data_dir: Option<String>,
    /// IP address and port for redirects and the API; port 0 selects a free port [default: 127.0.0.1:8080]
    #[arg(long, value_name = "ADDRESS")]
    pub listen: Option<String>,
    /// IP address and port for metrics, readiness and the log level [default: 127.0.0.1:9464]
    #[arg(long, value_name = "ADDRESS")]
    pub admin_listen: Option<String>,
    /// The beginning of short URLs; set it behind a proxy [default: http:// and the listen address]
    #[arg(long, value_name = "URL")]
    pub public_url: Option<String>,
    /// Skip many IDs, so that none repeats after data loss, a rollback or a second restore; use it for one start only
    #[arg(long)]
    pub repair_ids: bool,
}

impl DevArgs {
    /// The flags as the top layer of the configuration.
    pub fn flags(&self) -> Vec<Flag> {
        let flags = [
            ("--data-dir", "cluster.data_dir", self.data_dir.clone()),
            ("--listen", "http.listen", self.listen.clone()),
            ("--admin-listen", "admin.listen", self.admin_listen.clone()),
            ("--public-url", "http.public_url", self.public_url.clone()),
        ];
        flags.into_iter().filter_map(|(flag, key, value)| Some(Flag { flag, key, value: value? })).collect()
    }
}
