//! The tests' own tools: nothing waits for ever, and the two `make` targets share all tests between them.

use std::net::TcpListener;
use std::panic::AssertUnwindSafe;
use std::path::Path;

use futures_util::FutureExt as _;

use crate::support::{Client, RespClient, eventually, shell};

#[tokio::test(start_paused = true)]
#[should_panic(expected = "hung for 180s, waiting for: a sign")]
async fn a_condition_that_hangs_fails_its_test() {
    eventually("a sign", std::future::pending).await;
}

#[tokio::test(start_paused = true)]
#[should_panic(expected = "hung for 180s, waiting for: http://127.0.0.1:")]
async fn a_silent_http_server_fails_its_test() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    Client::new(format!("http://{}", silent.local_addr().unwrap()), None).try_get("/").await;
}

#[tokio::test(start_paused = true)]
#[should_panic(expected = "hung for 180s")]
async fn a_silent_redis_port_fails_its_test() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    RespClient::signed_in(&silent.local_addr().unwrap().to_string(), "key").await;
}

/// The tests of this program that `make` would run with these arguments.
async fn listed_by(arguments: &str) -> Vec<String> {
    let script =
        "filters=$(make --dry-run $ARGUMENTS | sed -n 's/.*cargo test.* -- //p') && \"$TESTS\" --list $filters";
    let (root, tests) = (Path::new(env!("CARGO_MANIFEST_DIR")).join(".."), std::env::current_exe().unwrap());
    let output = shell(script, &root, &[("ARGUMENTS", arguments), ("TESTS", tests.to_str().unwrap())]).await;
    String::from_utf8(output.stdout)
        .unwrap()
        .lines()
        .filter_map(|it| it.strip_suffix(": test"))
        .map(str::to_owned)
        .collect()
}

#[tokio::test]
async fn make_test_and_test_slow_run_each_test_once() {
    let (first, slow) = (listed_by("test").await, listed_by("test-slow").await);
    for kept in ["while_the_leader_is_killed", "come_back_after_a_promotion", "of_the_latest_release"] {
        assert!(first.iter().any(|name| name.contains(kept)), "`make test` lacks {kept}");
    }
    let mut both = [first, slow].concat();
    both.sort();
    assert_eq!(both, listed_by("test ONLY=::").await);
}
