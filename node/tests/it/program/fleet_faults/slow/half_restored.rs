//! A database that has all its tables, but not all triggers and indexes.

use crate::program::fleet_faults::{finds, sql};
use crate::support::connecting::{assert_says, both_refuse, migrate, serve, stint};
use crate::support::fleet::{Fleet, create, ready, reports};
use crate::support::{commands, eventually, last_line, shell};

async fn doctor(fleet: &Fleet) -> String {
    let said = stint("doctor", &fleet.database_url(), &[]).await.stdout;
    String::from_utf8(said).unwrap().split_whitespace().collect::<Vec<_>>().join(" ")
}

#[tokio::test]
async fn an_interrupted_restore_is_named_and_the_manual_completes_it() {
    let fleet = Fleet::small(0).await;
    let (url, port) = (fleet.database_url(), fleet.primary.port().to_string());
    let environment = [("PGHOST", "127.0.0.1"), ("PGPORT", &port), ("PGUSER", "postgres")];
    let run = async |commands: &str| shell(commands, fleet.allocators.dir.path(), &environment).await;
    run("pg_dump -Fc -f stint.dump stint && dropdb --force stint && createdb stint &&
         pg_restore -d stint --section=pre-data stint.dump")
    .await;
    assert_says(&String::from_utf8_lossy(&stint("migrate", &url, &[]).await.stderr), &["restore the dump again"]);
    run("pg_restore -d stint --section=data stint.dump").await;
    assert!(!doctor(&fleet).await.contains("Redirects Works"));
    for said in [last_line(&stint("migrate", &url, &[]).await, 1), doctor(&fleet).await] {
        assert_says(&said, &["16 triggers", "links.queue_new_links", "aliases_pkey", "restore the dump again"]);
        assert_says(&said, &["no node can start", "9 foreign keys", "api_keys.made_by"]);
    }

    run("pg_restore -l stint.dump | grep -E ' (INDEX|CONSTRAINT) ' >list && pg_restore -d stint -L list stint.dump")
        .await;
    both_refuse(&url, &[], &["no node can start", "lacks 16 triggers", "domains.note_changed_domains"]).await;
    // A node that starts before its database can't check it yet.
    fleet.primary.crash();
    let node = fleet.serve(1, &[("STINT_IDS__SOURCE", "postgres")]).await;
    fleet.primary.launch();
    reports(&node, "lacks 16 triggers").await;

    run(&commands("running/backup.md", "complete a restore")).await;
    assert_eq!(migrate(&url, &[]).await, "");
    ready(&node).await;

    // A node that runs already goes on, and the manual's commands let the search catch up.
    let client = node.client();
    sql(&fleet, "DROP TRIGGER queue_new_links ON links");
    finds(&client, &["Act soon: no node can start", "lacks 1 trigger"]).await;
    let code = create(&client, "https://example.com/meanwhile").await;
    assert_eq!(client.location(&code).await, "https://example.com/meanwhile");
    run(&commands("running/backup.md", "complete a restore")).await;
    eventually("the search", || async { client.get("/api/v1/links?q=meanwhile").await.text().contains(&code) }).await;
}

#[tokio::test]
async fn a_missing_unique_index_stops_a_start_and_another_index_only_warns() {
    let fleet = Fleet::small(0).await;
    let url = fleet.database_url();
    sql(&fleet, "DROP INDEX links_by_time");
    assert_says(&migrate(&url, &[]).await, &["lacks 1 index (links_by_time)"]);
    let (node, _log) = serve(&url, &[]).await;
    create(&node.client(), "https://example.com/").await;
    sql(&fleet, "ALTER TABLE aliases DROP CONSTRAINT aliases_pkey");
    both_refuse(&url, &[], &["no node can start", "aliases_pkey"]).await;
}

#[tokio::test]
async fn disabled_triggers_and_invalid_indexes_have_a_cure_and_an_operators_own_are_ignored() {
    let fleet = Fleet::small(0).await;
    sql(
        &fleet,
        "CREATE INDEX mine ON links (title); ALTER INDEX links_pkey RENAME TO renamed;
         UPDATE pg_index SET indisvalid = false WHERE indexrelid IN ('mine'::regclass, 'links_by_time'::regclass);
         ALTER TABLE links DISABLE TRIGGER erase_notes, ENABLE REPLICA TRIGGER stop_sharing",
    );
    let found = "2 disabled triggers (links.erase_notes, links.stop_sharing) and 1 invalid index (links_by_time)";
    assert_says(&doctor(&fleet).await, &[found]);
    let refusal = last_line(&stint("migrate", &fleet.database_url(), &[]).await, 1);
    sql(&fleet, refusal.split('`').nth(1).unwrap());
    assert_eq!(migrate(&fleet.database_url(), &[]).await, "");
    sql(&fleet, "ALTER DATABASE stint SET session_replication_role = replica");
    assert_says(&doctor(&fleet).await, &["turns all triggers off"]);
}
