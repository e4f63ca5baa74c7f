//! Finishes a change whose caller has gone.
//!
//! hyper drops a handler when its connection closes, which a double click is enough for. A change in several steps would
//! then stay half done: an invitation used up, but no account created. So the connection's task owns such a handler, and
//! completes it afterwards. It counts against the limit on connections until then, and a shutdown waits for it.

use std::future::poll_fn;
use std::task::{Poll, ready};

use axum::http::Request;
use axum::response::Response;
use futures_util::future::{BoxFuture, FutureExt as _};
use parking_lot::Mutex;

/// Requests that stop with their caller. Imports must, and the others have one step, which an overloaded node can save.
const CANCELLED: [&str; 5] = ["/api/v1/ids", "/api/v1/links", "/api/v1/links/bulk", "/ui/import", "/ui/shorten"];

/// The handler of a connection's current request, if that is a change.
#[derive(Default)]
pub(super) struct Change<'a>(Mutex<Option<BoxFuture<'a, Response>>>);

pub(super) fn must_finish<B>(request: &Request<B>) -> bool {
    let path = request.uri().path();
    let is_for_id = || path.starts_with("/api/v1/namespaces/") && path.ends_with("/next");
    !request.method().is_safe()
        && !CANCELLED.contains(&path)
        && !is_for_id()
        && ["/ui/", "/api/", "/rest/"].iter().any(|start| path.starts_with(start))
}

impl<'a> Change<'a> {
    /// Keeps the handler, and returns a future for its response that can be dropped without harm.
    pub(super) fn begin(&self, handler: BoxFuture<'a, Response>) -> BoxFuture<'_, Response> {
        *self.0.lock() = Some(handler);
        Box::pin(poll_fn(|context| {
            let mut kept = self.0.lock();
            let response = ready!(kept.as_mut().expect("it is kept until it has answered").poll_unpin(context));
            *kept = None;
            Poll::Ready(response)
        }))
    }

    /// Runs the handler to its end, if the connection has closed before.
    pub(super) async fn finish(&self) {
        let rest = self.0.lock().take();
        if let Some(rest) = rest {
            rest.await;
        }
    }
}
