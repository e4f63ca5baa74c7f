//! Logs slow requests, and counts those whose caller gave up. A caller who has left gets no error, so the metrics of
//! answers would say that all is well.

use std::time::Duration;

use stint_model::ports::trace::TraceContext;
use stint_telemetry::episodes::{LogDeduplicator, REVIEW_EVERY, Review, milliseconds};
use stint_telemetry::failing::{FailureTracker, Purpose, Work};
use stint_telemetry::metrics::{AbandonedRequests, Port, Registry};

/// From this wait on, a request is slow. A caller who leaves earlier had a reason of its own.
pub(crate) const SLOW: Duration = Duration::from_secs(1);

/// A request that has waited for the server for at least [`SLOW`].
pub(crate) struct Wait<'a> {
    pub(crate) port: Port,
    pub(crate) work: Work<'a>,
    pub(crate) elapsed: Duration,
    pub(crate) end: WaitEnd,
    pub(crate) request_id: Option<&'a str>,
    pub(crate) trace: Option<&'a TraceContext>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WaitEnd {
    /// The request was answered, in HTTP with this status.
    Answered(Option<u16>),
    /// The caller closed the connection. That `counts` for alerts only if no stranger can have caused the wait.
    Abandoned { counts: bool },
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Cause {
    is_abandoned: bool,
    method: &'static str,
    route: String,
}

/// The slow and abandoned requests of one node.
#[derive(Debug)]
pub(crate) struct Waits {
    episodes: LogDeduplicator<Cause>,
    abandoned: AbandonedRequests,
    tracker: FailureTracker,
}

impl Waits {
    pub(super) fn new(registry: &Registry) -> Self {
        let abandoned = AbandonedRequests::new(registry);
        Self { episodes: LogDeduplicator::default(), abandoned, tracker: registry.failures.clone() }
    }

    #[cold]
    pub(crate) fn note(&self, wait: &Wait<'_>) {
        let Wait { port, work, elapsed, end, request_id, trace } = *wait;
        if end == (WaitEnd::Abandoned { counts: true }) {
            self.abandoned.count(port, work.purpose);
            // People often leave a slow report or search, which is no outage.
            if work.purpose != Purpose::OtherRequests {
                self.tracker.abandoned(work, "callers gave up, after waiting for over a second".to_owned());
            }
        }
        let (method, route, elapsed_ms) = (work.method, work.name, milliseconds(elapsed));
        let is_abandoned = matches!(end, WaitEnd::Abandoned { .. });
        if !self.episodes.begins(Cause { is_abandoned, method, route: route.to_owned() }) {
            return;
        }
        let trace_id = trace.map(|trace| format!("{:032x}", trace.trace_id));
        if let WaitEnd::Answered(status) = end {
            tracing::warn!(method, route, status, elapsed_ms, request_id, trace_id, "a request was slow");
        } else {
            tracing::warn!(method, route, elapsed_ms, request_id, trace_id, "a caller gave up waiting for its answer");
        }
    }

    pub(super) fn log_counts(&self) {
        for (cause, review) in self.episodes.review() {
            let what = match &cause {
                Some(Cause { is_abandoned: true, .. }) => "callers gave up",
                Some(Cause { is_abandoned: false, .. }) => "requests were slow",
                None => "requests to other routes were slow or abandoned",
            };
            let (method, route) = cause.map(|cause| (cause.method, cause.route)).unzip();
            match review {
                Review::Continues { more } => {
                    tracing::warn!(method, route, more, "more {what}: {more} in the last {REVIEW_EVERY:?}");
                }
                Review::Ended { count: 1, .. } => {}
                Review::Ended { count, first_at, last_at } => {
                    tracing::info!(method, route, count, %first_at, %last_at, "recovered after {count} {what}");
                }
            }
        }
    }
}
