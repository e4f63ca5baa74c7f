//! Mutual TLS between the nodes, with certificates that the test creates. A node without a matching certificate is
//! refused, and the log says why.

use serde_json::json;

use crate::support::cluster_tls::{Authority, Settings, secured, serve};
use crate::support::{Cluster, Program, create_orders, draw, eventually};

/// Checks that the shortener has no IDs, and returns its error.
async fn has_no_ids(shortener: &Program) -> String {
    let refused = shortener.client().post("/api/v1/namespaces", &json!({ "name": "orders" })).await;
    refused.problem(503, "unavailable");
    let ready = shortener.admin_client().get("/readyz").await;
    assert_eq!(ready.status, 503);
    ready.text().to_owned()
}

#[tokio::test]
async fn a_cluster_and_a_shortener_work_over_mutual_tls_and_the_secret_is_still_needed() {
    let (mut cluster, _) = secured().await;
    let shortener = cluster.serve(1, &[]).await;
    create_orders(&shortener.client()).await;
    draw(&shortener.client(), 1_000).await;
    let leader = cluster.wait_for_leader().await;
    for program in [&shortener, cluster.node(leader)] {
        let ends = program.admin_client().sample::<f64>("stint_cluster_certificate_expiry_timestamp_seconds").await;
        assert_eq!(ends, Some(4_133_894_400.0), "the last day of 2100");
    }
    cluster.take(leader).kill().await;
    cluster.wait_for_leader().await;
    draw(&shortener.client(), 100_000).await;
    let other = cluster.serve(2, &[("STINT_CLUSTER_SECRET", "another-secret-long-enough")]).await;
    eventually("the node reports that the secret is wrong", || async {
        has_no_ids(&other).await.contains("the cluster secret doesn't match on node")
    })
    .await;
}

#[tokio::test]
async fn a_client_without_a_certificate_or_with_a_wrong_one_is_refused_and_a_log_says_why() {
    let (cluster, authority) = secured().await;
    let plain: Settings =
        ["CERT", "KEY", "CA"].map(|what| (format!("STINT_CLUSTER__TLS__{what}"), String::new())).to_vec();
    let expired = authority.certify(&authority, &cluster, "expired", "127.0.0.1", 2001);
    let stranger = Authority::new().certify(&authority, &cluster, "stranger", "127.0.0.1", 2100);
    for (number, settings, reason) in [
        (1, plain, "received corrupt message of type InvalidContentType"),
        (2, expired, "invalid peer certificate: certificate expired"),
        (3, stranger, "invalid peer certificate: "),
    ] {
        let shortener = serve(&cluster, number, &settings).await;
        has_no_ids(&shortener).await;
        cluster.wait_for_log(&format!("serve-{number}"), &["no allocator answers"]).await;
        cluster.wait_for_log("1", &["WARN", "a TLS handshake failed", reason]).await;
    }
}

#[tokio::test]
async fn a_server_with_another_name_or_authority_is_refused_by_its_clients() {
    let (authority, mut cluster) = (Authority::new(), Cluster::of(1));
    let named = authority.certify(&authority, &cluster, "named", "allocator-1.example", 2100);
    cluster.environment.extend(named.clone());
    let cluster = {
        // `stint cluster status` can't reach it either, and shows the reason.
        cluster.start(1, &["--bootstrap"]).await;
        cluster
    };
    let output = cluster.command(&["status"]).await;
    let said = String::from_utf8(output.stderr).unwrap();
    assert_eq!((output.status.code(), said.lines().count()), (Some(1), 1), "{said}");
    assert!(said.contains("not valid for name"), "{said}");
    let trusts_another = authority.certify(&Authority::new(), &cluster, "distrust", "127.0.0.1", 2100);
    for (number, settings, reason) in
        [(1, named, "not valid for name"), (2, trusts_another, "invalid peer certificate")]
    {
        let shortener = serve(&cluster, number, &settings).await;
        let ready = has_no_ids(&shortener).await;
        assert!(ready.contains(reason), "{ready}");
        cluster.wait_for_log(&format!("serve-{number}"), &["no allocator answers", reason]).await;
    }
}
