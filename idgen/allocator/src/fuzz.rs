//! Entry points for fuzzing (`idgen/allocator/fuzz`) and for a property test of the messages: they pass any bytes to
//! every decoder of network data.
//!
//! Guarantees checked: no decoder panics, and a message that was accepted is the same after encoding and decoding it
//! again.

use std::collections::BTreeMap;

use openraft::raft::{AppendEntriesRequest, SnapshotResponse, TransferLeaderRequest, VoteResponse};
use serde::Serialize;
use serde::de::DeserializeOwned;
use stint_idgen::allocator::{AuditRecord, Command, IdOrigin, Reply, Stamped, State};

use super::codec::{EntryRecord, LogIdRecord, decode_record, encode_record};
use super::message::{Appended, Candidacy, Message, SnapshotRequest};
use super::rpc::{Hello, Incarnation, JoinRequest, OriginRequest, batch};
use super::types::{Member, NodeId, TypeConfig};
use crate::ports::coordination::{ClusterStatus, GroupExport, MemberChange, NamespaceReport};

/// Passes `bytes` to every decoder.
///
/// # Panics
/// If a decoder panics, or if an accepted message changes when it is encoded and decoded again.
pub fn decode_rpc(bytes: &[u8]) {
    message::<AppendEntriesRequest<TypeConfig>>(bytes);
    message::<Appended>(bytes);
    message::<Candidacy>(bytes);
    message::<VoteResponse<TypeConfig>>(bytes);
    message::<SnapshotResponse<TypeConfig>>(bytes);
    message::<TransferLeaderRequest<TypeConfig>>(bytes);
    message::<SnapshotRequest>(bytes);
    if let Ok(SnapshotRequest { snapshot, .. }) = Message::decode(bytes) {
        check_round_trip(&snapshot.snapshot, State::decode, State::encode);
    }
    check_round_trip(bytes, Command::decode, Command::encode);
    check_round_trip(bytes, Stamped::decode, Stamped::encode);
    check_round_trip(bytes, Reply::decode, Reply::encode);
    check_round_trip(bytes, batch::decode_commands, |commands| batch::encode(commands, Command::encode).into());
    sealed::<EntryRecord>(bytes);
    sealed::<LogIdRecord>(bytes);
    sealed::<BTreeMap<NodeId, Member>>(bytes);
    // Two messages are an `Option<u64>`: the leader's node ID, and the index of an audit record.
    sealed::<Option<u64>>(bytes);
    sealed::<OriginRequest>(bytes);
    sealed::<Option<IdOrigin>>(bytes);
    sealed::<Vec<AuditRecord>>(bytes);
    sealed::<GroupExport>(bytes);
    json::<Option<NamespaceReport>>(bytes);
    json::<Hello>(bytes);
    json::<JoinRequest>(bytes);
    json::<MemberChange>(bytes);
    json::<ClusterStatus>(bytes);
    if let Ok(text) = str::from_utf8(bytes)
        && let Some(incarnation) = Incarnation::parse(text)
    {
        assert_eq!(Incarnation::parse(&incarnation.text()), Some(incarnation));
    }
}

/// An accepted message may be encoded differently from its input, but decoding that again must return the same message.
fn check_round_trip<T, E: std::fmt::Debug>(bytes: &[u8], decode: fn(&[u8]) -> Result<T, E>, encode: fn(&T) -> Vec<u8>) {
    let Ok(accepted) = decode(bytes) else { return };
    let encoded = encode(&accepted);
    let decoded = decode(&encoded).expect("an encoded message can be decoded");
    assert_eq!(encode(&decoded), encoded, "the message changed when it was encoded and decoded");
}

fn message<M: Message>(bytes: &[u8]) {
    check_round_trip(bytes, M::decode, M::encode);
}

fn sealed<T: Serialize + DeserializeOwned>(bytes: &[u8]) {
    check_round_trip(bytes, decode_record::<T>, encode_record);
}

fn json<T: Serialize + DeserializeOwned>(bytes: &[u8]) {
    let encode = |value: &T| serde_json::to_vec(value).expect("a value in memory always has a JSON form");
    check_round_trip(bytes, |bytes| serde_json::from_slice::<T>(bytes), encode);
}
