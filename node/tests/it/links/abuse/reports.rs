//! Visitors report links, and admins deal with them.

use serde_json::json;

use crate::support::fleet::on_both_databases;
use crate::support::{Browser, Response, TestNode, assert_says};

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
        assert_eq!(shown, json!(["https://evil.example/", "phishing", 3, "Asks for my PIN\nNothing to see"]));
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

#[tokio::test]
async fn five_different_comments_are_kept() {
    on_both_databases(async |admin| {
        admin.create(&json!({ "url": "https://evil.example/", "alias": "prize" })).await;
        for comment in ["a b", "a", "a b", "%", "b", "a", "c", "d"] {
            assert_eq!(admin.post(REPORTS, &json!({ "reason": "spam", "comment": comment })).await.status, 204);
        }
        assert_eq!(admin.get("/api/v1/reports").await.json()["reports"][0]["comment"], "a b\na\n%\nb\nc");
    })
    .await;
}

/// The fields of the form "Dismiss" on a page with one link.
fn dismissal(page: &Response) -> Vec<(&str, &str)> {
    let seen = page.text().split("name=\"seen\" value=\"").skip(1).map(|rest| rest.split('"').next().unwrap());
    seen.map(|seen| ("seen", seen)).chain([("do", "dismiss"), ("subject", "prize")]).collect()
}

#[tokio::test]
async fn a_link_has_one_row_and_only_the_reports_in_it_are_dismissed() {
    on_both_databases(async |admin| {
        let key = admin.post("/api/v1/keys", &json!({ "name": "operator", "scopes": ["admin"] })).await.json();
        let mut browser = Browser::signed_in(&admin, key["key"].as_str().unwrap()).await;
        admin.create(&json!({ "url": "https://evil.example/", "alias": "prize" })).await;
        let report = async |reason: &str| admin.post(REPORTS, &json!({ "reason": reason })).await;
        let reasons = async || {
            let reports = admin.get("/api/v1/reports").await.json()["reports"].take();
            let mut reasons: Vec<_> = reports.as_array().unwrap().iter().map(|it| it["reason"].to_string()).collect();
            reasons.sort();
            reasons.join(" ")
        };
        report("spam").await;
        report("phishing").await;
        let page = browser.open("/ui/abuse").await;
        assert_eq!(page.text().matches(">Dismiss</button>").count(), 1);

        report("malware").await;
        report("phishing").await;
        let page = browser.submit_and_follow("/ui/abuse", &dismissal(&page)).await;
        assert_says(&page, &["reports that you hadn’t seen"]);
        assert_eq!(reasons().await, r#""malware" "phishing""#);
        assert_says(&browser.submit_and_follow("/ui/abuse", &dismissal(&page)).await, &["no open reports"]);
    })
    .await;
}

#[tokio::test]
async fn a_row_disables_its_link_and_blocks_its_domain_after_a_question() {
    let node = TestNode::start().await;
    let (_, shop) = Browser::of_shop(&node.client()).await;
    let mut operator = Browser::signed_in(&node.client(), &node.key).await;
    shop.create(&json!({ "url": "https://evil.example/", "alias": "prize" })).await;
    shop.post(REPORTS, &json!({ "reason": "spam" })).await;
    assert_says(&operator.open("/ui/abuse").await, &[">Disable…<", "Block evil.example…"]);

    let question = operator.submit("/ui/abuse", &[("do", "ask"), ("subject", "evil.example")]).await;
    assert_says(&question, &["Block evil.example?", "name=\"do\" value=\"block\""]);
    assert_eq!(node.visitor().get("/prize").await.status, 302);

    let disable = [("do", "disable"), ("code", "prize"), ("single", "prize"), ("reported", "yes")];
    let question = operator.submit("/ui/links", &disable).await;
    assert_says(&question, &["team can enable it again", "block its target’s domain", "Delete instead"]);
    let done = operator.submit("/ui/links", &[&disable[..], &[("confirmed", "yes")]].concat()).await;
    assert!(done.header("location").starts_with("/ui/abuse"), "{done:?}");
    assert_eq!(node.visitor().get("/prize").await.status, 410);
}

#[tokio::test]
async fn a_block_below_an_allowed_domain_says_that_it_has_no_effect() {
    let node = TestNode::start().await;
    let mut operator = Browser::signed_in(&node.client(), &node.key).await;
    for (action, pattern) in [
        ("allow", ".partner.example"),
        ("allow", "www.evil.example"),
        ("block", "files.partner.example"),
        ("block", ".shop.partner.example"),
        ("block", ".evil.example"),
    ] {
        assert_eq!(operator.submit("/ui/abuse", &[("do", action), ("subject", pattern)]).await.status, 303);
    }
    let question = operator.submit("/ui/abuse", &[("do", "ask"), ("subject", "app.partner.example")]).await;
    assert_says(&question, &["no effect while .partner.example allows"]);
    let page = operator.open("/ui/abuse").await;
    assert_eq!(page.text().matches("no effect, because .partner.example allows it").count(), 2, "{page:?}");
    assert_eq!(page.text().matches("no effect").count(), 2, "{page:?}");
}
