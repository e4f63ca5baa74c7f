//! Which errors leave it unknown whether a change took effect.

use stint_model::ports::coordination::{CoordinationError, MemberError};
use stint_model::ports::id_source::IdError;
use stint_model::ports::link_store::StoreError;
use stint_tasks::batch::BatchError;

use crate::links::LinkError;
use crate::people::PeopleError;
use crate::pools::PoolError;
use crate::short_domains::DomainError;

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

impl ChangeError for LinkError {
    fn may_have_succeeded(&self) -> bool {
        matches!(self, Self::Store(error) | Self::Edit(BatchError::Store(error)) if error.may_have_succeeded())
    }
}

impl ChangeError for PeopleError {
    fn may_have_succeeded(&self) -> bool {
        matches!(self, Self::Store(error) if error.may_have_succeeded())
    }
}

impl ChangeError for DomainError {
    fn may_have_succeeded(&self) -> bool {
        matches!(self, Self::Store(error) if error.may_have_succeeded())
    }
}

impl ChangeError for IdError {
    fn may_have_succeeded(&self) -> bool {
        matches!(self, Self::Allocator(CoordinationError::OutcomeUnknown { .. }))
    }
}

impl ChangeError for PoolError {
    fn may_have_succeeded(&self) -> bool {
        matches!(self, Self::Source(error) if error.may_have_succeeded())
    }
}

impl ChangeError for MemberError {
    fn may_have_succeeded(&self) -> bool {
        matches!(self, Self::Coordination(CoordinationError::OutcomeUnknown { .. }))
    }
}
