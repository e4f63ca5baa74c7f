//! The kinds of namespaces on the page "IDs", as a browser without scripts sees it.

use super::{draw, next};
use crate::support::{Browser, Response, TestNode};

const CREATE: &str = "/ui/ids/namespaces";

#[track_caller]
fn assert_shows(page: &Response, texts: &[&str]) {
    for text in texts {
        assert!(page.text().contains(text), "{text} is missing: {}", page.text());
    }
}

#[tokio::test]
async fn periodic_and_scrambled_namespaces_are_created_used_and_traced() {
    let node = TestNode::start().await;
    let mut admin = Browser::signed_in(&node.client(), &node.key).await;
    let parcels =
        |zone| [("kind", "periodic"), ("name", "parcels"), ("period", "year"), ("digits", "4"), ("time_zone", zone)];
    let refused = admin.submit(CREATE, &parcels("Berlin")).await;
    assert_shows(&refused, &["Use the IANA name", "value=\"Berlin\"", "value=\"year\" selected"]);
    assert_eq!(refused.text().matches("role=\"alert\"").count(), 1, "only the form that was sent");
    assert_eq!(admin.submit(CREATE, &parcels("Europe/Berlin")).await.status, 303);
    assert_eq!(admin.submit(CREATE, &[("kind", "scrambled"), ("name", "bookings"), ("digits", "6")]).await.status, 303);

    let wanted = |format| [("namespace", "parcels"), ("count", "2"), ("as", format)];
    assert_shows(&admin.submit("/ui/ids", &wanted("ranges")).await, &["aren’t available as ranges"]);
    let drawn = admin.submit("/ui/ids", &wanted("number")).await;
    assert_shows(&drawn, &["0002</pre>", "starts again each year (Europe/Berlin)", "9,997", "this year"]);
    assert_shows(&drawn, &["scrambled, 6 digits", "900,000"]);
    let third = draw(&node.client(), "bookings", 3).await[2];
    let found = admin.open(&format!("/ui/ids?id={third}&namespace=bookings")).await;
    assert_shows(&found, &["before scrambling</dt><dd>3</dd>", "Block granted to"]);
}

#[tokio::test]
async fn the_namespaces_of_a_pattern_leave_room_for_the_others() {
    let node = TestNode::start().await;
    let (client, mut admin) = (node.client(), Browser::signed_in(&node.client(), &node.key).await);
    let pattern = [("kind", "pattern"), ("name", "tickets.*"), ("max_namespaces", "121"), ("ordered", "on")];
    assert_eq!(admin.submit(CREATE, &pattern).await.status, 303);
    assert_eq!(admin.submit(CREATE, &[("name", "users")]).await.status, 303);
    for tenant in 100..220 {
        next(&client, &format!("tickets.t{tenant}")).await;
    }
    let page = admin.open("/ui/ids").await;
    assert_shows(&page, &["120 of 121", "And 110 more.", "tickets.t109", "<option>users</option>"]);
    assert!(!page.text().contains("tickets.t110"));
    let drawn = admin.submit("/ui/ids", &[("namespace", "tickets.acme"), ("count", "1"), ("as", "number")]).await;
    assert_shows(&drawn, &["1 new ID from tickets.acme", "No room for new names"]);
}
