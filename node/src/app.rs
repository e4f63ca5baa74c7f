//! The composition root: the only module that names concrete adapters.
//!
//! Each role has its own file. They share `api` (the use cases behind a public port), `frontend` (the ports and the
//! order in which they stop) and `coordination` (connections to the allocators).

mod allocator;
mod api;
mod brand;
mod certificates;
mod check;
mod coordination;
mod dev;
mod frontend;
mod known_servers;
mod limits;
mod link_settings;
mod links;
mod migrate;
mod moving;
mod own_worker;
mod serve;
mod sso;

use std::sync::Arc;
use std::time::Duration;

pub use allocator::{AllocatorNode, start_allocator};
pub use check::{StartReport, WrongSetting, check_start};
pub use coordination::allocators_client;
pub use dev::{DevNode, start_dev};
pub use migrate::migrate_database;
pub(crate) use moving::Move;
pub(crate) use serve::rehearse_start;
pub use serve::{ServeNode, start_serve};
use stint_api::http::Manual;
use stint_model::ports::clock::Clock;
use stint_model::ports::entropy::Entropy;
use stint_model::ports::spawn::Spawn as _;
use stint_service::tasks::fold_metrics;
pub use stint_storage::postgres::MigrateReport;
use stint_tasks::lifecycle::Tasks;
use stint_telemetry::log::{LogLevel, report_slow_statements};
use stint_telemetry::metrics::Registry;
use stint_telemetry::stalls;
use stint_telemetry::traces::Traces;

/// How long the stores may take to close.
const CLOSED_WITHIN: Duration = Duration::from_secs(5);

/// What a node needs besides its configuration.
#[derive(Clone, Debug)]
pub struct Runtime {
    pub clock: Arc<dyn Clock>,
    pub entropy: Arc<dyn Entropy>,
    /// The log filter, for the admin port.
    pub log_level: LogLevel,
    /// Where spans of requests are sent.
    pub traces: Traces,
    /// The pages of the manual that the node serves to operators, such as the runbook.
    pub manual: Manual,
    /// Whether the node deletes expired data. The node of a single command doesn't: it may lack the server's settings.
    pub cleans_up: bool,
}

/// The name of the node with this HTTP port on this machine: `hostname:port`.
pub(crate) fn node_name(port: u16) -> String {
    format!("{}:{port}", rustix::system::uname().nodename().to_string_lossy())
}

/// Starts the tasks with which every process observes itself.
fn start_telemetry(background: &Tasks, registry: Registry) {
    registry.set_host(rustix::system::uname().nodename().to_bytes());
    background.start("metrics upkeep", fold_metrics(registry.clone(), background.stopping()));
    background.start_endless("stall watch", stalls::watch(registry));
    background.start_endless("slow statements", report_slow_statements());
}
