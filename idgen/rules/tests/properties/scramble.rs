//! Scrambled IDs are FF1 with cycle walking, and never change.

use aes::Aes128Enc;
use fpe::ff1::{FF1, FlexibleNumeralString};
use proptest::prelude::*;
use stint_idgen::scramble::{DIGITS, ScrambleKey, Scrambler};

/// The key of NIST's samples.
const KEY: [u8; 16] = 0x2b7e_1516_28ae_d2a6_abf7_1588_09cf_4f3c_u128.to_be_bytes();

fn scrambler(key: [u8; 16], digits: u8) -> Scrambler {
    Scrambler::new(ScrambleKey::from_bytes(key), digits).expect("the test's lengths are valid")
}

fn lowest_id(digits: u8) -> u64 {
    10_u64.pow(u32::from(digits) - 1)
}

/// Encrypts with the general FF1 of the crate `fpe`, until the result has no leading zero.
fn reference(key: [u8; 16], digits: u8, counter: u64) -> u64 {
    let ff1 = FF1::<Aes128Enc>::new(&key, 10).expect("10 is a valid radix");
    let position = (lowest_id(digits) + counter - 1).to_string();
    let mut numerals: Vec<u16> = position.bytes().map(|digit| u16::from(digit - b'0')).collect();
    loop {
        numerals = ff1.encrypt(&[], &FlexibleNumeralString::from(numerals)).expect("the length is valid").into();
        if numerals[0] != 0 {
            return numerals.iter().fold(0, |id, &digit| id * 10 + u64::from(digit));
        }
    }
}

fn assert_like_the_reference(key: [u8; 16], digits: u8, counter: u64) {
    let (ours, theirs) = (scrambler(key, digits), reference(key, digits, counter));
    assert_eq!((ours.id(counter), ours.counter(theirs)), (Some(theirs), Some(counter)), "{digits} digits");
}

#[test]
fn every_length_is_encrypted_as_by_the_reference() {
    for digits in DIGITS {
        for counter in (1..=40).chain([9 * lowest_id(digits)]) {
            assert_like_the_reference(KEY, digits, counter);
        }
    }
}

/// If these IDs changed, every existing scrambled namespace would repeat IDs.
#[test]
fn ids_are_pinned() {
    for (digits, counter, id) in [
        (6, 1, 949_259),
        (6, 2, 530_160),
        // Cycle walking encrypts the next two counters twice and three times.
        (6, 12, 696_562),
        (6, 37, 475_792),
        (6, 900_000, 484_882),
        (11, 1, 96_919_348_631),
        (18, 1, 370_326_819_418_812_280),
        (18, 900_000_000_000_000_000, 336_798_742_208_882_351),
    ] {
        assert_eq!(scrambler(KEY, digits).id(counter), Some(id), "counter {counter} with {digits} digits");
    }
}

proptest! {
    #[test]
    fn any_counter_is_encrypted_as_by_the_reference(key: [u8; 16], digits in DIGITS, counter: u64) {
        assert_like_the_reference(key, digits, counter % (9 * lowest_id(digits)) + 1);
    }
}
