//! Issues IDs to clients. Every request for IDs arrives here, whether it came over HTTP or the Redis protocol.
//!
//! This use case checks that the sender may use the namespace and asks for a permitted number of IDs. It then draws the
//! IDs from a source, and counts them in the sender's metrics. Snowflake IDs come from the [`SnowflakeSource`], and all
//! others from the [`NamespaceSource`]. The sources keep IDs unique, so nothing here has to remember an ID.
//!
//! Usually the node already has the IDs in memory. Entry points that must be fast therefore try
//! [`IssueIds::next_from_memory`] first, which never waits, and take the asynchronous path only if that fails.
//!
//! No client gets IDs of the namespace `links`, because those are the keys of Stint's own links.

use std::sync::Arc;

use stint_idgen::allocator::{NamespaceName, Shape};
use stint_model::access::identity::{ForeignNamespace, Identity};
use stint_model::ids::ports::id_source::{IdError, IdRun, NamespaceSource, SNOWFLAKE, SnowflakeSource};
use stint_telemetry::metrics::KeyMetrics;

/// The maximum number of IDs in a request if the response lists them one by one. For Snowflake IDs and scrambled
/// ones, it always applies.
pub(crate) const MAX_COUNT: u64 = 100_000;
/// The maximum number of IDs in a request if the response contains ranges.
pub const MAX_COUNT_IN_RANGES: u64 = 10_000_000;

/// Why no IDs were issued.
#[derive(Debug, thiserror::Error)]
pub enum IssueError {
    #[error("the namespace `links` is reserved for Stint's own links")]
    OwnNamespace,
    /// The API key may not use the namespace.
    #[error(transparent)]
    Foreign(#[from] ForeignNamespace),
    /// Consecutive IDs were requested from a namespace that has none.
    #[error("the namespace has no consecutive IDs")]
    NotConsecutive(GapCause),
    /// Ranges of an ordered, compact or periodic namespace were requested. Clients reserve IDs by asking for ranges, and
    /// reserved IDs would come out of order, be gaps, or outlive their period.
    #[error("the IDs of an ordered, compact or periodic namespace can't be reserved")]
    NotReservable,
    /// The request is for no IDs, or for too many.
    #[error("{asked} IDs were requested; the maximum is {most}")]
    BadCount { asked: u64, most: u64 },
    #[error("this node issues no Snowflake IDs")]
    NoSnowflakes,
    #[error("the ID source returned no IDs")]
    Source(#[from] IdError),
}

/// Why a namespace has no consecutive IDs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GapCause {
    Stride,
    Scrambled,
    Snowflake,
}

/// Issues IDs to clients.
#[derive(Clone, Debug)]
pub struct IssueIds {
    issuer: Arc<dyn NamespaceSource>,
    snowflakes: Option<Arc<dyn SnowflakeSource>>,
    metrics: KeyMetrics,
}

impl IssueIds {
    /// Issues IDs of the allocator's namespaces from `issuer`. Without `snowflakes`, there are no Snowflake IDs.
    pub const fn new(
        issuer: Arc<dyn NamespaceSource>,
        snowflakes: Option<Arc<dyn SnowflakeSource>>,
        metrics: KeyMetrics,
    ) -> Self {
        Self { issuer, snowflakes, metrics }
    }

    /// Whether this node issues Snowflake IDs.
    pub const fn has_snowflakes(&self) -> bool {
        self.snowflakes.is_some()
    }

    /// Returns exactly `count` IDs, as runs in the order in which they were drawn. `as_ranges` means that the response
    /// contains ranges instead of single IDs.
    ///
    /// # Errors
    /// [`IssueError`]. IDs that were drawn before a failure can be lost, which leaves gaps.
    pub async fn issue(
        &self,
        sender: &Identity,
        namespace: &NamespaceName,
        count: u64,
        as_ranges: bool,
    ) -> Result<Vec<IdRun>, IssueError> {
        let is_snowflake = namespace.is_snowflake();
        let most = if as_ranges && !is_snowflake { MAX_COUNT_IN_RANGES } else { MAX_COUNT };
        check(sender, namespace, count, most)?;
        let runs = if is_snowflake {
            let issuer = self.snowflakes.as_ref().ok_or(IssueError::NoSnowflakes)?;
            IdRun::join_all(issuer.draw(count).await?.into_iter().map(IdRun::one))
        } else {
            if as_ranges && !self.issuer.is_reservable(namespace).await? {
                return Err(IssueError::NotReservable);
            }
            // The higher limit for ranges assumes that many IDs fit into a few ranges. Scrambled IDs aren't adjacent,
            // so each needs its own range. The first check couldn't cover this: looking a namespace up can create it
            // from its pattern, which must not happen before the sender's rights are checked.
            if as_ranges && matches!(self.issuer.shape(namespace).await?, Some(Shape::Scrambled { .. })) {
                check(sender, namespace, count, MAX_COUNT)?;
            }
            self.issuer.issue(namespace, count).await?
        };
        self.count(sender, namespace, count);
        Ok(runs)
    }

    /// Issues `count` consecutive IDs, and returns the last one, as Redis's `INCRBY` does. The client infers the other
    /// IDs from that one, so a namespace whose IDs aren't consecutive allows only a `count` of 1.
    pub async fn increment(&self, sender: &Identity, namespace: &NamespaceName, count: u64) -> Result<u64, IssueError> {
        if count == 1
            && let Some(id) = self.next_from_memory(sender, namespace)
        {
            return Ok(id);
        }
        check(sender, namespace, count, MAX_COUNT_IN_RANGES)?;
        match (namespace.as_str(), count) {
            (SNOWFLAKE, 1) => Ok(self.issue(sender, namespace, 1, false).await?[0].first()),
            (SNOWFLAKE, _) => Err(IssueError::NotConsecutive(GapCause::Snowflake)),
            _ => {
                let Some(run) = self.issuer.issue_consecutive(namespace, count).await? else {
                    let is_scrambled = matches!(self.issuer.shape(namespace).await?, Some(Shape::Scrambled { .. }));
                    let cause = if is_scrambled { GapCause::Scrambled } else { GapCause::Stride };
                    return Err(IssueError::NotConsecutive(cause));
                };
                self.count(sender, namespace, count);
                Ok(run.first() + (count - 1))
            }
        }
    }

    /// Issues one ID if that needs no waiting. Otherwise, it has no effect, and [`Self::increment`] waits or refuses.
    pub fn next_from_memory(&self, sender: &Identity, namespace: &NamespaceName) -> Option<u64> {
        let mut id = [0];
        self.fill_from_memory(sender, namespace, &mut id)?;
        Some(id[0])
    }

    /// Like [`Self::next_from_memory`], for all of `ids` or none.
    pub fn fill_from_memory(&self, sender: &Identity, namespace: &NamespaceName, ids: &mut [u64]) -> Option<()> {
        if check(sender, namespace, 1, 1).is_err() || namespace.is_snowflake() {
            return None;
        }
        self.issuer.issue_reserved(namespace, ids)?;
        self.count(sender, namespace, ids.len() as u64);
        Some(())
    }

    /// The stride of a namespace, if this node knows that each request for its IDs waits for the allocators.
    pub fn stride_if_ordered(&self, namespace: &NamespaceName) -> Option<u64> {
        self.issuer.stride_if_ordered(namespace)
    }

    /// Checks that `sender` can ask this node for IDs of `namespace`. No ID is issued, but the node starts to reserve
    /// some, unless the namespace is unused. Only the first check of a namespace needs the allocators.
    ///
    /// # Errors
    /// As [`Self::issue`], except that a used-up namespace is no error.
    pub async fn prepare(&self, sender: &Identity, namespace: &NamespaceName) -> Result<(), IssueError> {
        check(sender, namespace, 1, 1)?;
        if namespace.is_snowflake() {
            return if self.has_snowflakes() { Ok(()) } else { Err(IssueError::NoSnowflakes) };
        }
        Ok(self.issuer.prepare(namespace).await?)
    }

    /// Like [`Self::prepare`], but an unused namespace then continues above `seed`. It skips at most as many IDs as
    /// `sender` could take with one increment. In a used namespace, a seed that the allocators haven't passed fails.
    pub async fn seed(&self, sender: &Identity, namespace: &NamespaceName, seed: u64) -> Result<(), IssueError> {
        if namespace.is_snowflake() {
            return self.prepare(sender, namespace).await;
        }
        check(sender, namespace, 1, 1)?;
        Ok(self.issuer.seed(namespace, seed, MAX_COUNT_IN_RANGES).await?)
    }

    fn count(&self, sender: &Identity, namespace: &NamespaceName, count: u64) {
        self.metrics.count_issued(namespace, || self.issuer.label(namespace), sender.name.as_str(), count);
    }
}

/// Checks that `sender` may use the namespace, and that `count` is between 1 and `most`.
fn check(sender: &Identity, namespace: &NamespaceName, count: u64, most: u64) -> Result<(), IssueError> {
    if namespace.is_links() {
        return Err(IssueError::OwnNamespace);
    }
    sender.check(namespace)?;
    if (1..=most).contains(&count) { Ok(()) } else { Err(IssueError::BadCount { asked: count, most }) }
}
