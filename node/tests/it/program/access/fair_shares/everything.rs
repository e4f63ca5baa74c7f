//! Every kind of input at ten times its usual size, at its limit and past it, on a node with little memory.

use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::future::join;
use serde_json::{Value, json};

use super::{LINKS, begin, create_all, pages, unfinished_forms};
use crate::links::creating::bulk::{NDJSON, lines, send};
use crate::support::fleet::create;
use crate::support::{Browser, Client, Program, eventually, in_parallel};

/// The most memory that the node may use, and that it may even reserve.
const MEMORY_CAP: u64 = 320 << 20;
const RESERVED_CAP: u64 = 3 * MEMORY_CAP;

/// A target of exactly this many bytes.
fn url(number: usize, bytes: usize) -> String {
    let start = format!("https://example.com/{number}/");
    format!("{start}{}", "a".repeat(bytes - start.len()))
}

/// A link with each field at its limit.
fn largest(number: usize) -> Value {
    let languages: Vec<String> = (0..64).map(|number| format!("de-{number:07}")).collect();
    let rule = json!({ "url": url(0, 2048), "languages": languages, "devices": vec!["ios"; 64] });
    let tags: Vec<String> = (0..20).map(|tag| format!("{tag:ü<64}")).collect();
    json!({
        "url": url(number, 65_536), "alias": format!("{number:ü<64}"), "title": "ü".repeat(300), "tags": tags,
        "rules": vec![rule; 20], "forward_query": true, "forward_path": true,
    })
}

/// Each field of a link, one past its limit.
async fn fields_past_their_limits(client: &Client) {
    let rule = |rule: Value| json!([rule]);
    for (field, value) in [
        ("url", json!(url(0, 65_537))),
        ("alias", json!("a".repeat(65))),
        ("title", json!("a".repeat(301))),
        ("password", json!("a".repeat(301))),
        ("tags", json!(["a".repeat(65)])),
        ("tags", (0..21).map(|tag| tag.to_string()).collect()),
        ("rules", json!(vec![json!({ "url": url(0, 30), "devices": ["ios"] }); 21])),
        ("rules", rule(json!({ "url": url(0, 2049), "devices": ["ios"] }))),
        ("rules", rule(json!({ "url": url(0, 30), "devices": vec!["ios"; 65] }))),
    ] {
        let mut body = json!({ "url": "https://example.com/" });
        body[field] = value;
        let refused = client.try_create(&body).await;
        assert!(refused.status == 422 && refused.json()["field"].as_str().unwrap().starts_with(field), "{refused:?}");
    }
}

async fn links(client: &Client) -> Vec<String> {
    let tenfold = |number| {
        let tags: Vec<String> = (0..20).map(|tag| format!("tag-{tag}")).collect();
        json!({ "url": url(number, 1000), "title": "a".repeat(300), "tags": tags })
    };
    let mut codes = create_all(client, (0..1000).map(tenfold)).await;
    let bulks = in_parallel(4, 0..4, |bulk| create_all(client, (50 * bulk..50 * bulk + 50).map(largest))).await;
    codes.extend(bulks.concat());
    let singles = in_parallel(32, 200..300, async |number| client.try_create(&largest(number)).await.status);
    assert!(singles.await.iter().all(|status| *status == 201));
    codes
}

async fn refused_rows(client: &Client) {
    let unknown_field = json!({ "x".repeat(250_000): 1 }).to_string() + "\n";
    let long_port = json!({ "url": format!("https://example.com:{}/", "9".repeat(65_000)) }).to_string() + "\n";
    let different: String =
        (0..20_000).map(|number| json!({ format!("field-{number}"): 1 }).to_string() + "\n").collect();
    for (body, rows) in [(unknown_field.repeat(100), 100), (long_port.repeat(200), 200), (different, 20_000)] {
        assert_eq!(lines(&send(client, NDJSON, body).await).iter().filter(|row| row["status"] == 422).count(), rows);
    }
}

async fn reads(client: &Client, key: &str, codes: &[String]) {
    assert_eq!(pages(client, "limit=1000").await.concat().len(), 1300);
    let long_word = format!("/api/v1/links?q={}b{}", "a".repeat(4000), "a".repeat(4000));
    let many_words = format!("/api/v1/links?q={}", "aaa+".repeat(2000));
    for path in [&long_word, &many_words, "/api/v1/stats?days=366&limit=100", "/api/v1/stats?interval=hour&days=31"] {
        let statuses = in_parallel(3, 0..3, async |_| client.get(path).await.status).await;
        assert!(statuses.iter().all(|status| [200, 503].contains(&status.as_u16())), "{statuses:?}");
    }
    let browser = Browser::signed_in(client, key).await;
    assert_eq!(browser.open("/ui/links.csv").await.text().lines().count(), 1 + 1300);
    let (visitor, query) = (client.with_key(None), "q=1&".repeat(3000));
    in_parallel(4, &codes[..1000], |code| visitor.location(code)).await;
    let forwarded = format!("/0{}/{}?{query}", "%C3%BC".repeat(63), "p".repeat(2000));
    assert!(visitor.get(&forwarded).await.header("location").len() > 65_536 + 12_000);
    assert_eq!(visitor.get(&format!("/api/v1/links/{}/qr?format=png&size=2048", codes[0])).await.status, 200);
    let ids = client.post("/api/v1/ids", &json!({ "namespace": "orders", "count": 100_000 })).await;
    assert_eq!(ids.json()["ids"].as_array().unwrap().len(), 100_000);
}

/// Requests that are never finished, and answers that are never read.
async fn stalled_connections(address: &str, key: &str) -> Vec<tokio::net::TcpStream> {
    let get = |path: &str| format!("GET {path} HTTP/1.1\r\nHost: a\r\nX-Api-Key: {key}\r\n\r\n");
    let head = format!("POST /api/v1/links HTTP/1.1\r\nHost: a\r\nX-Api-Key: {key}\r\n");
    let body = format!("Content-Type: application/json\r\nContent-Length: 262144\r\n\r\n{}", "\"".repeat(262_000));
    let mut connections = unfinished_forms(address, "/ui/shorten", 100, 256 << 10).await;
    for (request, count) in [(get("/api/v1/links?limit=1000"), 8), (get("/openapi.json"), 50), (head + &body, 100)] {
        connections.extend(in_parallel(8, 0..count, |_| begin(address, &request)).await);
    }
    connections
}

/// Keeps sending the ordinary requests that must succeed, until `is_over` is set.
async fn ordinary_use(client: &Client, is_over: &AtomicBool) {
    let (mut rounds, mut ticks) = (0, tokio::time::interval(std::time::Duration::from_millis(100)));
    while !is_over.load(Ordering::Relaxed) {
        ticks.tick().await;
        let target = format!("https://example.com/ordinary/{rounds}");
        assert_eq!(client.location(&create(client, &target).await).await, target);
        assert_eq!(client.post("/api/v1/ids", &json!({ "namespace": "orders" })).await.status, 200);
        rounds += 1;
    }
    eventually("all clicks", || async { client.get("/api/v1/stats").await.json()["people"] == rounds }).await;
    assert_eq!(pages(client, "q=ordinary").await.concat().len(), rounds);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_largest_inputs_of_one_owner_and_of_strangers_fit_into_little_memory_and_stop_nobody() {
    let data = tempfile::tempdir().unwrap();
    let program = Program::start_with_memory(&data.path().join("data"), RESERVED_CAP).await;
    let (admin, address) = (program.client(), program.base.trim_start_matches("http://"));
    admin.post("/api/v1/namespaces", &json!({ "name": "orders" })).await;
    let scopes = [LINKS[0], LINKS[1], "ids"];
    let key = admin.post("/api/v1/keys", &json!({ "name": "greedy", "scopes": scopes })).await.json();
    let key = key["key"].as_str().unwrap();
    let (greedy, other, is_over) = (admin.with_key(Some(key)), admin.of_owner("other", &scopes).await, false.into());
    let sending = async {
        fields_past_their_limits(&greedy).await;
        let (codes, ()) = join(links(&greedy), refused_rows(&admin)).await;
        reads(&greedy, key, &codes).await;
        let stalled = stalled_connections(address, key).await;
        assert_eq!(other.try_create(&json!({ "url": url(0, 65_536) })).await.status, 201);
        AtomicBool::store(&is_over, true, Ordering::Relaxed);
        stalled
    };
    let (_stalled, ()) = join(sending, ordinary_use(&other, &is_over)).await;
    let peak = program.peak_memory();
    println!("the node needed {} MiB", peak >> 20);
    assert!(peak < MEMORY_CAP, "the node needed {} MiB", peak >> 20);
}
