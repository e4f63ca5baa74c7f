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
pub use stint_storage::postgres::MigrateReport;
use stint_telemetry::log::LogLevel;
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
