//! No sender can hurt another: whatever one owner or stranger sends, the redirects, new links, IDs and clicks of the
//! others keep working.

mod everything;
mod rights;

use std::sync::atomic::{AtomicUsize, Ordering};

use futures_util::future::{join, select};
use serde_json::{Value, json};
use sqlx::{Connection as _, PgConnection};
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;

use crate::links::creating::bulk::{NDJSON, lines, send};
use crate::support::fleet::{Fleet, create, followed, on_both_databases};
use crate::support::{Client, TestNode, eventually, in_parallel};

const LINKS: [&str; 2] = ["links:read", "links:write"];
const FORM: &str = "Content-Type: application/x-www-form-urlencoded";

/// Creates links with a bulk request, and returns their codes.
async fn create_all(client: &Client, rows: impl IntoIterator<Item = Value>) -> Vec<String> {
    let body: String = rows.into_iter().map(|row| row.to_string() + "\n").collect();
    let code = |row: Value| row["code"].as_str().unwrap_or_else(|| panic!("{row}")).to_owned();
    lines(&send(client, NDJSON, body).await).into_iter().map(code).collect()
}

/// The codes on each page of a list.
async fn pages(client: &Client, query: &str) -> Vec<Vec<String>> {
    let (mut pages, mut cursor) = (Vec::new(), String::new());
    loop {
        let page = client.get(&format!("/api/v1/links?{query}{cursor}")).await.json();
        let links = page["links"].as_array().unwrap_or_else(|| panic!("{page}"));
        pages.push(links.iter().map(|link| link["code"].as_str().unwrap().to_owned()).collect());
        let Some(next) = page["next_cursor"].as_str() else { return pages };
        cursor = format!("&cursor={next}");
    }
}

/// Sends the beginning of a request, and reads nothing. The server may refuse it and close the connection.
async fn begin(address: &str, text: &str) -> TcpStream {
    let mut connection = TcpStream::connect(address).await.unwrap();
    drop(connection.write_all(text.as_bytes()).await);
    connection
}

/// Forms that lack their last byte.
async fn unfinished_forms(address: &str, path: &str, count: usize, size: usize) -> Vec<TcpStream> {
    let head = format!("POST {path} HTTP/1.1\r\nHost: localhost\r\n{FORM}\r\nContent-Length: {size}\r\n\r\n");
    let request = head + &"a".repeat(size - 1);
    in_parallel(8, 0..count, |_| begin(address, &request)).await
}

#[tokio::test]
async fn an_error_does_not_keep_the_input_that_it_refuses() {
    let node = TestNode::start().await;
    let unknown_field = json!({ "url": "https://example.com/", "x".repeat(250_000): 1 });
    let long_port = json!({ "url": format!("https://example.com:{}/", "9".repeat(65_000)) });
    let answer = send(&node.client(), NDJSON, format!("{unknown_field}\n{long_port}\n")).await;
    assert!(answer.body.len() < 3000, "{} bytes", answer.body.len());
    let rows = lines(&answer);
    assert_eq!(rows[0]["problem"]["field"], format!("{0}…{0}", "x".repeat(50)));
    assert!(rows[1]["problem"]["detail"].as_str().unwrap().starts_with("the port must be a number up to 65535"));
    assert!(node.client().try_create(&unknown_field).await.body.len() < 1000);
}

#[tokio::test]
async fn a_page_ends_at_two_mebibytes_and_the_next_one_continues_there() {
    on_both_databases(async |client| {
        let url = |number| format!("https://example.com/{number}/{}", "a".repeat(65_000));
        let mut codes = create_all(&client, (0..70).map(|number| json!({ "url": url(number), "tags": ["big"] }))).await;
        codes.sort_unstable();
        in_parallel(4, &codes, |code| client.location(code)).await;
        eventually("all clicks", || async { pages(&client, "sort=clicks").await.concat().len() == 70 }).await;
        for query in ["", "&tag=big", "&q=example", "&sort=clicks", "&owner=all&deleted=true"] {
            let pages = pages(&client, &format!("limit=1000{query}")).await;
            assert_eq!(pages.iter().map(Vec::len).collect::<Vec<_>>(), [33, 33, 4], "{query}");
            let mut listed = pages.concat();
            listed.sort_unstable();
            assert_eq!(listed, codes, "{query}");
        }
    })
    .await;
}

#[tokio::test]
async fn unfinished_forms_of_strangers_leave_memory_for_requests_with_a_key() {
    let node = TestNode::start_with(&[("auth.anonymous_create", "true"), ("http.request_timeout", "50s")]).await;
    let (address, client) = (node.node.address.to_string(), node.client());
    client.post("/api/v1/namespaces", &json!({ "name": "orders" })).await;
    let mut forms = Vec::new();
    for (path, count, size) in
        [("/ui/shorten", 260, 256 << 10), ("/anything", 260, 256 << 10), ("/ui/report", 64, 16 << 10)]
    {
        forms.push(unfinished_forms(&address, path, count, size).await);
    }
    let long = json!({ "url": format!("https://example.com/{}", "a".repeat(65_000)) });
    assert_eq!(client.try_create(&long).await.status, 201);
    assert_eq!(client.post("/api/v1/ids", &json!({ "namespace": "orders" })).await.json()["ids"], json!([1]));
    let visitor = node.visitor();
    assert_eq!(visitor.try_create(&json!({ "url": "https://example.com/" })).await.status, 201, "it is small");
}

#[tokio::test]
async fn a_visitor_over_a_rate_limit_is_refused_before_the_form_arrives() {
    use tokio::io::AsyncReadExt as _;
    let node = TestNode::start_with(&[
        ("auth.anonymous_create", "true"),
        ("http.limits.follow", "1/1h"),
        ("http.limits.anonymous", "1/1h"),
    ])
    .await;
    let code = create(&node.visitor(), "https://example.com/").await;
    node.visitor().location(&code).await;
    for path in ["/ui/shorten", "/anything", "/ui/report", &format!("/api/v1/links/{code}/reports")] {
        let mut status = [0; 12];
        let mut form = unfinished_forms(&node.node.address.to_string(), path, 1, 100).await.remove(0);
        form.read_exact(&mut status).await.unwrap();
        assert_eq!(str::from_utf8(&status).unwrap(), "HTTP/1.1 429", "{path}");
    }
}

#[tokio::test]
async fn searches_that_hang_keep_two_connections_even_if_their_clients_hang_up() {
    let fleet = Fleet::small(1).await;
    let (greedy, other) = (fleet.client(0), fleet.client(0).of_owner("other", &LINKS).await);
    let uncached = create_all(&other, [json!({ "url": "https://example.com/uncached" })]).await.remove(0);
    let connect = async || PgConnection::connect(&fleet.database_url()).await.unwrap();
    let (mut lock, watcher) = (connect().await, tokio::sync::Mutex::new(connect().await));
    sqlx::raw_sql("BEGIN; LOCK TABLE link_search").execute(&mut lock).await.unwrap();
    let hanging = async || -> i64 {
        let count = "SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock' AND query LIKE 'SELECT key%'";
        sqlx::query_scalar(count).fetch_one(&mut *watcher.lock().await).await.unwrap()
    };
    for _ in 0..3 {
        let searching = Box::pin(in_parallel(20, 0..20, |_| greedy.get("/api/v1/links?q=anything")));
        let meanwhile = Box::pin(async {
            eventually("searches that hang", || async { hanging().await >= 2 }).await;
            assert_eq!(followed(&other, &uncached).await, "https://example.com/uncached");
            assert_eq!(other.try_create(&json!({ "url": "https://example.com/", "reuse": false })).await.status, 201);
            assert_eq!(other.get("/api/v1/links").await.status, 200);
            assert!(hanging().await <= 2);
        });
        assert!(matches!(select(searching, meanwhile).await, futures_util::future::Either::Right(_)));
    }
}

#[tokio::test]
async fn an_owner_sets_a_password_while_many_strangers_wait_for_theirs() {
    const STRANGERS: usize = 60;
    let node = TestNode::start_open().await;
    let (client, visitor, done) = (node.client(), node.visitor(), AtomicUsize::new(0));
    let code = create(&client, "https://example.com/").await;
    let creating = in_parallel(STRANGERS, 0..STRANGERS, async |_| {
        visitor.try_create(&json!({ "url": "https://example.com/", "password": "secret" })).await;
        done.fetch_add(1, Ordering::Relaxed);
    });
    let changing = async {
        eventually("the first hashes", || async { done.load(Ordering::Relaxed) >= 2 }).await;
        let changed = client.patch(&format!("/api/v1/links/{code}"), &json!({ "password": "new" })).await;
        (changed.status, done.load(Ordering::Relaxed))
    };
    let (_, (status, before)) = join(creating, changing).await;
    assert_eq!(status, 200);
    assert!(before < STRANGERS - 10, "the owner waited for {before} strangers");
}

#[tokio::test]
async fn the_search_index_gets_past_batches_that_are_too_large_and_a_link_that_always_fails() {
    let fleet = Fleet::small(1).await;
    let mut database = PgConnection::connect(&fleet.database_url()).await.unwrap();
    let faults = "
        CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
            IF (SELECT count(*) > 20 OR bool_or(text LIKE '%poison%') FROM added) THEN RAISE 'refused'; END IF;
            RETURN NULL;
        END $$;
        CREATE TRIGGER refuse AFTER INSERT ON link_search REFERENCING NEW TABLE AS added
            FOR EACH STATEMENT EXECUTE FUNCTION refuse()";
    sqlx::raw_sql(faults).execute(&mut database).await.unwrap();
    let client = fleet.client(0);
    let poison = create(&client, "https://example.com/poison").await;
    create_all(&client, (0..50).map(|number| json!({ "url": format!("https://example.com/{number}") }))).await;
    let database = tokio::sync::Mutex::new(database);
    eventually("all other links in the index", || async {
        let count = sqlx::query_scalar::<_, i64>("SELECT count(*) FROM link_search");
        count.fetch_one(&mut *database.lock().await).await.unwrap() == 50
    })
    .await;
    assert_eq!(pages(&client, "q=poison").await.concat(), [poison], "it is found without the index");
}
