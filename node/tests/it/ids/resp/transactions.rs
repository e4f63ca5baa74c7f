//! What `MULTI` and `EXEC` promise beyond the form of their answers, and their limits.

use futures_util::future::join_all;
use serde_json::json;

use super::expect;
use crate::support::resp::{create, start};
use crate::support::{RespClient, eventually};

/// Sends `MULTI` and `count` times a command. Returns the last answer.
async fn queue(client: &mut RespClient, command: &str, count: usize) -> String {
    let mut last = client.ask("MULTI").await;
    client.send(format!("{command}\r\n").repeat(count).as_bytes()).await;
    for _ in 0..count {
        last = client.answer().await;
    }
    last
}

#[tokio::test]
async fn increments_of_one_namespace_are_consecutive_while_others_take_ids() {
    let (node, address) = start(&[]).await;
    create(&node, json!({ "name": "events", "ordered": true })).await;
    let transaction = async || {
        let mut client = RespClient::signed_in(&address, &node.key).await.unwrap();
        queue(&mut client, "INCRBY events 2", 50).await;
        // Another key of the same namespace.
        client.ask("INCRBY {Events} 2").await;
        let answer = client.ask("EXEC").await;
        answer.split(" :").skip(1).map(|id| id.parse().unwrap()).collect::<Vec<u64>>()
    };
    let mut transactions = join_all((0..4).map(|_| transaction())).await;
    transactions.sort();
    assert_eq!(transactions.concat(), (1..=4 * 51).map(|nth| 2 * nth).collect::<Vec<u64>>());
}

#[tokio::test]
async fn a_namespace_that_fails_leaves_the_others_their_ids() {
    let (node, address) = start(&[]).await;
    create(&node, json!({ "name": "odd", "stride": 2 })).await;
    create(&node, json!({ "name": "few", "quota": 1, "ordered": true })).await;
    create(&node, json!({ "name": "many" })).await;
    let mut client = RespClient::signed_in(&address, &node.key).await.unwrap();
    let steps = [
        ("INCR odd", ":1"),
        ("INCR few", "-ERR quota-reached"),
        ("INCR orders", ":1"),
        ("INCR absent", "-ERR namespace-not-found"),
        ("INCRBY orders -1", "-ERR use an increment"),
        ("INCRBY many 10000000", "-ERR invalid-field: a transaction can take at most 10000000 IDs"),
        ("INCRBY odd 2", "-ERR invalid-field: the IDs of this namespace aren't consecutive"),
        ("INCR many", "-ERR invalid-field: a transaction can take at most 10000000 IDs"),
        ("INCR few", "-ERR quota-reached"),
        ("INCR odd", ":3"),
        ("NEXTID orders 3", "$1 4"),
    ];
    client.ask("MULTI").await;
    expect(&mut client, &steps.map(|(command, _)| (command, "+QUEUED"))).await;
    let answer = client.ask("EXEC").await;
    let mut rest = answer.as_str();
    for (command, expected) in steps {
        rest = rest.split_once(expected).unwrap_or_else(|| panic!("{command}: {answer}")).1;
    }
    assert_eq!(client.ask("INCR few").await, ":1");
}

#[tokio::test]
async fn a_transaction_with_a_refused_command_or_a_revoked_key_issues_nothing() {
    let (node, address) = start(&[]).await;
    let key = node.client().post("/api/v1/keys", &json!({ "name": "shop", "scopes": ["ids"] })).await.json();
    let mut client = RespClient::signed_in(&address, key["key"].as_str().unwrap()).await.unwrap();
    for refused in ["EXPIRE orders 60", "GET orders", "SET orders 0", "AUTH other", "HELLO 3"] {
        queue(&mut client, "INCR orders", 1).await;
        expect(&mut client, &[(refused, "-ERR"), ("EXEC", "-EXECABORT")]).await;
    }
    queue(&mut client, "INCR orders", 1).await;
    node.client().delete(&format!("/api/v1/keys/{}", key["id"])).await;
    assert_eq!(client.ask("EXEC").await, "*1 -NOAUTH the API key was revoked");
    assert_eq!(RespClient::signed_in(&address, &node.key).await.unwrap().ask("INCR orders").await, ":1");
}

#[tokio::test]
async fn transactions_have_limits_and_large_ones_do_not_stop_small_ones() {
    let (node, address) = start(&[]).await;
    let connect = async || RespClient::signed_in(&address, &node.key).await.unwrap();
    let (mut client, kibibyte) = (connect().await, format!("ECHO {}", "x".repeat(1017)));
    for (command, count) in [("INCR orders", 10_001), (kibibyte.as_str(), 1025)] {
        assert!(queue(&mut client, command, count).await.contains("at most 10000 commands and 1048576 bytes"));
        expect(&mut client, &[("EXEC", "-EXECABORT")]).await;
    }
    queue(&mut client, "INCR orders", 10_000).await;
    assert!(client.ask("EXEC").await.ends_with(" :9999 :10000"));

    // Beyond its own 16 KiB, each connection takes 1,008 KiB of the shared 32,768 KiB. The last takes the rest.
    let mut large = Vec::new();
    for count in [1024; 32].into_iter().chain([16 + 512]) {
        let mut other = connect().await;
        assert_eq!(queue(&mut other, &kibibyte, count).await, "+QUEUED");
        large.push(other);
    }
    assert!(queue(&mut client, &kibibyte, 17).await.starts_with("-LOADING overloaded"));
    expect(&mut client, &[("EXEC", "-EXECABORT"), ("MULTI", "+OK"), ("INCR orders", "+Q"), ("EXEC", "*1 :10001")])
        .await;
    drop(large);
    eventually("closed connections give their memory back", || async {
        queue(&mut connect().await, &kibibyte, 17).await == "+QUEUED"
    })
    .await;
}
