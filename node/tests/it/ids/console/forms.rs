//! The console's forms do what they show.

use serde_json::json;

use super::assert_shows;
use crate::support::people::between;
use crate::support::{Browser, TestNode};

#[tokio::test]
async fn an_id_in_letters_and_digits_is_found_even_if_it_has_only_digits() {
    let node = TestNode::start().await;
    let mut browser = Browser::signed_in(&node.client(), &node.key).await;
    node.client().post("/api/v1/namespaces", &json!({ "name": "orders", "start": 3844 })).await;
    let drawn = browser.submit("/ui/ids", &[("namespace", "orders"), ("count", "1"), ("as", "base62")]).await;
    assert_shows(&drawn, &[">100</pre>"]);
    assert_eq!(drawn.text().matches("value=\"base62\" selected").count(), 2, "the lookup takes the same format");
    for path in ["/ui/ids", "/ui/ids/namespaces/orders"] {
        let page = browser.open(&format!("{path}?namespace=orders&id=100&reading=base62")).await;
        assert_shows(&page, &["<dd>3844</dd>", "Block granted to"]);
    }
}

#[tokio::test]
async fn the_form_for_a_limit_says_if_something_else_stops_the_namespace() {
    let node = TestNode::start().await;
    let browser = Browser::signed_in(&node.client(), &node.key).await;
    node.client().post("/api/v1/namespaces", &json!({ "name": "small", "max": 500, "quota": 1000 })).await;
    node.client().post("/api/v1/namespaces", &json!({ "name": "large", "quota": 1000 })).await;
    assert_shows(&browser.open("/ui/ids?quota=small").await, &["no ID may be above 500", "set small --max"]);
    assert!(!browser.open("/ui/ids?quota=large").await.text().contains("doesn’t help"));
}

#[tokio::test]
async fn an_older_form_does_not_remove_a_colleagues_limit() {
    let node = TestNode::start().await;
    let mut browser = Browser::signed_in(&node.client(), &node.key).await;
    let quota = async || node.client().get("/api/v1/namespaces/orders").await.json()["quota"].take();
    node.client().post("/api/v1/namespaces", &json!({ "name": "orders" })).await;
    let mut page = browser.open("/ui/ids?quota=orders").await;
    node.client().patch("/api/v1/namespaces/orders", &json!({ "quota": 5000 })).await;
    for (status, expected) in [(422, json!(5000)), (303, json!(null))] {
        let shown = between(&page, "name=\"shown\" value=\"", '"').to_owned();
        page = browser.submit("/ui/ids/quota", &[("namespace", "orders"), ("quota", ""), ("shown", &shown)]).await;
        assert_eq!((page.status.as_u16(), quota().await), (status, expected), "{page:?}");
    }
}

#[tokio::test]
async fn a_taken_name_is_refused_and_a_patterns_maximum_can_be_changed() {
    let node = TestNode::start().await;
    let mut browser = Browser::signed_in(&node.client(), &node.key).await;
    for form in [[("kind", "counter"), ("name", "orders")], [("kind", "pattern"), ("name", "tickets.*")]] {
        assert_eq!(browser.submit("/ui/ids/namespaces", &form).await.status, 303);
        assert_shows(&browser.submit("/ui/ids/namespaces", &form).await, &["Nothing was created"]);
    }
    let form = [("pattern", "tickets.*"), ("max_namespaces", "2,000")];
    assert_shows(&browser.submit_and_follow("/ui/ids/maximum", &form).await, &["0 of 2,000"]);
}
