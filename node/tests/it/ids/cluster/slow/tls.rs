//! Mutual TLS between the nodes, with certificates that the test creates. A node without a matching certificate is
//! refused, and the log says why.

use serde_json::json;

use crate::support::cluster_tls::{Authority, Settings, secured, serve};
use crate::support::fleet::{Fleet, FleetOptions, create_eventually, ready, reports};
use crate::support::{Cluster, Program, SECRET, create_orders, draw, eventually, in_parallel, last_line, run};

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
    let without_tls = [("STINT_CLUSTER_SECRET", SECRET)];
    let said = last_line(&run(&["cluster", "status", "--allocators", &cluster.allocators()], &without_tls).await, 1);
    assert!(said.contains("uses TLS, but") && said.contains("STINT_CLUSTER__TLS__CERT"), "{said}");
}

#[tokio::test]
async fn the_check_of_the_configuration_warns_of_a_certificate_that_peers_would_refuse() {
    let (cluster, authority) = (Cluster::of(3), Authority::new());
    let peers = cluster.peers();
    for (signer, name, last_year, expected) in [
        (&authority, "127.0.0.1", 2100, None),
        (&authority, "elsewhere.example", 2100, Some("not valid for name")),
        (&authority, "127.0.0.1", 2001, Some("expired at")),
        (&Authority::new(), "127.0.0.1", 2100, Some("refuse the certificate")),
    ] {
        let files = signer.certify(&authority, &cluster, "checked", name, last_year);
        let mut settings = cluster.environment();
        settings.extend([("STINT_CLUSTER__PEERS", peers.as_str()), ("STINT_CLUSTER__NODE_ID", "1")]);
        settings.extend(files.iter().map(|(name, value)| (name.as_str(), value.as_str())));
        let output = run(&["config", "check", "--role", "allocator"], &settings).await;
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success() && said.contains(expected.unwrap_or_default()), "{output:?}");
        assert_eq!(said.contains("warning: cluster.tls.cert"), expected.is_some(), "{said}");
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

async fn shortener(fleet: &Fleet, number: u64, settings: &Settings) -> Program {
    let settings: Vec<_> = settings.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
    fleet.serve(number, &settings).await
}

async fn is_held_back(node: &Program, reason: &str) {
    reports(node, reason).await;
    eventually("the doctor names the cause", || async {
        let finding = node.client().get("/api/v1/diagnosis").await.json()["findings"][0].to_string();
        finding.contains("allocators-reject") && finding.contains(reason)
    })
    .await;
    assert_eq!(node.admin_client().get("/readyz").await.status, 503, "{reason}");
}

#[tokio::test]
async fn a_new_shortener_is_not_ready_while_its_tls_settings_do_not_fit_most_allocators() {
    let mut fleet = Fleet::start(FleetOptions { replicas: 0, nodes: 1, ..FleetOptions::default() }).await;
    let (ours, foreign) = (Authority::new(), Authority::new());
    let good = ours.certify(&ours, &fleet.allocators, "good", "127.0.0.1", 2100);
    let early = shortener(&fleet, 2, &good).await;
    is_held_back(&early, "doesn't use TLS").await;

    // The switch to TLS, as the manual has it: the followers, then the shorteners, and the leader last.
    let leader = fleet.allocators.wait_for_leader().await;
    fleet.allocators.environment.extend(good.clone());
    for follower in (1..=3).filter(|number| *number != leader) {
        fleet.allocators.take(follower).terminate().await;
        fleet.allocators.start(follower, &[]).await;
    }
    for node in [early, shortener(&fleet, 3, &good).await] {
        ready(&node).await;
        create_eventually(&node.client(), &json!({ "url": "https://example.com/" })).await;
    }
    fleet.allocators.take(leader).terminate().await;
    reports(&fleet.nodes[0], "uses TLS").await;
    assert_eq!(fleet.nodes[0].admin_client().get("/readyz").await.status, 200, "a running node stays ready");

    let plain = good.iter().map(|(name, _)| (name.clone(), String::new())).collect();
    let stranger = foreign.certify(&ours, &fleet.allocators, "stranger", "127.0.0.1", 2100);
    let distrusting = ours.certify(&foreign, &fleet.allocators, "distrusting", "127.0.0.1", 2100);
    let cases = [
        (4, plain, "this node has no cluster.tls"),
        (5, stranger, "refuses the certificate of this node"),
        (6, distrusting, "this node refuses the certificate"),
    ];
    in_parallel(3, cases, async |(number, settings, reason)| {
        is_held_back(&shortener(&fleet, number, &settings).await, reason).await;
    })
    .await;
    let expired = ours.certify(&ours, &fleet.allocators, "expired", "127.0.0.1", 2001);
    let node = shortener(&fleet, 7, &expired).await;
    reports(&node, "refuses the certificate of this node: received fatal alert: CertificateExpired").await;
    reports(&node, "ok\n").await;
}

#[tokio::test]
async fn an_allocator_with_a_wrong_name_holds_a_new_shortener_back_but_an_expired_one_does_not() {
    let (mut fleet, authority) = (Fleet::small(1).await, Authority::new());
    let environment = fleet.allocators.environment.clone();
    for (name, last_year) in [("other.example", 2100), ("127.0.0.1", 2001)] {
        fleet.allocators = Cluster::of(1);
        let faulty = authority.certify(&authority, &fleet.allocators, "faulty", name, last_year);
        fleet.allocators.environment = [environment.clone(), faulty].concat();
        fleet.allocators.start(1, &["--bootstrap"]).await;
        let node = shortener(&fleet, 1, &authority.certify(&authority, &fleet.allocators, "good", "node", 2100)).await;
        if last_year == 2001 {
            reports(&node, "certificate expired").await;
            reports(&node, "ok\n").await;
        } else {
            is_held_back(&node, "not valid for name").await;
        }
    }
}
