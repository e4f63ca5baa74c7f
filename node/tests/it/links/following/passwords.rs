//! The default limit on guessing a link's password.

use serde_json::json;

use crate::support::{Browser, TestNode, assert_says, in_parallel};

#[tokio::test]
async fn only_wrong_passwords_count_for_each_link_and_client() {
    let node = TestNode::start_with(&[("http.trusted_proxies", "127.0.0.1")]).await;
    for alias in ["first-link", "second-link"] {
        node.client().create(&json!({ "url": "https://example.com/", "alias": alias, "password": "sesame" })).await;
    }
    let visitor = node.visitor();
    // How many of these visits at once get each status.
    let visit = async |times: usize, path, from, password| {
        let headers = [("x-forwarded-for", from), ("x-link-password", password)];
        let statuses = in_parallel(times, 0..times, async |_| visitor.get_with(path, &headers).await.status).await;
        [302, 401, 429].map(|status| statuses.iter().filter(|it| **it == status).count())
    };
    assert_eq!(visit(30, "/first-link", "8.8.8.8", "sesame").await, [30, 0, 0], "a class behind one address");
    let [_, checked, refused] = visit(30, "/first-link", "8.8.8.8", "guess").await;
    // A slow machine earns another try every five seconds.
    assert!((10..15).contains(&checked) && checked + refused == 30, "{checked} were checked");
    assert_eq!(visit(1, "/second-link", "8.8.8.8", "sesame").await, [1, 0, 0]);
    assert_eq!(visit(1, "/first-link", "8.8.4.4", "sesame").await, [1, 0, 0]);
    assert_eq!(visit(15, "/first-link", "10.0.0.1", "guess").await, [0, 15, 0], "a private address may be shared");
}

#[tokio::test]
async fn an_empty_password_is_no_guess_and_after_too_many_the_page_says_how_long_to_wait() {
    let node = TestNode::start_with(&[("http.trusted_proxies", "127.0.0.1")]).await;
    node.client().create(&json!({ "url": "https://example.com/", "alias": "locked", "password": "sesame" })).await;
    let browser = Browser::new(&node.client());
    let enter =
        async |password| browser.send("/locked", &[("x-forwarded-for", "8.8.8.8")], &[("password", password)]).await;
    for _ in 0..20 {
        let page = enter("").await;
        assert_eq!(page.status, 401);
        assert!(!page.text().contains("aria-invalid"), "{page:?}");
    }
    let pages = in_parallel(20, 0..20, async |_| enter("guess").await).await;
    let refused = pages.iter().find(|page| page.status == 429).unwrap();
    assert_says(refused, &["name=\"password\"", "Try again in 1 min."]);
}
