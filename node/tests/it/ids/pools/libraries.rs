//! The manual's steps for moving from a Snowflake library, beside a generator with that library's layout.

use std::collections::HashSet;

use serde_json::{Value, json};

use super::{SNOWFLAKES, TWITTER_MS, WORKERS, as_documented, snowflake};
use crate::support::fleet::ready;
use crate::support::{Cluster, commands, shell};

/// The ID that a library creates at a time in Unix milliseconds, for a worker ID and a sequence number.
type Layout = fn(u64, u64, u64) -> u64;

const TWITTER: Layout = |ms, worker, sequence| (ms - TWITTER_MS) << 22 | worker << 12 | sequence;
const SONYFLAKE: Layout = |ms, machine, sequence| ((ms - 1_409_529_600_000) / 10) << 24 | sequence << 16 | machine;

fn page(name: &str) -> String {
    std::fs::read_to_string(format!("{}/../docs/ids/{name}", env!("CARGO_MANIFEST_DIR"))).unwrap()
}

fn between<'a>(text: &'a str, before: &str, after: &str) -> &'a str {
    text.split_once(before).unwrap().1.split_once(after).unwrap().0
}

#[tokio::test]
async fn stint_issues_no_id_that_hutool_can_create_in_the_guides_data_centers() {
    let cluster = Cluster::of(1).start_all().await;
    as_documented("beside a library", &cluster, &cluster.serve(1, &[]).await).await;
    let node = cluster.serve(2, &SNOWFLAKES).await;
    ready(&node).await;
    let lease = node.client().post(WORKERS, &json!({})).await.json();
    let began = lease["not_before_ms"].as_u64().unwrap();
    let ids = [snowflake(&node.client()).await, TWITTER(began, lease["worker"].as_u64().unwrap(), 0)];

    let last_center: u64 = between(&page("snowflake.md"), "use the data centers 0 to ", ".").parse().unwrap();
    let old_workers = || (0..=last_center).flat_map(|center| (0..32).map(move |worker| 32 * center + worker));
    for id in ids {
        let (ms, sequence) = ((id >> 22) + TWITTER_MS, id % 4096);
        assert!(ms.abs_diff(began) < 120_000, "{id} has another epoch, so the library may have created it years ago");
        assert!(old_workers().all(|worker| TWITTER(ms, worker, sequence) != id), "{id}");
    }
}

/// Whether the manual's check accepts these IDs, with its values for the library.
async fn accepted(cluster: &Cluster, library: &str, lease: &Value, ids: [u64; 3]) -> Vec<bool> {
    let page = page("snowflake.md");
    let row = page.lines().find(|line| line.starts_with('|') && line.contains(library)).unwrap();
    let values = row.split('|').skip(2).collect::<Vec<_>>().join(",");
    let check = between(&page, "```python\n", "```");
    let program = format!(
        "import types\nSHIFT, UNIT_MS, EPOCH_MS = {values}\nlease = {lease}\nfor id in {ids:?}:
    generator = types.SimpleNamespace(next=lambda: id)
    try: exec({check:?}); print('true')
    except RuntimeError: print('false')"
    );
    let output = shell(r#"python3 -c "$PROGRAM""#, cluster.dir.path(), &[("PROGRAM", &program)]).await;
    String::from_utf8(output.stdout).unwrap().lines().map(|line| line.parse().unwrap()).collect()
}

#[tokio::test]
async fn a_new_pool_leases_no_worker_id_of_old_processes_and_the_check_fits_each_layout() {
    let cluster = Cluster::of(1).start_all().await;
    let node = cluster.serve(1, &[]).await;
    let environment = [("STINT_SERVER", node.base.as_str()), ("STINT_KEY", node.key.as_str())];
    shell(&commands("ids/snowflake.md", "beside old processes"), cluster.dir.path(), &environment).await;
    let take = async || node.client().post(WORKERS, &json!({ "pool": "billing" })).await;
    let mut leases = Vec::new();
    for _ in 0..24 {
        leases.push(take().await.json());
    }
    assert_eq!(take().await.status, 503);

    let number = |lease: &Value, field: &str| lease[field].as_u64().unwrap();
    let (begins, ends) = (number(&leases[0], "not_before_ms"), number(&leases[0], "lease_until_ms"));
    for (library, layout) in [("Hutool", TWITTER), ("Sonyflake", SONYFLAKE)] {
        let workers = (0..8).chain(leases.iter().map(|lease| number(lease, "worker")));
        assert_eq!(workers.map(|worker| layout(begins, worker, 0)).collect::<HashSet<_>>().len(), 32, "{library}");
        let ids = [begins - 10, begins + 10, ends + 10].map(|ms| layout(ms, number(&leases[0], "worker"), 0));
        assert_eq!(accepted(&cluster, library, &leases[0], ids).await, [false, true, false], "{library}");
    }

    let widen = format!("stint pools set {}", between(&page("snowflake.md"), "run `stint pools set ", "`"));
    shell(&widen, cluster.dir.path(), &environment).await;
    assert!(number(&take().await.json(), "worker") < 8);
}
