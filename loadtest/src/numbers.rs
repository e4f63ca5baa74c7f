//! Numbers and times as reports show them.

use std::time::Duration;

/// Formats a number with thousands separators, such as `17,949`.
pub(crate) fn number(number: u64) -> String {
    with_commas(&number.to_string())
}

/// The same for a measured number, which is rounded.
pub(crate) fn whole(number: f64) -> String {
    with_commas(&format!("{number:.0}"))
}

fn with_commas(digits: &str) -> String {
    digits.as_bytes().rchunks(3).rev().map(String::from_utf8_lossy).collect::<Vec<_>>().join(",")
}

/// Formats a response time, such as `0.4 ms` or `1,924 ms`.
pub(crate) fn time(time: Duration) -> String {
    time_ms(milliseconds(time))
}

/// The same for a time in milliseconds.
pub(crate) fn time_ms(milliseconds: f64) -> String {
    let decimals = if milliseconds < 1.0 { 2 } else { 1 };
    if milliseconds < 100.0 { format!("{milliseconds:.decimals$} ms") } else { format!("{} ms", whole(milliseconds)) }
}

/// Milliseconds with three decimals.
pub(crate) fn milliseconds(time: Duration) -> f64 {
    rounded(time.as_secs_f64() * 1_000.0)
}

/// `count` divided by `seconds`, or 0 if no time has passed.
pub(crate) fn per_second(count: u64, seconds: f64) -> f64 {
    if seconds > 0.0 { rounded(as_f64(count) / seconds) } else { 0.0 }
}

/// Rounds to three decimals.
pub(crate) fn rounded(number: f64) -> f64 {
    (number * 1_000.0).round() / 1_000.0
}

#[expect(clippy::cast_precision_loss, reason = "no run makes 2^52 requests")]
pub(crate) fn as_f64(number: u64) -> f64 {
    number as f64
}
