//! A link with several names gets all of them, or none.

use serde_json::json;

use crate::support::fleet::on_both_databases;
use crate::support::{Browser, TestNode};

const URL: &str = "https://example.com/";
const OTHER: &str = "https://example.org/";

#[tokio::test]
async fn a_new_link_gets_all_its_names_or_is_not_created() {
    on_both_databases(async |admin| {
        let shop = admin.of_owner("shop", &["links:read", "links:write"]).await;
        let request = json!({ "url": URL, "alias": "sale", "other_names": ["offer", "big-sale", "sale", "offer"] });
        let link = shop.create(&request).await;
        assert_eq!((&link["former_codes"], &link["version"]), (&json!(["offer", "big-sale"]), &json!(1)));
        for name in ["offer", "big-sale"] {
            assert_eq!(shop.location(name).await, URL);
            assert_eq!(shop.get(&format!("/api/v1/links/{name}")).await.json(), link);
        }
        let again = shop.try_create(&request).await;
        assert_eq!((again.status.as_u16(), again.json()), (200, link));
        let more = shop.try_create(&json!({ "url": URL, "alias": "sale", "other_names": ["deal"] })).await;
        assert_eq!(more.json()["former_codes"], json!(["offer", "big-sale", "deal"]));

        // The first name is a valid code, the second isn't, and the third is below another owner's link.
        for (alias, taken) in [(None, "offer"), (Some("new-one"), "big-sale"), (Some("fresh"), "deal/x")] {
            let refused =
                admin.try_create(&json!({ "url": OTHER, "alias": alias, "other_names": ["free", taken] })).await;
            assert!(refused.problem(409, "alias-taken").contains(&format!("`{taken}`")), "{refused:?}");
            assert_eq!(refused.json()["field"], "other_names");
        }
        assert_eq!(admin.get("/api/v1/links").await.json()["links"], json!([]));
        let plain = admin.create(&json!({ "url": OTHER })).await;
        let named = admin.create(&json!({ "url": OTHER, "other_names": ["free"] })).await;
        assert_ne!(named["code"], plain["code"]);
        assert_eq!(admin.get("/api/v1/links/free").await.json()["code"], named["code"]);

        let rows = json!([{ "url": URL, "other_names": ["row-a", "row-b"] }, { "url": OTHER, "alias": "row-b" }]);
        let results = shop.post("/api/v1/links/bulk", &rows).await.json();
        assert_eq!([&results[0]["status"], &results[1]["status"]], [201, 409], "{results}");
        assert_eq!(shop.location("row-b").await, URL);
    })
    .await;
}

#[tokio::test]
async fn a_change_adds_names_in_one_version_or_changes_nothing() {
    on_both_databases(async |client| {
        let before = client.create(&json!({ "url": URL, "alias": "sale", "other_names": ["offer"] })).await;
        client.create(&json!({ "url": OTHER, "alias": "taken" })).await;
        let change = async |names: &[&str]| {
            client.patch("/api/v1/links/sale", &json!({ "alias": "deal", "title": "New", "other_names": names })).await
        };
        assert_eq!(change(&["free-name", "taken"]).await.json()["field"], "other_names");
        change(&["a1", "a2", "a3", "a4", "a5", "a6", "a7", "a8", "a9"]).await.problem(422, "invalid-alias");
        assert!(change(&["fine", "not fine"]).await.problem(422, "invalid-alias").contains("`not fine`"));
        assert_eq!(client.get("/api/v1/links/sale").await.json(), before);
        for name in ["/deal", "/free-name", "/a1"] {
            client.get(name).await.problem(404, "link-not-found");
        }

        let link = change(&["free-name", "offer"]).await.json();
        assert_eq!((&link["former_codes"], &link["version"]), (&json!(["offer", "sale", "free-name"]), &json!(2)));
        assert_eq!(client.location("free-name").await, URL);
        let history = client.get("/api/v1/links/sale/history").await.json();
        let names = json!({ "field": "other_names", "old": ["offer"], "new": link["former_codes"] });
        assert_eq!(history["entries"][0]["changes"][1], names);
    })
    .await;
}

#[tokio::test]
async fn only_those_who_could_rename_a_link_give_it_names_and_the_form_says_which_is_taken() {
    let node = TestNode::start_open().await;
    let request = json!({ "url": URL, "other_names": ["offer"] });
    node.visitor().try_create(&request).await.problem(403, "forbidden");
    let (mut browser, shop) = Browser::of_shop(&node.client()).await;
    let names: Vec<_> = (0..11).map(|number| format!("name-{number}")).collect();
    shop.try_create(&json!({ "url": URL, "other_names": names })).await.problem(422, "invalid-alias");
    shop.create(&request).await;

    let form = |names| [("url", OTHER), ("alias", "sale"), ("other_names", names)];
    let page = browser.submit("/ui/shorten", &form("deal, offer")).await;
    assert!(page.text().contains("id=\"other_names-help\" role=\"alert\">“offer” belongs to another"), "{page:?}");
    browser.submit("/ui/shorten", &form("deal, ")).await;
    browser.submit("/ui/links/sale/save", &form("früh,late")).await;
    assert_eq!(shop.get("/api/v1/links/sale").await.json()["former_codes"], json!(["deal", "früh", "late"]));
}
