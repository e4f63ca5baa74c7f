//! Damaged, oversized and foreign calls to the allocators' port: each is refused, and the member keeps working.

use std::collections::BTreeMap;

use axum::body::{Body, Bytes};
use axum::http::Request;
use http_body_util::BodyExt as _;
use hyper_util::client::legacy::Client as Legacy;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use serde::Serialize;
use sha2::{Digest as _, Sha256};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::support::{Cluster, SECRET, create_orders, draw, eventually};

const RAFT: [&str; 5] = ["/raft/append", "/raft/vote", "/raft/pre-vote", "/raft/snapshot", "/raft/transfer"];
const WITH_BODY: [&str; 5] =
    ["/member/join", "/allocator/submit", "/allocator/origin", "/allocator/audit", "/allocator/members"];

/// Calls one allocator over one connection, as a member would.
pub(super) struct Caller {
    http: Legacy<HttpConnector, Body>,
    base: String,
    headers: BTreeMap<&'static str, String>,
}

/// A response: its status, the code of its refusal, and its body.
type Answer = (u16, String, String);

impl Caller {
    /// Calls a member as another member that the group doesn't know.
    async fn to(cluster: &Cluster, node_id: u64) -> Self {
        let status = cluster.status().await.unwrap();
        let mut caller = Self::operator(cluster, node_id);
        let (_, _, hello) = caller.call("/member/hello", "").await;
        let target: serde_json::Value = serde_json::from_str(&hello).unwrap();
        caller.headers.extend([
            ("stint-cluster", status["cluster_id"].as_str().unwrap().to_owned()),
            ("stint-sender", format!("9-{}", "ab".repeat(16))),
            ("stint-target", format!("{node_id}-{}", target["incarnation"].as_str().unwrap())),
        ]);
        caller
    }

    /// Calls a node with the secret alone.
    pub(super) fn operator(cluster: &Cluster, node_id: u64) -> Self {
        let digest: [u8; 32] =
            Sha256::new().chain_update(b"stint cluster secret\0").chain_update(SECRET).finalize().into();
        let [high, low] = [0, 16].map(|at| u128::from_be_bytes(digest[at..at + 16].try_into().unwrap()));
        let headers = BTreeMap::from([("stint-secret", format!("{high:032x}{low:032x}"))]);
        let http = Legacy::builder(TokioExecutor::new()).http2_only(true).build(HttpConnector::new());
        Self { http, base: format!("http://{}", cluster.addresses[&node_id]), headers }
    }

    /// The same caller with one header changed or removed.
    fn with(&self, name: &'static str, value: Option<&str>) -> Self {
        let mut headers = self.headers.clone();
        headers.remove(name);
        headers.extend(value.map(|value| (name, value.to_owned())));
        Self { http: self.http.clone(), base: self.base.clone(), headers }
    }

    pub(super) async fn call(&self, path: &str, body: impl Into<Bytes>) -> Answer {
        let answer = self.send(path, body).await;
        let word = answer.headers().get("stint-refused").map_or("", |word| word.to_str().unwrap()).to_owned();
        let status = answer.status().as_u16();
        let body = answer.into_body().collect().await.expect("the answer is complete").to_bytes();
        (status, word, String::from_utf8_lossy(&body).into_owned())
    }

    async fn send(&self, path: &str, body: impl Into<Bytes>) -> axum::http::Response<hyper::body::Incoming> {
        let mut request = Request::post(format!("{}{path}", self.base));
        for (name, value) in &self.headers {
            request = request.header(*name, value);
        }
        self.http.request(request.body(Body::from(body.into())).unwrap()).await.expect("it is answered")
    }
}

/// Encodes a record: the version byte, then postcard.
fn sealed(version: u8, record: &impl Serialize) -> Vec<u8> {
    postcard::to_vec(&(version, record)).unwrap()
}

type LogId = (u64, u64);

/// Encodes the RPC message that sends a Raft snapshot, with a vote. The message, the snapshot (`version`) and the
/// `state` inside it each have their own format version.
fn snapshot(version: u8, state: &[u8]) -> Vec<u8> {
    let members = (Vec::<Vec<u64>>::new(), BTreeMap::<u64, (String, String)>::new());
    let record = sealed(version, &(Some((1_000_u64, 1_000_u64)), None::<LogId>, members, state));
    sealed(1, &((1_000_u64, 9_u64, true), record))
}

#[tokio::test]
async fn damaged_and_oversized_calls_are_refused_and_the_connection_goes_on() {
    let cluster = Cluster::start_three().await;
    let shortener = cluster.serve(1, &[]).await;
    create_orders(&shortener.client()).await;
    let namespaces = cluster.status().await.unwrap()["namespaces"].clone();
    for node_id in 1..=3 {
        let caller = Caller::to(&cluster, node_id).await;
        // Raft's calls are encoded with postcard, and some others with JSON. The last message ends within its second
        // field.
        let garbage: [&[u8]; 6] = [b"", b"\x01", b"\xff\xff\xff\xff", b"{}", b"[\"", b"\x01\xff\xff\xff\xff\x0f\x01"];
        for path in RAFT.iter().chain(&WITH_BODY) {
            for bytes in garbage {
                let (status, word, line) = caller.call(path, bytes).await;
                assert_eq!((status, word.as_str()), (400, "message"), "{path} {bytes:?}: {line}");
                assert!(line.starts_with("the message can't be read: ") && line.lines().count() == 1, "{path}: {line}");
            }
        }
        let newer = caller.call("/raft/append", sealed(3, &0_u8)).await;
        assert_eq!((newer.0, newer.1.as_str()), (400, "message"));
        assert!(newer.2.contains("format 3, written by a newer version of stint"), "{newer:?}");
        for path in WITH_BODY {
            assert_eq!(caller.call(path, vec![b'x'; (16 << 10) + 1]).await.0, 413, "{path}");
        }
        for path in ["/raft/append", "/raft/vote", "/raft/pre-vote", "/raft/transfer"] {
            assert_eq!(caller.call(path, vec![1; (8 << 20) + 1]).await.0, 413, "{path}");
        }
        assert_eq!(caller.call("/raft/snapshot", vec![1; (8 << 20) + 1]).await.0, 400, "a snapshot may be larger");
        for path in ["/", "/raft", "/raft/append/", "/metrics", "/member/hello/x"] {
            assert_eq!(caller.call(path, b"".as_slice()).await.0, 404, "{path}");
        }
        let hello = caller.call("/member/hello", b"".as_slice()).await;
        assert!(hello.0 == 200 && hello.2.contains(&format!("\"node_id\":{node_id}")), "{hello:?}");
    }
    assert_eq!(cluster.status().await.unwrap()["namespaces"], namespaces);
    draw(&shortener.client(), 10_000).await;
}

#[tokio::test]
async fn a_call_between_members_is_refused_unless_all_its_headers_match() {
    let cluster = Cluster::start_three().await;
    let caller = Caller::to(&cluster, 1).await;
    for path in RAFT {
        for name in ["stint-cluster", "stint-sender", "stint-target"] {
            let answer = caller.with(name, None).call(path, b"".as_slice()).await;
            assert_eq!(
                answer,
                (400, "message".to_owned(), format!("a call between members needs the header {name}\n")),
                "{path}"
            );
        }
    }
    let zeros = "0".repeat(32);
    let own = cluster.status().await.unwrap()["cluster_id"].as_str().unwrap().to_owned();
    let (second, other) = (format!("2-{zeros}"), format!("1-{zeros}"));
    let replaced = "node 1 doesn't have its original data directory: its volume was lost or replaced\n";
    for (name, value, status, word, line) in [
        ("stint-secret", "x", 401, "secret", "the cluster secret doesn't match on node 1\n".to_owned()),
        (
            "stint-cluster",
            &zeros,
            409,
            "cluster",
            format!("node 1 belongs to cluster {own}, and the call is from cluster {zeros}\n"),
        ),
        ("stint-target", &second, 421, "target", "this is node 1, not node 2\n".to_owned()),
        ("stint-target", &other, 421, "target", replaced.to_owned()),
        ("stint-target", "nonsense", 421, "target", replaced.to_owned()),
        (
            "stint-sender",
            &second,
            403,
            "sender",
            "the cluster knows another data directory of node 2: two nodes were started with the same number, or its \
             volume was lost\n"
                .to_owned(),
        ),
    ] {
        for path in RAFT {
            let answer = caller.with(name, Some(value)).call(path, b"".as_slice()).await;
            assert_eq!(answer, (status, word.to_owned(), line.clone()), "{path} with {name}: {value}");
        }
    }
    let (status, word, _) = caller.with("stint-secret", None).call("/allocator/status", b"".as_slice()).await;
    assert_eq!((status, word.as_str()), (401, "secret"));
}

#[tokio::test]
async fn a_pushed_snapshot_that_can_not_be_read_is_refused_and_nothing_is_replaced() {
    let cluster = Cluster::start_three().await;
    let shortener = cluster.serve(1, &[]).await;
    create_orders(&shortener.client()).await;
    draw(&shortener.client(), 10).await;
    // A running node fetches its next block in the background, which would change the status.
    assert_eq!(shortener.terminate().await, Some(0));
    let before = cluster.status().await.unwrap();
    for node_id in 1..=3 {
        let caller = Caller::to(&cluster, node_id).await;
        for (body, expected) in [
            (snapshot(3, b"\x01"), "format 3, written by a newer version of stint"),
            (snapshot(1, b"\xfe"), "version 254, but only versions up to"),
            (snapshot(1, b""), "there are none"),
            (snapshot(1, b"\x02 not a state"), ""),
        ] {
            let (status, word, line) = caller.call("/raft/snapshot", body).await;
            assert_eq!((status, word.as_str()), (400, "message"), "{line}");
            assert!(line.contains(expected) && line.lines().count() == 1, "{line}");
        }
    }
    let after = cluster.status().await.unwrap();
    assert_eq!(before["namespaces"], after["namespaces"]);
    assert!(after["term"].as_u64().unwrap() < 1_000, "the vote in the refused message has no effect: {after}");
    let successor = cluster.serve(2, &[]).await;
    draw(&successor.client(), 10_000).await;
}

#[tokio::test]
async fn http_1_and_noise_on_the_allocators_port_are_cut_off_and_the_member_goes_on() {
    let cluster = Cluster::start_three().await;
    for noise in [&b"POST /allocator/status HTTP/1.1\r\nhost: x\r\ncontent-length: 0\r\n\r\n"[..], &[0x16; 500], b""] {
        let mut connection = tokio::net::TcpStream::connect(&cluster.addresses[&1]).await.unwrap();
        connection.write_all(noise).await.unwrap();
        if noise.is_empty() {
            continue;
        }
        let mut answer = Vec::new();
        let read = connection.read_to_end(&mut answer);
        // The connection may end with a reset. It must end, and without a status.
        let _ = tokio::time::timeout(crate::support::DEADLINE, read).await.expect("it is cut off");
        assert!(!answer.starts_with(b"HTTP/1"), "{answer:?}");
    }
    eventually("the member answers", || async { cluster.status().await.is_some() }).await;
    assert_eq!(cluster.node(1).admin_client().get("/readyz").await.status, 200);
}
