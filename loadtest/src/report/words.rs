//! The verdict in words, for the terminal and the HTML report.

use std::time::Duration;

use jiff::Timestamp;

use super::{Drift, Summary};
use crate::numbers::{number, time, time_ms, whole};
use crate::run::Disturbance;

const MEBIBYTE: f64 = 1_048_576.0;

impl Summary {
    /// The scenario, and for one of several rates also that rate.
    pub(super) fn label(&self) -> String {
        if self.name == self.scenario {
            return self.name.clone();
        }
        format!("{} at {} a second", self.scenario, number(self.rate().into()))
    }

    pub(super) fn headline(&self) -> String {
        format!("{}: {}", self.label(), if self.passed { "passed" } else { "FAILED" })
    }

    /// What was done, as names and values.
    pub(super) fn facts(&self) -> Vec<(&'static str, String)> {
        let mut facts = Vec::new();
        if self.capacity.is_none() && self.requests > 0 {
            facts.extend(self.speed());
        }
        let counts = [("new links", self.created), ("IDs", self.ids), ("redirects", self.followed)];
        facts.extend(counts.into_iter().filter(|(_, count)| *count > 0).map(|(name, count)| (name, number(count))));
        if self.order_checked {
            facts.push(("order of IDs", format!("checked, {} answers out of order", number(self.out_of_order))));
        }
        facts.extend(self.clicks_counted.map(|clicks| ("clicks counted", number(clicks))));
        facts.extend(self.drift.as_ref().map(|drift| ("drift", drift.in_words())));
        facts.extend(self.cleaned_up.map(|links| ("cleaned up", format!("{} links", number(links)))));
        facts
    }

    fn speed(&self) -> Vec<(&'static str, String)> {
        let [requests, failed] = [self.requests, self.failed].map(number);
        let rate = whole(self.correct_per_second);
        let sent = format!("{requests} in {:.1} s, {failed} failed, {rate} correct answers a second", self.seconds);
        let times = |median, p99, longest| {
            format!("median {}, p99 {}, longest {}", time_ms(median), time_ms(p99), time_ms(longest))
        };
        let mut facts = vec![("requests", sent), ("response time", times(self.p50_ms, self.p99_ms, self.max_ms))];
        if let Some(it) = self.schedule {
            facts.insert(
                0,
                ("schedule", format!("{} a second, {} unsent", number(it.steady.into()), number(it.unsent))),
            );
            facts.push(("from sending", times(it.service_p50_ms, it.service_p99_ms, it.service_max_ms)));
        }
        facts
    }

    /// The checks that failed, and a line for each cause of failed requests.
    pub(super) fn problems(&self) -> impl Iterator<Item = String> {
        let causes =
            self.failures.iter().map(|it| format!("{} × {}, such as: {}", number(it.count), it.cause, it.example));
        self.broken.iter().cloned().chain(causes)
    }
}

impl Drift {
    fn in_words(&self) -> String {
        let mut parts = vec![format!("p99 from {} to {}", time_ms(self.p99_ms[0]), time_ms(self.p99_ms[1]))];
        if let [Some(first), Some(last)] = self.resident_bytes {
            parts.push(format!("memory from {} to {} MiB", whole(first / MEBIBYTE), whole(last / MEBIBYTE)));
        }
        if let [Some(first), Some(last)] = self.headroom_seconds {
            parts.push(format!("reserved IDs from {} to {} s", whole(first), whole(last)));
        }
        parts.join(", ")
    }
}

/// A disturbance as a sentence. `late` is the time above which an answer is late.
pub(super) fn disturbance(it: &Disturbance, targets: &[&str], began: Timestamp, late: Duration) -> String {
    let endings = it.endings;
    let parts = [
        (endings.failed, "failed".to_owned()),
        (endings.unsent, "stayed unsent".to_owned()),
        (endings.late, format!("took over {}", time(late))),
    ];
    let parts: Vec<_> = parts.into_iter().filter(|(count, _)| *count > 0).collect();
    let counted: Vec<_> = parts.iter().map(|(count, what)| format!("{} {what}", number(*count))).collect();
    let what =
        if parts.len() == 1 { parts[0].1.clone() } else { format!("were late or failed: {}", counted.join(", ")) };
    format!(
        "From {:.1} to {:.1} s ({} UTC), {} request{} to {} {what}. The longest wait was {}.",
        it.from.as_secs_f64(),
        it.to.as_secs_f64(),
        clock(began, it.from),
        number(endings.disturbed()),
        if endings.disturbed() == 1 { "" } else { "s" },
        list(targets),
        time(it.longest)
    )
}

/// A list such as "a, b and c".
fn list(names: &[&str]) -> String {
    match names {
        [others @ .., last] if !others.is_empty() => format!("{} and {last}", others.join(", ")),
        _ => names.concat(),
    }
}

/// The time of day at `offset` after the start.
pub(super) fn clock(began: Timestamp, offset: Duration) -> String {
    (began + offset).strftime("%H:%M:%S").to_string()
}
