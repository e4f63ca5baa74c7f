//! Tests of how late clicks are counted, in simulated time.

use std::collections::BTreeMap;

use async_trait::async_trait;
use parking_lot::Mutex;
use stint_model::links::ports::click_queue::ClickChunk;
use stint_model::ports::clock::{Clock as _, SystemClock};
use stint_model::ports::store_error::StoreError;
use stint_model::values::timestamp::UnixMs;
use stint_telemetry::metrics::Registry;

use super::*;

const PARTITIONS: i32 = 16;
const BATCH_EVERY: Duration = Duration::from_millis(500);

/// A simulated click queue of one busy owner. The time to count grows with the square root of the clicks: as with real
/// visitors, four times as many clicks hit only twice as many links.
#[derive(Debug)]
struct SimulatedQueue {
    time_of_one_batch: Duration,
    transaction_time: TransactionTime,
    seen: Mutex<Seen>,
}

#[derive(Debug, Default)]
struct Seen {
    waiting: BTreeMap<i64, (Batch, Instant)>,
    longest_delay: Duration,
    longest_transaction: Duration,
    time_counting: Duration,
}

#[async_trait]
impl ClickQueue for SimulatedQueue {
    async fn backlog(&self) -> Result<Option<Backlog>, StoreError> {
        let waiting = &self.seen.lock().waiting;
        let age = waiting.values().next().map_or(Duration::ZERO, |(_, since)| since.elapsed());
        let since = UnixMs::from_clock(SystemClock.unix_ms()).minus(age);
        Ok(waiting.keys().next_back().map(|&newest| Backlog { since, newest }))
    }

    async fn acquire_lease(&self, _: u128, _: Duration) -> Result<bool, StoreError> {
        Ok(true)
    }

    async fn batches(&self, _: u32) -> Result<Vec<Batch>, StoreError> {
        Ok(self.seen.lock().waiting.values().map(|(batch, _)| *batch).collect())
    }

    async fn count_batches(&self, ids: &[i64]) -> Result<Counted, StoreError> {
        let mut by_partition = BTreeMap::<i32, f64>::new();
        for id in ids {
            *by_partition.entry(self.seen.lock().waiting[id].0.partition).or_default() += 1.0;
        }
        let time = self.time_of_one_batch.mul_f64(by_partition.into_values().map(f64::sqrt).sum());
        sleep(time).await;
        let mut seen = self.seen.lock();
        let delay = ids.iter().map(|id| seen.waiting.remove(id).unwrap().1.elapsed()).max().unwrap();
        seen.longest_delay = seen.longest_delay.max(delay);
        seen.longest_transaction = seen.longest_transaction.max(time);
        seen.time_counting += time;
        Ok(Counted { clicks: ids.len() as u64, overhead: Duration::ZERO })
    }

    fn transaction_time(&self) -> TransactionTime {
        self.transaction_time
    }

    async fn enqueue(&self, _: &[ClickChunk], _: UnixMs) -> Result<(), StoreError> {
        unreachable!()
    }

    async fn drop_excess(&self, _: u32) -> Result<u64, StoreError> {
        Ok(0)
    }
}

/// Gives each partition two batches a second for five minutes, and waits until all are counted.
async fn five_minutes(ms_of_one_batch: u64, longest: Duration, interval: Duration) -> Seen {
    let queue = Arc::new(SimulatedQueue {
        time_of_one_batch: Duration::from_millis(ms_of_one_batch),
        transaction_time: TransactionTime { usual: Duration::from_secs(1), longest },
        seen: Mutex::default(),
    });
    let mut counter = Counter::new(
        queue.clone(),
        1,
        RetentionClock::unchecked(Arc::new(SystemClock)),
        ClickMetrics::new(&Registry::new().unwrap()),
    );
    counter.interval = interval;
    let (appended, stop) = (counter.appended.clone(), CancellationToken::new());
    let visiting = async {
        for step in 0..600 {
            for partition in 0..PARTITIONS {
                let batch =
                    Batch { id: (step * PARTITIONS + partition).into(), owner: None, partition, cost: MAX_COST };
                queue.seen.lock().waiting.insert(batch.id, (batch, Instant::now()));
            }
            appended.notify_one();
            sleep(BATCH_EVERY).await;
        }
        sleep(Duration::from_mins(10)).await;
        stop.cancel();
    };
    tokio::join!(counter.run(stop.clone()), visiting);
    let seen = std::mem::take(&mut *queue.seen.lock());
    assert!(seen.waiting.is_empty());
    seen
}

#[tokio::test(start_paused = true)]
async fn clicks_are_at_most_30_s_late_even_if_counting_all_partitions_once_takes_25_s() {
    for ms_of_one_batch in [10, 50, 100, 150, 200, 220] {
        let seen = five_minutes(ms_of_one_batch, Duration::from_secs(3), Duration::ZERO).await;
        assert!(seen.longest_delay <= Duration::from_secs(30), "{ms_of_one_batch} ms: {seen:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_database_that_is_fast_enough_rests_between_rounds() {
    let seen = five_minutes(25, Duration::from_secs(3), Duration::ZERO).await;
    assert!(seen.time_counting < Duration::from_secs(45), "{seen:?}");
}

#[tokio::test(start_paused = true)]
async fn a_backlog_does_not_make_transactions_longer_than_the_database_allows() {
    for longest in [1500, 3000].map(Duration::from_millis) {
        let seen = five_minutes(300, longest, Duration::ZERO).await;
        assert!(seen.longest_transaction <= longest, "{seen:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn with_the_longest_interval_clicks_stay_below_the_alerts_minute() {
    for ms_of_one_batch in [1, 100, 220] {
        let seen = five_minutes(ms_of_one_batch, Duration::from_secs(3), Duration::from_secs(20)).await;
        assert!((20..50).contains(&seen.longest_delay.as_secs()), "{ms_of_one_batch} ms: {seen:?}");
    }
}
