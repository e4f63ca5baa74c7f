//! Clients that can't be installed from Debian or PyPI: the commands that they were seen to send, or that their source
//! sends, and what they need in the answers. `docs/ids/redis-protocol.md` names the versions.

use serde_json::json;

use super::expect;
use crate::support::resp::{create, start};
use crate::support::{RespClient, TestNode};

/// An error that the client ignores. Some clients give up at other codes, such as `NOAUTH`.
const IGNORED: &str = "-ERR unknown command";
/// Lettuce casts `id` to a number and the others to strings. Jedis needs `proto`.
const HELLO_3: &str = "%7 $6 server $5 stint $7 version $5 6.0.0 $5 proto :3 $2 id :1 $4 mode $10 standalone \
                       $4 role $6 master $7 modules *0";

/// Sends all commands at once on a new connection, with the API key for `KEY`, and checks how each answer begins.
async fn replay((node, address): &(TestNode, String), steps: &[(&str, &str)]) -> RespClient {
    let mut client = RespClient::connect(address).await.unwrap();
    let encode = |command: &str| {
        RespClient::encode(command.split(' ').map(|word| if word == "KEY" { node.key.as_str() } else { word }))
    };
    client.send(&steps.iter().flat_map(|(command, _)| encode(command)).collect::<Vec<u8>>()).await;
    for (command, expected) in steps {
        let answer = client.answer().await;
        assert!(answer.starts_with(expected), "{command}: {answer}");
    }
    client
}

#[tokio::test]
async fn stackexchange_redis_gets_its_sixteen_bytes_back() {
    let stint = start(&[]).await;
    let guid = b"\x00\xff\x80\r\n\xc3\x28\xfe$*\x1b\xe2\x82 \x7f\xa0";
    for (hello, id) in [(("HELLO 2", "*14"), ":1"), (("HELLO 3", HELLO_3), ":2")] {
        let greeting = [
            ("AUTH KEY", "+OK"),
            hello,
            ("CLIENT SETNAME web-1(SE.Redis-v3.0)", "+OK"),
            ("CLIENT SETINFO lib-name SE.Redis", "+OK"),
            ("CLIENT SETINFO lib-ver 3.0", "+OK"),
            ("CLIENT ID", IGNORED),
        ];
        let discovery = [
            ("CONFIG GET replica-read-only", IGNORED),
            ("CONFIG GET databases", IGNORED),
            ("SENTINEL MASTERS", IGNORED),
            ("INFO replication", "$"),
            ("INFO server", "$"),
            ("CLUSTER NODES", IGNORED),
            ("GET __Booksleeve_TieBreak", IGNORED),
        ];
        let mut commands = replay(&stint, &[&greeting[..], &discovery[..]].concat()).await;
        let mut subscriptions = replay(&stint, &greeting).await;
        // A connection counts as established once this answer is right.
        for client in [&mut commands, &mut subscriptions] {
            client.send(&RespClient::encode([&b"ECHO"[..], &guid[..]])).await;
            assert_eq!(client.answer().await, format!("$16 {}", guid.escape_ascii()));
        }
        expect(&mut subscriptions, &[("SUBSCRIBE __Booksleeve_MasterChanged", IGNORED), ("PING", "+PONG")]).await;
        // StackExchange.Redis sends writes only to a primary.
        assert!(commands.ask("INFO replication").await.contains(r"\r\nrole:master\r\n"));
        expect(&mut commands, &[("PING", "+PONG"), ("INCR orders", id), ("QUIT", "+OK")]).await;
    }
}

#[tokio::test]
async fn springs_redis_atomic_long_starts_and_increments_with_lettuce_and_jedis() {
    let stint = start(&[]).await;
    let lettuce = [
        ("HELLO 3 AUTH default KEY SETNAME shop", HELLO_3),
        ("CLIENT SETINFO lib-name Lettuce", "+OK"),
        ("CLIENT SETINFO lib-ver 7.8.0", "+OK"),
        ("CLIENT MAINT_NOTIFICATIONS on moving-endpoint-type internal-ip", IGNORED),
        // What Spring's `RedisAtomicLong` sends for its constructor, `incrementAndGet` and `addAndGet`.
        ("SET orders 0 NX", "_"),
        ("INCRBY orders 1", ":1"),
        ("INCRBY orders 10", ":11"),
        // The constructor with an initial value must fail.
        ("SET orders 100", "-ERR this could repeat IDs"),
    ];
    replay(&stint, &lettuce).await;
    for (greeting, constructor, id) in [
        (("AUTH KEY", "+OK"), ("SETNX orders 0", ":0"), ":12"),
        (("AUTH KEY", "+OK"), ("SET orders 0 nx", "$-1"), ":13"),
        (("HELLO 3 AUTH default KEY", HELLO_3), ("SET orders 0 nx", "_"), ":14"),
    ] {
        let library = [("CLIENT SETINFO LIB-NAME jedis", "+OK"), ("CLIENT SETINFO LIB-VER 8.0.0", "+OK")];
        replay(&stint, &[greeting, library[0], library[1], constructor, ("INCRBY orders 1", id), ("PING", "+PONG")])
            .await;
    }
}

#[tokio::test]
async fn redisson_and_go_redis_connect_and_increment() {
    let stint = start(&[]).await;
    let redisson = [
        ("AUTH KEY", "+OK"),
        ("CLIENT SETNAME shop", "+OK"),
        ("PING", "+PONG"),
        // Redisson runs a script with two keys, and takes the error `CROSSSLOT` as the sign of a cluster.
        ("EVAL script 2 test1 test2", "-ERR scripts"),
        ("INCR orders", ":1"),
        ("INCRBY orders 5", ":6"),
        // Its `expire`, which it would repeat without end after "unknown command".
        ("EVALSHA 3fd750e0b43af99dbd223e5523718f18cded3664 1 orders 86400000", "-ERR scripts don't run here"),
    ];
    replay(&stint, &redisson).await;
    let go_redis = [
        ("hello 3 auth default KEY", HELLO_3),
        ("client maint_notifications on moving-endpoint-type internal-ip", IGNORED),
        ("client setinfo LIB-NAME go-redis(,go1.24)", "+OK"),
        ("client setinfo LIB-VER 9.22.0", "+OK"),
        ("incr orders", ":7"),
        ("multi", "+OK"),
        ("incrby orders 2", "+QUEUED"),
        ("exec", "*1 :9"),
    ];
    replay(&stint, &go_redis).await;
}

#[tokio::test]
async fn rueidis_glide_bun_and_iovalkey_start() {
    let stint = start(&[]).await;
    let hello = ("HELLO 3 AUTH default KEY", HELLO_3);
    let rueidis = [
        hello,
        ("CLIENT TRACKING ON OPTIN", "+OK"),
        ("CLIENT SETINFO LIB-NAME rueidis", "+OK"),
        ("CLIENT SETINFO LIB-VER 1.0.80", "+OK"),
        // The word "cluster" tells it that this is no cluster.
        ("CLUSTER SLOTS", "-ERR unknown command 'CLUSTER'"),
        ("INCR orders", ":1"),
    ];
    replay(&stint, &rueidis).await;
    let library = [("CLIENT SETINFO LIB-NAME GlideJS", "+OK"), ("CLIENT SETINFO LIB-VER unknown", "+OK")];
    replay(&stint, &[hello, library[0], library[1], ("INFO REPLICATION", "$"), ("INCR orders", ":2")]).await;
    replay(&stint, &[hello, ("NEXTID orders", "$1 3")]).await;
    replay(&stint, &[("auth KEY", "+OK"), ("info", "$"), ("incr orders", ":4")]).await;
}

#[tokio::test]
async fn each_command_of_an_expiry_says_what_to_do() {
    let stint = start(&[]).await;
    for command in [
        "EXPIRE orders 60",
        "pexpire orders 60",
        "EXPIREAT orders 9",
        "PEXPIREAT orders 9",
        "TTL orders",
        "PTTL orders",
    ] {
        let answer = replay(&stint, &[("AUTH KEY", "+OK")]).await.ask(command).await;
        assert!(
            answer.starts_with("-ERR keys never expire") && answer.contains("remove this call, or use periodic"),
            "{answer}"
        );
    }
    // Django adds an expiry to each `SET`, so both kinds of advice may apply.
    let answer = replay(&stint, &[("AUTH KEY", "+OK")]).await.ask("SET orders 0 EX 60").await;
    assert!(answer.starts_with("-ERR this could repeat IDs") && answer.contains("or use periodic"), "{answer}");
}

#[tokio::test]
async fn javascript_libraries_that_tell_their_name_get_ids_as_strings_where_they_would_round() {
    let stint = start(&[]).await;
    for (name, library, large) in [
        ("a", "node-redis", "$16 9007199254740945"),
        ("b", "ioredis(bullmq)", "$16 9007199254740945"),
        ("c", "redis-py", ":9007199254740945"),
        ("d", "GlideJS", "$16 9007199254740945"),
        ("e", "GlideJava", ":9007199254740945"),
    ] {
        create(&stint.0, json!({ "name": name, "start": (1_u64 << 53) - 48 })).await;
        let (library, increment) = (format!("CLIENT SETINFO LIB-NAME {library}"), format!("INCR {name}"));
        let steps = [
            ("HELLO 3 AUTH default KEY", HELLO_3),
            ("CLIENT SETINFO LIB-VER 6.0.0", "+OK"),
            (library.as_str(), "+OK"),
            (increment.as_str(), ":9007199254740944"),
            (increment.as_str(), large),
        ];
        // ioredis waits until the server has loaded its data.
        assert!(replay(&stint, &steps).await.ask("INFO").await.contains(r"\r\nloading:0\r\n"));
    }
}

#[tokio::test]
async fn load_balancers_check_the_port_without_a_key() {
    let (_node, address) = start(&[]).await;
    let mut client = RespClient::connect(&address).await.unwrap();
    client.send(b"PING\r\ninfo replication\r\nQUIT\r\n").await;
    assert_eq!(client.answer().await, "+PONG");
    assert!(client.answer().await.contains("role:master"));
    assert_eq!(client.answer().await, "+OK");
}
