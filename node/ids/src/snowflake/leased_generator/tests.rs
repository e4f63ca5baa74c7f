//! Which of a generator's numbers are issued: the limits of the time window, and generators and clocks that are wrong.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use stint_idgen::allocator::{HolderId, LeaseId};
use stint_idgen::snowflake::WorkerId;

use super::*;
use crate::snowflake::tests::rig::{Faults, START_MS, TestClock, TestGenerators};

/// A generator for worker 7. Its lease is the minute that begins with the test, and its clock stands at the beginning.
struct Rig {
    clock: Arc<TestClock>,
    generators: TestGenerators,
    faults: Arc<Faults>,
    leased: LeasedGenerator,
}

const UNTIL_MS: u64 = START_MS + 60_000;

impl Rig {
    fn new() -> Self {
        let clock = TestClock::new();
        clock.stop_at(START_MS);
        let generators = TestGenerators::new(&clock);
        let worker = WorkerId::new(7).unwrap();
        let granted = WorkerLease {
            worker,
            lease: LeaseId(3),
            holder: HolderId(1),
            stamped_at_ms: START_MS,
            not_before_ms: START_MS,
            lease_until_ms: UNTIL_MS,
        };
        let leased = LeasedGenerator::new(WorkerWindow::new(&granted, Duration::ZERO), &generators);
        let faults = generators.faults();
        Self { clock, generators, faults, leased }
    }

    fn make(&mut self) -> Result<u64, NotMade> {
        self.leased.make(&*self.clock, &self.generators)
    }

    fn make_at(&mut self, unix_ms: u64) -> Result<u64, NotMade> {
        self.clock.stop_at(unix_ms);
        self.make()
    }

    fn one(&mut self) -> u64 {
        self.make().expect("nothing is wrong")
    }
}

fn unavailable(why: SnowflakeError) -> Result<u64, NotMade> {
    Err(NotMade::Unavailable(why))
}

/// How many IDs a millisecond has.
fn room(at_ms: u64) -> u32 {
    MAX_PER_MS.min(4_096 - u32::from(first_sequence(at_ms)))
}

const fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

#[tokio::test(start_paused = true)]
async fn ids_are_made_from_the_first_to_the_last_millisecond_of_the_window() {
    let mut rig = Rig::new();
    assert_eq!(rig.make_at(START_MS - 1), unavailable(SnowflakeError::TooEarly { wait: ms(1) }));
    for at_ms in [START_MS, UNTIL_MS - 1] {
        let made = decode(rig.make_at(at_ms).unwrap()).unwrap();
        assert_eq!((made.timestamp_ms, made.worker.get(), made.sequence), (at_ms, 7, first_sequence(at_ms).into()));
    }
    assert_eq!(rig.make_at(UNTIL_MS), unavailable(SnowflakeError::TooLate { by: ms(1) }));
}

#[tokio::test(start_paused = true)]
async fn a_generator_whose_clock_is_outside_the_window_is_replaced() {
    for ahead_ms in [60_000, -1] {
        let mut rig = Rig::new();
        rig.faults.ahead_ms.store(ahead_ms, Ordering::Relaxed);
        assert_eq!(rig.make(), Err(NotMade::Discarded(Discard::Window)));
        rig.faults.ahead_ms.store(0, Ordering::Relaxed);
        assert_eq!(decode(rig.one()).unwrap().timestamp_ms, START_MS, "the new generator ignores the wrong time");
    }
}

#[tokio::test(start_paused = true)]
async fn an_id_of_another_worker_is_discarded() {
    let mut rig = Rig::new();
    rig.faults.flipped.store(1 << 12, Ordering::Relaxed);
    assert_eq!(rig.make(), Err(NotMade::Discarded(Discard::Worker)));
}

#[tokio::test(start_paused = true)]
async fn a_number_of_64_bits_is_discarded() {
    let mut rig = Rig::new();
    rig.faults.flipped.store(i64::MIN, Ordering::Relaxed);
    assert_eq!(rig.make(), Err(NotMade::Discarded(Discard::Layout)));
}

#[tokio::test(start_paused = true)]
async fn a_number_that_is_not_above_the_last_one_is_discarded() {
    let mut rig = Rig::new();
    let first = rig.one();
    // A replacement generator restarts the sequence in the same millisecond, so its number must be discarded.
    rig.faults.flipped.store(1 << 12, Ordering::Relaxed);
    assert_eq!(rig.make(), Err(NotMade::Discarded(Discard::Worker)));
    rig.faults.flipped.store(0, Ordering::Relaxed);
    assert_eq!(rig.make(), Err(NotMade::Discarded(Discard::Order)));
    assert!(rig.make_at(START_MS + 1).unwrap() > first);
}

#[tokio::test(start_paused = true)]
async fn a_millisecond_has_3841_to_4000_rising_ids_and_the_generator_is_not_asked_for_more() {
    let mut rig = Rig::new();
    let mut last = 0;
    for (first, count) in [(0, 4_000), (96, 4_000), (97, 3_999), (255, 3_841)] {
        let after_ms = decode(last).unwrap().timestamp_ms.max(START_MS);
        let at_ms = (after_ms + 1..UNTIL_MS).find(|at_ms| first_sequence(*at_ms) == first).unwrap();
        rig.clock.stop_at(at_ms);
        for _ in 0..count {
            let id = rig.one();
            let made = decode(id).unwrap();
            assert_eq!((id > last, made.timestamp_ms, made.worker.get()), (true, at_ms, 7));
            last = id;
        }
        for _ in 0..100 {
            assert_eq!(rig.make(), unavailable(SnowflakeError::ClockStopped));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn regular_traffic_spreads_over_up_to_256_shards() {
    for (every_ms, batch) in [(1, 1), (1, 16), (2, 2), (16, 1), (10, 3)] {
        let mut rig = Rig::new();
        let (mut all, mut firsts) = (Vec::<u64>::new(), Vec::new());
        for request in 0..3_500 {
            rig.clock.stop_at(START_MS + request * every_ms);
            all.extend((0..batch).map(|_| rig.one()));
            firsts.push(all[all.len() - batch]);
        }
        assert!(all.is_sorted_by(|a, b| a < b));
        // A client may use only the first ID of each batch.
        for ids in [all, firsts] {
            for (shards, percent) in [(2, 90..=110), (16, 75..=125), (256, 1..=250)] {
                let mut counts = vec![0_usize; shards];
                for id in &ids {
                    counts[usize::from(id.to_le_bytes()[0]) % shards] += 1;
                }
                let is_even = counts.iter().all(|count| percent.contains(&(count * shards * 100 / ids.len())));
                assert!(is_even, "{batch} every {every_ms} ms: {counts:?}");
            }
        }
    }
}

/// The generator's clock is set back behind the node's clock, twice, at the moment when a millisecond is full.
#[tokio::test(start_paused = true)]
async fn a_generator_whose_clock_repeats_a_full_millisecond_never_busy_waits() {
    let mut rig = Rig::new();
    for _ in 0..room(START_MS) {
        rig.one();
    }
    rig.faults.ahead_ms.store(-1, Ordering::Relaxed);
    assert_eq!(rig.make_at(START_MS + 1), Err(NotMade::Discarded(Discard::Rate)));
    for _ in 0..5_000 {
        assert_eq!(rig.make(), Err(NotMade::Discarded(Discard::Order)));
    }
    rig.faults.ahead_ms.store(0, Ordering::Relaxed);
    assert!(rig.make().is_ok());
}

#[tokio::test(start_paused = true)]
async fn a_clock_behind_the_last_id_is_an_error_that_says_how_far() {
    let mut rig = Rig::new();
    let first = rig.make_at(START_MS + 9_000).unwrap();
    assert_eq!(rig.make_at(START_MS + 2_000), unavailable(SnowflakeError::ClockWentBack { by: ms(7_000) }));
    assert_eq!(rig.make_at(1), unavailable(SnowflakeError::ClockWentBack { by: ms(START_MS + 8_999) }));
    assert_eq!(rig.make_at(START_MS + 9_000), Ok(first + 1));
}

#[tokio::test(start_paused = true)]
async fn a_rollback_that_only_the_generator_notices_is_an_error() {
    let mut rig = Rig::new();
    rig.make_at(START_MS + 50).unwrap();
    rig.faults.ahead_ms.store(-20, Ordering::Relaxed);
    assert_eq!(rig.make(), unavailable(SnowflakeError::ClockWentBack { by: ms(0) }));
}

#[tokio::test(start_paused = true)]
async fn no_id_is_made_before_the_epoch_even_if_the_lease_allows_it() {
    let mut rig = Rig::new();
    let granted = WorkerLease {
        worker: rig.leased.window().worker(),
        lease: LeaseId(4),
        holder: HolderId(1),
        stamped_at_ms: 1,
        not_before_ms: 1,
        lease_until_ms: 60_001,
    };
    rig.leased = LeasedGenerator::new(WorkerWindow::new(&granted, Duration::ZERO), &rig.generators);
    assert_eq!(rig.make_at(1), unavailable(SnowflakeError::TooEarly { wait: ms(EPOCH_MS - 1) }));
}

#[tokio::test(start_paused = true)]
async fn an_expired_lease_makes_no_ids_even_if_the_wall_clock_has_stopped() {
    let mut rig = Rig::new();
    tokio::time::advance(ms(52_499)).await;
    rig.one();
    tokio::time::advance(ms(1)).await;
    assert_eq!(rig.make(), unavailable(SnowflakeError::LeaseOver));
}
