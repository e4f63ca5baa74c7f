//! Replacing members whose data is permanently lost, with the commands of `docs/running/allocator.md`.

use std::collections::HashSet;
use std::fs;

use serde_json::json;

use crate::support::fleet::{Fleet, FleetOptions, create, followed, ready};
use crate::support::{Client, Cluster, commands, create_orders, draw, eventually, in_parallel, last_line, run_client};

fn documented(name: &str) -> String {
    commands("running/allocator.md", name)
}

async fn links(client: &Client, round: u32) -> Vec<String> {
    in_parallel(8, 0..200, |n| async move { create(client, &format!("https://example.com/{round}/{n}")).await }).await
}

#[tokio::test]
async fn a_lost_member_is_replaced_with_the_documented_commands() {
    let mut cluster = Cluster::start_three().await;
    cluster.take(3).kill().await;
    fs::remove_dir_all(cluster.data(3)).unwrap();
    eventually("the leader reports that the member is down", || async {
        let output = cluster.command(&["status"]).await;
        String::from_utf8_lossy(&output.stdout).contains("voter 3 doesn't answer")
    })
    .await;
    let shown = cluster.shell(&documented("remove the lost member")).await;
    assert!(shown.ends_with("UNHEALTHY: the group survives no further failure: voter 3 doesn't answer\n"), "{shown}");
    cluster.start_with_command(4, &documented("start the new member")).await;
    let shown = cluster.shell(&documented("add the new member")).await;
    assert!(shown.ends_with("healthy: the group survives the loss of 1 of its 3 voters\n"), "{shown}");
    assert_eq!(cluster.status().await.unwrap()["voters"], json!([1, 2, 4]));
}

#[tokio::test]
async fn after_a_majority_was_lost_a_new_group_repeats_no_code_and_no_id() {
    let mut fleet = Fleet::start(FleetOptions { replicas: 0, nodes: 1, ..FleetOptions::default() }).await;
    let client = fleet.client(0);
    create_orders(&client).await;
    let mut ids: HashSet<u64> = draw(&client, 700).await.into_iter().collect();
    let mut codes: HashSet<String> = links(&client, 1).await.into_iter().collect();
    let kept = codes.iter().next().unwrap().clone();
    let leads_to = followed(&client, &kept).await;

    // The survivor is a follower, which still names its leader for a second after the loss.
    if fleet.allocators.wait_for_leader().await == 1 {
        assert!(fleet.allocators.command(&["transfer", "2"]).await.status.success());
    }
    for node_id in [2, 3] {
        fleet.allocators.take(node_id).kill().await;
    }
    let said = String::from_utf8(fleet.allocators.command(&["export", "-"]).await.stderr).unwrap();
    assert!(said.contains("so the export can lack the last changes"), "{said}");
    assert_eq!(fleet.nodes.remove(0).terminate().await, Some(0));
    fleet.allocators.shell(&documented("export from the remaining member")).await;
    fleet.allocators.take(1).kill().await;
    for node_id in 1..=3 {
        fs::remove_dir_all(fleet.allocators.data(node_id)).unwrap();
        fleet.allocators.start(node_id, &[]).await;
    }
    let said = fleet.allocators.shell(&format!("exec 2>&1\n{}", documented("found the group"))).await;
    assert!(said.contains("founded group"), "{said}");
    fleet.allocators.shell(&documented("import into the new group")).await;

    let database = fleet.database_url();
    let settings = [("DATABASE_URL", database.as_str())];
    let node = fleet.allocators.serve_links_with(&[], 2, &settings).await;
    ready(&node).await;
    let client = node.client();
    assert!(draw(&client, 10_000).await.into_iter().all(|id| ids.insert(id)), "an ID was repeated");
    assert!(links(&client, 2).await.into_iter().all(|code| codes.insert(code)), "a code was repeated");
    assert_eq!(followed(&client, &kept).await, leads_to);
}

#[tokio::test]
async fn an_import_keeps_all_settings_and_refuses_what_could_repeat_ids() {
    let (mut old, new) = (Cluster::of(1).start_all().await, Cluster::of(1).start_all().await);
    let node = old.serve(1, &[]).await;
    let script = [
        "namespaces create orders --ordered --stride 8 --remainder 3 --quota 1000000",
        "namespaces create tickets --max 999999 --max-block 50",
        "pools create java --first 64 --size 32",
    ];
    for command in script.iter().chain(&["pools set snowflake --epoch-ms 1288834974657"]) {
        assert!(run_client(&node, &command.split(' ').collect::<Vec<_>>()).await.status.success(), "{command}");
    }
    let pools = run_client(&node, &["pools", "list"]).await.stdout;
    let export = String::from_utf8(old.command(&["export", "-"]).await.stdout).unwrap();
    let issued = draw(&node.client(), 100_000).await[99_999];
    let import = async |into: &Cluster, bytes: &[u8], code| {
        let file = into.dir.path().join("allocators.json");
        fs::write(&file, bytes).unwrap();
        last_line(&into.command(&["import", file.to_str().unwrap()]).await, code)
    };
    for (into, text, reason) in [
        (&old, export.clone(), "this is the group that was exported"),
        (&new, export.clone(), "the exported group still answers"),
        (&new, export.replace("\"stride\": 8", "\"stride\": 9"), "its checksum doesn't match"),
        (&new, export[..200].to_owned(), "not a whole file"),
        (&new, export.replace("\"format\": 4", "\"format\": 99"), "a newer version"),
    ] {
        let line = import(into, text.as_bytes(), 1).await;
        assert!(line.contains(reason), "{line}");
    }
    old.take(1).kill().await;
    let from_windows = format!("\u{feff}{}", export.replace('\n', "\r\n"));
    for bytes in [from_windows.encode_utf16().flat_map(u16::to_le_bytes).collect(), export.into_bytes()] {
        assert!(import(&new, &bytes, 0).await.starts_with("PAUSED: tickets;"));
    }

    let node = new.serve(1, &[]).await;
    assert_eq!(run_client(&node, &["pools", "list"]).await.stdout, pools);
    for command in script {
        let again = run_client(&node, &command.split(' ').collect::<Vec<_>>()).await;
        assert!(again.status.success(), "{again:?}");
        assert!(
            command.starts_with("pools") || String::from_utf8_lossy(&again.stderr).contains("already exists"),
            "{again:?}"
        );
    }
    let next = draw(&node.client(), 1).await[0];
    assert!(next > issued && next % 8 == 3, "{next}");
}

/// Operators choose the `start` of a new namespace from the status and the audit.
#[tokio::test]
async fn the_status_and_the_audit_show_how_far_a_namespace_has_got() {
    let cluster = Cluster::of(1).start_all().await;
    let node = cluster.serve(1, &[]).await;
    let client = node.client();
    client.post("/api/v1/namespaces", &json!({ "name": "orders", "stride": 10, "ordered": true })).await;
    // The audit records an ordered namespace's floor once for each million IDs.
    for _ in 0..10 {
        assert_eq!(client.post("/api/v1/ids", &json!({ "namespace": "orders", "count": 100_000 })).await.status, 200);
    }
    assert_eq!(cluster.status().await.unwrap()["namespaces"][0]["floor"], 10_000_001, "an ID, not a counter");
    assert!(client.get("/api/v1/ids/audit").await.text().contains("\"floor\":1000001"));
}
