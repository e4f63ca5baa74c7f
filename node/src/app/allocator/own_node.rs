//! The ID-only node in an allocator's process (`cluster.serve_ids`).
//!
//! It reaches the group as every node does, over the network, so it needs no leader to start. It shares the member's
//! metrics, and its readiness includes the member's.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use stint_allocator::member::AllocatorMember;
use stint_allocator::transport::Tls;
use stint_config::Config;
use stint_model::ports::coordination::Availability as _;
use stint_service::health::{Component, Condition};
use stint_tasks::lifecycle::Tasks;
use stint_telemetry::metrics::Registry;

use crate::app::coordination::client_with;
use crate::app::frontend::Ports;
use crate::app::serve::{label, start_ids_only};
use crate::app::{Runtime, ServeNode};

/// How often a member that has just started is asked whether it works.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The member in this process.
///
/// The process isn't ready until the member has worked once, so that a rolling restart doesn't stop the next member too
/// early. After that, the node may continue with reserved IDs, or with the other members.
#[derive(Debug)]
struct OwnMember {
    member: Arc<AllocatorMember>,
    has_worked: AtomicBool,
}

impl Component for OwnMember {
    fn name(&self) -> &'static str {
        "member"
    }

    fn condition(&self) -> Condition {
        match self.member.availability() {
            Ok(()) => {
                self.has_worked.store(true, Ordering::Relaxed);
                Condition::Healthy
            }
            Err(problem) if self.has_worked.load(Ordering::Relaxed) => Condition::Degraded(vec![problem]),
            Err(problem) => Condition::Failed(problem),
        }
    }
}

/// Starts the node. `background` has the member's tasks, which end after the node.
pub(super) fn start_own_node(
    config: &Config,
    ports: Ports,
    member: Arc<AllocatorMember>,
    tls: Option<Tls>,
    registry: Registry,
    background: &Tasks,
    runtime: &Runtime,
) -> anyhow::Result<ServeNode> {
    let own = Arc::new(OwnMember { member, has_worked: AtomicBool::new(false) });
    let watched = Arc::clone(&own);
    let label = label(&ports);
    // Polls until the member is healthy, so that `has_worked` is set even if nobody requests `/readyz`.
    background.start_endless("member watch", async move {
        watched.member.joined().await.use_label(label);
        while watched.condition() != Condition::Healthy {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        std::future::pending::<()>().await;
    });
    let allocators = client_with(&config.cluster, tls);
    let (allocator, availability) = (Arc::clone(&allocators), Arc::clone(&allocators));
    background.start_endless("allocator watch", async move { allocators.watch().await });
    start_ids_only(config, ports, allocator, availability, Some(own as _), registry, runtime)
}
