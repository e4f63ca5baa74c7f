//! A report for operators on what works, what doesn't, and what to do. `stint doctor`, `/api/v1/diagnosis` and the page
//! "Cluster" show it.

mod advice;
mod certificates;
mod losses;
mod metrics;
mod promotion;
mod rollback;

use serde::Serialize;
use stint_model::health::database::Cause;
use stint_service::diagnosis::{Feature, FeatureStatus, Finding, Overview};
use utoipa::ToSchema;

pub use self::advice::{Advice, headroom, short_name};
pub use self::metrics::export_findings;

/// What works for users, what doesn't, why, and what to do.
#[derive(Debug, Serialize, ToSchema)]
pub struct Diagnosis {
    /// `fail` if users are affected, `warn` if there are other findings.
    pub status: Verdict,
    /// The most important finding in one sentence, or that there is none.
    #[schema(example = "All is well.")]
    pub summary: String,
    /// Which servers may fail without harm, and whether replication is synchronous. `null` if there are findings.
    pub spare: Option<String>,
    /// The node that made the diagnosis. `null` if `stint doctor` has tried the connections itself.
    pub node: Option<String>,
    /// Whether redirects, new links and IDs work on this node.
    pub uses: Vec<Usage>,
    /// Everything that is wrong, the most important first.
    pub findings: Vec<Advice>,
}

/// How well something works.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Verdict {
    Pass,
    Warn,
    Fail,
}

/// The status of one function of Stint: redirects, new links or IDs.
#[derive(Debug, Serialize, ToSchema)]
pub struct Usage {
    /// `redirects`, `new-links` or `ids`.
    pub name: &'static str,
    /// The display name, such as `New links`.
    pub title: &'static str,
    /// `warn` if only some requests work.
    pub status: Verdict,
    /// The status as display text, such as `Works`.
    pub text: String,
}

impl From<&Overview> for Diagnosis {
    fn from(overview: &Overview) -> Self {
        let findings = overview.findings();
        let status = match &findings[..] {
            _ if overview.is_down() || findings.iter().any(Finding::is_urgent) => Verdict::Fail,
            [] => Verdict::Pass,
            _ => Verdict::Warn,
        };
        let mut findings: Vec<_> = findings.iter().map(Advice::about).collect();
        if let Some(database) = &overview.database
            && let Some(advice) = findings.iter_mut().find(|advice| advice.kind == Cause::NoPrimary.name())
        {
            advice.weigh_promotion(database);
        }
        let features = overview.features();
        Self {
            status,
            summary: findings
                .first()
                .map_or_else(|| "All is well.".to_owned(), |worst| summary(status, &features, worst)),
            spare: findings.is_empty().then(|| spare(overview)),
            node: overview.node.clone(),
            uses: features.into_iter().map(Usage::from).collect(),
            findings,
        }
    }
}

impl From<(Feature, FeatureStatus)> for Usage {
    fn from((feature, works): (Feature, FeatureStatus)) -> Self {
        let title = match feature {
            Feature::Redirects => "Redirects",
            Feature::NewLinks => "New links",
            Feature::Ids => "IDs",
        };
        let (status, text) = match works {
            FeatureStatus::Up => (Verdict::Pass, "Works".to_owned()),
            FeatureStatus::Degraded(how) => (Verdict::Warn, format!("Partly: {how}")),
            FeatureStatus::Down if feature == Feature::Redirects => {
                (Verdict::Fail, "Doesn’t work, except from a cache".to_owned())
            }
            FeatureStatus::Down => (Verdict::Fail, "Doesn’t work".to_owned()),
        };
        Self { name: feature.name(), title, status, text }
    }
}

fn summary(status: Verdict, features: &[(Feature, FeatureStatus)], worst: &Advice) -> String {
    let effect = match features.iter().find(|(_, works)| *works == FeatureStatus::Down) {
        Some((Feature::Redirects, _)) => "Links can’t be followed:",
        Some((Feature::NewLinks, _)) => "Links can’t be made:",
        Some((Feature::Ids, _)) => "IDs can’t be issued:",
        None if status == Verdict::Fail => "Act now:",
        None if matches!(worst.kind, "task-fails" | "statistics-late") => "Requests work, but",
        None if worst.is_urgent => "Act soon:",
        None => "Everything works, but",
    };
    format!("{effect} {}.", worst.fact)
}

fn spare(overview: &Overview) -> String {
    let count = |number: usize, what: &str| match number {
        0 => None,
        1 => Some(format!("one {what}")),
        _ => Some(format!("{number} {what}s")),
    };
    let spare = [count(overview.spare_allocators(), "allocator"), count(overview.spare_replicas(), "replica")];
    let spare = spare.into_iter().flatten().collect::<Vec<_>>().join(" and ");
    let spare = if spare.is_empty() {
        "But no server may fail, because there is no spare one.".to_owned()
    } else {
        format!("Even if {spare} failed, nobody would notice.")
    };
    let replication = match &overview.database {
        Some(database) if database.is_synchronous && overview.spare_replicas() == 0 => {
            " New links wait for a synchronous replica, and stop while it is down."
        }
        Some(database) if database.is_synchronous => {
            " New links wait for a synchronous replica, so they stop if more replicas fail."
        }
        Some(database) if !database.replicas.is_empty() => {
            " Replication is asynchronous, so a failover can lose the latest links."
        }
        _ => "",
    };
    spare + replication
}
