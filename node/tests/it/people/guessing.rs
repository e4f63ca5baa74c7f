//! The limit on wrong passwords that is on by default.

use super::says;
use crate::support::people::PASSWORD;
use crate::support::{Browser, Response, TestNode};

const KNOWN: &str = "known@example.com";

async fn sign_in(node: &TestNode, headers: &[(&str, &str)], address: &str, password: &str) -> Response {
    Browser::new(&node.client()).send("/login", headers, &[("address", address), ("password", password)]).await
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
    let node = TestNode::start().await;
    let mut editor = Browser::signed_in(&node.client(), &node.key).await.add(KNOWN, "editor").await;
    let token = Browser::in_new_team(&node.client(), &node.key, "shop").await.invite(KNOWN, "viewer").await;
    for address in ["unknown@example.com", " Known@Example.com"] {
        assert!(tries(async || sign_in(&node, &[], address, "wrong").await).await.unwrap() >= 10);
    }
    assert!(tries(async || editor.another().accept(&token, "", "wrong").await).await.unwrap() < 10);
    let change = [("old", "wrong"), ("new", "another password")];
    assert!(tries(async || editor.submit("/ui/account/password", &change).await).await.unwrap() < 10);
    assert!(editor.is_signed_in().await);
}

#[tokio::test]
async fn a_stranger_behind_the_same_proxy_keeps_nobody_out() {
    for (trusted, is_limited) in [("127.0.0.1", true), ("10.0.0.0/8", false)] {
        let node = TestNode::start_with(&[("http.trusted_proxies", trusted)]).await;
        Browser::signed_in(&node.client(), &node.key).await.add(KNOWN, "editor").await;
        let stranger = async || sign_in(&node, &[("x-forwarded-for", "203.0.113.1")], KNOWN, "wrong").await;
        assert_eq!(tries(stranger).await.is_some(), is_limited);
        says(&sign_in(&node, &[("x-forwarded-for", "203.0.113.2")], KNOWN, PASSWORD).await, 303, "");
    }
}
