//! Work that a node drops has a counter, and reaches the doctor if it goes on.

use serde_json::{Value, json};
use tokio::io::AsyncReadExt as _;
use tokio::net::{TcpListener, TcpStream};

use crate::program::fleet_faults::diagnosis;
use crate::program::fleet_faults::sql;
use crate::support::fleet::{Fleet, create};
use crate::support::{Client, Program, TestNode, eventually, free_address, in_parallel};

/// Repeats `work` until the diagnosis has a finding, which must be about the loss of `what`. Returns the diagnosis.
async fn keep_losing(client: &Client, what: &str, work: impl AsyncFn()) -> Value {
    eventually("the doctor has a finding", || async {
        work().await;
        diagnosis(client).await["status"] != "pass"
    })
    .await;
    let said = diagnosis(client).await;
    let finding = &said["findings"][0];
    assert!(finding["kind"] == "work-dropped" && finding["detail"].as_str().unwrap().contains(what), "{said}");
    said
}

async fn dropped(admin: &Client, what: &str) -> u64 {
    admin.sample(&format!("stint_dropped_total{{what=\"{what}\"}}")).await.unwrap()
}

#[tokio::test]
async fn connections_over_the_limit_are_counted_on_each_port() {
    let resp = free_address();
    let settings = [("http.max_connections", "4"), ("http.header_timeout", "60s"), ("resp.listen", &resp)];
    let node = TestNode::start_with(&settings).await;
    let connect = async |address: &str| TcpStream::connect(address).await.unwrap();
    let exceed = async |address: &str| {
        let _open = in_parallel(1, 0..4, |_| connect(address)).await;
        assert_eq!(connect(address).await.read(&mut [0]).await.unwrap(), 0);
    };
    exceed(&node.node.admin_address.to_string()).await;
    eventually("the admin port has room again", || async { node.admin().try_get("/livez").await }).await;
    assert!(dropped(&node.admin(), "admin-connections").await > 0);
    exceed(&node.node.address.to_string()).await;
    assert_eq!(dropped(&node.admin(), "connections").await, 1);
    let client = node.client();
    eventually("the public port has room again", || client.try_get("/health")).await;
    let _open = in_parallel(1, 0..4, |_| connect(&resp)).await;
    let said = keep_losing(&client, "connections", async || exceed(&resp).await).await;
    assert_eq!((&said["status"], &said["uses"][0]["status"]), (&json!("fail"), &json!("warn")), "{said}");
}

#[tokio::test]
async fn dropped_clicks_are_urgent() {
    let node = TestNode::start_with(&[("clicks.queue_size", "1")]).await;
    let client = node.client();
    let codes =
        in_parallel(4, 0..9, async |number| create(&client, &format!("https://example.com/{number}")).await).await;
    let said =
        keep_losing(&client, "clicks", async || drop(in_parallel(9, &codes, |code| client.location(code)).await)).await;
    assert_eq!(said["summary"], "Act now: this node drops clicks.");
}

#[tokio::test]
async fn a_callers_own_limit_is_no_loss_but_the_nodes_limit_is() {
    let node = TestNode::start().await;
    let watch = async |team: &Client| team.open("/api/v1/stats/live").await;
    let mut open = Vec::new();
    // A team may have 32 streams, and the node 1,000.
    for number in 0..31 {
        let team = node.client_of(&format!("team-{number}"), &["links:read"]).await;
        open.extend(in_parallel(8, 0..32, |_| watch(&team)).await);
        assert_eq!(watch(&team).await.status(), 503);
    }
    assert_eq!(dropped(&node.admin(), "requests").await, 0);
    let client = node.client();
    open.extend(in_parallel(8, 0..8, |_| watch(&client)).await);
    let said = keep_losing(&client, "requests", async || assert_eq!(watch(&client).await.status(), 503)).await;
    assert_eq!(said["status"], "warn");
}

#[tokio::test]
async fn outcomes_that_miss_the_audit_log_are_reported() {
    let fleet = Fleet::small(1).await;
    let client = fleet.client(0);
    crate::program::fleet_faults::finds(&client, &["All is well."]).await;
    sql(&fleet, "ALTER TABLE audit_outcomes ADD CHECK (false) NOT VALID");
    keep_losing(&client, "records", async || drop(client.of_owner("shop", &["ids"]).await)).await;
}

#[tokio::test]
async fn spans_are_counted_if_the_collector_hangs_or_is_down() {
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let collectors = [(silent.local_addr().unwrap().to_string(), "2"), (free_address(), "100000")];
    in_parallel(2, collectors, async |(address, queue)| {
        let (dir, url) = (tempfile::tempdir().unwrap(), format!("http://{address}"));
        let settings = [
            ("STINT_TRACE__ENDPOINT", &*url),
            ("STINT_TRACE__ONE_IN", "1"),
            ("OTEL_BSP_MAX_QUEUE_SIZE", queue),
            ("OTEL_BSP_SCHEDULE_DELAY", "100"),
        ];
        let program = Program::start_with_flags(&dir.path().join("data"), &[], &settings).await;
        keep_losing(&program.client(), "spans", async || ()).await;
    })
    .await;
}
