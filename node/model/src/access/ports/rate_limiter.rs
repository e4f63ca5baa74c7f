//! Counts the actions of clients against their allowances.

use std::time::Duration;

use async_trait::async_trait;

use crate::access::rate::Client;

/// The result of taking from a client's allowance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Taken {
    /// How many actions are allowed.
    pub granted: u32,
    /// How many actions are left.
    pub left: u32,
    /// The time until the next action is available.
    pub next: Duration,
}

/// The allowances of all clients for one policy. It never fails: a limiter that can't reach Redis decides on its own.
#[async_trait]
pub trait RateLimiter: Send + Sync + std::fmt::Debug + 'static {
    /// Takes `wanted` actions from the client's allowance, or as many as are left.
    async fn take(&self, client: Client, wanted: u32) -> Taken;

    /// Charges the client for an action that already happened. If the allowance is used up, nothing is granted, and the
    /// client goes into debt, which later refills pay off. The debt is never more than the whole allowance.
    async fn charge(&self, client: Client) -> Taken;
}
