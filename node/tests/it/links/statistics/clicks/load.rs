//! Steady clicks on several nodes: what they cost the database, and that they survive the death of each server.

use std::time::Duration;

use super::node::{Database, Node, migrate, options};
use crate::support::{Postgres, Redis, eventually};

const LINKS: i64 = 100;

async fn database() -> (Postgres, String) {
    let server = tokio::task::spawn_blocking(Postgres::start).await.unwrap();
    let url = server.url("postgres");
    migrate(&url).await;
    (server, url)
}

/// Each node gets a click on each link, ten times a second. Returns their number when the nodes have sent them all.
async fn click(nodes: &[Node], times: u64) -> u64 {
    let mut ticks = tokio::time::interval(Duration::from_millis(100));
    let sent = |node: &Node| node.chunks("streamed") + node.chunks("direct");
    for _ in 0..times {
        ticks.tick().await;
        let before: Vec<_> = nodes.iter().map(|node| (node.clicks("collected"), sent(node))).collect();
        for node in nodes {
            node.follow(LINKS, 1);
        }
        for (node, (collected, chunks)) in nodes.iter().zip(before) {
            node.wait_until_collected(collected + LINKS.unsigned_abs()).await;
            eventually("the clicks are sent", || async { sent(node) > chunks }).await;
        }
    }
    times * LINKS.unsigned_abs() * nodes.len() as u64
}

#[tokio::test]
async fn many_chunks_of_many_nodes_share_one_write_of_a_row() {
    const NOTE_WRITES: &str = "
        CREATE TABLE writes ();
        CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO writes DEFAULT VALUES; RETURN NULL; END $$;
        CREATE TRIGGER noted AFTER INSERT OR UPDATE ON click_days FOR EACH ROW WHEN (NEW.key = 1) EXECUTE FUNCTION note()";
    for redis in [Some(Redis::start()), None] {
        let (server, url) = database().await;
        server.execute(NOTE_WRITES);
        let database = Database::at(&url);
        let nodes = [(); 4].map(|()| Node::start(&database, redis.as_ref(), options(1000)));
        database.wait_for_clicks(LINKS, click(&nodes, 30).await).await;
        let writes: u32 = server.execute("SELECT count(*) FROM writes").trim().parse().unwrap();
        assert!((1..=15).contains(&writes), "{writes} writes for 120 chunks");
    }
}

#[tokio::test]
async fn every_click_counts_while_the_counting_node_redis_and_the_primary_are_killed() {
    let (redis, (server, url)) = (Redis::start_with("appendonly yes\n"), database().await);
    let database = Database::at(&url);
    let start = || Node::start(&database, Some(&redis), options(1000));
    let mut nodes = vec![start()];
    let mut clicks = click(&nodes, 5).await;
    nodes.extend([start(), start()]);
    clicks += click(&nodes, 10).await;
    // The first node holds the lease for counting clicks. It dies with no clicks in its memory.
    clicks += click(&nodes[1..], 5).await;
    nodes.remove(0).kill();
    clicks += click(&nodes, 10).await;
    redis.kill();
    clicks += click(&nodes, 10).await;
    redis.launch();
    clicks += click(&nodes, 15).await;
    server.crash();
    clicks += click(&nodes, 10).await;
    server.launch();
    database.wait_for_clicks(LINKS, clicks).await;
}
