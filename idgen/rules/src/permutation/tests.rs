//! Tests FF1 with NIST's published vectors, and the permutation of each length.

use fpe::ff1::{FF1, FlexibleNumeralString};
use proptest::proptest;

use super::*;
use crate::base62::power;

/// NIST's FF1 samples 1 to 3 (AES-128): radix, tweak, plain text, cipher text.
/// <https://csrc.nist.gov/CSRC/media/Projects/Cryptographic-Standards-and-Guidelines/documents/examples/FF1samples.pdf>
const NIST_KEY: &str = "2B7E151628AED2A6ABF7158809CF4F3C";
const NIST_SAMPLES: [(u32, &[u8], &str, &str); 3] = [
    (10, b"", "0123456789", "2433477484"),
    (10, b"9876543210", "0123456789", "6124200773"),
    (36, b"7777pqrs777", "0123456789abcdefghi", "a9tv40mll9kdu509eum"),
];

fn key(text: &str) -> CodeKey {
    text.parse().unwrap()
}

fn numerals(text: &str) -> Vec<u16> {
    text.chars().map(|digit| u16::try_from(digit.to_digit(36).unwrap()).unwrap()).collect()
}

/// Encrypts with the crate `fpe`.
fn reference(key: &CodeKey, radix: u32, tweak: &[u8], plain: Vec<u16>) -> Vec<u16> {
    let ff1 = FF1::<Aes128Enc>::new(key.as_bytes(), radix).unwrap();
    ff1.encrypt(tweak, &FlexibleNumeralString::from(plain)).unwrap().into()
}

fn assert_like_the_reference(key: &CodeKey, length: u32, position: u64) {
    let digits = (0..length).rev().map(|place| u16::try_from(position / power(place) % 62).unwrap());
    let theirs = reference(key, 62, &[], digits.collect());
    let theirs = theirs.iter().fold(0, |value, &digit| value * 62 + u64::from(digit));
    let permutation = <Permutation>::new(key);
    assert_eq!(permutation.permute(length, position), theirs);
    assert_eq!(permutation.invert(length, theirs), position);
}

#[test]
fn the_published_sample_without_a_tweak_holds_in_both_directions() {
    let (_, _, plain, cipher) = NIST_SAMPLES[0];
    let (plain, cipher) = (plain.parse().unwrap(), cipher.parse().unwrap());
    let permutation = Permutation::<10>::new(&key(NIST_KEY));
    assert_eq!(permutation.permute(10, plain), cipher);
    assert_eq!(permutation.invert(10, cipher), plain);
}

#[test]
fn all_published_samples_hold_for_the_reference() {
    for (radix, tweak, plain, cipher) in NIST_SAMPLES {
        assert_eq!(reference(&key(NIST_KEY), radix, tweak, numerals(plain)), numerals(cipher));
    }
}

#[test]
fn the_first_and_last_positions_are_encrypted_as_by_the_reference() {
    for length in 7..=10 {
        for position in [0, 1, 61, 62, 123_456_789, power(length) / 4, power(length) - 1] {
            assert_like_the_reference(&key(NIST_KEY), length, position);
        }
    }
}

proptest! {
    #[test]
    fn any_position_is_encrypted_as_by_the_reference(key: [u8; 16], length in 7_u32..=10, position: u64) {
        assert_like_the_reference(&CodeKey::from_bytes(key), length, position % power(length));
    }
}

#[test]
fn another_key_gives_other_values() {
    let one = <Permutation>::new(&key(NIST_KEY));
    let other = <Permutation>::new(&key(&NIST_KEY.replace('F', "E")));
    let same = (0..100).filter(|&position| one.permute(7, position) == other.permute(7, position)).count();
    assert_eq!(same, 0);
}
