//! Issues IDs under one worker lease: calls a generator, and returns only numbers that the lease allows.
//!
//! **Invariant: an ID is issued only if its timestamp and worker ID belong to the lease, and only once.** This doesn't
//! depend on the generator or any clock. The clocks are still read before each call, because `snowflake-rs` would
//! busy-wait if it were asked for more numbers than a millisecond has.
//!
//! The generator counts from 0 in each millisecond, so at a low rate all IDs would end with the same bits, and land in
//! one shard. This module adds [`first_sequence`] to each number.

use std::time::Duration;

use stint_idgen::WorkerWindow;
use stint_idgen::allocator::WorkerLease;
use stint_idgen::snowflake::{EPOCH_MS, Epoch, MAX_PER_MS, SEQUENCE_BITS, Snowflake, decode};
use stint_model::ids::ports::id_source::SnowflakeError;
use stint_model::ports::clock::Clock;
use stint_telemetry::metrics::Discard;

use super::generator::{Generator, GeneratorFactory};

const LAST_SEQUENCE: u16 = (1 << SEQUENCE_BITS) - 1;

/// Generates the IDs of one lease.
#[derive(Debug)]
pub(super) struct LeasedGenerator {
    window: WorkerWindow,
    /// The epoch of the IDs that clients request. The generator and link keys always have the default one.
    epoch: Epoch,
    generator: Box<dyn Generator>,
    last: Option<IssuedId>,
}

/// The last ID that was issued.
#[derive(Clone, Copy, Debug)]
struct IssuedId {
    id: u64,
    timestamp_ms: u64,
    sequence: u16,
    /// How many IDs with this timestamp were issued, including this one.
    in_millisecond: u32,
}

/// Why there is no ID.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum NotMade {
    /// No number was generated.
    Unavailable(SnowflakeError),
    /// A number was generated, but it can't be issued.
    Discarded(Discard),
}

impl IssuedId {
    /// Whether this is the last ID that fits into its millisecond.
    const fn is_last(self) -> bool {
        self.in_millisecond >= MAX_PER_MS || self.sequence == LAST_SEQUENCE
    }
}

impl From<NotMade> for SnowflakeError {
    fn from(why: NotMade) -> Self {
        match why {
            NotMade::Unavailable(why) => why,
            NotMade::Discarded(what) => Self::Discarded { what: what.name() },
        }
    }
}

impl LeasedGenerator {
    pub(super) fn new(window: WorkerWindow, generators: &dyn GeneratorFactory) -> Self {
        Self { window, epoch: Epoch::default(), generator: generators.make(window.worker()), last: None }
    }

    pub(super) const fn window(&self) -> &WorkerWindow {
        &self.window
    }

    /// Applies a renewal of the lease. `sent_at` is the monotonic time at which it was requested.
    pub(super) fn renew(&mut self, renewed: &WorkerLease, sent_at: Duration) {
        self.window.renew(renewed, sent_at);
    }

    /// Adopts the epoch that came with a lease or renewal. The epoch only ever gets earlier, so a delayed reply can't
    /// undo a change.
    pub(super) fn move_epoch(&mut self, epoch: Epoch) {
        self.epoch = self.epoch.min(epoch);
    }

    /// The epoch of the IDs that clients request.
    pub(super) const fn epoch(&self) -> Epoch {
        self.epoch
    }

    /// Generates one ID, with the default epoch.
    pub(super) fn make(&mut self, clock: &dyn Clock, generators: &dyn GeneratorFactory) -> Result<u64, NotMade> {
        self.check(clock).map_err(NotMade::Unavailable)?;
        let Ok(id) = self.generator.generate() else {
            // The clock was set back since the last check.
            let by = self.behind(clock.unix_ms());
            return Err(NotMade::Unavailable(SnowflakeError::ClockWentBack { by }));
        };
        let issued = self.validate(id);
        match issued {
            Ok(issued) => self.last = Some(issued),
            // Replace the generator: it may have read a wrong time, and would continue from there. This also ensures
            // that a generator's sequence never runs ahead of the IDs that were issued in a millisecond.
            Err(_) => self.generator = generators.make(self.window.worker()),
        }
        issued.map(|issued| issued.id).map_err(NotMade::Discarded)
    }

    /// Whether an ID can be generated now.
    pub(super) fn check(&self, clock: &dyn Clock) -> Result<(), SnowflakeError> {
        if !self.window.may_issue(clock.monotonic()) {
            return Err(SnowflakeError::LeaseOver);
        }
        let now_ms = clock.unix_ms();
        let by = self.behind(now_ms);
        if !by.is_zero() {
            return Err(SnowflakeError::ClockWentBack { by });
        }
        let (from_ms, until_ms) =
            (self.window.not_before_ms().max(EPOCH_MS), self.window.lease_until_ms().min(self.epoch.end_ms()));
        if now_ms < from_ms {
            return Err(SnowflakeError::TooEarly { wait: Duration::from_millis(from_ms - now_ms) });
        }
        if now_ms >= until_ms {
            return Err(SnowflakeError::TooLate { by: Duration::from_millis(now_ms - until_ms + 1) });
        }
        match self.last {
            Some(last) if last.timestamp_ms == now_ms && last.is_last() => Err(SnowflakeError::ClockStopped),
            _ => Ok(()),
        }
    }

    /// How far the wall clock is behind the last issued ID.
    fn behind(&self, now_ms: u64) -> Duration {
        let last_ms = self.last.map_or(0, |last| last.timestamp_ms);
        Duration::from_millis(last_ms.saturating_sub(now_ms))
    }

    /// Turns a generator's number into an ID, if its contents allow it to be issued.
    fn validate(&self, number: u64) -> Result<IssuedId, Discard> {
        // 0 fits the layout, but isn't a valid link key.
        let Some(Snowflake { timestamp_ms, worker, sequence }) =
            decode(number).filter(|parts| number > 0 && parts.timestamp_ms < self.epoch.end_ms())
        else {
            return Err(Discard::Layout);
        };
        if worker != self.window.worker() {
            return Err(Discard::Worker);
        }
        if !self.window.accepts(timestamp_ms) {
            return Err(Discard::Window);
        }
        let first = u16::from(first_sequence(timestamp_ms));
        let (id, sequence) = (number + u64::from(first), sequence + first);
        // Adding `first` has overflowed the sequence bits into the worker ID.
        if sequence > LAST_SEQUENCE {
            return Err(Discard::Rate);
        }
        let in_millisecond = match self.last {
            Some(last) if id <= last.id => return Err(Discard::Order),
            Some(last) if timestamp_ms == last.timestamp_ms => last.in_millisecond + 1,
            _ => 1,
        };
        if in_millisecond > MAX_PER_MS {
            return Err(Discard::Rate);
        }
        Ok(IssuedId { id, timestamp_ms, sequence, in_millisecond })
    }
}

/// The sequence number of a millisecond's first ID. It leaves room for at least 3,841 IDs.
///
/// It is a hash (the mixing steps of `SplitMix64`), because a counter or the time itself would fall in step with
/// regular traffic: with a request every 16 ms, or with two services that take turns.
pub(super) const fn first_sequence(timestamp_ms: u64) -> u8 {
    let mixed = timestamp_ms.wrapping_mul(0x9E37_79B9_7F4A_7C15);
    let mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    mixed.to_be_bytes()[0]
}

#[cfg(test)]
mod tests;
