//! Arguments of `stint doctor`.

use stint_config::{Flag, Secret, WebUrl};

use super::ServeArgs;

const EXAMPLES: &str = "\
With a node's settings, this tries the real connections, and says what a node would find that starts now. With --server,
it asks a running node, which may still have reserved IDs. With neither, it asks the `stint dev` on this machine.

Examples:
  stint --config /etc/stint.toml doctor
  stint doctor --server https://sho.rt --json

Exit codes: 0 all is well, 1 users are affected or the node can't be asked, 2 warnings, 64 wrong configuration.";

/// `stint doctor`
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub struct DoctorArgs {
    /// Ask the running node at this URL [env: STINT_SERVER]
    #[arg(long, value_name = "URL")]
    pub server: Option<WebUrl>,
    /// An API key with the scope `admin`, for a running node [env: STINT_KEY or STINT_ADMIN_KEY]
    #[arg(long, value_name = "KEY")]
    pub key: Option<Secret>,
    /// The addresses of the allocators, as for `stint serve`
    #[arg(long, value_name = "HOST:PORT,…", conflicts_with = "server")]
    pub allocators: Option<String>,
    /// Where IDs come from, as for `stint serve`
    #[arg(long, value_name = "SOURCE", conflicts_with = "server")]
    pub ids: Option<String>,
    /// Print one line of JSON
    #[arg(long)]
    pub json: bool,
}

impl DoctorArgs {
    /// The flags as the top layer of the configuration.
    pub fn flags(&self) -> Vec<Flag> {
        ServeArgs { allocators: self.allocators.clone(), ids: self.ids.clone(), ..ServeArgs::default() }.flags()
    }
}
