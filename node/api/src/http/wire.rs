//! The formats that both the API and the pages read or write, with their validation.

pub mod host_preview;
pub(crate) mod int64;
pub mod links;
pub mod parameters;
pub mod report_reason;
pub mod rules;
pub mod stats_table;
