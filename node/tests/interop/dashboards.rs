//! Dashboards and alerts on a real fleet under load: every panel shows data, and each alert fires when its fault
//! occurs.

mod allocators;
mod certificate;
mod clicks;
mod id_cluster;
mod proxy;

use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};
use stint_testbed::nginx::Nginx;
use stint_testbed::prometheus::{Exporter, Prometheus};
use tokio::process::Command;
use tokio::task::JoinSet;

use crate::support::fleet::{Fleet, FleetOptions, create, create_eventually, database_through};
use crate::support::{Client, Cluster, Postgres, Program, TcpProxy, free_address, in_parallel};

/// How long it may take until panels have data: recording rules and rates need several scrapes.
const FILLED_WITHIN: Duration = Duration::from_secs(90);
/// How long an alert may take to fire after its fault.
const FIRES_WITHIN: Duration = Duration::from_secs(90);
/// Half of Prometheus's scrape interval in this test.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// A recording rule that fails if there are several targets, because its vector match is many-to-many.
const FAILING_RULE: &str = "groups: [{name: own, rules: [{record: own, expr: up + on () up}]}]";
/// The alerts that the faults of a whole fleet trigger, and their severity.
const EXPECTED: [(&str, &str); 29] = [
    ("StintKeysFileBroken", "ticket"),
    ("StintCreatesSlow", "ticket"),
    ("StintIdSourceRepaired", "info"),
    ("StintIdSourceSwitched", "ticket"),
    ("StintVisitorsRefused", "ticket"),
    ("StintElectionsFrequent", "ticket"),
    ("StintNodeWithoutPrimary", "ticket"),
    ("StintPrimaryChanged", "info"),
    ("StintPrimariesDiffer", "page"),
    ("StintReplicaLag", "ticket"),
    ("StintNodeDown", "ticket"),
    ("StintQuorumAtRisk", "ticket"),
    ("StintMemberBehind", "ticket"),
    ("StintNoLeader", "page"),
    ("StintNodeNotReady", "ticket"),
    ("StintIdHeadroomLow", "page"),
    ("StintIdStalls", "ticket"),
    ("StintCreatesFailing", "page"),
    ("StintApiFailing", "ticket"),
    ("StintSnowflakeLeaseLow", "page"),
    ("StintRedisNotTrusted", "ticket"),
    ("StintRedisDown", "ticket"),
    ("StintNoPrimary", "page"),
    ("StintChangesBehind", "ticket"),
    ("StintRedirectsFailing", "page"),
    ("StintReplicaOut", "ticket"),
    ("StintNoShortener", "page"),
    ("StintShortenersFewer", "info"),
    ("StintLaneNearlyUsed", "ticket"),
    // Only a defect in the code causes the following alerts. They are tested in `dashboards/rules/tests`.
    // StintAuditViolation: the audit and the allocators' state, which both follow the same log, contradict each other.
    // StintSnapshotBehind: an allocator doesn't take snapshots. If it can't write one, it stops.
    // StintSnowflakeDiscarded: the generator uses another worker ID, or makes too many IDs in a millisecond.
];
/// The part of a query that shows 0 if there is no data. It is removed, because with it, every query would have data.
const OR_ZERO: &str = " or vector(0)";
/// Parts of queries that have data only during a problem.
const ONLY_DURING_PROBLEMS: [&str; 3] = ["ALERTS", "\"429|503\"", "\"5..\""];
/// Parts of queries that never have data in this test: links have one source of IDs, and no Snowflake ID is discarded.
const NEVER_IN_THIS_TEST: [&str; 2] = ["stint_id_source_switches_total", "stint_snowflake_discarded_total"];

/// Parts of queries whose features this fleet lacks. `id_cluster.rs` tests them.
const ONLY_IN_ID_CLUSTER: [&str; 2] = ["stint_resp_", "stint_tls_"];

/// A fleet, and a Prometheus that scrapes all its processes.
struct Watched {
    fleet: Fleet,
    prometheus: Prometheus,
    _exporters: [Exporter; 2],
}

impl Watched {
    /// A fleet whose small blocks of IDs are used up quickly.
    async fn start() -> Self {
        let mut fleet = Fleet::without_nodes(FleetOptions::default()).await;
        for number in 1..=2 {
            let node = fleet.serve(number, &[("STINT_IDS__MAX_BLOCK", "10000")]).await;
            fleet.nodes.push(node);
        }
        let snowflakes = fleet.allocators.serve(3, &[("STINT_IDS__SOURCE", "snowflake")]).await;
        fleet.nodes.push(snowflakes);
        Self::monitor(fleet).await
    }

    async fn monitor(fleet: Fleet) -> Self {
        fleet.all_ready().await;
        let postgres = format!("{}?sslmode=disable", fleet.primary.url("stint"));
        let exporters = [Exporter::of_postgres(&postgres).await, Exporter::of_redis(&fleet.redis.url()).await];
        let jobs = [
            ("stint-shortener", fleet.nodes.iter().map(target).collect()),
            ("stint-allocator", allocator_targets(&fleet.allocators)),
            ("postgres", vec![exporters[0].address.clone()]),
            ("redis", vec![exporters[1].address.clone()]),
        ];
        let prometheus = Prometheus::start(&jobs).await;
        Self { fleet, prometheus, _exporters: exporters }
    }

    /// Waits until each of these alerts fires.
    async fn wait_for_alerts(&self, names: &[&str]) {
        for name in names {
            let alert = EXPECTED.into_iter().find(|(expected, _)| expected == name).expect("EXPECTED lists the alert");
            wait_for_alert(&self.prometheus, alert, true).await;
        }
    }
}

/// The address at which Prometheus scrapes a program.
fn target(program: &Program) -> String {
    program.admin.trim_start_matches("http://").to_owned()
}

/// The addresses of a cluster's three allocators.
fn allocator_targets(cluster: &Cluster) -> Vec<String> {
    (1..=3).map(|node_id| target(cluster.node(node_id))).collect()
}

/// The queries of the wanted panels, with each panel's name. [`OR_ZERO`] is removed from queries that will have data.
fn queries(is_wanted: impl Fn(&str, &Value) -> bool) -> Vec<(String, String)> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../dashboards");
    let mut found = Vec::new();
    for name in ["overview", "ids", "data-path", "clicks"] {
        let text = std::fs::read_to_string(folder.join(format!("{name}.json"))).expect("the dashboard is there");
        let dashboard: Value = serde_json::from_str(&text).expect("a dashboard is JSON");
        let mut panels = dashboard["panels"].as_array().cloned().expect("it has panels");
        while let Some(panel) = panels.pop() {
            panels.extend(panel["panels"].as_array().cloned().unwrap_or_default());
            if !is_wanted(name, &panel) {
                continue;
            }
            for target in panel["targets"].as_array().into_iter().flatten() {
                let query = target["expr"].as_str().expect("a target has a query").replace("$__rate_interval", "15s");
                let mut query = query.replace("$job", ".*").replace("$instance", ".*");
                if !NEVER_IN_THIS_TEST.iter().any(|part| query.contains(part)) {
                    query = query.replace(OR_ZERO, "");
                }
                found.push((format!("{name}: {}", panel["title"].as_str().unwrap_or("?")), query));
            }
        }
    }
    assert!(found.len() > 10, "{} queries", found.len());
    found
}

/// Creates and follows links, draws IDs, and requests unknown codes; never returns.
async fn load(nodes: Vec<Client>) {
    let orders = json!({ "namespace": "orders", "count": 10 });
    let mut pace = tokio::time::interval(Duration::from_millis(50));
    nodes[0].post("/api/v1/namespaces", &json!({ "name": "orders" })).await;
    nodes[0].post("/api/v1/namespaces", &json!({ "name": "few", "quota": 10 })).await;
    for number in 0..u64::MAX {
        let (here, there) = (&nodes[0], &nodes[1]);
        let body = json!({ "url": format!("https://example.com/{number}") });
        let created = here.post("/api/v1/links", &body).await;
        if let Some(code) = created.json()["code"].as_str() {
            for node in [here, there] {
                node.get(&format!("/{code}")).await;
            }
        }
        if number % 20 == 0 {
            here.post("/api/v1/links", &body).await;
            there.get("/nowhere1").await;
            there.post("/api/v1/ids", &orders).await;
            there.post("/api/v1/ids", &json!({ "namespace": "few", "count": 10 })).await;
            there.post("/api/v1/links", &json!({ "url": "not a URL" })).await;
        }
        pace.tick().await;
    }
}

/// Creates links and draws IDs in large batches; never returns.
async fn use_up_ids(node: Client) {
    let mut pace = tokio::time::interval(Duration::from_millis(50));
    let links: Vec<_> =
        (0..1000).map(|n| json!({ "url": format!("https://example.com/{n}"), "reuse": false })).collect();
    let (links, orders) = (json!(links), json!({ "namespace": "orders", "count": 5000 }));
    loop {
        node.post("/api/v1/links/bulk", &links).await;
        node.post("/api/v1/ids", &orders).await;
        pace.tick().await;
    }
}

/// Sends commands to the allocators; never returns. Each command is an entry in their log, even though it changes
/// nothing. Each request also waits for two commits of the audit log, so with a slow disk, one at a time is too few.
async fn write_log_entries(node: Client) {
    let body = json!({ "name": "orders" });
    loop {
        in_parallel(8, 0..1000, |_| node.post("/api/v1/namespaces", &body)).await;
    }
}

/// Follows a code repeatedly; never returns.
async fn follow(node: Client, code: String) {
    let mut pace = tokio::time::interval(Duration::from_millis(50));
    loop {
        node.get(&format!("/{code}")).await;
        pace.tick().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_panel_has_data_and_alerts_fire_when_their_fault_occurs() {
    let mut watched = Watched::start().await;
    let clients = [0, 1].map(|node| watched.fleet.client(node));
    let mut loads = JoinSet::new();
    loads.spawn(load(clients.to_vec()));

    let mut all = queries(|_, _| true);
    all.retain(|(_, query)| !ONLY_IN_ID_CLUSTER.iter().any(|part| query.contains(part)));
    // This fleet has no nginx, and `outages.rs` tests the findings.
    all.retain(|(panel, query)| !query.starts_with("sum by (use) (rate(stint_proxy") && !panel.ends_with("wrong?"));
    let (of_trouble, of_load): (Vec<_>, Vec<_>) =
        all.into_iter().partition(|(_, query)| ONLY_DURING_PROBLEMS.iter().any(|part| query.contains(part)));
    assert!(of_trouble.len() >= ONLY_DURING_PROBLEMS.len(), "{of_trouble:?}");
    wait_for_data(&watched.prometheus, of_load).await;
    // A node reserves few IDs until it has measured its rate. So alerts may fire at first.
    for alert in EXPECTED {
        wait_for_alert(&watched.prometheus, alert, false).await;
    }

    // The load has reached the quota of a namespace.
    wait_for_alert(&watched.prometheus, ("StintNamespaceNearlyUsed", "ticket"), true).await;
    watched.fleet.replicas[0].execute_on("postgres", "SELECT pg_wal_replay_pause()");
    watched.wait_for_alerts(&["StintReplicaLag"]).await;
    watched.fleet.replicas[0].execute_on("postgres", "SELECT pg_wal_replay_resume()");

    watched.fleet.allocators.take(1).kill().await;
    loads.spawn(write_log_entries(clients[0].clone()));
    watched.wait_for_alerts(&["StintNodeDown", "StintQuorumAtRisk", "StintMemberBehind"]).await;
    watched.fleet.allocators.take(2).kill().await;
    watched.wait_for_alerts(&["StintNoLeader", "StintNodeNotReady"]).await;
    // No new blocks arrive, so the reserved IDs run out.
    loads.spawn(use_up_ids(clients[0].clone()));
    loads.spawn(use_up_ids(clients[1].clone()));
    watched.wait_for_alerts(&["StintIdHeadroomLow", "StintIdStalls", "StintCreatesFailing", "StintApiFailing"]).await;
    watched.wait_for_alerts(&["StintSnowflakeLeaseLow"]).await;
    let none_left = "min(stint_id_headroom_seconds{namespace=\"links\"}) == 0".to_owned();
    wait_for_data(&watched.prometheus, vec![("keys that are used up".to_owned(), none_left)]).await;
    wait_for_data(&watched.prometheus, of_trouble).await;

    watched.fleet.redis.kill();
    watched.wait_for_alerts(&["StintRedisNotTrusted", "StintRedisDown"]).await;
    watched.fleet.primary.crash();
    loads.spawn(follow(clients[1].clone(), "nowhere1".to_owned()));
    watched.wait_for_alerts(&["StintNoPrimary", "StintChangesBehind", "StintRedirectsFailing"]).await;
    watched.fleet.replicas.iter().for_each(Postgres::crash);
    watched.wait_for_alerts(&["StintReplicaOut"]).await;
    loads.shutdown().await;
    // `StintShortenersFewer` compares with samples from full minutes. So wait for a sample before killing the nodes.
    let before = "max_over_time(sum(up{job=\"stint-shortener\"})[1h:1m]) > 0".to_owned();
    wait_for_data(&watched.prometheus, vec![("shorteners at a full minute".to_owned(), before)]).await;
    for node in watched.fleet.nodes.drain(..) {
        node.kill().await;
    }
    watched.wait_for_alerts(&["StintNoShortener", "StintShortenersFewer"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn alerts_fire_for_faults_that_a_fleet_survives() {
    let mut fleet = Fleet::without_nodes(FleetOptions { replicas: 1, ..FleetOptions::default() }).await;
    let line = TcpProxy::to(fleet.primary.port()).await;
    let through_line = database_through(&line);
    let keys = tempfile::NamedTempFile::new().unwrap();
    let settings = [
        ("STINT_AUTH__KEYS_PATH", keys.path().to_str().unwrap()),
        ("STINT_IDS__SOURCE", "redis"),
        ("STINT_IDS__FALLBACK", "raft"),
        ("STINT_IDS__MIN_BLOCK", "10"),
        ("STINT_IDS__MAX_BLOCK", "10"),
        ("STINT_HTTP__LIMITS__FOLLOW", "10/1m"),
    ];
    // The first node has no allocators. So without Redis, it doesn't learn of a Postgres failover from the other node.
    let (mut no_allocators, redis) = (Cluster::of(0), fleet.redis.url());
    no_allocators.environment.clone_from(&fleet.allocators.environment);
    let alone = [("DATABASE_URL", &*through_line), ("REDIS_URL", &redis), ("STINT_IDS__FALLBACK", "postgres")];
    fleet.nodes =
        vec![no_allocators.serve_links(1, &[&settings[..], &alone].concat()).await, fleet.serve(2, &settings).await];
    let watched = Watched::monitor(fleet).await;
    drop(keys);
    let client = watched.fleet.client(1);
    let create_some = async |round: &str| {
        for n in 0..30 {
            create_eventually(&client, &json!({ "url": format!("https://example.com/{round}/{n}") })).await;
        }
    };
    create_some("first").await;
    // Prometheus only sees an increase if it has scraped the counter before.
    let none = "stint_id_source_repairs_total{source=\"redis\"} == 0".to_owned();
    wait_for_data(&watched.prometheus, vec![("repairs".to_owned(), none)]).await;
    watched.fleet.redis.flush();
    create_some("flushed").await;
    // As if 800 of the 880 billion codes with 7 characters were used.
    let counter = watched.fleet.redis.ask(&["KEYS", "stint:ids:*"]);
    watched.fleet.redis.ask(&["SET", &counter, "800000000000"]);
    create_some("many").await;
    watched.wait_for_alerts(&["StintIdSourceRepaired", "StintLaneNearlyUsed"]).await;

    let code = create(&client, "https://example.com/popular").await;
    let mut loads = JoinSet::new();
    loads.spawn(follow(client.clone(), code));
    watched.wait_for_alerts(&["StintVisitorsRefused"]).await;
    loads.shutdown().await;

    for _ in 0..6 {
        watched.fleet.allocators.command(&["transfer"]).await;
        watched.fleet.allocators.wait_for_leader().await;
    }
    watched.wait_for_alerts(&["StintElectionsFrequent", "StintKeysFileBroken"]).await;

    watched.fleet.redis.kill();
    create_some("no-redis").await;
    watched.wait_for_alerts(&["StintIdSourceSwitched"]).await;

    line.slow_down(Duration::from_millis(300));
    loads.spawn(load(vec![watched.fleet.client(0); 2]));
    watched.wait_for_alerts(&["StintCreatesSlow"]).await;
    loads.shutdown().await;
    line.slow_down(Duration::ZERO);

    line.cut();
    watched.wait_for_alerts(&["StintNodeWithoutPrimary"]).await;
    line.restore();
    // One node still sees only the old primary.
    watched.fleet.replicas[0].promote();
    watched.wait_for_alerts(&["StintPrimaryChanged", "StintPrimariesDiffer"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn alerts_fire_for_faults_that_do_not_affect_each_other() {
    let (cluster, fleet, server) = (allocators::start().await, clicks::start().await, Postgres::start());
    server.crash();
    server.configure("max_connections = 20\n");
    server.launch();
    let exporter = Exporter::of_postgres(&format!("{}?sslmode=disable", server.url("postgres"))).await;
    let (address, pages) = (free_address(), tempfile::tempdir().unwrap());
    proxy::report_expired_certificate(pages.path()).await;
    let nginx = Nginx::serve(&address, pages.path()).await;
    let jobs = [
        ("stint-allocator", allocator_targets(&cluster)),
        ("stint-shortener", vec![target(&fleet.nodes[0])]),
        ("postgres", vec![exporter.address.clone()]),
        ("nginx", vec![address]),
    ];
    let prometheus = Prometheus::start_with(&jobs, FAILING_RULE).await;
    // Prometheus only sees an increase if it has scraped the counter before.
    let are_up = "count(up == 1) == 7 and on () max(pg_settings_max_connections) == 20".to_owned();
    wait_for_data(&prometheus, vec![("targets".to_owned(), are_up)]).await;

    let _commands = allocators::fail(&cluster).await;
    clicks::fail(&fleet).await;
    let url = server.url("postgres");
    let sleep = || Command::new("psql").args(["-X", "-c", "SELECT pg_sleep(300)", &url]).kill_on_drop(true).spawn();
    let _sleeping: Vec<_> = (0..18).map(|_| sleep().expect("PostgreSQL is installed: `make tools`")).collect();
    wait_for_alert(&prometheus, ("StintCertificateEnds", "page"), true).await;
    drop(nginx);
    for alert in [
        "StintRulesFailing",
        "StintWorkerIdsLow",
        "StintStampsRefused",
        "StintAllocatorSlow",
        "StintClicksMovedAside",
        "StintClicksBacklog",
        "StintStatisticsLate",
        "StintClicksShed",
        "StintDatabaseConnectionsLow",
    ] {
        wait_for_alert(&prometheus, (alert, "ticket"), true).await;
    }
    wait_for_alert(&prometheus, ("StintProxyDown", "page"), true).await;
}

/// Waits until each of these panels' queries has a finite value.
async fn wait_for_data(prometheus: &Prometheus, mut waiting: Vec<(String, String)>) {
    let mut looks = tokio::time::interval(CHECK_INTERVAL);
    let until = tokio::time::Instant::now() + FILLED_WITHIN;
    while !waiting.is_empty() && tokio::time::Instant::now() < until {
        let mut empty = Vec::new();
        for (panel, query) in waiting {
            let values = prometheus.query(&query).await.unwrap_or_else(|error| panic!("{panel}: {query}: {error}"));
            if !values.iter().any(|value| value.is_finite()) {
                empty.push((panel, query));
            }
        }
        waiting = empty;
        looks.tick().await;
    }
    assert!(waiting.is_empty(), "panels without data: {waiting:#?}");
}

/// Waits until an alert fires, or stops firing.
async fn wait_for_alert(prometheus: &Prometheus, (alert, severity): (&str, &str), fires: bool) {
    let (began, mut looks) = (tokio::time::Instant::now(), tokio::time::interval(CHECK_INTERVAL));
    while prometheus.firing().await.iter().any(|(name, how)| name == alert && how == severity) != fires {
        let firing = prometheus.firing().await;
        assert!(began.elapsed() < FIRES_WITHIN, "{alert} ({severity}) should fire: {fires}; firing now: {firing:?}");
        looks.tick().await;
    }
}
