//! Deployments that share a Redis.

use serde_json::json;

use crate::support::fleet::{CODE_KEY, Fleet, create, followed, ready};
use crate::support::{Cluster, Program, eventually, shell};

const SOURCE: (&str, &str) = ("STINT_IDS__SOURCE", "postgres");

/// Creates a database and fills it with a shell command, in which `$PRODUCTION` is the fleet's database. Returns the
/// new database's URL.
async fn database(fleet: &Fleet, name: &str, command: &str) -> String {
    fleet.primary.execute(&format!("CREATE DATABASE {name}"));
    let url = fleet.primary.url(name);
    shell(command, fleet.allocators.dir.path(), &[("DATABASE_URL", &url), ("PRODUCTION", &fleet.database_url())]).await;
    url
}

async fn serve(fleet: &Fleet, number: u64, settings: &[(&str, &str)]) -> Program {
    trusting(fleet.serve(number, &[&[SOURCE], settings].concat()).await).await
}

/// Waits until the node is ready, and uses Redis.
async fn trusting(node: Program) -> Program {
    ready(&node).await;
    let admin = node.admin_client();
    eventually("trust in Redis", || async { admin.sample("stint_cache_trusted").await == Some(1) }).await;
    node
}

async fn clicks(node: &Program, code: &str) -> u64 {
    node.client().get(&format!("/api/v1/links/{code}/stats")).await.json()["clicks"].as_u64().unwrap()
}

fn deployment_id(fleet: &Fleet, database: &str) -> String {
    let id = fleet.primary.execute_on(database, "SELECT left(value, 12) FROM settings WHERE name = 'deployment'");
    id.trim().to_owned()
}

#[tokio::test]
async fn each_deployment_counts_its_own_clicks_also_after_redis_got_another_owner() {
    let fleet = Fleet::small(0).await;
    let first = serve(&fleet, 1, &[]).await;
    let url = database(&fleet, "other", "stint migrate").await;
    let other = serve(&fleet, 2, &[("DATABASE_URL", &url), ("STINT_CODE_KEY", &"7f".repeat(16))]).await;
    assert_eq!(fleet.redis.ask(&["GET", "st:owner"]), deployment_id(&fleet, "stint"));
    let ours = create(&first.client(), "https://example.com/a").await;
    let theirs = create(&other.client(), "https://example.com/b").await;
    for round in 0..2 {
        for sent in 1..=15 {
            for (node, code) in [(&first, &ours), (&first, &ours), (&other, &theirs)] {
                followed(&node.client(), code).await;
            }
            let sent = sent + 15 * round;
            let counted = async || [clicks(&first, &ours).await, clicks(&other, &theirs).await];
            eventually("all clicks", || async { counted().await.iter().sum::<u64>() == 3 * sent }).await;
            assert_eq!(counted().await, [2 * sent, sent]);
        }
        let take_over = "redis.call('FLUSHALL') redis.call('SET', 'st:owner', ARGV[1])";
        fleet.redis.ask(&["EVAL", take_over, "0", &deployment_id(&fleet, "other")]);
    }
}

#[tokio::test]
async fn staging_with_the_code_key_of_production_and_its_own_allocators_does_not_change_its_links() {
    let fleet = Fleet::small(1).await;
    let code = create(&fleet.client(0), "https://example.com/production").await;
    let copies = [("empty", "stint migrate"), ("dumped", r#"pg_dump "$PRODUCTION" | psql -q "$DATABASE_URL""#)];
    for (number, (name, command)) in (2..).zip(copies) {
        let (url, redis) = (database(&fleet, name, command).await, fleet.redis.url());
        let settings = [SOURCE, ("DATABASE_URL", &url), ("REDIS_URL", &redis), ("STINT_CODE_KEY", CODE_KEY)];
        let allocators = Cluster::of(1).start_all().await;
        let staging = trusting(allocators.serve_links_with(&[], number, &settings).await).await;
        staging.client().try_create(&json!({ "alias": code, "url": "https://example.com/" })).await;
        let change = json!({ "url": "https://example.com/staging" });
        assert_eq!(staging.client().patch(&format!("/api/v1/links/{code}"), &change).await.status, 200);
        let reader = trusting(allocators.serve_links_with(&[], number + 10, &settings).await).await;
        assert_eq!(followed(&reader.client(), &code).await, "https://example.com/staging");
        let production = serve(&fleet, number + 20, &[]).await;
        assert_eq!(followed(&production.client(), &code).await, "https://example.com/production", "{name}");
    }
}

#[tokio::test]
async fn an_adopted_copy_keeps_the_keys_of_its_original() {
    let mut fleet = Fleet::small(1).await;
    fleet.nodes.remove(0).kill().await;
    let url = database(&fleet, "moved", r#"pg_dump "$PRODUCTION" | psql -q "$DATABASE_URL""#).await;
    ready(&fleet.serve_with(&["--adopt-database"], 2, &[SOURCE, ("DATABASE_URL", &url)]).await).await;
    let _later = serve(&fleet, 3, &[("DATABASE_URL", &url)]).await;
    let owner = fleet.redis.ask(&["GET", "st:owner"]);
    assert_eq!(owner.len(), 12);
    assert_eq!([deployment_id(&fleet, "stint"), deployment_id(&fleet, "moved")], [owner.as_str(); 2]);
}
