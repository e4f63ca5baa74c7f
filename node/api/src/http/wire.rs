//! The formats that the API shares with the pages and the command line, with their validation.

pub mod cluster;
pub mod host_preview;
pub(crate) mod int64;
pub mod links;
pub mod namespaces;
pub mod parameters;
pub mod report_reason;
pub mod rules;
pub mod stats_table;
