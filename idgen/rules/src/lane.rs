//! Lanes: each source of IDs has its own quarter of the codes of every length, so two sources never issue the same key.
//!
//! The positions of length `L` (7 to 10) are divided into 4 equal parts: `p = lane·62^L/4 + c_L`. Here `c_L` is the
//! lane's counter minus the number of keys that the lane has in the shorter lengths. After the last key of length 10 a
//! lane is exhausted; its counter never wraps.

use crate::base62::power;
use crate::key::{Key, KeyPlace, PERMUTED_LENGTHS};

const LANES: u64 = 4;

/// A quarter of all link keys (the links' primary keys). Each ID source has its own, so sources never collide.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[repr(u8)]
pub enum Lane {
    /// Link keys from the allocators.
    Raft = 0,
    /// Link keys from a counter in Redis. Postgres confirms each block.
    Redis = 1,
    /// Link keys from a counter in Postgres.
    Postgres = 2,
    /// Not used by a source: holds the keys for additional and restored names of links.
    Reserved = 3,
}

impl Lane {
    /// All lanes, sorted by number.
    pub const ALL: [Self; 4] = [Self::Raft, Self::Redis, Self::Postgres, Self::Reserved];

    /// The number of link keys in a lane, that is, for one ID source. Its counters are `0..CAPACITY`.
    pub const CAPACITY: u64 = share(7) + share(8) + share(9) + share(10);

    /// The lane's number, as stored in the database.
    pub const fn number(self) -> u8 {
        self as u8
    }

    /// The lane with this stored number.
    pub fn from_number(number: u8) -> Option<Self> {
        Self::ALL.get(usize::from(number)).copied()
    }

    /// The link key at index `counter` of this lane, from 0. `None` if the lane has no more keys.
    pub fn key(self, counter: u64) -> Option<Key> {
        let mut rest = counter;
        for length in PERMUTED_LENGTHS {
            if rest < share(length) {
                return Some(Key::at(length, u64::from(self.number()) * share(length) + rest));
            }
            rest -= share(length);
        }
        None
    }

    /// Finds the lane (an ID source's range) of a link key, and the key's index in it. `None` for Snowflake IDs and for
    /// codes below 7 characters.
    pub fn locate(key: Key) -> Option<(Self, u64)> {
        let KeyPlace::Positive { length, position } = key.place() else { return None };
        if !PERMUTED_LENGTHS.contains(&length) {
            return None;
        }
        let lane = usize::try_from(position / share(length)).ok()?;
        let shorter: u64 = (*PERMUTED_LENGTHS.start()..length).map(share).sum();
        Some((Self::ALL[lane], shorter + position % share(length)))
    }

    /// Which part of the lane's 7-character codes lies below `counter`, from 0.0 to 1.0. At 1.0, new codes have 8
    /// characters.
    #[expect(clippy::cast_precision_loss, reason = "both numbers are below 2^40, far from the 53 bits of an f64")]
    pub fn used_ratio(counter: u64) -> f64 {
        counter.min(share(7)) as f64 / share(7) as f64
    }
}

/// How many codes with `length` characters each of the four lanes has.
const fn share(length: u32) -> u64 {
    power(length) / LANES
}

const _: () = {
    let mut length = *PERMUTED_LENGTHS.start();
    while length <= *PERMUTED_LENGTHS.end() {
        assert!(power(length).is_multiple_of(LANES), "lanes must be equal and fill their length");
        length += 1;
    }
    assert!(Lane::ALL.len() as u64 == LANES);
    assert!(*PERMUTED_LENGTHS.start() == 7 && *PERMUTED_LENGTHS.end() == 10, "CAPACITY adds up these lengths");
    assert!(share(7) < 1 << 40);
};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lane_sizes_are_pinned() {
        assert_eq!(share(7), 880_403_651_552);
        assert_eq!(Lane::CAPACITY, 213_264_578_533_698_720);
    }

    #[test]
    fn each_lane_begins_at_its_quarter_of_seven_characters() {
        let first: Vec<_> = Lane::ALL.iter().map(|lane| lane.key(0).unwrap().get()).collect();
        assert_eq!(first, [57_731_386_987, 938_135_038_539, 1_818_538_690_091, 2_698_942_341_643]);
    }

    #[test]
    fn a_counter_past_the_last_id_has_no_key() {
        for lane in Lane::ALL {
            assert!(lane.key(Lane::CAPACITY - 1).is_some());
            assert_eq!(lane.key(Lane::CAPACITY), None);
            assert_eq!(lane.key(u64::MAX), None);
        }
        assert_eq!(Lane::Reserved.key(Lane::CAPACITY - 1), Some(Key::MAX));
    }

    #[test]
    fn short_and_snowflake_keys_lie_in_no_lane() {
        for number in [1, 57_731_386_986, -1, -i64::MAX] {
            assert_eq!(Lane::locate(Key::new(number).unwrap()), None);
        }
    }

    #[test]
    fn the_used_ratio_covers_only_codes_of_seven_characters() {
        let percents = [0, share(7) / 4, share(7), Lane::CAPACITY, u64::MAX]
            .map(|counter| format!("{:.3} %", Lane::used_ratio(counter) * 100.0));
        assert_eq!(percents, ["0.000 %", "25.000 %", "100.000 %", "100.000 %", "100.000 %"]);
    }

    #[test]
    fn a_lane_is_found_by_its_number() {
        for lane in Lane::ALL {
            assert_eq!(Lane::from_number(lane.number()), Some(lane));
        }
        assert_eq!(Lane::from_number(4), None);
    }
}
