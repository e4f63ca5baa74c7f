//! A namespace in the list: its kind, how far it has got, and how long it lasts.

use std::time::Duration;

use stint_api::format::{rounded, span};
use stint_idgen::allocator::Shape;
use stint_service::ids::namespaces::{Order, RemainingIds};

use super::kinds;

/// A namespace that will run out of IDs within this time is highlighted.
const SOON: Duration = Duration::from_hours(7 * 24);
const CENTURY: Duration = Duration::from_hours(100 * 365 * 24);

/// A namespace in the table.
pub(super) struct Row {
    pub(super) name: String,
    /// What the namespace is, such as "scrambled, 6 digits".
    pub(super) kind: String,
    pub(super) granted: String,
    /// A number above all granted IDs, unless their count says as much.
    pub(super) below: Option<String>,
    pub(super) left: String,
    /// The period to which `left` belongs, such as "today".
    pub(super) period: Option<&'static str>,
    pub(super) quota: Option<String>,
    /// How much of the range or quota is used, in percent.
    pub(super) used: f64,
    pub(super) is_nearly_used: bool,
    /// Why the namespace grants nothing, although it may have IDs left.
    pub(super) stop: Option<Stop>,
    pub(super) lasts: String,
    /// If the current period has no IDs left: when the next period begins, such as "starts again tomorrow".
    pub(super) restart: Option<&'static str>,
    pub(super) rate: Option<String>,
    /// Why it is unknown how long a running namespace lasts.
    pub(super) no_rate: Option<&'static str>,
    pub(super) ends_soon: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Stop {
    Paused,
    Retired,
}

impl Row {
    pub(super) fn new(supply: &RemainingIds) -> Self {
        let restart = supply.shape.as_ref().filter(|_| supply.is_period_full).and_then(kinds::restart);
        let lasts = match supply.lasts {
            _ if supply.bound.is_none() || supply.is_retired => "–".to_owned(),
            _ if restart.is_some() => "Full".to_owned(),
            None => "–".to_owned(),
            Some(lasts) if lasts.is_zero() => "Used up".to_owned(),
            Some(lasts) if lasts >= CENTURY => "Centuries".to_owned(),
            Some(lasts) => span(lasts),
        };
        let rate = supply.per_day.filter(|_| !supply.is_retired).map(|per_day| match per_day / 24 {
            0 => format!("{per_day} a day"),
            per_hour => format!("{} an hour", rounded(per_hour)),
        });
        let no_rate = match supply.order {
            _ if supply.lasts.is_some() || supply.bound.is_none() || supply.is_retired => None,
            Order::None => Some("no use reported lately"),
            Order::Ordered | Order::Compact => Some("ordered IDs have no rate on record"),
        };
        let has_counters = supply.name.is_links() || matches!(supply.shape, Some(Shape::Scrambled { .. }));
        Self {
            name: supply.name.to_string(),
            granted: match (supply.granted, supply.bound) {
                (0, None) => "Unknown".to_owned(),
                (0, Some(_)) => "None yet".to_owned(),
                (granted, None) => format!("at least {}", rounded(granted)),
                (granted, Some(_)) => rounded(granted),
            },
            below: supply
                .bound
                .filter(|bound| !has_counters && supply.granted > 0 && *bound > supply.granted + 1)
                .map(|bound| kinds::id_text(supply.shape.as_ref(), bound)),
            left: if supply.bound.is_some() { kinds::ids_left(supply.left) } else { "Unknown".to_owned() },
            kind: if supply.name.is_links() {
                "for short links".to_owned()
            } else {
                kinds::describe(supply.shape.as_ref(), supply.order)
            },
            period: supply.shape.as_ref().and_then(kinds::current_period),
            quota: supply.quota.map(rounded),
            used: supply.used_percent,
            is_nearly_used: supply.is_nearly_used(),
            stop: if supply.is_retired { Some(Stop::Retired) } else { supply.is_paused.then_some(Stop::Paused) },
            lasts,
            restart,
            rate,
            no_rate,
            ends_soon: supply.lasts.is_some_and(|lasts| lasts < SOON),
        }
    }
}

#[cfg(test)]
mod tests {
    use stint_idgen::allocator::{PeriodUnit, Periodic};

    use super::*;

    fn supply() -> RemainingIds {
        RemainingIds {
            max: u64::MAX,
            is_paused: false,
            is_retired: false,
            shape: None,
            order: Order::None,
            granted: 938_760,
            bound: Some(938_761),
            pattern: None,
            name: "invoices".parse().unwrap(),
            quota: Some(1_000_000),
            used_percent: 93.0,
            left: 61_240,
            is_period_full: false,
            per_day: Some(51_600),
            lasts: Some(Duration::from_hours(28)),
        }
    }

    #[test]
    fn a_namespace_that_ends_soon_is_marked() {
        let row = Row::new(&supply());
        assert_eq!((&*row.left, row.quota.as_deref(), row.used), ("61,240", Some("1 million"), 93.0));
        assert_eq!((&*row.lasts, row.rate.as_deref(), row.ends_soon), ("28 hours", Some("2,150 an hour"), true));
        let empty = Row::new(&RemainingIds { left: 0, lasts: Some(Duration::ZERO), ..supply() });
        assert_eq!((&*empty.lasts, empty.ends_soon), ("Used up", true));
    }

    #[test]
    fn the_position_is_shown_if_the_ids_do_not_count_from_1() {
        assert_eq!((&*Row::new(&supply()).granted, Row::new(&supply()).below), ("938,760", None));
        let unknown = Row::new(&RemainingIds { bound: None, ..supply() });
        assert_eq!([unknown.granted, unknown.left, unknown.lasts], ["at least 938,760", "Unknown", "–"]);
        let later = RemainingIds { bound: Some(5_938_760), ..supply() };
        assert_eq!(Row::new(&later).below.as_deref(), Some("5,938,760"));
        assert_eq!(Row::new(&RemainingIds { shape: Some(Shape::Scrambled { digits: 8 }), ..later }).below, None);
    }

    #[test]
    fn a_full_day_starts_again_unless_the_quota_is_reached() {
        let shape = Some(Shape::Periodic(Periodic { unit: PeriodUnit::Day, time_zone: "UTC".to_owned(), digits: 4 }));
        let empty = RemainingIds { shape, left: 0, lasts: Some(Duration::ZERO), ..supply() };
        assert_eq!(Row::new(&empty).lasts, "Used up");
        let full = Row::new(&RemainingIds { is_period_full: true, ..empty });
        assert_eq!((&*full.lasts, full.restart), ("Full", Some("starts again tomorrow")));
    }

    #[test]
    fn without_a_limit_there_is_plenty() {
        let left = (1 << 63) - 1;
        let row =
            Row::new(&RemainingIds { quota: None, left, lasts: Some(Duration::MAX), per_day: Some(5), ..supply() });
        assert_eq!((&*row.left, &*row.lasts, row.rate.as_deref()), ("Plenty", "Centuries", Some("5 a day")));
        let unused = Row::new(&RemainingIds { quota: None, left, lasts: None, per_day: None, ..supply() });
        assert_eq!((&*unused.lasts, unused.rate, unused.ends_soon), ("–", None, false));
        let compact = Row::new(&RemainingIds { order: Order::Compact, lasts: None, per_day: None, ..supply() });
        assert_eq!(unused.no_rate, Some("no use reported lately"));
        assert_eq!((compact.no_rate, row.no_rate), (Some("ordered IDs have no rate on record"), None));
    }
}
