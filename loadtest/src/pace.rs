//! When users send their requests: without pauses, below a cap, or on a schedule.
//!
//! Slot `k` is due `k / rate` seconds after the start, so a sleep that ends late delays no later slot. On a schedule,
//! each of `n` targets owns every `n`th slot. With shared slots, healthy targets would take those of a target that
//! hangs, and the percentiles would hide it.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::time::{Instant, sleep_until};

use crate::interruption::Interruption;

/// Below a cap, users catch up with slots that are at most this old. After the end, overdue slots are sent for as long.
const CATCH_UP: Duration = Duration::from_millis(100);

/// tokio's timers ring up to this much too late, even on an idle machine. That is no response time.
const TIMER_ERROR: Duration = Duration::from_millis(2);

const NANOS_PER_SECOND: u128 = 1_000_000_000;

/// How fast users send their requests. The rates are requests per second, over all users.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Pace {
    /// Each user sends as soon as it has an answer.
    Free,
    /// `--rate`: the same, but no faster than this. Slow servers get fewer requests.
    Cap(u32),
    /// `--steady`: requests are due at this rate, however slow the servers are.
    Steady(u32),
}

/// The permission to send one request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Slot {
    /// The request's time counts from sending it.
    Now,
    /// A user was waiting for this slot. The time counts from `woke`, which is `due` plus the timer's error.
    Awaited { due: Instant, woke: Instant },
    /// No user was free when this slot was due. The time counts from `due`.
    Overdue { due: Instant },
}

/// Slots of one target that no user has taken. They were due within a millisecond.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Unsent {
    pub(crate) target: usize,
    pub(crate) due: Instant,
    pub(crate) count: u64,
}

/// Hands out the slots of one run.
#[derive(Debug)]
pub(crate) struct Pacer {
    pub(crate) pace: Pace,
    /// `None` if the run has no time limit.
    duration: Option<Duration>,
    began: OnceLock<Instant>,
    /// How many slots were taken: on a schedule for each target, and otherwise in all.
    taken: Vec<AtomicU64>,
    interruption: Interruption,
}

impl Pacer {
    pub(crate) fn new(pace: Pace, duration: Option<Duration>, targets: usize, interruption: Interruption) -> Self {
        let lanes = if matches!(pace, Pace::Steady(_)) { targets } else { 1 };
        let taken = (0..lanes).map(|_| AtomicU64::new(0)).collect();
        Self { pace, duration, began: OnceLock::new(), taken, interruption }
    }

    /// When the load began. The first call begins it.
    pub(crate) fn began(&self) -> Instant {
        *self.began.get_or_init(Instant::now)
    }

    pub(crate) const fn is_steady(&self) -> bool {
        matches!(self.pace, Pace::Steady(_))
    }

    /// The time over which the slots are spread, if there is a rate and a time limit.
    pub(crate) fn scheduled(&self) -> Option<Duration> {
        self.duration.filter(|_| self.pace != Pace::Free)
    }

    /// Waits for the next slot of `target`. `None` if the run has no more.
    pub(crate) async fn slot(&self, target: usize) -> Option<Slot> {
        let (Pace::Cap(rate) | Pace::Steady(rate)) = self.pace else { return Some(Slot::Now) };
        let elapsed = self.began().elapsed();
        if self.interruption.has_happened() || self.duration.is_some_and(|duration| elapsed > duration + CATCH_UP) {
            return None;
        }
        let number = if self.is_steady() {
            self.number(target, self.taken[target].fetch_add(1, Ordering::Relaxed))
        } else {
            self.taken[0].fetch_max(slots_within(elapsed.saturating_sub(CATCH_UP), rate), Ordering::Relaxed);
            self.taken[0].fetch_add(1, Ordering::Relaxed)
        };
        let offset = offset_of(number, rate);
        if self.duration.is_some_and(|duration| offset >= duration) {
            return None;
        }
        let due = self.began() + offset;
        let slot = if offset > elapsed {
            self.interruption.cancels(sleep_until(due)).await?;
            Slot::Awaited { due, woke: Instant::now().min(due + TIMER_ERROR) }
        } else {
            Slot::Overdue { due }
        };
        Some(if self.is_steady() { slot } else { Slot::Now })
    }

    /// The slots of a schedule that were due before `end`, and that no user has taken.
    pub(crate) fn unsent(&self, end: Instant) -> impl Iterator<Item = Unsent> {
        let (rate, lanes) = if let Pace::Steady(rate) = self.pace { (rate, self.taken.len()) } else { (1, 0) };
        let due_in_all = slots_within(end - self.began(), rate);
        let targets = self.taken.len() as u64;
        let at_once = (u64::from(rate) / targets).div_ceil(1_000).max(1);
        (0..lanes).flat_map(move |target| {
            let own = due_in_all.saturating_sub(target as u64).div_ceil(targets);
            let firsts = self.taken[target].load(Ordering::Relaxed)..own;
            firsts.step_by(usize::try_from(at_once).unwrap_or(usize::MAX)).map(move |first| Unsent {
                target,
                due: self.began() + offset_of(self.number(target, first), rate),
                count: at_once.min(own - first),
            })
        })
    }

    /// The number among all slots of the slot `index` of `target`.
    fn number(&self, target: usize, index: u64) -> u64 {
        index * self.taken.len() as u64 + target as u64
    }
}

/// How long after the start the slot `number` is due.
fn offset_of(number: u64, rate: u32) -> Duration {
    Duration::from_secs(number) / rate
}

/// How many slots are due before `time` has passed.
fn slots_within(time: Duration, rate: u32) -> u64 {
    u64::try_from((time.as_nanos() * u128::from(rate)).div_ceil(NANOS_PER_SECOND)).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    const fn ms(milliseconds: u64) -> Duration {
        Duration::from_millis(milliseconds)
    }

    fn begun(pace: Pace, targets: usize) -> Pacer {
        let pacer = Pacer::new(pace, Some(ms(2_000)), targets, Interruption::default());
        pacer.began();
        pacer
    }

    async fn slots_left(pacer: &Pacer, target: usize) -> u64 {
        let mut count = 0;
        while pacer.slot(target).await.is_some() {
            count += 1;
        }
        count
    }

    #[tokio::test(start_paused = true)]
    async fn a_rate_is_reached_exactly_although_timers_ring_late() {
        for pace in [Pace::Cap(3_001), Pace::Steady(3_001)] {
            let pacer = begun(pace, 1);
            assert_eq!(slots_left(&pacer, 0).await, 6_002);
            assert_eq!(pacer.began().elapsed(), ms(2_000));
            assert_eq!(pacer.unsent(Instant::now()).count(), 0);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn after_a_stall_a_schedule_owes_all_slots_and_a_cap_only_a_few() {
        let (steady, cap) = (begun(Pace::Steady(100), 1), begun(Pace::Cap(100), 1));
        advance(ms(1_950)).await;
        assert_eq!(steady.slot(0).await, Some(Slot::Overdue { due: steady.began() }));
        assert_eq!(cap.slot(0).await, Some(Slot::Now));
        assert_eq!((slots_left(&cap, 0).await, slots_left(&steady, 0).await), (14, 199));
    }

    #[tokio::test(start_paused = true)]
    async fn the_slots_of_a_target_that_hangs_stay_unsent() {
        for rate in [1, 7, 500, 10_001] {
            let pacer = begun(Pace::Steady(rate), 3);
            let sent = slots_left(&pacer, 0).await;
            assert_eq!(sent, (2 * u64::from(rate)).div_ceil(3));
            advance(ms(3_000)).await;
            assert_eq!(pacer.slot(1).await, None, "the run is over");
            let unsent: Vec<_> = pacer.unsent(pacer.began() + ms(2_000)).collect();
            assert_eq!(sent + unsent.iter().map(|unsent| unsent.count).sum::<u64>(), 2 * u64::from(rate));
            assert_eq!((unsent[0].target, unsent[0].due), (1, pacer.began() + ms(1_000) / rate));
        }
    }
}
