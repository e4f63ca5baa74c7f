//! Tells the log, the metrics and the trace how a request has ended for its caller: answered, late, refused, or never.
//!
//! **No stranger can raise an alert by hanging up.** A request counts as abandoned only after the server has kept it
//! waiting for a second, and only if it has a valid API key or session, or is a plain `GET` of a link. While the database
//! doesn't confirm a key or session, it is enough that it has worked on this node before.

use std::pin::Pin;
use std::time::Duration;

use axum::http::StatusCode;
use stint_telemetry::episodes::milliseconds;
use stint_telemetry::failing::Purpose;
use stint_telemetry::metrics::Port;
use tokio::task::futures::TaskLocalFuture;

use super::{BULK, Exchange, FOLLOW};
use crate::http::context::log_fields::Unconfirmed;
use crate::http::context::{self, Closed, RequestContext};
use crate::http::extract::time_limits::takes_long;
use crate::problem::{Key, Problem, ProblemKind, Refused, SLOW, Wait, WaitEnd};

/// A handler that is running. hyper drops it if the caller closes the connection.
pub(super) struct Running<'a, 'api, F: Future> {
    exchange: &'a mut Exchange<'api>,
    handler: Pin<&'a mut TaskLocalFuture<RequestContext, F>>,
}

impl<'a, 'api, F: Future> Running<'a, 'api, F> {
    pub(super) const fn new(
        exchange: &'a mut Exchange<'api>,
        handler: Pin<&'a mut TaskLocalFuture<RequestContext, F>>,
    ) -> Self {
        Self { exchange, handler }
    }

    pub(super) async fn finish(mut self) -> (F::Output, Closed) {
        let output = match self.exchange.span.context() {
            Some(trace) => trace.clone().scope(self.handler.as_mut()).await,
            None => self.handler.as_mut().await,
        };
        (output, self.close().expect("only `drop` closes the context too"))
    }

    fn close(&mut self) -> Option<Closed> {
        let closed = context::close(self.handler.as_mut())?;
        self.exchange.creates_link = closed.creates_link;
        Some(closed)
    }
}

impl<F: Future> Drop for Running<'_, '_, F> {
    fn drop(&mut self) {
        if let Some(closed) = self.close() {
            self.exchange.note_hang_up(&closed);
        }
    }
}

impl Exchange<'_> {
    pub(super) fn note_refusal(&self, key: &Key, problem: &Problem) {
        let (request_id, trace) = (Some(self.id()), self.span.context());
        let refused = Refused { port: Port::Http, work: self.work(), key, request_id, trace };
        self.api.failures.refusals.note(&refused, problem);
    }

    /// Counts a server error of a redirect, a new link or an ID, if the handler couldn't: because it was cancelled by the
    /// timeout, or because it ended in the lookup of the sender.
    #[cold]
    pub(super) fn count_failure(&self, unconfirmed: Option<Unconfirmed>, has_timed_out: bool) {
        let metrics = self.api.shortener.as_ref().map(|it| &it.metrics);
        match (self.work().purpose, unconfirmed, metrics) {
            (Purpose::Redirects, _, Some(metrics)) if has_timed_out => metrics.failed.increment(1),
            (Purpose::NewLinks, Some(Unconfirmed::SeenBefore), Some(metrics)) => metrics.create_failed.increment(1),
            (Purpose::Ids, Some(Unconfirmed::Stranger), _) => self.api.failures.of_strangers.count(Port::Http),
            // A bulk request counts each of its rows itself.
            (Purpose::NewLinks, None, Some(metrics)) if has_timed_out && self.route != BULK => {
                metrics.create_failed.increment(1);
            }
            _ => {}
        }
    }

    /// Notes the answer, which has a `problem` if it is an error. See [`Closed`] for `waiting_since`.
    pub(super) fn note_answer(
        &mut self,
        status: StatusCode,
        problem: Option<ProblemKind>,
        waiting_since: Option<Duration>,
        now: Duration,
    ) {
        if let Some(kind) = problem {
            self.span.note_cause(kind.slug(), kind.status().is_server_error());
        }
        // A server error has a line of its own.
        if let Some(waited) = self.long_wait(waiting_since, now).filter(|_| !status.is_server_error()) {
            self.note_wait(waited, WaitEnd::Answered(Some(status.as_u16())));
        }
        if tracing::enabled!(tracing::Level::DEBUG) {
            self.log(now, Some(status), problem, "a request was answered");
        }
    }

    #[cold]
    fn note_hang_up(&mut self, Closed { key, unconfirmed, waiting_since, .. }: &Closed) {
        // Then it is the server that has dropped the request.
        if self.api.stopping.is_cancelled() || std::thread::panicking() {
            return;
        }
        let now = self.api.clock.monotonic();
        let waited = self.long_wait(*waiting_since, now);
        self.span.note_cause("abandoned", waited.is_some());
        if let Some(waited) = waited {
            let is_visit = self.route == FOLLOW && self.method.0 == "GET";
            let is_known = matches!(key, Key::Valid(_)) || *unconfirmed == Some(Unconfirmed::SeenBefore);
            self.note_wait(waited, WaitEnd::Abandoned { counts: is_visit || is_known });
        }
        self.log(now, None, None, "a caller closed its connection before the answer");
    }

    /// How long the server has kept the caller waiting, if that is too long for this route.
    fn long_wait(&self, since: Option<Duration>, now: Duration) -> Option<Duration> {
        Some(now.saturating_sub(since?)).filter(|waited| *waited >= SLOW && !takes_long(self.route, self.method.0))
    }

    fn note_wait(&self, elapsed: Duration, end: WaitEnd) {
        let (request_id, trace) = (Some(self.id()), self.span.context());
        self.api.failures.waits.note(&Wait { port: Port::Http, work: self.work(), elapsed, end, request_id, trace });
    }

    #[cold]
    fn log(&self, now: Duration, status: Option<StatusCode>, problem: Option<ProblemKind>, what: &str) {
        tracing::debug!(
            method = self.method.0,
            route = self.route,
            status = status.map(|status| status.as_u16()),
            problem = problem.map(ProblemKind::slug),
            elapsed_ms = milliseconds(now.saturating_sub(self.started)),
            request_id = self.id(),
            trace_id = self.span.context().map(|trace| format!("{:032x}", trace.trace_id)),
            "{what}"
        );
    }
}
