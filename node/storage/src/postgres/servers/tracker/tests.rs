//! Simulated check results, with a clock that the tests control.

use super::super::ServerOptions;
use super::super::check::{Lineage, Progress, Role};
use super::*;

mod cluster;
mod properties;
mod verdicts;

const LIMIT: Duration = Duration::from_secs(30);

fn tracker() -> Tracker {
    let url = |host: &str| format!("postgres://u@{host}/x");
    let options = ServerOptions {
        primary_urls: vec![url("one"), url("two")],
        replica_urls: vec![url("three")],
        pool_size: 1,
        max_replica_lag: LIMIT,
    };
    Tracker::new(options.servers().unwrap(), 1, LIMIT, None)
}

#[expect(clippy::unnecessary_wraps, reason = "`Tracker::record` takes a result")]
fn primary(timeline: u32, position: u64) -> Result<Check, ProbeError> {
    Ok(check(Role::Primary { timeline, position, writable: true }))
}

#[expect(clippy::unnecessary_wraps, reason = "`Tracker::record` takes a result")]
fn replica(replayed: u64) -> Result<Check, ProbeError> {
    Ok(check(Role::Replica(Progress { replayed, ..Progress::default() })))
}

fn check(role: Role) -> Check {
    Check {
        at: Instant::now(),
        answered_at: Instant::now(),
        unix_ms: 0,
        old_snapshot: None,
        warnings: Vec::new(),
        system: 7,
        role,
        shows_log: true,
        commits: Commits::Local,
        standbys: None,
        allowance: None,
        refusal: None,
        record: Some(record(1)),
    }
}

fn record(timeline: u32) -> TimelineRecord {
    TimelineRecord::new(Some(&format!("{timeline} 0 4711")))
}

const fn lineage(timeline: u32) -> Lineage {
    Lineage { system: 7, timeline, shows_log: true }
}

fn unreachable(slow: bool) -> Result<Check, ProbeError> {
    Err(ProbeError::Unreachable { server: "one".to_owned(), reason: "?".to_owned(), slow })
}

/// A tracker whose first server is the primary on timeline 1, at position 100.
fn with_primary() -> Tracker {
    let tracker = tracker();
    tracker.record(0, primary(1, 100));
    tracker.use_as_primary(&mut tracker.state(), (0, lineage(1)), 1, record(1));
    tracker
}

async fn pass(seconds: u64) {
    tokio::time::advance(Duration::from_secs(seconds)).await;
}

#[tokio::test(start_paused = true)]
async fn a_primary_is_given_up_when_it_refuses_and_when_it_is_slow_twice() {
    let tracker = with_primary();
    tracker.record(0, unreachable(true));
    tracker.record(0, primary(1, 100));
    tracker.record(0, unreachable(true));
    assert!(tracker.primary().is_some());
    tracker.record(0, unreachable(true));
    assert!(tracker.primary().is_none());

    let tracker = with_primary();
    let pool = tracker.primary().unwrap().pool.connections.clone();
    tracker.record(0, unreachable(false));
    assert!(tracker.primary().is_none() && pool.is_closed());
    assert_eq!(*tracker.timelines().borrow(), None);
}

#[tokio::test(start_paused = true)]
async fn a_primary_is_given_up_when_another_is_seen_on_a_newer_timeline() {
    for check in [primary(2, 50), Ok(Check { system: 8, ..primary(2, 50).unwrap() })] {
        let tracker = with_primary();
        let is_ours = check.as_ref().unwrap().system == 7;
        tracker.record(1, check);
        assert_eq!(tracker.primary().is_none(), is_ours);
    }
    let tracker = with_primary();
    tracker.record(2, primary(2, 50));
    assert!(tracker.primary().is_some(), "a server that may not be the primary is ignored");
}

#[tokio::test(start_paused = true)]
async fn no_replica_falls_behind_while_the_primary_is_idle_or_down() {
    let tracker = with_primary();
    tracker.record(2, replica(100));
    assert_eq!(tracker.rotation().len(), 1);
    pass(100).await;
    tracker.record(0, primary(1, 100));
    tracker.record(2, replica(100));
    assert_eq!(tracker.state().seen[2].lag, Some(Duration::ZERO));

    tracker.record(0, primary(1, 101));
    pass(10).await;
    tracker.record(0, primary(1, 101));
    tracker.record(2, replica(100));
    assert_eq!(tracker.state().seen[2].lag, Some(Duration::from_secs(10)));
    tracker.record(0, unreachable(false));
    pass(100).await;
    tracker.record(2, replica(100));
    assert_eq!(tracker.state().seen[2].lag, Some(Duration::from_secs(10)));
    assert_eq!(tracker.rotation().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_is_too_far_behind_is_not_read_until_it_has_caught_up() {
    let tracker = with_primary();
    tracker.record(2, replica(100));
    tracker.record(0, primary(1, 200));
    pass(31).await;
    tracker.record(2, replica(100));
    assert!(tracker.rotation().is_empty());
    tracker.record(2, replica(200));
    assert_eq!(tracker.rotation().len(), 1);
    tracker.record(2, unreachable(true));
    assert!(tracker.rotation().is_empty(), "one slow check is enough, because other servers can be read");
}

#[tokio::test(start_paused = true)]
async fn no_primary_is_chosen_before_all_possible_ones_were_checked() {
    let candidate = |tracker: &Tracker| tracker.candidates(&mut tracker.state()).first().copied();
    let tracker = tracker();
    tracker.record(0, primary(1, 100));
    assert_eq!(candidate(&tracker), None);
    tracker.record(1, primary(2, 50));
    assert_eq!(candidate(&tracker), Some((1, lineage(2))), "the higher timeline");
    tracker.record(0, primary(2, 100));
    assert_eq!(candidate(&tracker), Some((0, lineage(2))), "the first of equal ones");
    tracker.record(0, unreachable(false));
    assert_eq!(candidate(&tracker), Some((1, lineage(2))));
    let read_only = Role::Primary { timeline: 3, position: 50, writable: false };
    tracker.record(0, Ok(check(read_only)));
    assert_eq!(candidate(&tracker), None, "neither a read-only server nor one on an older timeline");
}

#[tokio::test(start_paused = true)]
async fn a_replica_is_ahead_only_of_a_primary_that_was_asked_after_the_replica_answered() {
    let (tracker, began) = (with_primary(), Instant::now());
    pass(1).await;
    tracker.record(0, primary(1, 100));
    tracker.record(2, replica(101).map(|check| Check { at: began, ..check }));
    assert_eq!(tracker.rotation().len(), 1);
    pass(1).await;
    tracker.record(0, primary(1, 100));
    assert!(tracker.rotation().is_empty());
}

fn exclusion(tracker: &Tracker) -> String {
    tracker.state().seen[2].exclusion.as_ref().map_or_default(ToString::to_string)
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_was_ahead_stays_out_until_it_has_moved_to_a_position_of_the_primary() {
    let tracker = with_primary();
    tracker.record(2, replica(150));
    for (position, replayed, is_out) in [(100, 150, true), (200, 150, true), (200, 250, true), (250, 250, false)] {
        pass(1).await;
        tracker.record(0, primary(1, position));
        tracker.record(2, replica(replayed));
        assert_eq!(exclusion(&tracker).contains("it has forked"), is_out, "{position}, {replayed}");
    }
}

#[tokio::test(start_paused = true)]
async fn beside_a_primary_only_its_own_record_counts() {
    let tracker = with_primary();
    let with =
        |progress, value| Ok(Check { record: Some(TimelineRecord::new(value)), ..check(Role::Replica(progress)) });
    let lagging = Progress { replayed: 50, received: Some(100), ..Progress::default() };
    let lags_or_has_forked = "it hasn't replayed the beginning of timeline 1: unless it only lags";
    for (progress, value, expected) in [
        (lagging, None, lags_or_has_forked),
        (Progress::default(), None, lags_or_has_forked),
        (Progress { replayed: 100, ..Progress::default() }, Some("1 0 815"), "it has forked"),
    ] {
        tracker.record(2, with(progress, value));
        assert!(exclusion(&tracker).starts_with(expected), "{}", exclusion(&tracker));
    }
    tracker.record(2, with(Progress { replayed: 100, ..Progress::default() }, None));
    tracker.record(0, unreachable(false));
    assert_eq!(exclusion(&tracker), "", "there is no primary");
    tracker.record(1, replica(100));
    assert!(exclusion(&tracker).contains("another server has the last primary's timeline"));
}

#[tokio::test(start_paused = true)]
async fn a_primary_with_another_record_is_dropped() {
    let tracker = with_primary();
    let with = |record| Check { record, ..primary(1, 200).unwrap() };
    let other = Some(TimelineRecord::new(Some("1 0 815")));
    let begun_earlier = with(other.clone());
    pass(1).await;
    for check in [begun_earlier, with(None), with(Some(TimelineRecord::default()))] {
        tracker.record(0, Ok(check));
        assert!(tracker.has_primary());
    }
    tracker.record(0, Ok(with(other)));
    assert!(!tracker.has_primary());
}

#[tokio::test(start_paused = true)]
async fn a_server_is_superseded_thirty_seconds_after_the_first_higher_timeline() {
    let tracker = with_primary();
    tracker.learn(2);
    for (seconds, newest, expected) in [(29, 3, false), (1, 4, true)] {
        pass(seconds).await;
        tracker.learn(newest);
        tracker.record(2, replica(100));
        assert_eq!(tracker.rotation().iter().map(|it| it.is_superseded).collect::<Vec<_>>(), [expected]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_promoted_replica_is_read_until_it_is_used_but_a_replaced_primary_is_not() {
    let tracker = with_primary();
    tracker.record(1, replica(100));
    tracker.record(1, primary(2, 110));
    tracker.record(0, primary(1, 100));
    assert!(tracker.primary().is_none());
    assert_eq!(tracker.rotation().iter().map(|it| it.index).collect::<Vec<_>>(), [1]);
}
