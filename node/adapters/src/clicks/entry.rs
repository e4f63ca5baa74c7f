//! The format of a stream entry: one chunk, with a version number. Damaged entries and those of newer versions are
//! detected.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use stint_idgen::Key;
use stint_model::domain::statistics::period::{Day, Period, Quarter};
use stint_model::domain::statistics::subject::Subject;
use stint_model::domain::statistics::tally::Tally;
use stint_model::domain::statistics::values::Values;
use stint_model::domain::statistics::visitors::Visitors;
use stint_model::ports::click_store::{ChunkId, ClickChunk, Count};

/// The version of the format that is written.
const VERSION: u8 = 2;
/// The version before, which nodes still send while a fleet is being upgraded. It only has the clicks on each link and
/// day.
const DAYS_ONLY: u8 = 1;
/// The maximum number of clicks in one count: more than all nodes redirect while a database is down.
const MAX_CLICKS: u64 = 1 << 48;

/// A chunk in the format Postcard, where small numbers take few bytes.
#[derive(Debug, Serialize, Deserialize)]
struct Wire<C> {
    process: u128,
    seq: u64,
    counts: Vec<C>,
}

/// Subject, quarter hour, clicks by people, requests by programs, visitors, values.
type WireCount = (i64, i32, u64, u64, Vec<u8>, Vec<u8>);
/// Link, day, clicks.
type WireDay = (i64, i32, u64);

/// Why bytes can't be read as a chunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Unreadable {
    /// They are damaged.
    Damaged,
    /// A newer version of Stint wrote them.
    NewerVersion,
}

pub(super) fn encode(chunk: &ClickChunk) -> Vec<u8> {
    let counts = chunk.counts.iter().map(|Count { subject, period, tally }| {
        let quarter = match period {
            Period::Quarter(quarter) => *quarter,
            // Only chunks of the version before have whole days, and they are never sent again.
            Period::Day(day) => day.noon(),
        };
        let (visitors, values) = (tally.visitors.to_bytes(), tally.values.to_bytes());
        (subject.number(), quarter.0, tally.people, tally.bots, visitors, values)
    });
    let wire = Wire::<WireCount> { process: chunk.id.process, seq: chunk.id.seq, counts: counts.collect() };
    postcard::to_extend(&wire, vec![VERSION]).expect("numbers and bytes always fit into a growing vector")
}

pub(super) fn decode(bytes: &[u8]) -> Result<ClickChunk, Unreadable> {
    let (version, rest) = bytes.split_first().ok_or(Unreadable::Damaged)?;
    let chunk = match *version {
        VERSION => read(rest, count),
        DAYS_ONLY => read(rest, count_of_day),
        0 => None,
        _ => return Err(Unreadable::NewerVersion),
    };
    chunk.ok_or(Unreadable::Damaged)
}

fn read<C: DeserializeOwned>(bytes: &[u8], count: fn(C) -> Option<Count>) -> Option<ClickChunk> {
    let (wire, rest) = postcard::take_from_bytes::<Wire<C>>(bytes).ok()?;
    let counts: Vec<Count> = wire.counts.into_iter().map(count).collect::<Option<_>>()?;
    let is_sorted = counts.is_sorted_by(|one, next| (one.subject, one.period) < (next.subject, next.period));
    let seq_fits = wire.seq >= 1 && i64::try_from(wire.seq).is_ok();
    let id = ChunkId { process: wire.process, seq: wire.seq };
    (rest.is_empty() && is_sorted && seq_fits).then_some(ClickChunk { id, counts })
}

fn count((subject, quarter, people, bots, visitors, values): WireCount) -> Option<Count> {
    let is_possible = people <= MAX_CLICKS && bots <= MAX_CLICKS && people + bots > 0;
    let (visitors, values) = (Visitors::from_bytes(&visitors)?, Values::from_bytes(&values)?);
    let period = Period::Quarter(Quarter::new(quarter)?);
    let tally = Tally { people, bots, visitors, values };
    is_possible.then_some(Count { subject: Subject::from_number(subject)?, period, tally })
}

fn count_of_day((key, day, clicks): WireDay) -> Option<Count> {
    let clicks = (1..=MAX_CLICKS).contains(&clicks).then_some(clicks)?;
    let subject = Subject::link(Key::new(key)?);
    Some(Count { subject, period: Period::Day(Day::new(day)?), tally: Tally::of_people(clicks) })
}

#[cfg(test)]
mod tests {
    use stint_model::domain::statistics::values::Kind;

    use super::*;

    fn chunk(counts: &[(Subject, i32, u64, u64)]) -> ClickChunk {
        let count = |(subject, quarter, people, bots): &(Subject, i32, u64, u64)| {
            let mut tally = Tally { people: *people, bots: *bots, ..Tally::default() };
            tally.visitors.insert(77);
            tally.values.count(Kind::Referrer, "news.example");
            Count { subject: *subject, period: Period::Quarter(Quarter(*quarter)), tally }
        };
        ClickChunk { id: ChunkId { process: u128::MAX - 5, seq: 77 }, counts: counts.iter().map(count).collect() }
    }

    fn link(number: i64) -> Subject {
        Subject::link(Key::new(number).unwrap())
    }

    #[test]
    fn a_decoded_chunk_equals_the_encoded_one() {
        let counts = [(link(Key::MIN.get()), 0, 1, 0), (link(5), 1_920_000, MAX_CLICKS, 7), (Subject::ALL, 0, 0, 1)];
        for chunk in [chunk(&[]), chunk(&counts), chunk(&counts[1..2])] {
            assert_eq!(decode(&encode(&chunk)), Ok(chunk));
        }
    }

    /// These bytes are from a node of the version before. They must stay readable.
    #[test]
    fn a_chunk_of_the_version_before_still_counts_for_its_days() {
        let bytes = [&[1, 7, 9, 2][..], &[10, 192, 184, 2, 3], &[12, 192, 184, 2, 1]].concat();
        let day = |number, clicks| Count {
            subject: link(number),
            period: Period::Day(Day(20_000)),
            tally: Tally::of_people(clicks),
        };
        let expected = ClickChunk { id: ChunkId { process: 7, seq: 9 }, counts: vec![day(5, 3), day(6, 1)] };
        assert_eq!(decode(&bytes), Ok(expected));
    }

    #[test]
    fn a_chunk_that_is_too_short_or_too_long_is_damaged() {
        let mut bytes = encode(&chunk(&[(link(5), 20_000, 3, 0), (link(6), 20_000, 1, 0)]));
        for length in 0..bytes.len() {
            assert_eq!(decode(&bytes[..length]), Err(Unreadable::Damaged), "{length} bytes");
        }
        bytes.push(0);
        assert_eq!(decode(&bytes), Err(Unreadable::Damaged));
    }

    #[test]
    fn a_chunk_with_invalid_numbers_is_damaged() {
        let (five, six) = (link(5), link(6));
        for wrong in [
            [(five, 1, 0, 0); 1].as_slice(),
            &[(five, 1, MAX_CLICKS + 1, 0)],
            &[(five, -1, 1, 0)],
            &[(six, 1, 1, 0), (five, 1, 1, 0)],
            &[(five, 1, 1, 0), (five, 1, 1, 0)],
        ] {
            assert_eq!(decode(&encode(&chunk(wrong))), Err(Unreadable::Damaged), "{wrong:?}");
        }
        let unnumbered = ClickChunk { id: ChunkId { process: 1, seq: 0 }, counts: Vec::new() };
        assert_eq!(decode(&encode(&unnumbered)), Err(Unreadable::Damaged));
    }

    #[test]
    fn a_newer_version_is_not_reported_as_damage() {
        let mut bytes = encode(&chunk(&[(link(5), 1, 1, 0)]));
        bytes[0] = VERSION + 1;
        assert_eq!(decode(&bytes), Err(Unreadable::NewerVersion));
    }
}
