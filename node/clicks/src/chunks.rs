//! Divides click counts into chunks that each fit into a short transaction.

use stint_model::links::ports::click_queue::ClickChunk;
use stint_model::links::statistics::count::Count;

/// The size limit of a chunk, in bytes of `Count::cost`: at most 227 counts. Only a single count with many UTM
/// campaigns can exceed it.
pub(super) const MAX_COST: usize = 32 << 10;

/// Estimates the database's work for a chunk, in bytes.
pub(super) fn cost_of_chunk(chunk: &ClickChunk) -> usize {
    chunk.counts.iter().map(Count::cost).sum()
}

/// Divides counts into chunks that cost at most [`MAX_COST`], and keeps their order.
pub(super) fn divide(counts: Vec<Count>) -> Vec<Vec<Count>> {
    let mut chunks = Vec::new();
    let mut chunk = Vec::new();
    let mut used = 0;
    for count in counts {
        let cost = count.cost();
        if used + cost > MAX_COST && !chunk.is_empty() {
            chunks.push(std::mem::take(&mut chunk));
            used = 0;
        }
        used += cost;
        chunk.push(count);
    }
    if !chunk.is_empty() {
        chunks.push(chunk);
    }
    chunks
}

#[cfg(test)]
mod tests {
    use stint_idgen::Key;
    use stint_model::links::statistics::period::{Period, Quarter};
    use stint_model::links::statistics::subject::Subject;
    use stint_model::links::statistics::tally::Tally;
    use stint_model::links::statistics::values::Kind;

    use super::*;

    #[test]
    fn chunks_are_filled_in_order_up_to_their_limit() {
        let count = |number| {
            let mut tally = Tally::of_people(1);
            if number > 300 {
                tally.visitors.insert(7);
                tally.values.count(Kind::Referrer, "news.example");
            }
            Count::new(Subject::link(Key::new(number).unwrap()), Period::Quarter(Quarter(1)), tally)
        };
        let counts: Vec<Count> = (1..=700).map(count).collect();
        let chunks = divide(counts.clone());
        assert_eq!(chunks.iter().map(Vec::len).collect::<Vec<_>>(), [227, 208, 199, 66]);
        assert_eq!(chunks.concat(), counts);
    }
}
