//! Divides counts so that no chunk costs much.
//!
//! **These rules are part of the stream's format.** One node may count some pieces of an entry, and a node of another
//! version the rest. If they divided it differently, clicks would count twice.

use sha2::{Digest as _, Sha256};
use stint_model::domain::statistics::count::Count;
use stint_model::ports::click_queue::{ChunkId, ClickChunk};

/// The most that a chunk may cost, unless it is one count with many campaigns. That is at most 227 counts.
pub(super) const MAX_COST: usize = 32 << 10;

/// The cost of all counts of a chunk.
pub(super) fn cost_of_chunk(chunk: &ClickChunk) -> usize {
    chunk.counts.iter().map(Count::cost).sum()
}

/// Divides counts into pieces that cost at most [`MAX_COST`], and keeps their order.
pub(super) fn divide(counts: Vec<Count>) -> Vec<Vec<Count>> {
    let (mut pieces, mut piece, mut used) = (Vec::new(), Vec::new(), 0);
    for count in counts {
        let cost = count.cost();
        if used + cost > MAX_COST && !piece.is_empty() {
            pieces.push(std::mem::take(&mut piece));
            used = 0;
        }
        used += cost;
        piece.push(count);
    }
    pieces.extend((!piece.is_empty()).then_some(piece));
    pieces
}

/// The number that records that this chunk is counted in pieces.
pub(super) fn mark(id: ChunkId) -> ChunkId {
    let hash = Sha256::new().chain_update(id.process.to_be_bytes()).chain_update(id.seq.to_be_bytes()).finalize();
    ChunkId { process: u128::from_be_bytes(std::array::from_fn(|at| hash[at])), seq: 0 }
}

/// The pieces of a chunk. Their numbers follow its [`mark`].
pub(super) fn pieces(chunk: ClickChunk) -> Vec<ClickChunk> {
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
    fn a_chunk_always_has_the_same_pieces() {
        let count = |number| {
            let mut tally = Tally::of_people(1);
            if number > 300 {
                tally.visitors.insert(7);
                tally.values.count(Kind::Referrer, "news.example");
            }
            Count::new(Subject::link(Key::new(number).unwrap()), Period::Quarter(Quarter(1)), tally)
        };
        let counts: Vec<Count> = (1..=700).map(count).collect();
        let pieces = pieces(ClickChunk { id: ChunkId { process: 7, seq: 9 }, counts: counts.clone() });
        let sizes: Vec<_> = pieces.iter().map(|piece| (piece.id.seq, piece.counts.len())).collect();
        assert_eq!(sizes, [(1, 227), (2, 208), (3, 199), (4, 66)]);
        assert!(pieces.iter().all(|piece| piece.id.process == 0xe912_f30d_eb5a_45b8_66e9_c3c4_ca24_f474));
        assert_eq!(pieces.into_iter().flat_map(|piece| piece.counts).collect::<Vec<_>>(), counts);
    }
}
