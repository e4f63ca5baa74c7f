//! Nodes, migrations and moves through PgBouncer.

use serde_json::json;
use sqlx::{Connection as _, PgConnection};
use stint_testbed::pgbouncer::PgBouncer;

use crate::support::connecting::{assert_says, both_refuse, migrate, serve, stint};
use crate::support::fleet::{Fleet, FleetOptions, create, followed, ready};
use crate::support::growing::Site;
use crate::support::postgres::shared;
use crate::support::refusals::refused;
use crate::support::{Postgres, Program, eventually, last_line, shell};

const LOCKS: &str = "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'";

#[tokio::test]
async fn migrations_through_pgbouncer_wait_for_each_other_and_leave_no_lock() {
    let server = Postgres::start();
    for mode in ["session", "transaction"] {
        server.execute(&format!("CREATE DATABASE {mode}"));
        let pooler = PgBouncer::start(&server, mode).await;
        let url = format!("{}?schema=public", pooler.url(mode));
        // Hold the migration lock, so that both migrations see an empty database before either proceeds.
        let mut gate = PgConnection::connect(&server.url(mode)).await.unwrap();
        sqlx::raw_sql("SELECT pg_advisory_lock(495874305652)").execute(&mut gate).await.unwrap();
        let open = async {
            eventually("both wait for the lock", || async { server.execute(LOCKS) == "3" }).await;
            sqlx::raw_sql("SELECT pg_advisory_unlock_all()").execute(&mut gate).await.unwrap();
        };
        tokio::join!(migrate(&url, &[]), migrate(&url, &[]), open);
        assert_eq!(server.execute(LOCKS), "0");
        let again = stint("migrate", &url, &[]).await;
        assert_says(&String::from_utf8_lossy(&again.stdout), &["up to date"]);
        create(&serve(&server.url(mode), &[]).await.0.client(), "https://example.com/").await;
    }
    let pooler = PgBouncer::start(&server, "statement").await;
    assert_says(&last_line(&stint("migrate", &pooler.url("postgres"), &[]).await, 1), &["pool_mode = session"]);
}

/// Since version 1.21, PgBouncer can keep prepared statements in transaction mode, but only if it is configured to.
/// Here, it isn't.
#[tokio::test]
async fn pgbouncer_works_in_session_mode_and_is_refused_in_other_modes() {
    let fleet = Fleet::without_nodes(FleetOptions { replicas: 0, ..FleetOptions::default() }).await;
    let pooler = PgBouncer::start(&fleet.primary, "session").await;
    let node = fleet.serve(1, &[("DATABASE_URL", &pooler.url("stint"))]).await;
    ready(&node).await;
    let code = create(&node.client(), "https://example.com/pooled").await;
    assert_eq!(followed(&node.client(), &code).await, "https://example.com/pooled");
    let listed = node.client().get("/api/v1/links").await;
    assert_eq!(listed.json()["links"][0]["code"], code.as_str(), "{}", listed.text());
    for mode in ["transaction", "statement"] {
        let pooler = PgBouncer::start(&fleet.primary, mode).await;
        let url = pooler.url("stint");
        let line = refused(&fleet.allocators.allocators(), &[("DATABASE_URL", &url)]).await;
        assert!(line.contains("pool_mode = session"), "{mode}: {line}");
    }
}

#[tokio::test]
async fn odd_text_moves_through_a_pooler_to_a_fleet_without_allocators_and_the_page_leads_back() {
    let site = Site::with_allocators(0).await;
    let dev = Program::start(&site.data).await;
    let link = dev.client().create(&json!({ "url": "https://example.com/kept" })).await;
    assert_eq!(dev.terminate().await, Some(0));
    site.in_sqlite(
        "INSERT INTO audit_events (at, key_name, action, details) VALUES
         (1, 'a', 'exact', char(8, 9, 10, 11, 12, 13, 92, 46, 1)), (1, 'a', 'nul', 'a' || char(0) || 'b'),
         (1, 'a', 'invalid', CAST(x'61ff62' AS TEXT));
         INSERT INTO targets
         SELECT owner_id, unhex(substr(hex(url_hash), 1, 16) || 'ffffffffffffffff'), key FROM targets",
    )
    .await;
    let pooler = PgBouncer::start(shared(), "transaction").await;
    let source = ("STINT_IDS__SOURCE", "postgres");
    let printed = site.moved(&[source, ("DATABASE_URL", &pooler.url(site.database_name()))]).await;
    assert!(printed.contains("U+FFFD in audit_events.details (rows: 2)"), "{printed}");
    let details = site.in_postgres("SELECT encode(convert_to(details, 'UTF8'), 'hex') FROM audit_events ORDER BY id");
    assert_eq!(details, "08090a0b0c0d5c2e01\n61efbfbd62\n61efbfbd62");
    assert_eq!(
        std::fs::read_to_string(site.home().join("stint-secrets/code_key")).unwrap().trim(),
        site.read("code.key")
    );

    let node = site.serve(&[source]).await;
    ready(&node).await;
    let code = link["code"].as_str().unwrap();
    assert_eq!(node.client().location(code).await, "https://example.com/kept");
    assert_ne!(node.client().create(&json!({ "url": "https://example.com/new" })).await["code"], code);
    node.kill().await;

    let back = crate::support::commands("running/move-to-fleet.md", "go back").replace("/var/lib/stint", "new");
    shell(&back, site.home(), &[]).await;
    assert_eq!(Program::start(&site.data).await.client().location(code).await, "https://example.com/kept");
}

#[tokio::test]
async fn a_search_path_is_refused_through_pgbouncer() {
    let server = Postgres::start();
    server.execute(r#"CREATE SCHEMA "Short links""#);
    migrate(&format!("{}?schema=Short%20links", server.url("postgres")), &[]).await;
    // PgBouncer refuses a search path, or drops it.
    for settings in ["", "ignore_startup_parameters = options"] {
        let pooler = PgBouncer::start_with(&server, "session", settings).await;
        both_refuse(&format!("{}?schema=Short%20links", pooler.url("postgres")), &[], &["ALTER ROLE"]).await;
    }
}

#[tokio::test]
async fn in_transaction_mode_commits_must_wait_for_the_disk_without_the_sessions_settings() {
    let server = Postgres::start();
    migrate(&server.url("postgres"), &[]).await;
    server.execute("ALTER DATABASE postgres SET synchronous_commit = off");
    let pooler = PgBouncer::start(&server, "transaction").await;
    assert_says(&last_line(&stint("serve", &pooler.url("postgres"), &[]).await, 1), &["SET synchronous_commit = on"]);
    let pooler = PgBouncer::start(&server, "session").await;
    serve(&pooler.url("postgres"), &[]).await;
}
