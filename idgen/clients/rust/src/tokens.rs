//! The witness tokens of a client, by which Stint notices a rollback. An answer replaces only the tokens that its
//! server has seen, so neither a slow answer nor another server removes the proof of newer IDs.

use std::sync::{Mutex, MutexGuard, PoisonError};

use ureq::http::HeaderMap;

pub(crate) const HEADER: &str = "Stint-Witness";
const MAX_LENGTH: usize = 120;
/// So many fit into a header of 4 KiB.
const MAX_TOKENS: usize = 32;

/// The oldest token comes first.
#[derive(Default)]
pub(crate) struct Tokens(Mutex<Vec<String>>);

impl Tokens {
    pub(crate) fn current(&self) -> Vec<String> {
        self.lock().clone()
    }

    /// Takes the tokens of an answer with valid IDs, in place of those that its request has `sent`.
    pub(crate) fn renew(&self, sent: &[String], answer: &HeaderMap) {
        let values = answer.get_all(HEADER).iter().flat_map(|line| line.as_bytes().split(|byte| *byte == b','));
        let received: Vec<&str> = values.filter_map(parse).collect();
        if received.is_empty() {
            return;
        }
        let mut tokens = self.lock();
        tokens.retain(|token| !sent.contains(token));
        for new in received {
            tokens.retain(|token| token != new);
            tokens.push(new.to_owned());
            if tokens.len() > MAX_TOKENS {
                tokens.remove(0);
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, Vec<String>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn parse(value: &[u8]) -> Option<&str> {
    let token = value.trim_ascii();
    let is_allowed = |byte: &u8| byte.is_ascii_alphanumeric() || b"-_".contains(byte);
    if !(1..=MAX_LENGTH).contains(&token.len()) || !token.iter().all(is_allowed) {
        return None;
    }
    str::from_utf8(token).ok()
}
