//! Divides something scarce, such as memory or database connections, between those who send requests.
//!
//! **Invariant: no party can take what the others need.** Each owner has a share of its own. So does each address
//! without an API key, and all of these together have a limit too. A party that waits has at most its share in the
//! common queue, so parties take turns. docs/reference/limits.md has the sizes.

#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use stint_model::domain::access::OwnerId;
use stint_model::domain::rate::Client;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Who uses a share.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Party {
    /// All API keys of an owner.
    Owner(OwnerId),
    /// Requests without an API key, from one address if it is known.
    Stranger(Option<Client>),
}

/// How much there is, and how much of it one party can take.
#[derive(Clone, Copy, Debug)]
pub struct Sizes {
    /// For everybody together.
    pub total: u32,
    /// For one owner.
    pub owner: u32,
    /// For all strangers together.
    pub strangers: u32,
    /// For one stranger.
    pub stranger: u32,
}

/// Something scarce, and who uses it at the moment.
#[derive(Debug)]
pub struct Shares {
    /// What there are too many of if it is used up, such as `streams`.
    what: &'static str,
    sizes: Sizes,
    total: Arc<Semaphore>,
    strangers: Arc<Semaphore>,
    parties: Mutex<HashMap<Party, Weak<Semaphore>>>,
}

/// What a party has taken. Dropping this gives it back.
#[derive(Debug)]
pub struct Share {
    _own: OwnedSemaphorePermit,
    _strangers: Option<OwnedSemaphorePermit>,
    _total: OwnedSemaphorePermit,
}

/// Why a party got nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Busy {
    /// It has used up its own share.
    #[error("too many of your {0} are in progress; wait until some of them end")]
    Own(&'static str),
    /// Several others have used up the rest.
    #[error("too many {0} are in progress; try again shortly")]
    Others(&'static str),
}

impl From<OwnerId> for Party {
    fn from(owner: OwnerId) -> Self {
        if owner == OwnerId::ANONYMOUS { Self::Stranger(None) } else { Self::Owner(owner) }
    }
}

impl Shares {
    /// Shares of these sizes. `what` names the things that use them, for errors.
    pub fn new(what: &'static str, sizes: Sizes) -> Self {
        Self {
            what,
            sizes,
            total: semaphore(sizes.total),
            strangers: semaphore(sizes.strangers),
            parties: Mutex::default(),
        }
    }

    /// The most that the party can have. If it wants more at once, it gets this much.
    pub const fn size_of(&self, party: Party) -> u32 {
        match party {
            Party::Owner(_) => self.sizes.owner,
            Party::Stranger(_) => self.sizes.stranger,
        }
    }

    /// Takes `amount` if it is free now.
    pub fn try_take(&self, party: Party, amount: usize) -> Result<Share, Busy> {
        let (own, strangers, amount) = self.sources(party, amount);
        let common = |from: &Arc<Semaphore>| {
            Arc::clone(from).try_acquire_many_owned(amount).map_err(|_| Busy::Others(self.what))
        };
        Ok(Share {
            _own: own.try_acquire_many_owned(amount).map_err(|_| Busy::Own(self.what))?,
            _strangers: strangers.map(common).transpose()?,
            _total: common(&self.total)?,
        })
    }

    /// Waits until `amount` is free, and takes it.
    pub async fn take(&self, party: Party, amount: usize) -> Share {
        let (own, strangers, amount) = self.sources(party, amount);
        Share {
            _own: acquire(&own, amount).await,
            _strangers: match strangers {
                Some(strangers) => Some(acquire(strangers, amount).await),
                None => None,
            },
            _total: acquire(&self.total, amount).await,
        }
    }

    /// Waits for the party's turn, which is an amount of 1.
    ///
    /// # Errors
    /// [`Busy`] if it hasn't come within `patience`.
    pub async fn turn(&self, party: Party, patience: Duration) -> Result<Share, Busy> {
        let taken = tokio::time::timeout(patience, self.take(party, 1)).await;
        taken.or_else(|_| self.try_take(party, 1))
    }

    /// Runs `work` in the party's turn, on a thread on which it delays no request.
    ///
    /// # Errors
    /// [`Busy`] if the turn hasn't come within `patience`.
    pub async fn compute<T: Send + 'static>(
        &self,
        party: Party,
        patience: Duration,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Busy> {
        let turn = self.turn(party, patience).await?;
        // The thread keeps the turn, because the work continues even if the request is cancelled.
        let computing = tokio::task::spawn_blocking(move || {
            let _turn = turn;
            work()
        });
        computing.await.map_err(|_| Busy::Others(self.what))
    }

    /// What the party takes from besides the total, and how much.
    fn sources(&self, party: Party, amount: usize) -> (Arc<Semaphore>, Option<&Arc<Semaphore>>, u32) {
        let size = self.size_of(party);
        let mut parties = self.parties.lock();
        let own = parties.get(&party).and_then(Weak::upgrade).unwrap_or_else(|| {
            // Before the table grows, it forgets the parties that have nothing and wait for nothing.
            if parties.len() == parties.capacity() {
                parties.retain(|_, own| own.strong_count() > 0);
                let active = parties.len();
                parties.reserve(active);
            }
            let own = semaphore(size);
            parties.insert(party, Arc::downgrade(&own));
            own
        });
        let strangers = matches!(party, Party::Stranger(_)).then_some(&self.strangers);
        (own, strangers, u32::try_from(amount).unwrap_or(size).min(size))
    }
}

fn semaphore(size: u32) -> Arc<Semaphore> {
    Arc::new(Semaphore::new(size as usize))
}

async fn acquire(from: &Arc<Semaphore>, amount: u32) -> OwnedSemaphorePermit {
    Arc::clone(from).acquire_many_owned(amount).await.expect("it is never closed")
}
