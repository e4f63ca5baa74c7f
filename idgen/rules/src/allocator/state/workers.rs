//! Leases the worker IDs of one pool, with which processes create Snowflake IDs on their own.
//!
//! Two processes repeat each other's IDs if they use the same worker ID with the same timestamp. A lease that merely
//! expires can't prevent that, because a process that was paused, or whose clock is wrong, doesn't know that it has
//! expired. So a lease names the timestamps that its holder may put into IDs, the *window* `[not_before, lease_until)`,
//! and the holder checks each ID against it. The state keeps only the last lease of each worker ID.
//!
//! **Invariant: the windows of a worker ID never overlap between leases.** This holds because a lease begins at or
//! after the end of the worker ID's previous lease, even if that one was released early, and because only the latest
//! lease of a worker ID can be renewed. All other code here handles retries and a fair order.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::holders::{bounded_label, label_is_bounded};
use super::{HOLDER_TTL, State};
use crate::allocator::{HolderId, LeaseId, Refusal, Reply, WorkerLease};
use crate::snowflake::{Epoch, WORKERS, WorkerId, WorkerRange};

/// The shortest lease. It leaves time for an election and some retries before a renewal is due. Otherwise every holder
/// would stop when the leader fails.
pub const MIN_WORKER_LEASE: Duration = Duration::from_secs(10);

/// The longest lease. If a holder is killed, nobody can use its worker ID until the lease ends.
pub const MAX_WORKER_LEASE: Duration = Duration::from_hours(1);

/// How far in the future a lease can begin. With a longer wait, a holder would block a worker ID that it can't use yet.
/// A client that repeatedly leases and releases could also push all windows far into the future.
pub const MAX_WORKER_WAIT: Duration = Duration::from_mins(1);

/// How many holders' last requests the pool `snowflake` remembers. Above this, the least recently seen holder is
/// forgotten. The limit exceeds the number of worker IDs, so that refused requests are remembered too.
pub const MAX_WORKER_HOLDERS: usize = 4 * WORKERS as usize;

const MIN_LEASE_MS: u64 = MIN_WORKER_LEASE.as_secs() * 1_000;
const MAX_LEASE_MS: u64 = MAX_WORKER_LEASE.as_secs() * 1_000;
pub(super) const MAX_WAIT_MS: u64 = MAX_WORKER_WAIT.as_secs() * 1_000;
const HOLDER_TTL_MS: u64 = HOLDER_TTL.as_secs() * 1_000;

/// How the worker IDs of the pool `snowflake` were used.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WorkerTotals {
    /// Granted leases.
    pub granted: u64,
    /// Renewals of leases.
    pub renewed: u64,
    /// Leases that their holders released, or replaced by another one.
    pub released: u64,
    /// Leases that have neither been released nor expired.
    pub live: u64,
    /// Worker IDs that were leased at least once.
    pub used_workers: u64,
}

/// The last lease of a worker ID, for display.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WorkerStatus<'a> {
    /// The worker ID.
    pub worker: WorkerId,
    /// The lease's number.
    pub lease: LeaseId,
    /// The holder.
    pub holder: HolderId,
    /// The holder's display name, such as a host name.
    pub label: &'a str,
    /// The first Unix millisecond of the lease.
    pub not_before_ms: u64,
    /// One past the lease's last Unix millisecond.
    pub lease_until_ms: u64,
}

/// The last lease of every worker ID, and the last reply to each holder.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::allocator) struct Workers {
    last_lease: u64,
    renewed: u64,
    released: u64,
    /// The last lease of each worker ID, indexed by worker ID. IDs that were never leased have [`Slot::UNUSED`], or lie
    /// beyond the end.
    slots: Vec<Slot>,
    requests: BTreeMap<HolderId, LastRequest>,
}

/// The current time and the pool's settings, with which a request for a lease is decided.
#[derive(Clone, Copy, Debug)]
pub(super) struct LeaseContext {
    pub(super) now_ms: u64,
    /// No new worker lease begins before this Unix millisecond.
    pub(super) earliest_ms: u64,
    pub(super) range: WorkerRange,
    pub(super) epoch: Epoch,
    pub(super) most_holders: usize,
}

/// The last lease of a worker ID.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Slot {
    lease: LeaseId,
    holder: HolderId,
    label: String,
    not_before_ms: u64,
    /// The end of the lease, in Unix milliseconds. It never decreases, even with a new lease of the worker ID.
    lease_until_ms: u64,
    released: bool,
}

/// A holder's last request for a lease, and the reply.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct LastRequest {
    seen_ms: u64,
    request: u64,
    duration_ms: u64,
    reply: Reply,
}

impl State {
    /// The totals of all leases of the pool `snowflake` so far.
    pub fn worker_totals(&self) -> WorkerTotals {
        let Workers { last_lease, renewed, released, .. } = self.workers;
        WorkerTotals {
            granted: last_lease,
            renewed,
            released,
            live: self.worker_leases().count() as u64,
            used_workers: self.last_worker_leases().count() as u64,
        }
    }

    /// The live leases of the pool `snowflake`, sorted by worker ID.
    pub fn worker_leases(&self) -> impl Iterator<Item = WorkerStatus<'_>> {
        self.workers.last_leases(self.clock_ms).filter(|(_, is_live)| *is_live).map(|(status, _)| status)
    }

    /// The last lease of every worker ID that the pool `snowflake` ever leased, live or not, sorted by worker ID. No
    /// earlier lease of a worker ID ends later.
    pub fn last_worker_leases(&self) -> impl Iterator<Item = WorkerStatus<'_>> {
        self.workers.last_leases(self.clock_ms).map(|(status, _)| status)
    }
}

impl Workers {
    /// The number of the last lease.
    pub(in crate::allocator) const fn last_lease(&self) -> LeaseId {
        LeaseId(self.last_lease)
    }

    /// The last lease of every worker ID that had one, and whether it is live.
    pub(in crate::allocator) fn last_leases(&self, now_ms: u64) -> impl Iterator<Item = (WorkerStatus<'_>, bool)> {
        (0..).zip(&self.slots).filter(|(_, slot)| **slot != Slot::UNUSED).filter_map(move |(number, slot)| {
            let Slot { lease, holder, ref label, not_before_ms, lease_until_ms, .. } = *slot;
            let worker = WorkerId::new(number).ok()?;
            Some((WorkerStatus { worker, lease, holder, label, not_before_ms, lease_until_ms }, slot.is_live(now_ms)))
        })
    }

    /// Replies to a request for a worker ID. A new request number gets a decision, the last number gets the same reply
    /// again, and lower numbers are refused as stale. As with grants, refusals are remembered too.
    pub(super) fn request(
        &mut self,
        context: LeaseContext,
        (holder, label): (HolderId, &str),
        request: u64,
        duration_ms: u64,
    ) -> Result<Reply, Refusal> {
        self.forget_silent(context.now_ms);
        let known = self.touch(holder, context.now_ms);
        let last = known.map_or(0, |known| known.request);
        if request < last || request == 0 {
            return Err(Refusal::StaleRequest { last });
        }
        if let Some(known) = known
            && known.request == request
        {
            let same = known.duration_ms == duration_ms;
            return if same { Ok(known.reply.clone()) } else { Err(Refusal::RequestReused(request)) };
        }
        let leased = self.lease(context, holder, label, duration_ms);
        let reply = leased.map_or_else(Reply::Refused, |lease| context.reply(lease, Reply::WorkerLeased));
        let last = LastRequest { seen_ms: context.now_ms, request, duration_ms, reply: reply.clone() };
        self.answer(holder, last, context.most_holders);
        Ok(reply)
    }

    /// Moves the end of a live lease. It never moves back, so a late retry does no harm.
    pub(super) fn renew(
        &mut self,
        context: LeaseContext,
        holder: HolderId,
        (worker, lease): (WorkerId, LeaseId),
        duration_ms: u64,
    ) -> Result<Reply, Refusal> {
        check_duration(duration_ms)?;
        let now_ms = context.now_ms;
        self.touch(holder, now_ms);
        let slot = self.slot(holder, worker, lease)?;
        // The pool may have been resized. A worker ID that it no longer has must expire, so that others can use it.
        if !slot.is_live(now_ms) || !context.range.contains(worker) {
            return Err(Refusal::LeaseNotLive(lease));
        }
        // If the window hasn't begun yet, the duration counts from its beginning.
        let from_ms = slot.not_before_ms.max(now_ms);
        slot.lease_until_ms = slot.lease_until_ms.max(from_ms.saturating_add(duration_ms));
        let renewed = slot.granted(worker, now_ms);
        self.renewed = self.renewed.saturating_add(1);
        Ok(context.reply(renewed, Reply::WorkerRenewed))
    }

    /// Releases a worker ID before its lease ends. Repeating it succeeds.
    ///
    /// The window keeps its end, so the next lease still begins after it. The holder's clock may have been ahead, and
    /// then it has already used timestamps that still lie in the future for the allocators.
    pub(super) fn release(
        &mut self,
        now_ms: u64,
        holder: HolderId,
        (worker, lease): (WorkerId, LeaseId),
    ) -> Result<Reply, Refusal> {
        self.touch(holder, now_ms);
        let slot = self.slot(holder, worker, lease)?;
        if slot.is_live(now_ms) {
            slot.released = true;
            self.released += 1;
        }
        Ok(Reply::WorkerReleased)
    }

    /// Ends all leases at `now_ms`, which may be earlier than their timestamps.
    pub(super) fn end_all(&mut self, now_ms: u64) {
        for slot in self.slots.iter_mut().filter(|slot| slot.is_live(now_ms)) {
            slot.released = true;
        }
        for last in self.requests.values_mut() {
            last.seen_ms = last.seen_ms.min(now_ms);
        }
    }

    /// Keeps a worker ID without a live lease from being leased for times before `until_ms`, by recording a released
    /// lease that ends then. An import uses this for the leases of the old group.
    pub(super) fn block(&mut self, number: u16, until_ms: u64) {
        if self.slots.get(usize::from(number)).map_or(0, |slot| slot.lease_until_ms) < until_ms {
            self.last_lease += 1;
            let lease = LeaseId(self.last_lease);
            self.put(number, Slot { lease, lease_until_ms: until_ms, released: true, ..Slot::UNUSED });
        }
    }

    fn put(&mut self, number: u16, slot: Slot) {
        let index = usize::from(number);
        self.slots.resize(self.slots.len().max(index + 1), Slot::UNUSED);
        self.slots[index] = slot;
    }

    /// Leases the worker ID that was free longest. This releases the holder's previous lease.
    fn lease(
        &mut self,
        context: LeaseContext,
        holder: HolderId,
        label: &str,
        duration_ms: u64,
    ) -> Result<WorkerLease, Refusal> {
        check_duration(duration_ms)?;
        let now_ms = context.now_ms;
        let (number, free_at_ms) = self.longest_free(context.range, now_ms)?;
        let not_before_ms = free_at_ms.max(context.earliest_ms);
        let lease_until_ms =
            not_before_ms.checked_add(duration_ms).ok_or(Refusal::NoWorkerFree { free_at_ms: u64::MAX })?;
        let worker = WorkerId::new(number).expect("a range has only worker IDs");
        self.release_previous(holder, now_ms);
        self.last_lease += 1;
        let lease = LeaseId(self.last_lease);
        let label = bounded_label(label);
        let slot = Slot { lease, holder, label, not_before_ms, lease_until_ms, released: false };
        let granted = slot.granted(worker, now_ms);
        self.put(number, slot);
        Ok(granted)
    }

    /// The worker ID to lease next, and the first millisecond that it can be used for. A worker ID that was never used
    /// comes first, otherwise the one whose last window ended first.
    ///
    /// A worker ID is free as soon as it is released, but its next window begins only where the last one ends. The
    /// earliest end therefore gives the new holder the shortest wait, and usually none.
    fn longest_free(&self, range: WorkerRange, now_ms: u64) -> Result<(u16, u64), Refusal> {
        let unused = Slot::UNUSED;
        let slots = || range.numbers().map(|number| (number, self.slots.get(usize::from(number)).unwrap_or(&unused)));
        let by_end = |(number, slot): (u16, &Slot)| (slot.lease_until_ms, number);
        let free = slots().filter(|(_, slot)| !slot.is_live(now_ms)).map(by_end).min();
        match free {
            Some((end_ms, number)) if end_ms.saturating_sub(now_ms) <= MAX_WAIT_MS => Ok((number, end_ms.max(now_ms))),
            _ => {
                let first_end_ms = slots().map(|(_, slot)| slot.lease_until_ms).min();
                Err(Refusal::NoWorkerFree { free_at_ms: first_end_ms.unwrap_or(now_ms) })
            }
        }
    }

    fn release_previous(&mut self, holder: HolderId, now_ms: u64) {
        for slot in self.slots.iter_mut().filter(|slot| slot.holder == holder && slot.is_live(now_ms)) {
            slot.released = true;
            self.released += 1;
        }
    }

    /// The worker ID's slot, if `lease` is its last lease and belongs to `holder`.
    fn slot(&mut self, holder: HolderId, worker: WorkerId, lease: LeaseId) -> Result<&mut Slot, Refusal> {
        let slot = self.slots.get_mut(usize::from(worker.get()));
        slot.filter(|slot| slot.lease == lease && slot.holder == holder).ok_or(Refusal::LeaseNotLive(lease))
    }

    fn touch(&mut self, holder: HolderId, now_ms: u64) -> Option<&LastRequest> {
        let known = self.requests.get_mut(&holder)?;
        known.seen_ms = now_ms;
        Some(known)
    }

    /// Remembers a holder's last request. If that makes too many holders, forgets the one that was silent longest.
    fn answer(&mut self, holder: HolderId, last: LastRequest, most_holders: usize) {
        self.requests.insert(holder, last);
        if self.requests.len() > most_holders {
            let longest_silent = self.requests.iter().map(|(&holder, last)| (last.seen_ms, holder)).min();
            if let Some((_, holder)) = longest_silent {
                self.requests.remove(&holder);
            }
        }
    }

    /// Forgets the holders that sent no request for [`HOLDER_TTL`]. Scanning all holders is cheap, because their number
    /// is limited and a process sends only one request per start.
    fn forget_silent(&mut self, now_ms: u64) {
        self.requests.retain(|_, last| now_ms.saturating_sub(last.seen_ms) < HOLDER_TTL_MS);
    }

    /// Checks the invariants of decoded data. The error names the broken invariant.
    pub(super) fn check(&self, now_ms: u64, most_holders: usize) -> Result<(), &'static str> {
        if self.slots.len() > usize::from(WORKERS) || self.requests.len() > most_holders {
            return Err("there are too many worker IDs or holders");
        }
        let mut leases = std::collections::BTreeSet::new();
        let latest_end_ms = now_ms.saturating_add(MAX_WAIT_MS + MAX_LEASE_MS);
        for slot in self.slots.iter().filter(|slot| **slot != Slot::UNUSED) {
            if slot.lease.0 == 0 || slot.lease.0 > self.last_lease || !leases.insert(slot.lease) {
                return Err("a lease has a number that was not assigned yet, or that another lease has");
            }
            let is_window = slot.not_before_ms < slot.lease_until_ms && slot.lease_until_ms <= latest_end_ms;
            if !is_window || !label_is_bounded(&slot.label) {
                return Err("a lease's window or label is out of bounds");
            }
        }
        if self.released > self.last_lease {
            return Err("the totals of leases do not add up");
        }
        self.requests.iter().try_for_each(|(&holder, last)| self.check_request(holder, last, now_ms))
    }

    fn check_request(&self, holder: HolderId, last: &LastRequest, now_ms: u64) -> Result<(), &'static str> {
        let is_answer = match &last.reply {
            Reply::WorkerLeased(it) | Reply::WorkerWithEpoch { lease: it, .. } => {
                it.holder == holder && it.lease.0 <= self.last_lease
            }
            Reply::Refused(_) => true,
            _ => false,
        };
        if last.request == 0 || last.seen_ms > now_ms || !is_answer {
            return Err("a holder's last request for a worker ID, or the reply, is invalid");
        }
        Ok(())
    }
}

impl LeaseContext {
    /// Wraps a lease in a reply. With the default epoch, uses the variant `plain`, which all versions can read.
    fn reply(self, lease: WorkerLease, plain: fn(WorkerLease) -> Reply) -> Reply {
        if self.epoch == Epoch::default() { plain(lease) } else { Reply::WorkerWithEpoch { lease, epoch: self.epoch } }
    }
}

impl Slot {
    /// The slot of a worker ID that was never leased.
    const UNUSED: Self = Self {
        lease: LeaseId(0),
        holder: HolderId(0),
        label: String::new(),
        not_before_ms: 0,
        lease_until_ms: 0,
        released: false,
    };

    const fn is_live(&self, now_ms: u64) -> bool {
        !self.released && now_ms < self.lease_until_ms
    }

    const fn granted(&self, worker: WorkerId, now_ms: u64) -> WorkerLease {
        let Self { lease, holder, not_before_ms, lease_until_ms, .. } = *self;
        WorkerLease { worker, lease, holder, stamped_at_ms: now_ms, not_before_ms, lease_until_ms }
    }
}

fn check_duration(duration_ms: u64) -> Result<(), Refusal> {
    if (MIN_LEASE_MS..=MAX_LEASE_MS).contains(&duration_ms) {
        return Ok(());
    }
    Err(Refusal::BadLeaseDuration { shortest_ms: MIN_LEASE_MS, longest_ms: MAX_LEASE_MS })
}

#[cfg(test)]
mod tests;
