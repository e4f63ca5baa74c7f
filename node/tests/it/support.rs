//! Shared by the tests: a node in this process, the real program as a child process, and an HTTP client that follows no
//! redirects.

mod browser;
mod chromium;
mod cluster;
pub(crate) mod countries;
pub(crate) mod fleet;
mod http;
mod nginx;
mod node;
mod page;
mod patroni;
pub(crate) mod people;
mod pgbouncer;
#[expect(dead_code, reason = "templates are for the stores' own tests")]
pub(crate) mod postgres;
mod process;
mod prometheus;
mod python;
mod redis;
mod resp;
mod tcp_proxy;

pub(crate) use browser::Browser;
pub(crate) use chromium::Chromium;
pub(crate) use cluster::{Cluster, SECRET, draw, free_address, last_line};
pub(crate) use http::{Client, Response};
pub(crate) use nginx::Nginx;
pub(crate) use node::{TestNode, open};
pub(crate) use page::{commands, shell};
pub(crate) use patroni::Patroni;
pub(crate) use pgbouncer::PgBouncer;
pub(crate) use postgres::{Postgres, fresh_database};
pub(crate) use process::{Program, command, run, run_client};
pub(crate) use prometheus::{Exporter, Prometheus};
pub(crate) use python::python_environment;
pub(crate) use redis::Redis;
pub(crate) use resp::RespClient;
pub(crate) use tcp_proxy::TcpProxy;

use std::future::Future;
use std::time::Duration;

/// How long a test waits before it fails. Successful tests don't reach this limit.
pub(crate) const DEADLINE: Duration = Duration::from_secs(30);

/// The repository's list of 20,000 real URLs.
pub(crate) fn real_urls() -> Vec<String> {
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../loadtest/data/urls.txt");
    let text = std::fs::read_to_string(file).expect("the list is part of the repository");
    text.lines().map(str::to_owned).collect()
}

/// Every fortieth of these URLs, beginning with the one at `offset`. `make test LONG=1` gives all of them.
pub(crate) fn some_real_urls(offset: usize) -> Vec<String> {
    #[expect(clippy::disallowed_methods, reason = "a switch of the tests")]
    let is_long = std::env::var("TEST_ALL_URLS").is_ok_and(|value| !value.is_empty());
    if is_long { real_urls() } else { real_urls().into_iter().skip(offset).step_by(40).collect() }
}

/// Waits until `condition` holds.
pub(crate) async fn eventually<F: Future<Output = bool>>(what: &str, mut condition: impl FnMut() -> F) {
    let started = tokio::time::Instant::now();
    while !condition().await {
        assert!(started.elapsed() < DEADLINE, "timed out after {DEADLINE:?}, waiting for: {what}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Calls `work` for each item, `jobs` at a time. The results have the order of the items.
pub(crate) async fn in_parallel<T, R, F: Future<Output = R>>(
    jobs: usize,
    items: impl IntoIterator<Item = T>,
    work: impl Fn(T) -> F,
) -> Vec<R> {
    use futures_util::StreamExt as _;
    futures_util::stream::iter(items).map(work).buffered(jobs).collect().await
}
