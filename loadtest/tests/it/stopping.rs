//! A run can be stopped at any time, leaves no earlier "passed" behind, and can remove its links.

use std::path::Path;
use std::time::Duration;

use rustix::process::Signal;

use crate::fake_server::{Defect, FakeServer, take};
use crate::program::{Running, command, words};

fn page(dir: &Path) -> String {
    std::fs::read_to_string(dir.join("mixed.html")).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_that_is_stopped_replaces_the_previous_report() {
    let (server, dir) = (FakeServer::start(Defect::Nothing).await, tempfile::tempdir().unwrap());
    let load = format!("--target {} --links 5 --report-dir {}", server.url, dir.path().display());
    let cases = [
        (Signal::TERM, "--steady 2", 1, "interrupted"),
        (Signal::INT, "", 1, "interrupted"),
        (Signal::KILL, "", -1, "killed"),
    ];
    for (signal, pace, code, said) in cases {
        std::fs::write(dir.path().join("mixed.html"), "mixed: passed").unwrap();
        let before = server.memory().followed;
        let running = Running::start(&words(&format!("{load} --duration 1h {pace}")));
        server.until(|memory| memory.followed > before + 1).await;
        running.signal(signal);
        let output = running.output().await;
        let page = page(dir.path());
        assert!(output.code == code && page.contains("mixed: FAILED") && page.contains(said), "{output:?} {page}");
        assert!(!page.contains("stayed unsent, because"), "the rest of the hour wasn't due yet: {page}");
    }
    assert_eq!(command(&format!("{load} --key-file /nonexistent")).await.code, 64);
    assert!(page(dir.path()).contains("--key-file /nonexistent can't be read"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_hangs_does_not_keep_a_stopped_run_waiting() {
    let server = FakeServer::start(Defect::Nothing).await;
    let running = Running::start(&words(&format!("--target {} --links 5 --duration 1h", server.url)));
    server.until(|memory| memory.followed > 0).await;
    let _frozen = server.freeze().await;
    running.signal(Signal::TERM);
    let output = running.output().await;
    assert!(output.broken().contains("interrupted"), "{output:?}");
    assert_eq!(output.number("failed"), 16, "each user's last request counts: {output:?}");
    assert!((2_000.0..29_000.0).contains(&output.figure("max_ms")), "none has reached its timeout: {output:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_that_is_stopped_while_it_creates_links_removes_them() {
    let server = FakeServer::start(Defect::Slow).await;
    let running = Running::start(&words(&format!("--target {} --links 1000000 --key key --clean-up", server.url)));
    server.until(|memory| memory.created > 20).await;
    running.signal(Signal::INT);
    let output = running.output().await;
    assert!(output.code == 1 && output.broken().contains("interrupted"), "{output:?}");
    let memory = server.memory();
    assert_eq!((output.number("cleaned_up"), memory.links.len(), memory.followed), (memory.created, 0, 0));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_clean_up_removes_the_clicks_too_and_keeps_links_that_existed() {
    let (server, dir) = (FakeServer::start(Defect::Nothing).await, tempfile::tempdir().unwrap());
    let target = format!("--target {} --key key", server.url);
    let urls = dir.path().join("urls.txt");
    let shorten = async |text: &str, more: &str| {
        std::fs::write(&urls, text).unwrap();
        command(&format!("{target} --scenario urls --urls {} {more}", urls.display())).await
    };
    assert_eq!(shorten("https://example.com/old", "").await.code, 0);
    let output = shorten("\u{feff}https://example.com/old \r\n\r\nhttps://example.com/new\r\n", "--clean-up").await;
    assert_eq!((output.code, output.number("reused"), output.number("cleaned_up")), (0, 0, 2), "{output:?}");
    assert!(!server.memory().codes.contains_key("https://example.com/new"), "a real user could have got that link");
    let output = command(&format!("{target} --scenario visitors --links 20 --duration 1s --clean-up")).await;
    assert_eq!((output.code, output.number("cleaned_up")), (0, 20), "{output:?}");
    assert!(command(&format!("--target {} --clean-up", server.url)).await.mistake().contains("needs an API key"));
    let memory = server.memory();
    assert_eq!(
        (memory.links.values().collect::<Vec<_>>(), memory.clicks_left),
        (vec![&"https://example.com/old".into()], 0)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_clean_up_says_how_many_links_may_be_left() {
    let server = FakeServer::start(Defect::Nothing).await;
    let load = format!("--target {} --scenario create --key key --users 3 --rate 50 --duration 1h", server.url);
    let running = Running::start(&words(&format!("{load} --clean-up")));
    server.until(|memory| memory.created > 0).await;
    let frozen = server.freeze().await;
    take(Duration::from_secs(1)).await;
    running.signal(Signal::TERM);
    // The run waits for 3 s, and then gives up its requests.
    take(Duration::from_secs(5)).await;
    drop(frozen);
    let output = running.output().await;
    assert!(output.stderr.contains("up to 3 links may be left"), "{output:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_password_in_the_address_of_the_metrics_reaches_no_report() {
    let (server, dir) = (FakeServer::start(Defect::Nothing).await, tempfile::tempdir().unwrap());
    let metrics = format!("--metrics-url {}/health", server.url.replace("://", "://me:secret@"));
    let output = command(&format!("--target {} {metrics} --report-dir {}", server.url, dir.path().display())).await;
    assert!(output.mistake().contains("--metrics-url") && !output.stderr.contains("secret"), "{output:?}");
    assert!(!page(dir.path()).contains("secret"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_statistics_are_read_from_a_target_that_is_alive() {
    let first = FakeServer::start(Defect::Nothing).await;
    let second = first.beside().await;
    let load = format!("--target {} --target {} --scenario visitors --links 4", first.url, second.url);
    let running = Running::start(&words(&format!("{load} --users 2 --steady 2 --duration 1s --clicks-within 20s")));
    second.until(|memory| memory.followed == 2).await;
    let _frozen = first.freeze().await;
    let output = running.output().await;
    assert_eq!((output.code, output.number("clicks_counted")), (0, 2), "{output:?}");
}
