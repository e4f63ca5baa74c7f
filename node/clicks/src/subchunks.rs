//! Splits a large chunk of click counts into subchunks that each fit into a short transaction.
//!
//! **These rules are part of the stream's format.** One node may count some subchunks of an entry, and a node of
//! another version the rest. If they split the chunk differently, clicks would count twice.

use sha2::{Digest as _, Sha256};
use stint_model::domain::statistics::count::Count;
use stint_model::ports::click_queue::{ChunkId, ClickChunk};

/// The size limit of a chunk, in bytes of `Count::cost`: at most 227 counts. Only a single count with many UTM
/// campaigns can exceed it.
pub(super) const MAX_COST: usize = 32 << 10;

/// Estimates the database's work for a chunk, in bytes.
pub(super) fn cost_of_chunk(chunk: &ClickChunk) -> usize {
    chunk.counts.iter().map(Count::cost).sum()
}

/// Divides counts into subchunks that cost at most [`MAX_COST`], and keeps their order.
pub(super) fn divide(counts: Vec<Count>) -> Vec<Vec<Count>> {
    let mut subchunks = Vec::new();
    let mut subchunk = Vec::new();
    let mut used = 0;
    for count in counts {
        let cost = count.cost();
        if used + cost > MAX_COST && !subchunk.is_empty() {
            subchunks.push(std::mem::take(&mut subchunk));
            used = 0;
        }
        used += cost;
        subchunk.push(count);
    }
    if !subchunk.is_empty() {
        subchunks.push(subchunk);
    }
    subchunks
}

/// Derives the marker ID under which the database records that the chunk `id` was split into subchunks.
pub(super) fn mark(id: ChunkId) -> ChunkId {
    let hash = Sha256::new().chain_update(id.process.to_be_bytes()).chain_update(id.seq.to_be_bytes()).finalize();
    ChunkId { process: u128::from_be_bytes(std::array::from_fn(|at| hash[at])), seq: 0 }
}

/// Splits a chunk of click counts. The subchunks' IDs are derived from the chunk's ID (see [`mark`]), and have sequence
/// numbers from 1.
pub(super) fn subchunks(chunk: ClickChunk) -> Vec<ClickChunk> {
    let process = mark(chunk.id).process;
    (1..).zip(divide(chunk.counts)).map(|(seq, counts)| ClickChunk { id: ChunkId { process, seq }, counts }).collect()
}

#[cfg(test)]
mod tests {
    use stint_idgen::Key;
    use stint_model::domain::statistics::period::{Period, Quarter};
    use stint_model::domain::statistics::subject::Subject;
    use stint_model::domain::statistics::tally::Tally;
    use stint_model::domain::statistics::values::Kind;

    use super::*;

    #[test]
    fn a_chunk_always_has_the_same_subchunks() {
        let count = |number| {
            let mut tally = Tally::of_people(1);
            if number > 300 {
                tally.visitors.insert(7);
                tally.values.count(Kind::Referrer, "news.example");
            }
            Count::new(Subject::link(Key::new(number).unwrap()), Period::Quarter(Quarter(1)), tally)
        };
        let counts: Vec<Count> = (1..=700).map(count).collect();
        let subchunks = subchunks(ClickChunk { id: ChunkId { process: 7, seq: 9 }, counts: counts.clone() });
        let sizes: Vec<_> = subchunks.iter().map(|subchunk| (subchunk.id.seq, subchunk.counts.len())).collect();
        assert_eq!(sizes, [(1, 227), (2, 208), (3, 199), (4, 66)]);
        assert!(subchunks.iter().all(|subchunk| subchunk.id.process == 0xe912_f30d_eb5a_45b8_66e9_c3c4_ca24_f474));
        assert_eq!(subchunks.into_iter().flat_map(|subchunk| subchunk.counts).collect::<Vec<_>>(), counts);
    }
}
