//! Notes on a link: its team can read and find them, and visitors can't.

use serde_json::{Value, json};
use sqlx::{Connection as _, PgConnection};
use stint_storage::migrations;

use crate::support::fleet::on_both_databases;
use crate::support::people::between;
use crate::support::{Browser, Program, TestNode, fresh_database, run_client};

const URL: &str = "https://example.com/";
const PATH: &str = "/api/v1/links/sale";
const NOTES: &str = "Printed on <b>posters</b>.\n\tAsk Zoë";

#[tokio::test]
async fn notes_are_kept_found_recorded_restored_and_erased() {
    on_both_databases(async |admin| {
        let (browser, shop) = Browser::of_shop(&admin).await;
        let link = shop.create(&json!({ "url": URL, "alias": "sale", "notes": NOTES.replace('\n', "\r\n") })).await;
        assert_eq!(link["notes"], NOTES);
        let found = async |words: &str| shop.get(&format!("/api/v1/links?q={words}")).await.json()["links"].clone();
        assert_eq!(found("ZO%C3%8B+posters").await, json!([link]));
        assert!(browser.open("/ui/links/sale").await.text().contains("posters&#60;/b&#62;.\n"));
        assert!(browser.open("/ui/links.csv").await.text().contains(&format!(",\"{NOTES}\",")));

        assert_eq!(shop.patch(PATH, &json!({ "notes": "On flyers" })).await.status, 200);
        crate::support::eventually("the new index", || async { found("posters").await == json!([]) }).await;
        assert_eq!(found("flyers").await[0]["code"], "sale");
        let history = shop.get(&format!("{PATH}/history")).await.json();
        assert_eq!(history["entries"][0]["changes"], json!([{ "field": "notes", "old": NOTES, "new": "On flyers" }]));
        assert_eq!(shop.post(&format!("{PATH}/bin"), &json!({})).await.status, 204);
        assert_eq!(shop.post(&format!("{PATH}/restore"), &json!({})).await.json()["notes"], "On flyers");
        assert_eq!(shop.patch(PATH, &json!({ "notes": null })).await.json().get("notes"), None);

        assert_eq!(shop.patch(PATH, &json!({ "notes": "é".repeat(1000) })).await.status, 200);
        for (notes, advice) in
            [("é".repeat(1001), "2000 bytes, not 2002"), ("a\0".into(), "control"), ("\n".into(), "visible")]
        {
            let refused = shop.patch(PATH, &json!({ "notes": notes })).await;
            assert!(refused.problem(422, "invalid-field").contains(advice), "{refused:?}");
        }
        shop.delete(PATH).await;
        assert_eq!(shop.create(&json!({ "url": URL, "alias": "sale" })).await.get("notes"), None);
    })
    .await;
}

#[tokio::test]
async fn nobody_outside_the_team_sees_notes_and_a_request_with_notes_gets_its_own_link() {
    let node = TestNode::start_open().await;
    let (mut browser, shop) = Browser::of_shop(&node.client()).await;
    let plain = shop.create(&json!({ "url": URL })).await;
    assert_ne!(shop.create(&json!({ "url": URL, "notes": NOTES })).await["code"], plain["code"]);
    let link = shop.create(&json!({ "url": URL, "alias": "sale", "tags": ["a"], "notes": NOTES })).await;
    let writer = node.client_of("shop", &["links:write"]).await;
    let mut seen = vec![
        browser.another().open("/sale+").await,
        node.visitor().get_with("/sale+", &[("accept", "application/json")]).await,
        node.visitor().try_create(&json!({ "url": link["short_url"] })).await,
        writer.try_create(&json!({ "url": URL, "alias": "sale" })).await,
        writer.patch(PATH, &json!({ "title": "Sale" })).await,
    ];
    for what in [("link", "sale"), ("tag", "a")] {
        let page = browser.submit_and_follow("/ui/shared", &[("do", "share"), what]).await;
        seen.push(browser.another().open(&format!("/ui/shared/{}", between(&page, "/ui/shared/", '"'))).await);
    }
    for answer in seen {
        assert!(answer.status == 200 && !answer.text().contains("posters"), "{answer:?}");
    }
}

#[tokio::test]
async fn the_form_changes_notes_only_if_they_were_edited() {
    let node = TestNode::start().await;
    let (mut browser, shop) = Browser::of_shop(&node.client()).await;
    let notes = async || shop.get(PATH).await.json()["notes"].clone();
    let form = [("url", URL), ("alias", "sale")];
    browser.submit("/ui/shorten", &[&form[..], &[("notes", "a\r\nb")]].concat()).await;
    let page = browser.open("/ui/links/sale/settings").await;
    assert_eq!(notes().await, "a\nb");

    shop.patch(PATH, &json!({ "notes": "A colleague’s" })).await;
    let shown = between(&page, "name=\"shown\" value=\"", '"');
    let stale = [("notes", "a\r\nb"), ("title", "Mine"), ("version", "1"), ("shown", shown)];
    let merged = browser.submit("/ui/links/sale/save", &[&form[..], &stale].concat()).await;
    assert!(merged.status == 409 && merged.text().contains(">A colleague’s</textarea>"), "{merged:?}");
    browser.submit("/ui/links/sale/save", &[&form[..], &[("notes", "")]].concat()).await;
    assert_eq!(notes().await, Value::Null);
}

#[tokio::test]
async fn the_command_sets_notes_and_names_and_an_export_carries_them_to_another_stint() {
    let dir = tempfile::tempdir().unwrap();
    let (old, new) = (dir.path().join("old"), dir.path().join("new"));
    let (old, new) = tokio::join!(Program::start(&old), Program::start(&new));
    let create = ["links", "create", URL, "--alias", "sale", "--other-names", "offer,big-sale", "--notes", NOTES];
    assert!(run_client(&old, &create).await.status.success());
    let file = dir.path().join("links.ndjson");
    std::fs::write(&file, run_client(&old, &["links", "export"]).await.stdout).unwrap();
    let imported = run_client(&new, &["links", "import", file.to_str().unwrap(), "--keep-codes"]).await;
    assert!(imported.status.success(), "{imported:?}");
    let shown = run_client(&new, &["links", "show", "big-sale", "--json"]).await;
    let link: Value = serde_json::from_slice(&shown.stdout).unwrap();
    assert_eq!((&link["notes"], &link["former_codes"]), (&json!(NOTES), &json!(["offer", "big-sale"])));
}

#[tokio::test]
async fn a_deletion_by_a_node_that_knows_no_notes_erases_them() {
    let url = tokio::task::spawn_blocking(fresh_database).await.unwrap();
    let mut connection = PgConnection::connect(&url).await.unwrap();
    migrations::postgres().run(&mut connection).await.unwrap();
    let edits =
        "INSERT INTO links (key, created_at, owner_id, url, notes) VALUES (1, 0, 1, 'a', 'x'), (2, 0, 1, 'a', 'y');
                 UPDATE links SET url = CASE key WHEN 2 THEN 'b' END";
    sqlx::raw_sql(edits).execute(&mut connection).await.unwrap();
    let notes: Vec<Option<String>> =
        sqlx::query_scalar("SELECT notes FROM links ORDER BY key").fetch_all(&mut connection).await.unwrap();
    assert_eq!(notes, [None, Some("y".to_owned())]);
}
