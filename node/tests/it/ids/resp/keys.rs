//! How Redis keys map to namespaces.

use serde_json::json;

use super::expect;
use crate::support::RespClient;
use crate::support::resp::{create, start};

#[tokio::test]
async fn the_keys_in_the_docs_have_their_namespaces_and_the_error_names_a_missing_one() {
    let (node, address) = start(&[]).await;
    let mut client = RespClient::signed_in(&address, &node.key).await.unwrap();
    let page = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/ids/redis-protocol.md")).unwrap();
    let rows = page.lines().skip_while(|line| *line != "| key | namespace |").skip(2).take_while(|row| !row.is_empty());
    let mut names = vec!["orders"];
    for row in rows {
        let cells: Vec<&str> = row.split('`').collect();
        let (key, name) = (cells[1], cells[3]);
        if !names.contains(&name) {
            let answer = client.ask(&format!("INCR {key}")).await;
            assert!(answer.contains(&format!("there is no namespace `{name}`; create it")), "{key}: {answer}");
            create(&node, json!({ "name": name })).await;
            names.push(name);
        }
        let id = client.number(&format!("INCR {key}")).await.unwrap();
        assert_eq!(client.number(&format!("INCR {name}")).await, Some(id + 1), "{key}");
    }
    assert!(names.len() >= 5, "{names:?}");
}

#[tokio::test]
async fn unusual_keys_have_a_namespace_or_a_clear_error() {
    let (node, address) = start(&[]).await;
    let mut client = RespClient::signed_in(&address, &node.key).await.unwrap();
    let (long, cut) = (format!("INCR {}", "a".repeat(100)), "a".repeat(64));
    create(&node, json!({ "name": cut })).await;
    let steps = [
        (long.as_str(), ":1"),
        ("INCR a::b_c-d:", "-ERR namespace-not-found: there is no namespace `a..b_c-d.`"),
        ("INCR zähler", "-ERR namespace-not-found: there is no namespace `z..hler`"),
        ("INCR :1:Links", "-NOPERM forbidden: `links` is reserved"),
        ("EXISTS {links}", "-NOPERM forbidden: `links` is reserved"),
        ("INCR :1:snowflake", "-ERR namespace-not-found: this node doesn't issue Snowflake IDs"),
        ("INCR {42}", "-ERR invalid-field: a key needs a letter"),
        ("INCR 订单", "-ERR invalid-field: a key needs a letter"),
        ("INCR ", "-ERR invalid-field: a key needs a letter"),
    ];
    expect(&mut client, &steps).await;
}
