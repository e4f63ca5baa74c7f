//! The accidents of an ordinary day in a fleet: a sick node, a dump, a wrong setting.

mod one_node;
mod refused_services;
mod resets;
mod retention;
mod scrapes;
mod slow;

use serde_json::Value;

use crate::support::fleet::Fleet;
use crate::support::{Client, eventually};

/// The number of the current day, in SQL.
const TODAY: &str = "(extract(epoch FROM now())::bigint / 86400)::integer";

fn sql(fleet: &Fleet, statements: &str) -> String {
    fleet.primary.execute_on("stint", &statements.replace("TODAY", TODAY))
}

async fn comes_to(fleet: &Fleet, query: &str, expected: &str) {
    eventually(&format!("{query} gives {expected}"), || async { sql(fleet, query) == expected }).await;
}

async fn diagnosis(client: &Client) -> Value {
    client.get("/api/v1/diagnosis").await.json()
}

/// Waits until the node's diagnosis has all these words.
async fn finds(client: &Client, words: &[&str]) {
    eventually(&format!("the diagnosis says {words:?}"), || async {
        let said = diagnosis(client).await.to_string();
        words.iter().all(|word| said.contains(word))
    })
    .await;
}
