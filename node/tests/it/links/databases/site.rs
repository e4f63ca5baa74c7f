//! A primary and its standbys as they run in production: with TLS and a password, and each behind a network.

use std::time::Duration;

use serde_json::json;
use sqlx::{Connection as _, PgConnection};

use super::slow::connecting::{restart_with_tls, write};
use crate::support::connecting::{Variables, migrate, serve};
use crate::support::{Client, Cluster, Postgres, Program, TcpProxy, eventually, in_parallel};

const ACCESS: &str = "hostssl all app 127.0.0.1/32 scram-sha-256
host all postgres 127.0.0.1/32 trust
host replication postgres 127.0.0.1/32 trust
";

pub(super) struct Site {
    pub(super) primary: Server,
    pub(super) standbys: Vec<Server>,
}

/// A database server, and the network through which nodes reach it.
pub(super) struct Server {
    pub(super) postgres: Postgres,
    pub(super) network: TcpProxy,
}

/// A node without Redis, whose memory holds only one link.
pub(super) struct Node {
    pub(super) client: Client,
    pub(super) program: Program,
    pub(super) logs: Cluster,
}

impl Site {
    /// Starts the servers, with this many links. Link `n` is called [`alias`], and leads to [`target`].
    pub(super) async fn start(standbys: usize, links: usize) -> Self {
        let postgres = Postgres::start();
        postgres.execute("SET password_encryption = 'scram-sha-256'; CREATE ROLE app SUPERUSER LOGIN PASSWORD 'pw'");
        postgres.configure("log_statement = 'all'\nlog_parameter_max_length = 0\n");
        write(&postgres, "pg_hba.conf", ACCESS);
        let own = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        restart_with_tls(&postgres, &own.cert.pem(), &own.signing_key);
        migrate(&postgres.url("postgres"), &[]).await;
        let mut site = Self { primary: Server::new(postgres).await, standbys: Vec::new() };
        let filling = site.node(&[]).await;
        let rows = (0..links).map(|n| json!({ "url": target(n), "alias": alias(n) }));
        assert_eq!(filling.client.post("/api/v1/links/bulk", &rows.collect()).await.status, 200);
        site.primary.comes_to("SELECT count(*) FROM search_queue", 0).await;
        filling.program.terminate().await;
        for _ in 0..standbys {
            site.standbys.push(Server::new(site.primary.postgres.replica()).await);
        }
        site
    }

    /// Starts a node, and waits until it is ready and uses all standbys.
    pub(super) async fn node(&self, settings: Variables<'_>) -> Node {
        let servers = std::iter::once(&self.primary).chain(&self.standbys);
        let hosts: Vec<_> = servers.map(Server::address).collect();
        let url = format!("postgres://app:pw@{}/postgres?sslmode=require", hosts.join(","));
        let (program, logs) = serve(&url, &[&[("STINT_CACHE__L1_ENTRIES", "1")], settings].concat()).await;
        Node { client: program.client(), program, logs }
    }
}

impl Server {
    async fn new(postgres: Postgres) -> Self {
        Self { network: TcpProxy::to(postgres.port()).await, postgres }
    }

    pub(super) fn address(&self) -> String {
        format!("127.0.0.1:{}", self.network.port())
    }

    pub(super) fn set_round_trip(&self, ms: u64) {
        self.network.slow_down(Duration::from_millis(ms));
    }

    /// How many statements with this text the server has run.
    pub(super) fn statements(&self, text: &str) -> usize {
        self.postgres.log().matches(text).count()
    }

    pub(super) fn number(&self, query: &str) -> usize {
        self.postgres.execute(query).parse().unwrap()
    }

    pub(super) async fn comes_to(&self, query: &str, expected: usize) {
        eventually(format!("{query} gives {expected}"), || async { self.number(query) == expected }).await;
    }

    /// Runs a statement that takes locks. They are held until the connection is dropped.
    pub(super) async fn hold(&self, statement: &str) -> PgConnection {
        let mut connection = PgConnection::connect(&self.postgres.url("postgres")).await.unwrap();
        sqlx::raw_sql(sqlx::AssertSqlSafe(format!("BEGIN; {statement}"))).execute(&mut connection).await.unwrap();
        connection
    }
}

impl Node {
    /// Follows these links, 64 at a time, and checks their targets.
    pub(super) async fn follow(&self, links: impl IntoIterator<Item = usize>) {
        in_parallel(64, links, async |n| assert_eq!(self.client.location(&alias(n)).await, target(n))).await;
    }

    /// How many redirects the node has answered from this tier.
    pub(super) async fn found_in(&self, tier: &str) -> usize {
        let series = format!("stint_redirects_total{{tier=\"{tier}\",outcome=\"found\"}}");
        self.program.admin_client().sample(&series).await.unwrap_or(0)
    }
}

pub(super) fn alias(n: usize) -> String {
    format!("the-link-{n}")
}

pub(super) fn target(n: usize) -> String {
    format!("https://example.com/{n}")
}
