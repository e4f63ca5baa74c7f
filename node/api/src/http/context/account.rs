//! Charges the memory of a request to its sender: the body from its first byte until the request is answered, and the
//! answer until the client has read it.
//!
//! Small requests and answers aren't charged, so redirects, IDs and new links work even if the memory budget is used
//! up. The limit on connections bounds their memory.

use std::cell::{Cell, RefCell};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use axum::body::{Body, Bytes, HttpBody};
use axum::response::Response;
use hyper::body::{Frame, SizeHint};
use stint_tasks::shares::{Busy, Party, Share, Shares};

use super::CONTEXT;

/// A request body up to this [`weight`] isn't charged to its sender. That is about 4 KiB of JSON.
const FREE_WEIGHT: usize = 16 << 10;
/// A response up to this many bytes isn't charged to the request's sender.
const FREE_ANSWER: usize = 32 << 10;
/// The largest body frame, in bytes. hyper copies each frame into a write buffer, which never shrinks while the
/// connection is open.
const MAX_FRAME: usize = 16 << 10;

/// The sender of the current request, and the memory that was charged for the request's body.
pub(super) struct Account {
    pub(super) party: Cell<Party>,
    charged: Cell<usize>,
    shares: RefCell<Vec<Share>>,
}

/// A response body that is sent in small frames. Its memory stays charged until the last frame is sent.
struct SmallFrames {
    body: Body,
    rest: Bytes,
    _share: Option<Share>,
}

impl Account {
    pub(super) fn new(stranger: Party) -> Self {
        Self { party: Cell::new(stranger), charged: Cell::default(), shares: RefCell::default() }
    }
}

/// Roughly how much memory a part of a body takes until its link is stored. The bytes are copied for the parser, the
/// link, the database and the answer. Each value of a list or form is also an allocation of its own, however short.
pub(in crate::http) fn weight(bytes: &[u8]) -> usize {
    bytes.iter().map(|byte| if matches!(byte, b'"' | b'&') { 36 } else { 4 }).sum()
}

/// The sender of the current request. Only its handler can call this.
pub fn party() -> Party {
    CONTEXT.with(|context| context.account.party.get())
}

/// Charges the sender for the body of the current request, which now has this [`weight`].
pub fn charge_body(memory: &Shares, weight: usize) -> Result<(), Busy> {
    if weight <= FREE_WEIGHT {
        return Ok(());
    }
    CONTEXT.with(|context| {
        let Account { party, charged, shares } = &context.account;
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
pub(in crate::http) fn charge_answer(
    memory: &Shares,
    party: Party,
    response: &Response,
) -> Result<Option<Share>, Busy> {
    size(response).filter(|size| *size > FREE_ANSWER).map(|size| memory.try_take(party, size)).transpose()
}

/// Splits a large response into small frames, and holds the memory permit `share` until the client has read all frames.
pub(in crate::http) fn send_in_frames(response: &mut Response, share: Option<Share>) {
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
    use std::sync::Arc;
    use std::time::Duration;

    use http_body_util::BodyExt as _;
    use stint_model::access::OwnerId;
    use stint_model::access::identity::Identity;
    use stint_tasks::shares::Sizes;

    use super::*;
    use crate::http::context::{close, identify, open};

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
