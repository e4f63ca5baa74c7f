//! Why a call to the allocators has failed.

use std::sync::Arc;

/// Why the members were not changed.
#[derive(Debug, thiserror::Error)]
pub enum MemberError {
    /// The group refuses this change. The text says why, and what to do.
    #[error("{0}")]
    Refused(String),
    /// The group didn't respond. Check its status before you try again.
    #[error(transparent)]
    Coordination(#[from] CoordinationError),
}

/// Why there is no reply to a command.
#[derive(Debug, thiserror::Error)]
pub enum CoordinationError {
    /// There is no majority or no leader. The command was not added to the log.
    #[error("the allocator is not available")]
    Unavailable {
        /// The error of the Raft library.
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// The command may or may not have been committed.
    #[error("it is not known whether the allocator committed the command")]
    OutcomeUnknown {
        /// The error of the Raft library.
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
    },
}

#[derive(Debug, thiserror::Error)]
#[error("no allocators are configured (cluster.allocators)")]
#[doc(hidden)]
pub struct NoAllocators;

impl CoordinationError {
    /// Whether the client has no address of an allocator. That is a setting, and not an outage.
    pub fn is_unconfigured(&self) -> bool {
        matches!(self, Self::Unavailable { source } if source.source().is_some_and(<dyn std::error::Error>::is::<NoAllocators>))
    }

    /// This error again and again, for all that waited for the same call.
    #[doc(hidden)]
    pub fn repeated(self) -> impl Iterator<Item = Self> {
        let is_unknown = matches!(self, Self::OutcomeUnknown { .. });
        let (Self::Unavailable { source } | Self::OutcomeUnknown { source }) = self;
        std::iter::repeat(Arc::<dyn std::error::Error + Send + Sync>::from(source)).map(move |source| {
            if is_unknown { Self::OutcomeUnknown { source: Box::new(source) } } else { Self::unavailable(source) }
        })
    }

    #[doc(hidden)]
    pub fn unavailable(why: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Self {
        Self::Unavailable { source: why.into() }
    }
}
