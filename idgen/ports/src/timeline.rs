//! The database's timeline: a number that Postgres raises at each failover. With it, nodes recognise an old primary
//! that has returned, and don't write to it.

use std::time::Duration;

use async_trait::async_trait;
use stint_idgen::allocator::{Command, Reply};

use super::coordination::{Allocator, CoordinationError};

/// A register that all nodes share. It holds the highest Postgres timeline (failover epoch) on which any of them has
/// seen a primary.
#[async_trait]
pub trait TimelineRegister: Send + Sync + std::fmt::Debug + 'static {
    /// Raises the register to `timeline`, unless it is already higher. Returns its new value.
    ///
    /// # Errors
    /// [`CoordinationError`] if the register can't be reached.
    async fn raise(&self, timeline: u32) -> Result<u32, CoordinationError>;

    /// Waits until the register is above `timeline`, however long it is unreachable. Returns its value.
    async fn raised_above(&self, _timeline: u32) -> u32 {
        std::future::pending().await
    }

    /// Whether nodes may write to a newly promoted Postgres primary while this register is unreachable. This is for a
    /// register that can lose its value anyway, such as one in a cache.
    fn is_optional(&self) -> bool {
        false
    }
}

/// How often to poll the cached Postgres timeline that the allocators last reported. This causes no network traffic.
const LOOK_INTERVAL: Duration = Duration::from_millis(100);

/// The allocators answered with something other than a timeline.
#[derive(Debug, thiserror::Error)]
#[error("the allocators replied to a raised timeline with {0}")]
struct NoTimeline(String);

#[async_trait]
impl<A: Allocator + ?Sized> TimelineRegister for std::sync::Arc<A> {
    async fn raise(&self, timeline: u32) -> Result<u32, CoordinationError> {
        match self.submit(Command::RaiseTimeline { timeline: timeline.into() }).await? {
            Reply::Timeline(highest) => Ok(narrow(highest)),
            other => Err(CoordinationError::Unavailable { source: Box::new(NoTimeline(format!("{other:?}"))) }),
        }
    }

    async fn raised_above(&self, timeline: u32) -> u32 {
        while narrow(self.known_timeline()) <= timeline {
            tokio::time::sleep(LOOK_INTERVAL).await;
        }
        narrow(self.known_timeline())
    }
}

/// Converts a timeline to the 32 bits that Postgres uses. A larger value saturates, so that every real timeline is
/// refused as older.
fn narrow(timeline: u64) -> u32 {
    u32::try_from(timeline).unwrap_or(u32::MAX)
}
