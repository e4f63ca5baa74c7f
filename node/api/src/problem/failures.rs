//! Logs requests that failed because of the server. While a dependency is down, all requests fail for the same reason:
//! the first failure is logged immediately, the others are counted, and their number is logged every ten seconds.
//! Slow requests and refused services are logged in the same way.

use std::pin::pin;

use metrics::Counter;
use stint_model::ports::coordination::{Allocator, CoordinationError};
use stint_model::ports::error_chain::Chain;
use stint_model::ports::trace::TraceContext;
use stint_tasks::shares::Busy;
use stint_telemetry::episodes::{LogDeduplicator, REVIEW_EVERY, Review};
use stint_telemetry::failing::{FailureTracker, Work};
use stint_telemetry::losses::DroppedWork;
use stint_telemetry::metrics::{KeyFailures, Registry};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::refusals::Refusals;
use super::waits::Waits;
use super::{Problem, ProblemKind};

/// Deduplicates the log lines of server errors, by the problem's kind and detail. For a 503, the detail is a fixed text
/// for each cause.
#[derive(Debug)]
pub struct Failures {
    outages: LogDeduplicator<(ProblemKind, String)>,
    pub(crate) waits: Waits,
    pub(crate) refusals: Refusals,
    pub(crate) tracker: FailureTracker,
    /// The alert on failing IDs subtracts these, so that nobody can page the operator with invented keys.
    pub(crate) of_strangers: KeyFailures,
    /// See [`DroppedWork::Requests`].
    crowded_out: Counter,
    /// See [`DroppedWork::Downloads`].
    pub cut_off: Counter,
}

impl Failures {
    pub fn new(registry: &Registry) -> Self {
        Self {
            outages: LogDeduplicator::default(),
            waits: Waits::new(registry),
            refusals: Refusals::new(registry),
            tracker: registry.failures.clone(),
            of_strangers: KeyFailures::of_strangers(registry),
            crowded_out: registry.loss(DroppedWork::Requests),
            cut_off: registry.loss(DroppedWork::Downloads),
        }
    }

    /// If the server caused a problem, notes it for the diagnosis, and logs it unless it repeats an earlier one.
    pub fn note(&self, work: Work<'_>, problem: &Problem, request_id: Option<&str>, trace: Option<&TraceContext>) {
        if let Some(Busy::Others(_)) = problem.source().and_then(|cause| cause.downcast_ref()) {
            self.crowded_out.increment(1);
        }
        // It isn't an outage if one caller has exceeded its own limit, or has asked for a feature that
        // isn't configured.
        let is_expected = problem.source().is_some_and(|cause| {
            cause.is::<Busy>() || cause.downcast_ref().is_some_and(CoordinationError::is_unconfigured)
        });
        if !problem.kind().status().is_server_error() || problem.kind() == ProblemKind::IdsOnly || is_expected {
            return;
        }
        self.tracker
            .failed(work, problem.source().map_or_else(|| problem.detail().to_owned(), |it| Chain(it).to_string()));
        // Logging every refusal would add to the load.
        if problem.kind() == ProblemKind::Overloaded {
            return;
        }
        // Every internal error is logged, because each one is a bug to fix.
        if problem.kind() != ProblemKind::Internal
            && !self.outages.begins((problem.kind(), problem.detail().to_owned()))
        {
            return;
        }
        let kind = problem.kind().slug();
        let error = problem.source().map(|source| tracing::field::display(Chain(source)));
        let trace_id = trace.map(|trace| format!("{:032x}", trace.trace_id));
        tracing::error!(request_id, trace_id, problem = kind, error, "{}", problem.detail());
    }

    /// Logs the counts at regular intervals, until `stop`. `allocator` knows which namespaces exist.
    pub async fn report(&self, allocator: &dyn Allocator, stop: CancellationToken) {
        let mut naming = pin!(self.refusals.name_namespaces(allocator));
        for round in 1.. {
            tokio::select! {
                () = sleep(REVIEW_EVERY) => self.log_counts(round),
                () = stop.cancelled() => return self.log_counts(0),
                never = &mut naming => match never {},
            }
        }
    }

    fn log_counts(&self, round: u64) {
        for (cause, review) in self.outages.review() {
            let problem = cause.as_ref().map(|(kind, _)| kind.slug());
            let detail = cause.as_ref().map_or("other causes", |(_, detail)| detail);
            match review {
                Review::Continues { more } => tracing::error!(
                    problem,
                    more,
                    "{detail}: {more} more requests failed like this in the last {REVIEW_EVERY:?}"
                ),
                Review::Ended { count: 1, .. } => {}
                Review::Ended { count: failed, first_at, last_at } => {
                    tracing::info!(problem, failed, %first_at, %last_at, "{detail}: recovered after {failed} failed requests");
                }
            }
        }
        self.waits.log_counts();
        self.refusals.log_counts(round);
    }
}
