//! The outcomes of a visit as metrics, and as problems for the visitor.

use stint_model::links::alias::Alias;
use stint_service::links::caches::Tier;
use stint_service::links::resolve::Follow;

use crate::http::error::{Problem, ProblemKind};
use crate::http::html::message;
use crate::http::state::Api;
use crate::problem::PageData;

/// Counts the outcome in the metrics. `None` means that the lookup has failed.
pub(super) fn count(api: &Api, follow: Option<&Follow>) {
    let metrics = &api.link_metrics;
    match follow {
        Some(Follow::To { tier, .. }) => found_in(api, *tier),
        Some(Follow::Missing) => &metrics.missing,
        Some(Follow::Disabled(_) | Follow::Scheduled(_) | Follow::Expired(_) | Follow::Deleted | Follow::UsedUp) => {
            &metrics.gone
        }
        None => &metrics.failed,
    }
    .increment(1);
}

pub(super) fn found_in(api: &Api, tier: Tier) -> &metrics::Counter {
    let metrics = &api.link_metrics;
    match tier {
        Tier::L1 => &metrics.found_in_l1,
        Tier::L2 => &metrics.found_in_l2,
        Tier::Replica => &metrics.found_on_replica,
        Tier::Primary => &metrics.found_on_primary,
        Tier::Store => &metrics.found_in_store,
    }
}

/// The problem for a link that can't be followed.
pub(super) fn refuse(missed: &Follow, path: &str) -> Problem {
    match missed {
        Follow::Deleted => explained(ProblemKind::LinkDeleted),
        Follow::Disabled(disabled) => {
            let kind = if disabled.is_legal() { ProblemKind::LinkBlocked } else { ProblemKind::LinkDisabled };
            let problem = disabled.reason().map_or_else(|| explained(kind), |reason| Problem::new(kind, reason));
            problem.with_page_data(disabled.reason().map(|reason| PageData::Reason(reason.to_owned())))
        }
        Follow::Expired(at) => message::expired(*at),
        Follow::Scheduled(at) => message::scheduled(*at),
        Follow::UsedUp => explained(ProblemKind::LinkUsedUp),
        Follow::To { .. } | Follow::Missing => {
            let shown: String = path.chars().take(64).collect();
            let detail = format!("no link has the code `{shown}`; codes are case-sensitive");
            let problem = Problem::new(ProblemKind::LinkNotFound, detail);
            // A name that no link can have, such as favicon.ico, doesn't count against the rate limit
            // on guessing codes.
            let first = path.split('/').next().unwrap_or_default();
            if first.parse::<Alias>().is_ok() { problem.guessed() } else { problem }
        }
    }
}

/// Counts a visit of a link that leads to a blocked domain, and returns its problem.
pub(super) fn blocked(api: &Api) -> Problem {
    api.link_metrics.blocked.increment(1);
    explained(ProblemKind::TargetBlocked)
}

/// A problem whose detail is its general explanation.
pub(super) fn explained(kind: ProblemKind) -> Problem {
    Problem::new(kind, kind.explanation().trim())
}
