//! Why no allocator has answered a call.

use crate::channel::CallError;
use crate::ports::coordination::{CoordinationError, NoAllocators};
use crate::rpc::RefusalKind;
use crate::transport::mismatch::Mismatch;

/// What went wrong with a call.
#[derive(Debug, thiserror::Error)]
pub(super) enum RemoteError {
    /// The most informative error of all attempts.
    #[error("no allocator answered")]
    Call(#[from] CallError),
    #[error("no allocators are configured (cluster.allocators)")]
    NotConfigured(#[source] NoAllocators),
    #[error("the allocators belong to cluster {found}, not to {expected}: check cluster.allocators and cluster.id")]
    OtherCluster { found: String, expected: String },
    #[error(transparent)]
    TlsMismatch(Mismatch),
    #[error("the answer can't be read: {0}")]
    Answer(String),
}

impl RemoteError {
    pub(super) fn is_rejection(&self) -> bool {
        match self {
            Self::OtherCluster { .. } | Self::TlsMismatch(_) => true,
            // rustls reports a certificate that it doesn't accept as invalid data.
            Self::Call(CallError::Dial { source, .. }) => source.kind() == std::io::ErrorKind::InvalidData,
            Self::Call(error) => error.refusal().is_some_and(RefusalKind::is_about_identity),
            Self::NotConfigured(_) | Self::Answer(_) => false,
        }
    }
}

/// Why a call has no answer, and whether one of the attempts may have had an effect.
pub(super) struct NoAnswer {
    pub(super) error: RemoteError,
    pub(super) may_have_worked: bool,
}

impl From<NoAnswer> for CoordinationError {
    fn from(NoAnswer { error, may_have_worked }: NoAnswer) -> Self {
        let source = Box::new(error);
        if may_have_worked { Self::OutcomeUnknown { source } } else { Self::Unavailable { source } }
    }
}

/// The more informative of two errors; the later one if both are equal.
pub(super) fn more_informative(known: Option<CallError>, error: CallError) -> CallError {
    match known {
        Some(known) if detail(&known) > detail(&error) => known,
        _ => error,
    }
}

/// How informative an error is. Errors that an operator must fix rank highest, then answers of running members.
fn detail(error: &CallError) -> u8 {
    match error {
        CallError::Silent { .. } => 0,
        CallError::Dial { .. } | CallError::Broken { .. } => 1 + u8::from(error.ended_by().is_some()),
        CallError::Refused { refusal, .. } if refusal.kind == RefusalKind::Empty => 1,
        CallError::Refused { refusal, .. } if refusal.kind.is_about_identity() => 4,
        CallError::Refused { .. } | CallError::NoSuchCall { .. } | CallError::Answer { .. } => 3,
    }
}
