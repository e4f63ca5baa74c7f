//! Polls a connection again at once if it has woken itself.
//!
//! hyper passes a request's body through a channel whose two ends are in the same task, so reading the body wakes the
//! task that is running. Tokio treats this as a yield: it queues the task again, and wakes an idle thread to take it.
//! For a small request, these system calls cost more than the handler.
//!
//! **No wake is lost:** one that comes during a poll leads to another poll, and all others are passed on to the task.

use std::pin::Pin;
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, Wake, Waker};

use futures_util::task::AtomicWaker;

/// The bits of [`Catcher::state`].
const POLLING: u8 = 1;
const WOKEN: u8 = 2;

/// Intercepts a connection's wake-ups of its own task. It is inactive until [`OwnWakes::start_catching`], so redirects
/// don't pay for it.
#[derive(Debug, Default)]
pub(super) struct OwnWakes(OnceLock<(Arc<Catcher>, Waker)>);

/// A waker that only sets a flag while the connection is being polled, and otherwise wakes the task.
#[derive(Debug, Default)]
struct Catcher {
    state: AtomicU8,
    task: AtomicWaker,
}

impl OwnWakes {
    /// Starts to intercept wake-ups, from the next poll on.
    pub(super) fn start_catching(&self) {
        self.0.get_or_init(|| {
            let catcher = Arc::<Catcher>::default();
            (Arc::clone(&catcher), catcher.into())
        });
    }

    /// Polls the connection, and once more if it woke itself. A second self-wake is treated as a real yield.
    pub(super) fn poll<F: Future>(&self, mut connection: Pin<&mut F>, context: &mut Context<'_>) -> Poll<F::Output> {
        let Some((catcher, waker)) = self.0.get() else { return connection.poll(context) };
        catcher.task.register(context.waker());
        for _ in 0..2 {
            catcher.state.swap(POLLING, Ordering::AcqRel);
            let polled = connection.as_mut().poll(&mut Context::from_waker(waker));
            let was_woken = catcher.state.swap(0, Ordering::AcqRel) & WOKEN != 0;
            if polled.is_ready() || !was_woken {
                return polled;
            }
        }
        context.waker().wake_by_ref();
        Poll::Pending
    }
}

impl Wake for Catcher {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if self.state.fetch_or(WOKEN, Ordering::AcqRel) & POLLING == 0 {
            self.task.wake();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;
    use std::pin::pin;

    use super::*;

    #[derive(Default)]
    struct Task(AtomicU8);

    impl Wake for Task {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Polls a connection that wakes itself in its first `own` polls. Returns the number of polls, and how often the
    /// task was woken before and after one external wake-up.
    fn run(own: u8) -> (u8, u8, u8) {
        let (task, wakes) = (Arc::<Task>::default(), OwnWakes::default());
        wakes.start_catching();
        let (mut polls, mut latest) = (0, None);
        let connection = poll_fn(|context| {
            polls += 1;
            latest = Some(context.waker().clone());
            if polls <= own {
                context.waker().wake_by_ref();
            }
            Poll::<()>::Pending
        });
        assert!(wakes.poll(pin!(connection), &mut Context::from_waker(&Arc::clone(&task).into())).is_pending());
        let before = task.0.load(Ordering::Relaxed);
        latest.unwrap().wake();
        (polls, before, task.0.load(Ordering::Relaxed))
    }

    #[test]
    fn only_the_first_wake_during_a_poll_is_kept_from_the_task() {
        assert_eq!([0, 1, 2, 9].map(run), [(1, 0, 1), (2, 0, 1), (2, 1, 2), (2, 1, 2)]);
    }
}
