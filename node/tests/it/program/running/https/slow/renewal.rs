//! Renewed certificates load by themselves, bad files change nothing, and the doctor sees both.

use rcgen::ExtendedKeyUsagePurpose::{Any, ClientAuth, ServerAuth};
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::program::running::https::{Site, connect};
use crate::support::cluster_tls::Authority;
use crate::support::https::{FOR_A_DAY, Files, Mount};
use crate::support::{Client, Cluster, eventually, in_parallel};

async fn doctor_says(client: &Client, text: &str) {
    eventually(text, || async { client.get("/api/v1/diagnosis").await.text().contains(text) }).await;
}

#[tokio::test]
async fn bad_files_keep_the_old_certificate_and_good_ones_keep_the_connections() {
    let authority = Authority::new();
    let old = &authority.issue("127.0.0.1", FOR_A_DAY);
    let new = &authority.issue("127.0.0.1", -60..999_999);
    let cases = [
        (Files { cert: new.cert[..200].to_owned(), ..new.clone() }, "cut off"),
        (Files { key: old.key.clone(), ..new.clone() }, "no certificate for the key"),
        (authority.issue("127.0.0.1", -60..-1), "expired at"),
        (authority.issue("127.0.0.1", 3_600..7_200), "isn't valid until"),
    ];
    in_parallel(cases.len(), cases, |(bad, reason)| async move {
        let site = Site::start(old, &[]).await;
        site.mount.swap(&bad);
        doctor_says(&site.node.client(), reason).await;
        let mut open = connect(&site.https, old).await;
        connect(&site.resp, old).await;

        std::fs::write(site.mount.key, &new.key).unwrap();
        std::fs::write(site.mount.cert, format!("\u{feff}{}", new.cert.replace('\n', "\r\n"))).unwrap();
        for (port, address) in [("https", &site.https), ("resp", &site.resp)] {
            new.wait_until_used(&site.node.admin(), port).await;
            connect(address, new).await;
        }
        doctor_says(&site.node.client(), "All is well").await;
        open.write_all(b"GET /health HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n").await.unwrap();
        let mut answer = String::new();
        open.read_to_string(&mut answer).await.unwrap();
        assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
    })
    .await;
}

#[tokio::test]
async fn the_doctor_sees_the_end_coming_and_an_early_file_is_loaded_once_it_is_valid() {
    let authority = Authority::new();
    let site = Site::start(&authority.issue("127.0.0.1", -60..-1), &[]).await;
    doctor_says(&site.node.client(), "Act now: the HTTPS certificate has expired").await;
    doctor_says(&site.node.client(), "Partly: new HTTPS connections fail").await;
    assert_eq!(site.node.admin().get("/readyz").await.text(), "ok\n");
    site.mount.swap(&authority.issue("127.0.0.1", -86_400..9_000));
    doctor_says(&site.node.client(), "the certificate of the Redis port expires in 2 hours").await;
    site.mount.swap(&authority.issue("127.0.0.1", 4..600));
    doctor_says(&site.node.client(), "All is well").await;
}

#[tokio::test]
async fn staged_files_of_another_authority_or_name_change_nothing_even_after_a_failover() {
    let authority = Authority::new();
    let first = authority.issue("127.0.0.1", FOR_A_DAY);
    let mount = Mount::new(&first);
    let mut cluster = Cluster::of(3);
    let settings = mount.trio().settings.into_iter().filter(|(name, _)| name.starts_with("STINT_CLUSTER"));
    cluster.environment.extend(settings.map(|(name, path)| (name.to_owned(), path.to_owned())));
    let mut cluster = cluster.start_all().await;
    let node = cluster.serve(1, &[]).await;
    let leader = cluster.wait_for_leader().await;

    // A node is only a client, so its certificate may have any name.
    let misnamed = authority.issue("elsewhere.example", -60..999_999);
    mount.swap(&misnamed);
    misnamed.wait_until_used(&node.admin_client(), "cluster").await;
    cluster.wait_for_log("1", &["the new certificate is refused", "not valid for name"]).await;

    mount.swap(&Authority::new().issue("127.0.0.1", -60..888_888));
    doctor_says(&node.client(), "lacks the authority in use").await;
    doctor_says(&node.client(), "certificate-refused").await;
    for member in 1..=3 {
        cluster.wait_for_log(&member.to_string(), &["cluster.tls.ca has changed"]).await;
        first.wait_until_used(&cluster.node(member).admin_client(), "cluster").await;
    }
    cluster.take(leader).kill().await;
    let create =
        || async { node.client().post("/api/v1/namespaces", &json!({ "name": "orders" })).await.status.is_success() };
    eventually("a commit of the new leader", create).await;
    mount.swap(&Files { ca: format!("{}{}", Authority::new().pem, first.ca), ..first });
    doctor_says(&node.client(), "restart the processes one at a time").await;
}

#[tokio::test]
async fn a_chain_needs_its_intermediate_however_it_was_joined_and_unused_certificates_do_not_count() {
    let root = Authority::new();
    let authority = root.intermediate();
    let with = |files: &Files, rest: &str| Files { cert: format!("{}{rest}", files.cert.trim_end()), ..files.clone() };
    let old = &authority.issue("127.0.0.1", FOR_A_DAY);
    let new = &authority.issue("127.0.0.1", -60..999_999);
    let joined = &with(new, &format!("\u{feff}{}{}", new.ca, root.issue("expired.example", -60..-1).cert));
    let cases = [
        (String::new(), "lacks the intermediate"),
        ("\n-----BEG".to_owned(), "cut off"),
        (new.ca.repeat(400), "64 KiB"),
    ];
    in_parallel(cases.len(), cases, |(rest, reason)| async move {
        let site = Site::start(&with(old, &old.ca), &[]).await;
        site.mount.swap(&with(new, &rest));
        doctor_says(&site.node.client(), reason).await;
        site.mount.swap(joined);
        new.wait_until_used(&site.node.admin(), "https").await;
    })
    .await;
}

#[tokio::test]
async fn a_renewal_that_would_cut_off_all_clients_is_refused_unless_there_are_none_to_lose() {
    let authority = Authority::new();
    let (names, later) = ("a.example.com,b.example.com", -60..999_999);
    let cases = [
        (
            authority.issue("127.0.0.1", later.clone()),
            "for 127.0.0.1, but the one in use is for a.example.com, b.example.com",
        ),
        (
            authority.issue_for(vec![ClientAuth, Any], names, later.clone()),
            "lacks serverAuth; a restart would take this file",
        ),
    ];
    let (old, good) =
        (&authority.issue(names, FOR_A_DAY), &authority.issue_for(vec![ServerAuth], "*.example.com", later));
    in_parallel(cases.len(), cases, |(bad, reason)| async move {
        let site = Site::start(old, &[]).await;
        site.mount.swap(&bad);
        doctor_says(&site.node.client(), reason).await;
        for port in ["https", "resp"] {
            let metric = format!("stint_tls_certificate_refused{{port=\"{port}\"}}");
            eventually(&metric, || async { site.node.admin().sample(&metric).await == Some(1) }).await;
            old.wait_until_used(&site.node.admin(), port).await;
        }
        site.mount.swap(good);
        good.wait_until_used(&site.node.admin(), "https").await;
    })
    .await;
    let restarted = Site::start(&authority.issue_for(vec![ClientAuth], names, FOR_A_DAY), &[]).await;
    doctor_says(&restarted.node.client(), "certificate-not-for-servers").await;
    let without_clients = [authority.issue("localhost,127.0.0.1", FOR_A_DAY), authority.issue("other.test", -60..-1)];
    in_parallel(2, without_clients, |first| async move {
        let site = Site::start(&first, &[]).await;
        site.mount.swap(good);
        good.wait_until_used(&site.node.admin(), "https").await;
    })
    .await;
}

#[tokio::test]
async fn a_spare_at_the_end_of_a_chain_counts_for_the_metric_until_it_expires_and_causes_no_outage() {
    let chain = |spare, issuer, own| {
        let spare = Authority::new().subordinate("cross-signed root", spare);
        let files = spare.subordinate("issuer", issuer).issue("127.0.0.1", own);
        Files { cert: format!("{}{}{}", files.cert, files.ca, spare.pem), ..files }
    };
    let (expired, long) = (-600..-60, -600..9_999_999);
    let site = Site::start(&chain(expired.clone(), long.clone(), FOR_A_DAY), &[]).await;
    doctor_says(&site.node.client(), "All is well").await;
    let renewed = chain(expired.clone(), long.clone(), -60..999_999);
    site.mount.swap(&renewed);
    renewed.wait_until_used(&site.node.admin(), "https").await;
    site.mount.swap(&chain(long.clone(), expired, long.clone()));
    doctor_says(&site.node.client(), "the issuer's certificate in this file expired at").await;

    let ending = chain(-600..8, long.clone(), long);
    site.mount.swap(&ending);
    doctor_says(&site.node.client(), "certificate-signer-expired").await;
    let metric = "stint_tls_certificate_expiry_timestamp_seconds{port=\"https\"}";
    assert!(site.node.admin().sample::<u64>(metric).await.unwrap() < renewed.expires_at);
    assert!(!site.node.client().get("/api/v1/diagnosis").await.text().contains("connections fail"));
}
