//! The trait of the number generator, implemented by the crate `snowflake-rs`. A simulation can use a generator with
//! its own clock instead.
//!
//! Nothing relies on the generator being correct: `leased_generator` checks each number, and decides when to call the generator.
//! Without these checks, a clock that jumps would repeat IDs or block a thread.

use std::fmt;
use std::time::{Duration, SystemTime};

use async_trait::async_trait;
use snowflake_rs::{STANDARD_EPOCH, SnowFlakeId};
use stint_idgen::snowflake::{EPOCH_MS, WorkerId};

const _: () = assert!(STANDARD_EPOCH == EPOCH_MS, "snowflake-rs and Stint must use the same epoch");

/// Generates numbers in the layout of [`stint_idgen::snowflake`].
pub trait Generator: Send + fmt::Debug {
    /// The next number.
    ///
    /// # Errors
    /// [`RolledBack`] if the generator's clock is behind its last number.
    fn generate(&mut self) -> Result<u64, RolledBack>;
}

/// The generator's clock is behind its last number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the clock of the ID generator went back")]
pub struct RolledBack;

/// Creates generators: a new one for each lease, and a replacement for one whose numbers can't be used.
#[async_trait]
pub trait GeneratorFactory: Send + Sync + fmt::Debug + 'static {
    /// A generator for this worker ID.
    fn make(&self, worker: WorkerId) -> Box<dyn Generator>;

    /// Waits until the generators' clock has probably reached its next millisecond.
    async fn next_millisecond(&self) {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

/// Generators of the crate `snowflake-rs`, with the machine's clock.
#[derive(Debug)]
pub struct CrateGenerators;

#[async_trait]
impl GeneratorFactory for CrateGenerators {
    fn make(&self, worker: WorkerId) -> Box<dyn Generator> {
        Box::new(SnowFlakeId::new(worker.get(), STANDARD_EPOCH))
    }

    /// Tokio's timers count whole milliseconds, and round up. They would wake a request up to a millisecond late, and
    /// the IDs of about every second millisecond would stay unused. A sleeping thread is exact enough.
    #[expect(clippy::disallowed_methods, reason = "this waits for the clock that `snowflake-rs` reads")]
    async fn next_millisecond(&self) {
        let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        let rest = Duration::from_micros((1000 - now.subsec_micros() % 1000).into());
        drop(tokio::task::spawn_blocking(move || std::thread::sleep(rest)).await);
    }
}

impl Generator for SnowFlakeId {
    fn generate(&mut self) -> Result<u64, RolledBack> {
        // Drop the error of `snowflake-rs`, whose text is wrong: it calls a point in time a duration.
        self.generate_id().map_err(|_| RolledBack)
    }
}
