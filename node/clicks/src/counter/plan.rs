//! Plans a counting round, one pass over the queued clicks: which batches share a transaction, and when the next round
//! begins.

use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};
use std::time::Duration;

use stint_model::access::OwnerId;
use stint_model::links::ports::click_queue::Batch;

const SHORTEST_PAUSE: Duration = Duration::from_millis(500);
const LONGEST_PAUSE: Duration = Duration::from_secs(20);
/// The pause between rounds is one second per this much work (bytes of `Count::cost`), about 20 clicks on different
/// links. So below 20 clicks a second, the pauses shrink. Above, they grow to `LONGEST_PAUSE`.
const COST_PER_SECOND: u64 = 16 << 10;

/// The target for how late a click reaches the statistics: the pause between rounds plus the round that counts it.
const LONGEST_DELAY: Duration = Duration::from_secs(25);
/// Safety factor: a round may be this many times slower than the previous round, because more visitors leave it less
/// CPU time.
const SLOWDOWN: u64 = 3;

/// The throughput of one pass over the queued clicks: the amount of work, and how long it took.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Speed {
    cost: u64,
    time: Duration,
}

impl Speed {
    pub(super) fn add(&mut self, cost: usize, time: Duration) {
        self.cost += cost as u64;
        self.time += time;
    }

    /// The longest pause after which the `waiting` batches can still be counted within `LONGEST_DELAY`.
    pub(super) fn longest_pause(self, waiting: &[Batch]) -> Duration {
        let percent = u32::try_from(100 * SLOWDOWN * cost_of(waiting) / self.cost.max(1)).unwrap_or(u32::MAX);
        LONGEST_DELAY.saturating_sub(self.time.saturating_mul(percent) / 100)
    }
}

fn cost_of(batches: &[Batch]) -> u64 {
    batches.iter().map(|batch| batch.cost as u64).sum()
}

/// The interval between the start of the round that counts `batches` and the start of the next round.
pub(super) fn pause_after(batches: &[Batch]) -> Duration {
    Duration::from_millis(cost_of(batches) * 1000 / COST_PER_SECOND).clamp(SHORTEST_PAUSE, LONGEST_PAUSE)
}

/// Groups batches by owner, and sorts them by partition (a fixed subset of the owner's links). The partition that has
/// waited longest comes first, because a counting round may be cut short.
fn by_owner(mut batches: Vec<Batch>) -> BTreeMap<Option<OwnerId>, VecDeque<Batch>> {
    batches.sort_unstable_by_key(|batch| batch.id);
    // Reversed, so that the lowest ID of each partition is inserted last and stays.
    let oldest: HashMap<_, _> = batches.iter().rev().map(|batch| ((batch.owner, batch.partition), batch.id)).collect();
    batches.sort_by_cached_key(|batch| oldest[&(batch.owner, batch.partition)]);
    let mut owners = BTreeMap::<_, VecDeque<Batch>>::new();
    for batch in batches {
        owners.entry(batch.owner).or_default().push_back(batch);
    }
    owners
}

/// The batches still to count in a round. Owners are served round-robin, beginning with the smallest backlog.
#[derive(Debug)]
pub(super) struct Plan {
    owners: VecDeque<VecDeque<Batch>>,
}

impl Plan {
    pub(super) fn new(batches: Vec<Batch>) -> Self {
        let mut owners: Vec<_> = by_owner(batches).into_values().collect();
        owners.sort_by_cached_key(|batches| batches.iter().map(|batch| batch.cost).sum::<usize>());
        Self { owners: owners.into() }
    }

    /// Refreshes the plan from a new listing of the queue. Only partitions that are still in the plan get new batches.
    /// Other partitions wait for the next round.
    pub(super) fn update(&mut self, mut waiting: Vec<Batch>) {
        let left: HashSet<_> = self.owners.iter().flatten().map(|batch| (batch.owner, batch.partition)).collect();
        waiting.retain(|batch| left.contains(&(batch.owner, batch.partition)));
        let mut waiting = by_owner(waiting);
        self.owners = self.owners.iter().filter_map(|batches| waiting.remove(&batches.front()?.owner)).collect();
    }

    pub(super) fn is_done(&self) -> bool {
        self.owners.is_empty()
    }

    /// Takes the batches for one transaction, with a total cost of about `room`. Returns their IDs and that cost.
    ///
    /// Splitting a partition between transactions writes its rows twice, which slows counting just when it lags. So to
    /// end at a partition's boundary, the cost may be as low as half of `room`, or as high as `most`.
    pub(super) fn take(&mut self, room: usize, most: usize) -> (Vec<i64>, usize) {
        let mut ids = Vec::new();
        let mut cost = 0;
        while cost < room
            && let Some(batches) = self.owners.front_mut()
            && let Some(partition) = batches.front().map(|batch| batch.partition)
        {
            let of_partition: usize =
                batches.iter().take_while(|batch| batch.partition == partition).map(|batch| batch.cost).sum();
            if cost > room / 2 && cost + of_partition > room + room / 2 {
                break;
            }
            let fits = cost + of_partition <= most;
            while let Some(batch) = batches.pop_front_if(|batch| batch.partition == partition && (fits || cost < room))
            {
                ids.push(batch.id);
                cost += batch.cost;
            }
            if batches.is_empty() {
                self.owners.pop_front();
            } else {
                self.owners.rotate_left(1);
            }
        }
        (ids, cost)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn batch(id: i64, owner: i64, partition: i32) -> Batch {
        Batch { id, owner: Some(OwnerId(owner)), partition, cost: 800 }
    }

    #[test]
    fn small_owners_come_first_large_ones_take_turns_and_partitions_stay_together() {
        let waiting = [(1, 9), (1, 2), (1, 9), (1, 2), (2, 0), (2, 0), (2, 0), (3, 0)];
        let mut plan =
            Plan::new((1..).zip(waiting).map(|(id, (owner, partition))| batch(id, owner, partition)).collect());
        assert_eq!([(); 4].map(|()| plan.take(1600, 2400).0), [[8, 5], [1, 3], [6, 7], [2, 4]]);
        assert!(plan.is_done());
    }

    #[test]
    fn only_a_partition_that_is_much_too_large_for_a_transaction_is_divided() {
        let sizes = |batches_of_partition: i32| {
            let mut plan = Plan::new((0..2 * batches_of_partition).map(|id| batch(id.into(), 1, id % 2)).collect());
            std::iter::from_fn(|| (!plan.is_done()).then(|| plan.take(8000, 24_000).0.len())).collect::<Vec<_>>()
        };
        assert_eq!(sizes(7), [14]);
        assert_eq!(sizes(8), [8, 8]);
        assert_eq!(sizes(30), [30, 30]);
        assert_eq!(sizes(38), [10, 28, 10, 28]);
    }

    #[test]
    fn an_update_adds_new_batches_only_to_the_partitions_that_are_left_and_keeps_the_order_of_owners() {
        let mut plan = Plan::new(vec![batch(1, 1, 0), batch(2, 1, 1), batch(3, 2, 0), batch(4, 2, 0), batch(5, 2, 1)]);
        assert_eq!(plan.take(800, 1200).0, [1]);
        // Another node has counted batch 5.
        let waiting = [(2, 1, 1), (3, 2, 0), (4, 2, 0), (6, 1, 0), (7, 1, 1), (8, 2, 0), (9, 3, 0)];
        plan.update(waiting.map(|(id, owner, partition)| batch(id, owner, partition)).into());
        assert_eq!([(); 2].map(|()| plan.take(1600, 2400).0), [vec![3, 4, 8], vec![2, 7]]);
        assert!(plan.is_done());
    }

    #[test]
    fn a_surge_shortens_the_pause_by_the_time_that_its_round_may_take() {
        let mut speed = Speed::default();
        speed.add(8000, Duration::from_secs(1));
        let pause =
            |batches| speed.longest_pause(&(0..batches).map(|id| batch(id, 1, 1)).collect::<Vec<_>>()).as_secs();
        assert_eq!([0, 10, 50, 1000].map(pause), [25, 22, 10, 0]);
    }

    #[test]
    fn the_pause_settles_at_the_shortest_on_a_quiet_service_and_at_the_longest_under_load() {
        for (rate, first, last) in [(10, LONGEST_PAUSE, SHORTEST_PAUSE), (50, SHORTEST_PAUSE, LONGEST_PAUSE)] {
            let next = |pause: Duration, _| {
                pause_after(&(0..(pause * rate).as_secs()).map(|_| batch(1, 1, 1)).collect::<Vec<_>>())
            };
            assert_eq!((0..6).fold(first, next), last);
        }
    }
}
