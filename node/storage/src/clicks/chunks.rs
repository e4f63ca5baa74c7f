//! Deduplicates chunks of clicks. Each chunk that has arrived is one bit in a row of `click_chunks`.

use std::collections::BTreeMap;

use stint_model::links::ports::click_queue::{ChunkId, ClickChunk};

/// How many chunk numbers of one process share a row.
const SPAN: u64 = 64;

/// A set of chunk IDs as bitmaps, keyed like the rows of `click_chunks`: by process and sequence number / 64. All
/// transactions lock the rows in this order.
pub(crate) type Spans = BTreeMap<(u128, i64), i64>;

fn row_and_bit(id: ChunkId) -> ((u128, i64), i64) {
    let span = i64::try_from(id.seq / SPAN).expect("a 64th of any number fits");
    ((id.process, span), 1_i64 << (id.seq % SPAN))
}

/// Converts chunk IDs to bitmaps, with one bit for each chunk.
pub(crate) fn spans(ids: impl IntoIterator<Item = ChunkId>) -> Spans {
    let mut spans = Spans::new();
    for (span, bit) in ids.into_iter().map(row_and_bit) {
        *spans.entry(span).or_default() |= bit;
    }
    spans
}

/// The chunks that arrive for the first time according to the bitmaps in `fresh`, without duplicates.
pub(crate) fn fresh_chunks(chunks: &[ClickChunk], mut fresh: Spans) -> impl Iterator<Item = &ClickChunk> {
    chunks.iter().filter(move |chunk| take(&mut fresh, chunk.id))
}

/// Clears the bit of a chunk, and returns whether it was set.
fn take(spans: &mut Spans, id: ChunkId) -> bool {
    let (span, bit) = row_and_bit(id);
    let Some(bits) = spans.get_mut(&span) else { return false };
    let was_set = *bits & bit != 0;
    *bits &= !bit;
    was_set
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id((process, seq): (u128, u64)) -> ChunkId {
        ChunkId { process, seq }
    }

    #[test]
    fn chunks_share_a_row_by_process_and_number() {
        let expected = [((1, 0), (1 << 1) | i64::MIN), ((1, 1), 1), ((2, 0), 2)];
        assert_eq!(spans([(1, 1), (1, 63), (1, 64), (2, 1), (1, 1)].map(id)), Spans::from(expected));
    }

    #[test]
    fn only_fresh_chunks_are_taken_and_a_repeat_among_them_is_not() {
        let chunks = [(1, 1), (1, 2), (1, 1), (2, 1)].map(|it| ClickChunk { id: id(it), counts: Vec::new() });
        let fresh = fresh_chunks(&chunks, Spans::from([((1, 0), 2), ((2, 0), 2)]));
        assert_eq!(fresh.map(|chunk| chunk.id).collect::<Vec<_>>(), [(1, 1), (2, 1)].map(id));
    }
}
