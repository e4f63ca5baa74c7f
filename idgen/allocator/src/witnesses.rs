//! Lets callers reveal a rollback. With their IDs they get a token that names the leader's progress, and they send it
//! back with their next request.
//!
//! Nodes do the same (`group::rollback`), but are often rolled back together with the allocators. So a node passes the
//! progress from a token to the leader, which checks it like that of a node. Most tokens need no call: one from the
//! current leader can't be ahead of that leader's log, and one from before the last recovery has been dealt with.
//!
//! **Invariant: a caller's token is dropped only if the node's own token, or the leader's verdict, replaces it.**

mod token;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use http::{HeaderMap, HeaderValue};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};

pub(crate) use self::token::Seal;
use self::token::Token;
use crate::ports::coordination::{Allocator, CoordinationError, Presented, WITNESS, Witnesses};
use crate::recent_entries::Progress;

/// The most tokens that are read from a request. Clients keep no more.
const MAX_PRESENTED: usize = 32;
/// The most tokens in an answer, with the node's own.
const MAX_RETURNED: usize = 4;
/// For how many runs the leader's verdict is remembered.
const MAX_VERDICTS: usize = 1_024;
/// How long a request waits for its check. A recovery takes two commits.
const CHECK_TIMEOUT: Duration = Duration::from_secs(4);
/// How often a waiting request looks whether the leader is still there.
const LOOK_INTERVAL: Duration = Duration::from_millis(100);

/// What the leader says about the progress in a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Verdict {
    /// The log has it, or can't tell, or the group has recovered from its loss.
    Settled,
    /// It comes from a restored copy that runs beside this group.
    OfCopy,
    /// The leader runs an older version.
    Unchecked,
}

/// The way to the leader: a node's client, or the group itself.
#[async_trait]
pub(crate) trait Contact: Allocator {
    fn seal(&self) -> Option<Seal>;

    /// The latest progress that this node knows.
    fn known_progress(&self) -> Option<Progress>;

    /// Takes over a later progress of the same run, to report it with the next call. False if there is no such call.
    fn advance(&self, progress: Progress) -> bool;

    fn hears_leader(&self) -> bool;

    /// Asks the leader. Afterwards, the known progress includes a recovery that this has caused.
    async fn verify(&self, progress: Progress, api_key: Option<&str>) -> Result<Verdict, CoordinationError>;
}

#[derive(Debug)]
pub(crate) struct Tokens<C> {
    contact: Arc<C>,
    /// The last token that this node has issued.
    own: Mutex<Option<(Progress, HeaderValue)>>,
    /// For each run, the log index up to which its tokens need no check. A later position may still be lost.
    verdicts: Mutex<BTreeMap<u64, u64>>,
    /// Lets one request at a time ask the leader, because after an election all callers bring the same run.
    asking: tokio::sync::Mutex<()>,
}

impl<C: Contact> Tokens<C> {
    pub(crate) fn of(contact: Arc<C>) -> Arc<dyn Witnesses> {
        let (own, verdicts, asking) = Default::default();
        Arc::new(Self { contact, own, verdicts, asking })
    }

    /// Whether the token's progress proves nothing that the leader won't learn from this node anyway.
    fn is_covered(&self, token: Progress) -> bool {
        let Some(known) = self.contact.known_progress() else { return false };
        if token.run == known.run {
            let token = Progress { revocations: known.revocations, ..token };
            return token <= known || self.contact.advance(token);
        }
        token.generation < known.generation
            || self.verdicts.lock().get(&token.run).is_some_and(|index| token.position.index <= *index)
    }

    /// Sorts one token into `presented`, and returns its progress if the leader must check that.
    fn sort(&self, text: &str, presented: &mut Presented) -> Option<Progress> {
        let seal = self.contact.seal();
        match Seal::read(seal, text) {
            Token::Own(progress) if !self.is_covered(progress) => {
                presented.unchecked.push(text.to_owned());
                return Some(progress);
            }
            // Before its first contact, the node can't recognize its own group's tokens.
            Token::Foreign(_) if seal.is_none() => presented.unchecked.push(text.to_owned()),
            Token::Foreign(_) => presented.foreign.push(text.to_owned()),
            Token::Own(_) | Token::Invalid => {}
        }
        None
    }

    /// Sorts the unchecked tokens again, and returns the latest progress among those that remain.
    fn sort_again(&self, presented: &mut Presented) -> Option<Progress> {
        std::mem::take(&mut presented.unchecked).iter().filter_map(|text| self.sort(text, presented)).max()
    }

    async fn ask_leader(&self, presented: &mut Presented, api_key: Option<&str>) -> Result<(), CoordinationError> {
        let _asking = self.asking.lock().await;
        for _ in 0..MAX_PRESENTED {
            let Some(progress) = self.sort_again(presented) else { break };
            if self.contact.known_progress().is_none_or(|known| known.generation.is_none()) {
                break;
            }
            let index = match self.contact.verify(progress, api_key).await? {
                Verdict::Settled => progress.position.index,
                Verdict::OfCopy => u64::MAX,
                Verdict::Unchecked => break,
            };
            let mut verdicts = self.verdicts.lock();
            if verdicts.len() == MAX_VERDICTS {
                verdicts.pop_first();
            }
            verdicts.insert(progress.run, index);
        }
        Ok(())
    }

    fn own_token(&self) -> Option<HeaderValue> {
        let progress = self.contact.known_progress()?;
        if let Some((_, token)) = self.own.lock().as_ref().filter(|(own, _)| *own == progress) {
            return Some(token.clone());
        }
        let token = self.contact.seal()?.write(progress)?;
        *self.own.lock() = Some((progress, token.clone()));
        Some(token)
    }
}

#[async_trait]
impl<C: Contact> Witnesses for Tokens<C> {
    fn examine(&self, headers: &HeaderMap) -> Presented {
        let mut presented = Presented::default();
        let is_own = |line: &HeaderValue| self.own.lock().as_ref().is_some_and(|(_, own)| own == line);
        let lines = headers.get_all(WITNESS).iter().filter(|line| !is_own(line)).filter_map(|line| line.to_str().ok());
        for text in lines.flat_map(|line| line.split(',')).take(MAX_PRESENTED) {
            self.sort(text.trim(), &mut presented);
        }
        presented
    }

    async fn check(&self, presented: &mut Presented, api_key: Option<&str>) -> Result<(), CoordinationError> {
        let leader_lost = async {
            while self.contact.hears_leader() {
                sleep(LOOK_INTERVAL).await;
            }
        };
        tokio::select! {
            biased;
            () = leader_lost => Ok(()),
            asked = timeout(CHECK_TIMEOUT, self.ask_leader(presented, api_key)) => match asked {
                Ok(asked) => asked.map_err(CoordinationError::unavailable),
                Err(_) => Err(CoordinationError::unavailable("the leader hasn't checked the caller's token in time")),
            },
        }
    }

    fn answer(&self, Presented { unchecked, foreign }: &Presented) -> Option<HeaderValue> {
        let own = self.own_token()?;
        if unchecked.is_empty() && foreign.is_empty() {
            return Some(own);
        }
        // Clients send their newest token last. One for each group is enough, because a later one has replaced or
        // checked the earlier ones.
        let seal = self.contact.seal();
        let read = |text: &String| Seal::read(seal, text);
        let latest = unchecked.iter().max_by_key(|text| if let Token::Own(it) = read(text) { Some(it) } else { None });
        let mut groups = BTreeSet::new();
        let is_newest = |text: &&String| matches!(read(text), Token::Foreign(group) if groups.insert(group));
        let others = latest.into_iter().chain(foreign.iter().rev().filter(is_newest)).take(MAX_RETURNED - 1);
        let mut all: Vec<_> = others.map(String::as_bytes).collect();
        all.reverse();
        all.push(own.as_bytes());
        HeaderValue::from_bytes(&all.join(&b',')).ok()
    }

    fn recoveries(&self) -> u64 {
        self.contact.recoveries()
    }
}
