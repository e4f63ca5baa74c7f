//! Allocators with a slow disk, a clock that jumps ahead, and hardly any free worker IDs.

use std::sync::Arc;
use std::time::Duration;

use stint::app::allocators_client;
use stint_config::{Disk, Inputs, Role, load};
use stint_idgen::allocator::{self, HolderId, Reply};
use stint_model::ports::coordination::Allocator;
use tokio::task::JoinSet;

use crate::support::faults::{self, CLOCK_JUMPS};
use crate::support::{Cluster, in_parallel};

/// Starts three allocators. The disk of the third one is slow.
pub(super) async fn start() -> Cluster {
    let mut cluster = Cluster::of(3);
    cluster.environment.extend(faults::environment(cluster.dir.path()).await);
    // The disk is slow while the given path exists, so with `/` it stays slow.
    cluster.start_with(3, &[(faults::DISK_IS_SLOW.to_owned(), "/".to_owned())]).await;
    cluster.start_all().await
}

/// Leases 901 of the 1,024 worker IDs, and lets the allocators' clocks jump ahead. Then sends commands until the
/// returned set is dropped.
pub(super) async fn fail(cluster: &Cluster) -> JoinSet<()> {
    let client = client_of(cluster);
    let lease = |holder: u64| {
        let (holder, label) = (HolderId(holder.into()), String::new());
        client.submit(allocator::Command::LeaseWorker { holder, label, request: 1, duration_ms: 3_600_000 })
    };
    let leased = in_parallel(64, 1..=901, lease).await;
    assert!(leased.iter().all(|reply| matches!(reply, Ok(Reply::WorkerLeased(_)))), "{leased:?}");

    std::fs::write(cluster.dir.path().join(CLOCK_JUMPS), "").unwrap();
    let mut commands = JoinSet::new();
    commands.spawn(send_commands(client));
    commands
}

/// Sends commands that change nothing; never returns. Each one gets a timestamp and is written to every disk.
async fn send_commands(client: Arc<dyn Allocator>) {
    let mut pace = tokio::time::interval(Duration::from_millis(50));
    loop {
        // This may fail while the leader changes.
        let _ = client.submit(allocator::Command::RaiseTimeline { timeline: 0 }).await;
        pace.tick().await;
    }
}

/// The client with which nodes call the allocators.
fn client_of(cluster: &Cluster) -> Arc<dyn Allocator> {
    let addresses = ("STINT_CLUSTER__ALLOCATORS".to_owned(), cluster.allocators());
    let environment = cluster.environment.iter().cloned().chain([addresses]);
    let inputs = Inputs { role: Role::Serve, file: None, flags: &[], files: &Disk };
    let config = load(inputs, environment).unwrap().config;
    allocators_client(&config.cluster).unwrap()
}
