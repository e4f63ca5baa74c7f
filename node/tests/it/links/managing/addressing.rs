//! A command or a form acts on the link that is meant, and on no other.

use serde_json::json;

use crate::links::import::products::import;
use crate::links::short_domains::hosts::add_host;
use crate::support::people::number_of;
use crate::support::short_domains::{GO, LINKS, link, path_of, register, visit};
use crate::support::{Browser, TestNode, run};

/// The exit code, and all that the command prints.
async fn stint(node: &TestNode, line: &str) -> (i32, String) {
    let server = format!("http://{}", node.node.address);
    let output =
        run(&line.split(' ').collect::<Vec<_>>(), &[("STINT_SERVER", &server), ("STINT_KEY", &node.key)]).await;
    (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

#[tokio::test]
async fn a_url_means_the_link_that_its_visitors_get() {
    let node = TestNode::start_with(&[("http.public_url", "https://sho.rt")]).await;
    let admin = node.client();
    register(&admin, GO, &json!({})).await;
    admin.create(&link(None, Some("pricing"), "first")).await;
    admin.create(&link(Some(GO), Some("pricing"), "further")).await;
    add_host(&admin, GO, "www.go.example", Some(true)).await;
    assert_eq!(visit(&admin, "www.go.example", "pricing").await, "first");
    let on_www = "https://www.go.example/pricing";
    assert!(stint(&node, &format!("links show {on_www}")).await.1.contains("example.com/first"));
    Browser::new(&node.visitor()).submit("/ui/report", &[("link", on_www)]).await;
    assert_eq!(admin.get("/api/v1/reports").await.json()["reports"][0]["link"]["url"], "https://example.com/first");

    for host in ["example.com", "go.exampel"] {
        let (code, said) = stint(&node, &format!("links delete https://{host}/pricing")).await;
        assert!(code == 1 && said.contains("the link `pricing`, give only that code"), "{said}");
    }
    let (_, said) = stint(&node, "links delete https://sho.rt/pricing").await;
    assert!(said.starts_with("deleted https://sho.rt/pricing, which led to https://example.com/first\n"), "{said}");
    assert_eq!(visit(&admin, GO, "pricing").await, "further");
}

#[tokio::test]
async fn a_new_domain_asks_about_deleted_names_and_the_bin_gives_back_no_loop() {
    let node = TestNode::start().await;
    let admin = node.client();
    admin.create(&json!({ "url": "https://go.example/promo", "alias": "promo" })).await;
    admin.post("/api/v1/links/promo/bin", &json!({})).await;
    assert!(admin.put(&path_of(GO), &json!({})).await.problem(409, "domain-change-refused").contains("`promo`"));
    register(&admin, GO, &json!({ "inherits_names": true })).await;
    admin.post("/api/v1/links/promo/restore", &json!({})).await.problem(422, "link-loop");
}

#[tokio::test]
async fn the_other_names_of_a_deleted_link_get_a_new_target_only_on_request() {
    let node = TestNode::start().await;
    let (mut browser, shop) = Browser::of_shop(&node.client()).await;
    shop.create(&json!({ "url": "https://example.com/old", "alias": "menu", "other_names": ["lunch"] })).await;
    shop.delete("/api/v1/links/menu").await;
    assert!(shop.try_create(&link(None, Some("lunch"), "new")).await.problem(409, "alias-taken").contains("`menu`"));
    let form = [("url", "https://example.com/new"), ("alias", "menu"), ("other_names", "lunch")];
    assert_eq!(browser.submit("/ui/shorten", &form[..2]).await.status, 409);
    assert_eq!(visit(&shop, "localhost", "lunch").await, "410");
    browser.submit("/ui/shorten", &form).await;
    assert_eq!(visit(&shop, "localhost", "lunch").await, "new");
}

#[tokio::test]
async fn a_link_from_before_the_first_sign_in_is_in_the_bin() {
    let node = TestNode::start_open().await;
    node.visitor().create(&link(None, Some("mine"), "my-first")).await;
    node.client().post("/api/v1/links/mine/bin", &json!({})).await;
    assert!(
        Browser::signed_in(&node.client(), &node.key)
            .await
            .open("/ui/bin")
            .await
            .text()
            .contains("example.com/my-first")
    );
}

#[tokio::test]
async fn a_new_team_is_announced_and_a_removed_one_does_not_spoil_the_export() {
    let node = TestNode::start().await;
    for is_new in [true, false] {
        let (_, said) = stint(&node, "keys create --name a --owner gone --scopes links:read").await;
        assert_eq!(said.contains("created the team `gone`"), is_new, "{said}");
    }
    node.client_of("gone", &LINKS).await.create(&link(None, Some("old"), "a")).await;
    node.client().delete("/api/v1/links/old").await;
    for key in node.client().get("/api/v1/keys").await.json()["keys"]
        .as_array()
        .unwrap()
        .iter()
        .filter(|key| key["owner"] == "gone")
    {
        node.client().delete(&format!("/api/v1/keys/{}", key["id"])).await;
    }
    let mut operator = Browser::signed_in(&node.client(), &node.key).await;
    let page = format!("/ui/teams/{}", number_of(&operator, "gone").await);
    assert_eq!(operator.submit(&page, &[("do", "remove")]).await.status, 303);
    let (export, other) = (stint(&node, "links export").await.1, TestNode::start().await);
    let (code, _, said) =
        import(&other, &other.key, export.lines().next().unwrap(), &["--keep-codes", "--keep-teams"]).await;
    assert_eq!((code, &*visit(&other.client(), "localhost", "old").await), (0, "410"), "{said}");
}
