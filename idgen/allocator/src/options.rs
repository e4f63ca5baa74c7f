//! The options of a member, and those of openraft.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use openraft::{Config, ConfigError, SnapshotPolicy};

use crate::metrics::MemberMetrics;
use crate::ports::clock::Clock;
use crate::ports::entropy::Entropy;
use crate::transport::RoundTrip;

/// How long a member may take to install a snapshot that has arrived. Snapshots have some twenty megabytes at most.
const INSTALL_TIMEOUT_MS: u64 = 60_000;

/// The options of a member.
#[derive(Clone, Debug)]
pub struct GroupOptions {
    /// How long a command may wait for its commit.
    pub submit_timeout: Duration,
    /// Entries between two snapshots.
    pub snapshot_every: u64,
    /// Entries kept after a snapshot, so that a member that is slightly behind doesn't need the snapshot.
    pub entries_kept: u64,
    /// Whether to treat the data as an older copy even if nothing indicates that. IDs then continue far above the last
    /// ones.
    pub restored: bool,
    /// The metrics to update, if any.
    pub metrics: Option<MemberMetrics>,
    /// The file to which administrative commands are appended, if any.
    pub admin_log: Option<PathBuf>,
    /// The clock.
    pub clock: Arc<dyn Clock>,
    /// The source of randomness, for identities and election timeouts.
    pub entropy: Arc<dyn Entropy>,
}

impl GroupOptions {
    /// Options with the default times and sizes.
    pub fn new(clock: Arc<dyn Clock>, entropy: Arc<dyn Entropy>) -> Self {
        Self {
            submit_timeout: Duration::from_secs(3),
            snapshot_every: 30_000,
            entries_kept: 6_000,
            restored: false,
            metrics: None,
            admin_log: None,
            clock,
            entropy,
        }
    }

    /// The options for openraft.
    pub(crate) fn raft_config(&self, round_trip: RoundTrip) -> Result<Config, ConfigError> {
        let scaled = |ms| u64::try_from(round_trip.scale(Duration::from_millis(ms)).as_millis()).unwrap_or(ms);
        let config = Config {
            cluster_name: "stint".to_owned(),
            heartbeat_interval: scaled(50),
            // A leader that has failed is replaced after its lease (the longest timeout) and one more timeout.
            election_timeout_min: scaled(150),
            election_timeout_max: scaled(250),
            enable_pre_vote: Some(true),
            // Twice the longest election timeout: with five voters a leader that lost its quorum must notice it.
            quorum_loss_probe_interval: Some(2 * scaled(250)),
            // A restarted leader must be elected again, so that each leadership has its own term with its own
            // timestamps.
            enable_leader_restore: Some(false),
            snapshot_policy: SnapshotPolicy::LogsSinceLast(self.snapshot_every),
            max_in_snapshot_log_to_keep: self.entries_kept,
            // A member that needs older entries than the log still has is sent a snapshot.
            replication_lag_threshold: self.snapshot_every.saturating_mul(2),
            install_snapshot_timeout: INSTALL_TIMEOUT_MS,
            // A member whose log was rolled back answers only once it is safe to let it catch up: see
            // `group::recovery`.
            allow_log_reversion: Some(true),
            ..Config::default()
        };
        config.validate()
    }
}
