//! The load test detects each defect of a server: it exits with code 1, and prints what was wrong.

use crate::fake_server::{Defect, FakeServer};
use crate::program::{ProgramOutput, command, loadtest};

/// Runs a scenario against a server with `defect`, which the load test must detect. Retries with longer runs, for busy
/// machines.
async fn detect(defect: Defect, scenario: &str, more: &[&str]) -> ProgramOutput {
    let mut output = None;
    for duration in ["1s", "5s", "25s"] {
        let fake_server = FakeServer::start(defect).await;
        let arguments = ["--scenario", scenario, "--target", &fake_server.url, "--metrics-url", &fake_server.url];
        let size = ["--duration", duration, "--links", "50", "--users", "8"];
        let last = output.insert(loadtest(&[&arguments[..], &size, more].concat()).await);
        if last.code != 0 {
            break;
        }
    }
    let output = output.unwrap();
    assert_eq!((output.code, &output.summary()["passed"]), (1, &false.into()), "{output:?}");
    output
}

/// Checks that the load test detects a defect that makes single requests fail, and prints `expected` on stderr.
async fn detect_in_requests(defect: Defect, scenario: &str, expected: &str) -> ProgramOutput {
    let output = detect(defect, scenario, &[]).await;
    assert!(output.stderr.contains(expected), "`{expected}` is not in {output:?}");
    assert!(output.number("failed") > 0, "{output:?}");
    assert!(output.broken().contains("--max-failed"), "{output:?}");
    output
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_redirects_are_detected() {
    let line = ": wrong URL: it leads to `https://elsewhere.example/`, not to `https://example.com/loadtest/";
    let output = detect_in_requests(Defect::Location, "follow", line).await;
    assert!(output.stderr.lines().any(|line| line.starts_with("GET http://127.0.0.1:")), "{output:?}");
    detect_in_requests(Defect::Location, "mixed", line).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn changed_urls_are_detected() {
    let output = detect_in_requests(Defect::StoredUrl, "create", "was stored as").await;
    assert!(output.number("created") > 0, "the links were created nevertheless: {output:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn repeated_codes_are_detected() {
    for scenario in ["create", "bulk"] {
        let output = detect_in_requests(Defect::CodeTwice, scenario, "duplicate: the code c").await;
        assert!(output.number("duplicates") > 0, "{output:?}");
        assert!(output.broken().contains("issued twice"), "{output:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_code_for_a_url_is_detected() {
    let output = detect_in_requests(Defect::NoReuse, "create", "wrong reuse: ").await;
    assert_eq!(output.number("duplicates"), 0, "{output:?}");
    detect_in_requests(Defect::NoReuse, "bulk", "wrong reuse: ").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn repeated_ids_are_detected() {
    let output = detect_in_requests(Defect::IdTwice, "ids", "duplicate: the ID ").await;
    assert!(output.number("duplicates") > 0, "{output:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_alias_without_exactly_one_winner_is_detected() {
    let output = detect_in_requests(Defect::AliasForAll, "aliases", "duplicate: ").await;
    assert!(output.number("duplicates") > 0, "{output:?}");
    detect_in_requests(Defect::AliasForNone, "aliases", "none of 8 requests for the alias ").await;
    detect_in_requests(Defect::AliasLeadsElsewhere, "aliases", "wrong URL: it leads to").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_link_that_is_not_found_is_detected() {
    detect_in_requests(Defect::NotFoundAtFirst, "mixed", "status 404: expected 302").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_rows_of_a_bulk_request_are_detected() {
    detect_in_requests(Defect::BulkRowMissing, "bulk", "malformed answer: 100 rows were sent, 99 came back").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_counts_are_detected() {
    let cases = [
        (Defect::CountOfLinks, "create", "new links"),
        (Defect::CountOfRedirects, "follow", "redirects"),
        (Defect::CountOfIds, "ids", "IDs"),
    ];
    for (defect, scenario, what) in cases {
        let output = detect(defect, scenario, &[]).await;
        assert_eq!(output.number("failed"), 0, "{output:?}");
        assert!(output.broken().contains(&format!(" {what}, the load test ")), "{output:?}");
        assert!(output.stderr.contains("the servers counted "), "{output:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn counts_are_not_compared_if_the_server_has_other_clients() {
    let fake_server = FakeServer::start(Defect::CountOfLinks).await;
    let arguments =
        ["--scenario", "create", "--target", &fake_server.url, "--metrics-url", &fake_server.url, "--duration", "1s"];
    let output = loadtest(&[&arguments[..], &["--shared"]].concat()).await;
    assert_eq!((output.code, &output.summary()["counts_compared"]), (0, &false.into()), "{output:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn exceeded_time_limits_are_detected() {
    let limits = ["--p95", "20ms", "--p99", "30ms", "--min-rate", "100000"];
    let output = detect(Defect::Slow, "create", &limits).await;
    assert_eq!(output.number("failed"), 0, "{output:?}");
    for limit in ["--p95", "--p99", "--min-rate"] {
        assert!(output.broken().contains(limit), "{output:?}");
    }
    let patient = FakeServer::start(Defect::Slow).await;
    let arguments =
        ["--scenario", "create", "--target", &patient.url, "--duration", "1s", "--p95", "5s", "--min-rate", "1"];
    assert_eq!(loadtest(&arguments).await.code, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_click_too_few_or_too_many_in_the_statistics_is_detected() {
    for error in [-1, 1] {
        let output = detect(Defect::CountOfClicks(error), "visitors", &["--clicks-within", "1s"]).await;
        assert!(output.broken().contains("links are wrong or late"), "{output:?}");
        assert_eq!(output.number("clicks_counted").cmp(&output.number("followed")), error.cmp(&0));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn many_failures_of_one_cause_take_a_few_lines_and_the_report_needs_no_network() {
    let (server, dir) = (FakeServer::start(Defect::KnowsOnlyOthers).await, tempfile::tempdir().unwrap());
    let load = ["--scenario", "follow", "--duration", "4s", "--links", "5", "--target", &server.url];
    let output = loadtest(&[&load[..], &["--report-dir", dir.path().to_str().unwrap()]].concat()).await;
    assert!(output.number("failed") > 10 && output.stderr.lines().count() == 6, "{output:?}");
    assert_eq!(output.summary()["failures"][0]["count"], output.number("failed"));
    let page = std::fs::read_to_string(dir.path().join("follow.html")).unwrap();
    assert!(page.contains("follow: FAILED") && page.contains("× GET: status 404"), "{page}");
    assert!(page.matches("<polyline").count() >= 4 && !page.contains("<script"), "{page}");
}

#[tokio::test(flavor = "multi_thread")]
async fn no_limit_for_failed_requests_allows_a_wrong_answer() {
    let cases = [
        (Defect::Location, "follow", "answers were wrong"),
        (Defect::NotFoundAtFirst, "mixed", "answers were wrong"),
        (Defect::LosesLinks, "create", "answers were wrong"),
        (Defect::IdTwiceInAnswer, "ids", "issued twice"),
        (Defect::BulkRefusalAndDuplicate, "bulk", "issued twice"),
    ];
    for (defect, scenario, line) in cases {
        let output = detect(defect, scenario, &["--max-failed", "100000000"]).await;
        assert!(output.broken().contains(line) && output.number("wrong") > 0, "{defect:?}: {output:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn refusals_can_be_allowed_but_do_not_count_for_the_rate() {
    let server = FakeServer::start(Defect::RefusesHalf).await;
    let load = format!("--target {} --scenario follow --links 5 --duration 1s --rate 40 --max-failed 40", server.url);
    let output = command(&load).await;
    assert!(output.code == 0 && output.number("failed") > 0 && output.number("wrong") == 0, "{output:?}");
    let output = command(&format!("{load} --min-rate 30")).await;
    assert!(output.code == 1 && output.broken().contains("--min-rate"), "{output:?}");
}
