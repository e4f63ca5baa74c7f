//! Shared by the test targets `it` and `interop`: a node in this process, the real program as a child process, a browser
//! without scripts, and the steps that tests of both targets take.

mod browser;
mod cluster;
pub(crate) mod cluster_tls;
pub(crate) mod connecting;
pub(crate) mod exports;
pub(crate) mod fleet;
pub(crate) mod growing;
pub(crate) mod https;
mod node;
mod page;
pub(crate) mod people;
mod process;
pub(crate) mod refusals;
pub(crate) mod resp;
pub(crate) mod rollback;
pub(crate) mod short_domains;
pub(crate) mod sso;
pub(crate) mod statistics;
pub(crate) mod trio;

pub(crate) use stint_testbed::http::{Client, Response};
pub(crate) use stint_testbed::postgres::{self, Postgres, fresh_database};
pub(crate) use stint_testbed::redis::Redis;
pub(crate) use stint_testbed::tcp_proxy::TcpProxy;
pub(crate) use stint_testbed::{
    DEADLINE, away_from_midnight, countries, eventually, faketime, faults, free_address, let_pass,
};

pub(crate) use self::browser::{Browser, addresses, assert_says};
pub(crate) use self::cluster::{Cluster, SECRET, create_orders, draw, last_line};
pub(crate) use self::node::{TestNode, open};
pub(crate) use self::page::{commands, shell};
pub(crate) use self::process::{Program, banner_of_dev, command, run, run_client};
pub(crate) use self::resp::RespClient;

/// The repository's list of 20,000 real URLs.
pub(crate) fn real_urls() -> Vec<String> {
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../loadtest/data/urls.txt");
    let text = std::fs::read_to_string(file).expect("the list is part of the repository");
    text.lines().map(str::to_owned).collect()
}

/// Whether the tests were started with `make test LONG=1`, and so use all their data.
#[expect(clippy::disallowed_methods, reason = "a switch of the tests")]
pub(crate) fn is_long() -> bool {
    std::env::var("TEST_LONG").is_ok_and(|value| !value.is_empty())
}

/// Every fortieth URL of `real_urls`, from `offset` on. `make test LONG=1` gives all of them.
pub(crate) fn some_real_urls(offset: usize) -> Vec<String> {
    if is_long() { real_urls() } else { real_urls().into_iter().skip(offset).step_by(40).collect() }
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
