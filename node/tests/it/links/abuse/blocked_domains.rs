//! Blocked and allowed domains, from the API and from files.

use serde_json::json;

use crate::support::fleet::{Fleet, FleetOptions, create, on_both_databases};
use crate::support::{Client, TestNode, eventually, open};

const EVIL: &str = "https://www.evil.example/";

async fn put(client: &Client, pattern: &str, action: &str) {
    assert_eq!(client.put(&format!("/api/v1/domains/{pattern}"), &json!({ "action": action })).await.status, 200);
}

async fn wait_for_status(client: &Client, code: &str, status: u16) {
    eventually("the list applies", || async { client.get(&format!("/{code}")).await.status == status }).await;
}

#[tokio::test]
async fn a_blocked_domain_stops_existing_links_and_new_ones() {
    on_both_databases(async |client| {
        let (evil, good) = (create(&client, EVIL).await, create(&client, "https://good.evil.example/").await);
        let rules = json!([{ "url": EVIL, "devices": ["ios"] }]);
        client.create(&json!({ "url": "https://example.com/", "alias": "cloaked", "rules": rules })).await;
        client.location(&evil).await;
        put(&client, ".EVIL.example", "block").await;
        put(&client, "good.*", "allow").await;
        for path in [format!("/{evil}"), format!("/{evil}+"), format!("/api/v1/links/{evil}/qr"), "/cloaked".to_owned()]
        {
            client.get(&path).await.problem(410, "target-blocked");
        }
        client.try_create(&json!({ "url": EVIL })).await.problem(422, "target-refused");
        client.location(&good).await;
        let listed =
            json!([{ "pattern": ".evil.example", "action": "block" }, { "pattern": "good.*", "action": "allow" }]);
        assert_eq!(client.get("/api/v1/domains").await.json()["domains"], listed);

        let (owner, path) = (client.of_owner("owner", &["links:write"]).await, "/api/v1/domains/.evil.example");
        owner.delete(path).await.problem(403, "forbidden");
        owner.put(path, &json!({ "action": "allow" })).await.problem(403, "forbidden");
        assert_eq!(client.delete(path).await.status, 204);
        client.delete(path).await.problem(404, "not-found");
        client.location(&evil).await;
        put(&client, "*", "block").await;
        client.try_create(&json!({ "url": "https://example.org/" })).await.problem(422, "target-refused");
        create(&client, "https://good.example/").await;
    })
    .await;
}

#[tokio::test]
async fn all_nodes_block_a_domain_even_one_that_starts_without_the_primary() {
    let fleet = Fleet::start(FleetOptions { source: "postgres", replicas: 1, nodes: 2, synchronous: true }).await;
    let code = create(&fleet.client(1), EVIL).await;
    put(&fleet.client(0), ".evil.example", "block").await;
    wait_for_status(&fleet.client(1), &code, 410).await;
    fleet.primary.crash();
    let late = fleet.serve(3, &[("STINT_IDS__SOURCE", "postgres")]).await;
    late.client().get(&format!("/{code}")).await.problem(410, "target-blocked");
}

#[tokio::test]
async fn files_are_read_again_when_they_change_unless_they_are_broken() {
    let dir = tempfile::tempdir().unwrap();
    let [blocked, allowed, new] = ["blocked", "allowed", "new"].map(|name| dir.path().join(name));
    let replace = |file, text: &str| std::fs::write(&new, text).and_then(|()| std::fs::rename(&new, file)).unwrap();
    let settings = [("links.blocklists", blocked.to_str().unwrap()), ("links.allowlists", allowed.to_str().unwrap())];
    let error = format!("{:#}", open(dir.path(), &settings, false).await.unwrap_err());
    assert!(error.contains("links.blocklists") && error.contains(settings[0].1), "{error}");
    replace(&blocked, "first.example\n");
    replace(&allowed, "");
    let node = TestNode::start_with(&settings).await;
    let client = node.client();
    client.try_create(&json!({ "url": "first.example" })).await.problem(422, "target-refused");
    let code = create(&client, EVIL).await;

    replace(&blocked, "# A list\r\n::1 localhost\r\nnot a domain\r\n0.0.0.0\ta.example WWW.evil.example # why\r\n");
    wait_for_status(&client, &code, 410).await;
    create(&client, "first.example").await;
    let broken = async || node.admin().sample::<u8>("stint_domain_lists_broken").await;
    replace(&blocked, "<html>\n<h1>502 Bad Gateway</h1>\n");
    eventually("the metric shows it", || async { broken().await == Some(1) }).await;
    client.get(&format!("/{code}")).await.problem(410, "target-blocked");
    replace(&allowed, "*.evil.example");
    wait_for_status(&client, &code, 302).await;
    replace(&blocked, "");
    eventually("the file is repaired", || async { broken().await == Some(0) }).await;
}
