//! "My links" and the pages of single links, as a browser without scripts sees them.

use serde_json::json;

use crate::support::{Browser, Client, TestNode};

const LONG: &str = "قائمة الطعام والمشروبات <b>\"'&";

/// A browser in which this owner has signed in, and a client with the same key.
async fn sign_in(node: &TestNode, owner: &str, scopes: &[&str]) -> (Browser, Client) {
    let body = json!({ "name": "test", "owner": owner, "scopes": scopes });
    let key = node.client().post("/api/v1/keys", &body).await.json()["key"].as_str().unwrap().to_owned();
    (Browser::signed_in(&node.visitor(), &key).await, node.client().with_key(Some(&key)))
}

/// The codes in a list, in order.
fn listed(page: &str) -> Vec<&str> {
    let boxes = page.split("name=\"code\" value=\"").skip(1);
    boxes.filter_map(|rest| rest.split('"').next()).collect()
}

/// The query that leads to the next page.
fn next_page(page: &str) -> Option<String> {
    let button = page.split("<a ").find(|link| link.contains("rel=\"next\""))?;
    let address = button.split("href=\"").nth(1)?.split('"').next()?;
    Some(html_escape::decode_html_entities(address).into_owned())
}

#[tokio::test]
async fn links_are_found_tagged_disabled_and_deleted_in_a_browser() {
    let node = TestNode::start().await;
    let (mut browser, client) = sign_in(&node, "shop", &["links:read", "links:write"]).await;
    assert!(browser.open("/ui/links").await.text().contains("No links yet"));
    for number in 0..60 {
        let title = format!("{LONG} {number} {}", "x".repeat(200));
        let body = json!({ "url": format!("https://example.com/{number}?a=<script>"), "alias": format!("link{number:02}"),
                           "title": title, "tags": [format!("tag{}", number % 2), "<i>"] });
        client.create(&body).await;
    }
    let first = browser.open("/ui/links").await;
    assert!(!first.text().contains("<b>") && !first.text().contains("<i>") && !first.text().contains("?a=<script>"));
    assert_eq!((listed(first.text()).len(), listed(first.text())[0]), (50, "link59"));
    let second = browser.open(&next_page(first.text()).expect("there is a second page")).await;
    assert_eq!((listed(second.text()).len(), next_page(second.text())), (10, None));
    assert_eq!(listed(browser.open("/ui/links?q=com/42&tag=&sort=").await.text()), ["link42"]);
    assert!(browser.open("/ui/links?q=nowhere").await.text().contains("Nothing found"));
    assert_eq!(browser.open("/ui/links?owner=all").await.status, 403, "only for admins");

    let two = [("code", "link01"), ("code", "link02")];
    let mut with = async |fields: &[(&str, &str)]| browser.submit("/ui/links", &[&two[..], fields].concat()).await;
    let tagged = with(&[("do", "tag"), ("tag", "sale, new"), ("list", "tag=sale")]).await;
    assert_eq!((tagged.status.as_u16(), tagged.header("location")), (303, "/ui/links?tag=sale#done"), "{tagged:?}");
    with(&[("do", "untag"), ("tag", "new")]).await;
    assert_eq!(client.get("/api/v1/links/link01").await.json()["tags"], json!(["<i>", "sale", "tag1"]));

    let asked = with(&[("do", "disable")]).await;
    assert!(asked.status == 200 && asked.text().contains("name=\"reason\""), "{asked:?}");
    with(&[("do", "disable"), ("reason", "The sale is over."), ("confirmed", "yes")]).await;
    assert_eq!(node.visitor().get("/link01").await.problem(410, "link-disabled"), "The sale is over.");
    with(&[("do", "enable")]).await;
    assert_eq!(node.visitor().get("/link02").await.status, 302);
    assert!(with(&[("do", "delete")]).await.text().contains("Nobody can open what you delete"));
    assert_eq!(node.visitor().get("/link01").await.status, 302, "nothing is deleted before it is confirmed");
    with(&[("do", "delete"), ("confirmed", "yes")]).await;
    node.visitor().get("/link01").await.problem(410, "link-deleted");
    assert!(browser.open("/ui/links?tag=sale").await.text().contains("Nothing found"));
    let unticked = browser.submit("/ui/links", &[("do", "delete"), ("list", "q=ü\r\nx")]).await;
    assert_eq!(unticked.header("location"), "/ui/links?q=%C3%BC%0D%0Ax", "it doesn't say that something was done");
}

#[tokio::test]
async fn a_link_is_edited_on_its_page_and_mistakes_are_explained_there() {
    let node = TestNode::start().await;
    let (mut browser, client) = sign_in(&node, "shop", &["links:read", "links:write"]).await;
    let body = json!({ "url": "https://example.com/old", "alias": "menu", "title": LONG, "max_visits": 5,
                       "expires_at": "2999-01-31T12:00:00Z" });
    let before = client.create(&body).await;
    let page = browser.open("/ui/links/menu/settings").await;
    assert!(page.status == 200 && page.text().contains("value=\"2999-01-31\""), "{page:?}");
    assert!(page.text().contains("/api/v1/links/menu/qr") && !page.text().contains("<b>"), "{}", page.text());

    let fields = |url, day| [("url", url), ("title", LONG), ("tags", "a, b"), ("expires_at", day), ("max_visits", "5")];
    let wrong = browser.submit("/ui/links/menu/save", &fields("javascript:alert(1)", "2999-01-31")).await;
    assert_eq!(wrong.status, 422);
    assert!(wrong.text().contains("aria-invalid=\"true\"") && wrong.text().contains("value=\"a, b\""), "{wrong:?}");
    assert_eq!(client.get("/api/v1/links/menu").await.json(), before, "nothing was changed");
    let with_time = [&fields("https://example.com/new", "2999-01-31")[..], &[("expires_time", "12:00")]].concat();
    let saved = browser.submit("/ui/links/menu/save", &with_time).await;
    assert_eq!((saved.status.as_u16(), saved.header("location")), (303, "/ui/links/menu/settings#done"));
    let after = client.get("/api/v1/links/menu").await.json();
    assert_eq!((&after["url"], &after["tags"]), (&json!("https://example.com/new"), &json!(["a", "b"])));
    assert_eq!(after["expires_at"], before["expires_at"], "an expiry that wasn't edited keeps its time");
    browser.submit("/ui/links/menu/save", &fields("https://example.com/new", "2999-02-01")).await;
    assert_eq!(client.get("/api/v1/links/menu").await.json()["expires_at"], "2999-02-01T23:59:59.999Z");

    let missing = browser.open("/ui/links/none").await;
    assert!(missing.status == 404 && !missing.text().contains("what you were given"), "{missing:?}");

    let (mut reader, _) = sign_in(&node, "shop", &["links:read"]).await;
    assert!(!reader.open("/ui/links/menu/settings").await.text().contains("name=\"max_visits\""));
    assert_eq!(reader.submit("/ui/links/menu/save", &fields("https://evil.example/", "")).await.status, 403);
    assert_eq!(reader.submit("/ui/links", &[("code", "menu"), ("do", "enable")]).await.status, 403);
    let (stranger, _) = sign_in(&node, "other", &["links:read", "links:write"]).await;
    assert_eq!(stranger.open("/ui/links/menu").await.status, 403);
    let nobody = Browser::new(&node.visitor());
    assert_eq!(nobody.open("/ui/links/menu").await.header("location"), "/login?next=%2Fui%2Flinks%2Fmenu");
}

#[tokio::test]
async fn an_error_page_has_the_menu_and_a_form_after_the_session_leads_to_the_sign_in_page() {
    let node = TestNode::start().await;
    let body = json!({ "name": "laptop", "scopes": ["links:read"] });
    let created = node.client().post("/api/v1/keys", &body).await.json();
    let mut browser = Browser::signed_in(&node.visitor(), created["key"].as_str().unwrap()).await;
    let fields = [("code", "menu"), ("do", "enable")];
    let refused = browser.submit("/ui/links", &fields).await;
    assert_eq!(refused.status, 403);
    assert!(refused.text().contains("href=\"/ui/links\"") && refused.text().contains("Sign out"), "{refused:?}");

    assert_eq!(node.client().delete(&format!("/api/v1/keys/{}", created["id"])).await.status, 204);
    let unsaved = browser.submit("/ui/links", &fields).await;
    assert_eq!(unsaved.header("location"), "/login?next=%2Fui%2Flinks&unsaved=yes", "{unsaved:?}");
    assert!(browser.open(unsaved.header("location")).await.text().contains("nothing was saved"));
}

#[tokio::test]
async fn the_table_for_spreadsheets_has_all_links_and_no_formulas() {
    let node = TestNode::start().await;
    let (browser, client) = sign_in(&node, "shop", &["links:read", "links:write"]).await;
    let links: Vec<_> =
        (0..1500).map(|n| json!({ "url": format!("https://example.com/{n}"), "title": "Plain" })).collect();
    assert_eq!(client.post("/api/v1/links/bulk", &json!(links)).await.status, 200);
    let body =
        json!({ "url": "https://example.com/", "alias": "sum", "title": "=HYPERLINK(\"x\"),\"", "tags": ["@a"] });
    client.create(&body).await;
    node.client().create(&json!({ "url": "https://example.com/foreign" })).await;

    let table = browser.open("/ui/links.csv").await;
    assert_eq!((table.status.as_u16(), table.header("content-type")), (200, "text/csv; charset=utf-8"));
    let text = table.text().strip_prefix('\u{feff}').expect("Excel needs the mark to read UTF-8");
    let mut reader = csv::Reader::from_reader(text.as_bytes());
    let rows: Vec<_> = reader.records().map(Result::unwrap).collect();
    assert_eq!(rows.len(), 1501);
    assert_eq!((&rows[0][2], &rows[0][3], &rows[0][4]), ("'=HYPERLINK(\"x\"),\"", "'@a", "0"));
    assert!(!text.contains("foreign"));
}
