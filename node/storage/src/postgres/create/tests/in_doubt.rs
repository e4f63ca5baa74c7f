//! Commits with an unknown result: a proxy drops the response, or a server process is killed at any moment.

use std::sync::Arc;

use parking_lot::Mutex;
use sqlx::postgres::PgConnectOptions;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use super::*;
use crate::conformance::Content as _;

/// A proxy between a store and its server. On request, it waits for a message with certain bytes and forwards it. When
/// the response arrives, it closes the connection instead of forwarding the response.
#[derive(Debug)]
struct Proxy {
    url: String,
    swallow: Arc<Mutex<Option<Vec<u8>>>>,
    _connections: JoinSet<()>,
}

impl Proxy {
    async fn before(url: &str) -> Self {
        let server: PgConnectOptions = url.parse().unwrap();
        let server = format!("{}:{}", server.get_host(), server.get_port());
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = url.replace(&server, &listener.local_addr().unwrap().to_string());
        let swallow = Arc::new(Mutex::new(None));
        let wanted = Arc::clone(&swallow);
        let mut connections = JoinSet::new();
        connections.spawn(async move {
            let mut open = JoinSet::new();
            while let Ok((client, _)) = listener.accept().await {
                let server = TcpStream::connect(&server).await.unwrap();
                open.spawn(pass_on(client, server, Arc::clone(&wanted)));
            }
        });
        Self { url, swallow, _connections: connections }
    }

    fn swallow_the_answer_to(&self, bytes: &str) {
        *self.swallow.lock() = Some(bytes.as_bytes().to_owned());
    }
}

async fn pass_on(mut client: TcpStream, mut server: TcpStream, swallow: Arc<Mutex<Option<Vec<u8>>>>) {
    let (mut asked, mut answered) = (vec![0; 1 << 16], vec![0; 1 << 16]);
    let mut swallowing = false;
    loop {
        tokio::select! {
            read = client.read(&mut asked) => {
                let Ok(read @ 1..) = read else { return };
                let mut wanted = swallow.lock().take();
                if wanted.as_ref().is_some_and(|bytes| asked[..read].windows(bytes.len()).any(|part| part == bytes)) {
                    (swallowing, wanted) = (true, None);
                }
                if wanted.is_some() {
                    *swallow.lock() = wanted;
                }
                server.write_all(&asked[..read]).await.unwrap();
            }
            read = server.read(&mut answered) => {
                let Ok(read @ 1..) = read else { return };
                if swallowing || client.write_all(&answered[..read]).await.is_err() {
                    return;
                }
            }
        }
    }
}

/// A batch of every kind of link.
fn all_kinds(first: i64) -> Vec<NewLink> {
    let request = |number: i64| Some(Idempotency { key: number.to_string(), request_hash: [1; 32] });
    vec![
        plain(first, &format!("https://doubt.example/{first}")),
        named(first + 1, &format!("an-alias-in-doubt-{first}")),
        NewLink { nonce: Some(9), reuse: false, ..plain(first + 2, "https://doubt.example/key") },
        NewLink { idempotency: request(first), ..named(first + 3, &format!("a-request-in-doubt-{first}")) },
        NewLink { idempotency: request(first + 1), ..plain(first + 4, &format!("https://doubt.example/once/{first}")) },
    ]
}

#[tokio::test]
async fn links_of_a_commit_whose_answer_was_lost_are_recognized() {
    let proxy = Proxy::before(&database()).await;
    let store = open(&proxy.url);
    // Prepares the statements, so that the proxy later drops the response to an execution.
    assert!(store.create(all_kinds(1)).await.unwrap().iter().all(is_created));
    for first in [11, 21] {
        // Only the insert contains URLs.
        proxy.swallow_the_answer_to("https://doubt.example");
        let batch = all_kinds(first);
        let expected: Vec<_> = batch.iter().map(|new| CreateOutcome::Created(new.link())).collect();
        assert_eq!(store.create(batch).await.unwrap(), expected);
        assert!(proxy.swallow.lock().is_none(), "the answer was swallowed");
    }
    assert_eq!(number(&store, "SELECT count(*) FROM links").await, 15);
}

#[tokio::test]
async fn so_are_plain_links_which_were_not_looked_up_before() {
    let proxy = Proxy::before(&database()).await;
    let store = open(&proxy.url);
    assert!(store.create(vec![plain(1, "https://doubt.example/1")]).await.unwrap().iter().all(is_created));
    proxy.swallow_the_answer_to("https://doubt.example");
    let batch = vec![plain(2, "https://doubt.example/2").tagged(&["a"])];
    assert_eq!(store.create(batch.clone()).await.unwrap(), [CreateOutcome::Created(batch[0].link())]);
    assert!(proxy.swallow.lock().is_none(), "the answer was swallowed");
    assert_eq!(number(&store, "SELECT count(*) FROM link_tags").await, 1);
}

#[tokio::test]
async fn after_a_lost_answer_links_of_other_requests_are_not_mistaken_for_own_ones() {
    let proxy = Proxy::before(&database()).await;
    let store = open(&proxy.url);
    let theirs = vec![
        named(1, "an-alias-in-doubt"),
        NewLink { nonce: Some(9), reuse: false, ..plain(2, "https://doubt.example/key") },
        plain(3, "https://doubt.example/"),
    ];
    assert!(store.create(theirs.clone()).await.unwrap().iter().all(is_created));
    let ours = vec![
        NewLink { key: key(11), nonce: Some(8), ..theirs[0].clone() },
        NewLink { nonce: Some(8), ..theirs[1].clone() },
        NewLink { key: key(13), ..theirs[2].clone() },
    ];
    proxy.swallow_the_answer_to("an-alias-in-doubt");
    let outcomes = store.create(ours).await.unwrap();
    let reused = CreateOutcome::Reused(theirs[2].link());
    assert_eq!(outcomes, [CreateOutcome::AliasTaken, CreateOutcome::KeyTaken, reused]);
    assert!(proxy.swallow.lock().is_none(), "the answer was swallowed");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn acknowledged_links_exist_even_if_backends_are_killed_during_a_batch() {
    const BATCHES: i64 = 40;
    let url = database();
    let (store, killer) = (open(&url), open_single(&url));
    let (begun, mut next) = tokio::sync::watch::channel(0);
    let writing = async {
        let mut acknowledged = 0;
        for batch in 0..BATCHES {
            begun.send_replace(batch);
            // A batch survives one killed connection. It must also recognize its own links, and not report them as
            // taken.
            for outcome in store.create(all_kinds(1 + 10 * batch)).await.unwrap() {
                assert!(is_created(&outcome), "no other request uses these names: {outcome:?}");
                acknowledged += 1;
            }
        }
        acknowledged
    };
    let killing = async {
        loop {
            next.changed().await.unwrap();
            let working = "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity
                           WHERE datname = current_database() AND pid <> pg_backend_pid() AND state <> 'idle'";
            while number(&killer, working).await == 0 && !next.has_changed().unwrap() {}
        }
    };
    let acknowledged =
        tokio::select! { acknowledged = writing => acknowledged, () = killing => unreachable!("the loop never ends") };
    assert_eq!(acknowledged, 5 * BATCHES);
    assert_eq!(number(&killer, "SELECT count(*) FROM links").await, acknowledged);
    assert_eq!(orphans(&killer).await, 0);
}
