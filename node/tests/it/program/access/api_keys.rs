//! API keys and their scopes.

use jiff::{SignedDuration, Timestamp};
use serde_json::json;

use crate::support::fleet::on_both_databases;
use crate::support::{TestNode, eventually, run};

#[tokio::test]
async fn a_key_works_in_both_headers_until_it_is_revoked() {
    let node = TestNode::start().await;
    let body = json!({ "name": "laptop", "scopes": ["links:read"] });
    let created = node.client().post("/api/v1/keys", &body).await;
    assert_eq!(created.status, 201);
    let created = created.json();
    let key = created["key"].as_str().unwrap();
    assert_eq!(created["owner"], "laptop", "without an owner, the key's name is the owner");
    assert_eq!(node.client().with_key(Some(key)).get("/api/v1/links").await.status, 200);
    assert_eq!(node.visitor().get_with("/api/v1/links", &[("x-api-key", key)]).await.status, 200);

    let listed = node.client().get("/api/v1/keys").await;
    assert!(!listed.text().contains(key), "only the response to the creation contains the key");
    let path = format!("/api/v1/keys/{}", created["id"]);
    assert_eq!(node.client().delete(&path).await.status, 204);
    let revoked = node.client().with_key(Some(key));
    eventually("the revocation", || async { revoked.get("/api/v1/links").await.status == 401 }).await;
    assert_eq!(node.client().delete(&path).await.status, 204, "revoking again changes nothing");
    node.client().delete("/api/v1/keys/999").await.problem(404, "key-not-found");
    node.client().delete("/api/v1/keys/x").await.problem(404, "key-not-found");
}

#[tokio::test]
async fn api_keys_are_not_stored_in_plain_text() {
    let node = TestNode::start().await;
    let created = node.client().post("/api/v1/keys", &json!({ "name": "secret", "scopes": ["ids"] })).await.json();
    let key = created["key"].as_str().unwrap().to_owned();
    let data = node.dir.path().join("data");
    assert!(node.node.stop().await);
    let mut database = std::fs::read(data.join("stint.db")).unwrap();
    // If a background task was writing when the node stopped, the write-ahead log is still a file of its own.
    database.extend(std::fs::read(data.join("stint.db-wal")).unwrap_or_default());
    assert!(database.windows(6).any(|window| window == b"secret"), "the key's name is in the database");
    assert!(
        !database.windows(key.len()).any(|window| window == key.as_bytes()),
        "the key itself is not in the database"
    );
}

#[tokio::test]
async fn each_operation_requires_its_scope() {
    let node = TestNode::start().await;
    node.client().post("/api/v1/namespaces", &json!({ "name": "scoped" })).await;
    let reader = node.client_of("owner", &["links:read"]).await;
    let writer = node.client_of("owner", &["links:write"]).await;
    let drawer = node.client_of("owner", &["ids"]).await;
    let (link, ids) = (json!({ "url": "https://example.com/" }), json!({ "namespace": "scoped" }));
    assert!(reader.post("/api/v1/links", &link).await.problem(403, "forbidden").contains("links:write"));
    assert_eq!(writer.post("/api/v1/links", &link).await.status, 201);
    assert!(writer.get("/api/v1/links").await.problem(403, "forbidden").contains("links:read"));
    assert_eq!(reader.get("/api/v1/links").await.json()["links"].as_array().unwrap().len(), 1, "keys share an owner");
    assert!(writer.post("/api/v1/ids", &ids).await.problem(403, "forbidden").contains("ids"));
    assert_eq!(drawer.post("/api/v1/ids", &ids).await.status, 200);
    for client in [reader, writer, drawer] {
        client.get("/api/v1/keys").await.problem(403, "forbidden");
        client.post("/api/v1/keys", &json!({ "name": "x", "scopes": ["admin"] })).await.problem(403, "forbidden");
        client.post("/api/v1/namespaces", &json!({ "name": "x" })).await.problem(403, "forbidden");
    }
}

#[tokio::test]
async fn keys_that_make_no_sense_are_refused_and_lists_are_paged() {
    let node = TestNode::start().await;
    for body in [
        json!({ "name": "x", "scopes": [] }),
        json!({ "name": "x", "scopes": ["root"] }),
        json!({ "name": "", "scopes": ["ids"] }),
        json!({ "name": "admin", "scopes": ["ids"] }),
        json!({ "scopes": ["ids"] }),
    ] {
        node.client().post("/api/v1/keys", &body).await.problem(422, "invalid-field");
    }
    for n in 0..5 {
        node.client().post("/api/v1/keys", &json!({ "name": format!("k{n}"), "scopes": ["ids"] })).await;
    }
    let first = node.client().get("/api/v1/keys?limit=3").await.json();
    assert_eq!(first["keys"].as_array().unwrap().len(), 3);
    let rest = node.client().get(&format!("/api/v1/keys?limit=3&after={}", first["next_after"])).await.json();
    assert_eq!((rest["keys"].as_array().unwrap().len(), &rest["next_after"]), (2, &json!(null)));
    node.client().get("/api/v1/keys?limit=0").await.problem(400, "invalid-query");
}

#[tokio::test]
async fn a_key_shows_its_last_use_can_be_rotated_and_expires() {
    on_both_databases(async |admin| {
        let old = admin.of_owner("shop", &["links:read", "links:write"]).await;
        let listed = async |field: &str| admin.get("/api/v1/keys").await.json()["keys"][0][field].take();
        assert!(listed("last_used_at").await.is_null());
        old.create(&json!({ "url": "https://example.com/", "alias": "sale" })).await;
        eventually("the use is recorded", || async { listed("last_used_at").await.is_string() }).await;

        let rotated = admin.post("/api/v1/keys/1/rotate", &json!({})).await.json();
        let new = admin.with_key(rotated["key"].as_str());
        assert!(old.try_get("/api/v1/links/sale").await && new.try_get("/api/v1/links/sale").await);
        new.post("/api/v1/keys/1/rotate", &json!({})).await.problem(403, "forbidden");
        // A later rotation doesn't bring the key back.
        for grace in [0, 3600] {
            admin.post("/api/v1/keys/1/rotate", &json!({ "grace_s": grace, "expires_at": "never" })).await;
            old.get("/api/v1/links").await.problem(401, "unauthorized");
        }

        let expiry = Timestamp::now() + SignedDuration::from_secs(5);
        let request = json!({ "name": "brief", "scopes": ["links:read"], "expires_at": expiry.to_string() });
        let brief = admin.with_key(admin.post("/api/v1/keys", &request).await.json()["key"].as_str());
        eventually("the key expires", || async { brief.get("/api/v1/links").await.status == 401 }).await;
        assert!(Timestamp::now().as_millisecond() >= expiry.as_millisecond());
        admin.post("/api/v1/keys", &request).await.problem(422, "invalid-field");
    })
    .await;
}

#[tokio::test]
async fn the_command_that_rotates_a_key_prints_only_the_new_one() {
    let node = TestNode::start().await;
    let old = node.client_of("shop", &["links:read"]).await;
    let server = [("STINT_SERVER", node.node.public_url.as_str()), ("STINT_KEY", &node.key)];
    let output = run(&["keys", "rotate", "1", "--grace", "0s"], &server).await;
    let new = old.with_key(Some(String::from_utf8_lossy(&output.stdout).trim()));
    assert!(new.try_get("/api/v1/links").await && !old.try_get("/api/v1/links").await, "{output:?}");
}
