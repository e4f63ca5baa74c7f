//! Waits until clicks are counted.

use serde_json::{Value, json};

use super::{Client, eventually};

/// Waits until the statistics at `path` have this many people and bots, and returns them.
pub(crate) async fn wait_for_visits(client: &Client, path: &str, people: u64, bots: u64) -> Value {
    let read = async || client.get(path).await.json();
    eventually("the visits are counted", || async {
        let stats = read().await;
        stats["people"].as_u64() >= Some(people) && stats["bots"].as_u64() >= Some(bots)
    })
    .await;
    let stats = read().await;
    assert_eq!((&stats["people"], &stats["bots"]), (&json!(people), &json!(bots)), "{stats}");
    stats
}
