//! Groups failed requests by their cause, so that thousands of the same kind take a few lines.

use std::cmp::Reverse;

use serde::Serialize;

use crate::verify::fault::Fault;

/// How many requests of each cause are printed.
const PRINTED: u64 = 3;

/// The failed requests with one cause.
#[derive(Clone, Debug, Serialize)]
pub struct Failure {
    /// The method and the kind of fault, such as `GET: status 429`.
    pub cause: String,
    /// How many requests failed with this cause.
    pub count: u64,
    /// The error message of the first request that failed with this cause.
    pub example: String,
}

/// All failed requests of a run.
#[derive(Debug, Default)]
pub(super) struct Failures(Vec<Failure>);

impl Failures {
    /// Notes a failure of `request`, which is a method and a URL. Returns whether it should be printed.
    pub(super) fn note(&mut self, request: &str, fault: &Fault) -> bool {
        let cause = format!("{}: {}", request.split(' ').next().unwrap_or_default(), fault.kind);
        let Some(known) = self.0.iter_mut().find(|known| known.cause == cause) else {
            self.0.push(Failure { cause, count: 1, example: fault.detail.clone() });
            return true;
        };
        known.count += 1;
        known.count <= PRINTED
    }

    /// The failures, grouped by cause, with the most frequent cause first.
    pub(super) fn by_cause(&self) -> Vec<Failure> {
        let mut all = self.0.clone();
        all.sort_by_key(|failure| Reverse(failure.count));
        all
    }
}
