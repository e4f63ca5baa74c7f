//! `stint move`: from one process to a fleet, with the commands of `docs/running/move-to-fleet.md` exactly as written.

mod domains;
mod interruptions;
mod kinds;
mod refusals;

use serde_json::{Value, json};

use crate::support::fleet::ready;
use crate::support::growing::{Site, created, said};
use crate::support::people::PASSWORD;
use crate::support::{Browser, Client, Program, SECRET, draw, eventually, last_line, run, shell};

/// Texts that `COPY` or an array needs to escape.
const TAGS: [&str; 5] = ["null", "two words", "a\"b", "c\\d", "{é}"];

/// The answers of the API that a move must not change.
async fn lasting(client: &Client) -> Value {
    let mut answers = json!({});
    for path in ["links?owner=all&deleted=true", "links?q=plain", "links?tag=null", "domains", "audit", "stats"] {
        let answer = client.get(&format!("/api/v1/{path}")).await;
        assert_eq!(answer.status, 200, "{path}: {}", answer.text());
        answers[path] = answer.json();
    }
    let lists = answers.as_object_mut().unwrap().values_mut().filter_map(|it| it.get_mut("links")?.as_array_mut());
    for link in lists.flatten() {
        link["short_url"] = Value::Null;
    }
    for name in ["orders", "tickets", "unused"] {
        let namespace = client.get(&format!("/api/v1/namespaces/{name}")).await.json();
        for field in ["start", "limit", "stride", "offset", "quota", "ordered", "granted"] {
            answers[format!("{name}.{field}")] = namespace[field].clone();
        }
    }
    answers
}

/// Creates some of everything. Returns the code of a plain link, and the API key of another owner.
async fn use_everything(client: &Client) -> (Value, Value) {
    let plain = client.create(&json!({ "url": "https://example.com/plain" })).await;
    let title = "back\\slash \"quoted\" \\N";
    client.create(&json!({ "url": "https://example.com/", "alias": "big/sale", "title": title, "tags": TAGS })).await;
    client.create(&json!({ "url": "https://example.com/gone", "alias": "gone" })).await;
    assert_eq!(client.delete("/api/v1/links/gone").await.status, 204);
    assert_eq!(client.put("/api/v1/domains/evil.example", &json!({ "action": "block" })).await.status, 200);
    let key = created(client, "keys", json!({ "name": "shop", "owner": "shop", "scopes": ["links:write"] })).await;
    created(client, "namespaces", json!({ "name": "orders", "start": 100, "stride": 4, "offset": 1 })).await;
    created(client, "namespaces", json!({ "name": "tickets", "ordered": true, "quota": 10 })).await;
    created(client, "namespaces", json!({ "name": "unused", "start": 7, "max": 99 })).await;
    created(client, "ids", json!({ "namespace": "tickets", "count": 7 })).await;
    created(client, "pools", json!({ "name": "billing", "first": 4, "size": 2 })).await;
    let epoch = json!({ "size": 128, "first": 128, "epoch_ms": 1_288_834_974_657_u64 });
    assert_eq!(client.patch("/api/v1/pools/snowflake", &epoch).await.status, 200);
    client.location("big/sale").await;
    let is_counted = || async { client.get("/api/v1/stats").await.json()["people"] == 1 };
    eventually("the click is counted", is_counted).await;
    (plain["code"].clone(), key["key"].clone())
}

/// A session, a password and an invitation from before the move still work, and the new person gets a new number.
async fn check_people(client: &Client, (admin, invitation): (Browser, String)) {
    let mut browser = Browser::new(client);
    assert_eq!(browser.sign_in_as("admin@example.com", PASSWORD).await.status, 303);
    assert_eq!(browser.accept(&invitation, "New", PASSWORD).await.status, 303);
    assert_eq!(admin.on(client).page_of("new@example.com").await, "/ui/people/2");
}

#[tokio::test]
async fn the_page_moves_everything_and_nothing_is_issued_twice() {
    let site = Site::with_allocators(3).await;
    let dev = Program::start(&site.data).await;
    let (plain, key) = use_everything(&dev.client()).await;
    let highest = draw(&dev.client(), 5).await[4];
    let lease = json!({ "pool": "billing", "duration_s": 600 });
    let leased = created(&dev.client(), "workers", lease.clone()).await;
    created(&dev.client(), "namespaces", json!({ "name": "seats", "ordered": true, "max": 10, "quota": 9 })).await;
    created(&dev.client(), "ids", json!({ "namespace": "seats", "count": 6 })).await;
    let mut operator = Browser::signed_in(&dev.client(), &dev.key).await;
    let people = (operator.add("admin@example.com", "admin").await, operator.invite("new@example.com", "viewer").await);
    let before = lasting(&dev.client()).await;
    // The last changes are only in the write-ahead log.
    dev.kill().await;
    let mut files = site.files().await;

    let environment = [("DATABASE_URL", &*site.database), ("STINT_CLUSTER_SECRET", SECRET)];
    let printed = said(&shell(&site.page("move"), site.home(), &environment).await);
    assert!(["code.key", "admin.key"].iter().all(|name| !printed.contains(&site.read(name))), "{printed}");
    assert!(printed.contains("still leased: 1") && !printed.contains("restored copy"), "{printed}");
    let mut now = site.files().await;
    assert!(now.remove("./MOVED").is_some() && now.remove("./FORMAT") != files.remove("./FORMAT"));
    assert_eq!(now, files);
    assert!(site.read("FORMAT").parse::<u32>().unwrap() > 1, "earlier releases refuse a higher format");
    let ports = ["--listen", "127.0.0.1:0", "--admin-listen", "127.0.0.1:0"];
    let refused = run(&[&["dev", "--data-dir", site.data.to_str().unwrap()], &ports[..]].concat(), &[]).await;
    assert!(last_line(&refused, 1).contains("was moved to the database 127.0.0.1:"));

    let node = site.serve_as_written().await;
    let client = node.client();
    assert_eq!(lasting(&client).await, before);
    check_people(&client, people).await;
    let again = client.try_create(&json!({ "url": "https://example.com/plain" })).await;
    assert_eq!(again.json()["code"], plain, "the link is reused");
    let new = client.with_key(key.as_str()).create(&json!({ "url": "https://example.com/new" })).await;
    let gap = site.in_postgres("SELECT max(key) - min(key) > 1 << 20 FROM links WHERE url ~ '/(plain|new)$'");
    assert_eq!(gap, "t", "{new} continues above the keys that a start skips");
    client.of_owner("another", &["links:read"]).await;
    assert_eq!(site.in_postgres("SELECT max(id) FROM owners"), "3");

    let next = draw(&client, 1).await[0];
    assert!(next > highest && next % 4 == highest % 4, "{next} after {highest}");
    assert_eq!(created(&client, "ids", json!({ "namespace": "unused" })).await["ids"], json!([7]));
    assert!(created(&client, "ids", json!({ "namespace": "tickets", "count": 3 })).await["ids"][0].as_u64() > Some(7));
    assert!(printed.contains("its quota is now 3"), "{printed}");
    assert_eq!(created(&client, "ids", json!({ "namespace": "seats", "count": 3 })).await["ids"], json!([7, 8, 9]));
    let over_quota = client.post("/api/v1/ids", &json!({ "namespace": "tickets" })).await;
    assert!(over_quota.text().contains("quota"), "{}", over_quota.text());

    assert_ne!(created(&client, "workers", lease.clone()).await["worker"], leased["worker"]);
    assert!(!client.post("/api/v1/workers", &lease).await.status.is_success(), "the old lease still runs");
    let snowflake = created(&client, "workers", json!({})).await;
    assert_eq!((&snowflake["worker"], &snowflake["epoch_ms"]), (&json!(128), &json!(1_288_834_974_657_u64)));
    assert!(site.moved(&[]).await.contains("Nothing was changed"));
}

#[tokio::test]
async fn a_restored_copy_continues_above_what_the_original_has_issued_since() {
    let site = Site::with_allocators(1).await;
    site.fill().await;
    shell("cp -a new backup", site.home(), &[]).await;
    let dev = Program::start(&site.data).await;
    assert_eq!(dev.client().patch("/api/v1/namespaces/orders", &json!({ "quota": null })).await.status, 200);
    let many =
        created(&dev.client(), "ids", json!({ "namespace": "orders", "count": 5_000_000, "as": "ranges" })).await;
    let end = many["ranges"].as_array().unwrap().last().unwrap()["end"].as_u64().unwrap();
    dev.kill().await;
    shell("rm -r new && mv backup new", site.home(), &[]).await;

    assert!(site.moved(&[]).await.contains("restored copy"));
    let node = site.serve(&[]).await;
    ready(&node).await;
    assert!(draw(&node.client(), 1).await[0] >= end);
    assert_eq!(site.in_postgres("SELECT mark > 1 << 28 FROM lanes WHERE lane = 0"), "t");
}
