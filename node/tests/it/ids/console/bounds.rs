//! The console claims no bound of the IDs that it can't know, and reads the numbers that it prints.

use serde_json::json;

use super::{ORDERS, assert_shows};
use crate::support::trio::{KEY, Trio};
use crate::support::{Browser, Program, TestNode, addresses, draw, eventually, run_client};

async fn claims_a_bound(browser: &Browser, path: &str) -> bool {
    let page = browser.open(path).await;
    ["all below", "so far are below", "blocks begin at", "Nobody has"].iter().any(|claim| page.text().contains(claim))
}

#[tokio::test]
async fn the_list_has_no_bound_for_a_paused_namespace_and_leads_to_the_steps() {
    let dir = tempfile::tempdir().unwrap();
    let program = Program::start(dir.path()).await;
    program.client().post("/api/v1/namespaces", &json!({ "name": "orders", "compact": true, "start": 10_000 })).await;
    draw(&program.client(), 5).await;
    program.client().post("/api/v1/patterns", &json!({ "pattern": "t.*", "compact": true })).await;
    assert!(claims_a_bound(&Browser::signed_in(&program.client(), &program.key).await, "/ui/ids").await);
    assert_eq!(program.terminate().await, Some(0));
    let program = Program::start_with_flags(dir.path(), &["--repair-ids"], &[]).await;
    let browser = Browser::signed_in(&program.client(), &program.key).await;
    assert!(!claims_a_bound(&browser, "/ui/ids").await);
    assert_eq!(program.client().get("/api/v1/ids/1?namespace=t.late").await.json()["status"], "unknown");
    assert_shows(&browser.open("/ui/ids/namespaces/t.late").await, &["may have issued IDs since"]);
    assert_shows(&browser.open(ORDERS).await, &["at least 5"]);
    for command in [&["namespaces", "show", "orders"][..], &["namespaces", "list"]] {
        let said = String::from_utf8(run_client(&program, command).await.stderr).unwrap();
        assert!(said.contains("IDs above a paused namespace's floor may have been issued"), "{said}");
    }
    let too_low =
        program.client().patch("/api/v1/namespaces/orders", &json!({ "resume": true, "floor": 10_001 })).await;
    assert_shows(&too_low, &["may have been issued after the backup"]);
    assert!(addresses(&browser.open("/ui/ids").await).iter().any(|address| address.starts_with("/docs/backup")));
    assert_shows(&browser.open("/docs/backup").await, &["id=\"resume-a-namespace\"", "--resume"]);
}

#[tokio::test]
async fn a_member_without_a_leader_knows_its_grants_but_no_bound() {
    let trio = Trio::new();
    let mut members = trio.start_all().await;
    let client = trio.client(0);
    draw(&client, 1).await;
    client.post("/api/v1/namespaces", &json!({ "name": "events", "ordered": true, "start": 500 })).await;
    client.post("/api/v1/ids", &json!({ "namespace": "events" })).await;
    let browser = Browser::signed_in(&client, KEY).await;
    let pages = ["/ui/ids", "/ui/ids/namespaces/events", &format!("{ORDERS}?id=9000000")];
    for page in pages {
        eventually(page, || claims_a_bound(&browser, page)).await;
    }
    assert_shows(&browser.open(pages[1]).await, &["stint.New(config)", "idgen/clients"]);

    for member in members.split_off(1) {
        member.kill().await;
    }
    let status =
        async |id: u64| client.get(&format!("/api/v1/ids/{id}?namespace=orders")).await.json()["status"].take();
    eventually("an unknown ID", || async { status(9_000_000).await == "unknown" }).await;
    assert_eq!(status(1).await, "granted");
    for page in pages {
        assert!(!claims_a_bound(&browser, page).await, "{page}");
    }
}

#[tokio::test]
async fn fields_accept_separators_only_between_thousands() {
    let node = TestNode::start().await;
    node.client().post("/api/v1/namespaces", &json!({ "name": "orders" })).await;
    let mut browser = Browser::signed_in(&node.client(), &node.key).await;
    for (count, said) in [("1,001", "1,001 new IDs"), ("1,5", "a whole number"), ("0,500", "a whole number")] {
        assert_shows(
            &browser.submit(ORDERS, &[("namespace", "orders"), ("count", count), ("as", "number")]).await,
            &[said],
        );
    }
    assert_eq!(browser.open(&format!("{ORDERS}?id=1,001")).await.status, 200);
    assert_eq!(browser.open(&format!("{ORDERS}?id=1,5")).await.status, 404);
}
