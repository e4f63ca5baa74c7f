//! The tests' own tools: nothing waits for ever, and the two `make` targets share all tests between them.

use std::net::TcpListener;
use std::panic::AssertUnwindSafe;
use std::path::Path;

use futures_util::FutureExt as _;

use crate::support::{Client, RespClient, eventually, shell};

/// What `work` was waiting for when it was given up.
async fn hung_at(work: impl Future) -> String {
    let panic = AssertUnwindSafe(work).catch_unwind().await.err().unwrap().downcast::<String>().unwrap();
    panic.strip_prefix("hung for 180s, waiting for: ").expect(&panic).to_owned()
}

#[tokio::test(start_paused = true)]
async fn a_condition_or_a_server_that_hangs_fails_its_test() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = silent.local_addr().unwrap().to_string();
    assert_eq!(hung_at(eventually("a sign", std::future::pending)).await, "a sign");
    assert!(hung_at(Client::new(format!("http://{address}"), None).try_get("/")).await.contains(&address));
    assert!(hung_at(RespClient::signed_in(&address, "key")).await.contains("Redis port"));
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
