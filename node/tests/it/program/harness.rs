//! The tests' own tools: nothing waits for ever.

use std::net::TcpListener;
use std::panic::AssertUnwindSafe;

use futures_util::FutureExt as _;

use crate::support::{Client, RespClient, eventually};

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
