//! Backups: runs the commands of `docs/running/backup.md` exactly as written, and checks the result of a restore.

mod ids;

use std::collections::HashSet;

use serde_json::json;

use crate::support::fleet::{Fleet, FleetOptions, create, followed};
use crate::support::{Client, Program, TestNode, in_parallel, open, shell};

/// The commands of the block with this name in `docs/running/backup.md`.
fn commands(name: &str) -> String {
    crate::support::commands("running/backup.md", name)
}

/// All codes and IDs that were issued so far.
#[derive(Default)]
struct Issued {
    codes: HashSet<String>,
    /// Ranges of IDs: the first, and one more than the last.
    ids: Vec<(u64, u64)>,
}

impl Issued {
    /// Creates links, and draws IDs with one request. None of them may have been issued before.
    async fn issue_more(&mut self, client: &Client, ids: u64) {
        let created = in_parallel(16, 0..300, |n| async move {
            client.create(&json!({ "url": format!("https://example.com/{n}"), "reuse": false })).await
        });
        for link in created.await {
            let code = link["code"].as_str().unwrap().to_owned();
            assert!(self.codes.insert(code.clone()), "{code} was issued before");
        }
        let body = json!({ "namespace": "orders", "count": ids, "as": "ranges" });
        let answer = client.post("/api/v1/ids", &body).await;
        for range in answer.json()["ranges"].as_array().unwrap_or_else(|| panic!("{answer:?}")) {
            let (start, end) = (range["start"].as_u64().unwrap(), range["end"].as_u64().unwrap());
            let again = self.ids.iter().find(|former| former.0 < end && start < former.1);
            assert_eq!(again, None, "IDs of {start}..{end} were issued before");
            self.ids.push((start, end));
        }
    }
}

async fn make_namespace(client: &Client) {
    assert_eq!(client.post("/api/v1/namespaces", &json!({ "name": "orders" })).await.status, 201);
}

#[tokio::test]
async fn one_process_is_backed_up_and_restored_with_the_documented_commands() {
    let home = tempfile::tempdir().unwrap();
    let data = home.path().join("stint-data");
    let mut issued = Issued::default();
    let program = Program::start(&data).await;
    make_namespace(&program.client()).await;
    issued.issue_more(&program.client(), 1).await;
    let kept = issued.codes.iter().next().unwrap().clone();
    assert_eq!(program.terminate().await, Some(0));
    shell(&commands("back up one process"), home.path(), &[]).await;

    let program = Program::start(&data).await;
    issued.issue_more(&program.client(), 10_000_000).await;
    assert_eq!(program.terminate().await, Some(0));
    for _ in 0..2 {
        shell(&commands("restore one process"), home.path(), &[]).await;
        let program = Program::start(&data).await;
        assert!(program.client().location(&kept).await.starts_with("https://example.com/"));
        issued.issue_more(&program.client(), 100_000).await;
        assert_eq!(program.terminate().await, Some(0));
    }
}

#[tokio::test]
async fn no_code_or_id_is_issued_again_whichever_way_a_backup_is_restored() {
    for restore in [
        "rm -rf data && cp -a backup data",
        // Copies into the existing directory, and keeps its other files.
        "cp -aT backup data",
        "rm -rf data && mv backup data",
        "rm -rf data && mkdir data && tar -C backup -c . | tar -C data -x",
        "rm -rf data/raft data/stint.db* && cp -a backup/raft backup/stint.db* data",
    ] {
        let node = TestNode::start().await;
        make_namespace(&node.client()).await;
        let mut issued = Issued::default();
        issued.issue_more(&node.client(), 1).await;
        let TestNode { node, dir, key } = node;
        assert!(node.stop().await);
        shell("cp -a data backup", dir.path(), &[]).await;
        for command in ["true", restore] {
            shell(command, dir.path(), &[]).await;
            let node = open(dir.path(), &[], false).await.unwrap_or_else(|error| panic!("{command}: {error:#}"));
            issued.issue_more(&Client::new(format!("http://{}", node.address), Some(&key)), 10_000_000).await;
            assert!(node.stop().await);
        }
    }
}

/// Stops every shortener, as the backup guide says.
async fn stop_nodes(fleet: &mut Fleet) {
    for node in fleet.nodes.drain(..) {
        assert_eq!(node.terminate().await, Some(0));
    }
}

/// Starts the first node after a restore.
async fn start_node(fleet: &mut Fleet, source: &str) {
    let node = fleet.serve_with(&["--adopt-database"], 9, &[("STINT_IDS__SOURCE", source)]).await;
    fleet.nodes.push(node);
    fleet.all_ready().await;
}

/// Runs commands of the backup guide against a fleet.
async fn shell_for(fleet: &Fleet, commands: &str) {
    let (port, redis) = (fleet.primary.port().to_string(), fleet.redis.url());
    let environment =
        [("PGHOST", "127.0.0.1"), ("PGPORT", port.as_str()), ("PGUSER", "postgres"), ("REDIS_URL", redis.as_str())];
    shell(commands, fleet.allocators.dir.path(), &environment).await;
}

#[tokio::test]
async fn a_fleet_is_backed_up_and_restored_with_the_documented_commands() {
    for source in ["raft", "redis", "postgres"] {
        let mut fleet = Fleet::start(FleetOptions { source, replicas: 0, nodes: 1, synchronous: false }).await;
        fleet.primary.execute("CREATE ROLE stint");
        let kept = create(&fleet.client(0), "https://example.com/kept").await;
        shell_for(&fleet, &commands("back up a fleet")).await;
        let mut issued = HashSet::new();
        for round in 0..3 {
            let client = fleet.client(0);
            assert_eq!(followed(&client, &kept).await, "https://example.com/kept", "{source}");
            let created = in_parallel(16, 0..300, |n| {
                let client = &client;
                async move { create(client, &format!("https://example.com/{source}/{round}/{n}")).await }
            });
            for code in created.await {
                assert!(issued.insert(code.clone()), "{source}: {code} was issued before");
            }
            stop_nodes(&mut fleet).await;
            shell_for(&fleet, &commands("restore a fleet")).await;
            start_node(&mut fleet, source).await;
            let lost = issued.iter().next().unwrap();
            assert!(followed(&fleet.client(0), lost).await.starts_with("404"), "{source}: {lost}");
        }
    }
}

#[tokio::test]
async fn restoring_the_database_and_the_allocators_together_repeats_no_code_or_id() {
    let mut fleet = Fleet::start(FleetOptions { replicas: 0, nodes: 1, ..FleetOptions::default() }).await;
    fleet.primary.execute("CREATE ROLE stint");
    make_namespace(&fleet.client(0)).await;
    let mut issued = Issued::default();
    issued.issue_more(&fleet.client(0), 1).await;
    let back_up = format!("{}\nmkdir backup && cp -a 1 2 3 backup", commands("back up a fleet"));
    let restore = format!("{}\nrm -rf 1 2 3 && cp -a backup/. .", commands("restore a fleet"));
    for step in [&*back_up, "true", &*restore, &*restore] {
        stop_nodes(&mut fleet).await;
        for node_id in 1..=3 {
            assert_eq!(fleet.allocators.take(node_id).terminate().await, Some(0));
        }
        shell_for(&fleet, step).await;
        for node_id in 1..=3 {
            fleet.allocators.start(node_id, &[]).await;
        }
        fleet.allocators.wait_for_leader().await;
        start_node(&mut fleet, "raft").await;
        issued.issue_more(&fleet.client(0), 100_000).await;
    }
}
