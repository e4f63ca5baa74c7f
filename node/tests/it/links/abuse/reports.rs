//! Visitors report links, and admins deal with them.

use serde_json::json;

use crate::support::TestNode;
use crate::support::fleet::on_both_databases;

const REPORTS: &str = "/api/v1/links/prize/reports";

#[tokio::test]
async fn reports_are_added_up_and_listed_until_an_admin_dismisses_them() {
    on_both_databases(async |admin| {
        let (visitor, owner) = (admin.with_key(None), admin.of_owner("owner", &["links:read", "links:write"]).await);
        visitor.post(REPORTS, &json!({ "reason": "spam" })).await.problem(404, "link-not-found");
        owner.create(&json!({ "url": "https://evil.example/", "alias": "prize" })).await;
        for comment in [None, Some("Asks for my PIN"), Some("Nothing to see")] {
            assert_eq!(visitor.post(REPORTS, &json!({ "reason": "phishing", "comment": comment })).await.status, 204);
        }
        visitor.location("prize").await;
        owner.get("/api/v1/reports").await.problem(403, "forbidden");
        owner.delete(REPORTS).await.problem(403, "forbidden");
        let report = &admin.get("/api/v1/reports").await.json()["reports"][0];
        let shown = json!([report["link"]["url"], report["reason"], report["count"], report["comment"]]);
        assert_eq!(shown, json!(["https://evil.example/", "phishing", 3, "Asks for my PIN"]));
        admin.delete("/api/v1/links/prize").await;
        assert_eq!(admin.delete(REPORTS).await.status, 204);
        assert_eq!(admin.get("/api/v1/reports").await.json()["reports"], json!([]));
    })
    .await;
}

#[tokio::test]
async fn reports_are_counted_and_limited() {
    let node = TestNode::start_with(&[("http.limits.guess", "2/1h")]).await;
    node.client().create(&json!({ "url": "https://evil.example/", "alias": "prize" })).await;
    for status in [204, 204, 429] {
        assert_eq!(node.visitor().post(REPORTS, &json!({ "reason": "spam" })).await.status, status);
    }
    assert_eq!(node.admin().sample("stint_link_reports_total").await, Some(2));
}
