//! The keyed permutation of the codes of each length: FF1 of NIST SP 800-38G with AES-128, radix 62 and an empty tweak.
//!
//! Link keys are sequential. Without the permutation, the codes would be too, and anybody could guess them or count the
//! links. It decides which code a link has, so it must never change.

use std::sync::Arc;

use aes::Aes128Enc;
use aes::cipher::{BlockCipherEncrypt as _, KeyInit as _};

use crate::CodeKey;

const ROUNDS: u8 = 10;

/// The permutations of `[0, RADIX^length)` with one key: for 7 to 10 digits of Base62, or 6 to 18 decimal ones. Cloning
/// is cheap.
///
/// This is FF1 for numbers whose halves fit into 32 bits, so that each round takes one AES block and 64-bit arithmetic.
/// Every redirect needs it. Tests compare it with NIST's samples and with the general implementation of the crate
/// `fpe`.
#[derive(Clone)]
pub(crate) struct Permutation<const RADIX: u32 = 62> {
    cipher: Arc<Aes128Enc>,
}

/// What all rounds for one length have in common.
struct Rounds<'a> {
    cipher: &'a Aes128Enc,
    /// How many values the higher and the lower half can have. If the length is odd, the higher half is the shorter
    /// one.
    spans: [u64; 2],
    /// How many bytes a half takes in a block: `b` in the standard.
    half_bytes: u32,
    /// The encrypted block `P` of the standard, with which the CBC-MAC of each round begins.
    start: u128,
}

impl<const RADIX: u32> Permutation<RADIX> {
    pub(crate) fn new(key: &CodeKey) -> Self {
        Self { cipher: Arc::new(Aes128Enc::new(key.as_bytes().into())) }
    }

    /// The value of the code at `position`. This is algorithm 7 of the standard.
    ///
    /// The caller must keep `position` below `RADIX^length`, and `length` within the limits above.
    pub(crate) fn permute(&self, length: u32, position: u64) -> u64 {
        let rounds = self.rounds(length);
        let (mut high, mut low) = (position / rounds.spans[1], position % rounds.spans[1]);
        for round in 0..ROUNDS {
            let span = rounds.spans[usize::from(round % 2)];
            (high, low) = (low, (high + rounds.mask(round, low) % span) % span);
        }
        high * rounds.spans[1] + low
    }

    /// The position of the code with this `value` (algorithm 8). This is the inverse of [`Permutation::permute`], with
    /// the same conditions.
    pub(crate) fn invert(&self, length: u32, value: u64) -> u64 {
        let rounds = self.rounds(length);
        let (mut high, mut low) = (value / rounds.spans[1], value % rounds.spans[1]);
        for round in (0..ROUNDS).rev() {
            let span = rounds.spans[usize::from(round % 2)];
            (high, low) = ((low + span - rounds.mask(round, high) % span) % span, high);
        }
        high * rounds.spans[1] + low
    }

    fn rounds(&self, length: u32) -> Rounds<'_> {
        let spans = [length / 2, length.div_ceil(2)].map(|digits| u64::from(RADIX).pow(digits));
        let [_, radix @ ..] = RADIX.to_be_bytes();
        let [.., high_length] = (length / 2).to_be_bytes();
        // The last four bytes are the length of the tweak.
        let mut block = [1, 2, 1, radix[0], radix[1], radix[2], ROUNDS, high_length, 0, 0, 0, 0, 0, 0, 0, 0];
        block[8..12].copy_from_slice(&length.to_be_bytes());
        let start = encrypt(&self.cipher, u128::from_be_bytes(block));
        Rounds { cipher: &self.cipher, spans, half_bytes: (spans[1] - 1).ilog2() / 8 + 1, start }
    }
}

impl Rounds<'_> {
    /// The number that a round adds to the other half: `y` in the standard.
    fn mask(&self, round: u8, half: u64) -> u64 {
        let block = u128::from(round) << (8 * self.half_bytes) | u128::from(half);
        (encrypt(self.cipher, self.start ^ block) >> 64) as u64
    }
}

fn encrypt(cipher: &Aes128Enc, block: u128) -> u128 {
    let mut block = block.to_be_bytes().into();
    cipher.encrypt_block(&mut block);
    u128::from_be_bytes(block.into())
}

#[cfg(test)]
mod tests;
