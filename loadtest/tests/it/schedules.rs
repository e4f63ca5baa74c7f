//! `--steady` shows what callers with a constant rate feel, and finds the capacity. The faults are so large that a busy
//! machine changes no verdict.

use std::path::Path;
use std::time::Duration;

use rustix::process::Signal;
use serde_json::Value;

use crate::fake_server::{Defect, FakeServer, take};
use crate::program::{Running, command, words};

fn report(dir: &Path, name: &str) -> (Value, String) {
    let read = |extension: &str| std::fs::read_to_string(dir.join(format!("{name}.{extension}"))).unwrap();
    (serde_json::from_str(&read("summary.json")).unwrap(), read("html"))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_healthy_server_gets_exactly_the_rate() {
    let server = FakeServer::start(Defect::Nothing).await;
    let target = format!("--target {0} --metrics-url {0} --links 5 --duration 2s --users 64", server.url);
    for pace in ["--steady 20", "--rate 20"] {
        let output = command(&format!("{target} {pace} --min-rate 20 --p99 20s")).await;
        assert_eq!((output.code, output.number("requests")), (0, 40), "{output:?}");
        assert!(output.figure("seconds") > 1.9, "{output:?}");
        assert_eq!(output.stderr.contains("Use --steady 20 instead"), pace == "--rate 20", "{output:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_frozen_server_shows_in_the_percentiles_and_in_a_sentence() {
    let (server, dir) = (FakeServer::start(Defect::Nothing).await, tempfile::tempdir().unwrap());
    let target = server.url.replace("://", "://me:secret-password@");
    let load = format!("--target {target} --key secret-key --scenario follow --links 5 --users 2 --duration 5s");
    let running = Running::start(&words(&format!("{load} --steady 50 --p95 1s --report-dir {}", dir.path().display())));
    server.until(|memory| memory.followed > 10).await;
    let frozen = server.freeze().await;
    take(Duration::from_secs(2)).await;
    drop(frozen);
    let output = running.output().await;
    assert!(output.code == 1 && output.broken().contains("(--p95)"), "{output:?}");
    assert!(output.figure("p95_ms") > 1_500.0 && output.figure("service_p95_ms") < 1_000.0, "{output:?}");

    let (json, page) = report(dir.path(), "follow");
    let sentence = json["disturbances"][0].as_str().unwrap();
    assert!(sentence.contains(&format!("requests to {} ", server.url)) && page.contains(sentence), "{sentence}");
    assert_eq!((&json["thresholds"][1]["option"], &json["thresholds"][1]["met"]), (&"--p95".into(), &false.into()));
    assert_eq!((&json["versions"][&server.url], &json["settings"]["--steady"]), (&"9.8.7".into(), &"50".into()));
    let due = |row: &Value| row["requests"].as_u64().unwrap() + row["unsent"].as_u64().unwrap();
    assert_eq!(json["by_second"].as_array().unwrap().iter().map(due).collect::<Vec<_>>(), [50; 5]);
    assert!(page.contains(&json["started_at"].as_str().unwrap()[..10]) && page.contains("MISSED"), "{page}");
    for file in std::fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().path()) {
        assert!(!std::fs::read_to_string(&file).unwrap().contains("secret-"), "{} has a secret", file.display());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_target_that_hangs_keeps_its_slots_and_holds_no_users_of_the_other() {
    let (healthy, dir) = (FakeServer::start(Defect::Nothing).await, tempfile::tempdir().unwrap());
    let hanging = healthy.beside().await;
    // Each bulk request has two links followed through the other target.
    let load = format!("--target {} --target {} --scenario bulk --bulk-rows 3 --users 4", healthy.url, hanging.url);
    let running =
        Running::start(&words(&format!("{load} --steady 40 --duration 4s --report-dir {}", dir.path().display())));
    healthy.until(|memory| memory.created > 0).await;
    let frozen = hanging.freeze().await;
    take(Duration::from_secs(5)).await;
    drop(frozen);
    let output = running.output().await;
    assert!(output.code == 1 && output.broken().contains("stayed unsent"), "{output:?}");
    assert_eq!((output.number("requests") + output.number("unsent"), output.number("failed")), (160, 0), "{output:?}");
    assert!(output.figure("p99_ms") > 2_000.0, "{output:?}");
    let rows = &report(dir.path(), "bulk").0["by_target"];
    assert!(rows[0]["requests"].as_u64().unwrap() > 60 && rows[1]["unsent"].as_u64().unwrap() > 40, "{rows}");
}

#[tokio::test(flavor = "multi_thread")]
async fn several_rates_stop_at_the_first_that_fails() {
    let (server, dir) = (FakeServer::start(Defect::HoldsAHundred).await, tempfile::tempdir().unwrap());
    let load = format!("--target {0} --metrics-url {0} --scenario visitors --links 5 --duration 2s", server.url);
    let output =
        command(&format!("{load} --users 32 --steady 2,4,500,900 --report-dir {}", dir.path().display())).await;
    let summary = output.summary();
    assert_eq!((output.code, output.number("holds_per_second")), (1, 4), "{output:?}");
    assert_eq!((summary["runs"].as_array().unwrap().len(), server.memory().created), (3, 5), "{output:?}");
    assert_eq!(output.number("clicks_counted"), output.number("followed"), "{output:?}");
    assert!(summary["runs"][2]["p99_ms"].as_f64().unwrap() > 1_000.0, "{output:?}");
    let sentence = summary["capacity"].as_str().unwrap();
    assert!(sentence.contains("4 a second; at 500") && output.stderr.contains(sentence), "{output:?}");
    let (_, page) = report(dir.path(), "visitors");
    assert!(page.contains(sentence) && page.contains("by rate") && page.contains("'visitors-500.html'"), "{page}");
    assert!(report(dir.path(), "visitors-4").1.contains("visitors at 4 a second: passed"));
}

#[tokio::test(flavor = "multi_thread")]
async fn too_few_users_are_not_taken_for_a_limit_of_the_servers() {
    let server = FakeServer::start(Defect::SlowRedirects).await;
    let output = command(&format!(
        "--target {} --scenario follow --links 5 --duration 1s --steady 5,400 --users 16",
        server.url
    ))
    .await;
    assert_eq!(output.summary()["capacity"], "Holds at least 5 a second; at 400, there were too few --users.");
    assert!(output.summary()["limited_by"] == "users" && output.stderr.contains("Raise --users to "), "{output:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_for_the_capacity_adds_the_users_that_it_needs() {
    let server = FakeServer::start(Defect::SlowRedirects).await;
    let output =
        command(&format!("--target {} --scenario follow --links 5 --duration 2s --steady 5,400", server.url)).await;
    assert_eq!(output.number("holds_per_second"), 400, "{output:?}");
    assert!(output.stderr.contains("all 16 users were busy, so this rate runs again with 64"), "{output:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_load_test_that_stands_still_blames_its_own_machine() {
    let server = FakeServer::start(Defect::Nothing).await;
    let load = format!("--target {} --scenario follow --links 5 --duration 3s --steady 20 --p99 1s", server.url);
    let running = Running::start(&words(&load));
    server.until(|memory| memory.followed > 2).await;
    running.signal(Signal::STOP);
    take(Duration::from_secs(2)).await;
    running.signal(Signal::CONT);
    let output = running.output().await;
    assert_eq!((output.code, &output.summary()["limited_by"]), (1, &"load_machine".into()), "{output:?}");
    assert!(output.stderr.contains("the load machine is too busy"), "{output:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_refuses_many_requests_holds_no_rate() {
    let server = FakeServer::start(Defect::RefusesHalf).await;
    let load = format!("--target {} --scenario ids --duration 1s --max-failed 1000", server.url);
    let output = command(&format!("{load} --steady 10,20")).await;
    assert_eq!((output.code, output.number("holds_per_second")), (1, 0), "{output:?}");
    assert_eq!(output.summary()["capacity"], "Doesn't hold 10 a second: 5 of 10 requests failed.");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_few_fast_answers_do_not_turn_too_few_users_into_a_limit_of_the_servers() {
    let server = FakeServer::start(Defect::MostlySlowRedirects).await;
    let output = command(&format!(
        "--target {} --scenario follow --links 5 --duration 2s --steady 5,200 --users 16",
        server.url
    ))
    .await;
    assert_eq!(output.summary()["capacity"], "Holds at least 5 a second; at 200, there were too few --users.");
}

#[tokio::test(flavor = "multi_thread")]
async fn many_users_do_not_hide_that_answers_fall_behind() {
    let server = FakeServer::start(Defect::HoldsAHundred).await;
    let load = format!("--target {} --scenario follow --links 5 --duration 2s --users 300", server.url);
    let output = command(&format!("{load} --steady 4,150")).await;
    assert_eq!((output.code, output.number("holds_per_second")), (1, 4), "{output:?}");
    assert!(output.broken().contains("was answered in the second half"), "{output:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_fails_if_all_targets_stay_down_but_not_if_one_does() {
    let run = async |has_second_target: bool| {
        let server = FakeServer::start(Defect::Nothing).await;
        let load =
            format!("--target {} --scenario follow --links 5 --steady 20 --duration 4s --max-failed 99", server.url);
        let second = server.beside().await;
        let second_target = if has_second_target { format!("--target {}", second.url) } else { String::new() };
        let running = Running::start(&words(&format!("{load} {second_target}")));
        server.until(|memory| memory.followed > 2).await;
        server.memory().down.push(0);
        running.output().await
    };
    let (all_down, one_down) = tokio::join!(run(false), run(true));
    assert!(all_down.code == 1 && all_down.broken().contains("no target answered correctly in"), "{all_down:?}");
    assert!(one_down.code == 0 && one_down.number("failed") > 0, "{one_down:?}");
}
