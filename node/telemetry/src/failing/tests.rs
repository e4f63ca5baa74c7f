//! Tests of when repeated failures are reported, and when the report ends.

use tokio::time::advance;

use super::*;

const EDITS: Work<'_> = Work { purpose: Purpose::OtherRequests, method: "PATCH", name: "/links" };

/// Makes one attempt a second, which fails for each `x`. Returns a `!` for each attempt after which the work is
/// reported.
async fn reports(attempts: &str) -> String {
    let (tracker, mut reports) = (FailureTracker::default(), String::new());
    for attempt in attempts.chars() {
        match attempt {
            'x' => tracker.failed(EDITS, "no".to_owned()),
            '.' => tracker.succeeded(EDITS),
            _ => tracker.succeeded(Work { method: "GET", ..EDITS }),
        }
        reports.push(if tracker.failing().is_empty() { '.' } else { '!' });
        advance(Duration::from_secs(1)).await;
    }
    reports
}

#[tokio::test(start_paused = true)]
async fn an_outage_is_reported_from_its_third_failure_until_the_same_work_succeeds() {
    assert_eq!(reports("xx....").await, "......");
    assert_eq!(reports("xxxx....").await, "..!!!!..");
    assert_eq!(reports("xxx     ..").await, "..!!!!!!..");
    assert_eq!(reports(&format!("xxx{:99}", "")).await.matches('!').count(), 60);
}

#[tokio::test(start_paused = true)]
async fn every_tenth_failing_is_reported_without_gaps() {
    let reported = reports(&(".........x".repeat(9) + &".".repeat(50))).await;
    assert_eq!(reported, [".".repeat(29), "!".repeat(61 + 45), ".".repeat(5)].concat());
}

#[tokio::test(start_paused = true)]
async fn rare_failures_add_up_only_if_nothing_succeeds_between_them() {
    assert!(!reports(&format!("x{:.<99}", "").repeat(5)).await.contains('!'));
    assert_eq!(reports(&format!("x{:99}", "").repeat(3)).await.find('!'), Some(200));
}

#[tokio::test(start_paused = true)]
async fn a_report_says_how_long_ago_the_last_failure_was() {
    let tracker = FailureTracker::default();
    for _ in 0..3 {
        tracker.failed(EDITS, "no".to_owned());
    }
    advance(Duration::from_secs(40)).await;
    assert_eq!(tracker.failing()[0].since_last, Duration::from_secs(40));
}
