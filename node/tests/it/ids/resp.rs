//! IDs over the Redis protocol, with the clients that people already have.

mod closing;
mod keys;
mod like_redis;
mod pipelines;
mod replays;
mod transactions;

use serde_json::json;
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;

use crate::support::resp::start;
use crate::support::{Cluster, DEADLINE, RespClient, create_orders, eventually, free_address};

/// Sends each command, and checks how its answer begins.
async fn expect(client: &mut RespClient, steps: &[(&str, &str)]) {
    for (command, expected) in steps {
        let answer = client.ask(command).await;
        assert!(answer.starts_with(expected), "{command}: {answer}");
    }
}

#[tokio::test]
async fn each_refusal_has_its_code_and_reason() {
    let (node, address) = start(&[]).await;
    let admin = node.client();
    admin.post("/api/v1/namespaces", &json!({ "name": "shop.odd", "stride": 2 })).await;
    admin.post("/api/v1/namespaces", &json!({ "name": "shop.few", "quota": 5, "ordered": true })).await;
    let key = admin
        .post("/api/v1/keys", &json!({ "name": "shop", "scopes": ["ids"], "namespaces": ["shop.*"] }))
        .await
        .json();
    let mut client = RespClient::connect(&address).await.unwrap();
    for (command, expected) in [
        ("INCR orders", "-NOAUTH"),
        ("AUTH wrong", "-WRONGPASS"),
        ("HELLO 3 AUTH default wrong", "-WRONGPASS"),
        ("HELLO 4", "-NOPROTO"),
        ("INCR orders", "-NOAUTH"),
        (&format!("auth {}", key["key"].as_str().unwrap()), "+OK"),
        ("INCR orders", "-NOPERM forbidden"),
        ("INCR links", "-NOPERM forbidden"),
        ("INCR shop:none", "-ERR namespace-not-found"),
        ("INCR 1\r\n:1", "-ERR invalid-field"),
        (
            "INCRBY shop:odd 2",
            "-ERR invalid-field: the IDs of this namespace aren't consecutive, because they have a stride;",
        ),
        ("INCR shop:odd", ":1"),
        ("INCRBY shop:few 6", "-ERR quota-reached"),
        ("INCRBY shop:few 5", ":5"),
        ("INCRBY shop:few -1", "-ERR use an increment"),
        ("INCR", "-ERR wrong number"),
        ("DECR shop:few", "-ERR this could repeat IDs"),
        ("SELECT 1", "-ERR Stint has only database 0"),
        ("LPUSH a b", "-ERR unknown command 'LPUSH'"),
        ("a\r\n:1", r"-ERR unknown command 'a\r\n:1'"),
        ("CLIENT KILL", "-ERR unknown command 'CLIENT KILL'"),
    ] {
        let answer = client.ask(command).await;
        assert!(answer.starts_with(expected), "{command}: {answer}");
    }
    admin.delete(&format!("/api/v1/keys/{}", key["id"])).await;
    assert_eq!(client.ask("INCR shop:odd").await, "-NOAUTH the API key was revoked");
    assert!(client.ask(&"x".repeat(2000)).await.contains("at most 1024 bytes"));
    assert_eq!(client.ask("PING").await, "", "the connection is closed");
}

#[tokio::test]
async fn no_command_reads_a_counter_or_seems_to_set_one() {
    let (node, address) = start(&[]).await;
    let mut client = RespClient::signed_in(&address, &node.key).await.unwrap();
    let steps = [
        ("GET orders", "-ERR unknown command 'GET': IDs computed from a counter's value could repeat"),
        ("WATCH orders", "-ERR unknown command 'WATCH'"),
        ("INCRBY orders 0", "-ERR use an increment"),
        ("INCRBYFLOAT orders 1", "-ERR unknown command 'INCRBYFLOAT'"),
        ("EVAL return(redis.call('INCRBY',KEYS[1],ARGV[1])-1) 1 orders 1", "-ERR scripts don't run here"),
        ("SET orders 5", "-ERR this could repeat IDs"),
        ("SET orders NX", "-ERR this could repeat IDs"),
        ("SET orders 5 XX", "-ERR this could repeat IDs"),
        ("SET orders 5 NX GET", "-ERR this could repeat IDs"),
        ("SETNX invoices 5", "-ERR namespace-not-found: there is no namespace `invoices`"),
        ("SET invoices 5 NX EX 10", "-ERR namespace-not-found: there is no namespace `invoices`"),
        ("EXISTS invoices snowflake 42", ":0"),
        ("SETNX orders 0", ":0"),
    ];
    expect(&mut client, &steps).await;
    assert_eq!(client.ask("INCR orders").await, ":1");
}

#[tokio::test]
async fn a_key_learns_nothing_about_namespaces_that_it_may_not_use() {
    let (node, address) = start(&[]).await;
    let key = json!({ "name": "shop", "scopes": ["ids"], "namespaces": ["shop.*"] });
    let key = node.client().post("/api/v1/keys", &key).await.json();
    let mut shop = RespClient::signed_in(&address, key["key"].as_str().unwrap()).await.unwrap();
    let mut stranger = RespClient::connect(&address).await.unwrap();
    let script = "EVAL return\tredis.call('INCRBY',KEYS[1],ARGV[1]) 1 ? 1";
    for command in ["INCR ?", "NEXTID ?", "EXISTS ?", "EXISTS shop:a ?", "SETNX ? 0", "SET ? 0 NX", script] {
        let existing = shop.ask(&command.replace('?', ":1:Orders")).await;
        assert!(existing.starts_with("-NOPERM"), "{command}: {existing}");
        assert_eq!(shop.ask(&command.replace('?', ":1:Absent")).await, existing.replace("orders", "absent"));
        expect(&mut stranger, &[(command.replace('?', "orders").as_str(), "-NOAUTH")]).await;
    }
    expect(&mut shop, &[("MULTI", "+OK"), ("INCR orders", "+QUEUED"), ("EXEC", "*1 -NOPERM")]).await;
    expect(&mut stranger, &[("MULTI", "-NOAUTH")]).await;
}

#[tokio::test]
async fn http_and_bad_inline_commands_close_the_connection_before_anything_runs() {
    let (node, address) = start(&[]).await;
    let longest = format!("ECHO {}\r\n", "x".repeat(1017));
    let too_long = format!(" {longest}");
    for (start, reason) in [
        ("POST / HTTP/1.1\r\nHost: localhost\r\n\r\n", "not for HTTP"),
        ("PUT /a HTTP/1.0\r\n\r\n", "not for HTTP"),
        ("PRI * HTTP/2.0\r\n\r\n", "not for HTTP"),
        ("host: localhost\r\n", "not for HTTP"),
        ("\x16\x03\x01", "as a line of text"),
        ("ECHO \"\\x41\"\r\n", "can't have escapes"),
        (too_long.as_str(), "at most 1024 bytes"),
    ] {
        let mut client = RespClient::connect(&address).await.unwrap();
        client.send(format!("{start}AUTH {}\r\nINCR orders\r\n", node.key).as_bytes()).await;
        let answer = client.answer().await;
        assert!(answer.starts_with("-ERR Protocol error") && answer.contains(reason), "{start}: {answer}");
        assert_eq!(client.answer().await, "", "{start}");
    }
    let mut client = RespClient::signed_in(&address, &node.key).await.unwrap();
    client.send(longest.as_bytes()).await;
    assert!(client.answer().await.starts_with("$1017 x"));
    assert_eq!(client.ask("INCR orders").await, ":1");
}

#[tokio::test]
async fn clients_that_do_not_sign_in_or_do_not_read_are_disconnected() {
    let (node, address) = start(&[("http.header_timeout", "1s")]).await;
    let mut pooled = RespClient::signed_in(&address, &node.key).await.unwrap();
    let stranger = tokio::sync::Mutex::new(RespClient::connect(&address).await.unwrap());
    eventually("the connection is closed", || async { stranger.lock().await.ask("PING").await.is_empty() }).await;
    let mut deaf = TcpStream::connect(&address).await.unwrap();
    let commands = format!("*2\r\n$4\r\nAUTH\r\n$38\r\n{}\r\n{}", node.key, "*1\r\n$4\r\nINFO\r\n".repeat(1000));
    let flood = async { while deaf.write_all(commands.as_bytes()).await.is_ok() {} };
    tokio::time::timeout(DEADLINE, flood).await.expect("the node doesn't collect answers without end");
    assert_eq!(pooled.ask("INCR orders").await, ":1");
}

#[tokio::test]
async fn incrby_gives_consecutive_ids_across_blocks_and_says_loading_without_allocators() {
    let (mut cluster, addresses) = (Cluster::of(1).start_all().await, [free_address(), free_address()]);
    let (mut nodes, mut clients) = (Vec::new(), Vec::new());
    for (number, address) in (1..).zip(&addresses) {
        let small =
            [("STINT_RESP__LISTEN", address.as_str()), ("STINT_IDS__MIN_BLOCK", "10"), ("STINT_IDS__MAX_BLOCK", "10")];
        nodes.push(cluster.serve(number, &small).await);
        clients.push(RespClient::signed_in(address, &nodes[0].key).await.unwrap());
    }
    create_orders(&nodes[0].client()).await;
    nodes[0].client().post("/api/v1/namespaces", &json!({ "name": "events", "ordered": true })).await;
    let mut ranges = Vec::new();
    for (turn, count) in [7, 1, 25, 9, 10_000_000].into_iter().cycle().take(50).enumerate() {
        let last = clients[turn % 2].number(&format!("INCRBY orders {count}")).await.unwrap();
        ranges.push((last + 1 - count, last));
        assert_eq!(clients[turn % 2].number("INCR events").await, Some(turn as u64 + 1));
    }
    ranges.sort_unstable();
    assert!(ranges.is_sorted_by(|one, next| one.1 < next.0), "{ranges:?}");
    cluster.take(1).kill().await;
    assert!(clients[0].ask("INCR events").await.starts_with("-LOADING unavailable"));
    assert!(clients[0].number("INCR orders").await.is_some(), "reserved IDs are still issued");
    expect(&mut clients[0], &[("EXISTS orders events", ":2"), ("SETNX orders 0", ":0"), ("EXISTS new", "-LOADING")])
        .await;
}
