//! Prepares chunks of clicks for any database: which chunk numbers to record, and the sums of the chunks that are new.
//!
//! Both are sorted, so that all transactions lock rows in the same order. Rows of single links come first. Those of
//! owners, tags and all links are written by every node all the time, so they are locked last.

use std::collections::{BTreeMap, HashMap};

use stint_idgen::Key;
use stint_model::domain::statistics::period::Period;
use stint_model::domain::statistics::subject::Subject;
use stint_model::domain::statistics::tally::Tally;
use stint_model::ports::click_store::{ChunkId, ClickChunk};
use stint_model::ports::link_store::StoreError;

/// How many chunk numbers of one process share a row.
const SPAN: u64 = 64;

/// A row of chunk numbers: the process, and which group of 64 chunks.
pub(super) type Span = (u128, i64);

/// The clicks on each subject in each period, which is the number of a day or a quarter hour.
pub(super) type Tallies = BTreeMap<(Subject, i32), Tally>;

/// Where the number of a chunk is stored: its row, and its bit in that row.
fn row_and_bit(id: ChunkId) -> (Span, i64) {
    let span = i64::try_from(id.seq / SPAN).expect("a 64th of any number fits");
    ((id.process, span), 1_i64 << (id.seq % SPAN))
}

/// These numbers of chunks, with one bit for each.
pub(super) fn spans(ids: impl IntoIterator<Item = ChunkId>) -> BTreeMap<Span, i64> {
    let mut spans = BTreeMap::new();
    for (span, bit) in ids.into_iter().map(row_and_bit) {
        *spans.entry(span).or_default() |= bit;
    }
    spans
}

/// Whether a chunk was added whole: its number was recorded before, but not the mark that it is counted in pieces.
pub(super) fn was_added_whole(whole: ChunkId, mark: ChunkId, fresh: &BTreeMap<Span, i64>) -> bool {
    let is_fresh = |(span, bit): (Span, i64)| fresh.get(&span).is_some_and(|bits| bits & bit != 0);
    !is_fresh(row_and_bit(whole)) && is_fresh(row_and_bit(mark))
}

/// Adds up the chunks whose bits are in `fresh`, and counts each of them once.
pub(super) fn sums(chunks: &[ClickChunk], mut fresh: BTreeMap<Span, i64>) -> ClickSums {
    let mut sums = ClickSums::default();
    for chunk in chunks {
        let (span, bit) = row_and_bit(chunk.id);
        let Some(left) = fresh.get_mut(&span).filter(|left| **left & bit != 0) else { continue };
        *left &= !bit;
        sums.clicks += chunk.clicks();
        for count in &chunk.counts {
            let sums = if count.subject.is_link() { &mut sums.links } else { &mut sums.groups };
            if count.tally.people > 0 {
                *sums.totals.entry(count.subject).or_default() += count.tally.people;
            }
            sums.days.entry((count.subject, count.period.day().0)).or_default().merge(&count.tally);
            if let Period::Quarter(quarter) = count.period {
                sums.quarters.entry((count.subject, quarter.0)).or_default().merge(&count.tally);
            }
        }
    }
    sums
}

/// The sums of new clicks.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct ClickSums {
    /// The number of clicks by people.
    pub(super) clicks: u64,
    /// Those of single links.
    pub(super) links: Sums,
    /// Those of everything else.
    pub(super) groups: Sums,
}

/// The sums of some subjects.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Sums {
    /// The clicks by people.
    pub(super) totals: BTreeMap<Subject, u64>,
    pub(super) days: Tallies,
    pub(super) quarters: Tallies,
}

/// A row of the tables of days or quarter hours.
#[derive(Clone, Debug, PartialEq, Eq, sqlx_macros::FromRow)]
pub(super) struct TallyRow {
    pub(super) key: i64,
    pub(super) period: i32,
    pub(super) clicks: i64,
    pub(super) bots: i64,
    pub(super) visitors: Vec<u8>,
    pub(super) details: Vec<u8>,
}

impl TallyRow {
    fn new((subject, period): (Subject, i32), tally: &Tally) -> Self {
        Self {
            key: subject.number(),
            period,
            clicks: stored(tally.people),
            bots: stored(tally.bots),
            visitors: tally.visitors.to_bytes(),
            details: tally.values.to_bytes(),
        }
    }

    fn tally(&self) -> Tally {
        let (people, bots) = (self.clicks.unsigned_abs(), self.bots.unsigned_abs());
        Tally { people, bots, ..Tally::from_stored(Some(&self.visitors), Some(&self.details)) }
    }
}

/// The rows to insert. If one exists, the database adds the clicks to it, but can't merge the visitors and details.
pub(super) fn new_rows(tallies: &Tallies) -> Vec<TallyRow> {
    tallies.iter().map(|(key, tally)| TallyRow::new(*key, tally)).collect()
}

/// The rows whose visitors and details must be replaced by merged ones. `stored` are the rows after the insertion.
pub(super) fn merged_rows(tallies: &Tallies, stored: &[TallyRow]) -> Vec<TallyRow> {
    let merge = |row: &TallyRow| {
        let key = (Subject::from_number(row.key)?, row.period);
        let added = tallies.get(&key)?;
        // Every row has at least one click, so a row that already existed has more than were added now.
        let existed = row.clicks + row.bots > self::stored(added.people + added.bots);
        let mut merged = Tally::from_stored(Some(&row.visitors), Some(&row.details));
        merged.merge(added);
        let merged = TallyRow { clicks: row.clicks, bots: row.bots, ..TallyRow::new(key, &merged) };
        (existed && merged != *row).then_some(merged)
    };
    stored.iter().filter_map(merge).collect()
}

/// What is left of the rows of `groups` without the clicks in the rows of one link. Rows without clicks are left out.
pub(super) fn remainder(groups: &[TallyRow], link: &[TallyRow]) -> Tallies {
    let removed: HashMap<i32, Tally> = link.iter().map(|row| (row.period, row.tally())).collect();
    let rest = |row: &TallyRow| {
        let mut tally = row.tally();
        if let Some(removed) = removed.get(&row.period) {
            tally.subtract(removed);
        }
        (tally.people + tally.bots > 0).then_some(((Subject::from_number(row.key)?, row.period), tally))
    };
    groups.iter().filter_map(rest).collect()
}

/// The numbers of these subjects.
pub(super) fn numbers(subjects: &[Subject]) -> Vec<i64> {
    subjects.iter().map(|subject| subject.number()).collect()
}

/// Converts database rows of (subject, clicks).
pub(super) fn by_subject(rows: Vec<(i64, i64)>) -> HashMap<Subject, u64> {
    rows.into_iter().filter_map(|(key, clicks)| Some((Subject::from_number(key)?, clicks.try_into().ok()?))).collect()
}

/// The number in the form that databases store. There are never more than 2^63 clicks.
pub(super) fn stored(clicks: u64) -> i64 {
    i64::try_from(clicks).unwrap_or(i64::MAX)
}

/// Converts database rows of (key, clicks).
pub(super) fn totals(rows: Vec<(i64, i64)>) -> Result<HashMap<Key, u64>, StoreError> {
    let total = |(key, clicks)| Some((Key::new(key)?, u64::try_from(clicks).ok()?));
    rows.into_iter().map(total).collect::<Option<_>>().ok_or(StoreError::Corrupt { what: "the clicks of a link" })
}

#[cfg(test)]
mod tests {
    use stint_model::domain::statistics::period::{Day, Quarter};
    use stint_model::ports::click_store::Count;

    use super::*;

    fn link(number: i64) -> Subject {
        Subject::link(Key::new(number).unwrap())
    }

    fn chunk(process: u128, seq: u64, counts: &[(Subject, Period, u64)]) -> ClickChunk {
        let count = |(subject, period, people): &(Subject, Period, u64)| Count {
            subject: *subject,
            period: *period,
            tally: Tally::of_people(*people),
        };
        ClickChunk { id: ChunkId { process, seq }, counts: counts.iter().map(count).collect() }
    }

    #[test]
    fn chunks_share_a_row_by_process_and_number() {
        let chunks = [(1, 1), (1, 63), (1, 64), (2, 1), (1, 1)].map(|(process, seq)| chunk(process, seq, &[]));
        let expected = [((1, 0), (1 << 1) | i64::MIN), ((1, 1), 1), ((2, 0), 2)];
        assert_eq!(spans(chunks.map(|chunk| chunk.id)), BTreeMap::from(expected));
    }

    #[test]
    fn only_fresh_chunks_are_added_up_and_a_repeat_among_them_is_not() {
        let day = Period::Day(Day(1));
        let chunks = [(1, 1, 5, 3), (1, 2, 5, 4), (1, 1, 5, 3), (2, 1, 6, 1)]
            .map(|(process, seq, number, clicks)| chunk(process, seq, &[(link(number), day, clicks)]));
        let sums = sums(&chunks, BTreeMap::from([((1, 0), 2), ((2, 0), 2)]));
        assert_eq!(sums.clicks, 4);
        assert_eq!(sums.links.totals.values().copied().collect::<Vec<_>>(), [3, 1]);
        assert_eq!((sums.links.days.len(), sums.links.quarters.len()), (2, 0));
    }

    #[test]
    fn a_click_counts_for_its_quarter_hour_and_day_and_apart_from_those_of_groups() {
        let at = |quarter| Period::Quarter(Quarter(quarter));
        let counts = [(link(5), at(95), 1), (link(5), at(96), 1), (link(5), at(97), 1), (Subject::ALL, at(96), 3)];
        let sums = sums(&[chunk(1, 1, &counts)], BTreeMap::from([((1, 0), 2)]));
        assert_eq!(sums.clicks, 3, "the clicks on all links are the same ones");
        let days: Vec<_> = sums.links.days.iter().map(|((_, day), tally)| (*day, tally.people)).collect();
        assert_eq!((days, sums.links.quarters.len()), (vec![(0, 1), (1, 2)], 3));
        assert_eq!(sums.groups.totals, BTreeMap::from([(Subject::ALL, 3)]));
    }

    #[test]
    fn only_rows_that_existed_and_get_new_visitors_or_details_are_merged() {
        let tally = |hash| {
            let mut tally = Tally::of_people(1);
            tally.visitors.insert(hash);
            tally
        };
        let tallies = Tallies::from([((link(1), 7), tally(3)), ((link(2), 7), tally(3)), ((link(3), 7), tally(3))]);
        let mut rows = new_rows(&tallies);
        rows[1].clicks += 1;
        rows[2].clicks += 1;
        rows[2].visitors = tally(9).visitors.to_bytes();
        let merged = merged_rows(&tallies, &rows);
        let mut both = tally(3).visitors;
        both.merge(&tally(9).visitors);
        assert_eq!(merged.iter().map(|row| (row.key, &row.visitors)).collect::<Vec<_>>(), [(3, &both.to_bytes())]);
    }
}
