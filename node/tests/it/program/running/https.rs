//! The HTTPS port, and the features that must know about it.

mod slow;

use std::sync::Arc;

use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::RootCertStore;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;

use crate::support::cluster_tls::Authority;
use crate::support::https::{FOR_A_DAY, Files, Mount};
use crate::support::{Client, DEADLINE, TestNode, commands, create_orders, eventually, free_address, run, shell};

/// A `dev` node with TLS on both ports for clients.
struct Site {
    node: TestNode,
    mount: Mount,
    https: String,
    resp: String,
}

impl Site {
    async fn start(files: &Files, settings: &[(&'static str, &str)]) -> Self {
        let mount = Mount::new(files);
        let [https, resp] = [(); 2].map(|()| free_address());
        let ports = [
            ("https.listen", https.as_str()),
            ("https.cert", mount.cert),
            ("https.key", mount.key),
            ("resp.listen", &resp),
            ("resp.cert", mount.cert),
            ("resp.key", mount.key),
        ];
        Self { node: TestNode::start_with(&[&ports, settings].concat()).await, mount, https, resp }
    }

    /// The headers and the body of the answer.
    async fn curl(&self, path: &str, options: &str) -> String {
        let curl = format!("curl -sSi -b jar -c jar --cacert {} {options} https://{}{path}", self.mount.ca, self.https);
        String::from_utf8(shell(&curl, self.node.dir.path(), &[]).await.stdout).unwrap()
    }
}

/// Connects, and checks that the server presents this certificate.
async fn connect(address: &str, files: &Files) -> TlsStream<TcpStream> {
    let der = |pem: &str| CertificateDer::from_pem_slice(pem.as_bytes()).unwrap();
    let mut roots = RootCertStore::empty();
    roots.add(der(&files.ca)).unwrap();
    let connector = TlsConnector::from(Arc::new(stint_config::tls::client(roots)));
    let plain = TcpStream::connect(address).await.unwrap();
    let stream = connector.connect("127.0.0.1".try_into().unwrap(), plain).await.unwrap();
    assert!(stream.get_ref().1.peer_certificates().unwrap() == [der(&files.cert)], "{address} has another certificate");
    stream
}

fn valid() -> Files {
    Authority::new().issue("127.0.0.1", FOR_A_DAY)
}

#[tokio::test]
async fn it_has_the_routes_of_the_plain_port_with_secure_cookies_and_its_own_address() {
    let site = Site::start(&valid(), &[]).await;
    let client = site.node.client();
    client.create(&json!({ "url": "https://example.com/", "alias": "home-page" })).await;
    assert!(site.curl("/home-page", "").await.contains("location: https://example.com/"));
    let circle = json!({ "url": format!("https://{}/round", site.https), "alias": "round" });
    assert!(client.try_create(&circle).await.text().contains("link-loop"));

    create_orders(&client).await;
    let signed_in = site.curl("/login", &format!("-d key={}", site.node.key)).await;
    assert!(signed_in.contains("SameSite=Lax; Secure\r\n"), "{signed_in}");
    let page = site.curl("/ui/ids/namespaces/orders", "").await;
    assert!(page.contains(&format!("https://{}/api/v1/namespaces/orders/next", site.https)), "{page}");
    let page = site.curl("/ui/cluster", "").await;
    assert!(page.contains("Certificates") && page.contains("All is well"), "{page}");

    let plain = Client::new(format!("http://{}", site.https), None).post("/api/v1/ids", &json!({})).await;
    assert!(plain.status == 400 && plain.json()["detail"].as_str().unwrap().contains("use https://"), "{plain:?}");
    let documented = client.get(plain.json()["type"].as_str().unwrap()).await;
    assert!(documented.text().contains(plain.json()["title"].as_str().unwrap()), "{documented:?}");

    let server = format!("https://{}", site.https);
    let ids = ["ids", "orders", "--server", &server, "--key", &site.node.key];
    assert_eq!(run(&ids, &[("SSL_CERT_FILE", site.mount.ca)]).await.stdout, b"1\n");
    let distrusting = run(&ids, &[]).await;
    assert!(String::from_utf8_lossy(&distrusting.stderr).contains("SSL_CERT_FILE"), "{distrusting:?}");
}

#[tokio::test]
async fn silent_clients_hold_up_neither_other_handshakes_nor_the_stop() {
    let files = valid();
    let site = Site::start(&files, &[("http.header_timeout", "10m")]).await;
    let mut silent = Vec::new();
    for count in 0..100 {
        silent.push(TcpStream::connect(&site.https).await.unwrap());
        silent[count].write_all(&[22, 3, 1][..count % 3]).await.unwrap();
    }
    tokio::time::timeout(DEADLINE, connect(&site.https, &files)).await.unwrap();
    assert!(site.node.node.stop().await, "no connection was cut off");
}

#[tokio::test]
async fn a_silent_client_loses_its_place_after_the_header_timeout_and_is_only_counted() {
    let site = Site::start(&valid(), &[("http.header_timeout", "1s")]).await;
    for (port, address) in [("https", &site.https), ("resp", &site.resp)] {
        let mut silent = TcpStream::connect(address).await.unwrap();
        assert!(tokio::time::timeout(DEADLINE, silent.read_u8()).await.unwrap().is_err());
        let metric = format!("stint_tls_handshake_failures_total{{port=\"{port}\"}}");
        eventually("a failure", || async { site.node.admin().sample(&metric).await == Some(1) }).await;
    }
    assert_eq!(site.node.client().get("/api/v1/diagnosis").await.json()["summary"], "All is well.");
}

#[tokio::test]
async fn wrong_settings_and_files_are_named_before_the_start() {
    let mount = Mount::new(&valid());
    let other = Mount::new(&valid());
    for (listen, cert, key, expected) in [
        ("127.0.0.1:0", "", "", "`https.cert`"),
        ("0.0.0.0:8080", mount.cert, mount.key, "already used by `http.listen`"),
        ("127.0.0.1:0", mount.cert, other.key, "no certificate for the key in https.key"),
        ("127.0.0.1:0", mount.key, mount.cert, "(https.cert): the file has none"),
        ("127.0.0.1:0", "/dev/zero", mount.key, "larger than 1 MiB"),
    ] {
        let settings = [("STINT_HTTPS__LISTEN", listen), ("STINT_HTTPS__CERT", cert), ("STINT_HTTPS__KEY", key)];
        let output = run(&["config", "check"], &settings).await;
        assert!(!output.status.success() && String::from_utf8_lossy(&output.stderr).contains(expected), "{output:?}");
    }
}

#[tokio::test]
async fn a_good_key_is_not_blamed_for_its_certificate() {
    let dir = tempfile::tempdir().unwrap();
    let make = "openssl req -newkey rsa:2048 -nodes -subj /CN=a -keyout a.key -out a.csr
        openssl x509 -req -in a.csr -key a.key -out plain.pem
        openssl req -x509 -key a.key -subj /CN=a -addext certificatePolicies=critical,1.2.3 -out policy.pem
        openssl ecparam -name prime256v1 -genkey | openssl ec -no_public -out bare.key
        openssl req -x509 -key bare.key -subj /CN=a -out bare.pem
        openssl x509 -in plain.pem -text | grep -c 'Version: 1' || true";
    // Newer versions of OpenSSL no longer write version 1.
    let has_version_1 = shell(make, dir.path(), &[]).await.stdout == b"1\n";
    let cases = [("policy.pem", "a.key", "critical extension"), ("bare.pem", "bare.key", "`openssl ec -in")];
    for (cert, key, expected) in cases.into_iter().chain(has_version_1.then_some(("plain.pem", "a.key", "version 1"))) {
        let [cert, key] = [cert, key].map(|name| dir.path().join(name).display().to_string());
        let settings =
            [("STINT_HTTPS__LISTEN", "127.0.0.1:0"), ("STINT_HTTPS__CERT", &cert), ("STINT_HTTPS__KEY", &key)];
        let output = run(&["config", "check"], &settings).await;
        assert!(!output.status.success() && String::from_utf8_lossy(&output.stderr).contains(expected), "{output:?}");
    }
}

#[tokio::test]
async fn the_guide_leads_from_a_private_authority_to_a_client() {
    let page = "ids/try-a-cluster.md";
    let five_commands = commands(page, "five commands");
    let steps = [five_commands.split("# 3.").next().unwrap(), &commands(page, "https")].concat();
    let dir = tempfile::tempdir().unwrap();
    // The ports are fixed, so the processes get a loopback address of their own.
    let [_, high, middle, low] = std::process::id().to_be_bytes();
    let typed = steps.replace("127.0.0.1", &format!("127.{}.{middle}.{low}", 181 + high));
    std::fs::write(dir.path().join("typed"), format!("trap 'kill -KILL $(jobs -p)' EXIT\n{typed}")).unwrap();
    let client = concat!(env!("CARGO_MANIFEST_DIR"), "/../idgen/clients/python");
    let output =
        shell("timeout 90 bash -e typed", dir.path(), &[("PYTHONPATH", client), ("PYTHONDONTWRITEBYTECODE", "1")])
            .await;
    assert_eq!(String::from_utf8_lossy(&output.stdout).lines().next_back(), Some("1"), "{output:?}");
}
