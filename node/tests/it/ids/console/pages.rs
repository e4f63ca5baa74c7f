//! The pages about IDs and about the cluster, as a browser without scripts sees them.

use serde_json::json;

use crate::support::fleet::{Fleet, FleetOptions};
use crate::support::{Browser, TestNode, eventually};

/// A browser in which somebody has signed in with a key that has this scope.
async fn sign_in(node: &TestNode, scope: &str) -> Browser {
    let key = node.client().post("/api/v1/keys", &json!({ "name": "test", "scopes": [scope] })).await.json();
    Browser::signed_in(&node.client(), key["key"].as_str().unwrap()).await
}

#[tokio::test]
async fn a_namespace_is_created_used_up_and_extended_and_its_ids_are_traced() {
    let node = TestNode::start().await;
    let (mut admin, mut visitor) = (sign_in(&node, "admin").await, sign_in(&node, "ids").await);
    assert!(visitor.open("/ui/ids").await.text().contains("Ask an admin to create one"));
    let namespace = |name| [("name", name), ("quota", "100"), ("start", "")];
    let refused = admin.submit("/ui/ids/namespaces", &namespace("My invoices")).await;
    assert!(refused.status == 422 && refused.text().contains("value=\"My invoices\""), "{refused:?}");
    assert_eq!(visitor.submit("/ui/ids/namespaces", &namespace("invoices")).await.status, 403);
    let created = admin.submit("/ui/ids/namespaces", &namespace("invoices")).await;
    assert_eq!(
        (created.status.as_u16(), created.header("location")),
        (303, "/ui/ids/namespaces/invoices"),
        "{created:?}"
    );

    let draw = |count| [("namespace", "invoices"), ("count", count), ("as", "number")];
    let drawn = visitor.submit("/ui/ids", &draw("3")).await;
    assert!(drawn.text().contains("3 new IDs from invoices") && drawn.text().contains(">1\n2\n3</pre>"), "{drawn:?}");
    let found = visitor.open("/ui/ids?id=2&namespace=invoices").await;
    assert!(found.text().contains("<dd>dev</dd>") && found.text().contains("Unknown whether"), "{found:?}");
    assert!(visitor.open("/ui/ids?id=inv_0000000000002&namespace=invoices").await.text().contains("<dd>dev</dd>"));
    assert!(!found.text().contains(" an hour") && !found.text().contains(" a day"), "a reserved block is no rate");

    let refused = visitor.submit("/ui/ids", &draw("98")).await;
    assert!(refused.status == 409 && refused.text().contains("Its limit is reached"), "{refused:?}");
    assert!(visitor.open("/ui/ids").await.text().contains("Used up"));
    let extended = admin.submit("/ui/ids/quota", &[("namespace", "invoices"), ("quota", "5000")]).await;
    assert!(admin.open("/ui/ids?quota=invoices").await.text().contains(r#"value="5000""#));
    assert_eq!(extended.status, 303, "{extended:?}");
    assert_eq!(visitor.submit("/ui/ids", &draw("98")).await.status, 200);

    assert!(visitor.open("/ui/ids?id=9000&namespace=invoices").await.text().contains("beyond the namespace’s limit"));
    assert_eq!(visitor.open("/ui/ids?id=%3Cb%3E&namespace=invoices").await.status, 404);
    assert_eq!(visitor.open("/ui/ids?id=2&namespace=links").await.status, 403, "only for admins");
}

#[tokio::test]
async fn only_admins_see_the_cluster_but_everybody_can_read_the_runbook() {
    let node = TestNode::start().await;
    let (admin, visitor) = (sign_in(&node, "admin").await, sign_in(&node, "ids").await);
    eventually("a healthy node", || async { admin.open("/ui/cluster").await.text().contains("All is well.") }).await;
    assert_eq!(visitor.open("/ui/cluster").await.status, 403);
    let front = visitor.open("/").await;
    let leads_to = |path: &str| front.text().contains(&format!("href=\"{path}\""));
    assert!(leads_to("/ui/ids") && !leads_to("/ui/links") && !leads_to("/ui/cluster"), "only what the key can open");
    let nobody = Browser::new(&node.client());
    let runbook = nobody.open("/docs/runbook").await;
    assert!(runbook.status == 200 && runbook.text().contains("<h2 id=\"stintnoleader\">"), "{runbook:?}");
    assert_eq!(nobody.open("/docs/allocator").await.status, 200);
}

#[tokio::test]
async fn the_binary_contains_the_pages_for_operators() {
    let dir = tempfile::tempdir().unwrap();
    let program = crate::support::Program::start(&dir.path().join("data")).await;
    for (folder, name) in [("docs", "runbook"), ("docs/running", "allocator"), ("docs/running", "database")] {
        let markdown = std::fs::read_to_string(format!("../{folder}/{name}.md")).unwrap();
        let title = markdown.lines().next().unwrap().trim_start_matches("# ");
        let page = program.client().get(&format!("/docs/{name}")).await;
        assert!(page.text().contains(&format!("\">{title}</h1>")), "{name}: {}", page.text());
    }
}

#[tokio::test]
async fn the_page_about_the_cluster_says_what_is_down_and_what_to_do() {
    let options = FleetOptions { replicas: 1, nodes: 1, ..FleetOptions::default() };
    let mut fleet = Fleet::start(options).await;
    let key = fleet.client(0).post("/api/v1/keys", &json!({ "name": "on call", "scopes": ["admin"] })).await.json();
    let browser = Browser::signed_in(&fleet.client(0), key["key"].as_str().unwrap()).await;
    let says = async |text: &str| browser.open("/ui/cluster").await.text().contains(text);
    eventually("a healthy cluster", || async { says("Even if one allocator and one replica failed").await }).await;

    let leader = fleet.allocators.wait_for_leader().await;
    let follower = (1..=3).find(|number| *number != leader).unwrap();
    fleet.allocators.take(follower).kill().await;
    eventually("a missing allocator", || async { says("/docs/runbook#stintquorumatrisk").await }).await;
    fleet.redis.kill();
    eventually("a missing Redis", || async { says("Redis can’t be used").await }).await;
    fleet.allocators.take(leader).kill().await;
    eventually("the end of new IDs", || async { says("New links stop in ").await }).await;
}
