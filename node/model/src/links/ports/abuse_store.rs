//! The storage of blocked and allowed domains, and of visitors' reports.

use async_trait::async_trait;
use stint_idgen::Key;

use crate::links::hosts::HostPattern;
use crate::ports::store_error::StoreError;
use crate::values::label::Title;
use crate::values::timestamp::UnixMs;

/// A blocked or allowed domain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DomainEntry {
    /// The hosts to which the entry applies.
    pub pattern: HostPattern,
    /// True for an allowlist entry, false for a blocklist entry.
    pub is_allowed: bool,
}

/// All reports of one link for one reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    pub link: Key,
    /// The reason, such as `phishing`.
    pub reason: String,
    /// The first five different comments that visitors wrote.
    pub comments: Vec<Title>,
    /// How many reports there are.
    pub count: i64,
    /// The time of the latest report.
    pub reported_at: UnixMs,
}

/// Stores domains and reports.
#[async_trait]
pub trait AbuseStore: Send + Sync + std::fmt::Debug + 'static {
    /// A text that changes whenever a domain is added, changed or removed.
    async fn domains_version(&self) -> Result<String, StoreError>;

    /// All domains, sorted by pattern, and the version to which they belong.
    async fn list_domains(&self) -> Result<(Vec<DomainEntry>, String), StoreError>;

    /// Adds a domain, or replaces the one with the same pattern.
    async fn put_domain(&self, entry: &DomainEntry) -> Result<(), StoreError>;

    /// Removes a domain. Returns whether it existed.
    async fn remove_domain(&self, pattern: &HostPattern) -> Result<bool, StoreError>;

    /// Adds a report, with at most one comment, to the others with the same link and reason.
    async fn add_report(&self, report: &Report) -> Result<(), StoreError>;

    /// The latest reports, newest first.
    async fn list_reports(&self, limit: usize) -> Result<Vec<Report>, StoreError>;

    /// Removes the reports for one link and reason, unless their number or time has changed. Returns whether it did.
    async fn remove_unchanged_report(&self, report: &Report) -> Result<bool, StoreError>;

    /// Removes all reports of a link.
    async fn remove_reports(&self, link: Key) -> Result<(), StoreError>;
}
