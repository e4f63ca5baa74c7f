//! The audit log of administrative changes.

use serde_json::{Value, json};
use sqlx::{Connection as _, PgConnection, SqliteConnection};

use crate::support::fleet::{Fleet, FleetOptions};
use crate::support::{Client, TestNode};

const TAMPERING: [&str; 4] = [
    "UPDATE audit_events SET key_name = 'other'",
    "DELETE FROM audit_events",
    "UPDATE audit_outcomes SET succeeded = false",
    "DELETE FROM audit_outcomes",
];

/// Makes one change of each kind, and checks the log.
async fn check_all_changes(admin: &Client) {
    let owner = admin.of_owner("shop", &["links:write"]).await;
    owner.create(&json!({ "url": "https://example.com/", "alias": "sale" })).await;
    owner.patch("/api/v1/links/sale", &json!({ "title": "Not administrative" })).await;
    owner.get("/api/v1/audit").await.problem(403, "forbidden");
    let deputy = admin.of_owner("deputy", &["admin"]).await;
    deputy.patch("/api/v1/links/sale", &json!({ "password": "sesame" })).await;
    admin.patch("/api/v1/links/sale", &json!({ "disabled": { "status": 451 } })).await;
    admin.delete("/api/v1/links/sale").await;
    admin.delete("/api/v1/links/sale/reports").await;
    admin.post("/api/v1/keys/1/rotate", &json!({})).await;
    admin.delete("/api/v1/keys/1").await;
    admin.put("/api/v1/domains/evil.example", &json!({ "action": "block" })).await;
    admin.delete("/api/v1/domains/evil.example").await;
    admin.post("/api/v1/namespaces", &json!({ "name": "orders" })).await;
    admin.patch("/api/v1/namespaces/orders", &json!({ "floor": 50, "quota": 9 })).await;
    admin.delete("/api/v1/cluster/members/7").await.problem(409, "member-change-refused");

    let first = admin.get("/api/v1/audit?limit=4").await.json();
    let rest = admin.get(&format!("/api/v1/audit?before={}", first["next_before"])).await.json();
    let entries: Vec<&Value> =
        [&first, &rest].into_iter().flat_map(|page| page["entries"].as_array().unwrap()).rev().collect();
    let actions: Vec<_> = entries.iter().map(|entry| entry["action"].as_str().unwrap()).collect();
    let expected = "key.create key.create link.change link.block link.delete report.dismiss key.rotate key.revoke \
                    domain.block domain.remove namespace.create namespace.floor namespace.quota cluster.remove";
    assert_eq!(actions.join(" "), expected);
    assert!(entries.iter().all(|entry| entry["succeeded"] == (entry["action"] != "cluster.remove")), "{entries:?}");
    assert_eq!((&entries[2]["key_id"], &entries[3]["key_name"]), (&json!(2), &json!("admin")));
    assert!(!["sesame", "stint_"].iter().any(|secret| rest.to_string().contains(secret)), "{rest}");

    admin.delete("/api/v1/domains/unknown.example").await.problem(404, "not-found");
    let last = &admin.get("/api/v1/audit?limit=1").await.json()["entries"][0];
    assert!(last["details"] == "unknown.example" && last["succeeded"] == false, "{last}");
}

#[tokio::test]
async fn every_change_is_recorded_in_sqlite_or_not_made() {
    let node = TestNode::start().await;
    check_all_changes(&node.client()).await;
    let mut database =
        SqliteConnection::connect(node.dir.path().join("data/stint.db").to_str().unwrap()).await.unwrap();
    for statement in TAMPERING {
        assert!(sqlx::query(statement).execute(&mut database).await.unwrap_err().to_string().contains("append-only"));
    }
    sqlx::query("DROP TABLE audit_events").execute(&mut database).await.unwrap();
    node.client()
        .put("/api/v1/domains/a.example", &json!({ "action": "block" }))
        .await
        .problem(500, "database-refused");
    assert_eq!(node.client().get("/api/v1/domains").await.json()["domains"], json!([]));
}

#[tokio::test]
async fn every_change_is_recorded_in_postgres_or_by_the_allocators() {
    let fleet = Fleet::start(FleetOptions { replicas: 0, nodes: 1, ..FleetOptions::default() }).await;
    check_all_changes(&fleet.client(0)).await;
    let mut database = PgConnection::connect(&fleet.database_url()).await.unwrap();
    for statement in TAMPERING.into_iter().chain(["TRUNCATE audit_events"]) {
        assert!(sqlx::query(statement).execute(&mut database).await.unwrap_err().to_string().contains("append-only"));
    }
    fleet.primary.crash();
    assert!(fleet.client(0).post("/api/v1/namespaces", &json!({ "name": "urgent" })).await.status.is_success());
    assert!(fleet.allocators.command(&["transfer"]).await.status.success());
    let lines = fleet.allocators.audit_logs().to_lowercase();
    for (command, outcome) in
        [("urgent", "done"), ("transfer", "requested"), ("transfer", "done"), ("remove", "failed")]
    {
        assert!(lines.lines().any(|line| line.contains(command) && line.contains(outcome)), "{command}: {lines}");
    }
}
