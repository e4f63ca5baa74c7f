//! Turns chunks of clicks into rows of `click_queue`, and holds the statements about them that both databases
//! understand.
//!
//! Nodes deliver their clicks in *chunks*. This module adds them up, and divides them into *batches*. A batch is one
//! row, with counts for one owner and for one *partition*, which is a fixed sixteenth of that owner's links. Counting
//! all batches of a partition together writes each of its links once, however many nodes have delivered clicks for it.

use std::collections::{BTreeMap, HashSet};

use stint_model::access::OwnerId;
use stint_model::links::ports::click_queue::{Backlog, Batch, ClickChunk};
use stint_model::links::statistics::count::Count;
use stint_model::links::statistics::subject::Subject;
use stint_model::links::statistics::tally::Tally;
use stint_model::values::timestamp::UnixMs;

use super::rows::stored;

/// An owner's links are divided into 2^4 partitions. More partitions allow shorter transactions, but take more rows.
const PARTITION_BITS: u32 = 4;
/// The size, in bytes of `Count::cost`, at which a batch of queued clicks is full. It then has the counts of about 230
/// links at most.
const FULL_BATCH: usize = 32 << 10;
/// The first byte of a batch's counts says whether they are added to the statistics, or subtracted after a reset.
/// Only older releases queue subtractions. Their partition is -1, so that [`DROP_EXCESS`] never deletes them.
const ADDITION: u8 = 1;
pub(super) const SUBTRACTION: u8 = 2;

/// Selects the ID and time of the oldest batch with an ID of at least `$1`, and the ID of the newest batch.
pub(crate) const BACKLOG: &str =
    "SELECT id, at, (SELECT max(id) FROM click_queue) FROM click_queue WHERE id >= $1 ORDER BY id LIMIT 1";
/// Selects each owner's oldest `$1` batches with an ID of at least `$2`. The condition on `id` makes Postgres use the
/// index instead of scanning the table, which can keep many empty pages.
pub(crate) const BATCHES: &str = "
    SELECT id, owner_id, part, cost FROM (
        SELECT id, owner_id, part, cost, row_number() OVER (PARTITION BY owner_id ORDER BY id) AS place
        FROM click_queue WHERE id >= $2
    ) AS placed WHERE place <= $1";
/// Deletes each owner's newest batches, from the one at which their running total of `cost` exceeds `$1`.
pub(crate) const DROP_EXCESS: &str = "
    DELETE FROM click_queue WHERE id IN (
        SELECT id FROM (SELECT id, sum(cost) OVER (PARTITION BY owner_id ORDER BY id) AS used
                        FROM click_queue WHERE id > 0 AND part >= 0) AS running
        WHERE used > $1 LIMIT 50000
    ) RETURNING clicks";
/// Records the newest batch at the time when the statistics of link `$1` are reset. The link's clicks in batches up to
/// that one are discarded when they are counted. Otherwise, clicks from before the reset would appear after it.
pub(crate) const NOTE_RESET: &str = "
    INSERT INTO click_resets (key, last_batch) SELECT $1, id FROM click_queue WHERE id = (SELECT max(id) FROM click_queue)
    ON CONFLICT (key) DO UPDATE SET last_batch = excluded.last_batch";
pub(crate) const RESETS: &str = "SELECT key, last_batch FROM click_resets";
/// Forgets each reset of a link's statistics once all clicks from before the reset have left the queue.
pub(crate) const FORGET_RESETS: &str =
    "DELETE FROM click_resets WHERE coalesce(last_batch < (SELECT min(id) FROM click_queue), true)";

/// A row to insert into `click_queue`.
#[derive(Debug)]
pub(crate) struct NewBatch {
    pub(crate) clicks: i64,
    pub(crate) owner: Option<i64>,
    pub(crate) partition: i32,
    pub(crate) cost: i32,
    pub(crate) counts: Vec<u8>,
}

/// Adds up the counts of these chunks, and divides them by owner and partition.
pub(crate) fn new_batches<'a>(chunks: impl Iterator<Item = &'a ClickChunk>) -> Vec<NewBatch> {
    let mut partitions = BTreeMap::<_, BTreeMap<_, Tally>>::new();
    for Count { subject, period, tally, groups } in chunks.flat_map(|chunk| &chunk.counts) {
        let tallies = partitions.entry((groups.owner, partition_of(*subject))).or_default();
        tallies.entry((*subject, *period, groups)).and_modify(|sum| sum.merge(tally)).or_insert_with(|| tally.clone());
    }
    let mut batches = Vec::new();
    for ((owner, partition), tallies) in partitions {
        let mut counts = tallies.into_iter().map(|((subject, period, groups), tally)| Count {
            subject,
            period,
            tally,
            groups: groups.clone(),
        });
        while counts.len() > 0 {
            batches.push(fill_batch(owner, partition, &mut counts));
        }
    }
    batches
}

/// Takes counts from `waiting` until the batch is full.
fn fill_batch(owner: Option<OwnerId>, partition: i32, waiting: &mut impl Iterator<Item = Count>) -> NewBatch {
    let (mut counts, mut groups, mut cost) = (Vec::new(), HashSet::new(), 0);
    while cost < FULL_BATCH
        && let Some(count) = waiting.next()
    {
        // A count is added to its link's rows, and to those of the link's groups, such as its owner. Many links share a
        // group, whose rows are written once. So only the first count of each group pays for them.
        let new_groups = count.groups.subjects().filter(|group| groups.insert(*group)).count();
        cost += count.cost() * (1 + new_groups);
        counts.push(count);
    }
    NewBatch {
        clicks: stored(counts.iter().map(Count::clicks).sum()),
        owner: owner.map(|owner| owner.0),
        partition,
        cost: cost.try_into().unwrap_or(i32::MAX),
        counts: Count::write_all(&counts, vec![ADDITION]),
    }
}

/// Hashes a link into one of the 16 partitions of its owner's queued clicks. Fibonacci hashing also spreads keys with a
/// fixed stride, such as 16, 32, 48.
fn partition_of(subject: Subject) -> i32 {
    let hash = subject.number().cast_unsigned().wrapping_mul(0x9e37_79b9_7f4a_7c15);
    (hash.to_be_bytes()[0] >> (u8::BITS - PARTITION_BITS)).into()
}

/// Decodes the column `counts` of the batch `id`.
pub(crate) fn counts(id: i64, bytes: &[u8]) -> sqlx::Result<Vec<Count>> {
    let unreadable = || format!("row {id} of click_queue is damaged, or from a newer release");
    let counts = bytes.strip_prefix(&[ADDITION]).or_else(|| bytes.strip_prefix(&[SUBTRACTION]));
    counts.and_then(Count::read_all).ok_or_else(|| sqlx::Error::Decode(unreadable().into()))
}

pub(crate) fn backlog((_, at, newest): (i64, i64, i64)) -> Backlog {
    Backlog { since: UnixMs::from_clock(at.unsigned_abs()), newest }
}

pub(crate) fn batch((id, owner, partition, cost): (i64, Option<i64>, i32, i32)) -> Batch {
    Batch { id, owner: owner.map(OwnerId), partition, cost: cost.unsigned_abs() as usize }
}
