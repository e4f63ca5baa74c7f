//! Tokens, the shorteners' database and exports reveal a rollback of all machines. Nothing else makes the group skip.

use serde_json::{Value, json};

use super::older_data::{RESTORED, back_up, roll_back};
use crate::ids::cluster::rpc::Caller;
use crate::support::fleet::{Fleet, FleetOptions, ready};
use crate::support::rollback::Machines;
use crate::support::trio::KEY;
use crate::support::{Client, Cluster, Response, create_orders, draw, eventually, last_line, run};

const WITNESS: &str = "stint-witness";

async fn ask(client: &Client, namespace: &str, count: u64, tokens: &str) -> Response {
    client.post_with("/api/v1/ids", &[(WITNESS, tokens)], &json!({ "namespace": namespace, "count": count })).await
}

/// Returns the last ID, and the answer's tokens.
async fn get(client: &Client, namespace: &str, count: u64, tokens: &str) -> (u64, String) {
    let answer = ask(client, namespace, count, tokens).await;
    assert_eq!(answer.status, 200, "{answer:?}");
    (answer.json()["ids"].as_array().unwrap().last().unwrap().as_u64().unwrap(), answer.header(WITNESS).to_owned())
}

async fn findings(machines: &Machines) -> Vec<Value> {
    let server = format!("http://{}", machines.trio.http[0]);
    let output = run(&["doctor", "--json"], &[("STINT_SERVER", &server), ("STINT_KEY", KEY)]).await;
    let report: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    report["findings"].as_array().unwrap().clone()
}

#[tokio::test]
async fn the_operator_learns_once_what_a_token_has_revealed() {
    let mut machines = Machines::start(3).await;
    machines.take_snapshots().await;
    let admin = machines.client();
    assert_eq!(admin.post("/api/v1/namespaces", &json!({ "name": "later" })).await.status, 201);
    let (_, token) = get(&admin, "later", 1, "").await;
    let (_, other) = get(&machines.trio.client(1), "compact", 1, "").await;
    machines.roll_back(false).await;

    // The token counts although its namespace is gone.
    ask(&admin, "later", 1, &token).await.problem(404, "namespace-not-found");
    ask(&machines.trio.client(2), "compact", 1, &other).await.problem(409, "namespace-paused");
    let (id, new) = get(&machines.trio.client(1), "ordered", 1, &format!("{token}, {other}")).await;
    assert!(id > RESTORED && !new.contains(','), "{id}, {new}");
    let alarm: Value = serde_json::from_str(&machines.only_alarm("two tokens").await).unwrap();
    assert_eq!([&alarm["api_key"], &alarm["paused_namespaces"]], ["admin", "compact, periodic"]);
    let since = alarm["lost_since"].as_str().unwrap();
    assert!(since.parse::<jiff::Timestamp>().unwrap() < jiff::Timestamp::now());
    let findings = findings(&machines).await;
    assert_eq!([&findings[0]["kind"], &findings[1]["kind"]], ["rollback-noticed", "namespace-paused"]);
    assert!(findings[0]["action"].as_str().unwrap().contains(&format!("duplicates from {since}")), "{findings:?}");
    let metrics = machines.programs[2].admin_client();
    let noticed = || metrics.sample::<f64>("stint_raft_rollback_noticed_timestamp_seconds");
    eventually("the metric shows it", || async { noticed().await > Some(1e9) }).await;
}

#[tokio::test]
async fn every_route_with_ids_or_a_lease_gives_and_checks_tokens() {
    let next = async |client: &Client, headers: &[(&str, &str)]| {
        let path = "/api/v1/namespaces/plain/next";
        client.send(client.request(http::Method::POST, path, headers, axum::body::Body::empty())).await
    };
    for route in ["reserved", "router", "lease", "renewal"] {
        let mut machines = Machines::start(1).await;
        let client = machines.client();
        let lease = client.post("/api/v1/workers", &json!({})).await.json()["lease"].as_str().unwrap().to_owned();
        let call = async |token: &str| match route {
            "reserved" => next(&client, &[(WITNESS, token)]).await,
            "router" => next(&client, &[(WITNESS, token), ("origin", "https://a.example")]).await,
            "lease" => client.post_with("/api/v1/workers", &[(WITNESS, token)], &json!({})).await,
            _ => {
                let headers = [(WITNESS, token), ("content-type", "application/json")];
                let path = format!("/api/v1/workers/{lease}");
                client.send(client.request(http::Method::PATCH, &path, &headers, "{}".into())).await
            }
        };
        machines.take_snapshots().await;
        call("").await;
        let token = call("").await.header(WITNESS).to_owned();
        machines.roll_back(false).await;
        next(&client, &[]).await;
        call(&token).await;
        assert!(get(&client, "ordered", 1, "").await.0 > RESTORED, "{route}");
        machines.only_alarm(route).await;
    }
}

#[tokio::test]
async fn bad_tokens_and_power_cuts_move_nothing_and_fail_nothing() {
    let (mut machines, foreign) = (Machines::start(3).await, Machines::start(1).await);
    let client = machines.client();
    let (_, foreign) = get(&foreign.client(), "ordered", 1, "").await;
    let (mut last, first) = get(&client, "compact", 1, "").await;
    let mut latest = first.clone();
    for down_for in ["+0", "+3600", "+31536000"] {
        machines.cut_power().await;
        machines.shift_clocks(down_for.to_owned());
        machines.boot().await;
        let mut bad = vec![first.clone(), latest.clone(), "A".repeat(8_000), [first.as_str(); 60].join(",")];
        bad.extend([",, ,", "not a token", &first[..20], &format!("{first}{first}")].map(str::to_owned));
        bad.extend((8..latest.len()).step_by(3).map(|at| format!("{}_{}", &latest[..at], &latest[at + 1..])));
        for tokens in bad {
            let id;
            (id, latest) = get(&client, "compact", 1, &tokens).await;
            assert!(id == last + 1 && !latest.contains(','), "{id} after {last}, {latest} for {tokens}");
            last = id;
        }
    }
    let (_, both) = get(&client, "compact", 1, &format!("{foreign},{latest}")).await;
    assert!(both.starts_with(&format!("{foreign},")) && both.matches(',').count() == 1, "{both}");
    assert_eq!(machines.alarms(), [""; 0]);
}

#[tokio::test]
async fn a_token_of_a_copy_that_runs_beside_the_group_is_ignored_but_a_lost_recovery_is_not() {
    let mut machines = Machines::start(1).await;
    machines.take_snapshots().await;
    let copy = crate::support::Program::start(&machines.trio.dir.path().join("snapshot-0")).await;
    let (id, of_copy) = get(&copy.client(), "ordered", 1, "").await;
    assert!(id > RESTORED);
    let client = machines.client();
    let (id, token) = get(&client, "compact", 1, &of_copy).await;
    assert!(id == 1 && !token.contains(','), "{id}, {token}");
    copy.kill().await;
    std::fs::remove_dir_all(machines.trio.dir.path().join("snapshot-0")).unwrap();

    machines.take_snapshots().await;
    assert_eq!(client.post("/api/v1/cluster/recover", &json!({})).await.status, 200);
    let (recovered, token) = get(&client, "ordered", 1, &token).await;
    machines.roll_back(false).await;
    assert!(get(&client, "ordered", 1, &token).await.0 > recovered);
}

#[tokio::test]
async fn a_node_without_a_leader_issues_its_reserve_and_returns_the_token_unchecked() {
    let mut cluster = Cluster::of(1).start_all().await;
    let old = cluster.serve(1, &[]).await;
    create_orders(&old.client()).await;
    let (_, token) = get(&old.client(), "orders", 1, "").await;
    cluster.take(1).kill().await;
    let mut cluster = cluster.start_all().await;
    let node = cluster.serve(2, &[]).await;
    let id = draw(&node.client(), 1).await[0];
    cluster.take(1).kill().await;
    let (next, tokens) = get(&node.client(), "orders", 1, &token).await;
    assert!(next == id + 1 && tokens.starts_with(&format!("{token},")), "{next}, {tokens}");
}

#[tokio::test]
async fn a_node_without_a_leader_returns_a_token_of_each_leader() {
    let mut cluster = Cluster::of(1).start_all().await;
    let asked = cluster.serve(1, &[]).await;
    let created = asked.client().post("/api/v1/namespaces", &json!({ "name": "ordered", "ordered": true })).await;
    assert_eq!(created.status, 201);
    let mut tokens = Vec::new();
    for _ in 0..4 {
        let answered = async || Some(ask(&asked.client(), "ordered", 1, "").await).filter(|it| it.status == 200);
        tokens.push(stint_testbed::wait_for("an ID", answered).await.header(WITNESS).to_owned());
        cluster.take(1).kill().await;
        cluster = cluster.start_all().await;
    }
    let node = cluster.serve(2, &[]).await;
    create_orders(&node.client()).await;
    draw(&node.client(), 1).await;
    cluster.take(1).kill().await;

    let (_, returned) = get(&node.client(), "orders", 1, &tokens[..3].join(",")).await;
    for token in &tokens[..3] {
        assert!(returned.contains(token), "{token} is missing from {returned}");
    }
    let (_, returned) = get(&node.client(), "orders", 1, &tokens.join(",")).await;
    assert_eq!(returned, "", "they don't fit into an answer, so the caller must keep its own");
}

/// Rolls the disks and the clocks back. Returns a token from the start of the lost time, and one from an hour later.
async fn lose_an_hour(machines: &mut Machines) -> [String; 2] {
    machines.take_snapshots().await;
    let (_, early) = get(&machines.client(), "compact", 1, "").await;
    machines.cut_power().await;
    machines.shift_clocks("+3600".to_owned());
    machines.boot().await;
    let (_, late) = get(&machines.client(), "compact", 1, "").await;
    machines.shift_clocks("+0".to_owned());
    machines.roll_back(false).await;
    [early, late]
}

#[tokio::test]
async fn if_the_clocks_went_back_too_a_later_witness_enlarges_the_skip() {
    const GRANTED_IN_AN_HOUR: u64 = 360_000_000_000;
    let mut machines = Machines::start(3).await;
    let [early, late] = lose_an_hour(&mut machines).await;
    let client = machines.client();
    let (short_skip, _) = get(&client, "ordered", 1, &early).await;
    assert!((RESTORED..GRANTED_IN_AN_HOUR).contains(&short_skip), "{short_skip}");
    let (long_skip, _) = get(&client, "ordered", 1, &late).await;
    assert!(long_skip > GRANTED_IN_AN_HOUR, "{long_skip}");
    assert_eq!(get(&client, "ordered", 1, &format!("{early},{late}")).await.0, long_skip + 1);
}

#[tokio::test]
async fn a_caller_whose_api_key_the_rollback_has_lost_is_a_witness_on_every_route() {
    for (count, method, path) in [
        (3, "POST", "/api/v1/ids"),
        (1, "POST", "/api/v1/namespaces/plain/next"),
        (1, "POST", "/api/v1/workers"),
        (1, "PATCH", "/api/v1/workers/lease"),
    ] {
        let mut machines = Machines::start(count).await;
        let admin = machines.client();
        machines.take_snapshots().await;
        let (_, token) = get(&admin, "compact", 1, "").await;
        machines.roll_back(false).await;
        assert!(get(&admin, "ordered", 1, "").await.0 < RESTORED, "nobody knows of the rollback yet");

        let caller = admin.with_key(Some("a-key-that-is-newer-than-the-snapshot"));
        let request = caller.request(method.parse().unwrap(), path, &[(WITNESS, &token)], axum::body::Body::empty());
        let refused = caller.send(request).await;
        refused.problem(401, "unauthorized");
        assert_eq!(refused.header(WITNESS), "");
        ask(&admin, "compact", 1, "").await.problem(409, "namespace-paused");
        assert!(machines.only_alarm(path).await.contains("no valid API key"));
    }
}

#[tokio::test]
async fn without_an_api_key_only_a_token_from_an_outage_counts_and_only_once() {
    let mut machines = Machines::start(3).await;
    let [_, late] = lose_an_hour(&mut machines).await;
    let admin = machines.client();
    let refuse = async |token: &str| {
        ask(&admin.with_key(Some("an-unknown-api-key")), "plain", 1, token).await.problem(401, "unauthorized");
        get(&admin, "ordered", 1, "").await.0
    };
    assert!(refuse(&late).await < RESTORED, "the allocators were not down at that time");

    // This token is ahead by more than any single recovery skips.
    machines.take_snapshots().await;
    for _ in 0..3 {
        assert_eq!(admin.post("/api/v1/cluster/recover", &json!({})).await.status, 200);
    }
    let (_, token) = get(&admin, "ordered", 1, "").await;
    machines.roll_back(false).await;
    let recovered = refuse(&token).await;
    assert!(recovered > RESTORED);
    assert_eq!(refuse(&token).await, recovered + 1);
}

#[tokio::test]
async fn the_status_does_not_show_the_key_of_the_tokens() {
    let cluster = Cluster::of(1).start_all().await;
    let node = cluster.serve(1, &[]).await;
    let (_, _, hello) = Caller::operator(&cluster, 1).call("/member/hello", "").await;
    let hello: Value = serde_json::from_str(&hello).unwrap();
    let key = hello["incarnation"].as_str().unwrap();
    let of_api = node.client().get("/api/v1/cluster").await.json();
    let of_command = cluster.status().await.unwrap();
    assert_eq!(of_api["members"][0]["incarnation"], of_command["members"][0]["incarnation"]);
    for status in [of_api, of_command] {
        assert!(!status.to_string().contains(key), "{status}");
    }
}

#[tokio::test]
async fn shorteners_that_were_all_restarted_reveal_a_rollback_through_postgres() {
    let mut fleet = Fleet::start(FleetOptions { replicas: 0, nodes: 2, ..FleetOptions::default() }).await;
    create_orders(&fleet.client(0)).await;
    for member in 1..=3 {
        back_up(&fleet.allocators, member).await;
    }
    let stored = || fleet.primary.execute_on("stint", "SELECT value FROM settings WHERE name = 'witness'");
    let (issued, _) = get(&fleet.client(0), "orders", 100_000, "").await;
    let before = stored();
    eventually("a later token is stored", || async { stored() != before }).await;
    for node in fleet.nodes.drain(..) {
        node.kill().await;
    }
    for member in 1..=3 {
        fleet.allocators.take(member).kill().await;
        roll_back(&fleet.allocators, member).await;
    }
    // This node waits for the allocators, and would take a block as soon as they are back.
    let node = fleet.serve(3, &[("STINT_IDS__WARM", "orders")]).await;
    for member in 1..=3 {
        fleet.allocators.start(member, &[]).await;
    }
    eventually("an ID", || async {
        let answer = ask(&node.client(), "orders", 1, "").await;
        assert!(answer.status == 503 || answer.json()["ids"][0].as_u64() > Some(issued), "{answer:?}");
        answer.status == 200
    })
    .await;
    ready(&node).await;
}

#[tokio::test]
async fn an_export_replaces_no_later_one_until_the_group_has_recovered() {
    let mut cluster = Cluster::of(1).start_all().await;
    let node = cluster.serve(1, &[]).await;
    create_orders(&node.client()).await;
    back_up(&cluster, 1).await;
    draw(&node.client(), 1).await;
    let file = cluster.dir.path().join("allocators.json").display().to_string();
    for _ in 0..2 {
        last_line(&cluster.command(&["export", &file]).await, 0);
    }
    let later = std::fs::read_to_string(&file).unwrap();
    assert!(serde_json::from_str::<Value>(&later).unwrap()["applied_index"].is_u64());
    for program in [node, cluster.take(1)] {
        program.kill().await;
    }
    roll_back(&cluster, 1).await;
    let mut cluster = cluster.start_all().await;
    let line = last_line(&cluster.command(&["export", &file]).await, 1);
    assert!(line.contains("has a later state") && line.contains("IDs of orders"), "{line}");
    assert_eq!(std::fs::read_to_string(&file).unwrap(), later);
    last_line(&cluster.command(&["recover", "--yes"]).await, 0);
    last_line(&cluster.command(&["export", &file]).await, 0);
    let recovered = std::fs::read_to_string(&file).unwrap();
    assert_ne!(recovered, later);
    let time_ms = &serde_json::from_str::<Value>(&later).unwrap()["allocators"]["state"]["group"]["time_ms"];
    assert_eq!(std::fs::read_to_string(format!("{file}.{time_ms}")).unwrap(), later);

    cluster.take(1).kill().await;
    let new = Cluster::of(1).start_all().await;
    let line = last_line(&new.command(&["export", &file]).await, 1);
    assert!(line.contains("the export of another group"), "{line}");
    assert_eq!(std::fs::read_to_string(&file).unwrap(), recovered);
    last_line(&new.command(&["import", &file]).await, 0);
    last_line(&new.command(&["export", &file]).await, 0);
}
