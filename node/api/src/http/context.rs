//! Keeps the state of the current request in a task-local, where extractors and handlers reach it without a parameter.
//! The middleware opens the context before the handler runs, and closes it when the handler has ended or is dropped.
//!
//! The context has two parts: [`account`] charges the request's memory to its sender, and [`log_fields`] collects facts
//! for the log and the metrics. They share one task-local, because each task-local is swapped in and out whenever the
//! handler is polled.

pub mod account;
pub(super) mod log_fields;

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use stint_model::access::identity::Identity;
use stint_tasks::shares::Party;
use tokio::task::futures::TaskLocalFuture;

use self::account::Account;
use self::log_fields::{LogFields, Unconfirmed};
use crate::problem::Key;

tokio::task_local! {
    static CONTEXT: RequestContext;
}

pub(super) struct RequestContext {
    account: Account,
    log_fields: LogFields,
}

/// What a request's context knows when its handler has ended.
pub(super) struct Closed {
    /// The API key's owner if the handler has called [`identify`], or else the stranger.
    pub(super) party: Party,
    pub(super) key: Key,
    pub(super) unconfirmed: Option<Unconfirmed>,
    /// Whether the handler has called [`log_fields::note_new_link`].
    pub(super) creates_link: bool,
    /// The monotonic time since when the sender has waited for the server. `None` if the wait is the sender's own doing.
    pub(super) waiting_since: Option<Duration>,
}

/// Runs a request's handler in a new context. The request has arrived at the monotonic time `started`.
pub(super) fn open<F: Future>(stranger: Party, started: Duration, handler: F) -> TaskLocalFuture<RequestContext, F> {
    CONTEXT.scope(RequestContext { account: Account::new(stranger), log_fields: LogFields::new(started) }, handler)
}

/// Closes the context of a handler that has ended or is dropped, and frees the memory that was charged for the body.
/// `None` the second time.
pub(super) fn close<F: Future>(handler: Pin<&mut TaskLocalFuture<RequestContext, F>>) -> Option<Closed> {
    let RequestContext { account, log_fields } = handler.take_value()?;
    Some(Closed {
        party: account.party.get(),
        key: log_fields.key.into_inner(),
        unconfirmed: log_fields.unconfirmed.get(),
        creates_link: log_fields.creates_link.get(),
        waiting_since: log_fields.waiting_since.get(),
    })
}

/// Records that the current request has a valid API key or session. Its owner is charged from now on, and the log names
/// it.
pub(super) fn identify(sender: Arc<Identity>) {
    // The task-local is unset when a streaming response rechecks its API key after the handler has ended.
    let _ = CONTEXT.try_with(|context| {
        context.account.party.set(Party::Owner(sender.caller.owner));
        context.log_fields.key.replace(Key::Valid(sender));
    });
}
