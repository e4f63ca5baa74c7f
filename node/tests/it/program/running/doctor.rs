//! `stint doctor` with wrong settings, and the other ways in which Stint names the cause of a failure.

use serde_json::json;

use crate::support::fleet::{Fleet, FleetOptions, create_eventually};
use crate::support::{Browser, Cluster, Program, Redis, countries, eventually, faults, run};

#[tokio::test]
async fn the_doctor_names_each_wrong_setting_and_changes_nothing() {
    let mut fleet = Fleet::without_nodes(FleetOptions { replicas: 0, ..FleetOptions::default() }).await;
    let state = async |fleet: &Fleet| {
        let rows = fleet
            .primary
            .execute_on("stint", "SELECT xmin, name FROM settings UNION ALL SELECT xmin, source FROM lanes");
        (rows, fleet.redis.ask(&["DBSIZE"]), fleet.allocators.status().await.unwrap()["namespaces"].clone())
    };
    let before = state(&fleet).await;
    eventually("a new deployment is well", || async { fleet.doctor(&[], &[]).await["status"] == "pass" }).await;
    assert_eq!(state(&fleet).await, before);
    fleet.nodes.push(fleet.serve(1, &[]).await);
    create_eventually(&fleet.client(0), &json!({ "url": "https://example.com/" })).await;

    fleet.primary.execute("CREATE ROLE reader LOGIN IN ROLE pg_read_all_data");
    let as_role = |role: &str| fleet.database_url().replace("postgres@", role);
    let (locked, evicting) = (Redis::start(), Redis::start_with("maxmemory-policy allkeys-lru"));
    locked.ask(&["CONFIG", "SET", "requirepass", "another"]);
    let others = Cluster::of(1).start_all().await;
    let [good, useless] = ["DE", "Some Network"].map(|country| {
        let file = others.dir.path().join(country);
        std::fs::write(&file, countries::file(&[(9, country)])).unwrap();
        file.display().to_string()
    });
    for (name, value, status, words) in [
        ("DATABASE_URL", as_role("nobody@"), "fail", "correct the user"),
        ("DATABASE_URL", as_role("reader@"), "fail", "GRANT"),
        ("DATABASE_URL", fleet.primary.url("postgres"), "fail", "run `stint migrate`"),
        ("STINT_CODE_KEY", "f".repeat(32), "fail", "start with the key that was used first"),
        ("STINT_CLUSTER__ALLOCATORS", others.allocators(), "fail", "were issued by the allocator"),
        ("STINT_DATABASE__POOL_SIZE", "1000".to_owned(), "warn", "1 × 1001 connections"),
        ("REDIS_URL", locked.url(), "fail", "it requires a password"),
        ("REDIS_URL", evicting.url(), "warn", "volatile-lru"),
        ("STINT_CLICKS__COUNTRY_DATABASE", useless, "warn", "yields no countries"),
        ("STINT_CLICKS__COUNTRY_DATABASE", good, "pass", "All is well."),
    ] {
        let said = fleet.doctor(&[], &[(name, &value)]).await;
        let text = said.to_string();
        assert!(
            said["status"] == status && text.contains(words) && !text.contains("promote"),
            "{name}={value}: {said}"
        );
    }
}

#[tokio::test]
async fn the_doctor_examines_allocators_alone_and_finds_a_wrong_clock() {
    let mut cluster = Cluster::of(3);
    std::fs::write(cluster.dir.path().join(faults::CLOCK_JUMPS), "").unwrap();
    cluster.start_with(3, &faults::environment(cluster.dir.path()).await).await;
    let cluster = cluster.start_all().await;
    let expected = format!("Everything works, but the clock of {} differs", cluster.addresses[&3]);
    eventually(&expected, || async {
        let output = run(&["doctor", "--allocators", &cluster.allocators()], &cluster.environment()).await;
        output.status.code() == Some(2) && output.stdout.starts_with(expected.as_bytes())
    })
    .await;
}

#[tokio::test]
async fn without_servers_the_doctor_asks_the_local_node_with_its_saved_key() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("data");
    let program = Program::start(&data).await;
    let address = program.base.replace("http://", "");
    let settings = [("STINT_HTTP__LISTEN", &*address), ("STINT_CLUSTER__DATA_DIR", data.to_str().unwrap())];
    eventually("all is well", || async { run(&["doctor"], &settings).await.stdout.starts_with(b"All is well.") }).await;
    program.kill().await;
    let output = run(&["doctor"], &settings).await;
    assert!(
        output.status.code() == Some(1) && String::from_utf8_lossy(&output.stderr).contains("can't be reached"),
        "{output:?}"
    );
}

#[tokio::test]
async fn failed_sign_ins_and_tasks_are_counted_and_a_slow_report_is_called_slow() {
    let fleet = Fleet::small(1).await;
    let (client, admin) = (fleet.client(0), fleet.nodes[0].admin_client());
    let wrong = [
        ("wrong-key", [("key", "stint_nothing"), ("next", "")]),
        ("wrong-password", [("address", "a@example.com"), ("password", "x")]),
    ];
    for (reason, fields) in wrong {
        assert_eq!(Browser::new(&client).submit("/login", &fields).await.status, 401);
        assert_eq!(admin.sample(&format!("stint_sign_in_failures_total{{reason=\"{reason}\"}}")).await, Some(1));
    }
    let damage = "ALTER TABLE search_queue RENAME TO gone; ALTER TABLE click_days RENAME TO days;
                  CREATE VIEW click_days AS SELECT * FROM days WHERE (SELECT pg_sleep(9)::text) = ''";
    fleet.primary.execute_on("stint", damage);
    let failures = || admin.sample("stint_task_failures_total{task=\"search-index\"}");
    eventually("the index fails", || async { failures().await > Some(0) }).await;
    let detail = client.get("/api/v1/stats").await.problem(503, "unavailable");
    assert!(detail.contains("too long"), "{detail}");
}

#[tokio::test]
async fn a_running_node_names_trouble_that_a_failover_would_not_cure() {
    let fleet = Fleet::without_nodes(FleetOptions { replicas: 1, synchronous: true, ..FleetOptions::default() }).await;
    fleet.primary.execute("CREATE ROLE node LOGIN SUPERUSER");
    let node = fleet.serve(1, &[("DATABASE_URL", &fleet.database_url().replace("postgres@", "node@"))]).await;
    let client = node.client();
    let finds = async |kind: &str| {
        eventually(kind, || async { client.get("/api/v1/diagnosis").await.json()["findings"][0]["kind"] == kind })
            .await;
    };
    create_eventually(&client, &json!({ "url": "https://example.com/" })).await;
    client.post("/api/v1/namespaces", &json!({ "name": "few", "quota": 1 })).await;
    client.post("/api/v1/ids", &json!({ "namespace": "few" })).await;
    finds("namespace-used-up").await;
    fleet.primary.execute("ALTER ROLE node NOLOGIN");
    finds("cannot-start").await;
    fleet.primary.execute("ALTER ROLE node LOGIN");
    fleet.primary.pause();
    finds("primary-too-slow").await;
    fleet.primary.resume();
    fleet.replicas[0].promote();
    finds("second-primary").await;
    let said = fleet.doctor(&[], &[("DATABASE_URL", &fleet.primary.url("stint"))]).await;
    assert_eq!(said["findings"][0]["kind"], "primary-replaced", "{said}");
}
