//! A primary whose logins take longer than requests and health checks wait.

use serde_json::json;

use crate::support::fleet::{Fleet, create};
use crate::support::{Client, Postgres, eventually, in_parallel};

fn delay_logins(server: &Postgres, seconds: u32) {
    server.execute(&format!("ALTER SYSTEM SET pre_auth_delay = {seconds}"));
    server.execute("SELECT pg_reload_conf()");
}

/// Whether twenty links can be created, four at a time.
async fn creates_succeed(client: &Client) -> bool {
    let link = json!({ "url": "https://example.com/", "reuse": false });
    let statuses = in_parallel(4, 0..20, async |_| client.post("/api/v1/links", &link).await.status).await;
    statuses.iter().all(|status| *status == 201)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_recovers_from_one_stall_while_logins_are_slow() {
    let fleet = Fleet::small(1).await;
    let client = fleet.client(0);
    create(&client, "https://example.com/before").await;
    delay_logins(&fleet.primary, 3);

    fleet.primary.pause();
    let is_replaced = || async { fleet.nodes[0].whole_log().await.contains("connections to the primary don't answer") };
    eventually("the node replaces its pool", is_replaced).await;
    fleet.primary.resume();
    eventually("links can be created again", || creates_succeed(&client)).await;
}
