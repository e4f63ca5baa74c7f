//! The lag of replicas, from simulated check results.

use super::super::rules::check_progress;
use super::*;

const LIMIT: Duration = Duration::from_secs(30);

fn seconds(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

fn at(replayed: u64) -> Progress {
    Progress { replayed, ..Progress::default() }
}

/// A primary's history, from pairs of (seconds after `start`, WAL position).
fn history(start: Instant, positions: &[(u64, u64)]) -> History {
    let mut history = History::default();
    history.restart();
    for (second, position) in positions {
        history.note(start + seconds(*second), *position);
    }
    history
}

fn measure(history: &History, until: Instant) -> PrimaryView<'_> {
    PrimaryView {
        history,
        until,
        pg_timeline: Some(2),
        record: TimelineRecord::default(),
        has_primary: true,
        limit: LIMIT,
    }
}

#[test]
fn a_replica_is_behind_since_the_primary_passed_it() {
    let start = Instant::now();
    let history = history(start, &[(0, 100), (1, 200), (2, 200), (60, 300)]);
    let measure = measure(&history, start + seconds(70));
    for (replayed, lag) in [(400, 0), (300, 0), (299, 10), (200, 10), (199, 69), (100, 69)] {
        assert_eq!(measure.lag(&at(replayed), None).lag, seconds(lag), "{replayed}");
    }
}

#[test]
fn a_replica_reports_its_own_lag_from_before_this_node_started() {
    let start = Instant::now();
    let cold = history(start, &[(0, 100)]);
    let measure = measure(&cold, start + seconds(5));
    let hour = Progress { replay_age: Some(seconds(3_600)), ..at(99) };
    let measured = measure.lag(&hour, None);
    assert_eq!(measured.lag, seconds(3_605));
    assert_eq!(measure.lag(&at(99), measured.behind).lag, seconds(3_605), "it is still behind");
    assert!(measure.lag(&at(99), None).lag > LIMIT, "an unknown lag counts as too far behind");
    assert_eq!(measure.lag(&Progress { replay_age: Some(seconds(3_600)), ..at(100) }, measured.behind).lag, seconds(0));
}

#[test]
fn after_a_promotion_only_replicas_that_were_behind_keep_their_lag() {
    let start = Instant::now();
    let mut history = history(start, &[(0, 100), (10, 200)]);
    let was = measure(&history, start + seconds(20)).lag(&at(150), None).behind;
    history.restart();
    history.note(start + seconds(30), 300);
    let measure = measure(&history, start + seconds(31));
    let idle_for_an_hour = Progress { replay_age: Some(seconds(3_600)), ..at(200) };
    assert_eq!(measure.lag(&idle_for_an_hour, None).lag, seconds(1));
    assert_eq!(measure.lag(&at(150), was).lag, seconds(21));
}

#[test]
fn a_replica_that_falls_back_behind_all_known_positions_does_not_keep_its_short_lag() {
    let start = Instant::now();
    let history = history(start, &[(0, 100), (60, 200)]);
    let measure = measure(&history, start + seconds(61));
    let was = measure.lag(&at(100), None);
    assert_eq!(was.lag, seconds(1));
    let fallen_back = Progress { replay_age: Some(seconds(5)), ..at(99) };
    assert_eq!(measure.lag(&fallen_back, was.behind).lag, seconds(66));
}

#[test]
fn a_replica_that_follows_another_primary_is_not_read() {
    let start = Instant::now();
    let history = history(start, &[(0, 100), (2, 100)]);
    let measure = measure(&history, start + seconds(2));
    let objection = |progress: &Progress| {
        check_progress(progress, measure.lag(progress, None).lag, &measure).err().map(|why| why.to_string())
    };
    let is_ahead = |checked_at: u64, replayed| measure.is_ahead(start + seconds(checked_at), &at(replayed));
    assert!(objection(&at(100)).is_none() && !is_ahead(1, 100));
    assert!(is_ahead(1, 101));
    assert!(!is_ahead(3, 101), "the last check of the primary is older");
    let old = Progress { following: Some(1), ..at(100) };
    assert!(objection(&old).unwrap().contains("timeline 1"));
    assert!(objection(&Progress { following: Some(2), ..at(100) }).is_none());
}

#[test]
fn if_no_primary_was_ever_seen_only_received_data_that_is_not_replayed_counts_as_lag() {
    let history = History::default();
    let measure = measure(&history, Instant::now());
    let received = |received| Progress { received: Some(received), replay_age: Some(seconds(90)), ..at(100) };
    assert_eq!(measure.lag(&received(100), None).lag, seconds(0));
    assert_eq!(measure.lag(&received(101), None).lag, seconds(90));
}
