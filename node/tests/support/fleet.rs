//! A fleet as in production, as real processes: a Postgres primary with replicas, Redis, allocators and shorteners.

use serde_json::{Value, json};

use super::{Client, Cluster, Postgres, Program, Redis, TcpProxy, TestNode, eventually};

/// 32 hex digits, the same on every node.
pub(crate) const CODE_KEY: &str = "000102030405060708090a0b0c0d0e0f";

/// The running processes of a fleet.
pub(crate) struct Fleet {
    pub(crate) primary: Postgres,
    pub(crate) replicas: Vec<Postgres>,
    pub(crate) redis: Redis,
    pub(crate) allocators: Cluster,
    pub(crate) nodes: Vec<Program>,
}

/// Which servers a test needs.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FleetOptions {
    pub(crate) source: &'static str,
    pub(crate) replicas: usize,
    pub(crate) nodes: u64,
    /// Whether commits wait for a replica.
    pub(crate) synchronous: bool,
}

impl Default for FleetOptions {
    fn default() -> Self {
        Self { source: "raft", replicas: 2, nodes: 3, synchronous: false }
    }
}

impl Fleet {
    /// Starts the servers and the nodes, and waits until the nodes are ready.
    pub(crate) async fn start(wanted: FleetOptions) -> Self {
        let mut fleet = Self::without_nodes(wanted).await;
        for number in 1..=wanted.nodes {
            let node = fleet.serve(number, &[("STINT_IDS__SOURCE", wanted.source)]).await;
            fleet.nodes.push(node);
        }
        fleet.all_ready().await;
        fleet
    }

    /// Starts a fleet without replicas and allocators.
    pub(crate) async fn small(nodes: u64) -> Self {
        Self::start(FleetOptions { source: "postgres", replicas: 0, nodes, synchronous: false }).await
    }

    /// Starts the servers that nodes need, and migrates the database.
    pub(crate) async fn without_nodes(wanted: FleetOptions) -> Self {
        let primary = Postgres::start();
        primary.execute("CREATE DATABASE stint");
        let replicas: Vec<_> = (0..wanted.replicas).map(|_| primary.replica()).collect();
        if wanted.synchronous {
            primary.wait_for(&replicas.iter().collect::<Vec<_>>());
        }
        let needs_allocators = matches!(wanted.source, "raft" | "snowflake");
        let mut allocators = Cluster::of(if needs_allocators { 3 } else { 0 });
        allocators.environment.push(("STINT_CODE_KEY".to_owned(), CODE_KEY.to_owned()));
        let allocators = if needs_allocators { allocators.start_all().await } else { allocators };
        let fleet = Self { primary, replicas, redis: Redis::start(), allocators, nodes: Vec::new() };
        let database = fleet.database_url();
        let output = super::run(&["migrate"], &[("DATABASE_URL", &database)]).await;
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        fleet
    }

    /// Starts a node. `settings` replace the common ones.
    pub(crate) async fn serve(&self, number: u64, settings: &[(&str, &str)]) -> Program {
        self.serve_with(&[], number, settings).await
    }

    /// Starts a node with additional flags. `settings` override the fleet's defaults.
    pub(crate) async fn serve_with(&self, flags: &[&str], number: u64, settings: &[(&str, &str)]) -> Program {
        let (database, redis) = (self.database_url(), self.redis.url());
        let common = [("DATABASE_URL", database.as_str()), ("REDIS_URL", redis.as_str())];
        self.allocators.serve_links_with(flags, number, &[&common, settings].concat()).await
    }

    /// Starts three nodes with these settings and waits until they are ready. Their blocks are as small as possible, so
    /// that they request new ones all the time.
    pub(crate) async fn serve_small_blocks(&self, settings: &[(&str, &str)]) -> Vec<Program> {
        let small = [("STINT_IDS__MIN_BLOCK", "10"), ("STINT_IDS__MAX_BLOCK", "10")];
        let mut nodes = Vec::new();
        for number in 1..=3 {
            nodes.push(self.serve(number, &[&small, settings].concat()).await);
        }
        for node in &nodes {
            ready(node).await;
        }
        nodes
    }

    /// Runs `stint doctor --json` with the settings of a node. `settings` replace the common ones.
    pub(crate) async fn doctor(&self, flags: &[&str], settings: &[(&str, &str)]) -> Value {
        let (database, redis, allocators) = (self.database_url(), self.redis.url(), self.allocators.allocators());
        let servers = [("DATABASE_URL", &*database), ("REDIS_URL", &redis), ("STINT_CLUSTER__ALLOCATORS", &allocators)];
        let environment = [&self.allocators.environment()[..], &servers, settings].concat();
        let output = super::run(&[&["doctor", "--json"], flags].concat(), &environment).await;
        let diagnosis: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
        let code = (0..).zip(["pass", "fail", "warn"]).find(|(_, status)| diagnosis["status"] == *status);
        assert_eq!(output.status.code(), code.map(|(code, _)| code), "{diagnosis}");
        diagnosis
    }

    /// A URL that names all servers, because any of them may be the primary.
    pub(crate) fn database_url(&self) -> String {
        let ports = std::iter::once(&self.primary).chain(&self.replicas).map(Postgres::port);
        database_url(ports)
    }

    /// Waits until every node is ready.
    pub(crate) async fn all_ready(&self) {
        for node in &self.nodes {
            ready(node).await;
        }
    }

    /// A client of one node, with the admin key.
    pub(crate) fn client(&self, node: usize) -> Client {
        self.nodes[node].client()
    }
}

/// Runs a test with SQLite, and then with Postgres and Redis. It gets a client with the admin key.
pub(crate) async fn on_both_databases(test: impl AsyncFn(Client)) {
    let node = TestNode::start().await;
    test(node.client()).await;
    let fleet = Fleet::small(1).await;
    test(fleet.client(0)).await;
}

/// A URL that names the servers on these ports.
pub(crate) fn database_url(ports: impl IntoIterator<Item = u16>) -> String {
    let hosts: Vec<_> = ports.into_iter().map(|port| format!("127.0.0.1:{port}")).collect();
    format!("postgres://postgres@{}/stint", hosts.join(","))
}

/// A URL for the database that goes through a proxy.
pub(crate) fn database_through(line: &TcpProxy) -> String {
    database_url([line.port()])
}

/// Waits until a node is ready, without any warnings.
pub(crate) async fn ready(node: &Program) {
    let admin = node.admin_client();
    eventually("a node that is ready", || async { admin.get("/readyz").await.text() == "ok\n" }).await;
}

/// Waits until a node's `/readyz` contains `text`.
pub(crate) async fn reports(node: &Program, text: &str) {
    let admin = node.admin_client();
    eventually(&format!("/readyz says {text:?}"), || async { admin.get("/readyz").await.text().contains(text) }).await;
}

/// Creates a link and returns its code. The answer must say that the link is new or reused.
pub(crate) async fn create(client: &Client, url: &str) -> String {
    let created = client.post("/api/v1/links", &json!({ "url": url })).await;
    assert!(created.status.is_success(), "{url}: {}", created.text());
    created.json()["code"].as_str().expect("a code").to_owned()
}

/// Repeats a create until it succeeds, and returns the code.
pub(crate) async fn create_eventually(client: &Client, body: &Value) -> String {
    let code = parking_lot::Mutex::new(String::new());
    eventually("a create that succeeds", || async {
        let created = client.post("/api/v1/links", body).await;
        if created.status.is_success() {
            created.json()["code"].as_str().expect("a code").clone_into(&mut code.lock());
        }
        created.status.is_success()
    })
    .await;
    code.into_inner()
}

/// The URL to which a code redirects. If it doesn't, the status as text.
pub(crate) async fn followed(client: &Client, code: &str) -> String {
    let answer = client.get(&format!("/{code}")).await;
    match answer.status.as_u16() {
        302 => answer.header("location").to_owned(),
        status => format!("{status}: {}", answer.text()),
    }
}
