//! A recovery or a new floor reaches the nodes' blocks and the worker leases at once, without a restart.

use std::process::Output;
use std::time::Duration;

use rustix::process::Signal;
use serde_json::json;
use tokio::time::{Instant, interval};

use super::older_data::{RESTORED, back_up, restore, roll_back};
use super::sickness::{faults_of, set_cut};
use crate::support::cluster_tls::secured;
use crate::support::{Client, Cluster, Program, create_orders, draw, eventually, last_line, let_pass, run, run_client};

const PROMISED: Duration = Duration::from_secs(2);

/// Lets the time pass within which nodes drop their blocks. Drawing IDs meanwhile would use the blocks up.
async fn wait_as_promised() {
    let_pass(PROMISED).await;
}

async fn next(node: &Program) -> u64 {
    draw(&node.client(), 1).await[0]
}

async fn stint(node: &Program, command: &str) -> Output {
    run_client(node, &command.split(' ').collect::<Vec<_>>()).await
}

fn an_hour_ago() -> String {
    (jiff::Timestamp::now() - Duration::from_hours(1)).to_string()
}

fn row<'a>(output: &'a Output, name: &str) -> Vec<&'a str> {
    let printed = str::from_utf8(&output.stdout).unwrap();
    let line = printed.lines().find(|line| line.starts_with(&format!("{name} ")));
    line.unwrap_or_else(|| panic!("{output:?}")).split_whitespace().collect()
}

#[tokio::test]
async fn after_the_group_has_noticed_a_rollback_no_node_issues_the_block_that_it_got_just_before() {
    let mut cluster = Cluster::start_three().await;
    let witness = cluster.serve(1, &[]).await;
    create_orders(&witness.client()).await;
    for member in 1..=3 {
        back_up(&cluster, member).await;
    }
    let issued = draw(&witness.client(), 100_000).await[99_999];
    witness.signal(Signal::STOP);
    for member in 1..=3 {
        cluster.take(member).kill().await;
        roll_back(&cluster, member).await;
    }
    let cluster = cluster.start_all().await;
    let node = cluster.serve(2, &[]).await;
    assert!(next(&node).await < issued, "nobody knows of the rollback yet");

    witness.signal(Signal::CONT);
    let floor = || async { cluster.status().await?["namespaces"][0]["floor"].as_u64() };
    eventually("the group has recovered", || async { floor().await > Some(RESTORED) }).await;
    wait_as_promised().await;
    assert!(next(&node).await > RESTORED && next(&witness).await > RESTORED);
}

#[tokio::test]
async fn a_floor_drops_only_the_blocks_below_it_and_a_new_leader_drops_none() {
    let mut cluster = Cluster::start_three().await;
    let nodes = [cluster.serve(1, &[]).await, cluster.serve(2, &[]).await, cluster.serve(3, &[]).await];
    create_orders(&nodes[0].client()).await;
    assert_eq!([next(&nodes[0]).await, next(&nodes[1]).await, next(&nodes[2]).await], [1, 1_001, 2_001]);
    // The stored floor is above this one already.
    assert!(stint(&nodes[0], "namespaces set orders --floor 1500").await.status.success());
    assert!(next(&nodes[0]).await > 3_000, "the node that answers drops its block first");
    let leader = cluster.wait_for_leader().await;
    cluster.take(leader).kill().await;
    cluster.wait_for_leader().await;
    wait_as_promised().await;
    assert!(next(&nodes[1]).await > 3_000);
    assert_eq!(next(&nodes[2]).await, 2_002);
}

#[tokio::test]
async fn a_node_that_was_cut_off_drops_its_blocks_when_it_is_back() {
    let cluster = Cluster::start_three().await;
    let faults = faults_of(&cluster, 9).await;
    let faults: Vec<_> = faults.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
    let (node, other) = (cluster.serve(1, &faults).await, cluster.serve(2, &[]).await);
    create_orders(&node.client()).await;
    for (command, lowest) in [("namespaces set orders --floor 9000001", 9_000_001), ("cluster recover --yes", RESTORED)]
    {
        let before = next(&node).await;
        set_cut(&cluster, &[9], &[1, 2, 3], true);
        assert!(stint(&other, command).await.status.success());
        assert_eq!(next(&node).await, before + 1);
        set_cut(&cluster, &[9], &[1, 2, 3], false);
        eventually("the node is back", || async { node.admin_client().get("/readyz/ids").await.status == 200 }).await;
        eventually("the node has dropped its block", || async {
            let id = next(&node).await;
            assert!(id >= lowest || id < before + 400, "the block was used up instead");
            id >= lowest
        })
        .await;
    }
}

/// Draws large batches until `end`. None may fail, as it would if it waited too long. Returns when the last old ID came.
async fn keep_busy(client: Client, end: Instant) -> Instant {
    let mut last_old = Instant::now();
    let mut pace = interval(Duration::from_millis(50));
    while pace.tick().await < end {
        let began = Instant::now();
        let answer =
            client.post("/api/v1/ids", &json!({ "namespace": "orders", "count": 5_000, "as": "ranges" })).await;
        assert_eq!(answer.status, 200, "{answer:?}");
        if answer.json()["ranges"][0]["start"].as_u64().unwrap_or_else(|| panic!("{answer:?}")) < RESTORED {
            last_old = began;
        }
    }
    last_old
}

#[tokio::test]
async fn busy_nodes_issue_new_ids_within_two_seconds_of_a_declared_loss() {
    let cluster = Cluster::start_three().await;
    let nodes = [cluster.serve(1, &[]).await, cluster.serve(2, &[]).await, cluster.serve(3, &[]).await];
    create_orders(&nodes[0].client()).await;
    let end = Instant::now() + Duration::from_secs(12);
    let recovering = async {
        wait_as_promised().await;
        last_line(&cluster.command(&["recover", "--yes"]).await, 0);
        Instant::now()
    };
    let busy = futures_util::future::join_all(nodes.iter().map(|node| keep_busy(node.client(), end)));
    let (busy, recovered) = tokio::join!(busy, recovering);
    for last_old in busy {
        assert!(last_old < recovered + PROMISED, "{:?}", last_old - recovered);
    }
}

#[tokio::test]
async fn a_block_that_is_on_its_way_during_a_recovery_is_never_issued() {
    let cluster = Cluster::of(1).start_all().await;
    let port = cluster.addresses[&1].rsplit(':').next().unwrap().parse().unwrap();
    let proxy = crate::support::TcpProxy::to(port).await;
    let mut remote = Cluster::of(0);
    remote.addresses.insert(1, format!("127.0.0.1:{}", proxy.port()));
    let node = remote.serve(1, &[("STINT_CLUSTER__ROUND_TRIP", "500ms")]).await;
    create_orders(&node.client()).await;
    assert_eq!(draw(&node.client(), 1).await, [1]);
    proxy.slow_down(Duration::from_millis(400));
    let granted = || async { cluster.status().await.unwrap()["namespaces"][0]["granted"].as_u64() };
    let recovering = async {
        eventually("the next block is granted", || async { granted().await > Some(1_000) }).await;
        node.signal(Signal::STOP);
        last_line(&cluster.command(&["recover", "--yes"]).await, 0);
        proxy.slow_down(Duration::ZERO);
        node.signal(Signal::CONT);
    };
    let client = node.client();
    tokio::join!(draw(&client, 600), recovering);
    wait_as_promised().await;
    assert!(draw(&client, 3_000).await.iter().all(|id| *id > RESTORED));
}

#[tokio::test]
async fn recover_says_what_it_does_and_refuses_bad_input() {
    let mut cluster = Cluster::start_three().await;
    let node = cluster.serve(1, &[]).await;
    for command in ["namespaces create orders", "namespaces create invoices --compact", "patterns create t.* --compact"]
    {
        assert!(stint(&node, command).await.status.success());
    }
    for (arguments, code, reason) in [
        (&["recover"][..], 1, "without a terminal, add --yes"),
        (&["recover", "--yes", "--since", "2999-01-01T00:00:00Z"], 1, "is in the future"),
        (&["recover", "--yes", "--since", "2017-01-01T00:00:00Z"], 1, "before 2026"),
    ] {
        let line = last_line(&cluster.command(arguments).await, code);
        assert!(line.contains(reason), "{line}");
    }
    assert_eq!(next(&node).await, 1);

    let output = stint(&node, &format!("cluster recover --yes --since {}", an_hour_ago())).await;
    assert!(String::from_utf8_lossy(&output.stderr).contains("about 364 billion"), "{output:?}");
    let floor: u64 = row(&output, "orders")[2].parse().unwrap();
    assert!((363_000_000_000..365_000_000_000).contains(&floor), "{output:?}");
    assert!(next(&node).await >= 363_000_000_000, "the node that answers drops its block first");
    assert_eq!([row(&output, "invoices")[3], row(&output, "t.*")[3]], ["paused"; 2]);
    let printed = String::from_utf8_lossy(&output.stdout);
    let resume = printed.lines().find_map(|line| line.strip_prefix("  stint namespaces")).unwrap();
    assert!(stint(&node, &format!("namespaces{}", resume.replace("HIGHEST_ID_PLUS_1", "7"))).await.status.success());
    assert_eq!(stint(&node, "ids invoices").await.stdout, b"7\n");

    let leader = cluster.wait_for_leader().await;
    let followers = [leader % 3 + 1, (leader + 1) % 3 + 1];
    for member in followers {
        cluster.take(member).kill().await;
    }
    let line = last_line(&cluster.command(&["recover", "--yes"]).await, 1);
    assert!(line.contains("nothing was changed, because this needs a majority"), "{line}");
    cluster.start(followers[0], &[]).await;
    cluster.wait_for_leader().await;
    assert_eq!(stint(&node, "ids invoices").await.stdout, b"8\n");
}

#[tokio::test]
async fn after_a_restore_services_get_no_lease_until_an_operator_ends_the_wait() {
    let mut cluster = Cluster::of(1).start_all().await;
    let node = cluster.serve(1, &[]).await;
    assert!(stint(&node, "pools create java --size 8").await.status.success());
    back_up(&cluster, 1).await;
    let lease = async |node: &Program, pool| node.client().post("/api/v1/workers", &json!({ "pool": pool })).await;
    assert_eq!(lease(&node, "java").await.status, 201);
    for program in [node, cluster.take(1)] {
        program.kill().await;
    }
    restore(&cluster, 1).await;
    let cluster = cluster.start_all().await;
    let node = cluster.serve(2, &[]).await;
    for pool in ["java", "snowflake"] {
        let refused = lease(&node, pool).await;
        refused.problem(503, "unavailable");
        assert!(refused.text().contains(&format!("`stint pools set {pool} --resume`")), "{refused:?}");
    }
    assert!(stint(&node, "pools set java --resume").await.status.success());
    assert_eq!([lease(&node, "java").await.status, lease(&node, "snowflake").await.status], [201, 503]);
    last_line(&cluster.command(&["recover", "--yes"]).await, 0);
    assert_eq!(lease(&node, "java").await.status, 503, "the next loss has its own wait");
}

#[tokio::test]
async fn an_import_is_rehearsed_without_a_group_and_notices_an_old_one_with_another_authority() {
    let ((mut old, _), (new, _)) = (secured().await, secured().await);
    let node = old.serve(1, &[]).await;
    for command in ["namespaces create orders", "namespaces create invoices --compact"] {
        assert!(stint(&node, command).await.status.success());
    }
    let file = new.dir.path().join("allocators.json").display().to_string();
    last_line(&old.command(&["export", &file]).await, 0);
    let rehearsed = run(&["cluster", "import", "--dry-run", &file], &[]).await;
    assert!(last_line(&rehearsed, 0).starts_with("dry run"));
    assert!(row(&rehearsed, "orders")[2].parse::<u64>().unwrap() > RESTORED);
    assert_eq!(row(&rehearsed, "invoices"), ["invoices", "1", "1", "paused"]);
    let damaged = format!("{file}.damaged");
    std::fs::write(&damaged, std::fs::read_to_string(&file).unwrap().replace("\"floor\": 1", "\"floor\": 2")).unwrap();
    assert!(last_line(&run(&["cluster", "import", "--dry-run", &damaged], &[]).await, 1).contains("checksum"));

    let line = last_line(&new.command(&["import", &file]).await, 1);
    assert!(line.contains("the exported group still answers"), "{line}");
    for member in old.addresses.clone().into_keys() {
        old.take(member).kill().await;
    }
    last_line(&new.command(&["import", &file]).await, 0);
}

#[tokio::test]
async fn nodes_that_outlive_a_restore_use_the_new_start_of_a_namespace_that_was_created_again() {
    let mut cluster = Cluster::of(1).start_all().await;
    let nodes = [cluster.serve(1, &[]).await, cluster.serve(2, &[]).await];
    let create = async |start: u64| {
        let command = format!("namespaces create orders --ordered --stride 8 --remainder 1 --start {start}");
        eventually("the namespace is created", || async { stint(&nodes[1], &command).await.status.success() }).await;
    };
    back_up(&cluster, 1).await;
    create(1).await;
    assert_eq!(next(&nodes[0]).await, 1);
    cluster.take(1).kill().await;
    restore(&cluster, 1).await;
    let _cluster = cluster.start_all().await;
    create(9).await;
    // A node that learns of the recovery with its answer drops that ID, so there may be a gap.
    let ids = [next(&nodes[1]).await, next(&nodes[0]).await, next(&nodes[1]).await];
    assert!(ids.is_sorted_by(|earlier, later| earlier < later), "{ids:?}");
    assert_eq!(ids.map(|id| id % 8), [1; 3]);
}
