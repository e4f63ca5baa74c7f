//! A node whose clicks can't be counted: the database is down, an entry in Redis is damaged, and the node's memory has
//! little room.

use crate::support::fleet::{Fleet, FleetOptions, create};
use crate::support::{eventually, in_parallel};

/// Adds 2,000 copies of the newest chunk to the stream. Alone, a node adds only ten chunks a second.
const ADD_COPIES: &str = "
    local newest = redis.call('XREVRANGE', KEYS[1], '+', '-', 'COUNT', 1)[1]
    for n = 1, newest and 2000 or 0 do redis.call('XADD', KEYS[1], '*', unpack(newest[2])) end";

/// Starts one node. Its memory has room for the clicks on a single link.
pub(super) async fn start() -> Fleet {
    let mut fleet =
        Fleet::without_nodes(FleetOptions { source: "postgres", replicas: 0, ..FleetOptions::default() }).await;
    let settings = [("STINT_IDS__SOURCE", "postgres"), ("STINT_CLICKS__QUEUE_SIZE", "1")];
    let node = fleet.serve(1, &settings).await;
    fleet.nodes.push(node);
    fleet.all_ready().await;
    fleet
}

/// Adds a damaged entry to Redis. Then stops the database, and follows two links. Their clicks wait in Redis, together
/// with more than 1,000 chunks, as if many nodes had sent theirs.
pub(super) async fn fail(fleet: &Fleet) {
    let (client, redis) = (fleet.client(0), &fleet.redis);
    // The first byte is the version of the format. Entries of other versions are left to other nodes.
    let long_ago = format!("{}-0", jiff::Timestamp::now().as_millisecond() - 120_000);
    redis.ask(&["XADD", "stint:clicks", &long_ago, "chunk", "\u{9}newer"]);
    redis.ask(&["XADD", "stint:clicks", "*", "chunk", "\u{1}damaged"]);
    eventually("the entry is moved aside", || async { redis.ask(&["XLEN", "stint:clicks:aside"]) == "1" }).await;

    let codes = [create(&client, "https://example.com/1").await, create(&client, "https://example.com/2").await];
    for code in &codes {
        // From now on, the node has the link in its memory.
        client.location(code).await;
    }
    fleet.primary.crash();
    // The node has room for the clicks on one link. Until they are sent, those on the other one are dropped.
    let paths = codes.map(|code| format!("/{code}"));
    eventually("a backlog", || async {
        in_parallel(4, 0..200, |n: usize| client.get(&paths[n % 2])).await;
        redis.ask(&["EVAL", ADD_COPIES, "1", "stint:clicks"]);
        redis.ask(&["XLEN", "stint:clicks"]).parse::<u32>().is_ok_and(|waiting| waiting > 1000)
    })
    .await;
}
