//! Encodes and decodes the Raft messages between members. They contain the same records as the disk ([`super::codec`]).
//!
//! Decoders accept any bytes: unless the input is exactly one message, they return an error. They never panic, and
//! never allocate more than a small multiple of the input's size.

use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, TransferLeaderRequest, VoteRequest, VoteResponse,
};
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

use super::codec::{self, CodecError, EntryRecord, LogIdRecord, VoteRecord, decode_record, encode_record};
use super::types::{LogId, NodeId, Snapshot, TypeConfig, Vote};

/// A message between members.
pub(super) trait Message: Sized {
    fn encode(&self) -> Vec<u8>;

    /// Decodes a message. The bytes must contain nothing else.
    fn decode(bytes: &[u8]) -> Result<Self, CodecError>;
}

/// A snapshot for a member that is far behind.
#[derive(Debug)]
pub(super) struct SnapshotRequest {
    /// The leader's vote.
    pub(super) vote: Vote,
    pub(super) snapshot: Snapshot,
}

/// The last entry of a log, if it has any.
type LastRecord = Option<LogIdRecord>;

/// The answer to a request to append entries. Unlike openraft's, it doesn't repeat what the request says.
#[derive(Serialize, Deserialize)]
pub(super) enum Appended {
    Success,
    PartialSuccess(LastRecord),
    Conflict,
    HigherVote(VoteRecord),
}

/// A request for a vote or a pre-vote.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Candidacy {
    vote: Vote,
    last_log_id: Option<LogId>,
    /// Whether the leader of the term before has asked the candidate to take over.
    is_transfer: bool,
}

impl From<AppendResult<TypeConfig>> for Appended {
    fn from(result: AppendResult<TypeConfig>) -> Self {
        match result {
            Ok(_) => Self::Success,
            Err(AppendError::Conflict { .. }) => Self::Conflict,
            Err(AppendError::HigherVote(vote)) => Self::HigherVote((&vote).into()),
        }
    }
}

impl Appended {
    /// Converts this answer to openraft's result for `request`. `None` for a conflict although the request has no
    /// previous entry, which is impossible.
    pub(super) fn result_of(self, request: &AppendEntriesRequest<TypeConfig>) -> Option<AppendResult<TypeConfig>> {
        Some(match self {
            Self::Success => Ok(request.entries.last().map(|entry| entry.log_id).or(request.prev_log_id)),
            Self::PartialSuccess(matching) => Ok(matching.map(Into::into)),
            Self::Conflict => Err(AppendError::Conflict { log_id: request.prev_log_id?, hint: None }),
            Self::HigherVote(vote) => Err(AppendError::HigherVote(vote.into())),
        })
    }
}

impl From<VoteRequest<TypeConfig>> for Candidacy {
    fn from(VoteRequest { vote, last_log_id, leadership_transfer_from }: VoteRequest<TypeConfig>) -> Self {
        Self { vote, last_log_id, is_transfer: leadership_transfer_from.is_some() }
    }
}

impl Candidacy {
    /// Converts the message to openraft's request, on a member whose vote is `own`. For a transfer, openraft needs the
    /// previous leader's vote. A term has only one leader, so that is `own` if its term directly precedes the
    /// candidate's.
    pub(super) fn request_to(self, own: Vote) -> VoteRequest<TypeConfig> {
        let Self { vote, last_log_id, is_transfer } = self;
        let is_next_term = own.leader_id.term.checked_add(1) == Some(vote.leader_id.term);
        let leadership_transfer_from = if is_transfer && is_next_term { Some(own) } else { None };
        VoteRequest { vote, last_log_id, leadership_transfer_from }
    }
}

impl Message for AppendEntriesRequest<TypeConfig> {
    fn encode(&self) -> Vec<u8> {
        let Self { vote, prev_log_id, entries, leader_commit } = self;
        let entries: Vec<EntryRecord> = entries.iter().map(Into::into).collect();
        encode_record(&(VoteRecord::from(vote), record(prev_log_id.as_ref()), record(leader_commit.as_ref()), entries))
    }

    fn decode(bytes: &[u8]) -> Result<Self, CodecError> {
        let (vote, previous, commit, entries): (VoteRecord, LastRecord, LastRecord, Vec<EntryRecord>) =
            decode_record(bytes)?;
        Ok(Self {
            vote: vote.into(),
            prev_log_id: previous.map(Into::into),
            entries: entries.into_iter().map(EntryRecord::entry).collect::<Result<_, _>>()?,
            leader_commit: commit.map(Into::into),
        })
    }
}

impl Message for Appended {
    fn encode(&self) -> Vec<u8> {
        encode_record(self)
    }

    fn decode(bytes: &[u8]) -> Result<Self, CodecError> {
        decode_record(bytes)
    }
}

impl Message for Candidacy {
    fn encode(&self) -> Vec<u8> {
        let Self { vote, last_log_id, is_transfer } = self;
        encode_record(&(VoteRecord::from(vote), record(last_log_id.as_ref()), is_transfer))
    }

    fn decode(bytes: &[u8]) -> Result<Self, CodecError> {
        let (vote, last, is_transfer): (VoteRecord, LastRecord, bool) = decode_record(bytes)?;
        Ok(Self { vote: vote.into(), last_log_id: last.map(Into::into), is_transfer })
    }
}

impl Message for VoteResponse<TypeConfig> {
    fn encode(&self) -> Vec<u8> {
        let Self { vote, vote_granted, last_log_id } = self;
        encode_record(&(VoteRecord::from(vote), vote_granted, record(last_log_id.as_ref())))
    }

    fn decode(bytes: &[u8]) -> Result<Self, CodecError> {
        let (vote, vote_granted, last): (VoteRecord, bool, LastRecord) = decode_record(bytes)?;
        Ok(Self { vote: vote.into(), vote_granted, last_log_id: last.map(Into::into) })
    }
}

impl Message for SnapshotRequest {
    fn encode(&self) -> Vec<u8> {
        let snapshot = codec::encode_snapshot(&self.snapshot.meta, self.snapshot.snapshot.clone());
        encode_record(&(VoteRecord::from(&self.vote), ByteBuf::from(snapshot)))
    }

    fn decode(bytes: &[u8]) -> Result<Self, CodecError> {
        let (vote, snapshot): (VoteRecord, ByteBuf) = decode_record(bytes)?;
        let (meta, snapshot) = codec::decode_snapshot(&snapshot)?;
        Ok(Self { vote: vote.into(), snapshot: Snapshot { meta, snapshot } })
    }
}

impl Message for SnapshotResponse<TypeConfig> {
    fn encode(&self) -> Vec<u8> {
        encode_record(&VoteRecord::from(&self.vote))
    }

    fn decode(bytes: &[u8]) -> Result<Self, CodecError> {
        decode_record::<VoteRecord>(bytes).map(|vote| Self { vote: vote.into() })
    }
}

impl Message for TransferLeaderRequest<TypeConfig> {
    fn encode(&self) -> Vec<u8> {
        encode_record(&(VoteRecord::from(self.from_leader()), self.to_node_id(), record(self.last_log_id())))
    }

    fn decode(bytes: &[u8]) -> Result<Self, CodecError> {
        let (from, to, last): (VoteRecord, NodeId, LastRecord) = decode_record(bytes)?;
        Ok(Self::new(from.into(), to, last.map(Into::into)))
    }
}

fn record(id: Option<&LogId>) -> LastRecord {
    id.map(Into::into)
}

#[cfg(test)]
mod tests;
