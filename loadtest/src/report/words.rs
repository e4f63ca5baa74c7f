//! The verdict in words, for the terminal and the HTML report.

use super::Summary;

impl Summary {
    pub(crate) fn headline(&self) -> String {
        format!("{}: {}", self.scenario, if self.passed { "passed" } else { "FAILED" })
    }

    /// What was done, as names and values.
    pub(crate) fn facts(&self) -> Vec<(&'static str, String)> {
        let Self { seconds, p50_ms, p99_ms, max_ms, .. } = self;
        let [requests, failed] = [self.requests, self.failed].map(number);
        let rate = with_commas(&format!("{:.0}", self.requests_per_second));
        let mut facts = vec![
            ("requests", format!("{requests} in {seconds:.1} s, {rate} a second, {failed} failed")),
            ("response time", format!("median {p50_ms:.1} ms, p99 {p99_ms:.1} ms, longest {max_ms:.1} ms")),
        ];
        let counts = [("new links", self.created), ("IDs", self.ids), ("redirects", self.followed)];
        facts.extend(counts.into_iter().filter(|(_, count)| *count > 0).map(|(name, count)| (name, number(count))));
        facts.extend(self.clicks_counted.map(|clicks| ("clicks counted", number(clicks))));
        facts
    }

    /// The checks that failed, and a line for each cause of failed requests.
    pub(crate) fn problems(&self) -> impl Iterator<Item = String> {
        let causes =
            self.failures.iter().map(|it| format!("{} × {}, such as: {}", number(it.count), it.cause, it.example));
        self.broken.iter().cloned().chain(causes)
    }
}

/// Formats a number with thousands separators, such as `17,949`.
pub(crate) fn number(number: u64) -> String {
    with_commas(&number.to_string())
}

fn with_commas(digits: &str) -> String {
    digits.as_bytes().rchunks(3).rev().map(String::from_utf8_lossy).collect::<Vec<_>>().join(",")
}
