//! The witness tokens, by which Stint notices a rollback. An answer replaces only the tokens that its server has seen,
//! so neither a slow answer nor another server removes the proof of newer IDs.
//!
//! All clients of a process with the same servers share one set. It outlives them, because a rollback may be proven
//! only by a client that is gone, or by that of another namespace. No lock guards the sets: a fork could copy it while
//! it is held, and the child's new client would then wait forever.

use std::collections::{BTreeSet, VecDeque};
use std::sync::{Arc, LazyLock, Weak};

use arc_swap::ArcSwap;
use ureq::http::HeaderMap;

pub(crate) const HEADER: &str = "Stint-Witness";
const MAX_LENGTH: usize = 120;
/// So many fit into a header of 4 KiB.
const MAX_TOKENS: usize = 32;
/// So many sets are kept, even if no client uses them.
const MAX_RECENT: usize = 64;

static ALL: LazyLock<ArcSwap<Vec<Weak<Tokens>>>> = LazyLock::new(ArcSwap::default);
/// The sets that were used last, the oldest first.
static RECENT: LazyLock<ArcSwap<VecDeque<Arc<Tokens>>>> = LazyLock::new(ArcSwap::default);

pub(crate) struct Tokens {
    servers: BTreeSet<String>,
    /// The oldest token comes first.
    list: ArcSwap<Vec<String>>,
}

impl Tokens {
    /// Returns the set of all clients with these servers.
    pub(crate) fn of(urls: &[String]) -> Arc<Self> {
        let servers = urls.iter().map(|url| url.to_lowercase()).collect();
        let new = Arc::new(Self { servers, list: ArcSwap::default() });
        let mut found = Arc::clone(&new);
        ALL.rcu(|all| {
            let mut alive: Vec<_> = all.iter().filter_map(Weak::upgrade).collect();
            if let Some(known) = alive.iter().find(|known| known.servers == new.servers) {
                found = Arc::clone(known);
            } else {
                found = Arc::clone(&new);
                alive.push(Arc::clone(&new));
            }
            alive.iter().map(Arc::downgrade).collect::<Vec<_>>()
        });
        found.keep();
        found
    }

    pub(crate) fn current(&self) -> Vec<String> {
        self.list.load().to_vec()
    }

    /// Takes the tokens of an answer with valid IDs, in place of those that its request has `sent`.
    pub(crate) fn renew(self: &Arc<Self>, sent: &[String], answer: &HeaderMap) {
        let values = answer.get_all(HEADER).iter().flat_map(|line| line.as_bytes().split(|byte| *byte == b','));
        let received: Vec<&str> = values.filter_map(parse).collect();
        if received.is_empty() {
            return;
        }
        self.list.rcu(|tokens| {
            let mut tokens = tokens.to_vec();
            tokens.retain(|token| !sent.contains(token));
            for &new in &received {
                tokens.retain(|token| token != new);
                tokens.push(new.to_owned());
                if tokens.len() > MAX_TOKENS {
                    tokens.remove(0);
                }
            }
            tokens
        });
        self.keep();
    }

    /// Makes this the newest of the recent sets.
    fn keep(self: &Arc<Self>) {
        RECENT.rcu(|recent| {
            let mut recent = VecDeque::clone(recent);
            recent.retain(|other| !Arc::ptr_eq(other, self));
            recent.push_back(Arc::clone(self));
            if recent.len() > MAX_RECENT {
                recent.pop_front();
            }
            recent
        });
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
