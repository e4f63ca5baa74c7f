//! Periodic and scrambled namespaces and patterns, in words.

use std::collections::HashMap;

use stint_api::http::html::format::number;
use stint_idgen::allocator::{PatternStatus, PeriodUnit, Periodic, Shape};
use stint_service::namespaces::Supply;

/// How many of the namespaces that match one pattern, such as `tickets.*`, the page lists.
const PER_PATTERN: usize = 10;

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

/// Keeps only the first few namespaces that match each pattern, such as `tickets.*`, so that they don't push all other
/// namespaces off the page.
pub(super) fn thin_out(supplies: &[Supply]) -> Vec<&Supply> {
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

/// What the IDs of a namespace with this shape look like.
pub(super) fn describe(shape: &Shape) -> String {
    match shape {
        Shape::Scrambled { digits } => format!("scrambled, {digits} digits"),
        Shape::Periodic(Periodic { unit, time_zone, .. }) => {
            let unit = match unit {
                PeriodUnit::Day => "day",
                PeriodUnit::Month => "month",
                PeriodUnit::Year => "year",
            };
            format!("starts again each {unit} ({time_zone})")
        }
    }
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
