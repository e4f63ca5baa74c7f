//! The form of a token: the start of the group's identity, a leader's progress, and a MAC of both, in base64url.
//!
//! Callers can't forge a position, so they can't make the group skip IDs. The MAC's key is the random identity of the
//! first member's data directory. Every backup has it, it outlives that member and every change of the cluster's
//! secret, and only members and nodes can read it. The API shows a hash of it.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http::{HeaderMap, HeaderValue};
use serde::{Deserialize, Serialize};
use siphasher::sip::SipHasher24;

use crate::recent_entries::{Position, Progress};

/// The header with the [`Seal`]'s key, in answers to nodes.
const KEY: &str = "stint-witness-key";
/// The longest token before it is encoded, which makes it 120 characters long.
const MAX_BYTES: usize = 90;
const MAC_BYTES: usize = 8;

/// The start of a group's identity.
pub(super) type GroupTag = [u8; 4];

/// Writes and reads the tokens of one group.
#[derive(Clone, Copy)]
pub(crate) struct Seal {
    group: GroupTag,
    key: u128,
}

/// What a token has between the group and the MAC.
#[derive(Serialize, Deserialize)]
struct Claim {
    #[serde(with = "postcard::fixint::le")]
    run: u64,
    generation: u64,
    position: Position,
    from_memory: u64,
}

/// What a text turns out to be.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Token {
    Own(Progress),
    /// It has the form of a token. Only its own group can tell whether it is one.
    Foreign(GroupTag),
    Invalid,
}

impl Seal {
    pub(crate) fn new(cluster_id: &str, key: u128) -> Option<Self> {
        Some(Self { group: u32::from_str_radix(cluster_id.get(..8)?, 16).ok()?.to_be_bytes(), key })
    }

    pub(crate) fn of_headers(cluster_id: &str, headers: &HeaderMap) -> Option<Self> {
        Self::new(cluster_id, headers.get(KEY)?.to_str().ok()?.parse().ok()?)
    }

    pub(crate) fn put_into(self, headers: &mut HeaderMap) {
        crate::rpc::put(headers, KEY, &self.key.to_string());
    }

    /// The token for a progress.
    pub(super) fn write(self, progress: Progress) -> HeaderValue {
        let Progress { generation, position, from_memory, run, .. } = progress;
        let claim = Claim { run, generation, position, from_memory };
        let mut bytes = [0; MAX_BYTES];
        let length = postcard::to_slice(&(self.group, claim), &mut bytes).expect("the longest numbers fit").len();
        let mac = self.mac(&bytes[..length]).to_le_bytes();
        bytes[length..][..MAC_BYTES].copy_from_slice(&mac);
        URL_SAFE_NO_PAD.encode(&bytes[..length + MAC_BYTES]).try_into().expect("base64 fits into a header")
    }

    pub(super) fn read(seal: Option<Self>, text: &str) -> Token {
        let mut bytes = [0; MAX_BYTES];
        let Ok(length) = URL_SAFE_NO_PAD.decode_slice(text, &mut bytes) else { return Token::Invalid };
        let Some((signed, mac)) = bytes[..length].split_last_chunk() else { return Token::Invalid };
        let Ok((group, claim)) = postcard::from_bytes_exact(signed) else { return Token::Invalid };
        let Claim { run, generation, position, from_memory } = claim;
        match seal.filter(|seal| seal.group == group) {
            None => Token::Foreign(group),
            Some(seal) if seal.mac(signed) == u64::from_le_bytes(*mac) => {
                Token::Own(Progress { generation, position, from_memory, revocations: 0, run })
            }
            Some(_) => Token::Invalid,
        }
    }

    fn mac(self, signed: &[u8]) -> u64 {
        SipHasher24::new_with_key(&self.key.to_le_bytes()).hash(signed)
    }
}

impl std::fmt::Debug for Seal {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Seal")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn progress(number: u64) -> Progress {
        let mut headers = HeaderMap::new();
        crate::rpc::put(&mut headers, "stint-position", &format!("{}0-7", format!("{number}-").repeat(7)));
        Progress::of_headers(&headers).unwrap()
    }

    #[test]
    fn a_token_is_read_only_unchanged_and_by_its_own_group() {
        let seal = Seal::new(&"a".repeat(32), 1);
        for progress in [0, 1_800_000_000_000, u64::MAX].map(progress) {
            let token = seal.unwrap().write(progress);
            let token = token.to_str().unwrap();
            assert!(token.len() <= 120, "{token}");
            assert_eq!(Seal::read(seal, token), Token::Own(progress));
            assert_eq!(Seal::read(Seal::new(&"a".repeat(32), 2), token), Token::Invalid);
            assert_eq!(Seal::read(Seal::new(&"b".repeat(32), 1), token), Token::Foreign([0xaa; 4]));
            for at in 0..token.len() {
                let other = if &token[at..=at] == "A" { "Q" } else { "A" };
                let changed = format!("{}{other}{}", &token[..at], &token[at + 1..]);
                for text in [&changed, &token[..at], &token.repeat(2)] {
                    assert!(!matches!(Seal::read(seal, text), Token::Own(_)), "{text}");
                }
            }
        }
    }
}
