//! Divides a scarce resource, such as memory or database connections, fairly between clients, with semaphores.
//!
//! **Invariant: no client can starve the others.** Each owner has its own limit, its *share*. So does each IP address
//! without an API key, and all anonymous clients together have a limit too. A client can queue for the global semaphore
//! with at most its share, so waiting clients alternate. docs/reference/limits.md has the sizes.

#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use stint_model::access::OwnerId;
use stint_model::access::rate::Client;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// A client that has its own limit on a shared resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Party {
    /// All API keys of an owner.
    Owner(OwnerId),
    /// Requests without an API key, from one address if it is known.
    Stranger(Option<Client>),
}

/// The limits on a shared resource, in permits.
#[derive(Clone, Copy, Debug)]
pub struct Sizes {
    /// The limit for all clients together.
    pub total: u32,
    /// The limit for one owner.
    pub owner: u32,
    /// The limit for all clients without an API key together.
    pub strangers: u32,
    /// The limit for one IP address without an API key.
    pub stranger: u32,
}

/// The semaphores that limit the use of one resource, per client and in total.
#[derive(Debug)]
pub struct Shares {
    /// A plural noun for error messages, such as `streams` in "too many streams are in progress".
    what: &'static str,
    sizes: Sizes,
    total: Arc<Semaphore>,
    strangers: Arc<Semaphore>,
    parties: Mutex<HashMap<Party, Weak<Semaphore>>>,
}

/// The permits that a client holds. Dropping this releases them.
#[derive(Debug)]
pub struct Share {
    _own: OwnedSemaphorePermit,
    _strangers: Option<OwnedSemaphorePermit>,
    _total: OwnedSemaphorePermit,
}

/// Why a client got no permits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Busy {
    /// The client has reached its own limit.
    #[error("too many of your {0} are in progress; wait until some of them end")]
    Own(&'static str),
    /// Other clients hold the remaining permits.
    #[error("too many {0} are in progress; try again shortly")]
    Others(&'static str),
}

impl From<OwnerId> for Party {
    fn from(owner: OwnerId) -> Self {
        if owner == OwnerId::ANONYMOUS { Self::Stranger(None) } else { Self::Owner(owner) }
    }
}

impl Shares {
    /// Creates the semaphores. `what` is a plural noun for error messages, such as `streams`.
    pub fn new(what: &'static str, sizes: Sizes) -> Self {
        Self {
            what,
            sizes,
            total: semaphore(sizes.total),
            strangers: semaphore(sizes.strangers),
            parties: Mutex::default(),
        }
    }

    /// The most permits that `party` can hold. Larger requests are capped at this number.
    pub const fn size_of(&self, party: Party) -> u32 {
        match party {
            Party::Owner(_) => self.sizes.owner,
            Party::Stranger(_) => self.sizes.stranger,
        }
    }

    /// Acquires `amount` permits, or fails without waiting.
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

    /// Waits for `amount` permits.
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

    /// Waits for one permit.
    ///
    /// # Errors
    /// [`Busy`] after the timeout `patience`.
    pub async fn acquire(&self, party: Party, patience: Duration) -> Result<Share, Busy> {
        let taken = tokio::time::timeout(patience, self.take(party, 1)).await;
        taken.or_else(|_| self.try_take(party, 1))
    }

    /// Acquires one permit, and runs `work` on a blocking thread, where it delays no request.
    ///
    /// # Errors
    /// [`Busy`] if no permit is free within `patience`.
    pub async fn compute<T: Send + 'static>(
        &self,
        party: Party,
        patience: Duration,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Busy> {
        let permit = self.acquire(party, patience).await?;
        // The thread holds the permit, because the work continues even if the request is cancelled.
        let computing = tokio::task::spawn_blocking(move || {
            let _permit = permit;
            work()
        });
        computing.await.map_err(|_| Busy::Others(self.what))
    }

    /// Returns the party's own semaphore, the common semaphore of anonymous clients if it applies, and `amount` capped
    /// at the party's limit.
    fn sources(&self, party: Party, amount: usize) -> (Arc<Semaphore>, Option<&Arc<Semaphore>>, u32) {
        let size = self.size_of(party);
        let mut parties = self.parties.lock();
        let own = parties.get(&party).and_then(Weak::upgrade).unwrap_or_else(|| {
            // Before the map grows, remove the parties that neither hold permits nor wait for any.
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
