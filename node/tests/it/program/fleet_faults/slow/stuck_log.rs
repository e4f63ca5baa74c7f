//! A node whose standard error nobody reads.

use std::io::Write as _;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::process::Stdio;

use serde_json::json;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::net::unix::pipe::{OpenOptions, Receiver};

use crate::program::fleet_faults::finds;
use crate::support::fleet::{Fleet, FleetOptions, ready};
use crate::support::{
    Client, Cluster, DEADLINE, Program, command, create_orders, draw, eventually, free_address, in_parallel, shell,
};

const IMPATIENT: [(&str, &str); 1] = [("STINT_HTTP__REQUEST_TIMEOUT", "3s")];

/// A node with the namespace `orders`, after it has begun to drop log lines.
async fn stuck_node(cluster: &Cluster, start: impl Future<Output = Program>) -> (Program, Receiver) {
    let fifo = cluster.log_file("serve-1");
    assert!(tokio::process::Command::new("mkfifo").arg(&fifo).status().await.unwrap().success());
    let log = OpenOptions::new().open_receiver(fifo).unwrap();
    let node = start.await;
    create_orders(&node.client()).await;
    set_level(&node, "trace").await;
    let dropping = eventually("dropped lines", || async {
        in_parallel(8, 0..40, |_| async { node.client().get("/api/v1/namespaces/orders").await }).await;
        node.admin_client().sample::<u64>("stint_dropped_total{what=\"log-lines\"}").await > Some(0)
    });
    tokio::time::timeout(DEADLINE, dropping).await.expect("the node answers");
    set_level(&node, "info").await;
    (node, log)
}

async fn set_level(node: &Program, level: &'static str) {
    let admin = node.admin_client();
    assert_eq!(admin.send(admin.request(http::Method::PUT, "/log-level", &[], level.into())).await.status, 200);
}

#[tokio::test]
async fn ids_are_issued_and_an_administrative_change_waits_for_its_audit_line() {
    let cluster = Cluster::of(1).start_all().await;
    let (node, log) = stuck_node(&cluster, cluster.serve(1, &IMPATIENT)).await;
    let (client, invoices) = (node.client(), json!({ "name": "invoices" }));
    assert_eq!(draw(&client, 2).await, [1, 2]);
    assert_eq!(client.post("/api/v1/namespaces", &invoices).await.status, 503);
    assert_eq!(client.get("/api/v1/namespaces/invoices").await.status, 404);
    assert!(client.get("/api/v1/diagnosis").await.text().contains("reads this node’s log"));

    let mut lines = BufReader::new(log).lines();
    let mut read_to = async |text: &str| {
        let found = async { while !lines.next_line().await.unwrap().unwrap().contains(text) {} };
        tokio::time::timeout(DEADLINE, found).await.expect(text);
    };
    read_to("log lines were dropped").await;
    assert_eq!(client.post("/api/v1/namespaces", &invoices).await.status, 201);
    read_to("`invoices`").await;
}

#[tokio::test]
async fn a_change_that_the_database_records_does_not_wait_and_keeps_its_line() {
    let fleet = Fleet::without_nodes(FleetOptions { replicas: 0, ..FleetOptions::default() }).await;
    let start = async {
        let node = fleet.serve(1, &[]).await;
        ready(&node).await;
        node
    };
    let (node, log) = stuck_node(&fleet.allocators, start).await;
    assert_eq!(node.client().of_owner("shop", &["links:read"]).await.get("/api/v1/links").await.status, 200);
    assert_eq!(node.client().post("/api/v1/namespaces", &json!({ "name": "invoices" })).await.status, 201);
    finds(&node.client(), &["reads this node’s log"]).await;
    let mut lines = BufReader::new(log).lines();
    let found = async { while !lines.next_line().await.unwrap().unwrap().contains("`invoices`") {} };
    tokio::time::timeout(DEADLINE, found).await.unwrap();
}

#[tokio::test]
async fn the_node_still_stops() {
    let cluster = Cluster::of(1).start_all().await;
    let (node, _log) = stuck_node(&cluster, cluster.serve(1, &IMPATIENT)).await;
    assert_eq!(node.terminate().await, Some(0));
}

#[tokio::test]
async fn a_node_stops_although_nobody_reads_its_banner() {
    let (_reader, mut output) = UnixStream::pair().unwrap();
    output.set_nonblocking(true).unwrap();
    while output.write(&[0; 4096]).is_ok() {}
    output.set_nonblocking(false).unwrap();
    let (dir, admin) = (tempfile::tempdir().unwrap(), free_address());
    let mut dev = command(&["dev", "--listen", "127.0.0.1:0", "--admin-listen", &admin]);
    let mut dev = dev.current_dir(dir.path()).stdout(OwnedFd::from(output)).stderr(Stdio::null()).spawn().unwrap();
    let admin = Client::new(format!("http://{admin}"), None);
    eventually("the node", || admin.try_get("/readyz")).await;
    shell(&format!("kill {}", dev.id().unwrap()), dir.path(), &[]).await;
    assert!(tokio::time::timeout(DEADLINE, dev.wait()).await.unwrap().unwrap().success());
}
