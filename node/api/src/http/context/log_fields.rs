//! Collects what only a request's handler can find out, for the log and the metrics: which API key it had, what it asked
//! for, and since when its sender has waited for the server. The middleware reads these fields after the handler has
//! ended, even if it was cancelled and so has returned nothing.

use std::cell::{Cell, RefCell};
use std::sync::Arc;
use std::time::Duration;

use stint_model::access::identity::Identity;

use super::CONTEXT;
use crate::problem::Key;

/// The fields while the handler runs. [`super::Closed`] has their final values.
pub(super) struct LogFields {
    pub(super) key: RefCell<Key>,
    pub(super) unconfirmed: Cell<Option<Unconfirmed>>,
    pub(super) creates_link: Cell<bool>,
    pub(super) waiting_since: Cell<Option<Duration>>,
}

/// The sender of an API key, token or session whose lookup has failed or hasn't ended.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::http) enum Unconfirmed {
    /// The credential has worked on this node before.
    SeenBefore,
    /// Anybody may have made the credential up.
    Stranger,
}

impl LogFields {
    pub(super) fn new(started: Duration) -> Self {
        Self {
            key: RefCell::default(),
            unconfirmed: Cell::default(),
            creates_link: Cell::default(),
            waiting_since: Cell::new(Some(started)),
        }
    }
}

/// Awaits the `lookup` of the current request's credential. Unless that succeeds, the sender stays [`Unconfirmed`].
///
/// A stored key is cached for only a second. So while the database is down or locked, nearly all requests end in this
/// lookup, and the alerts would miss the outage if only confirmed senders counted.
pub(in crate::http) async fn look_up<T, E>(
    is_seen_before: bool,
    lookup: impl Future<Output = Result<T, E>>,
) -> Result<T, E> {
    let sender = if is_seen_before { Unconfirmed::SeenBefore } else { Unconfirmed::Stranger };
    let _ = CONTEXT.try_with(|context| context.log_fields.unconfirmed.set(Some(sender)));
    let found = lookup.await?;
    let _ = CONTEXT.try_with(|context| context.log_fields.unconfirmed.set(None));
    Ok(found)
}

/// Records that the current request asks for a new link, for routes that the middleware doesn't know as such.
pub(in crate::http) fn note_new_link() {
    let _ = CONTEXT.try_with(|context| context.log_fields.creates_link.set(true));
}

/// Records that the current request's API key doesn't work. `former` is its sender, if it once did.
pub(in crate::http) fn reject_key(former: Option<Arc<Identity>>) {
    let _ = CONTEXT.try_with(|context| context.log_fields.key.replace(Key::invalid(former)));
}

/// Records since when the sender waits for the server. It is `None` while the body arrives, and for work that any
/// stranger can make slow, such as checking a link's password.
pub(in crate::http) fn set_waiting_since(since: Option<Duration>) {
    let _ = CONTEXT.try_with(|context| context.log_fields.waiting_since.set(since));
}
