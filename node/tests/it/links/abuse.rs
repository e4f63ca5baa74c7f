//! Blocked domains, and visitors' reports.

mod blocked_domains;
mod reports;
