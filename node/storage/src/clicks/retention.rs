//! The remembered retention of statistics, in any database.

use stint_model::links::statistics::period::{Day, Quarter};
use stint_model::links::statistics::retention::StoredRetention;

pub(crate) const REMEMBER: &str =
    "INSERT INTO settings (name, value) VALUES ($1, $2) ON CONFLICT (name) DO UPDATE SET value = excluded.value";

/// The remembered settings for days and for quarter hours, the oldest day, and the oldest quarter hour.
pub(crate) type RetentionRow = (Option<String>, Option<String>, Option<i32>, Option<i32>);

/// A damaged setting counts as the longest retention. An explicit setting replaces it.
pub(crate) fn decode((days, quarters, oldest_day, oldest_quarter): RetentionRow) -> [StoredRetention; 2] {
    let stored = |setting: Option<String>, oldest| StoredRetention {
        remembered: setting.map(|days| days.parse().unwrap_or(u16::MAX)),
        oldest,
    };
    [stored(days, oldest_day.map(Day)), stored(quarters, oldest_quarter.map(|number| Quarter(number).day()))]
}
