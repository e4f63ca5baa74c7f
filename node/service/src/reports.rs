//! Visitors' reports of abusive links. A report never changes its link: an admin decides what to do.

use std::sync::Arc;

use futures_util::future::try_join_all;
use stint_idgen::Key;
use stint_model::domain::link::Link;
use stint_model::domain::permit::{Administer, Permit};
use stint_model::ports::abuse_store::{AbuseStore, Report};
use stint_model::ports::link_search::PAGE_BYTES;
use stint_model::ports::link_store::{LinkStore, StoreError};
use tokio::sync::Mutex;

use super::audit::AuditLog;

/// How many links of reports are read at a time.
const READ_TOGETHER: usize = 50;

/// Collects, lists and dismisses reports.
#[derive(Debug)]
pub struct ManageReports {
    store: Arc<dyn AbuseStore>,
    links: Arc<dyn LinkStore>,
    audit: AuditLog,
    /// Reports need no API key, so they use only one connection to the database.
    turn: Mutex<()>,
}

impl ManageReports {
    /// Manages the reports in `store`, which are about `links`.
    pub fn new(store: Arc<dyn AbuseStore>, links: Arc<dyn LinkStore>, audit: AuditLog) -> Self {
        Self { store, links, audit, turn: Mutex::default() }
    }

    /// Stores a report.
    pub async fn add(&self, report: &Report) -> Result<(), StoreError> {
        let _turn = self.turn.lock().await;
        self.store.add_report(report).await
    }

    /// The latest reports with their links, newest first. The list ends early if its links fill a page.
    pub async fn list(&self, _: &Permit<Administer>, limit: usize) -> Result<Vec<(Report, Link)>, StoreError> {
        let reports = self.store.list_reports(limit).await?;
        let (mut listed, mut bytes) = (Vec::new(), 0);
        for reports in reports.chunks(READ_TOGETHER) {
            let links = try_join_all(reports.iter().map(|report| self.links.find(report.link))).await?;
            for (report, link) in reports.iter().zip(links).filter_map(|(report, link)| Some((report, link?))) {
                bytes += link.weight();
                listed.push((report.clone(), link));
                if bytes >= PAGE_BYTES {
                    return Ok(listed);
                }
            }
        }
        Ok(listed)
    }

    /// Removes all reports of the link with this key and code.
    pub async fn dismiss(&self, by: &Permit<Administer>, link: Key, code: String) -> Result<(), StoreError> {
        self.audit.record(by, "report.dismiss", code, self.store.remove_reports(link)).await
    }
}
