//! Limits what requests may use on this node: memory for their bodies, and the number of bulk requests and streams at
//! the same time.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};

use super::error::{Problem, ProblemKind};
use crate::domain::access::OwnerId;
use crate::domain::rate::Client;

/// Bytes of a body per permit.
const BYTES_PER_PERMIT: usize = 1024;
/// Memory for all bodies, in bytes. It holds 256 bodies of the default maximum size, or 64,000 ordinary ones.
const MAX_BODY_MEMORY: usize = 64 << 20;

/// The maximum number of bulk requests at the same time. Each may use about 10 MB if all of its rows fail.
const MAX_BULK_REQUESTS: usize = 8;
/// The maximum for one client.
const MAX_PER_CLIENT: usize = 4;
/// The maximum number of streams at the same time. Each keeps one of the node's connections.
const MAX_STREAMS: usize = 1000;
/// The maximum for one client.
const MAX_STREAMS_PER_CLIENT: usize = 32;
/// The maximum number of passwords that wait to be checked. That takes about two seconds.
const MAX_PASSWORD_CHECKS: usize = 64;
/// Bytes of a row per permit.
const ROW_BYTES_PER_PERMIT: usize = 8 << 10;
/// This equals the number of rows that may wait to be written. If each row uses a whole permit, they take 32 MiB.
const ROW_PERMITS: u16 = 4096;

/// The minimum average speed of a long body, in bytes a second.
const MIN_BYTES_PER_SECOND: u128 = 1024;

/// The memory for the bodies of all requests. A body that exceeds it is refused immediately.
#[derive(Debug)]
pub struct BodyBudget(Semaphore);

/// The part of the budget that one body uses.
#[derive(Debug)]
pub(super) struct BodyMemory<'a> {
    budget: &'a Semaphore,
    permit: SemaphorePermit<'a>,
}

impl Default for BodyBudget {
    fn default() -> Self {
        Self(Semaphore::new(MAX_BODY_MEMORY / BYTES_PER_PERMIT))
    }
}

impl BodyBudget {
    /// The memory of a body that has not begun to arrive.
    pub(super) fn begin(&self) -> BodyMemory<'_> {
        BodyMemory { budget: &self.0, permit: self.0.try_acquire_many(0).expect("it is never closed") }
    }
}

impl BodyMemory<'_> {
    /// Reserves memory for `bytes` in total, as they arrive. A client that announces a large body but sends nothing
    /// uses no memory.
    pub(super) fn grow_to(&mut self, bytes: usize) -> Result<(), Problem> {
        let missing = bytes.div_ceil(BYTES_PER_PERMIT).saturating_sub(self.permit.num_permits());
        let more = self.budget.try_acquire_many(u32::try_from(missing).unwrap_or(u32::MAX));
        self.permit.merge(
            more.map_err(|_| {
                Problem::new(ProblemKind::Overloaded, "too many bodies are being read; try again shortly")
            })?,
        );
        Ok(())
    }
}

/// The client of a long request: the owner of its API key or, without a key, its address.
pub(super) type LongClient = (OwnerId, Option<Client>);

/// Places for long requests. One client can't take all of them.
#[derive(Debug)]
pub struct Places {
    /// The client of each request in progress.
    taken: Arc<Mutex<Vec<LongClient>>>,
    /// What these requests are called.
    name: &'static str,
    total: usize,
    per_client: usize,
}

/// The place of a long request. Dropping this frees it.
#[derive(Debug)]
pub(super) struct Place {
    taken: Arc<Mutex<Vec<LongClient>>>,
    client: LongClient,
}

/// The limits that all bulk requests share.
#[derive(Debug)]
pub struct BulkCapacity {
    pub(super) places: Places,
    memory: Arc<Semaphore>,
}

/// A row, and the memory that is reserved for it until it is done.
#[derive(Debug)]
pub(super) struct BufferedRow {
    pub(super) text: Vec<u8>,
    pub(super) memory: OwnedSemaphorePermit,
}

impl Places {
    /// Places for responses that stay open.
    pub fn for_streams() -> Self {
        Self::new("streams", MAX_STREAMS, MAX_STREAMS_PER_CLIENT)
    }

    /// Places for visitors who send the password of a link.
    pub fn for_passwords() -> Self {
        Self::new("password checks", MAX_PASSWORD_CHECKS, MAX_PER_CLIENT)
    }

    fn new(name: &'static str, total: usize, per_client: usize) -> Self {
        Self { taken: Arc::default(), name, total, per_client }
    }

    /// Takes a place for a request of `client`.
    pub(super) fn take(&self, client: LongClient) -> Result<Place, Problem> {
        let (mut taken, name) = (self.taken.lock(), self.name);
        let own = taken.iter().filter(|other| **other == client).count();
        if own >= self.per_client {
            let detail = format!("{own} of your {name} are in progress; wait until one of them ends");
            return Err(Problem::new(ProblemKind::Overloaded, detail));
        }
        if taken.len() >= self.total {
            let detail = format!("too many {name} are in progress; try again shortly");
            return Err(Problem::new(ProblemKind::Overloaded, detail));
        }
        taken.push(client);
        Ok(Place { taken: Arc::clone(&self.taken), client })
    }
}

impl Default for BulkCapacity {
    fn default() -> Self {
        let places = Places::new("bulk requests", MAX_BULK_REQUESTS, MAX_PER_CLIENT);
        Self { places, memory: Arc::new(Semaphore::new(ROW_PERMITS.into())) }
    }
}

impl BulkCapacity {
    /// Waits until there is memory for a row.
    pub(super) async fn buffer(&self, text: Vec<u8>) -> BufferedRow {
        // The settings may allow a row that is larger than this memory. It then uses all of it.
        let permits = u16::try_from(text.len().div_ceil(ROW_BYTES_PER_PERMIT)).unwrap_or(u16::MAX).min(ROW_PERMITS);
        let memory = Arc::clone(&self.memory).acquire_many_owned(permits.into()).await.expect("it is never closed");
        BufferedRow { text, memory }
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut taken = self.taken.lock();
        if let Some(at) = taken.iter().position(|client| *client == self.client) {
            taken.swap_remove(at);
        }
    }
}

/// Checks how fast a client sends or reads a long body.
#[derive(Debug)]
pub(super) struct Pace {
    /// How long the client may take before its speed counts.
    grace: Duration,
    waited: Duration,
    bytes: usize,
}

impl Pace {
    /// For a transfer that has not begun.
    pub(super) const fn new(grace: Duration) -> Self {
        Self { grace, waited: Duration::ZERO, bytes: 0 }
    }

    /// Records how long the server waited for the client, and how many bytes were transferred. Returns false if the
    /// client is too slow.
    pub(super) fn keeps_up(&mut self, waited: Duration, bytes: usize) -> bool {
        self.waited += waited;
        self.bytes += bytes;
        let least = MIN_BYTES_PER_SECOND * self.waited.saturating_sub(self.grace).as_millis() / 1000;
        self.bytes as u128 >= least
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_client_cannot_take_all_places() {
        let room = BulkCapacity::default().places;
        let [one, two, three] = [1, 2, 3].map(|owner| (OwnerId(owner), None));
        let mut places: Vec<_> = (0..MAX_PER_CLIENT).map(|_| room.take(one).unwrap()).collect();
        assert!(room.take(one).is_err());
        places.extend((0..MAX_BULK_REQUESTS - MAX_PER_CLIENT).map(|_| room.take(two).unwrap()));
        assert!(room.take(three).is_err());
        drop(places.remove(0));
        assert!(room.take(two).is_err(), "a client that uses all of its places gets no more");
        assert!(room.take(three).is_ok());
        let home = |address| (OwnerId::ANONYMOUS, Some(Client::V4(address)));
        places.clear();
        places.extend((0..MAX_PER_CLIENT).map(|_| room.take(home(1)).unwrap()));
        assert!(room.take(home(1)).is_err() && room.take(home(2)).is_ok(), "without a key, the address counts");
    }

    #[test]
    fn a_body_reserves_memory_as_it_arrives() {
        let budget = BodyBudget::default();
        let free = || budget.0.available_permits();
        let (all, mut body) = (free(), budget.begin());
        assert_eq!(free(), all);
        for bytes in 1..=2048 {
            body.grow_to(bytes).unwrap();
        }
        assert_eq!(free(), all - 2);
        assert!(body.grow_to(MAX_BODY_MEMORY + 1).is_err());
        drop(body);
        assert_eq!(free(), all);
    }

    #[test]
    fn a_client_must_keep_up_after_the_grace_period() {
        let mut pace = Pace::new(Duration::from_secs(10));
        assert!(pace.keeps_up(Duration::from_secs(10), 0));
        assert!(pace.keeps_up(Duration::from_secs(5), 5 * 1024));
        assert!(!pace.keeps_up(Duration::from_secs(8), 1));
    }
}
