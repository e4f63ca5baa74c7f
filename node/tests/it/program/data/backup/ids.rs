//! The IDs of namespaces after restores: of requests at full speed, of namespaces that are younger than the backup, and
//! after several restores.

use std::ops::Range;

use futures_util::future::{join, join_all};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::time::Instant;

use crate::support::fleet::{Fleet, FleetOptions, ready};
use crate::support::{Client, Program, RespClient, free_address, in_parallel, shell};

/// The most IDs that one request can get.
const LARGEST: u64 = 10_000_000;

/// `stint dev` with the Redis protocol, and a place for its backups.
struct Dev {
    home: TempDir,
    resp: String,
    program: Program,
}

impl Dev {
    async fn start() -> Self {
        Self::start_in(tempfile::tempdir().unwrap(), &[]).await
    }

    async fn start_in(home: TempDir, flags: &[&str]) -> Self {
        let resp = free_address();
        let settings = [("STINT_RESP__LISTEN", resp.as_str())];
        let program = Program::start_with_flags(&home.path().join("data"), flags, &settings).await;
        Self { home, resp, program }
    }

    /// Stops the program, runs the commands, and starts it again.
    async fn restart(self, commands: &str, flags: &[&str]) -> Self {
        assert_eq!(self.program.terminate().await, Some(0));
        shell(commands, self.home.path(), &[]).await;
        Self::start_in(self.home, flags).await
    }

    async fn back_up(self, name: &str) -> Self {
        self.restart(&format!("cp -a data {name}"), &[]).await
    }

    async fn restore(self, name: &str, flags: &[&str]) -> Self {
        self.restart(&format!("rm -rf data && cp -a {name} data"), flags).await
    }
}

/// Sends the largest increment on a connection of its own. Returns one past the last ID.
async fn increment(address: &str, node: &Program, namespace: &str) -> u64 {
    let mut client = RespClient::signed_in(address, &node.key).await.unwrap();
    let answer = client.ask(&format!("INCRBY {namespace} {LARGEST}")).await;
    answer.strip_prefix(':').unwrap_or_else(|| panic!("{answer}")).parse::<u64>().unwrap() + 1
}

async fn create(client: &Client, namespace: &Value) {
    let answer = client.post("/api/v1/namespaces", namespace).await;
    assert_eq!(answer.status, 201, "{answer:?}");
}

/// Requests IDs. Returns the lowest one, and one past the highest.
async fn draw(client: &Client, namespace: &str, count: u64) -> Range<u64> {
    let answer = client.post("/api/v1/ids", &json!({ "namespace": namespace, "count": count })).await;
    let body = answer.json();
    let ids = body["ids"].as_array().unwrap_or_else(|| panic!("{answer:?}"));
    ids[0].as_u64().unwrap()..ids[ids.len() - 1].as_u64().unwrap() + 1
}

/// Requests the largest ranges. Returns one past the last ID.
async fn reserve(client: &Client, namespace: &str) -> u64 {
    let answer = client.post("/api/v1/ids", &json!({ "namespace": namespace, "count": LARGEST, "as": "ranges" })).await;
    let body = answer.json();
    let ranges = body["ranges"].as_array().unwrap_or_else(|| panic!("{answer:?}"));
    ranges[ranges.len() - 1]["end"].as_u64().unwrap()
}

#[tokio::test]
async fn the_largest_requests_at_full_speed_are_all_answered_and_a_restore_repeats_none_of_their_ids() {
    // A namespace, whether it is ordered, and whether its IDs are requested over the Redis protocol.
    let ways = [("a", false, false), ("b", false, true), ("c", true, true)];
    let dev = Dev::start().await;
    for (name, ordered, _) in ways {
        create(&dev.program.client(), &json!({ "name": name, "ordered": ordered })).await;
    }
    let dev = dev.back_up("backup").await;
    let (running, client) = (&dev, &dev.program.client());
    let ends = join_all(ways.map(|(name, _, over_resp)| {
        in_parallel(8, 0..70, move |_| async move {
            if over_resp { increment(&running.resp, &running.program, name).await } else { reserve(client, name).await }
        })
    }))
    .await;
    let dev = dev.restore("backup", &[]).await;
    for ((name, ..), ends) in ways.into_iter().zip(ends) {
        let (end, next) = (ends.into_iter().max().unwrap(), draw(&dev.program.client(), name, 1).await.start);
        assert!(70 * LARGEST < end && end <= next, "`{name}` had reached {end}, and continues at {next}");
    }
}

#[tokio::test]
async fn a_namespace_that_is_younger_than_the_backup_continues_above_its_ids_when_it_is_created_again() {
    let namespaces = [
        ("plain", json!({ "name": "plain" })),
        ("ordered", json!({ "name": "ordered", "ordered": true, "int53": true })),
        ("region", json!({ "name": "region", "start": 5_000, "stride": 10, "offset": 3 })),
    ];
    let (mut dev, mut ends) = (Dev::start().await.back_up("backup").await, [0; 3]);
    for _ in 0..3 {
        let client = dev.program.client();
        for ((name, namespace), end) in namespaces.iter().zip(&mut ends) {
            create(&client, namespace).await;
            let ids = draw(&client, name, 1_000).await;
            assert!(*end <= ids.start, "`{name}` had reached {end}, and continues with {ids:?}");
            *end = ids.end;
        }
        // After a restore, new namespaces skip many IDs. This one is too small for that, but works with
        // `never_existed`.
        create(&client, &json!({ "name": "small", "start": 100, "max": 999_999, "never_existed": true })).await;
        assert_eq!(draw(&client, "small", 5).await, 100..105);
        // The namespaces may be created again after any number of restarts, not only right after the restore.
        dev = dev.restore("backup", &[]).await.restart("true", &[]).await;
    }
}

#[tokio::test]
async fn with_repair_ids_a_newer_backup_continues_above_the_restore_of_an_older_one() {
    let dev = Dev::start().await;
    create(&dev.program.client(), &json!({ "name": "events", "ordered": true })).await;
    // Each copy of the data directory counts as a restore, and skips IDs. So the IDs end up far above those in the
    // backup `newer`.
    let mut dev = dev.back_up("older").await.back_up("newer").await.restore("older", &[]).await;
    for _ in 0..3 {
        dev = dev.restart("mv data moved && cp -a moved data && rm -rf moved", &[]).await;
    }
    let young = json!({ "name": "young", "ordered": true });
    create(&dev.program.client(), &young).await;
    let mut ends = Vec::new();
    for name in ["events", "young"] {
        ends.push((name, draw(&dev.program.client(), name, 1_000).await.end));
    }

    let dev = dev.restore("newer", &["--repair-ids"]).await;
    let client = dev.program.client();
    create(&client, &young).await;
    for (name, end) in ends {
        let next = draw(&client, name, 1).await.start;
        assert!(end <= next, "`{name}` had reached {end}, and continues at {next}");
    }
}

#[tokio::test]
async fn three_allocators_grant_no_more_than_a_restore_skips_and_any_node_can_repair_them() {
    let fleet = Fleet::without_nodes(FleetOptions { replicas: 0, ..FleetOptions::default() }).await;
    let ports = &[free_address(), free_address()];
    let serve = async |number: usize| fleet.serve(number as u64, &[("STINT_RESP__LISTEN", &ports[number])]).await;
    let nodes = &[serve(0).await, serve(1).await];
    ready(&nodes[0]).await;
    create(&nodes[0].client(), &json!({ "name": "orders" })).await;
    create(&nodes[0].client(), &json!({ "name": "events", "ordered": true })).await;
    let began = Instant::now();
    let flood = |name| {
        in_parallel(8, 0..50, move |n| async move {
            let end = increment(&ports[n % 2], &nodes[n % 2], name).await;
            let skipped = (1 << 28) + 100_000 * began.elapsed().as_millis();
            assert!(u128::from(end) <= skipped, "`{name}` reached {end} when a restore would skip {skipped}");
        })
    };
    join(flood("orders"), flood("events")).await;

    // This node takes no link keys from the allocators.
    let database = fleet.database_url();
    let settings = [("DATABASE_URL", database.as_str()), ("STINT_IDS__SOURCE", "postgres")];
    let node = fleet.allocators.serve_links_with(&["--repair-ids"], 9, &settings).await;
    ready(&node).await;
    let next = draw(&node.client(), "events", 1).await.start;
    assert!(next > 360_000_000_000, "the restore of a backup that is an hour old skips more than {next}");
}
