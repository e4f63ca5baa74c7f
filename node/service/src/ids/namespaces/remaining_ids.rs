//! How much of a namespace is left, and how long it lasts.

use std::time::Duration;

use stint_idgen::allocator::{NamespaceName, RecentGrants, Shape};
use stint_model::ids::periods::period_at;
use stint_model::ports::coordination::NamespaceReport;

use super::Rest;

/// A shorter time gives no rate, because a single request would decide it.
const MIN_SPAN_MS: u64 = 60_000;
const DAY_MS: u128 = 24 * 3_600_000;

/// Whether the IDs of a namespace rise in the order of the requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// No: each node issues IDs from blocks of its own.
    None,
    Ordered,
    /// Ordered, and without skips.
    Compact,
}

impl Order {
    pub const fn of(namespace: &NamespaceReport) -> Self {
        match (namespace.compact, namespace.status.ordered) {
            (true, _) => Self::Compact,
            (false, true) => Self::Ordered,
            (false, false) => Self::None,
        }
    }
}

/// What is left of a namespace.
#[derive(Clone, Debug, PartialEq)]
pub struct RemainingIds {
    pub name: NamespaceName,
    /// What the namespace's IDs look like. `None` if they are plain counters.
    pub shape: Option<Shape>,
    /// The prefix of the pattern that the namespace belongs to, such as `tickets.` for `tickets.*`.
    pub pattern: Option<NamespaceName>,
    pub order: Order,
    /// How many IDs nodes have received.
    pub granted: u64,
    /// A number above all granted IDs, or counters for `links` and scrambled namespaces. `None` if nobody can know: the
    /// namespace is paused, or the leader hasn't answered.
    pub bound: Option<u64>,
    /// How many IDs nodes can receive in total. `None` means no limit.
    pub quota: Option<u64>,
    /// How much of the namespace's range or quota is used, in percent.
    pub used_percent: f64,
    /// Whether a restore has paused the namespace: it grants no IDs until an operator sets the ID at which it
    /// continues.
    pub is_paused: bool,
    pub is_retired: bool,
    /// How many IDs can still be granted. For a periodic namespace, only the current period counts.
    pub left: u64,
    /// The highest ID, which is the setting `max` of a plain counter.
    pub max: u64,
    /// Whether the namespace is out of IDs only until the next period begins.
    pub is_period_full: bool,
    /// The estimated IDs per day. `None` if the last day has no grants to estimate from.
    pub per_day: Option<u64>,
    /// How long the remaining IDs last at the rate `per_day`.
    pub lasts: Option<Duration>,
}

impl RemainingIds {
    /// Whether it is time for a warning. The alert `StintNamespaceNearlyUsed` has the same threshold.
    pub fn is_nearly_used(&self) -> bool {
        self.used_percent >= 80.0 && !self.is_retired
    }

    /// Computes how many IDs a namespace has left, and how long they last at the rate of its `recent` grants.
    pub(super) fn new(report: NamespaceReport, recent: Option<RecentGrants>, now_ms: u64) -> Self {
        let rate = recent.filter(|recent| recent.ids > 0).and_then(|recent| {
            let span_ms = now_ms.saturating_sub(recent.since_ms);
            (span_ms >= MIN_SPAN_MS).then_some((u128::from(recent.ids), u128::from(span_ms)))
        });
        let Rest { floor, left, used_ratio } = Rest::of(&report, now_ms);
        let lasts = rate.map(|(ids, span_ms)| Duration::from_millis(clamp(u128::from(left) * span_ms / ids)));
        let is_period_full = report.status.left() > 0 && end_of_period(&report, now_ms) == Some(report.status.floor);
        Self {
            order: Order::of(&report),
            granted: report.status.totals.granted,
            bound: (!report.paused).then_some(floor),
            name: report.status.name,
            shape: report.shape,
            pattern: report.pattern,
            quota: report.status.spec.quota,
            max: report.status.spec.limit - 1,
            used_percent: (100.0 * used_ratio).floor(),
            is_paused: report.paused,
            is_retired: report.retired,
            left,
            is_period_full,
            per_day: rate.map(|(ids, span_ms)| clamp(ids * DAY_MS / span_ms)),
            lasts: match left {
                _ if report.retired => None,
                0 => Some(Duration::ZERO),
                _ => lasts,
            },
        }
    }
}

/// One past the last ID of the current period, if the namespace is periodic.
fn end_of_period(report: &NamespaceReport, now_ms: u64) -> Option<u64> {
    let periodic = report.shape.as_ref()?.periodic()?;
    Some(periodic.ids(period_at(periodic, now_ms)?.number).end)
}

fn clamp(number: u128) -> u64 {
    u64::try_from(number).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use stint_idgen::allocator::{NamespaceSpec, NamespaceTotals};
    use stint_model::ports::coordination::{Condition, NamespaceStatus};

    use super::*;

    const HOUR_MS: u64 = 3_600_000;

    fn status(quota: Option<u64>, granted: u64) -> NamespaceReport {
        let totals = NamespaceTotals { granted, used: granted, ..NamespaceTotals::default() };
        let spec = NamespaceSpec { quota, ..NamespaceSpec::contiguous(1, 1 << 63, 1_000) };
        let name = "orders".parse().unwrap();
        Condition::default().report(NamespaceStatus { name, spec, floor: 1 + granted, totals, ordered: false })
    }

    #[test]
    fn the_rest_lasts_as_long_as_the_rate_of_the_last_day_says() {
        let recent = Some(RecentGrants { ids: 48_000, since_ms: HOUR_MS });
        let remaining = RemainingIds::new(status(Some(100_000), 60_000), recent, 25 * HOUR_MS);
        assert_eq!((remaining.left, remaining.per_day), (40_000, Some(48_000)));
        assert_eq!(remaining.lasts, Some(Duration::from_hours(20)));
        let unlimited = RemainingIds::new(status(None, 60_000), recent, 25 * HOUR_MS);
        assert!(unlimited.lasts.is_some_and(|lasts| lasts > Duration::from_hours(1 << 40)), "{unlimited:?}");
    }

    #[test]
    fn a_young_namespace_has_its_real_rate_after_a_minute() {
        let recent = Some(RecentGrants { ids: 1_000, since_ms: 0 });
        assert_eq!(RemainingIds::new(status(None, 1_000), recent, 59_000).per_day, None);
        assert_eq!(RemainingIds::new(status(None, 1_000), recent, 120_000).per_day, Some(720_000));
    }

    #[test]
    fn without_recent_grants_only_an_empty_namespace_has_an_end() {
        let idle = RemainingIds::new(status(Some(10), 9), None, 0);
        assert_eq!((idle.left, idle.per_day, idle.lasts), (1, None, None));
        assert_eq!(RemainingIds::new(status(Some(10), 10), None, 0).lasts, Some(Duration::ZERO));
    }
}
