//! `clicks.count_interval`: fewer rounds of counting, and the same clicks.

use std::time::Duration;

use tokio::time::{Instant, interval};

use crate::support::fleet::{Fleet, create, ready};
use crate::support::{TestNode, eventually, in_parallel};

#[tokio::test]
async fn the_rounds_of_two_nodes_stay_apart_even_if_clicks_are_rare() {
    let fleet = Fleet::small(0).await;
    let sql = |statement| fleet.primary.execute_on("stint", statement);
    sql("CREATE TABLE rounds (at timestamptz DEFAULT now());
         CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql
         AS 'BEGIN INSERT INTO rounds DEFAULT VALUES; RETURN NULL; END';
         CREATE TRIGGER note AFTER DELETE ON click_queue EXECUTE FUNCTION note()");
    let settings = [("STINT_IDS__SOURCE", "postgres"), ("STINT_CLICKS__COUNT_INTERVAL", "3s")];
    let nodes = in_parallel(2, [1, 2], |number| fleet.serve(number, &settings)).await;
    in_parallel(2, &nodes, ready).await;
    let code = create(&nodes[0].client(), "https://example.com/").await;
    let (began, mut ticks) = (Instant::now(), interval(Duration::from_millis(1300)));
    for node in nodes.iter().cycle().take(5) {
        ticks.tick().await;
        node.client().location(&code).await;
    }
    eventually("all clicks", || async { sql("SELECT max(clicks) FROM click_totals") == "5" }).await;
    let rounds: u64 = sql("SELECT count(*) FROM rounds").parse().unwrap();
    assert!((1..=began.elapsed().as_secs() / 3).contains(&rounds), "{rounds} rounds in {:?}", began.elapsed());
}

#[tokio::test]
async fn a_reset_discards_the_waiting_clicks_and_a_stop_counts_the_later_ones() {
    let settings = [("clicks.count_interval", "20s")];
    let node = TestNode::start_with(&settings).await;
    let client = node.client();
    let code = create(&client, "https://example.com/").await;
    let statistics = format!("/api/v1/links/{code}/stats");
    in_parallel(1, 0..3, |_| client.location(&code)).await;
    assert_eq!(client.delete(&statistics).await.status, 204);
    in_parallel(1, 0..2, |_| client.location(&code)).await;
    let node = node.restart_with(&settings).await;
    assert_eq!(node.client().get(&statistics).await.json()["clicks"], 2);
}
