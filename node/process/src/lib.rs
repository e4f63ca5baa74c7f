//! What one process has for itself: settings and the files that they name, metrics, the log, tasks, queues, and the
//! links in its memory. Nothing here talks to a database, to Redis or to the allocators.

pub mod batch;
pub mod cleanup;
pub mod config;
pub mod failing;
pub mod hosts_file;
pub mod keys_file;
pub mod lifecycle;
pub mod link_cache;
pub mod metrics;
pub mod shares;
pub mod telemetry;
pub mod tls;

pub use stint_allocator::transport::names;
