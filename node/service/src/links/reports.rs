//! Visitors' reports of abusive links. A report never changes its link: an admin decides what to do.

use std::sync::Arc;

use futures_util::future::try_join_all;

use stint_idgen::Key;
use stint_model::access::permit::{Administer, Permit};
use stint_model::links::alias::Alias;
use stint_model::links::link::Link;
use stint_model::links::ports::abuse_store::{AbuseStore, Report};
use stint_model::links::ports::link_search::PAGE_BYTES;
use stint_model::links::ports::link_store::LinkStore;
use stint_model::links::short_domain::NameSet;
use stint_model::ports::store_error::StoreError;
use stint_model::values::label::Title;
use stint_model::values::timestamp::UnixMs;
use tokio::sync::Mutex;

use super::manage::LinkError;
use super::resolve::ResolveLinks;
use crate::access::audit::AuditLog;

/// How many links of reports are read at a time.
const READ_TOGETHER: usize = 50;

/// A link's reports for one reason, as a page has shown them.
#[derive(Debug)]
pub struct Seen {
    pub reason: String,
    pub count: i64,
    pub reported_at: UnixMs,
}

/// Collects, lists and dismisses reports.
#[derive(Debug)]
pub struct ManageReports {
    store: Arc<dyn AbuseStore>,
    links: Arc<dyn LinkStore>,
    resolve: Arc<ResolveLinks>,
    audit: AuditLog,
    /// Serializes the writes. Anybody can send reports, so they may use only one database connection.
    one_at_a_time: Mutex<()>,
}

impl ManageReports {
    pub fn new(
        store: Arc<dyn AbuseStore>,
        links: Arc<dyn LinkStore>,
        resolve: Arc<ResolveLinks>,
        audit: AuditLog,
    ) -> Self {
        Self { store, links, resolve, audit, one_at_a_time: Mutex::default() }
    }

    /// Stores a report of the link that `path` leads to, on a host with these `names`.
    pub async fn add(&self, names: NameSet, path: &str, reason: &str, comment: Option<Title>) -> Result<(), LinkError> {
        let link = match self.resolve.locate(names, path).await? {
            Some(located) => located.link,
            // Generated codes are unique across short domains, so they can be reported on any host.
            None => self.resolve.find(path).await?.ok_or(LinkError::Missing)?.0,
        };
        link.content.as_ref().ok_or(LinkError::Deleted)?;
        let reported_at = UnixMs::from_clock(self.resolve.clock.unix_ms());
        let comments = comment.into_iter().collect();
        let report = Report { link: link.key, reason: reason.to_owned(), comments, count: 1, reported_at };
        let _guard = self.one_at_a_time.lock().await;
        Ok(self.store.add_report(&report).await?)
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

    /// Removes all reports of the link with this name. The link may have been deleted.
    pub async fn dismiss(&self, by: &Permit<Administer>, name: &str) -> Result<(), LinkError> {
        let (key, name) = self.find(name).await?;
        Ok(self.audit.record(by, "report.dismiss", name, self.store.remove_reports(key)).await?)
    }

    /// Removes only the reports that the admin has seen. If another one has arrived for the same reason, all for that
    /// reason stay, because they are stored as one.
    pub async fn dismiss_seen(&self, by: &Permit<Administer>, name: &str, seen: Vec<Seen>) -> Result<(), LinkError> {
        let (link, name) = self.find(name).await?;
        let removing = async {
            for Seen { reason, count, reported_at } in seen {
                let report = Report { link, reason, comments: Vec::new(), count, reported_at };
                self.store.remove_unchanged_report(&report).await?;
            }
            Ok::<(), StoreError>(())
        };
        Ok(self.audit.record(by, "report.dismiss", name, removing).await?)
    }

    /// A link's key, and its name for the audit log.
    async fn find(&self, name: &str) -> Result<(Key, String), LinkError> {
        let (link, _) = self.resolve.find(name).await?.ok_or(LinkError::Missing)?;
        let code = self.resolve.codec.code(link.key);
        Ok((link.key, link.alias.as_ref().map_or(code.as_str(), Alias::as_str).to_owned()))
    }
}
