//! The data of earlier releases stays fully readable: with the same data, today's program gives the answers that the
//! release gave.
//!
//! `record.py` has written the data and the answers. Today's answers may have more fields.

mod slow;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread;

use axum::http::Method;
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::{Value, json};
use sqlx::{AssertSqlSafe, Connection as _, PgConnection};
use tokio::runtime;

use super::RECORDED;
use crate::support::fleet::ready;
use crate::support::{
    Client, Cluster, Redis, SECRET, TestNode, countries, fresh_database, in_parallel, is_long, open, run, shell,
};

/// `record.py` uses the same values.
const ADMIN_KEY: &str = "the-admin-key-of-the-tests";
const CODE_KEY: &str = "000102030405060708090a0b0c0d0e0f";
const PUBLIC_URL: &str = "https://sho.example";
const SHORT_DOMAIN: &str = "go.example";
const ALLOCATORS: [&str; 3] = ["127.25.0.1:17101", "127.25.0.2:17101", "127.25.0.3:17101"];

/// The recorded clicks get older, but must not be deleted.
const KEEP_DAYS: &str = "65535";

/// What a release said about its data.
#[derive(Deserialize)]
struct Answers {
    exchanges: Vec<Exchange>,
    /// The highest ID that the release has issued in each namespace.
    highest_ids: BTreeMap<String, u64>,
}

#[derive(Deserialize)]
struct Exchange {
    /// The method and the path.
    request: String,
    headers: BTreeMap<String, String>,
    body: String,
    /// The `status`, with the `location` or the stable parts of the `body`.
    answer: Value,
}

#[test]
fn the_dev_directory_of_the_latest_release_opens_whole() {
    for_each(std::iter::once(latest()), open_dev_directory);
}

async fn open_dev_directory(release: &Path) {
    let dir = tempfile::tempdir().unwrap();
    unpack(&release.join("dev.tar.gz"), dir.path());
    let settings = [("http.public_url", PUBLIC_URL), ("clicks.keep_days", KEEP_DAYS)];
    let node = open(dir.path(), &settings, false).await.unwrap();
    let client = Client::new(format!("http://{}", node.address), Some(ADMIN_KEY));
    let answers = answers(&release.join("dev.json.gz"));
    replay(&client, &answers.exchanges).await;
    check_next_ids(&client, &answers).await;
    check_new_link(&client, "dev").await;
    assert!(node.stop().await);
}

#[test]
fn the_database_and_the_allocators_of_the_latest_release_open_whole() {
    for_each(std::iter::once(latest()), open_fleet);
}

async fn open_fleet(release: &Path) {
    let (database, redis) = (migrated_dump(&release.join("postgres.sql.gz")).await, Redis::start());
    let _lock = recorded_addresses();
    let mut cluster = start_allocators(&release.join("allocators.tar.gz")).await;
    let redis_url = redis.url();
    let settings = [
        ("DATABASE_URL", database.as_str()),
        ("REDIS_URL", redis_url.as_str()),
        ("STINT_CODE_KEY", CODE_KEY),
        ("STINT_HTTP__PUBLIC_URL", PUBLIC_URL),
        ("STINT_CLICKS__KEEP_DAYS", KEEP_DAYS),
    ];
    // The data is a copy, so worker leases begin a minute after the start. A clock that is ahead needn't wait for that.
    let ahead = crate::support::faketime::fixed("+60");
    let check_node = async |(number, source)| {
        let settings = [&settings[..], if source == "snowflake" { &ahead[..] } else { &[] }].concat();
        let adopts: &[&str] = if number == 1 { &["--adopt-database"] } else { &[] };
        let node = cluster.serve_links_with(&[&["--ids", source], adopts].concat(), number, &settings).await;
        ready(&node).await;
        if number == 1 {
            let answers = answers(&release.join("fleet.json.gz"));
            replay(&node.client(), &answers.exchanges).await;
            check_next_ids(&node.client(), &answers).await;
        }
        check_new_link(&node.client(), source).await;
        node.kill().await;
    };
    check_node((1, "raft")).await;
    in_parallel(3, [(2, "postgres"), (3, "redis"), (4, "snowflake")], check_node).await;
    for node_id in 1..=3 {
        cluster.take(node_id).kill().await;
    }
}

/// Takes a file lock, so that only one test at a time uses the fixed addresses in the allocators' recorded data.
fn recorded_addresses() -> File {
    let file = std::env::temp_dir().join("stint-recorded-allocators.lock");
    // The lock file may belong to another user, but locking needs no write permission.
    let lock_file = File::open(&file).or_else(|_| File::create(&file)).unwrap();
    lock_file.lock().unwrap();
    lock_file
}

/// The directory of each recorded release, in the order of the manual's table of formats: the oldest comes first.
fn releases() -> impl Iterator<Item = PathBuf> {
    let manual =
        std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/releases.md")).unwrap();
    let entries = std::fs::read_dir(RECORDED).unwrap().map(|entry| entry.unwrap().path());
    let mut releases: Vec<_> = entries.filter(|path| path.is_dir()).collect();
    assert!(releases.len() >= 2, "{releases:?}");
    releases.sort_by_key(|release| manual.find(release.file_name().unwrap().to_str().unwrap()).unwrap());
    releases.into_iter()
}

fn latest() -> PathBuf {
    releases().last().unwrap()
}

/// The oldest and the newest of these releases. `make test-slow LONG=1` gives all of them.
fn sample(releases: impl Iterator<Item = PathBuf>) -> impl Iterator<Item = PathBuf> {
    let mut releases: Vec<_> = releases.collect();
    assert!(releases.len() >= 2, "{releases:?}");
    if !is_long() {
        releases.drain(1..releases.len() - 1);
    }
    releases.into_iter()
}

/// Tests two releases at a time. Each runs in a thread with its name, which the message of a failure shows.
fn for_each(releases: impl Iterator<Item = PathBuf> + Send, test: impl AsyncFn(&Path) + Sync) {
    let waiting = Mutex::new(releases);
    let next = || waiting.lock().next();
    let run =
        |release: &Path| runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(test(release));
    let work = || {
        while let Some(release) = next() {
            let named = thread::Builder::new().name(release.display().to_string());
            thread::scope(|scope| drop(named.spawn_scoped(scope, || run(&release)).unwrap()));
        }
    };
    thread::scope(|scope| {
        scope.spawn(work);
        work();
    });
}

fn unzipped(file: &Path) -> String {
    let output = Command::new("gzip").arg("-dc").arg(file).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn unpack(archive: &Path, dir: &Path) {
    assert!(Command::new("tar").arg("-xzf").arg(archive).arg("-C").arg(dir).status().unwrap().success());
}

fn answers(file: &Path) -> Answers {
    serde_json::from_str(&unzipped(file)).unwrap()
}

/// Loads a dump into a new database, runs `stint migrate`, and returns the database's URL.
async fn migrated_dump(dump: &Path) -> String {
    let url = tokio::task::spawn_blocking(fresh_database).await.unwrap();
    let mut connection = PgConnection::connect(&url).await.unwrap();
    sqlx::raw_sql(AssertSqlSafe(unzipped(dump))).execute(&mut connection).await.unwrap();
    let output = run(&["migrate"], &[("DATABASE_URL", url.as_str())]).await;
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    url
}

async fn start_allocators(archive: &Path) -> Cluster {
    let mut cluster = Cluster::of(0);
    cluster.addresses = (1..).zip(ALLOCATORS.map(str::to_owned)).collect();
    unpack(archive, cluster.dir.path());
    for node_id in 1..=3 {
        cluster.start(node_id, &[]).await;
    }
    cluster.wait_for_leader().await;
    cluster
}

/// The links of an export, without what an import doesn't restore: owners, versions, and spaces around tags.
fn links_by_url(export: &str) -> Value {
    let links = export.lines().map(|line| {
        let mut link: serde_json::Map<String, Value> = serde_json::from_str(line).unwrap();
        link.retain(|name, _| name != "owner_id" && name != "version");
        let tags: BTreeSet<&str> =
            link["tags"].as_array().unwrap().iter().map(|tag| tag.as_str().unwrap().trim()).collect();
        let tags = json!(tags);
        link.insert("tags".to_owned(), tags);
        (link["short_url"].as_str().unwrap().to_owned(), Value::Object(link))
    });
    Value::Object(links.collect())
}

/// Sends the requests in their order, and fails with a list of all answers that differ.
async fn replay(client: &Client, exchanges: &[Exchange]) {
    assert!(exchanges.len() > 10, "the recording is incomplete");
    let (client, mut differences) = (client.with_key(None), Vec::new());
    for Exchange { request, headers, body, answer } in exchanges {
        let (method, path) = request.split_once(' ').unwrap();
        let headers: Vec<_> = headers.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        let response = client.send(client.request(method.parse().unwrap(), path, &headers, body.clone().into())).await;
        let body: Value = serde_json::from_slice(&response.body).unwrap_or_default();
        let today =
            json!({ "status": response.status.as_u16(), "location": response.header("location"), "body": body });
        compare(&format!("{request}: answer"), &comparable(answer.clone()), &comparable(today), &mut differences);
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

fn comparable(mut answer: Value) -> Value {
    // The allocators forget the name of a node a week after it has stopped.
    if let Some(Value::Object(grant)) = answer.pointer_mut("/body/grant") {
        grant.remove("label");
    }
    // In some releases, the order of a list is only roughly that of creation.
    if let Some(Value::Array(links)) = answer.pointer_mut("/body/links") {
        links.sort_by_key(|link| (link["code"].to_string(), link["short_url"].to_string()));
    }
    answer
}

/// Notes each part of `recorded` that is missing or different in `today`.
fn compare(place: &str, recorded: &Value, today: &Value, differences: &mut Vec<String>) {
    match (recorded, today) {
        (Value::Object(recorded), Value::Object(today)) => {
            for (name, value) in recorded {
                match today.get(name) {
                    Some(today) => compare(&format!("{place}.{name}"), value, today, differences),
                    None => differences.push(format!("{place}.{name} was {value}, and is gone")),
                }
            }
        }
        (Value::Array(recorded), Value::Array(today)) if recorded.len() == today.len() => {
            for (index, (recorded, today)) in recorded.iter().zip(today).enumerate() {
                compare(&format!("{place}[{index}]"), recorded, today, differences);
            }
        }
        _ if recorded == today => {}
        // Releases before 0.1.1 reported a limit that doesn't fit `int64`.
        _ if *recorded == 1_u64 << 63 && *today == i64::MAX => {}
        _ => differences.push(format!("{place} was {recorded}, and is {today}")),
    }
}

/// Checks that new IDs are above the recorded ones. Unpacked data counts as a restored copy, so IDs are skipped.
async fn check_next_ids(client: &Client, answers: &Answers) {
    for (name, highest) in &answers.highest_ids {
        let answer = client.post("/api/v1/ids", &json!({ "namespace": name })).await.json();
        let id = answer["ids"][0].as_u64().unwrap_or_else(|| panic!("{name}: {answer}"));
        let stride = client.get(&format!("/api/v1/namespaces/{name}")).await.json()["stride"].as_u64().unwrap();
        assert!(id > *highest && (id - highest).is_multiple_of(stride), "{name}: {id} follows {highest}");
    }
}

/// A new link gets a code that no stored link has.
async fn check_new_link(client: &Client, name: &str) {
    let stored = client.get("/api/v1/links?owner=all&deleted=true").await;
    let url = format!("https://example.com/new/{name}");
    let link = client.create(&json!({ "url": url })).await;
    assert!(!stored.text().contains(&link["code"].to_string()), "{link}");
    assert_eq!(client.location(link["code"].as_str().unwrap()).await, url);
}
