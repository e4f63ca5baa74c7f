//! For each outage, what really happens to redirects, new links and IDs is what `stint doctor`, the page "Cluster",
//! `/health` and the overview dashboard say.

mod faults;
mod overview;

use std::fmt::Debug;
use std::time::Duration;

use serde_json::{Value, json};
use stint_testbed::prometheus::Prometheus;
use tokio::time::{Instant, interval};

use self::faults::Fault;
use crate::support::fleet::{Fleet, FleetOptions, create_eventually, ready};
use crate::support::{Browser, Client, DEADLINE, Program, eventually, free_address};

/// Whether redirects, new links and IDs work. With `warn`, only some requests do.
type Uses = [&'static str; 3];

const ALL: Uses = ["pass", "pass", "pass"];
const NO_WRITES: Uses = ["warn", "fail", "pass"];
const ONLY_READS: Uses = ["warn", "fail", "fail"];

/// For each fault: whether redirects, new links and IDs work, the first problem that `stint doctor` must find, and a
/// text that its diagnosis must contain.
const OUTAGES: [(Fault, Uses, &str, &str); 15] = [
    (Fault::None, ALL, "", "Even if one allocator and one replica failed"),
    (Fault::RedisDown, ALL, "redis-down", "Everything works, but Redis"),
    (Fault::OneReplicaDown, ALL, "replica-unused", "no synchronous replica is spare"),
    (Fault::BothReplicasDown, NO_WRITES, "no-synchronous-replica", "0 connected, 1 needed"),
    (Fault::PrimaryDown, NO_WRITES, "no-primary", "promote a replica"),
    (Fault::NoDatabase, ["fail", "fail", "warn"], "no-primary", "Links can’t be followed"),
    (Fault::ReadOnly, NO_WRITES, "read-only", "default_transaction_read_only"),
    (Fault::DiskFull, NO_WRITES, "disk-full", "No space left on device"),
    (Fault::Locked, NO_WRITES, "writes-time-out", "pg_stat_activity"),
    (Fault::FewConnections, ALL, "few-connections", "1 × 17 connections, but the primary has 9"),
    (Fault::NoConnection, NO_WRITES, "no-connection", "raise max_connections"),
    (Fault::WrongSecret, ONLY_READS, "allocators-reject", "STINT_CLUSTER_SECRET"),
    (Fault::OneAllocatorDown, ALL, "allocator-down", "If another one fails, new links stop"),
    (Fault::AllocatorsDown, ["pass", "pass", "warn"], "allocators-down", "New links stop in"),
    (Fault::IdsUsedUp, ["pass", "fail", "fail"], "allocators-down", "Links can’t be made: most allocators"),
];

/// A fleet with synchronous replicas, whose nodes have an ordinary role in Postgres.
struct Scene {
    fleet: Fleet,
    /// Each outage gets a new node, at the address that Prometheus scrapes.
    admin_address: String,
    database_url: String,
    stored_key: String,
}

impl Scene {
    async fn start() -> Self {
        let mut fleet = Fleet::without_nodes(FleetOptions { synchronous: true, ..FleetOptions::default() }).await;
        fleet.primary.execute_on("stint", "CREATE ROLE node LOGIN IN ROLE pg_read_all_data, pg_write_all_data");
        // Without Redis, so that no cache has the links.
        fleet.nodes.push(fleet.serve(0, &[("REDIS_URL", "")]).await);
        let client = fleet.client(0);
        create_eventually(
            &client,
            &json!({ "url": "https://example.com/", "alias": "limit-ed", "max_visits": 100_000 }),
        )
        .await;
        for (fault, ..) in OUTAGES {
            client.create(&json!({ "url": "https://example.com/", "alias": format!("cold-{fault:?}") })).await;
        }
        for namespace in [json!({ "name": "orders" }), json!({ "name": "invoices", "ordered": true })] {
            assert_eq!(client.post("/api/v1/namespaces", &namespace).await.status, 201);
        }
        let key = client.post("/api/v1/keys", &json!({ "name": "shop", "scopes": ["ids"] })).await.json();
        fleet.nodes.remove(0).terminate().await;
        let database_url = fleet.database_url().replace("postgres@", "node@");
        Self { fleet, admin_address: free_address(), database_url, stored_key: key["key"].as_str().unwrap().to_owned() }
    }

    fn settings(&self, fault: Fault) -> Vec<(&str, &str)> {
        let common =
            [("DATABASE_URL", &*self.database_url), ("STINT_DATABASE__POOL_SIZE", "16"), ("STINT_IDS__WARM", "orders")];
        [&common[..], fault.settings()].concat()
    }

    async fn start_node(&self, fault: Fault) -> Program {
        let node = self.fleet.serve_with(&["--admin-listen", &self.admin_address], 1, &self.settings(fault)).await;
        if fault != Fault::WrongSecret {
            ready(&node).await;
            let client = node.client();
            eventually("a healthy node", || async { client.get("/api/v1/diagnosis").await.json()["status"] == "pass" })
                .await;
        }
        node
    }

    /// Sends requests of each kind, and sees which succeed.
    async fn try_out(&self, client: &Client, fault: Fault) -> Uses {
        let follow = async |code: &str| client.get(&format!("/{code}")).await.status == 302;
        let draw =
            async |client: &Client, name| client.post("/api/v1/ids", &json!({ "namespace": name })).await.status == 200;
        let (cold, service) = (format!("cold-{fault:?}"), client.with_key(Some(&self.stored_key)));
        let (cold, limited, created, plain, ordered, with_stored_key) = tokio::join!(
            follow(&cold),
            follow("limit-ed"),
            faults::try_create(client),
            draw(client, "orders"),
            draw(client, "invoices"),
            draw(&service, "orders"),
        );
        [&[cold, limited][..], &[created], &[plain, ordered, with_stored_key]].map(|tried| {
            match (tried.contains(&true), tried.contains(&false)) {
                (true, false) => "pass",
                (true, true) => "warn",
                (false, _) => "fail",
            }
        })
    }
}

/// Waits until `look` gives the expected value. Its second result explains a failure.
async fn comes_to<T: PartialEq + Debug>(what: (Fault, &str), expected: T, look: impl AsyncFn() -> (T, String)) {
    let (began, mut looks) = (Instant::now(), interval(Duration::from_millis(200)));
    loop {
        looks.tick().await;
        let (found, details) = look().await;
        if found == expected {
            return;
        }
        assert!(began.elapsed() < DEADLINE, "{what:?}: expected {expected:?}, but found {found:?}: {details}");
    }
}

/// What works, and the kind of the first finding.
fn gist(diagnosis: &Value) -> Value {
    let uses = [0, 1, 2].map(|at| &diagnosis["uses"][at]["status"]);
    json!([uses, diagnosis["findings"][0]["kind"].as_str().unwrap_or_default()])
}

fn uses_on(page: &str) -> Uses {
    ["Redirects", "New links", "IDs"].map(|title| {
        let state = page.split(&format!("<dt>{title}</dt>")).nth(1).and_then(|rest| rest.split("</dd>").next());
        let words = [("Works", "pass"), ("Partly", "warn"), ("Doesn’t work", "fail")];
        words
            .into_iter()
            .find(|(word, _)| state.is_some_and(|state| state.contains(word)))
            .map_or("?", |(_, status)| status)
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn the_doctor_the_page_health_and_the_overview_say_what_really_happens() {
    let mut scene = Scene::start().await;
    let prometheus = overview::shared_prometheus(&scene).await;
    for outage @ (fault, ..) in OUTAGES {
        let node = scene.start_node(fault).await;
        let browser = Browser::signed_in(&node.client(), &node.key).await;
        fault.begin(&mut scene.fleet, &node.client()).await;
        compare(&scene, &node, &browser, &prometheus, outage).await;
        node.kill().await;
        fault.end(&mut scene.fleet).await;
    }
    let colors = async || (overview::uses(&prometheus).await, String::new());
    comes_to((Fault::None, "the overview without any node"), ["fail"; 3], colors).await;
    overview::has_first_row(&prometheus, "No node reports").await;
}

async fn compare(
    scene: &Scene,
    node: &Program,
    browser: &Browser,
    prometheus: &Prometheus,
    outage: (Fault, Uses, &str, &str),
) {
    let ((fault, uses, finding, words), client) = (outage, node.client());
    let advice = |text: &str| (text.contains(words), text.contains("promote"));
    let right_advice = (true, finding == "no-primary");
    comes_to((fault, "doctor --server"), (json!([uses, finding]), right_advice), async || {
        let said = scene.fleet.doctor(&["--server", &node.base], &[]).await;
        ((gist(&said), advice(&said.to_string())), said.to_string())
    })
    .await;
    comes_to((fault, "the page"), (uses, right_advice), async || {
        let page = browser.open("/ui/cluster").await.text().to_owned();
        ((uses_on(&page), advice(&page)), page)
    })
    .await;
    comes_to((fault, "/health"), if uses.contains(&"fail") { 503 } else { 200 }, async || {
        let health = client.with_key(None).get("/health").await;
        assert!(
            !health.text().contains("127.0.0.1") && !health.text().contains(' '),
            "no hosts or reasons: {health:?}"
        );
        (health.status.as_u16(), health.text().to_owned())
    })
    .await;
    let keeps_traffic = node.admin_client().get("/readyz").await.status == 200;
    assert_eq!(keeps_traffic, fault != Fault::WrongSecret, "{fault:?}");
    comes_to((fault, "the overview"), uses, async || (overview::uses(prometheus).await, String::new())).await;
    overview::check_causes(prometheus, fault, finding).await;
    let of_new_node = match fault {
        // A new node would have no reserved IDs, and no allocator would confirm its Postgres primary.
        Fault::AllocatorsDown | Fault::IdsUsedUp => json!([ONLY_READS, finding]),
        // These faults only show on a write, which the doctor doesn't make.
        Fault::DiskFull | Fault::Locked => json!([ALL, ""]),
        _ => json!([uses, finding]),
    };
    comes_to((fault, "doctor"), of_new_node, async || {
        let said = scene.fleet.doctor(&[], &scene.settings(fault)).await;
        (gist(&said), said.to_string())
    })
    .await;
    // Send requests last, because the diagnosis must be right without any traffic.
    comes_to((fault, "requests"), uses, async || (scene.try_out(&client, fault).await, String::new())).await;
}
