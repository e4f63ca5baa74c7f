//! Links with `alias_length`.

use std::collections::HashSet;

use serde_json::json;
use sqlx::{Connection as _, SqliteConnection};

use crate::support::TestNode;
use crate::support::fleet::on_both_databases;
use crate::support::short_domains::register;

const URL: &str = "https://example.com/";
const ALPHABET: &str = "23456789bcdfghjkmnpqrstvwxz";

#[tokio::test]
async fn each_request_gets_a_new_readable_name_and_a_repeated_one_gets_the_same() {
    on_both_databases(async |admin| {
        let mut names = HashSet::new();
        for (number, length) in [4, 4, 7, 11, 16].into_iter().enumerate() {
            let request = json!({ "url": URL, "alias_length": length, "other_names": [format!("other-{number}")] });
            let send = async || {
                admin.post_with("/api/v1/links", &[("idempotency-key", &number.to_string())], &request).await.json()
            };
            let link = send().await;
            let name = link["code"].as_str().unwrap();
            assert!(name.len() == length && name.chars().all(|c| ALPHABET.contains(c)), "{name}");
            assert!(names.insert(name.to_owned()));
            assert_eq!(send().await, link);
            assert_eq!(admin.location(name).await, URL);
        }
        for (length, alias) in [(3, None), (17, None), (5, Some("both"))] {
            let refused = admin.try_create(&json!({ "url": URL, "alias_length": length, "alias": alias })).await;
            assert_eq!(refused.json()["field"], "alias_length");
        }
    })
    .await;
}

#[tokio::test]
async fn a_used_up_length_is_an_error_even_if_the_names_could_be_reused_or_reclaimed() {
    let node = TestNode::start_open().await;
    let admin = node.client();
    node.visitor().try_create(&json!({ "url": URL, "alias_length": 4 })).await.problem(403, "forbidden");
    register(&admin, "go.example", &json!({})).await;
    admin.create(&json!({ "url": URL, "alias": "first", "domain": "go.example" })).await;
    let file = format!("sqlite://{}", node.dir.path().join("data/stint.db").display());
    let take_all = "WITH letters AS MATERIALIZED (SELECT value AS x FROM json_each($1))
        INSERT INTO aliases SELECT '1 ' || a.x || b.x || c.x || d.x, (SELECT key FROM links)
        FROM letters a, letters b, letters c, letters d";
    let letters = json!(ALPHABET.chars().collect::<Vec<_>>()).to_string();
    sqlx::query(take_all).bind(letters).execute(&mut SqliteConnection::connect(&file).await.unwrap()).await.unwrap();

    let request = |length: u8| json!({ "url": URL, "alias_length": length, "domain": "go.example" });
    assert!(admin.try_create(&request(4)).await.problem(409, "alias-taken").contains("greater length"));
    assert_eq!(admin.delete("/api/v1/links/first?domain=go.example").await.status, 204);
    assert!(admin.try_create(&request(4)).await.problem(409, "alias-taken").contains("greater length"));
    assert_eq!(admin.try_create(&request(5)).await.status, 201);
}
