//! Statistics that anybody with their address can see.

use serde_json::json;

use crate::support::fleet::on_both_databases;
use crate::support::people::between;
use crate::support::statistics::wait_for_visits;
use crate::support::{Browser, TestNode};

/// Shares statistics, and returns their path.
async fn share(browser: &mut Browser, what: (&str, &str)) -> String {
    let page = browser.submit_and_follow("/ui/shared", &[("do", "share"), what]).await;
    format!("/ui/shared/{}", between(&page, "/ui/shared/", '"'))
}

#[tokio::test]
async fn an_address_shows_only_its_own_clicks_and_nothing_after_it_was_revoked() {
    on_both_databases(async |admin| {
        let (mut browser, shop) = Browser::of_shop(&admin).await;
        for (alias, tags) in
            [("hat", json!(["Xmas", "secret-tag"])), ("scarf", json!(["xmas"])), ("secret-link", json!([]))]
        {
            shop.create(
                &json!({ "url": "https://example.com/secret", "alias": alias, "title": "secret", "tags": tags }),
            )
            .await;
            shop.get(&format!("/{alias}")).await;
        }
        wait_for_visits(&shop, "/api/v1/stats", 3, 0).await;
        let stranger = browser.another();
        for (what, clicks) in [(("link", "hat"), 1), (("tag", "XMAS"), 2)] {
            let path = share(&mut browser, what).await;
            assert_eq!(share(&mut browser, what).await, path, "sharing again changes nothing");
            for query in ["", "?tag=secret-tag&owner=all&all=tags", "?format=csv"] {
                let page = stranger.open(&format!("{path}{query}")).await;
                let shown = page.text().replace("tag=secret-tag", "").replace("value=\"secret-tag", "");
                assert!(page.status == 200 && !shown.contains("secret"), "{shown}");
                assert!(query == "?format=csv" || shown.contains(&format!("<dd>{clicks} ")), "{shown}");
            }
            assert!(browser.open("/ui/statistics").await.text().contains("Statistics that your team shares"));
            browser.submit("/ui/shared", &[("do", "stop"), what]).await;
            assert_eq!(stranger.open(&path).await.status, 404);
            assert_ne!(share(&mut browser, what).await, path);
        }
        let (handed, binned) =
            (share(&mut browser, ("link", "hat")).await, share(&mut browser, ("link", "scarf")).await);
        assert_eq!(admin.put("/api/v1/links/hat/owner", &json!({ "owner": "admin" })).await.status, 200);
        assert_eq!(shop.post("/api/v1/links/scarf/bin", &json!({})).await.status, 204);
        for path in [&*handed, &binned, "/ui/shared/%00"] {
            assert_eq!(stranger.open(path).await.status, 404, "{path}");
        }
        assert_eq!(admin.put("/api/v1/links/hat/owner", &json!({ "owner": "shop" })).await.status, 200);
        assert_eq!(shop.post("/api/v1/links/scarf/restore", &json!({})).await.status, 200);
        for path in [handed, binned] {
            assert_eq!(stranger.open(&path).await.status, 404, "the address doesn't come back with the link");
        }
    })
    .await;
}

#[tokio::test]
async fn a_campaign_can_not_be_shared_and_only_admins_find_the_shares_of_anonymous_links() {
    let node = TestNode::start_open().await;
    node.visitor().create(&json!({ "url": "https://example.com/", "alias": "nobody" })).await;
    let (mut admin, (editor, _)) =
        (Browser::signed_in(&node.client(), &node.key).await, Browser::of_shop(&node.client()).await);
    for page in ["/ui/links/nobody?", "/ui/statistics?tag=fair&"] {
        let [all, one] = [admin.open(page).await, admin.open(&format!("{page}campaign=acme")).await];
        assert!(all.text().contains("value=\"share\"") && !one.text().contains("value=\"share\""), "{page}");
        assert!(one.text().contains("One campaign can’t be shared"), "{page}");
    }
    share(&mut admin, ("link", "nobody")).await;
    assert!(admin.open("/ui/statistics").await.text().contains("/ui/links/nobody#share"));
    assert!(!editor.open("/ui/statistics").await.text().contains("nobody"));
}
