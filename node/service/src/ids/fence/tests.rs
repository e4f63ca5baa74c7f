//! Tests of the startup checks, with a real database.

use std::assert_matches;
use std::sync::Arc;

use async_trait::async_trait;
use stint_idgen::allocator::IdOrigin;
use stint_model::ports::coordination::{AuditStream, ClusterStatus, MemberChange, MemberError};
use stint_storage::sqlite::SqliteStore;
use tempfile::TempDir;

use super::*;

/// A group of allocators that only has an identity.
#[derive(Debug)]
struct Group(&'static str);

#[async_trait]
impl Allocator for Group {
    stint_testbed::allocator_without_losses!();

    /// The identity is unknown, because no allocator has responded yet.
    fn cluster_id(&self) -> Option<Arc<str>> {
        None
    }

    async fn status(&self) -> Result<ClusterStatus, CoordinationError> {
        if self.0.is_empty() {
            return Err(CoordinationError::Unavailable { source: "down".into() });
        }
        Ok(ClusterStatus { cluster_id: self.0.to_owned(), ..ClusterStatus::default() })
    }

    async fn submit(&self, _: Command) -> Result<Reply, CoordinationError> {
        unreachable!("these tests don't call this")
    }

    async fn find_origin(&self, _: &NamespaceName, _: u64) -> Result<Option<IdOrigin>, CoordinationError> {
        unreachable!("these tests don't call this")
    }

    async fn audit(&self, _: Option<u64>, _: bool) -> Result<AuditStream, CoordinationError> {
        unreachable!("these tests don't call this")
    }

    async fn change_members(&self, _: MemberChange) -> Result<(), MemberError> {
        unreachable!("these tests don't call this")
    }
}

async fn database() -> (SqliteStore, TempDir) {
    let dir = tempfile::tempdir().unwrap();
    (SqliteStore::open(&dir.path().join("links.db")).await.unwrap(), dir)
}

#[tokio::test]
async fn a_source_of_blocks_is_refused_if_its_lane_belongs_to_another_one() {
    let (store, _dir) = database().await;
    for _ in 0..2 {
        claim_block_lane(&store, Lane::Redis, None).await.unwrap();
        claim_block_lane(&store, Lane::Postgres, None).await.unwrap();
    }
    assert_eq!(store.find_lane(Lane::Redis).await.unwrap().unwrap().source, "redis");
    assert_eq!(store.find_lane(Lane::Postgres).await.unwrap().unwrap().source, "postgres");
    store.replace_lane_source(Lane::Redis, "valkey").await.unwrap();
    let refused = claim_block_lane(&store, Lane::Redis, None).await.unwrap_err();
    let line = refused.to_string();
    assert_matches!(refused, FenceError::OtherBlockSource { lane: 1, .. });
    assert!(["lane 1", "\"valkey\"", "\"redis\"", "ids.source"].iter().all(|word| line.contains(word)), "{line}");
    assert!(!line.contains('\n'));
}

#[tokio::test]
async fn a_repair_skips_far_ahead_in_a_lane_of_blocks_each_time() {
    let (store, _dir) = database().await;
    // A repair on 1 January 2027 must skip all link keys that a year-old backup may have forgotten.
    let (now_ms, oldest_backup) = (1_798_761_600_000, stint_idgen::allocator::forgotten_links(365 * 86_400_000, true));
    for repairs in 1..=2 {
        claim_block_lane(&store, Lane::Postgres, Some(now_ms)).await.unwrap();
        claim_block_lane(&store, Lane::Postgres, None).await.unwrap();
        assert_eq!(store.find_lane(Lane::Postgres).await.unwrap().unwrap().mark, repairs * oldest_backup);
    }
}

#[tokio::test]
async fn snowflake_keys_of_one_database_come_from_one_group_of_allocators() {
    let (store, _dir) = database().await;
    for _ in 0..2 {
        check_workers(&Group("one"), &store, false).await.unwrap();
    }
    let refused = check_workers(&Group("two"), &store, false).await.unwrap_err();
    let line = refused.to_string();
    assert_matches!(refused, FenceError::OtherWorkers { .. });
    assert!(["allocator one", "two", "--repair-ids", "an hour"].iter().all(|word| line.contains(word)), "{line}");
    check_workers(&Group("two"), &store, true).await.unwrap();
    check_workers(&Group("two"), &store, false).await.unwrap();
    assert!(check_workers(&Group("one"), &store, false).await.is_err(), "the second group has replaced the first one");
}

#[tokio::test]
async fn an_unreachable_group_of_allocators_claims_nothing() {
    let (store, _dir) = database().await;
    let error = check_workers(&Group(""), &store, false).await.unwrap_err();
    assert_matches!(error, FenceError::Allocator(_));
    assert_eq!(store.find_lane(Lane::Reserved).await.unwrap(), None);
}
