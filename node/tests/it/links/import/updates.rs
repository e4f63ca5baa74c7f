//! `stint links import --update` corrects the team's links, and doesn't remove their protection by accident.

mod rows;
mod saved_table;

use serde_json::json;

use super::products::import;
use crate::support::TestNode;
use crate::support::short_domains::{LINKS, link, register, visit};

async fn update(node: &TestNode, file: &str, more: &[&str]) -> (i32, String, String) {
    import(node, &node.key, file.replace('@', "https://example.com/"), &[&["--update"], more].concat()).await
}

#[tokio::test]
async fn a_wrong_import_is_redone_whether_its_links_are_live_in_the_bin_or_erased() {
    let node = TestNode::start().await;
    let admin = node.client();
    update(&node, "alias,url\nlive,@wrong\nbinned,@wrong\nerased,@wrong\nsame,@right\n", &[]).await;
    assert_eq!(admin.post("/api/v1/links/binned/bin", &json!({})).await.status, 204);
    admin.delete("/api/v1/links/erased").await;
    let file = "alias,url\nlive,@right\nbinned,@right\nerased,@right\nsame,@right\nfresh,@right\n";
    let targets = async || {
        let mut targets = Vec::new();
        for name in ["live", "binned", "erased", "fresh"] {
            targets.push(visit(&admin, "localhost", name).await);
        }
        targets
    };
    let (_, _, said) = import(&node, &node.key, "alias,url\nerased,https://example.com/right\n", &[]).await;
    assert!(said.contains("--update"), "{said}");

    let (_, shown, _) = update(&node, file, &["--dry-run"]).await;
    assert!(shown.contains("5 would be imported (1 changed, 2 brought back), 0 refused"), "{shown}");
    assert!(shown.find("/erased: was deleted for good").unwrap() < shown.find("/live: changed").unwrap(), "{shown}");
    assert_eq!(targets().await, ["wrong", "410", "410", "404"]);

    let (code, total, said) = update(&node, file, &[]).await;
    assert_eq!(
        (code, &*total),
        (0, "imported 5 lines: 1 created, 1 reused, 0 refused, 1 changed, 2 brought back\n"),
        "{said}"
    );
    assert!(said.starts_with("these deleted links will work again"), "{said}");
    assert_eq!(targets().await, ["right"; 4]);
    assert!(admin.get("/api/v1/links/live/history").await.text().contains("https://example.com/wrong"));
    assert_eq!(update(&node, file, &[]).await.1, "imported 5 lines: 0 created, 5 reused, 0 refused\n");
}

#[tokio::test]
async fn only_the_files_columns_change_and_no_empty_cell_removes_protection() {
    let node = TestNode::start().await;
    let mut expected = node
        .client()
        .create(&json!({ "url": "https://example.com/", "alias": "sale", "title": "Old", "tags": ["print"],
            "password": "sesame", "expires_at": "2090-01-01T00:00:00Z", "max_visits": 5, "disabled": {} }))
        .await;
    let header = "alias,url,title,password,expires_at,max_visits,status\n";
    for (row, changes) in [
        ("sale,@new,,,,,active", json!({ "url": "https://example.com/new", "title": null, "version": 2 })),
        ("sale,@new,,sesame,,,", json!({})),
        ("sale,@new,,yes,never,9,", json!({ "expires_at": null, "max_visits": 9, "version": 3 })),
    ] {
        let (code, _, said) = update(&node, &format!("{header}{row}\n"), &[]).await;
        expected.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
        assert_eq!((code, &node.client().get("/api/v1/links/sale").await.json()), (0, &expected), "{row}: {said}");
    }
}

#[tokio::test]
async fn rows_that_would_take_or_open_a_link_are_refused_also_in_a_dry_run() {
    let node = TestNode::start().await;
    let admin = node.client();
    node.client_of("hr", &LINKS).await.create(&link(None, Some("theirs"), "old")).await;
    admin.create(&json!({ "url": "https://example.com/old", "alias": "first", "other_names": ["second"] })).await;
    admin
        .create(&json!({ "url": "https://example.com/old", "alias": "unlawful", "disabled": { "status": 451 } }))
        .await;
    admin.post("/api/v1/links/unlawful/bin", &json!({})).await;
    let file =
        "alias,url,password\ntheirs,@new,\nsecond,@new,\nunlawful,@new,\nlocked,@new,yes\ntwice,@old,\ntwice,@new,\n";
    for flags in [&["--dry-run"][..], &[]] {
        let (code, shown, said) = update(&node, file, flags).await;
        assert!(code == 1 && shown.contains("5 refused"), "{shown}{said}");
    }
    for (name, expected) in
        [("theirs", "old"), ("first", "old"), ("unlawful", "410"), ("locked", "404"), ("twice", "old")]
    {
        assert_eq!(visit(&admin, "localhost", name).await, expected, "{name}");
    }
    let rows = json!([{ "url": "https://example.com/new", "alias": "theirs", "mode": { "update": ["url"] } }]);
    for client in [node.client_of("hr", &["links:shorten"]).await, node.visitor()] {
        let answer = client.post("/api/v1/links/bulk", &rows).await;
        assert!(answer.status.is_client_error() || answer.json()[0]["status"] == 403, "{answer:?}");
        assert_eq!(visit(&admin, "localhost", "theirs").await, "old");
    }
}

#[tokio::test]
async fn a_row_that_points_at_another_or_is_deleted_changes_nothing_that_the_dry_run_does_not_name() {
    let node = TestNode::start().await;
    update(&node, "alias,url,status\nfair,@a,\nmenu,@b,\ngone,@c,deleted\nlive,@d,\n", &[]).await;
    let file = "alias,url,status\nfair,/menu,\nmenu,@z,\ngone,@c,deleted\nlive,@d,deleted\n";
    for flags in [&["--dry-run"][..], &[]] {
        let (_, shown, said) = update(&node, file, flags).await;
        let all = shown + &said;
        for text in ["/menu: changed", "lacks the name `fair`", "1 changed", "2 refused", "an import deletes no link"] {
            assert!(all.contains(text), "{text}: {all}");
        }
    }
}

#[tokio::test]
async fn only_a_key_that_may_read_links_sees_their_old_values() {
    let node = TestNode::start().await;
    let reader = node.client_of("hr", &LINKS).await;
    reader.create(&json!({ "url": "https://example.com/", "alias": "pay", "max_visits": 3 })).await;
    reader.patch("/api/v1/links/pay", &json!({ "notes": "Secret" })).await;
    let mode = json!({ "update": ["notes"], "needs_link": true, "dry_run": true });
    let rows = json!([{ "url": "", "alias": "pay", "mode": mode }]);
    let mut expected = node.client_of("hr", &["links:write"]).await.post("/api/v1/links/bulk", &rows).await.json();
    let fields: Vec<_> = expected[0].as_object().unwrap().keys().collect();
    assert_eq!((fields.len(), &expected[0]["changed"]), (5, &json!(["notes"])), "{expected}");

    let last = &reader.get("/api/v1/links/pay/history").await.json()["entries"][0];
    expected[0]["differences"] = json!([{ "field": "notes", "old": "Secret", "new": null }]);
    expected[0]["last_changed_at"] = last["at"].clone();
    expected[0]["last_changed_by"] = last["by"]["name"].clone();
    expected[0]["kept"] = json!(["max_visits"]);
    assert_eq!(reader.post("/api/v1/links/bulk", &rows).await.json(), expected);
}

#[tokio::test]
async fn a_row_without_a_target_leaves_a_link_in_the_bin() {
    let node = TestNode::start().await;
    update(&node, "alias,url\nbinned,@a\n", &[]).await;
    node.client().post("/api/v1/links/binned/bin", &json!({})).await;
    assert_eq!(update(&node, "alias,title\nbinned,New\n", &[]).await.0, 1);
    assert_eq!(visit(&node.client(), "localhost", "binned").await, "410");
}

#[tokio::test]
async fn a_dry_run_does_not_tell_another_teams_name_from_a_free_one() {
    let node = TestNode::start().await;
    let team = node.client_of("hr", &LINKS).await;
    team.create(&link(None, Some("ours"), "")).await;
    node.client().create(&link(None, Some("theirs"), "")).await;
    let mode = json!({ "update": ["title"], "needs_link": true, "dry_run": true });
    let rows =
        ["theirs", "free"].map(|name| json!({ "url": "", "alias": name, "other_names": ["ours"], "mode": mode }));
    let results = team.post("/api/v1/links/bulk", &json!(rows)).await.json();
    assert_eq!([&results[0]["status"], &results[1]["status"]], [404, 404]);
}

#[tokio::test]
async fn a_dry_run_knows_a_domains_inherited_names_and_its_scheme_and_port() {
    let node = TestNode::start().await;
    update(&node, "alias,url\nolder,@a\n", &[]).await;
    register(&node.client(), "go.test", &json!({ "scheme": "http", "port": 8080 })).await;
    for flags in [&["--dry-run"][..], &[]] {
        let (_, shown, said) = update(&node, "short_url,url\ngo.test/older,@b\ngo.test/free,@c\n", flags).await;
        let all = shown + &said;
        for text in ["inherits `older`", "line 3: http://go.test:8080/free: new", "1 new, 0 changed, 0 unchanged"] {
            assert!(all.contains(text), "{text}: {all}");
        }
    }
}

#[tokio::test]
async fn the_path_of_the_public_url_is_no_folder() {
    let node = TestNode::start_with(&[("http.public_url", "https://sho.rt/go")]).await;
    let file = "short_url,url\nsho.rt/go/de/sale,https://example.com/\nsho.rt/outside,https://example.com/\n";
    let (_, _, said) = import(&node, &node.key, file, &[]).await;
    assert!(said.contains("so that path is added: line 3"), "{said}");
    let (_, _, said) = update(&node, "short_url,url\nsho.rt/go/de/sale,@new\n", &["--folder", "keep"]).await;
    assert!(said.contains("line 2: https://sho.rt/go/de/sale: changed"), "{said}");
}
