//! Choosing a time zone moves no stored time.

use serde_json::json;

use super::submitting::Form;
use crate::support::{Browser, TestNode};

#[tokio::test]
async fn without_scripts_only_typed_times_are_read_in_the_chosen_zone() {
    let node = TestNode::start().await;
    let (browser, shop) = Browser::of_shop(&node.client()).await;
    let (start, end) = ("2080-07-01T07:00:30.000Z", "2080-07-31T21:59:59.999Z");
    let rules = json!([{ "url": "https://example.com/early", "from": start, "until": "2080-07-02T00:00:00.000Z" }]);
    let link = json!({ "url": "https://example.com/", "alias": "sale", "valid_from": start, "expires_at": end, "rules": rules });
    let before = shop.create(&link).await;
    let (form, berlin) = (Form::open(&browser, "/ui/links/sale/settings").await, ("zone", "Europe/Berlin"));
    assert_eq!(form.send(&browser, &[berlin]).await.status, 303);
    assert_eq!(shop.get("/api/v1/links/sale").await.json(), before);

    assert_eq!(form.send(&browser, &[berlin, ("expires_time", "18:00")]).await.status, 303);
    let after = shop.get("/api/v1/links/sale").await.json();
    assert_eq!([&after["valid_from"], &after["expires_at"]], [start, "2080-07-31T16:00:00.000Z"]);
    assert_eq!(after["rules"], before["rules"]);
    // The old form has no edit that could conflict with that.
    assert_eq!(form.send(&browser, &[berlin]).await.status, 303);
    assert_eq!(shop.get("/api/v1/links/sale").await.json(), after);
}
