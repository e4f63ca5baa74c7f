//! Dumps, bloat, and unusual settings of Postgres.

use std::process::Stdio;
use std::time::Duration;

use serde_json::json;
use sqlx::{Connection as _, PgConnection};
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::time::timeout;

use crate::program::fleet_faults::{comes_to, finds, sql};
use crate::support::connecting::{assert_says, migrate, serve, stint};
use crate::support::fleet::{Fleet, create, ready};
use crate::support::{DEADLINE, Postgres, away_from_midnight, command, eventually, in_parallel, last_line};

/// Holds a snapshot and a lock, as `pg_dump` does.
async fn begin_dump(url: &str) -> PgConnection {
    let mut dump = PgConnection::connect(&format!("{url}?application_name=pg_dump")).await.unwrap();
    sqlx::raw_sql("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM links").execute(&mut dump).await.unwrap();
    dump
}

#[tokio::test]
async fn a_migration_names_the_dump_that_blocks_it_and_lets_others_pass() {
    let server = Postgres::start();
    let url = server.url("postgres");
    let mut node = PgConnection::connect(&url).await.unwrap();
    // The next migration adds a column to `links`.
    stint_storage::migrations::postgres().run_to(17, &mut node).await.unwrap();
    let dump = begin_dump(&url).await;
    let mut migration =
        command(&["migrate"]).env("DATABASE_URL", &url).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(migration.stderr.take().unwrap()).lines();
    let said = timeout(DEADLINE, lines.next_line()).await.unwrap().unwrap().unwrap();
    assert_says(&said, &["migration 18 waits for pg_dump (pid "]);
    sqlx::raw_sql("BEGIN; LOCK links IN ROW EXCLUSIVE MODE NOWAIT; COMMIT").execute(&mut node).await.unwrap();
    drop(dump);
    assert!(timeout(DEADLINE, migration.wait()).await.unwrap().unwrap().success());
}

#[tokio::test]
async fn latin1_is_refused_and_escaped_bytes_work() {
    let server = Postgres::start();
    server.execute("CREATE DATABASE narrow ENCODING 'LATIN1' LOCALE 'C' TEMPLATE template0");
    let narrow = server.url("narrow");
    assert_says(&last_line(&stint("migrate", &narrow, &[]).await, 1), &["LATIN1", "ENCODING 'UTF8'"]);
    stint_storage::migrations::postgres().run(&mut PgConnection::connect(&narrow).await.unwrap()).await.unwrap();
    assert_says(&migrate(&narrow, &[]).await, &["warning", "LATIN1"]);
    assert_says(&String::from_utf8_lossy(&stint("doctor", &narrow, &[]).await.stdout), &["LATIN1"]);

    server.execute("ALTER DATABASE postgres SET bytea_output = escape");
    migrate(&server.url("postgres"), &[]).await;
    create(&serve(&server.url("postgres"), &[]).await.0.client(), "https://example.com/").await;
}

#[tokio::test]
async fn counting_does_not_read_the_empty_pages_that_a_dump_has_left_in_the_queue() {
    let fleet = Fleet::small(0).await;
    sql(
        &fleet,
        "ALTER TABLE click_queue SET (autovacuum_enabled = false);
         INSERT INTO click_queue (at, clicks, part, cost, counts)
         SELECT 1, 0, 0, 1, repeat('x', 1900)::bytea FROM generate_series(1, 8000);
         DELETE FROM click_queue",
    );
    sql(&fleet, "VACUUM ANALYZE click_queue");
    let blocks = async || {
        comes_to(&fleet, "SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'client backend'", "1").await;
        let read = "SELECT heap_blks_read + heap_blks_hit FROM pg_statio_user_tables WHERE relname = 'click_queue'";
        sql(&fleet, read).parse::<u32>().unwrap()
    };
    let before = blocks().await;
    let (node, _log) = serve(&fleet.database_url(), &[]).await;
    node.client().location(&create(&node.client(), "https://example.com/").await).await;
    comes_to(&fleet, "SELECT max(clicks) FROM click_totals", "1").await;
    node.terminate().await;
    let read = blocks().await - before;
    assert!((1..500).contains(&read), "{read} of 2,000 blocks");
}

#[tokio::test]
async fn during_a_dump_old_rows_are_read_once_and_the_doctor_names_the_snapshot() {
    away_from_midnight(0).await;
    let fleet = Fleet::small(0).await;
    sql(
        &fleet,
        "INSERT INTO click_quarters (key, clicks, bots, quarter)
         SELECT 7, 1, 0, (TODAY - 3) * 96 - age FROM generate_series(1, 9000) AS age UNION SELECT 7, 1, 0, TODAY * 96;
         INSERT INTO click_days (key, clicks, day) VALUES (7, 1, TODAY - 50);
         INSERT INTO click_chunks SELECT md5((span % 3)::text)::uuid, span, 1, 1, 1 FROM generate_series(1, 9000) span",
    );
    let _dump = begin_dump(&fleet.database_url()).await;
    sql(&fleet, "DO 'BEGIN FOR n IN 0..100000 LOOP PERFORM txid_current(); COMMIT; END LOOP; END'");
    let (node, _log) = serve(&fleet.database_url(), &[("STINT_CLICKS__KEEP_QUARTER_HOUR_DAYS", "3")]).await;
    finds(&node.client(), &["old-snapshot", "pg_dump (pid "]).await;
    // This query uses no index, so that it doesn't affect the index statistics checked below.
    comes_to(
        &fleet,
        "SELECT sum(bots + 1) FROM (SELECT bots FROM click_quarters UNION ALL SELECT at FROM click_chunks) AS kept",
        "1",
    )
    .await;
    assert_eq!(sql(&fleet, "SELECT count(*) FROM click_days"), "1");
    node.terminate().await;
    let read = "SELECT sum(idx_tup_read) BETWEEN 18000 AND 40000 FROM pg_stat_user_indexes
                WHERE relname IN ('click_quarters', 'click_chunks')";
    comes_to(&fleet, read, "t").await;
}

#[tokio::test]
async fn a_long_transaction_in_another_database_is_named_as_the_cause_of_an_old_snapshot() {
    let fleet = Fleet::small(0).await;
    let url = fleet.primary.url("postgres");
    let mut other = PgConnection::connect(&format!("{url}?application_name=billing")).await.unwrap();
    sqlx::raw_sql("BEGIN; CREATE TABLE invoices ()").execute(&mut other).await.unwrap();
    sql(&fleet, "DO 'BEGIN FOR n IN 0..100000 LOOP PERFORM txid_current(); ROLLBACK; END LOOP; END'");
    let said = fleet.doctor(&[], &[("STINT_IDS__SOURCE", "postgres")]).await;
    assert_says(&said["findings"].to_string(), &["old-snapshot", "billing (pid ", "database postgres)"]);
}

#[tokio::test]
async fn with_sequences_behind_their_rows_edits_reach_all_nodes_and_the_doctor_has_the_cure() {
    let fleet = Fleet::small(0).await;
    // The first edits get numbers below all rows, and later ones get numbers that are taken.
    sql(
        &fleet,
        "INSERT INTO changes (seq, key, version) OVERRIDING SYSTEM VALUE SELECT generate_series(3, 500), 1, 0;
         INSERT INTO owners VALUES (2, 'shop')",
    );
    let settings = [("STINT_IDS__SOURCE", "postgres")];
    let nodes = in_parallel(2, [1, 2], |number| fleet.serve(number, &settings)).await;
    in_parallel(2, &nodes, ready).await;
    let (editor, visitor) = (nodes[0].client(), nodes[1].client());
    let codes =
        in_parallel(1, 0..4, async |number| create(&editor, &format!("https://example.com/{number}")).await).await;
    in_parallel(4, &codes, async |code| {
        for url in ["https://example.com/second", "https://example.com/third"] {
            visitor.location(code).await;
            assert_eq!(editor.patch(&format!("/api/v1/links/{code}"), &json!({ "url": url })).await.status, 200);
            eventually("the other node knows the edit", || async { visitor.location(code).await == url }).await;
        }
    })
    .await;
    finds(&editor, &["behind the rows of changes, owners"]).await;
    let cure = async || {
        let said = fleet.doctor(&[], &settings).await["findings"].to_string();
        said.split(['“', '”']).find(|part| part.starts_with("SELECT setval")).map(str::to_owned)
    };
    sql(&fleet, &cure().await.unwrap());
    assert_eq!(cure().await, None);
    sql(&fleet, "ALTER SEQUENCE owners_id_seq RESTART WITH 3");
    assert_eq!(cure().await, None, "the sequence is unused, but ahead");
}

#[tokio::test]
async fn edits_reach_all_nodes_after_the_change_record_has_begun_again() {
    let fleet = Fleet::small(2).await;
    let (editor, visitor) = (fleet.client(0), fleet.client(1));
    let code = create(&editor, "https://example.com/").await;
    visitor.location(&code).await;
    let restart = "TRUNCATE changes RESTART IDENTITY";
    for (number, accident) in ["SELECT setval('changes_seq_seq', 500)", restart, restart].into_iter().enumerate() {
        sql(&fleet, accident);
        let url = format!("https://example.com/{number}");
        assert_eq!(editor.patch(&format!("/api/v1/links/{code}"), &json!({ "url": url })).await.status, 200);
        let known = eventually("the other node knows the edit", || async { visitor.location(&code).await == url });
        // A new node keeps a link for 30 s.
        timeout(Duration::from_secs(15), known).await.unwrap();
    }
}

#[tokio::test]
async fn silent_sessions_of_dead_machines_do_not_count_as_nodes() {
    let fleet = Fleet::small(0).await;
    let _dead = in_parallel(3, 0..3, async |_| {
        let mut session = PgConnection::connect(&fleet.database_url()).await.unwrap();
        sqlx::raw_sql("/* stint check */ SELECT").execute(&mut session).await.map(|_| session).unwrap()
    })
    .await;
    comes_to(&fleet, "SELECT count(*) FROM pg_stat_activity WHERE state_change < now() - interval '5s'", "3").await;
    let said = fleet.doctor(&[], &[("STINT_IDS__SOURCE", "postgres"), ("STINT_DATABASE__POOL_SIZE", "999")]).await;
    assert_says(&said.to_string(), &["may open 1 × 1000 connections"]);
}
