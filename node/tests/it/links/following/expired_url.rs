//! Where visitors go once a link has expired or is used up.

use serde_json::json;

use crate::support::fleet::on_both_databases;
use crate::support::{Browser, Program, TestNode, eventually, run_client};

const OFFER: &str = "https://example.com/offer";
const OVER: &str = "https://over.example/closed";
const PAST: &str = "2020-01-01T00:00:00Z";
const FUTURE: &str = "2080-01-01T00:00:00Z";

#[tokio::test]
async fn an_ended_link_redirects_everybody_without_its_password_or_path() {
    on_both_databases(async |admin| {
        let visitor = admin.with_key(None);
        let link = json!({ "url": OFFER, "expired_url": OVER, "password": "sesame", "redirect_status": 301,
                           "forward_path": true, "forward_query": true, "social": { "title": "Half price" } });
        for (alias, field, value) in [("expired", "expires_at", json!(PAST)), ("used-up", "max_visits", json!(1))] {
            let mut link = link.clone();
            (link["alias"], link[field]) = (json!(alias), value);
            admin.create(&link).await;
        }
        assert_eq!(visitor.get("/used-up").await.status, 401);
        assert_eq!(visitor.get_with("/used-up", &[("x-link-password", "sesame")]).await.header("location"), OFFER);
        for alias in ["expired", "used-up"] {
            for header in [("accept", "application/json"), ("user-agent", "Slackbot-LinkExpanding 1.0")] {
                let answer = visitor.get_with(&format!("/{alias}/page?from=mail"), &[header]).await;
                assert_eq!((answer.status.as_u16(), answer.header("cache-control")), (302, "no-store"), "{answer:?}");
                assert_eq!(answer.header("location"), format!("{OVER}?from=mail"));
            }
            let posted = Browser::new(&visitor).send(&format!("/{alias}"), &[], &[("password", "old")]).await;
            assert_eq!((posted.status.as_u16(), posted.header("location")), (303, OVER));
            let preview = visitor.get_with(&format!("/{alias}+"), &[("accept", "application/json")]).await;
            assert_eq!(preview.json()["url"], OVER);
        }
        assert_eq!(admin.get("/api/v1/links/used-up").await.json()["visits"], 1);
        let is_counted =
            || async { admin.get("/api/v1/links/expired/stats").await.json()["clicks"].as_u64() > Some(0) };
        eventually("the visits count as clicks", is_counted).await;
        let is_found = || async { admin.get("/api/v1/links?q=closed").await.json()["links"][1].is_object() };
        eventually("the search finds the address", is_found).await;
    })
    .await;
}

#[tokio::test]
async fn the_address_is_checked_like_a_target_and_only_an_end_leads_there() {
    let node = TestNode::start_with(&[("links.expired_url", "https://example.com/general")]).await;
    let (admin, visitor) = (node.client(), node.visitor());
    for url in ["javascript:1", "https://bit.ly/a", ""] {
        let refused = admin.try_create(&json!({ "url": OFFER, "expired_url": url })).await;
        assert_eq!((refused.status.as_u16(), &refused.json()["field"]), (422, &json!("expired_url")), "{url}");
    }
    admin.create(&json!({ "url": OFFER, "alias": "offer", "expired_url": OVER, "valid_from": FUTURE })).await;
    for (change, status) in [
        (json!({}), 404),
        (json!({ "valid_from": null, "expires_at": PAST, "disabled": {} }), 410),
        (json!({ "disabled": null }), 302),
    ] {
        admin.patch("/api/v1/links/offer", &change).await;
        assert_eq!(visitor.get("/offer").await.status, status, "{change}");
    }
    assert_eq!(visitor.location("offer").await, OVER, "the link's address wins over the domain's");
    admin.put("/api/v1/domains/over.example", &json!({ "action": "block" })).await;
    assert!(visitor.get("/offer").await.text().contains("target-blocked"));
    admin.delete("/api/v1/links/offer").await;
    assert_eq!(visitor.get("/offer").await.status, 410);
}

#[tokio::test]
async fn the_api_the_command_and_a_table_end_and_extend_an_offer_or_name_the_rule_that_prevents_it() {
    let dir = tempfile::tempdir().unwrap();
    let node = Program::start(&dir.path().join("data")).await;
    let client = node.client();
    let run = async |arguments: &[&str]| {
        let output = run_client(&node, arguments).await;
        assert!(output.status.success(), "{output:?}");
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    };
    // Returns what the interface has said.
    let set = async |interface, expiry: &str| match interface {
        "api" => {
            let change = json!({ "expires_at": expiry, "expired_url": OVER });
            client.patch("/api/v1/links/offer", &change).await.text().to_owned()
        }
        "command" => run(&["links", "update", "offer", "--expires-at", expiry, "--expired-url", OVER]).await,
        _ => {
            let file = dir.path().join(format!("{}.csv", client.get("/api/v1/links/offer").await.json()["version"]));
            let table = format!("slug,Works until,\"Afterwards, send visitors to\"\noffer,{expiry},{OVER}\n");
            std::fs::write(&file, table).unwrap();
            run(&["links", "import", "--update", file.to_str().unwrap()]).await
        }
    };
    client.create(&json!({ "url": OFFER, "alias": "offer" })).await;
    for interface in ["api", "command", "table"] {
        for (expiry, target) in [(PAST, OVER), (FUTURE, OFFER)] {
            let said = set(interface, expiry).await;
            assert_eq!(client.location("offer").await, target, "{interface}: {said}");
            assert!(!said.contains("rule 1"), "{said}");
        }
    }
    run(&["links", "update", "offer", "--clear", "expires-at", "--clear", "expired-url"]).await;
    assert!(client.get("/api/v1/links/offer").await.json()["expired_url"].is_null());

    client.patch("/api/v1/links/offer", &json!({ "rules": [{ "url": OVER, "from": PAST }] })).await;
    for (interface, year) in ["api", "command", "table"].into_iter().zip(2081..) {
        let said = set(interface, &format!("{year}-01-01T00:00:00Z")).await;
        assert!(said.contains("rule 1 sends everybody to another target from 2020-01-01"), "{interface}: {said}");
    }
}
