//! Blocked and allowed domains, and visitors' reports.

use async_trait::async_trait;
use stint_idgen::Key;
use stint_model::links::hosts::HostPattern;
use stint_model::links::ports::abuse_store::{AbuseStore, DomainEntry, Report};
use stint_model::ports::store_error::StoreError;
use stint_model::values::label::Title;

use super::{Portable, Statements, Value, number, text};
use crate::columns::{key, moment};

/// How many different comments are kept for one link and reason.
const MAX_COMMENTS: i64 = 5;

#[async_trait]
impl<S: Statements> AbuseStore for Portable<S> {
    async fn domains_version(&self) -> Result<String, StoreError> {
        let find = "SELECT value AS version FROM settings WHERE name = 'domains_version'";
        let (version,) = self.0.read("look for changed domains", find, &[]).await?.pop().unwrap_or_default();
        Ok(version)
    }

    async fn list_domains(&self) -> Result<(Vec<DomainEntry>, String), StoreError> {
        let list = "SELECT value, pattern, allowed FROM settings LEFT JOIN domains ON true
                    WHERE name = 'domains_version' ORDER BY pattern";
        let rows: Vec<(String, Option<String>, Option<bool>)> = self.0.read("list domains", list, &[]).await?;
        let version = rows.first().map_or_default(|(version, ..)| version.clone());
        let entries =
            rows.into_iter().filter_map(|(_, pattern, allowed)| pattern.zip(allowed)).map(|(pattern, is_allowed)| {
                let pattern = pattern.parse().map_err(|_| StoreError::Corrupt { what: "domains.pattern" })?;
                Ok(DomainEntry { pattern, is_allowed })
            });
        Ok((entries.collect::<Result<_, _>>()?, version))
    }

    async fn put_domain(&self, entry: &DomainEntry) -> Result<(), StoreError> {
        let put =
            "INSERT INTO domains (pattern, allowed) VALUES ($1, $2) ON CONFLICT (pattern) DO UPDATE SET allowed = $2";
        let values = [text(entry.pattern.as_str()), Value::Flag(entry.is_allowed)];
        self.0.write::<()>("save a domain", put, &values).await.map(drop)
    }

    async fn remove_domain(&self, pattern: &HostPattern) -> Result<bool, StoreError> {
        let delete = "DELETE FROM domains WHERE pattern = $1 RETURNING pattern";
        Ok(self.0.write::<()>("remove a domain", delete, &[text(pattern.as_str())]).await?.is_some())
    }

    async fn add_report(&self, report: &Report) -> Result<(), StoreError> {
        // The column has a line for each comment, and $6 is a line break. Comments have none.
        let add = "INSERT INTO reports (key, reason, comment, count, reported_at) VALUES ($1, $2, $3, $4, $5)
                   ON CONFLICT (key, reason) DO UPDATE
                   SET count = reports.count + $4, reported_at = $5, comment = CASE
                       WHEN reports.comment IS NULL THEN excluded.comment
                       WHEN excluded.comment IS NULL THEN reports.comment
                       WHEN length(reports.comment) - length(replace(reports.comment, $6, '')) + 1 >= $7
                           THEN reports.comment
                       WHEN replace($6 || reports.comment || $6, $6 || excluded.comment || $6, '')
                           <> $6 || reports.comment || $6 THEN reports.comment
                       ELSE reports.comment || $6 || excluded.comment END";
        let values = [
            number(report.link.get()),
            text(&report.reason),
            Value::Text(report.comments.first().map(Title::as_str)),
            number(report.count),
            number(report.reported_at.get()),
            text("\n"),
            number(MAX_COMMENTS),
        ];
        self.0.write::<()>("save a report", add, &values).await.map(drop)
    }

    async fn list_reports(&self, limit: usize) -> Result<Vec<Report>, StoreError> {
        let list = "SELECT key, reason, comment, count, reported_at FROM reports ORDER BY reported_at DESC LIMIT $1";
        let report = |(link, reason, comment, count, at): (i64, String, Option<String>, i64, i64)| {
            let lines = comment.iter().flat_map(|comment| comment.lines());
            let comments = lines.map(|line| Title::from_stored(line.to_owned())).collect();
            Ok(Report { link: key(link)?, reason, comments, count, reported_at: moment(at)? })
        };
        self.0.read("list reports", list, &[number(limit)]).await?.into_iter().map(report).collect()
    }

    async fn remove_unchanged_report(&self, report: &Report) -> Result<bool, StoreError> {
        let delete = "DELETE FROM reports WHERE key = $1 AND reason = $2 AND count = $3 AND reported_at = $4
                      RETURNING key";
        let values =
            [number(report.link.get()), text(&report.reason), number(report.count), number(report.reported_at.get())];
        Ok(self.0.write::<()>("remove a report", delete, &values).await?.is_some())
    }

    async fn remove_reports(&self, link: Key) -> Result<(), StoreError> {
        self.0
            .write::<()>("remove reports", "DELETE FROM reports WHERE key = $1", &[number(link.get())])
            .await
            .map(drop)
    }
}
