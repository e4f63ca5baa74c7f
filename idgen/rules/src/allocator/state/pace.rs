//! Rate-limits requests for IDs, so that a namespace never grants more IDs than a restore would skip.
//!
//! A restore knows only the age of its backup. It skips a fixed number of IDs, many for each millisecond of the first
//! hour, and fewer for each later one (`skips`). Without a limit, a few very large requests could outrun that, and
//! their IDs would be granted again after a restore. So each namespace has a token bucket for each of the two rates,
//! and a request must fit into both. If it doesn't, the leader answers with the time after which it will.
//!
//! Only the leader does this, before it adds a command to the log. The buckets aren't part of the state, so a new
//! leader assumes the worst: that all IDs of a namespace were granted just now. They are filled by the monotonic clock,
//! so a wrong wall clock can't stop requests or let more of them through.
//!
//! **Invariant: between any two moments, a namespace grants and skips no more IDs than the restore of a backup from the
//! first moment would skip at the second.**
//!
//! `links` isn't throttled. Its keys are used only as fast as the database stores links, however large the blocks are.
//! Nor is a periodic namespace, because a restore pauses it instead of skipping.

use std::collections::BTreeMap;
use std::time::Duration;

use super::skips::{HOUR_MS, PER_MS, RESTORED, RESTORED_PER_MS, RESTORED_PER_MS_AT_FIRST};
use super::{MAX_NAMESPACES, Restores, State};
use crate::allocator::{Command, NamespaceName, NamespaceSpec, Refusal, Reply};

/// The burst size of a namespace's rate limit, and therefore the maximum number of IDs for one command.
pub const MAX_IDS_AT_ONCE: u64 = 100_000_000;

/// The capacity and the refill rate of a token bucket, in IDs.
#[derive(Clone, Copy, Debug)]
struct Bucket {
    size: u64,
    per_ms: u64,
}

/// The short-term and the long-term token bucket. Both refill one percent more slowly than a restore's skip grows, and
/// hold fewer IDs than the skip allows. That leaves room for clocks that differ by a second or drift, and for the IDs
/// that each start skips.
const BUCKETS: [Bucket; 2] = [
    Bucket { size: MAX_IDS_AT_ONCE, per_ms: RESTORED_PER_MS_AT_FIRST },
    Bucket { size: HOUR_MS * RESTORED_PER_MS_AT_FIRST, per_ms: RESTORED_PER_MS / 100 * 99 },
];
const _: () = assert!(MAX_IDS_AT_ONCE < RESTORED && BUCKETS[1].per_ms + PER_MS < RESTORED_PER_MS);

/// The leader's rate limiter for IDs, with two token buckets per namespace. Create a new `Pace` for each term.
#[derive(Clone, Debug)]
pub struct Pace {
    /// The state's record of restores when the buckets were created. A further restore resets the buckets.
    restores: Restores,
    /// The tokens charged for the IDs that restores have skipped. Each namespace's buckets start that much emptier.
    skipped: UsedTokens,
    namespaces: BTreeMap<NamespaceName, UsedTokens>,
    /// The highest limit that a command of this term has asked for, in each namespace. Until that command is applied, the
    /// state has the old limit, by which a large request would seem to get few IDs or none, and would pass uncounted.
    /// If the limit is lowered again, a request is at worst charged for more IDs than it gets.
    raised_limits: BTreeMap<NamespaceName, u64>,
}

/// How many tokens (IDs) were used up in each of the two buckets at the monotonic time `at_ms`.
#[derive(Clone, Copy, Debug)]
struct UsedTokens {
    ids: [u64; 2],
    at_ms: u64,
}

impl Pace {
    /// Creates the buckets for a leader that has applied all entries of earlier terms. `monotonic` is the time of a
    /// clock that never goes back, the same clock for all calls.
    pub fn new(state: &State, monotonic: Duration) -> Self {
        // Skipped IDs cost tokens like granted IDs. A second restore of the same backup skips only slightly further
        // than the first did, and must still pass all IDs that were granted in between.
        let restores = state.restores;
        let skipped = UsedTokens { ids: [0; 2], at_ms: restores.at_ms }.plus(restores.skipped).refilled(state.clock_ms);
        let skipped = UsedTokens { at_ms: millis(monotonic), ..skipped };
        Self { restores, skipped, namespaces: BTreeMap::new(), raised_limits: BTreeMap::new() }
    }

    /// Applies the rate limit. Returns a reply if the command must not be added to the log now, and otherwise counts
    /// its IDs as granted. Caps a request for a block at [`MAX_IDS_AT_ONCE`], in the same way for each retry.
    pub fn hold_back(&mut self, state: &State, command: &mut Command, monotonic: Duration) -> Option<Reply> {
        if self.restores != state.restores {
            *self = Self::new(state, monotonic);
        }
        if let Command::RaiseLimit { namespace, limit } = command
            && state.namespaces.contains_key(namespace)
        {
            let highest = self.raised_limits.entry(namespace.clone()).or_default();
            *highest = (*limit).max(*highest);
        }
        let (name, ids) = ids_of(command, |name| self.ids_left(state, name))?;
        // The short-term bucket never holds this many tokens, so waiting wouldn't help.
        if ids > MAX_IDS_AT_ONCE {
            return Some(Reply::Refused(Refusal::TooManyAtOnce(MAX_IDS_AT_ONCE)));
        }
        // Evict the buckets of unknown namespaces. Such names get buckets too, because an earlier command of the same
        // log entry may create them.
        if self.namespaces.len() > 2 * MAX_NAMESPACES as usize {
            self.namespaces.retain(|name, _| state.namespaces.contains_key(name));
        }
        // At a namespace's first request in this term, charge everything that it has ever granted, at most until the
        // buckets are empty. If they started full, each election would allow another burst.
        let granted = state.namespaces.get(name).map_or(0, |namespace| namespace.totals.granted);
        let used = self.namespaces.entry(name.clone()).or_insert_with(|| self.skipped.plus(granted));
        *used = used.refilled(millis(monotonic));
        let ms = used.wait_ms(ids);
        if ms > 0 {
            return Some(Reply::Wait { ms });
        }
        *used = used.plus(ids);
        None
    }

    /// How many IDs a namespace can have left when the next command is applied.
    fn ids_left(&self, state: &State, name: &NamespaceName) -> u64 {
        // An unknown namespace may be created by an earlier command of the same log entry, with any size.
        let Some(namespace) = state.namespaces.get(name) else { return u64::MAX };
        let raised = self.raised_limits.get(name).copied().unwrap_or(0);
        let spec = NamespaceSpec { limit: namespace.spec.limit.max(raised), ..namespace.spec };
        spec.counter_limit().saturating_sub(namespace.floor)
    }
}

/// The namespace from which a command takes IDs, and how many it can get at most. `None` if the command isn't
/// rate-limited.
///
/// A grant shrinks to what the namespace has left, so it is charged for no more than that. A take gets all of its IDs
/// or none. If it asks for more than are left, the state machine refuses it as `Exhausted`, and no floor moves, so it
/// is exempt. Otherwise the client would be told to wait for IDs that it can never get, or get the wrong refusal, and
/// the command would use up tokens that other requests need.
fn ids_of(command: &mut Command, left: impl Fn(&NamespaceName) -> u64) -> Option<(&NamespaceName, u64)> {
    match command {
        Command::Grant { namespace, want, .. } | Command::GrantScrambled { namespace, want, .. }
            if !namespace.is_links() =>
        {
            *want = MAX_IDS_AT_ONCE.min(*want);
            let ids = left(namespace).min(*want);
            Some((namespace, ids))
        }
        Command::Take { namespace, count }
        | Command::TakeCompact { namespace, count }
        | Command::TakeScrambled { namespace, count, .. }
            if !namespace.is_links() && *count <= left(namespace) =>
        {
            Some((namespace, *count))
        }
        _ => None,
    }
}

impl UsedTokens {
    /// Takes `ids` more tokens from both buckets, at most until they are empty.
    fn plus(self, ids: u64) -> Self {
        Self { ids: [0, 1].map(|n| self.ids[n].saturating_add(ids).min(BUCKETS[n].size)), ..self }
    }

    fn refilled(self, now_ms: u64) -> Self {
        let ms = now_ms.saturating_sub(self.at_ms);
        let ids = [0, 1].map(|n| self.ids[n].saturating_sub(ms.saturating_mul(BUCKETS[n].per_ms)));
        Self { ids, at_ms: self.at_ms + ms }
    }

    /// The time until both buckets have `ids`.
    fn wait_ms(self, ids: u64) -> u64 {
        let wait = |n: usize| (self.ids[n] + ids).saturating_sub(BUCKETS[n].size).div_ceil(BUCKETS[n].per_ms);
        wait(0).max(wait(1))
    }
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
