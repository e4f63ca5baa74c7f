//! Changing the members with `stint cluster`, and which changes it refuses.

use std::net::TcpListener;

use tokio::time::timeout;

use crate::support::{Cluster, DEADLINE, eventually, free_address, last_line};

/// Expects the end of a command before the minute that a change may take, for which it must not wait.
async fn without_a_timeout<T>(command: impl Future<Output = T>) -> T {
    timeout(DEADLINE, Box::pin(command)).await.expect("the command doesn't wait for a member")
}

#[tokio::test]
async fn members_are_shown_added_removed_and_led_by_command() {
    let mut cluster = Cluster::start_three().await;
    cluster.start(4, &[]).await;
    cluster.wait_for_log("4", &["run `stint cluster add 4=HOST:PORT` to add it to a cluster"]).await;
    let waiting = cluster.node(4).admin_client().get("/readyz").await;
    assert_eq!(waiting.status, 503);
    assert!(waiting.text().contains("this node is empty: run `stint cluster add 4=HOST:PORT`"), "{waiting:?}");

    let fourth = format!("4={}", cluster.addresses[&4]);
    expect_output(&cluster, &["add", &fourth], &format!("node 4 ({}) is a voter now\n", cluster.addresses[&4])).await;
    assert_eq!(cluster.node(4).admin_client().get("/readyz").await.status, 200);
    cluster.wait_for_verdict("use an odd number of voters: 4 survive no more failures than 3 would").await;

    expect_output(&cluster, &["transfer", "4"], "node 4 leads now\n").await;
    assert_eq!(cluster.wait_for_leader().await, 4);
    let gone = "node 4 is no longer a member; its number must not be used again\n";
    expect_output(&cluster, &["remove", "4"], gone).await;
    cluster.take(4).kill().await;
    cluster.wait_for_leader().await;
    let status = cluster.status().await.unwrap();
    assert_eq!(status["voters"], serde_json::json!([1, 2, 3]));
    cluster.wait_for_verdict("healthy: the group survives the loss of 1 of its 3 voters").await;

    // The number can't be used again, even with an empty directory.
    std::fs::remove_dir_all(cluster.data(4)).unwrap();
    cluster.start(4, &[]).await;
    let line = refused(&cluster, &["add", &fourth]).await;
    assert!(line.contains("number 4 was given to another data directory"), "{line}");
    assert_eq!(cluster.status().await.unwrap()["voters"], serde_json::json!([1, 2, 3]));

    let audit = cluster.audit_logs();
    for outcome in ["requested", "done", "failed"] {
        let is_entry = |line: &str| line.contains(&cluster.addresses[&4]) && line.contains(outcome);
        assert!(audit.lines().any(is_entry), "the audit log lacks `cluster add`, {outcome}: {audit}");
    }
}

#[tokio::test]
async fn a_dead_member_is_reported_even_if_nothing_is_written() {
    let mut cluster = Cluster::start_three().await;
    let follower = 1 + cluster.wait_for_leader().await % 3;
    cluster.take(follower).kill().await;
    let verdict = format!("UNHEALTHY: the group survives no further failure: voter {follower} doesn't answer\n");
    eventually("the leader reports that the member is down", || async {
        status_table(&cluster).await.ends_with(&verdict)
    })
    .await;
    // The gauge is set once a second, so it can be behind the status.
    let name = format!("stint_raft_member_silence_seconds{{member=\"{follower}\"}}");
    eventually("the leader's metrics show how long the member has been silent", || async {
        let leader = cluster.node(cluster.wait_for_leader().await);
        leader.admin_client().sample::<f64>(&name).await.is_some_and(|silence| silence > 0.5)
    })
    .await;
}

#[tokio::test]
async fn an_impossible_change_prints_one_error_line_and_changes_nothing() {
    let mut cluster = Cluster::start_three().await;
    let nobody = free_address();
    let second = cluster.addresses[&2].clone();
    for (arguments, expected) in [
        (["remove", "9"], "there is no member 9".to_owned()),
        (["transfer", "9"], "node 9 is not a voter".to_owned()),
        (["add", &format!("9={nobody}")], format!("can't connect to {nobody}: Connection refused")),
        (["add", &format!("9={second}")], format!("the node at {second} is node 2, not node 9")),
    ] {
        let line = refused(&cluster, &arguments).await;
        assert!(line.starts_with("stint: ") && line.contains(&expected), "{line}");
    }
    // A member of another cluster, and a node that is going to found one.
    let stranger = Cluster::of(1).start_all().await;
    let line = refused(&cluster, &["add", &format!("1={}", stranger.addresses[&1])]).await;
    assert!(line.contains("node 1 is a member already, at "), "{line}");
    let seventh = free_address();
    cluster.addresses.insert(7, seventh.clone());
    let peers = format!("7={seventh},8={nobody}");
    cluster.start(7, &["--bootstrap", "--peers", &peers]).await;
    let line = refused(&cluster, &["add", &format!("7={seventh}")]).await;
    assert!(line.contains("node 7 is founding a cluster: start it without --bootstrap"), "{line}");
    assert_eq!(cluster.status().await.unwrap()["members"].as_array().unwrap().len(), 3);
}

#[tokio::test]
async fn a_removal_that_would_leave_no_majority_is_refused_with_the_command_that_helps() {
    let mut cluster = Cluster::start_three().await;
    let leader = cluster.wait_for_leader().await;
    let (dead, living) = (1 + leader % 3, 1 + (leader + 1) % 3);
    cluster.take(dead).kill().await;
    // Try the leader too, because its removal is different: it would begin with a transfer of leadership.
    for node_id in [living, leader] {
        let line = without_a_timeout(refused(&cluster, &["remove", &node_id.to_string()])).await;
        let expected = format!(
            "node {dead} does not answer; start node {dead} again, or remove it first: `stint cluster remove {dead}`"
        );
        assert!(line.contains("this would stop the group permanently") && line.ends_with(&expected), "{line}");
    }
    let status = cluster.status().await.unwrap();
    assert_eq!((&status["leader"], &status["voters"]), (&leader.into(), &serde_json::json!([1, 2, 3])));

    // First the command from the error message, then the one that was refused.
    for node_id in [dead, living] {
        let gone = format!("node {node_id} is no longer a member; its number must not be used again\n");
        expect_output(&cluster, &["remove", &node_id.to_string()], &gone).await;
    }
    assert_eq!(cluster.status().await.unwrap()["voters"], serde_json::json!([leader]));
    let line = refused(&cluster, &["remove", &leader.to_string()]).await;
    assert!(line.contains("is the only voter: add another member first"), "{line}");
}

#[tokio::test]
async fn leadership_is_not_handed_to_a_member_that_does_not_answer() {
    let mut cluster = Cluster::start_three().await;
    let leader = cluster.wait_for_leader().await;
    let (dead, living) = (1 + leader % 3, 1 + (leader + 1) % 3);
    cluster.take(dead).kill().await;
    let term = cluster.status().await.unwrap()["term"].clone();
    let line = refused(&cluster, &["transfer", &dead.to_string()]).await;
    assert!(line.ends_with(&format!("node {dead} does not answer, so node {leader} remains the leader")), "{line}");
    let status = cluster.status().await.unwrap();
    assert_eq!((&status["leader"], &status["term"]), (&leader.into(), &term), "the leader and the term stay the same");
    // Without a number, leadership goes to a running member, although the failed one has the complete log.
    expect_output(&cluster, &["transfer"], "another node leads now\n").await;
    assert_eq!(cluster.wait_for_leader().await, living);
}

#[tokio::test]
async fn a_member_that_was_removed_by_mistake_is_added_again_with_the_data_it_has() {
    let cluster = Cluster::start_three().await;
    let follower = 1 + cluster.wait_for_leader().await % 3;
    let gone = format!("node {follower} is no longer a member; its number must not be used again\n");
    expect_output(&cluster, &["remove", &follower.to_string()], &gone).await;
    let address = &cluster.addresses[&follower];
    let added = format!("node {follower} ({address}) is a voter now\n");
    expect_output(&cluster, &["add", &format!("{follower}={address}")], &added).await;
    assert_eq!(cluster.status().await.unwrap()["voters"], serde_json::json!([1, 2, 3]));
}

#[tokio::test]
async fn a_member_that_hangs_does_not_hold_up_a_change() {
    let mut cluster = Cluster::start_three().await;
    // The system accepts connections to this port, but no process answers.
    let hanging = TcpListener::bind("127.0.0.1:0").unwrap();
    cluster.addresses.insert(0, hanging.local_addr().unwrap().to_string());
    without_a_timeout(expect_output(&cluster, &["transfer"], "another node leads now\n")).await;
    let leader = cluster.wait_for_leader().await;
    for follower in (1..=3).filter(|node_id| *node_id != leader) {
        cluster.take(follower).kill().await;
    }
    without_a_timeout(refused(&cluster, &["remove", &(1 + leader % 3).to_string()])).await;
}

#[tokio::test]
async fn without_a_majority_every_change_is_refused_soon_and_says_why() {
    let mut cluster = Cluster::start_three().await;
    cluster.start(4, &[]).await;
    let fourth = format!("4={}", cluster.addresses[&4]);
    let leader = cluster.wait_for_leader().await;
    for follower in (1..=3).filter(|node_id| *node_id != leader) {
        cluster.take(follower).kill().await;
    }
    let dead = (1 + leader % 3).to_string();
    for arguments in [["remove", &dead], ["add", &fourth], ["transfer", &dead]] {
        let line = without_a_timeout(refused(&cluster, &arguments)).await;
        assert!(line.contains("a majority of the voters (1, 2, 3) must run and reach each other"), "{line}");
    }
    // The failed change has no effect on the other members.
    for follower in (1..=3).filter(|node_id| *node_id != leader) {
        cluster.start(follower, &[]).await;
    }
    cluster.wait_for_leader().await;
    let status = cluster.status().await.unwrap();
    assert_eq!((&status["voters"], status["members"].as_array().unwrap().len()), (&serde_json::json!([1, 2, 3]), 3));
    expect_output(&cluster, &["add", &fourth], &format!("node 4 ({}) is a voter now\n", cluster.addresses[&4])).await;
}

async fn expect_output(cluster: &Cluster, arguments: &[&str], expected: &str) {
    let output = cluster.command(arguments).await;
    assert_eq!((output.status.code(), String::from_utf8_lossy(&output.stderr).as_ref()), (Some(0), expected));
}

async fn refused(cluster: &Cluster, arguments: &[&str]) -> String {
    let output = cluster.command(arguments).await;
    assert_eq!(output.stderr.split(|byte| *byte == b'\n').count() - 1, 1, "{output:?}");
    last_line(&output, 1)
}

async fn status_table(cluster: &Cluster) -> String {
    String::from_utf8(cluster.command(&["status"]).await.stdout).unwrap()
}

/// The key of the witness tokens is the identity of the member with the lowest number.
#[tokio::test]
async fn a_new_member_cannot_have_a_lower_number_than_all_earlier_ones() {
    let mut cluster = Cluster::of(0);
    let founder = crate::support::free_address();
    cluster.addresses.insert(5, founder.clone());
    cluster.start(5, &["--bootstrap", "--peers", &format!("5={founder}")]).await;
    cluster.wait_for_leader().await;
    for newcomer in [4, 6] {
        cluster.start(newcomer, &[]).await;
    }
    let add = async |number: u64| cluster.command(&["add", &format!("{number}={}", cluster.addresses[&number])]).await;
    let refusal = last_line(&add(4).await, 1);
    assert!(refusal.contains("lower than that of every earlier member"), "{refusal}");
    assert!(refusal.contains("such as 6"), "{refusal}");
    assert!(add(6).await.status.success());
    assert!(cluster.command(&["remove", "5"]).await.status.success());
    assert!(last_line(&add(4).await, 1).contains("such as 7"));
}
