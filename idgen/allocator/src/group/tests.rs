//! A group of one: opening, committing, failing disks, clocks and snapshots.

use std::assert_matches;
use std::collections::BTreeSet;
use std::path::Path;

use futures_util::future::join_all;
use tokio::task::JoinSet;

use super::super::log_store::LogStore;
use super::super::log_store::testing::put;
use super::super::testing::{TestClock, TestDisk, create_links, grant, granted, links, options};
use super::*;

async fn open_in(dir: &Path) -> Arc<Group> {
    Arc::new(Group::open_single(dir, 1, options(&TestClock::new())).await.unwrap())
}

async fn open_on(disk: &TestDisk, clock: &Arc<TestClock>, change: impl FnOnce(&mut GroupOptions)) -> Arc<Group> {
    let mut options = options(clock);
    change(&mut options);
    let storage = LogStore::open_on(disk.clone(), &options).unwrap();
    Arc::new(Group::run_single(storage, options).await.unwrap())
}

/// Requests `count` grants at once, each for a different holder.
async fn grants(group: &Arc<Group>, holders: std::ops::Range<u128>) -> Vec<(u64, u64)> {
    let mut asking = JoinSet::new();
    for holder in holders {
        let group = Arc::clone(group);
        asking.spawn(async move { granted(group.submit(grant(holder, 1)).await.unwrap()).range });
    }
    asking.join_all().await.into_iter().map(|range| (range.start(), range.end())).collect()
}

#[tokio::test]
async fn an_empty_directory_becomes_a_group_of_one_that_grants() {
    let dir = tempfile::tempdir().unwrap();
    let group = open_in(dir.path()).await;
    group.submit(create_links()).await.unwrap();
    let first = granted(group.submit(grant(1, 1)).await.unwrap());
    let again = granted(group.submit(grant(1, 1)).await.unwrap());
    let second = granted(group.submit(grant(1, 2)).await.unwrap());
    assert_eq!((first.range.start(), first.range.end()), (1, 11));
    assert_eq!(again, first);
    assert_eq!(second.range.start(), 11);

    let status = group.status().await.unwrap();
    assert_eq!(status.cluster_id.len(), 32);
    assert_eq!((status.leader, &status.voters[..]), (Some(1), &[1][..]));
    assert_eq!(status.namespaces[0].floor, 21);
    assert_eq!(group.floor(&links()), Some(21));
    group.stop().await;
}

#[tokio::test]
async fn concurrent_status_requests_share_a_status_that_is_not_older_than_they_are() {
    let dir = tempfile::tempdir().unwrap();
    let group = open_in(dir.path()).await;
    for round in 1..=3 {
        if round == 2 {
            group.submit(create_links()).await.unwrap();
        }
        let told = join_all((0..100).map(|_| group.status_json())).await;
        let made: BTreeSet<_> = told.iter().map(|status| status.as_ptr()).collect();
        assert!(made.len() <= 2, "{} statuses were created for {} requests", made.len(), told.len());
        assert!(told.iter().all(|status| String::from_utf8_lossy(status).contains("\"links\"") == (round >= 2)));
    }
    group.stop().await;
}

#[tokio::test]
async fn a_restart_keeps_grants_retries_and_identity_and_begins_a_new_term() {
    let dir = tempfile::tempdir().unwrap();
    let group = open_in(dir.path()).await;
    group.submit(create_links()).await.unwrap();
    let first = granted(group.submit(grant(1, 1)).await.unwrap());
    let before = group.status().await.unwrap();
    group.stop().await;
    assert_matches!(group.submit(grant(1, 2)).await, Err(CoordinationError::Unavailable { .. }));

    let group = open_in(dir.path()).await;
    assert_eq!(granted(group.submit(grant(1, 1)).await.unwrap()), first);
    let status = group.status().await.unwrap();
    assert_eq!(status.cluster_id, before.cluster_id);
    assert!(status.term > before.term);
    group.stop().await;
}

#[tokio::test]
async fn a_crash_at_any_moment_loses_no_acknowledged_grant_and_repeats_none() {
    let disk = TestDisk::default();
    let clock = TestClock::new();
    let small = |options: &mut GroupOptions| (options.snapshot_every, options.entries_kept) = (5, 1);
    let mut group = open_on(&disk, &clock, small).await;
    group.submit(create_links()).await.unwrap();
    let (mut disk, mut issued) = (disk, BTreeSet::new());
    for round in 0..6 {
        if round == 3 {
            // Force a snapshot and wait until the log is purged. After automatic snapshots, a crash can undo the purge.
            group.raft.trigger().snapshot().await.unwrap();
            let waiting = group.raft.wait(Some(Duration::from_secs(10)));
            waiting.metrics(|metrics| metrics.purged.is_some(), "the log was purged").await.unwrap();
        }
        let given = grants(&group, round * 40..(round + 1) * 40).await;
        assert!(given.into_iter().all(|range| issued.insert(range)), "a range was granted twice");
        // The old group keeps running, on the disk as it was before the crash.
        disk = disk.after_crash();
        group = open_on(&disk, &clock, small).await;
        let retried = grants(&group, round * 40..(round + 1) * 40).await;
        assert!(retried.into_iter().all(|range| issued.contains(&range)), "a retry got another range");
    }
    let disjoint = issued.iter().zip(issued.iter().skip(1)).all(|(a, b)| a.1 <= b.0);
    assert!(disjoint, "{issued:?}");
    assert_eq!(issued.len(), 240);
    group.stop().await;
}

#[tokio::test]
async fn parallel_commands_share_fsyncs() {
    let disk = TestDisk::default();
    let group = open_on(&disk, &TestClock::new(), |_| {}).await;
    group.submit(create_links()).await.unwrap();
    let before = (group.disk.entries_written(), disk.syncs());
    let given: BTreeSet<_> = grants(&group, 0..1_000).await.into_iter().collect();
    let (entries, syncs) = (group.disk.entries_written() - before.0, disk.syncs() - before.1);
    assert_eq!(given.len(), 1_000);
    // Each commit syncs twice.
    assert!(entries <= 100 && syncs <= 200, "{entries} entries, {syncs} syncs");
    group.stop().await;
}

#[tokio::test]
async fn after_a_disk_failure_commands_are_refused_and_the_reason_is_reported() {
    let disk = TestDisk::default();
    let group = open_on(&disk, &TestClock::new(), |_| {}).await;
    group.submit(create_links()).await.unwrap();
    disk.fail();
    let first = group.submit(grant(1, 1)).await.unwrap_err();
    assert_matches!(first, CoordinationError::OutcomeUnknown { .. });
    let later = group.submit(grant(1, 2)).await.unwrap_err();
    assert_matches!(later, CoordinationError::Unavailable { .. });
    assert!(group.failed().await.contains("no space left"));
    group.stop().await;

    // Once there is space again, the member continues where it was, and the retry returns the result of the first
    // attempt.
    let group = open_on(&disk.after_crash(), &TestClock::new(), |_| {}).await;
    assert_eq!(granted(group.submit(grant(1, 1)).await.unwrap()).range.start(), 1);
    group.stop().await;
}

#[tokio::test]
async fn a_hanging_disk_causes_a_timeout_and_then_immediate_refusals() {
    let disk = TestDisk::default();
    let short = |options: &mut GroupOptions| options.submit_timeout = Duration::from_millis(1_100);
    let group = open_on(&disk, &TestClock::new(), short).await;
    group.submit(create_links()).await.unwrap();
    disk.hold(true);
    let first = group.submit(grant(1, 1)).await.unwrap_err();
    assert_matches!(first, CoordinationError::OutcomeUnknown { .. });
    let second = tokio::time::timeout(Duration::from_millis(100), group.submit(grant(1, 2))).await.unwrap();
    assert_matches!(second, Err(CoordinationError::Unavailable { .. }));
    disk.hold(false);
    // The retry returns the result of the first attempt, whatever it was.
    let retried = loop {
        if let Ok(reply) = group.submit(grant(1, 1)).await {
            break granted(reply);
        }
    };
    assert_eq!(retried.range.start(), 1);
    group.stop().await;
}

#[tokio::test]
async fn a_snapshot_of_a_newer_version_is_refused_with_a_reason() {
    let dir = tempfile::tempdir().unwrap();
    open_in(dir.path()).await.stop().await;
    put(&dir.path().join("raft.redb"), "snapshot", &[7, 0, 0]);
    let refused = Group::open_single(dir.path(), 1, options(&TestClock::new())).await.unwrap_err();
    let OpenError::Snapshot(source) = &refused else { panic!("{refused:?}") };
    assert!(source.to_string().contains("format 7, written by a newer version of stint"), "{source}");
}

#[tokio::test]
async fn timestamps_do_not_follow_a_jump_of_the_wall_clock_until_the_next_term() {
    let disk = TestDisk::default();
    let clock = TestClock::new();
    let group = open_on(&disk, &clock, |_| {}).await;
    group.submit(create_links()).await.unwrap();
    let stamp = |reply| granted(reply).granted_at_ms;
    let before = stamp(group.submit(grant(1, 1)).await.unwrap());
    clock.advance_wall(3_600_000);
    let after = stamp(group.submit(grant(1, 2)).await.unwrap());
    assert!((before..before + 60_000).contains(&after), "{before} was followed by {after}");
    let group = open_on(&disk.after_crash(), &clock, |_| {}).await;
    assert!(stamp(group.submit(grant(1, 3)).await.unwrap()) >= before + 3_600_000);
    group.stop().await;
}

#[tokio::test]
async fn a_second_start_grants_without_waiting_for_a_timeout() {
    let dir = tempfile::tempdir().unwrap();
    let group = open_in(dir.path()).await;
    group.submit(create_links()).await.unwrap();
    grants(&group, 0..500).await;
    group.stop().await;
    let patient = GroupOptions { submit_timeout: Duration::from_hours(1), ..options(&TestClock::new()) };
    let opening = Group::open_single(dir.path(), 1, patient);
    let group = stint_testbed::unless_hung("the start", opening).await.unwrap();
    granted(stint_testbed::unless_hung("the grant", group.submit(grant(1_000, 1))).await.unwrap());
    group.stop().await;
}
