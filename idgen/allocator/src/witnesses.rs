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

    /// Like [`Self::verify`], for a caller without a valid API key, whom the leader trusts less.
    async fn verify_without_key(&self, progress: Progress) -> Result<(), CoordinationError>;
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
    /// The same for callers without a valid API key, so that they can't delay the others.
    asking_without_key: tokio::sync::Mutex<()>,
}

impl<C: Contact> Tokens<C> {
    pub(crate) fn of(contact: Arc<C>) -> Arc<dyn Witnesses> {
        Arc::new(Self {
            contact,
            own: Mutex::default(),
            verdicts: Mutex::default(),
            asking: tokio::sync::Mutex::default(),
            asking_without_key: tokio::sync::Mutex::default(),
        })
    }

    /// Whether the token's progress proves nothing that the leader won't learn from this node anyway.
    fn is_covered(&self, token: Progress) -> bool {
        let Some(known) = self.contact.known_progress() else { return false };
        if token.run == known.run {
            let token = Progress { revocations: known.revocations, ..token };
            return token <= known || self.contact.advance(token);
        }
        self.is_settled(token, known)
    }

    /// Whether a recovery or the leader's verdict has dealt with a token of another run than the `known` one.
    fn is_settled(&self, token: Progress, known: Progress) -> bool {
        // If the clocks were rolled back too, a lost entry can be later than the recovery, which may not cover it.
        let precedes_recovery =
            token.generation < known.generation && token.position.clock_ms <= known.position.restored_at_ms;
        precedes_recovery || self.verdicts.lock().get(&token.run).is_some_and(|index| token.position.index <= *index)
    }

    /// The tokens of a request, except a line that is only this node's own token.
    fn texts_in<'a>(&self, headers: &'a HeaderMap) -> impl Iterator<Item = &'a str> {
        let is_own = |line: &HeaderValue| self.own.lock().as_ref().is_some_and(|(_, own)| own == line);
        let lines = headers.get_all(WITNESS).iter().filter(move |line| !is_own(line));
        let texts = lines.filter_map(|line| line.to_str().ok()).flat_map(|line| line.split(','));
        texts.take(MAX_PRESENTED).map(str::trim)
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
            if self.contact.known_progress().is_none() {
                break;
            }
            let index = match self.contact.verify(progress, api_key).await? {
                Verdict::Settled => progress.position.index,
                Verdict::OfCopy => u64::MAX,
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
        let token = self.contact.seal()?.write(progress);
        *self.own.lock() = Some((progress, token.clone()));
        Some(token)
    }
}

#[async_trait]
impl<C: Contact> Witnesses for Tokens<C> {
    fn examine(&self, headers: &HeaderMap) -> Presented {
        let mut presented = Presented::default();
        for text in self.texts_in(headers) {
            self.sort(text, &mut presented);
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

    async fn check_without_key(&self, headers: &HeaderMap) {
        let Some(known) = self.contact.known_progress() else { return };
        if !self.contact.hears_leader() {
            return;
        }
        // Unlike `sort`, this never takes a token's progress over. The leader would trust it as the node's own.
        let mut unchecked = BTreeSet::new();
        for text in self.texts_in(headers) {
            if let Token::Own(token) = Seal::read(self.contact.seal(), text)
                && token.run != known.run
                && !self.is_settled(token, known)
            {
                unchecked.insert(token);
            }
        }
        if unchecked.is_empty() {
            return;
        }
        let asking = async {
            let _asking = self.asking_without_key.lock().await;
            for &token in unchecked.iter().rev() {
                self.contact.verify_without_key(token).await?;
            }
            Ok::<(), CoordinationError>(())
        };
        // After a failure, the caller keeps its tokens, and sends them again with its next attempt.
        let _ = timeout(CHECK_TIMEOUT, asking).await;
    }

    fn answer(&self, Presented { unchecked, foreign }: &Presented) -> Option<HeaderValue> {
        let own = self.own_token()?;
        if unchecked.is_empty() && foreign.is_empty() {
            return Some(own);
        }
        let seal = self.contact.seal();
        let mut returned = latest_of_each_run(seal, unchecked);
        if returned.len() >= MAX_RETURNED {
            // Any of them can be the only proof of a rollback. Without the header, the caller keeps them all.
            return None;
        }
        // Clients send their newest token last. One for each other group is enough, because it has replaced or checked
        // the earlier ones.
        let mut groups = BTreeSet::new();
        for text in foreign.iter().rev() {
            if let Token::Foreign(group) = Seal::read(seal, text)
                && groups.insert(group)
            {
                returned.push(text);
            }
        }
        returned.truncate(MAX_RETURNED - 1);
        returned.reverse();
        returned.push(own.to_str().ok()?);
        HeaderValue::try_from(returned.join(",")).ok()
    }

    fn recoveries(&self) -> u64 {
        self.contact.recoveries()
    }
}

/// Of these tokens, the latest one of each run. Only within a run does a later token cover an earlier one: after a
/// rollback, the new log can grow past the entry of a token that proves the loss.
fn latest_of_each_run(seal: Option<Seal>, texts: &[String]) -> Vec<&str> {
    let mut latest: BTreeMap<u64, (Progress, &str)> = BTreeMap::new();
    for text in texts {
        if let Token::Own(progress) = Seal::read(seal, text)
            && latest.get(&progress.run).is_none_or(|(known, _)| progress > *known)
        {
            latest.insert(progress.run, (progress, text));
        }
    }
    latest.into_values().map(|(_, text)| text).collect()
}
