//! The error of every store.

use std::error::Error;
use std::sync::Arc;

/// Why a store gave no result. It can be cloned, because the error of a batch goes to every request in it.
#[derive(Clone, Debug, thiserror::Error)]
pub enum StoreError {
    /// The store is unreachable, full or overloaded. In most cases nothing was written, but a commit that failed may
    /// have succeeded.
    #[error("the link store is not available: {operation}")]
    Unavailable {
        /// The operation that failed.
        operation: &'static str,
        /// The driver's error.
        #[source]
        source: Arc<dyn Error + Send + Sync>,
    },
    /// The store refused a statement, and will do so again until an operator changes something, such as a privilege.
    #[error("the link store refuses a statement: {operation}")]
    Refused {
        /// The operation that failed.
        operation: &'static str,
        /// Whether the statement may succeed with other values, for example if a constraint refused it.
        is_about_values: bool,
        /// The driver's error.
        #[source]
        source: Arc<dyn Error + Send + Sync>,
    },
    /// The store contains an invalid value.
    #[error("the link store contains an invalid value: {what}")]
    Corrupt { what: &'static str },
}

#[derive(Debug, thiserror::Error)]
#[error("the statement took too long")]
struct TimedOut(#[source] Box<dyn Error + Send + Sync>);

impl StoreError {
    /// The store works, but has stopped a statement that took too long.
    pub fn timed_out(operation: &'static str, error: impl Error + Send + Sync + 'static) -> Self {
        Self::Unavailable { operation, source: Arc::new(TimedOut(Box::new(error))) }
    }

    /// Whether this error is from [`StoreError::timed_out`].
    pub fn is_timeout(&self) -> bool {
        matches!(self, Self::Unavailable { source, .. } if source.is::<TimedOut>())
    }

    /// Whether the same call can succeed later.
    pub const fn retryable(&self) -> bool {
        matches!(self, Self::Unavailable { .. })
    }
}
