//! The formats of links that the API shares with the pages, with their validation.

pub mod host_preview;
pub mod links;
pub mod parameters;
pub mod report_reason;
pub mod rules;
pub mod stats_table;
