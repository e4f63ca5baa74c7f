//! The kinds of namespaces, and patterns, in words.

use std::collections::HashMap;

use stint_api::format::{number, rounded};
use stint_idgen::allocator::{PatternStatus, PeriodUnit, Periodic, Shape};
use stint_service::ids::namespaces::{Order, RemainingIds};

/// How many of the namespaces that match one pattern, such as `tickets.*`, the page lists.
const PER_PATTERN: usize = 10;
/// With at least this many IDs left, the pages show "Plenty" instead of the number.
const PLENTY: u64 = 1_000_000_000_000_000;

/// A pattern in its table.
pub(super) struct PatternRow {
    pub(super) name: String,
    pub(super) namespaces: String,
    pub(super) most: String,
    pub(super) is_full: bool,
    pub(super) is_paused: bool,
}

impl PatternRow {
    pub(super) fn new(pattern: &PatternStatus) -> Self {
        Self {
            name: format!("{}*", pattern.prefix),
            namespaces: number(pattern.namespaces.into()),
            most: number(pattern.max_namespaces.into()),
            is_full: pattern.namespaces >= pattern.max_namespaces,
            is_paused: pattern.paused,
        }
    }
}

/// Says what stops a namespace, if raising its quota wouldn't give it more IDs.
pub(super) fn other_limit(supply: &RemainingIds) -> Option<String> {
    let is_stopped_elsewhere = match supply.quota {
        Some(quota) => supply.left < quota.saturating_sub(supply.granted),
        None => supply.is_nearly_used(),
    };
    if !is_stopped_elsewhere {
        return None;
    }
    let left = number(supply.left);
    Some(match &supply.shape {
        None => format!(
            "A higher limit doesn’t help: no ID may be above {}, which leaves {left}. To raise that, run “stint \
             namespaces set {} --max NUMBER”.",
            number(supply.max),
            supply.name
        ),
        Some(shape) => {
            let period = current_period(shape).map_or_default(|period| format!(" {period}"));
            format!("A higher limit doesn’t help: its digits, which can’t be changed, leave {left} IDs{period}.")
        }
    })
}

/// Keeps only the first few namespaces that match each pattern, such as `tickets.*`, so that they don't push all other
/// namespaces off the page.
pub(super) fn thin_out(supplies: &[RemainingIds]) -> Vec<&RemainingIds> {
    let (mut seen, mut kept) = (HashMap::<&str, usize>::new(), Vec::new());
    for supply in supplies {
        if let Some(prefix) = &supply.pattern {
            let count = seen.entry(prefix.as_str()).or_default();
            *count += 1;
            if *count > PER_PATTERN {
                continue;
            }
        }
        kept.push(supply);
    }
    kept
}

/// The kind of a namespace, in a few words.
pub(super) fn describe(shape: Option<&Shape>, order: Order) -> String {
    match (shape, order) {
        (None, Order::None) => "normal, in blocks".to_owned(),
        (None, Order::Ordered) => "ordered".to_owned(),
        (None, Order::Compact) => "ordered and compact".to_owned(),
        (Some(Shape::Scrambled { digits }), _) => format!("scrambled, {digits} digits"),
        (Some(Shape::Periodic(Periodic { unit, time_zone, .. })), _) => {
            let unit = match unit {
                PeriodUnit::Day => "day",
                PeriodUnit::Month => "month",
                PeriodUnit::Year => "year",
            };
            format!("starts again each {unit} ({time_zone})")
        }
    }
}

/// An ID for people. Separators would tear the date in a periodic ID apart.
pub(super) fn id_text(shape: Option<&Shape>, id: u64) -> String {
    if shape.and_then(Shape::periodic).is_some() { id.to_string() } else { number(id) }
}

pub(super) fn ids_left(count: u64) -> String {
    if count >= PLENTY { "Plenty".to_owned() } else { rounded(count) }
}

/// The current period of a periodic namespace, such as "today".
pub(super) fn current_period(shape: &Shape) -> Option<&'static str> {
    shape.periodic().map(|periodic| match periodic.unit {
        PeriodUnit::Day => "today",
        PeriodUnit::Month => "this month",
        PeriodUnit::Year => "this year",
    })
}

/// When the next period of a periodic namespace begins.
pub(super) fn restart(shape: &Shape) -> Option<&'static str> {
    shape.periodic().map(|periodic| match periodic.unit {
        PeriodUnit::Day => "starts again tomorrow",
        PeriodUnit::Month => "starts again next month",
        PeriodUnit::Year => "starts again next year",
    })
}
