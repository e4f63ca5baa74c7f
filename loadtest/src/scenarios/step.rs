//! How one step of a user ends. A step is one round of the scenario's requests.

use goose::goose::TransactionError;

/// Why a user doesn't finish its step.
#[derive(Debug)]
pub(super) enum Halt {
    /// A request has failed. The error is only for goose: the failure was already reported.
    Failed(Box<TransactionError>),
    /// There is nothing left to send.
    Over,
}

impl From<Box<TransactionError>> for Halt {
    fn from(error: Box<TransactionError>) -> Self {
        Self::Failed(error)
    }
}

pub(super) type Step<T = ()> = Result<T, Halt>;
