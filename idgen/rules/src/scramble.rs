//! IDs that don't reveal how many were issued: a keyed permutation of all numbers with a fixed count of digits.
//!
//! FF1 permutes all strings of that many decimal digits. A result with a leading zero is encrypted again until there is
//! none (cycle walking), so the numbers without one are permuted among themselves. This decides which ID a counter has,
//! so it must never change.

use std::fmt;
use std::ops::{Range, RangeInclusive};

use serde::{Deserialize, Serialize};

use crate::CodeKey;
use crate::permutation::Permutation;

/// The allowed lengths of scrambled IDs. FF1 needs a million values to be secure, and 18 digits always fit into a
/// signed 64-bit number.
pub const DIGITS: RangeInclusive<u8> = 6..=18;

/// The secret of one namespace. `Debug` doesn't show it.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScrambleKey([u8; 16]);

impl ScrambleKey {
    /// Creates the key from these bytes, which must come from a cryptographic random number generator.
    pub const fn from_bytes(bytes: [u8; 16]) -> Self {
        Self(bytes)
    }

    /// A hash that identifies the key without revealing it. The log stores fingerprints, so the algorithm must never
    /// change.
    pub fn fingerprint(&self) -> u64 {
        let digest = CodeKey::from_bytes(self.0).derive("fingerprint of a scramble key");
        digest[..8].iter().fold(0, |number, &byte| number << 8 | u64::from(byte))
    }
}

impl fmt::Debug for ScrambleKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ScrambleKey(<secret>)")
    }
}

/// Converts the counters from 1 on to IDs, and back. Cloning is cheap.
#[derive(Clone)]
pub struct Scrambler {
    permutation: Permutation<10>,
    digits: u32,
    ids: Range<u64>,
}

/// All numbers with this many digits. `None` if that isn't one of [`DIGITS`].
pub fn ids(digits: u8) -> Option<Range<u64>> {
    DIGITS.contains(&digits).then(|| 10_u64.pow(u32::from(digits) - 1)..10_u64.pow(digits.into()))
}

impl Scrambler {
    /// Creates a scrambler for IDs with this many digits. `None` if `digits` isn't one of [`DIGITS`].
    pub fn new(key: ScrambleKey, digits: u8) -> Option<Self> {
        let permutation = Permutation::new(&CodeKey::from_bytes(key.0));
        Some(Self { permutation, digits: digits.into(), ids: ids(digits)? })
    }

    /// The ID of a counter. `None` if the counter is 0, or higher than the number of IDs.
    pub fn id(&self, counter: u64) -> Option<u64> {
        let position = counter.checked_sub(1)?.checked_add(self.ids.start)?;
        self.walk(position, Permutation::permute)
    }

    /// The counter of an ID. `None` if the ID has another number of digits.
    pub fn counter(&self, id: u64) -> Option<u64> {
        Some(self.walk(id, Permutation::invert)? - self.ids.start + 1)
    }

    /// Cycle walking: repeats `step` until the value has no leading zero. This ends, at the latest, when the cycle
    /// returns to `from`. It takes 1.1 steps on average.
    fn walk(&self, from: u64, step: impl Fn(&Permutation<10>, u32, u64) -> u64) -> Option<u64> {
        if !self.ids.contains(&from) {
            return None;
        }
        let mut value = step(&self.permutation, self.digits, from);
        while value < self.ids.start {
            value = step(&self.permutation, self.digits, value);
        }
        Some(value)
    }
}

impl fmt::Debug for Scrambler {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Scrambler").field("digits", &self.digits).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scrambler(key: u8, digits: u8) -> Scrambler {
        Scrambler::new(ScrambleKey::from_bytes([key; 16]), digits).unwrap()
    }

    #[test]
    fn six_digits_give_each_number_exactly_once() {
        let (six, mut seen) = (scrambler(1, 6), vec![false; 1_000_000]);
        let (mut last, mut rises) = (0, 0);
        for counter in 1..=900_000 {
            let id = six.id(counter).unwrap();
            assert!(!std::mem::replace(&mut seen[usize::try_from(id).unwrap()], true), "{id} twice");
            rises += u32::from(id > last);
            last = id;
        }
        assert!(!seen[..100_000].contains(&true) && !seen[100_000..].contains(&false));
        assert!((448_000..452_000).contains(&rises), "{rises} IDs are higher than the one before");
        assert_eq!([0, 900_001, u64::MAX].map(|counter| six.id(counter)), [None; 3]);
        assert_eq!([0, 99_999, 1_000_000].map(|id| six.counter(id)), [None; 3]);
    }

    #[test]
    fn each_length_has_its_digits_and_can_be_turned_back() {
        for digits in DIGITS {
            let (one, other) = (scrambler(1, digits), scrambler(2, digits));
            let last = 9 * 10_u64.pow(u32::from(digits) - 1);
            for counter in (1..200).chain([last / 2, last]) {
                let id = one.id(counter).unwrap();
                assert_eq!((id.to_string().len(), one.counter(id)), (digits.into(), Some(counter)));
            }
            assert_ne!([1, 2].map(|counter| one.id(counter)), [1, 2].map(|counter| other.id(counter)));
        }
        assert_eq!(ScrambleKey([1; 16]).fingerprint(), 10_638_067_955_348_326_802);
        assert!([5, 19].iter().all(|digits| Scrambler::new(ScrambleKey([1; 16]), *digits).is_none()));
    }
}
