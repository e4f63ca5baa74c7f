//! Nodes on a real Redis Cluster, whose slots move and whose first primary dies.

use serde_json::json;
use stint_testbed::redis_cluster::RedisCluster;

use super::{SETTINGS, TARGET, apply_documented_acl, as_stint, chunks, click, metric, servers, trusts_redis};
use crate::support::fleet::{create, followed, ready};
use crate::support::{Program, Redis, eventually, in_parallel};

/// Gives all links a new target on one node. The other one must redirect to it.
async fn change_targets([writer, reader]: &[Program; 2], codes: &[String], url: &str) {
    in_parallel(8, codes, async |code| {
        let changed = writer.client().patch(&format!("/api/v1/links/{code}"), &json!({ "url": url })).await;
        assert_eq!(changed.status, 200, "{changed:?}");
        eventually("the new target", || async { followed(&reader.client(), code).await == url }).await;
    })
    .await;
}

/// Checks that the cache, the stream of clicks and the counter of IDs are in use.
async fn assert_uses_redis([writer, reader]: &[Program; 2], codes: &[String]) {
    let from_redis = || metric(reader, "stint_redirects_total{tier=\"l2\",outcome=\"found\"}");
    let (client, streamed) = (reader.client(), chunks(reader, "streamed").await);
    eventually("nearly all links come from Redis", || async {
        let before = from_redis().await;
        in_parallel(8, codes, |code| followed(&client, code)).await;
        from_redis().await + 2 >= before + codes.len() as u64 && chunks(reader, "streamed").await > streamed
    })
    .await;
    trusts_redis(writer).await;
    let new = json!({ "url": TARGET, "reuse": false });
    let links = in_parallel(1, 0..40, async |_| writer.client().create(&new).await).await;
    click(&client, links[39]["code"].as_str().unwrap()).await;
}

#[tokio::test]
async fn nodes_use_all_shards_through_moved_slots_and_a_failover() {
    let (cluster, fleet) = (RedisCluster::start().await, servers(Redis::start()).await);
    for server in cluster.servers() {
        apply_documented_acl(server).await;
    }
    let settings = [
        ("REDIS_URL", &as_stint(&cluster.primaries[0])[..]),
        ("STINT_IDS__SOURCE", "redis"),
        ("STINT_IDS__MIN_BLOCK", "10"),
        ("STINT_IDS__MAX_BLOCK", "10"),
        ("STINT_CACHE__L1_ENTRIES", "1"),
        SETTINGS[1],
    ];
    let nodes = [fleet.serve(1, &settings).await, fleet.serve(2, &settings).await];
    in_parallel(2, &nodes, ready).await;
    let codes = in_parallel(1, 0..64, async |n| create(&nodes[0].client(), &format!("{TARGET}{n}")).await).await;
    assert_uses_redis(&nodes, &codes).await;
    for primary in &cluster.primaries {
        assert!(primary.ask(&["KEYS", "st:*}l*"]).matches("st:").count() > 15, "each shard has about a third");
    }

    // Start migrating two hash slots: one with cached links, and the one with the click stream.
    for key in ["{18}", "stint:clicks"] {
        let slot = cluster.replica.ask(&["CLUSTER", "KEYSLOT", key]);
        let from = slot.parse::<usize>().unwrap() / 5462;
        cluster.begin_move(&slot, from, usize::from(from == 0));
    }
    change_targets(&nodes, &codes, "https://example.com/moving").await;
    cluster.finish_moves();
    change_targets(&nodes, &codes, "https://example.com/moved").await;
    assert_uses_redis(&nodes, &codes).await;
    assert!(cluster.servers().all(|server| server.ask(&["ACL", "LOG"]).is_empty()));

    // The only server in the URL dies, and its replica has outdated links.
    cluster.hold_replica_back().await;
    change_targets(&nodes, &codes, TARGET).await;
    cluster.primaries[0].kill();
    assert_uses_redis(&nodes, &codes).await;
    for code in &codes {
        assert_eq!(followed(&nodes[1].client(), code).await, TARGET);
    }

    let visitor = nodes[0].client().with_key(None);
    eventually("guesses are limited", || async { visitor.get("/nowhere").await.status == 429 }).await;
    assert!(cluster.servers().any(|server| server.ask(&["KEYS", "st:*rate:*"]).contains("guess")));
}
