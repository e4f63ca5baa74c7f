//! `stint links import` with a real server: what visitors get after the import of another shortener's links, dry runs,
//! keys that can't keep everything, and "Save as CSV".

use std::assert_matches;
use std::fs;

use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use crate::support::{Browser, TestNode, run};

const TABLE: &str = "Link,Custom Link,Date created,Destination URL,Engagements,Status,Password,Expires,IP\n\
    bit.ly/4kQz9Tb,to.example.net/fair/open-day,2022-09-14T07:30:00Z,https://example.net/a,\"2,048\",Active,,,::1\n\
    bit.ly/4kQz8Sa,to.example.net/recall,,https://example.net/b,9,Deleted,,,\n\
    bit.ly/4kQz7Rz,,,https://example.net/c,0,Archived,,,\n\
    bit.ly/4kQz6Qy,,,https://example.net/d,0,Active,sesame,,\n\
    bit.ly/4kQz5Px,,,https://example.net/e,0,Active,,31.12.2021,\n\
    bit.ly/4kQz4Ow,,,https://example.net/f,0,Active,$2b$12$notarealhash,,\n";

/// The exit code, stdout and stderr of an import. `key` is empty for none.
pub(crate) async fn import(
    node: &TestNode,
    key: &str,
    content: impl AsRef<[u8]>,
    flags: &[&str],
) -> (i32, String, String) {
    let file = node.dir.path().join("input");
    fs::write(&file, content).unwrap();
    let server = format!("http://{}", node.node.address);
    let arguments = [&["links", "import", file.to_str().unwrap()], flags].concat();
    let environment = [("STINT_SERVER", &*server), ("STINT_KEY", key)];
    let output = run(&arguments, &environment[..if key.is_empty() { 1 } else { 2 }]).await;
    let [stdout, stderr] = [output.stdout, output.stderr].map(|text| String::from_utf8(text).unwrap());
    (output.status.code().unwrap(), stdout, stderr)
}

async fn key(node: &TestNode, scope: &str) -> String {
    let body = json!({ "name": scope, "scopes": [scope] });
    node.client().post("/api/v1/keys", &body).await.json()["key"].as_str().unwrap().to_owned()
}

async fn links(node: &TestNode, query: &str) -> Vec<Value> {
    node.client().get(&format!("/api/v1/links?owner=all{query}")).await.json()["links"].as_array().unwrap().clone()
}

#[tokio::test]
async fn an_import_does_what_its_dry_run_has_shown_and_keeps_names_protection_and_history() {
    let node = TestNode::start().await;
    let key = key(&node, "links:write").await;
    let (code, shown, _) = import(&node, &key, TABLE, &["--dry-run"]).await;
    assert!(code == 1 && shown.contains("dry run: 5 would be imported, 1 refused"), "{shown}");
    assert!(shown.contains("columns not imported: IP") && shown.contains("line 7: column \"Password\""), "{shown}");
    assert_matches!(links(&node, "").await[..], []);

    let (code, total, summary) = import(&node, &key, TABLE, &[]).await;
    assert_eq!((code, &*total), (1, "imported 6 lines: 5 created, 0 reused, 1 refused\n"), "{summary}");
    assert!(summary.starts_with("source: Bitly") && shown.starts_with(&summary), "{summary}");
    for name in ["fair/open-day", "4kQz9Tb"] {
        assert_eq!(node.visitor().head(&format!("/{name}")).await.header("location"), "https://example.net/a");
    }
    for (name, status, problem) in [
        ("recall", 410, "link-deleted"),
        ("4kQz8Sa", 410, "link-deleted"),
        ("4kQz7Rz", 410, "link-disabled"),
        ("4kQz6Qy", 401, "password-needed"),
        ("4kQz5Px", 410, "link-expired"),
        ("4kQz4Ow", 404, "link-not-found"),
    ] {
        node.visitor().get(&format!("/{name}")).await.problem(status, problem);
    }
    let first = &links(&node, "&sort=clicks").await[0];
    assert_eq!((&first["clicks"], &first["created_at"]), (&json!(2048), &json!("2022-09-14T07:30:00.000Z")));
}

#[tokio::test]
async fn nothing_is_created_if_a_name_would_be_lost_or_a_date_misread() {
    let node = TestNode::start_open().await;
    let dates = "url,expires\nhttps://example.net/a,\nhttps://example.net/b,03/04/2041\n";
    for (key, file, cause) in [
        (&String::new(), TABLE, "line 2: column \"Link\": without an API key"),
        (&node.key, dates, "line 3: column \"expires\""),
        (&node.key, "url,Kürzel\nhttps://example.net/a,hof\n", "--column 'Kürzel=ignore'"),
    ] {
        let (code, _, said) = import(&node, key, file, &[]).await;
        assert!(code == 1 && said.contains(cause) && said.contains("nothing was imported"), "{said}");
    }
    assert_eq!(import(&node, &node.key, "", &["--keep-codes"]).await.0, 0, "an empty export has nothing to lose");
    assert_matches!(links(&node, "").await[..], []);
    assert_eq!(import(&node, &node.key, dates, &["--dates", "day-first"]).await.0, 0);
    assert!(links(&node, "").await.iter().any(|link| link["expires_at"] == "2041-04-03T23:59:59.999Z"));
}

#[tokio::test]
async fn links_saved_as_csv_come_back_as_they_were() {
    let (old, new) = (TestNode::start().await, TestNode::start().await);
    let rules = json!([{ "url": "https://example.net/de", "languages": ["de"] }]);
    for mut body in [
        json!({ "title": "+49  hotline;=1", "tags": ["-x", "y"], "disabled": { "reason": "Over;-)" } }),
        json!({ "alias": "-a/b", "title": "'=1 stays quoted", "tags": ["a|b"], "max_visits": 9, "restore": { "visits": 4 } }),
        json!({ "alias": "straße", "title": "N/A", "notes": "=1;-2\n\n\"b\"", "expires_at": "2041-01-01T00:00:00Z", "forward_query": true }),
        json!({ "alias": "first", "notes": "N/A", "valid_from": "2040-01-01T00:00:00Z", "forward_path": true, "rules": rules }),
    ] {
        body["url"] = "https://example.net/?a=1,2".into();
        old.client().create(&body).await;
    }
    old.client().patch("/api/v1/links/first", &json!({ "alias": "second-name" })).await;
    let table = Browser::signed_in(&old.client(), &old.key).await.open("/ui/links.csv").await.body;
    let (code, _, said) = import(&new, &new.key, table, &[]).await;
    assert_eq!(code, 0, "{said}");
    let (before, after) = (links(&old, "").await, links(&new, "").await);
    assert_eq!(before.len(), after.len());
    for link in before {
        let copy = after.iter().find(|copy| copy["code"] == link["code"]).unwrap_or_else(|| panic!("{link} {after:?}"));
        let own = ["short_url", "version"];
        for (field, value) in link.as_object().unwrap().iter().filter(|(field, _)| !own.contains(&field.as_str())) {
            assert_eq!(&copy[field], value, "{field} of {link}");
        }
    }
}

#[tokio::test]
async fn an_export_keeps_its_notes() {
    let (old, new) = (TestNode::start().await, TestNode::start().await);
    old.client().create(&json!({ "url": "https://example.net/", "alias": "a", "notes": " One\n\n\ttwo" })).await;
    let server = format!("http://{}", old.node.address);
    let export = run(&["links", "export"], &[("STINT_SERVER", &*server), ("STINT_KEY", &*old.key)]).await.stdout;
    assert_eq!(import(&new, &new.key, export, &["--keep-codes"]).await.0, 0);
    assert_eq!(links(&new, "").await[0]["notes"], " One\n\n\ttwo");
}

#[tokio::test]
async fn an_import_that_version_0_1_0_began_is_refused() {
    let node = TestNode::start().await;
    let file = "url,title,created,password\nhttps://example.net/a,A,2020-01-01,yes\nhttps://example.net/b,B,2020-01-01,\n\
                https://example.net/c,C,2020-01-01,\n";
    let state = json!({
        "import_id": "7", "place": format!("http://{}", node.node.address), "format": "csv", "keep_codes": false,
        "input": { "length": file.len(), "head_sha256": Sha256::digest(file).to_vec() }, "line": 0, "offset": 0,
        "results_length": null, "progress_unix_ms": u64::MAX, "jobs": 2,
        "tally": { "created": 0, "reused": 0, "refused": 0, "first_refusals": [] },
    });
    fs::write(node.dir.path().join("input.stint-import"), state.to_string()).unwrap();
    let (code, _, said) = import(&node, &node.key, file, &[]).await;
    assert!(code == 1 && said.contains("finish that import with the program that began it"), "{said}");
    assert_eq!(links(&node, "").await.len(), 0);
}
