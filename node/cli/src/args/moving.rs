//! Arguments of `stint move`.

use std::path::PathBuf;

use stint_config::Flag;

const EXAMPLES: &str = "\
Example:
  DATABASE_URL=postgres://stint:password@db:5432/stint stint move --data-dir /var/lib/stint \\
    --allocators allocator-1:7101,allocator-2:7101,allocator-3:7101

Stop `stint dev` first, and every `stint serve` of the new fleet. Afterwards, `stint dev` refuses the directory. After
an interruption, run the same command again. All steps: docs/running/move-to-fleet.md.

Environment variables:
  DATABASE_URL          an empty Postgres database, with the role that owns its tables
  STINT_CLUSTER_SECRET  the secret of the allocators
  STINT_CODE_KEY        if it is set, it must be the code key that `stint dev` has used
  TMPDIR                a directory with room for a copy of the data [default: /tmp]";

/// Flags of `stint move`. Its other settings are those of `stint serve`.
#[derive(Debug, Clone, PartialEq, Eq, clap::Args)]
#[command(after_help = EXAMPLES)]
pub struct MoveArgs {
    /// The data directory of `stint dev` [default: ./stint-data]
    #[arg(long, value_name = "DIR")]
    pub data_dir: Option<String>,
    /// The addresses of the allocators, separated by commas
    #[arg(long, value_name = "HOST:PORT,…")]
    pub allocators: Option<String>,
    /// Where the fleet's link keys will come from: raft, redis, postgres or snowflake [default: raft]
    #[arg(long, value_name = "SOURCE")]
    pub ids: Option<String>,
    /// Where to save the code key and the admin key for the nodes [default: ./stint-secrets, unless a code key is set]
    #[arg(long, value_name = "DIR")]
    pub secrets_dir: Option<PathBuf>,
}

impl MoveArgs {
    /// The flags as the top layer of the configuration.
    pub fn flags(&self) -> Vec<Flag> {
        let flags = [
            ("--data-dir", "cluster.data_dir", self.data_dir.clone()),
            ("--allocators", "cluster.allocators", self.allocators.clone()),
            ("--ids", "ids.source", self.ids.clone()),
        ];
        flags.into_iter().filter_map(|(flag, key, value)| Some(Flag { flag, key, value: value? })).collect()
    }
}
