//! A generator of Snowflake IDs with a simulated clock, which it sometimes misreads.

use std::sync::Arc;

use parking_lot::Mutex;
use stint_id_sources::snowflake::{Generator, GeneratorFactory, RolledBack};
use stint_idgen::snowflake::{SEQUENCE_BITS, Snowflake, WorkerId};
use stint_model::ports::clock::Clock;

use crate::clock::SimClock;
use crate::random::Random;

/// How wrong a bad reading of the clock is, in milliseconds.
const GLITCH_MS: u64 = 20_000;

/// Creates the generators of one host.
#[derive(Debug)]
pub(super) struct SimGenerators {
    clock: Arc<SimClock>,
    /// How many readings of the clock are wrong, in percent.
    glitches: u64,
    random: Mutex<Random>,
}

#[derive(Debug)]
struct SimGenerator {
    clock: Arc<SimClock>,
    glitches: u64,
    random: Random,
    worker: WorkerId,
    last_ms: u64,
    sequence: u16,
}

impl SimGenerators {
    pub(super) fn new(clock: &Arc<SimClock>, glitches: u64, random: Random) -> Self {
        Self { clock: Arc::clone(clock), glitches, random: Mutex::new(random) }
    }
}

impl GeneratorFactory for SimGenerators {
    fn make(&self, worker: WorkerId) -> Box<dyn Generator> {
        let random = self.random.lock().fork();
        Box::new(SimGenerator {
            clock: Arc::clone(&self.clock),
            glitches: self.glitches,
            random,
            worker,
            last_ms: 0,
            sequence: 0,
        })
    }
}

impl Generator for SimGenerator {
    fn generate(&mut self) -> Result<u64, RolledBack> {
        let glitch = if self.random.chance(self.glitches) { self.random.around_zero(GLITCH_MS) } else { 0 };
        let timestamp_ms = self.clock.unix_ms().saturating_add_signed(glitch);
        if timestamp_ms < self.last_ms {
            return Err(RolledBack);
        }
        self.sequence = if timestamp_ms == self.last_ms { self.sequence + 1 } else { 0 };
        self.last_ms = timestamp_ms;
        let within = self.sequence < 1 << SEQUENCE_BITS;
        let id = Snowflake { timestamp_ms, worker: self.worker, sequence: self.sequence }.encode();
        id.filter(|_| within).ok_or(RolledBack)
    }
}
