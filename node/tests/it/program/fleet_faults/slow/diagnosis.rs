//! The doctor reports whatever keeps failing, without knowing the cause, and nothing that works.

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use serde_json::json;
use tokio::time::interval;

use crate::program::fleet_faults::diagnosis;
use crate::program::fleet_faults::{comes_to, finds, sql};
use crate::support::fleet::{Fleet, FleetOptions, create, create_eventually, ready};
use crate::support::{Client, Redis, TestNode, eventually, run_client};

/// Uses the node as a team does. Returns whether a request failed because of the server.
async fn work_fails(admin: &Client, team: &Client) -> bool {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    let name = format!("link-{}", NEXT.fetch_add(1, Ordering::Relaxed));
    let url = format!("https://example.com/{name}");
    let answers = [
        team.post_with(
            "/api/v1/links",
            &[("idempotency-key", &name)],
            &json!({ "url": url, "alias": name, "tags": ["a"] }),
        )
        .await,
        team.patch("/api/v1/links/visit-me", &json!({ "title": name })).await,
        team.get("/visit-me").await,
        team.get("/api/v1/links?q=visit&limit=1").await,
        team.get("/api/v1/links/visit-me/stats").await,
        admin.get("/api/v1/keys").await,
    ];
    answers.iter().any(|answer| answer.status.is_server_error())
}

/// Takes away the rights on every third table, one after the other.
async fn revoke_in_turn(first: usize) {
    let fleet = Fleet::small(0).await;
    sql(
        &fleet,
        "CREATE ROLE node LOGIN; GRANT ALL ON ALL TABLES IN SCHEMA public TO node;
         GRANT ALL ON ALL SEQUENCES IN SCHEMA public TO node",
    );
    let url = fleet.database_url().replace("postgres@", "node@");
    let settings = [("DATABASE_URL", &*url), ("STINT_IDS__SOURCE", "postgres")];
    let mut outages = 0;
    for table in sql(&fleet, "SELECT relname FROM pg_stat_user_tables ORDER BY 1").lines().skip(first).step_by(3) {
        // A node that has just had an outage takes longer to trust a recovery.
        let node = fleet.serve(1, &settings).await;
        ready(&node).await;
        let (admin, metrics) = (node.client(), node.admin_client());
        let team = admin.of_owner("team", &["links:read", "links:write"]).await;
        create_eventually(&team, &json!({ "url": "https://example.com/", "alias": "visit-me" })).await;
        let counted = async || metrics.sample::<u64>("stint_clicks_total{outcome=\"counted\"}").await;
        for change in [format!("REVOKE ALL ON {table} FROM node"), format!("GRANT ALL ON {table} TO node")] {
            sql(&fleet, &change);
            let (before, mut pace) = (counted().await, interval(Duration::from_millis(300)));
            let is_well = loop_until_agreed(&change, async || {
                pace.tick().await;
                let works = !work_fails(&admin, &team).await && counted().await > before;
                let is_well = diagnosis(&admin).await["status"] == "pass";
                ((works && is_well) || (!is_well && change.starts_with("REVOKE"))).then_some(is_well)
            })
            .await;
            if !is_well {
                outages += 1;
                assert!(!run_client(&node, &["doctor"]).await.status.success(), "{change}");
            }
        }
        team.delete("/api/v1/links/visit-me").await;
        node.terminate().await;
    }
    assert!(outages >= 3, "the traffic needs several of the tables");
}

async fn loop_until_agreed(change: &str, mut verdict: impl AsyncFnMut() -> Option<bool>) -> bool {
    // Retry for longer than a minute, because the doctor reports a failure for that long.
    for _ in 0..250 {
        if let Some(is_well) = verdict().await {
            return is_well;
        }
    }
    panic!("after {change}, the doctor doesn't say what happens to requests and clicks");
}

mod without_the_rights_on_any_table_either_everything_works_or_the_doctor_says_so {
    #[tokio::test]
    async fn first_third() {
        super::revoke_in_turn(0).await;
    }

    #[tokio::test]
    async fn second_third() {
        super::revoke_in_turn(1).await;
    }

    #[tokio::test]
    async fn last_third() {
        super::revoke_in_turn(2).await;
    }
}

#[tokio::test]
async fn a_tenth_of_the_creates_and_late_statistics_are_findings_but_mistakes_of_callers_are_not() {
    let fleet = Fleet::small(1).await;
    let client = fleet.client(0);
    let code = create(&client, "https://example.com/").await;
    for _ in 0..9 {
        assert!(client.try_create(&json!({ "url": "no" })).await.status.is_client_error());
    }
    finds(&client, &["All is well."]).await;
    sql(&fleet, "ALTER TABLE links ADD CONSTRAINT odd_rule CHECK (url NOT LIKE '%0')");
    for number in 0..40 {
        client.try_create(&json!({ "url": format!("https://example.com/{number}") })).await;
    }
    let said = diagnosis(&client).await;
    assert_eq!(said["summary"], "Act now: requests fail for POST /api/v1/links (4 of 40).");
    assert!(said["uses"][1]["status"] == "warn" && said.to_string().contains("odd_rule"), "{said}");

    sql(&fleet, "UPDATE click_turn SET process = 'stuck', until = now() + interval '59 s'");
    client.location(&code).await;
    comes_to(&fleet, "SELECT count(*) FROM click_queue", "1").await;
    sql(&fleet, "UPDATE click_queue SET at = at - 200000");
    finds(&client, &["statistics are 3 minutes late"]).await;
    assert_eq!(fleet.doctor(&[], &[("STINT_IDS__SOURCE", "postgres")]).await["findings"][0]["kind"], "statistics-late");
}

#[tokio::test]
async fn a_redis_cluster_that_is_down_and_a_former_primary_get_the_right_advice() {
    let fleet = Fleet::without_nodes(FleetOptions { source: "postgres", replicas: 1, ..FleetOptions::default() }).await;
    let redis = Redis::cluster();
    let url = redis.url();
    let settings = [("REDIS_URL", &*url), ("STINT_IDS__SOURCE", "postgres")];
    let node = fleet.serve(1, &settings).await;
    finds(&node.client(), &["All is well."]).await;
    redis.ask(&["CLUSTER", "DELSLOTS", "0"]);
    finds(&node.client(), &["redis-down"]).await;
    assert_eq!(fleet.doctor(&[], &settings).await["findings"][0]["kind"], "redis-down");
    // From two seconds on, the doctor also counts the failures of background tasks, which must end with the outage.
    stint_testbed::let_pass(Duration::from_secs(3)).await;
    redis.ask(&["CLUSTER", "ADDSLOTS", "0"]);
    finds(&node.client(), &["All is well."]).await;
    fleet.primary.crash();
    fleet.replicas[0].promote();
    finds(&node.client(), &["the former primary", "Don’t start it"]).await;
}

#[tokio::test]
async fn small_blocks_are_no_finding_while_new_ones_arrive() {
    let node = TestNode::start().await;
    let (client, admin) = (node.client(), node.admin());
    assert_eq!(client.post("/api/v1/namespaces", &json!({ "name": "few", "max_block": 10 })).await.status, 201);
    let sample =
        async |name| admin.sample::<f64>(&format!("stint_id_{name}{{namespace=\"few\",source=\"raft\"}}")).await;
    eventually("the IDs last only briefly", || async {
        client.post("/api/v1/ids", &json!({ "namespace": "few" })).await;
        sample("headroom_seconds").await.is_some_and(|seconds| (0.01..20.0).contains(&seconds))
    })
    .await;
    assert_eq!(diagnosis(&client).await["findings"], json!([]));
    assert_eq!(sample("refill_failing").await, Some(0.0));
}

#[tokio::test]
async fn a_wrong_port_for_the_allocators_fails_the_check_of_a_rollout_and_is_named() {
    let fleet = Fleet::small(0).await;
    let wrong = crate::support::free_address();
    let settings = [("STINT_IDS__SOURCE", "raft"), ("STINT_CLUSTER__ALLOCATORS", &wrong)];
    let node = fleet.serve(1, &settings).await;
    finds(&node.client(), &["the addresses in cluster.allocators"]).await;
    assert_eq!(node.client().get("/health").await.status, 503);
    assert!(fleet.doctor(&[], &settings).await["summary"].to_string().contains("cluster.allocators"));
}
