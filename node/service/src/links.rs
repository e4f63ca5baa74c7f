//! The use cases of the shortener. `create` makes a link, and `resolve` finds it for a visitor.

pub mod bulk;
pub mod caches;
pub mod create;
pub mod edits;
pub mod lists;
pub mod long_reads;
pub mod manage;
pub mod manage_short_domains;
pub mod reports;
pub mod resolve;
pub mod short_domains;
pub mod stats;
pub mod targets;
