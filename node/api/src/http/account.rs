//! Charges the memory of a request to its sender: the body from its first byte until the request is answered, and the
//! answer until the client has read it.
//!
//! Small requests and answers aren't charged, so redirects, IDs and new links work even if the memory budget is used
//! up. The limit on connections bounds their memory.
//!
//! The account also knows the request's API key, and since when the sender waits for the server, for the log and
//! the metrics.

use std::cell::{Cell, RefCell};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use axum::body::{Body, Bytes, HttpBody};
use axum::response::Response;
use hyper::body::{Frame, SizeHint};
use stint_model::domain::identity::Identity;
use stint_tasks::shares::{Busy, Party, Share, Shares};
use tokio::task::futures::TaskLocalFuture;

use crate::problem::Key;

/// A request body up to this [`weight`] isn't charged to its sender. That is about 4 KiB of JSON.
const FREE_WEIGHT: usize = 16 << 10;
/// A response up to this many bytes isn't charged to the request's sender.
const FREE_ANSWER: usize = 32 << 10;
/// The largest body frame, in bytes. hyper copies each frame into a write buffer, which never shrinks while the
/// connection is open.
const MAX_FRAME: usize = 16 << 10;

tokio::task_local! {
    static ACCOUNT: Account;
}

/// The sender of the current request, and the memory that was charged for the request's body.
pub(super) struct Account {
    party: Cell<Party>,
    charged: Cell<usize>,
    shares: RefCell<Vec<Share>>,
    key: RefCell<Key>,
    unconfirmed: Cell<Option<Unconfirmed>>,
    creates_link: Cell<bool>,
    waiting_since: Cell<Option<Duration>>,
}

/// The sender of an API key, token or session whose lookup has failed or hasn't ended.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Unconfirmed {
    /// The credential has worked on this node before.
    SeenBefore,
    /// Anybody may have made the credential up.
    Stranger,
}

/// What a request's account knows when its handler has ended.
pub(super) struct Closed {
    /// The API key's owner if the handler has called [`identify`], or else the stranger.
    pub(super) party: Party,
    pub(super) key: Key,
    pub(super) unconfirmed: Option<Unconfirmed>,
    /// Whether the handler has called [`note_new_link`].
    pub(super) creates_link: bool,
    /// The monotonic time since when the sender has waited for the server. `None` if the wait is the sender's own doing.
    pub(super) waiting_since: Option<Duration>,
}

/// A response body that is sent in small frames. Its memory stays charged until the last frame is sent.
struct SmallFrames {
    body: Body,
    rest: Bytes,
    _share: Option<Share>,
}

/// Roughly how much memory a part of a body takes until its link is stored. The bytes are copied for the parser, the
/// link, the database and the answer. Each value of a list or form is also an allocation of its own, however short.
pub(super) fn weight(bytes: &[u8]) -> usize {
    bytes.iter().map(|byte| if matches!(byte, b'"' | b'&') { 36 } else { 4 }).sum()
}

/// Runs a request's handler with a task-local [`Account`]. The request has arrived at the monotonic time `started`.
pub(super) fn open<F: Future>(stranger: Party, started: Duration, handler: F) -> TaskLocalFuture<Account, F> {
    let account = Account {
        party: stranger.into(),
        charged: Cell::default(),
        shares: RefCell::default(),
        key: RefCell::default(),
        unconfirmed: Cell::default(),
        creates_link: Cell::default(),
        waiting_since: Some(started).into(),
    };
    ACCOUNT.scope(account, handler)
}

/// Closes the account of a handler that has ended or is dropped, and frees its memory. `None` the second time.
pub(super) fn close<F: Future>(handler: Pin<&mut TaskLocalFuture<Account, F>>) -> Option<Closed> {
    let Account { party, key, unconfirmed, creates_link, waiting_since, .. } = handler.take_value()?;
    Some(Closed {
        party: party.get(),
        key: key.into_inner(),
        unconfirmed: unconfirmed.get(),
        creates_link: creates_link.get(),
        waiting_since: waiting_since.get(),
    })
}

/// Awaits the `lookup` of the current request's credential. Unless that succeeds, the sender stays [`Unconfirmed`].
///
/// A stored key is cached for only a second. So while the database is down or locked, nearly all requests end in this
/// lookup, and the alerts would miss the outage if only confirmed senders counted.
pub(super) async fn look_up<T, E>(is_seen_before: bool, lookup: impl Future<Output = Result<T, E>>) -> Result<T, E> {
    let sender = if is_seen_before { Unconfirmed::SeenBefore } else { Unconfirmed::Stranger };
    let _ = ACCOUNT.try_with(|account| account.unconfirmed.set(Some(sender)));
    let found = lookup.await?;
    let _ = ACCOUNT.try_with(|account| account.unconfirmed.set(None));
    Ok(found)
}

/// Records that the current request asks for a new link, for routes that the middleware doesn't know as such.
pub(super) fn note_new_link() {
    let _ = ACCOUNT.try_with(|account| account.creates_link.set(true));
}

/// Records that the current request has a valid API key or session.
pub(super) fn identify(sender: Arc<Identity>) {
    // The task-local `ACCOUNT` is unset when a streaming response rechecks its API key after the handler has ended.
    let _ = ACCOUNT.try_with(|account| {
        account.party.set(Party::Owner(sender.caller.owner));
        account.key.replace(Key::Valid(sender));
    });
}

/// Records that the current request's API key doesn't work. `former` is its sender, if it once did.
pub(super) fn reject_key(former: Option<Arc<Identity>>) {
    let _ = ACCOUNT.try_with(|account| account.key.replace(Key::invalid(former)));
}

/// Records since when the sender waits for the server. It is `None` while the body arrives, and for work that any
/// stranger can make slow, such as checking a link's password.
pub(super) fn set_waiting_since(since: Option<Duration>) {
    let _ = ACCOUNT.try_with(|account| account.waiting_since.set(since));
}

/// The sender of the current request. Only its handler can call this.
pub fn party() -> Party {
    ACCOUNT.with(|account| account.party.get())
}

/// Charges the sender for the body of the current request, which now has this [`weight`].
pub fn charge_body(memory: &Shares, weight: usize) -> Result<(), Busy> {
    if weight <= FREE_WEIGHT {
        return Ok(());
    }
    ACCOUNT.with(|Account { party, charged, shares, .. }| {
        // The settings may allow a body above the sender's memory limit, so the charge is capped at that limit.
        let wanted = weight.next_multiple_of(FREE_WEIGHT).min(memory.size_of(party.get()) as usize);
        if wanted > charged.get() {
            shares.borrow_mut().push(memory.try_take(party.get(), wanted - charged.get())?);
            charged.set(wanted);
        }
        Ok(())
    })
}

/// Counts a large response against its sender's memory limit. Streams don't count: their routes limit
/// how many a sender can have.
pub(super) fn charge_answer(memory: &Shares, party: Party, response: &Response) -> Result<Option<Share>, Busy> {
    size(response).filter(|size| *size > FREE_ANSWER).map(|size| memory.try_take(party, size)).transpose()
}

/// Splits a large response into small frames, and holds the memory permit `share` until the client has read all frames.
pub(super) fn send_in_frames(response: &mut Response, share: Option<Share>) {
    if size(response).is_none_or(|size| size > FREE_ANSWER) {
        let body = std::mem::take(response.body_mut());
        *response.body_mut() = Body::new(SmallFrames { body, rest: Bytes::new(), _share: share });
    }
}

fn size(response: &Response) -> Option<usize> {
    response.body().size_hint().exact().and_then(|size| usize::try_from(size).ok())
}

impl HttpBody for SmallFrames {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        if self.rest.is_empty() {
            match ready!(Pin::new(&mut self.body).poll_frame(context)) {
                Some(Ok(frame)) => self.rest = frame.into_data().unwrap_or_default(),
                end => return Poll::Ready(end),
            }
        }
        let length = self.rest.len().min(MAX_FRAME);
        Poll::Ready(Some(Ok(Frame::data(self.rest.split_to(length)))))
    }

    fn size_hint(&self) -> SizeHint {
        let size = self.body.size_hint().exact();
        size.map_or_else(SizeHint::new, |size| SizeHint::with_exact(size + self.rest.len() as u64))
    }
}

#[cfg(test)]
mod tests {
    use http_body_util::BodyExt as _;
    use stint_model::domain::access::OwnerId;
    use stint_tasks::shares::Sizes;

    use super::*;

    const OWNER: Party = Party::Owner(OwnerId::ADMIN);

    fn memory() -> Shares {
        Shares::new("things", Sizes { total: 400_000, owner: 150_000, strangers: 50_000, stranger: 50_000 })
    }

    #[tokio::test]
    async fn a_body_is_charged_to_its_sender_until_the_request_is_answered() {
        let memory = memory();
        let handler = async {
            identify(Arc::new(Identity::admin()));
            charge_body(&memory, FREE_WEIGHT).unwrap();
            assert!(memory.try_take(OWNER, 150_000).is_ok(), "a small body is free");
            charge_body(&memory, 100_000).unwrap();
            charge_body(&memory, 1_000_000).unwrap();
            assert!(memory.try_take(OWNER, 1).is_err(), "a body that is larger than the share takes all of it");
        };
        let mut handler = std::pin::pin!(open(Party::Stranger(None), Duration::ZERO, handler));
        handler.as_mut().await;
        assert_eq!(close(handler).unwrap().party, OWNER);
        assert!(memory.try_take(OWNER, 150_000).is_ok());
    }

    #[tokio::test]
    async fn an_answer_is_charged_until_it_is_sent_and_leaves_in_pieces() {
        let (memory, answer) = (memory(), || Response::new(Body::from(vec![7; 100_000])));
        let mut unread = answer();
        let share = charge_answer(&memory, OWNER, &unread).unwrap();
        send_in_frames(&mut unread, share);
        assert_eq!(charge_answer(&memory, OWNER, &answer()).unwrap_err(), Busy::Own("things"));
        let first = unread.body_mut().frame().await.unwrap().unwrap().into_data().unwrap();
        assert_eq!((first.len(), size(&unread)), (MAX_FRAME, Some(100_000 - MAX_FRAME)));
        assert_eq!(unread.into_body().collect().await.unwrap().to_bytes(), vec![7; 100_000 - MAX_FRAME]);
        assert!(charge_answer(&memory, OWNER, &answer()).is_ok());
    }
}
