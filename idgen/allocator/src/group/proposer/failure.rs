//! Why a command has no reply, and whether it may have been appended.

use std::time::Duration;

use openraft::errors::ClientWriteError;

use crate::ports::coordination::CoordinationError;
use crate::types::{NodeId, TypeConfig};

/// What went wrong with a command.
#[derive(Clone, Debug, thiserror::Error)]
pub(in crate::group) enum ProposalError {
    #[error("no reply within {} ms", .0.as_millis())]
    Deadline(Duration),
    #[error("this member doesn't lead; the leader is {leader:?}")]
    NotLeading { leader: Option<NodeId> },
    #[error("no majority has confirmed that this member still leads")]
    Unconfirmed,
    #[error("writing the log failed: {0}")]
    Disk(String),
    #[error("the disk has not answered for {} ms", .0.as_millis())]
    Stalled(Duration),
    #[error("a majority has stored no entry for {} ms; check the allocators' disks", .0.as_millis())]
    Uncommitted(Duration),
    #[error("too few members have said what their clocks show")]
    NoTime,
    #[error("this member has stopped")]
    Stopped,
    #[error("the entry was discarded when the leader changed")]
    Discarded,
    #[error("the result of the entry was lost")]
    NoReply,
    #[error("Raft refused the entry")]
    Refused(#[source] ClientWriteError<TypeConfig>),
}

/// Why a command has no reply.
#[derive(Clone, Debug)]
pub(in crate::group) enum Failure {
    /// The command was not appended, and never will be.
    NotAppended(ProposalError),
    /// It is unknown whether the command was appended.
    Unknown(ProposalError),
}

impl From<Failure> for CoordinationError {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::NotAppended(error) => Self::Unavailable { source: Box::new(error) },
            Failure::Unknown(error) => Self::OutcomeUnknown { source: Box::new(error) },
        }
    }
}
