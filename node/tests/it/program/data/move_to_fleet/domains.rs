//! `stint move` with further short domains.

use serde_json::json;

use crate::links::short_domains::hosts::add_host;
use crate::support::Program;
use crate::support::fleet::ready;
use crate::support::growing::Site;
use crate::support::short_domains::{link, put_logo, register, visit};

#[tokio::test]
async fn domains_move_with_their_names_and_keep_older_nodes_out() {
    let site = Site::with_allocators(0).await;
    let dev = Program::start(&site.data).await;
    let admin = dev.client();
    admin.create(&link(None, Some("old"), "old")).await;
    register(&admin, "go.example", &json!({ "name": "Go", "teams": [1] })).await;
    assert_eq!(put_logo(&admin, "go.example", "GIF89a\0\\\n").await.status, 204);
    register(&admin, "typo.example", &json!({})).await;
    admin.create(&link(None, Some("sale"), "first")).await;
    admin.create(&link(Some("go.example"), Some("sale"), "go")).await;
    admin.create(&link(Some("go.example"), Some("docs"), "manual")).await;
    assert_eq!(add_host(&admin, "go.example", "www.go.example", Some(false)).await.status, 201);
    assert_eq!(admin.delete("/api/v1/short-domains/typo.example").await.status, 204);
    let before = admin.get("/api/v1/short-domains").await.json()["domains"].take();
    assert_eq!(dev.terminate().await, Some(0));

    let source = [("STINT_IDS__SOURCE", "postgres")];
    site.moved(&source).await;
    assert_eq!(site.in_postgres("SELECT value FROM settings WHERE name = 'schema_min_version'").trim(), "17");
    let node = site.serve(&source).await;
    ready(&node).await;
    let admin = node.client().with_key(Some(&site.read("admin.key")));
    assert_eq!(admin.get("/api/v1/short-domains").await.json()["domains"], before);
    assert_eq!(admin.get_with("/static/logo", &[("host", "go.example")]).await.text(), "GIF89a\0\\\n");
    register(&admin, "new.example", &json!({})).await;
    for (host, name, expected) in [
        ("go.example", "old", "old"),
        ("go.example", "sale", "go"),
        ("new.example", "sale", "first"),
        ("www.go.example", "docs", "manual"),
        ("www.go.example", "old", "404"),
    ] {
        assert_eq!(visit(&admin, host, name).await, expected, "{host}/{name}");
    }
}
