//! The limit on wrong passwords that is on by default.

use super::says;
use crate::support::people::PASSWORD;
use crate::support::{Browser, Client, Program, Response, TestNode, eventually};

const KNOWN: &str = "known@example.com";
const PUBLIC: &str = "203.0.113.1";

async fn sign_in(node: &TestNode, headers: &[(&str, &str)], address: &str, password: &str) -> Response {
    Browser::new(&node.client()).send("/login", headers, &[("address", address), ("password", password)]).await
}

/// A node that sees its clients' addresses in `X-Forwarded-For`.
async fn behind_a_proxy() -> TestNode {
    TestNode::start_with(&[("http.trusted_proxies", "127.0.0.1")]).await
}

/// How many attempts get an answer before the first 429. On a slow machine, the allowance recovers a little meanwhile.
async fn tries(mut attempt: impl AsyncFnMut() -> Response) -> Option<u32> {
    for count in 0..20 {
        let answer = attempt().await;
        if answer.status == 429 {
            assert!((1..=5).contains(&answer.header("retry-after").parse::<u64>().unwrap()), "{answer:?}");
            return Some(count);
        }
    }
    None
}

#[tokio::test]
async fn signing_in_invitations_and_changes_share_ten_tries_for_each_address() {
    let node = behind_a_proxy().await;
    let mut editor = Browser::signed_in(&node.client(), &node.key).await.add(KNOWN, "editor").await;
    editor.forwarded_for = Some(PUBLIC);
    let token = Browser::in_new_team(&node.client(), &node.key, "shop").await.invite(KNOWN, "viewer").await;
    for address in ["unknown@example.com", " Known@Example.com"] {
        assert!(
            tries(async || sign_in(&node, &[("x-forwarded-for", PUBLIC)], address, "wrong").await).await.unwrap() >= 10
        );
    }
    assert!(tries(async || editor.another().accept(&token, "", "wrong").await).await.unwrap() < 10);
    let change = [("old", "wrong"), ("new", "another password")];
    assert!(tries(async || editor.submit("/ui/account/password", &change).await).await.unwrap() < 10);
    assert!(editor.is_signed_in().await);
}

#[tokio::test]
async fn a_stranger_behind_the_same_proxy_keeps_nobody_out() {
    for (trusted, is_limited) in [("", true), ("127.0.0.1", true), ("10.0.0.0/8", false)] {
        let node = TestNode::start_with(&[("http.trusted_proxies", trusted)]).await;
        Browser::signed_in(&node.client(), &node.key).await.add(KNOWN, "editor").await;
        let stranger = async || sign_in(&node, &[("x-forwarded-for", PUBLIC)], KNOWN, "wrong").await;
        assert_eq!(tries(stranger).await.is_some(), is_limited);
        says(&sign_in(&node, &[("x-forwarded-for", "203.0.113.2")], KNOWN, PASSWORD).await, 303, "");
    }
}

#[tokio::test]
async fn a_stranger_behind_the_same_load_balancer_keeps_nobody_out() {
    for (node, headers) in [
        (TestNode::start().await, &[][..]),
        (TestNode::start().await, &[("x-forwarded-for", "10.0.0.7")][..]),
        (behind_a_proxy().await, &[("x-forwarded-for", "10.0.0.7")][..]),
    ] {
        Browser::signed_in(&node.client(), &node.key).await.add(KNOWN, "editor").await;
        assert_eq!(tries(async || sign_in(&node, headers, KNOWN, "wrong").await).await, None);
        says(&sign_in(&node, headers, KNOWN, PASSWORD).await, 303, "");
    }
}

#[tokio::test]
async fn the_log_says_once_how_to_limit_an_intranet_and_a_forged_header_gives_no_further_guess() {
    let dir = tempfile::tempdir().unwrap();
    let node = Program::start(&dir.path().join("data")).await;
    let guess = async |client: &Client, forged: u32| {
        let headers = [("x-forwarded-for", &*format!("203.0.113.{forged}, {PUBLIC}"))];
        Browser::new(client).send("/login", &headers, &[("address", KNOWN), ("password", "wrong")]).await.status
    };
    let warnings = || node.log().matches("set http.limits.guess").count();
    for forged in 0..32 {
        assert_eq!(guess(&node.client(), forged).await, 401);
    }
    eventually("the warning", || async { warnings() == 1 }).await;

    let limited = TestNode::start_with(&[("http.limits.guess", "5/1h")]).await;
    for forged in 0..8 {
        assert_eq!(guess(&limited.client(), forged).await, if forged < 5 { 401 } else { 429 });
    }
}
