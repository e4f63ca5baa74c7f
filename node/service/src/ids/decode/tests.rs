//! Tests of decoding IDs, with an allocator that always gives the same answer.

use std::assert_matches;

use async_trait::async_trait;
use parking_lot::Mutex;
use stint_idgen::CodeKey;
use stint_idgen::allocator::{Command, GrantId, HolderId, NamespaceSpec, NamespaceTotals, Reply};
use stint_model::ports::coordination::{AuditStream, ClusterStatus, MemberChange, MemberError, NamespaceStatus};

use super::*;

/// An allocator with one namespace, which always returns the same origin.
#[derive(Debug)]
struct FixedAllocator {
    namespace: NamespaceStatus,
    origin: IdOrigin,
    asked: Mutex<Vec<u64>>,
}

#[async_trait]
impl Allocator for FixedAllocator {
    stint_testbed::allocator_without_losses!();

    fn cluster_id(&self) -> Option<Arc<str>> {
        None
    }

    async fn submit(&self, _: Command) -> Result<Reply, CoordinationError> {
        unreachable!("these tests don't call this")
    }

    async fn status(&self) -> Result<ClusterStatus, CoordinationError> {
        Ok(ClusterStatus { namespaces: vec![self.namespace.clone()], ..ClusterStatus::default() })
    }

    async fn find_origin(&self, namespace: &NamespaceName, id: u64) -> Result<Option<IdOrigin>, CoordinationError> {
        self.asked.lock().push(id);
        Ok((*namespace == self.namespace.name).then(|| self.origin.clone()))
    }

    async fn audit(&self, _: Option<u64>, _: bool) -> Result<AuditStream, CoordinationError> {
        unreachable!("these tests don't call this")
    }

    async fn change_members(&self, _: MemberChange) -> Result<(), MemberError> {
        unreachable!("these tests don't call this")
    }
}

fn grant(start: u64, end: u64, fate: GrantFate) -> GrantRecord {
    GrantRecord {
        grant: GrantId(7),
        range: IdRange::new(start, end).unwrap(),
        holder: HolderId(9),
        label: "node-1".to_owned(),
        granted_at_ms: 5,
        fate,
    }
}

/// An allocator with a single namespace. If `name` is `links`, it contains the link keys. Otherwise it has a stride of
/// 10 and an offset of 3, from 100 to 200.
fn decoder(name: &str, origin: IdOrigin) -> (Arc<FixedAllocator>, DecodeIds, NamespaceName) {
    let name: NamespaceName = name.parse().unwrap();
    let spec = if name.is_links() {
        NamespaceSpec::contiguous(0, Lane::CAPACITY, 10)
    } else {
        NamespaceSpec { stride: 10, offset: 3, ..NamespaceSpec::contiguous(100, 200, 10) }
    };
    let namespace = NamespaceStatus {
        name: name.clone(),
        spec,
        floor: spec.start,
        totals: NamespaceTotals::default(),
        ordered: false,
    };
    let allocator = Arc::new(FixedAllocator { namespace, origin, asked: Mutex::default() });
    let decode = DecodeIds::new(Arc::clone(&allocator) as _, Some(codec()));
    (allocator, decode, name)
}

fn codec() -> Arc<KeyCodec> {
    Arc::new(KeyCodec::new(&"000102030405060708090a0b0c0d0e0f".parse::<CodeKey>().unwrap()))
}

async fn state_of(text: &str, fate: GrantFate) -> IdState {
    let (_, decode, name) = decoder("orders", IdOrigin::Granted(grant(101, 104, fate)));
    match decode.decode(&name, text, false).await.unwrap().trace {
        Trace::Granted { state, run, .. } => {
            assert_eq!((run.first(), run.end(), run.step()), (113, 143, 10));
            state
        }
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn the_state_of_an_id_with_a_stride_depends_on_its_counter() {
    let returned = GrantFate::Returned { used_to: 102 };
    assert_eq!(state_of("113", returned).await, IdState::Granted);
    assert_eq!(state_of("123", returned).await, IdState::Unused, "the first unused counter");
    assert_eq!(state_of("113", GrantFate::Returned { used_to: 101 }).await, IdState::Unused);
    assert_eq!(state_of("133", GrantFate::Live).await, IdState::Granted);
    assert_eq!(state_of("133", GrantFate::Lost).await, IdState::Lost);
}

#[tokio::test]
async fn digits_are_read_as_decimal_unless_base62_is_requested() {
    let (allocator, decode, name) = decoder("orders", IdOrigin::NotGranted);
    for (text, is_base62, id) in [("113", false, 113), ("1p", false, 113), ("1p", true, 113), ("2z", false, 185)] {
        let decoded = decode.decode(&name, text, is_base62).await;
        if id % 10 == 3 {
            assert_eq!(decoded.unwrap().id, id);
        } else {
            assert_matches!(decoded, Err(DecodeError::Foreign { id: found, .. }) if found == id, "{text}");
        }
    }
    // 1·62 + 1 = 63, which isn't in this namespace.
    assert_matches!(decode.decode(&name, "11", true).await, Err(DecodeError::Foreign { id: 63, .. }));
    for bad in ["", "-1", "1 ", "é", "99999999999999999999", "zzzzzzzzzzzz"] {
        assert_matches!(decode.decode(&name, bad, false).await, Err(DecodeError::Malformed), "{bad}");
    }
    assert!(!allocator.asked.lock().contains(&63), "the allocator is not asked for IDs outside the namespace");
}

#[tokio::test]
async fn the_key_of_a_link_is_found_by_number_and_by_code() {
    let (allocator, decode, name) = decoder("links", IdOrigin::Granted(grant(0, 10, GrantFate::Live)));
    let key = Lane::Raft.key(5).unwrap();
    let code = codec().code(key).as_str().to_owned();
    for (text, is_base62) in [(key.to_string(), false), (code.clone(), true)] {
        let decoded = decode.decode(&name, &text, is_base62).await.unwrap();
        assert_eq!((decoded.id, decoded.code.as_deref()), (key.get().unsigned_abs(), Some(code.as_str())));
        let Trace::Granted { run, .. } = decoded.trace else { panic!("it was granted") };
        assert!(run.ids().any(|id| id == decoded.id) && run.count() == 10);
    }
    assert_eq!(*allocator.asked.lock(), [5, 5], "the allocator knows it by its counter");
    let other_lane = Lane::Postgres.key(5).unwrap().to_string();
    for foreign in [other_lane.as_str(), "1", "summer"] {
        let refused = decode.decode(&name, foreign, false).await;
        assert_matches!(refused, Err(DecodeError::Foreign { .. }), "{foreign}");
    }
    let from_the_clock = decode.decode(&name, "0000000000A", false).await.unwrap().trace;
    assert_matches!(from_the_clock, Trace::Snowflake(Snowflake { sequence: 10, .. }));
    assert_matches!(decode.decode(&name, "0", false).await, Err(DecodeError::Malformed));
    assert_matches!(decode.decode(&name, "a-b", false).await, Err(DecodeError::Malformed));
}

#[tokio::test]
async fn a_snowflake_id_is_decoded_without_the_allocator() {
    let (allocator, decode, _) = decoder("orders", IdOrigin::NotGranted);
    let name: NamespaceName = SNOWFLAKE.parse().unwrap();
    let decoded = decode.decode(&name, "1020616769536020487", false).await.unwrap();
    let Trace::Snowflake(parts) = decoded.trace else { panic!("{decoded:?}") };
    assert_eq!((parts.timestamp_ms, parts.worker.get(), parts.sequence), (1_758_070_000_000, 5, 7));
    let refused = decode.decode(&name, "9223372036854775808", false).await;
    assert_matches!(refused, Err(DecodeError::Foreign { .. }));
    assert!(allocator.asked.lock().is_empty());
}
