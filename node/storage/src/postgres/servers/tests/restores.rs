//! The database is restored from a backup, or only restarted.

use stint_testbed::postgres::Postgres;

use super::rig::{Node, options, primary};

/// Has the same effect as restoring a dump: new tables with the same rows.
const RESTORE: &str = "
ALTER TABLE lanes RENAME TO lost;
CREATE TABLE lanes (LIKE lost INCLUDING ALL);
INSERT INTO lanes SELECT * FROM kept;
UPDATE settings SET value = (SELECT value FROM kept_settings) WHERE name = 'marks_kept_in';
DROP TABLE lost;
GRANT SELECT, INSERT, UPDATE, DELETE ON lanes TO app;";

fn mark(server: &Postgres, lane: u8) -> i64 {
    server.execute(&format!("SELECT mark FROM lanes WHERE lane = {lane}")).parse().unwrap()
}

/// Lets a new node use the server as its primary. Returns each source's high-water mark of used link keys afterwards.
async fn marks_after_a_check(server: &Postgres) -> [i64; 3] {
    let node = Node::start(&options(&[server], &[]), None);
    node.has_primary(server, 1).await;
    node.stop().await;
    [0, 1, 2].map(|lane| mark(server, lane))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn marks_jump_far_ahead_each_time_a_dump_is_restored() {
    let server = primary();
    server.execute("INSERT INTO lanes (lane, source, mark) VALUES (0, 'raft', 7), (1, 'redis', 100), (2, 'pg', 0)");
    for _ in 0..2 {
        assert_eq!(marks_after_a_check(&server).await, [7, 100, 0], "nothing was restored yet");
    }
    server.execute("CREATE TABLE kept AS SELECT * FROM lanes");
    server.execute("CREATE TABLE kept_settings AS SELECT value FROM settings WHERE name = 'marks_kept_in'");
    let mut issued_to = 100;
    for _ in 0..2 {
        // Simulates the link keys that a node issues before the next restore.
        server.execute("UPDATE lanes SET mark = mark + 1000 WHERE lane = 1");
        issued_to = issued_to.max(mark(&server, 1));
        server.execute(RESTORE);
        let marks = marks_after_a_check(&server).await;
        assert!(marks[1] >= issued_to && marks[1] > 1 << 28, "{marks:?} repeats keys up to {issued_to}");
        assert!(marks[0] == 7 && marks[2] > 1 << 28, "the allocators' lane doesn't jump: {marks:?}");
        assert_eq!(marks_after_a_check(&server).await, marks, "the marks jump once for all nodes");
    }
    let before = mark(&server, 1);
    server.execute("DELETE FROM settings WHERE name = 'marks_kept_in'");
    let jumped = marks_after_a_check(&server).await[1] - before;
    assert!(jumped >= 1 << 28, "a dump of an older version doesn't say where its marks were kept: {jumped}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn marks_jump_a_little_after_a_restart_because_the_volume_may_have_been_rolled_back() {
    let server = primary();
    server.execute("INSERT INTO lanes (lane, source, mark) VALUES (0, 'raft', 7), (1, 'redis', 100), (2, 'pg', 100)");
    marks_after_a_check(&server).await;
    server.crash();
    server.launch();
    let marks = marks_after_a_check(&server).await;
    let jumped = 100 + (1 << 20)..100 + (1 << 21);
    assert!(marks[0] == 7 && jumped.contains(&marks[1]) && jumped.contains(&marks[2]), "{marks:?}");
    assert_eq!(marks_after_a_check(&server).await, marks, "the marks jump once for all nodes");
}
