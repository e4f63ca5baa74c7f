//! Decides whether a batch should wait for the callers of the previous one.
//!
//! Callers that send a request right after each answer tend to split into two groups, which take turns. Each then waits
//! for the other group's batch as well as its own. A short pause merges them, and keeps them merged. But independent
//! callers never come back, so for them a pause is only a delay.
//!
//! So each pause is judged afterwards. Independent requests arrive at the same rate during a pause as during a batch,
//! whereas callers who come back arrive mostly during the pause.

use std::time::Duration;

use tokio::time::Instant;

/// While pauses don't pay, one in this many batches still makes one, to notice when the callers have changed.
const TRIED_EVERY: u32 = 32;
/// How much of the earlier pauses' result still counts after another pause.
const MEMORY: f32 = 0.75;
/// A pause pays if requests arrive at least this many times as fast during it.
const FASTER: f32 = 1.5;

#[derive(Debug, Default)]
pub(super) struct Gathering {
    /// Negative if recent pauses haven't paid.
    score: f32,
    batches_since_pause: u32,
    pause: Option<Pause>,
}

#[derive(Debug)]
struct Pause {
    began: Instant,
    /// How many requests were waiting then.
    delayed: usize,
    batch_time: Duration,
}

impl Gathering {
    /// Whether to pause after a batch that took `batch_time`, while so many requests are `waiting`.
    pub(super) fn pauses(&mut self, batch_time: Duration, waiting: usize) -> bool {
        self.batches_since_pause += 1;
        if self.score < 0.0 && self.batches_since_pause < TRIED_EVERY {
            return false;
        }
        self.batches_since_pause = 0;
        self.pause = Some(Pause { began: Instant::now(), delayed: waiting, batch_time });
        true
    }

    /// Notes that a batch of `size` requests starts.
    #[expect(clippy::cast_precision_loss, reason = "batches are small")]
    pub(super) fn starts(&mut self, size: usize) {
        let Some(Pause { began, delayed, batch_time }) = self.pause.take() else { return };
        // Compares the two rates without a division, so that longer pauses count more.
        let during_pause = (size - delayed) as f32 * batch_time.as_secs_f32();
        let during_batch = delayed as f32 * began.elapsed().as_secs_f32();
        self.score = MEMORY * self.score + during_pause - FASTER * during_batch;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How many of 320 batches of 4 ms pause for 2 ms, if so many requests arrive during a batch and during a pause.
    async fn pauses(gathering: &mut Gathering, during_batch: usize, during_pause: usize) -> usize {
        let mut count = 0;
        for _ in 0..320 {
            if gathering.pauses(Duration::from_millis(4), during_batch) {
                count += 1;
                tokio::time::advance(Duration::from_millis(2)).await;
                gathering.starts(during_batch + during_pause);
            }
        }
        count
    }

    #[tokio::test(start_paused = true)]
    async fn batches_pause_while_callers_come_back_and_rarely_under_steady_traffic() {
        let mut gathering = Gathering::default();
        assert_eq!(pauses(&mut gathering, 8, 4).await, 10, "steady traffic");
        assert!(pauses(&mut gathering, 4, 60).await > 300, "busy callers, after one trial");
        assert!(pauses(&mut gathering, 8, 4).await < 25, "steady traffic again");
    }
}
