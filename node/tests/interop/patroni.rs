//! Patroni replaces the primary without a person, and no confirmed link is lost. A backup can be restored there.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde_json::json;
use stint_testbed::patroni::Patroni;
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior};

use crate::support::fleet::{followed, ready};
use crate::support::{Client, Cluster, Redis, commands, in_parallel, run, shell};

/// The source of link keys of each node. Keys from Postgres are the ones that a failover could repeat.
const SOURCES: [&str; 2] = ["raft", "postgres"];

/// A link that a node has confirmed.
#[derive(Clone)]
struct Confirmed {
    node: usize,
    at: Instant,
    code: String,
    url: String,
}

/// The results of clients that create links at a steady rate, one for each node.
#[derive(Default)]
struct Load {
    confirmed: Mutex<Vec<Confirmed>>,
    wrong: Mutex<Vec<String>>,
}

impl Load {
    async fn create(self: Arc<Self>, client: Client, node: usize) {
        let mut pace = tokio::time::interval(Duration::from_millis(50));
        pace.set_missed_tick_behavior(MissedTickBehavior::Delay);
        for n in 0..u64::MAX {
            pace.tick().await;
            let url = format!("https://example.com/{node}/{n}");
            let answer = client.post("/api/v1/links", &json!({ "url": url })).await;
            if answer.status.is_success() {
                let code = answer.json()["code"].as_str().expect("a code").to_owned();
                self.confirmed.lock().push(Confirmed { node, at: Instant::now(), code, url });
            } else if answer.status != 503 {
                self.wrong.lock().push(format!("{}: {}", answer.status, answer.text()));
            }
        }
    }

    /// Whether each node has confirmed ten links after `since`.
    fn went_on(&self, since: Instant) -> bool {
        let confirmed = self.confirmed.lock();
        (0..SOURCES.len())
            .all(|node| confirmed.iter().filter(|link| link.node == node && link.at > since).count() >= 10)
    }

    async fn goes_on(&self, patroni: &Patroni) {
        let since = Instant::now();
        patroni.wait_for("new links on each node", || async { self.went_on(since).then_some(()) }).await;
    }

    /// The longest gap between a node's confirmed links, among the gaps that ended after `since`.
    fn longest_pause(&self, since: Instant) -> Duration {
        let confirmed = self.confirmed.lock();
        let of_node = |node| {
            let times: Vec<_> = confirmed.iter().filter(|link| link.node == node).map(|link| link.at).collect();
            times.windows(2).filter(|pair| pair[1] > since).map(|pair| pair[1] - pair[0]).max()
        };
        (0..SOURCES.len()).filter_map(of_node).max().unwrap_or_default()
    }
}

// The clients need a thread of their own, because the test waits for psql.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn no_confirmed_link_is_lost_in_a_switchover_a_kill_of_the_leader_and_its_return() {
    let (mut patroni, allocator) = tokio::join!(Patroni::start(), Cluster::of(1).start_all());
    let database = patroni.database_url();
    let common = [("DATABASE_URL", database.as_str()), ("STINT_CODE_KEY", "0f0e0d0c0b0a09080706050403020100")];
    let migrated = run(&["migrate"], &common).await;
    assert!(migrated.status.success(), "{}", String::from_utf8_lossy(&migrated.stderr));
    let (load, mut clients, mut nodes) = (Arc::new(Load::default()), JoinSet::new(), Vec::new());
    for (number, source) in (1..).zip(SOURCES) {
        let keys = [("STINT_IDS__SOURCE", source), ("STINT_IDS__MIN_BLOCK", "10"), ("STINT_IDS__MAX_BLOCK", "10")];
        let node = allocator.serve_links(number, &[&common[..], &keys].concat()).await;
        clients.spawn(Arc::clone(&load).create(node.client(), nodes.len()));
        nodes.push(node);
    }
    load.goes_on(&patroni).await;

    let (first, since) = (patroni.complete().await, Instant::now());
    patroni.switch_over().await;
    patroni.replaced(first).await;
    load.goes_on(&patroni).await;
    let second = patroni.complete().await;
    println!("creates paused for {:.1?} in the switchover", load.longest_pause(since));

    let since = Instant::now();
    kill_with_unsent_commits(&mut patroni, second, &load).await;
    patroni.replaced(second).await;
    // The old leader restarts as early as possible, with commits that the new leader doesn't have.
    patroni.launch(second);
    load.goes_on(&patroni).await;
    println!("creates paused for {:.1?} after the kill", load.longest_pause(since));
    patroni.complete().await;
    load.goes_on(&patroni).await;
    clients.abort_all();
    while let Some(ended) = clients.join_next().await {
        assert!(ended.is_err_and(|error| error.is_cancelled()), "a client got no answer");
    }

    assert_eq!(*load.wrong.lock(), [""; 0]);
    let confirmed = load.confirmed.lock().clone();
    let codes: BTreeSet<_> = confirmed.iter().map(|link| &link.code).collect();
    assert_eq!(codes.len(), confirmed.len(), "a code was issued twice");
    // A new node has nothing in its cache.
    nodes.push(allocator.serve_links(3, &common).await);
    for node in &nodes {
        ready(node).await;
        assert_eq!(lost(&node.client(), &confirmed).await, [""; 0]);
        let diagnosis = node.client().get("/api/v1/diagnosis").await.text().to_owned();
        assert!(!diagnosis.contains("lossy-failover"), "{diagnosis}");
    }
    let last = format!("SELECT count(*) FROM links WHERE url = '{}'", confirmed.last().expect("there are links").url);
    let has_it = || async { (patroni.execute(second, "stint", &last) == "1").then_some(()) };
    patroni.wait_for("the last link on the old leader", has_it).await;

    for node in nodes {
        node.kill().await;
    }
    the_superuser_dumps_and_restores_over_the_network(&patroni).await;
}

async fn the_superuser_dumps_and_restores_over_the_network(patroni: &Patroni) {
    let leader = patroni.complete().await;
    let port = patroni.execute(leader, "postgres", "SHOW port");
    let redis = Redis::start();
    let redis_url = redis.url();
    let dir = tempfile::tempdir().unwrap();
    let environment = [
        ("PGHOST", "127.0.0.1"),
        ("PGPORT", &port),
        ("PGUSER", "postgres"),
        // The testbed's PATRONI_SUPERUSER_PASSWORD.
        ("PGPASSWORD", "first"),
        ("REDIS_URL", &redis_url),
    ];
    let count_links = || patroni.execute(leader, "stint", "SET ROLE stint; SELECT count(*) FROM links");
    let dumped = count_links();
    shell(&commands("running/backup.md", "back up a fleet"), dir.path(), &environment).await;
    patroni.execute(leader, "stint", "TRUNCATE links CASCADE");
    shell(&commands("running/backup.md", "restore a fleet"), dir.path(), &environment).await;
    assert_eq!(count_links(), dumped);
}

/// Kills the leader when it has commits that no replica has. If nodes confirmed those, they are lost.
async fn kill_with_unsent_commits(patroni: &mut Patroni, leader: usize, load: &Load) {
    patroni.hold_back_replication(leader);
    let since = Instant::now();
    let waiting = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
    let committed =
        || async { (patroni.execute(leader, "postgres", waiting) != "0" || load.went_on(since)).then_some(()) };
    patroni.wait_for("commits that no replica has", committed).await;
    patroni.kill(leader);
}

/// The links that don't redirect to their URL, with what they do instead.
async fn lost(client: &Client, links: &[Confirmed]) -> Vec<String> {
    let check = |link: Confirmed| async move {
        let leads_to = followed(client, &link.code).await;
        (leads_to != link.url).then(|| format!("{} for {}: {leads_to:.40}", link.code, link.url))
    };
    in_parallel(4, links.iter().cloned(), check).await.into_iter().flatten().collect()
}
