//! What `stint move` refuses. A refusal leaves the directory as it was, so that `stint dev` can start again.

use serde_json::json;

use crate::support::fleet::ready;
use crate::support::growing::{Site, created};
use crate::support::postgres::shared;
use crate::support::{Cluster, Program, free_address, last_line, run};

impl Site {
    pub(super) async fn refuses(&self, settings: &[(&str, &str)], reason: &str) {
        let before = self.files().await;
        let line = last_line(&self.mover(settings).output().await.unwrap(), 1);
        assert!(line.contains(reason), "expected {reason:?} in: {line}");
        assert_eq!(self.files().await, before, "{reason}");
    }
}

#[tokio::test]
async fn a_mistake_in_the_settings_or_an_unknown_schema_is_refused_before_the_mark() {
    let site = Site::with_allocators(1).await;
    site.fill().await;
    let dev = Program::start(&site.data).await;
    assert!(last_line(&site.mover(&[]).output().await.unwrap(), 1).contains("in use by another process"));
    assert_eq!(dev.terminate().await, Some(0));

    let nobody = free_address();
    site.refuses(&[("DATABASE_URL", &format!("postgres://postgres@{nobody}/stint"))], &nobody).await;
    site.refuses(&[("STINT_CODE_KEY", &"ab".repeat(16))], "fingerprint").await;
    site.refuses(&[("STINT_CLUSTER_SECRET", "another-secret-than-that-of-the-tests")], "allocators").await;

    for (change, unknown, undo) in [
        ("CREATE TABLE notes (text TEXT)", "the table notes", "DROP TABLE notes"),
        ("ALTER TABLE links ADD note TEXT", "the column links.note", "ALTER TABLE links DROP note"),
        ("UPDATE links SET owner_id = 1 << 40", "links.owner_id", "UPDATE links SET owner_id = 1"),
    ] {
        site.in_sqlite(change).await;
        site.refuses(&[], unknown).await;
        site.in_sqlite(undo).await;
    }

    let role = format!("{}_mover", site.database_name());
    shared().execute(&format!("CREATE ROLE {role} LOGIN"));
    site.in_postgres(&format!("GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO {role}"));
    let as_role = site.database.replace("postgres@", &format!("{role}@"));
    site.refuses(&[("DATABASE_URL", &as_role)], "can't set the sequence").await;
    site.in_postgres(&format!("GRANT UPDATE ON ALL SEQUENCES IN SCHEMA public TO {role}"));

    let saved = site.home().join("stint-secrets/code_key");
    std::fs::create_dir(saved.parent().unwrap()).unwrap();
    std::fs::write(&saved, "ab".repeat(16)).unwrap();
    site.refuses(&[], "contains another code key").await;
    std::fs::remove_file(saved).unwrap();
    site.moved(&[("DATABASE_URL", &as_role)]).await;
}

#[tokio::test]
async fn a_fleet_that_was_only_started_is_accepted_but_no_used_one_and_no_second_one() {
    let (site, used) = tokio::join!(Site::with_allocators(1), Site::with_allocators(1));
    site.fill().await;
    used.fill().await;
    let mut nodes = Vec::new();
    for fleet in [&site, &used] {
        assert!(run(&["migrate"], &[("DATABASE_URL", &fleet.database)]).await.status.success());
        nodes.push(fleet.serve(&[("STINT_CODE_KEY", &"ab".repeat(16))]).await);
    }
    let (other, node) = (nodes.pop().unwrap(), nodes.pop().unwrap());
    tokio::join!(ready(&node), ready(&other));
    other.client().create(&json!({ "url": "https://example.com/other" })).await;
    created(&other.client(), "namespaces", json!({ "name": "theirs" })).await;
    other.kill().await;
    assert_eq!(node.client().get("/unknown").await.status, 404);
    site.refuses(&[], "stop every `stint serve`").await;
    assert_eq!(node.terminate().await, Some(0));

    let (empty, theirs) = (Site::with_allocators(0).await, used.cluster.allocators());
    let their_allocators = ("STINT_CLUSTER__ALLOCATORS", theirs.as_str());
    site.refuses(&[("DATABASE_URL", &used.database)], "has other data").await;
    site.refuses(&[their_allocators], "with the allocators").await;
    site.refuses(&[("DATABASE_URL", &empty.database), their_allocators], "use a new group").await;

    site.moved(&[]).await;
    site.refuses(&[("DATABASE_URL", &empty.database)], "this is another one").await;
    site.refuses(&[their_allocators], "check --allocators").await;
    used.refuses(&[("DATABASE_URL", &site.database)], "another move").await;
    let without_allocators = Site { cluster: Cluster::of(0), database: empty.database, data: used.data.clone() };
    without_allocators.refuses(&[("STINT_IDS__SOURCE", "postgres")], "only allocators can keep").await;

    let node = site.serve(&[]).await;
    ready(&node).await;
    assert_eq!(node.client().location("kept").await, "https://example.com/kept");
    node.client().create(&json!({ "url": "https://example.com/new" })).await;
}
