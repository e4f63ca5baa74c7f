//! Groups failed requests by their cause, so that thousands of the same kind take a few lines.

use std::cmp::Reverse;

use serde::Serialize;

use crate::verify::fault::{Fault, Kind};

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
#[derive(Clone, Debug, Default)]
pub(crate) struct Failures {
    pub(crate) count: u64,
    /// The failures that `--max-failed` can't allow.
    pub(crate) wrong: u64,
    /// The answers with a code or ID that was issued before.
    pub(crate) duplicates: u64,
    pub(crate) out_of_order: u64,
    causes: Vec<Failure>,
}

impl Failures {
    /// Notes a failure of `request`, which is a method and a URL. Returns whether it should be printed.
    pub(super) fn note(&mut self, request: &str, fault: &Fault) -> bool {
        self.count += 1;
        self.wrong += u64::from(!fault.is_excusable());
        self.duplicates += u64::from(fault.kind == Kind::Duplicate);
        self.out_of_order += u64::from(fault.kind == Kind::OutOfOrder);
        let cause = format!("{}: {}", request.split(' ').next().unwrap_or_default(), fault.kind);
        let Some(known) = self.causes.iter_mut().find(|known| known.cause == cause) else {
            self.causes.push(Failure { cause, count: 1, example: fault.detail.clone() });
            return true;
        };
        known.count += 1;
        known.count <= PRINTED
    }

    /// The failures, grouped by cause, with the most frequent cause first.
    pub(crate) fn by_cause(&self) -> Vec<Failure> {
        let mut all = self.causes.clone();
        all.sort_by_key(|failure| Reverse(failure.count));
        all
    }
}
