//! Compares the clicks in the statistics with the redirects that the visitors got.

use super::fault::Fault;

/// The requests for one link.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LinkClicks {
    pub(crate) redirects: u64,
    /// Requests without a clear answer, which may have been counted or not.
    unknown: u64,
}

impl LinkClicks {
    /// Notes a request, with the status of its answer if there was one.
    pub(crate) const fn note(&mut self, status: Option<u16>) {
        match status {
            Some(300..400) => self.redirects += 1,
            None | Some(500..) => self.unknown += 1,
            Some(_) => {}
        }
    }
}

/// The result for all links.
#[derive(Debug, Default)]
pub(crate) struct ClickCheck {
    /// The clicks in the statistics.
    pub(crate) counted: u64,
    /// A message for each link whose click count is wrong.
    pub(crate) wrong: Vec<String>,
    /// The error, if the statistics couldn't be read.
    pub(crate) unreadable: Option<Fault>,
}

impl ClickCheck {
    pub(crate) fn compare(&mut self, code: &str, LinkClicks { redirects, unknown }: LinkClicks, counted: u64) {
        self.counted += counted;
        if !(redirects..=redirects + unknown).contains(&counted) {
            self.wrong.push(format!("/{code} has {counted} clicks after {redirects} redirects"));
        }
    }

    /// What is wrong, if anything.
    pub(crate) fn broken(&self) -> Option<String> {
        if let Some(fault) = &self.unreadable {
            return Some(format!("the statistics can't be read: {fault}"));
        }
        let example = self.wrong.first()?;
        Some(format!("the statistics of {} links are wrong or late (--clicks-within): {example}", self.wrong.len()))
    }
}
