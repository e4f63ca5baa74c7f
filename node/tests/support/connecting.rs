//! Runs `stint migrate` and `stint serve` with a database's URL.

use std::process::Output;

use tokio::time::timeout;

use super::fleet::ready;
use super::{Cluster, DEADLINE, Program, last_line, run};

pub(crate) type Variables<'a> = &'a [(&'a str, &'a str)];

/// What a node needs besides a database.
pub(crate) const NODE: [(&str, &str); 4] = [
    ("STINT_IDS__SOURCE", "postgres"),
    ("STINT_CODE_KEY", "000102030405060708090a0b0c0d0e0f"),
    ("STINT_HTTP__LISTEN", "127.0.0.1:0"),
    ("STINT_ADMIN__LISTEN", "127.0.0.1:0"),
];

/// Runs a command that ends by itself.
pub(crate) async fn stint(command: &str, url: &str, more: Variables<'_>) -> Output {
    let environment = [&NODE[..], &[("DATABASE_URL", url)], more].concat();
    timeout(DEADLINE, run(&[command], &environment)).await.unwrap_or_else(|_| panic!("{command} doesn't end: {url}"))
}

/// Migrates successfully, and returns the warnings.
pub(crate) async fn migrate(url: &str, more: Variables<'_>) -> String {
    let output = stint("migrate", url, more).await;
    let said = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.success(), "{url}: {said}");
    said
}

/// Starts a node and waits until it is ready. Its log is `serve-1` of the cluster, which has no allocators.
pub(crate) async fn serve(url: &str, more: Variables<'_>) -> (Program, Cluster) {
    let cluster = Cluster::of(0);
    let node = cluster.serve_links(1, &[&NODE[..], &[("DATABASE_URL", url)], more].concat()).await;
    ready(&node).await;
    (node, cluster)
}

#[track_caller]
pub(crate) fn assert_says(text: &str, parts: &[&str]) {
    assert!(parts.iter().all(|part| text.contains(part)), "{parts:?} are not all in {text:?}");
}

pub(crate) async fn both_refuse(url: &str, more: Variables<'_>, parts: &[&str]) {
    for command in ["migrate", "serve"] {
        assert_says(&last_line(&stint(command, url, more).await, 1), parts);
    }
}
