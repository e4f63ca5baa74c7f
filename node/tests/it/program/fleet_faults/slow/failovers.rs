//! What the doctor and the log say after a failover that may have lost changes, and after one that can't have.

use jiff::Timestamp;
use serde_json::json;

use crate::program::fleet_faults::{diagnosis, finds};
use crate::support::connecting::assert_says;
use crate::support::eventually;
use crate::support::fleet::{Fleet, FleetOptions, create, create_eventually};

const SOURCE: (&str, &str) = ("STINT_IDS__SOURCE", "postgres");

async fn fleet(synchronous: bool) -> Fleet {
    Fleet::start(FleetOptions { source: "postgres", replicas: 1, nodes: 1, synchronous }).await
}

#[tokio::test]
async fn after_an_asynchronous_failover_all_say_from_when_changes_may_be_missing() {
    let fleet = fleet(false).await;
    let (client, replica) = (fleet.client(0), &fleet.replicas[0]);
    let before_kept = Timestamp::now();
    create(&client, "https://example.com/kept").await;
    eventually("the link is replicated", async || replica.execute_on("stint", "SELECT count(*) FROM links") == "1")
        .await;
    replica.crash();
    let before_lost = Timestamp::now();
    create(&client, "https://example.com/lost").await;
    fleet.primary.crash();
    replica.launch();
    replica.promote();
    create_eventually(&client, &json!({ "url": "https://example.com/later" })).await;

    let said = diagnosis(&client).await;
    let mut findings = said["findings"].as_array().unwrap().iter();
    let loss = findings.find(|finding| finding["kind"] == "lossy-failover").unwrap_or_else(|| panic!("{said}"));
    let fact = loss["fact"].as_str().unwrap();
    let since: Timestamp = fact.split(' ').nth(3).unwrap().parse().unwrap();
    assert!(since.as_millisecond() >= before_kept.as_millisecond(), "{fact}");
    assert!(since <= before_lost, "{fact}");
    assert_says(loss["action"].as_str().unwrap(), &["Dump the old primary before", "revocations of API keys"]);
    finds(&client, &["the former primary", "Dump it"]).await;

    fleet.allocators.assert_logged_once("serve-1", fact).await;
    let restarted = fleet.serve(2, &[SOURCE]).await;
    finds(&restarted.client(), &[fact]).await;
    assert_says(&fleet.doctor(&[], &[SOURCE]).await.to_string(), &[fact]);
}

#[tokio::test]
async fn after_a_synchronous_failover_nothing_claims_a_loss() {
    let fleet = fleet(true).await;
    let client = fleet.client(0);
    create(&client, "https://example.com/kept").await;
    finds(&client, &["wait for a synchronous replica"]).await;
    fleet.primary.crash();
    fleet.replicas[0].promote();
    create_eventually(&client, &json!({ "url": "https://example.com/later" })).await;
    let said = diagnosis(&client).await.to_string();
    assert_says(&said, &["the former primary"]);
    assert!(!said.contains("missing"), "{said}");
}
