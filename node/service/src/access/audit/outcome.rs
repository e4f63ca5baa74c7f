//! Which errors leave it unknown whether a change took effect. A use case that writes to the audit log implements
//! [`ChangeError`] next to its own error type.

use stint_model::ids::ports::id_source::IdError;
use stint_model::ports::coordination::{CoordinationError, MemberError};
use stint_model::ports::store_error::StoreError;

/// The error of a change that the audit log records.
pub trait ChangeError {
    /// Whether the change may have been committed all the same, as when a connection breaks during the commit.
    fn may_have_succeeded(&self) -> bool;
}

/// `None` if that is unknown.
pub(super) fn has_succeeded<T>(outcome: &Result<T, impl ChangeError>) -> Option<bool> {
    match outcome {
        Ok(_) => Some(true),
        Err(error) if error.may_have_succeeded() => None,
        Err(_) => Some(false),
    }
}

impl ChangeError for StoreError {
    fn may_have_succeeded(&self) -> bool {
        self.retryable() && !self.is_timeout()
    }
}

impl ChangeError for IdError {
    fn may_have_succeeded(&self) -> bool {
        matches!(self, Self::Allocator(CoordinationError::OutcomeUnknown { .. }))
    }
}

impl ChangeError for MemberError {
    fn may_have_succeeded(&self) -> bool {
        matches!(self, Self::Coordination(CoordinationError::OutcomeUnknown { .. }))
    }
}
