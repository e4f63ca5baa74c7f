//! The default limit on guessing a link's password.

use serde_json::json;

use crate::support::{TestNode, in_parallel};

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
