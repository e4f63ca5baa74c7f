//! `stint move`: from one process to a fleet, with the commands of `docs/running/move-to-fleet.md` exactly as written.

mod domains;
mod interruptions;
mod kinds;
mod refusals;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Output;

use serde_json::{Value, json};
use sqlx::{AssertSqlSafe, Connection as _, SqliteConnection};

use crate::support::fleet::ready;
use crate::support::people::PASSWORD;
use crate::support::postgres::shared;
use crate::support::{
    Browser, Client, Cluster, PgBouncer, Program, SECRET, command, draw, eventually, fresh_database, last_line, run,
    shell,
};

/// Texts that `COPY` or an array needs to escape.
const TAGS: [&str; 5] = ["null", "two words", "a\"b", "c\\d", "{é}"];

/// A data directory, and an empty fleet without nodes.
struct Site {
    cluster: Cluster,
    database: String,
    data: PathBuf,
}

impl Site {
    async fn with_allocators(count: u64) -> Self {
        let mut cluster = Cluster::of(count);
        cluster.environment.retain(|(name, _)| name != "STINT_ADMIN_KEY");
        let cluster = if count > 0 { cluster.start_all().await } else { cluster };
        let database = tokio::task::spawn_blocking(fresh_database).await.unwrap();
        // The directory that stands for `/var/lib/stint` in pages.
        Self { data: cluster.dir.path().join("new"), cluster, database }
    }

    /// Leaves a directory with one link, called `kept`, and the namespace `orders`. Returns the ID that it has issued.
    async fn fill(&self) -> u64 {
        let dev = Program::start(&self.data).await;
        dev.client().create(&json!({ "url": "https://example.com/kept", "alias": "kept" })).await;
        created(&dev.client(), "namespaces", json!({ "name": "orders", "quota": 5_000 })).await;
        let id = draw(&dev.client(), 1).await[0];
        assert_eq!(dev.terminate().await, Some(0));
        id
    }

    fn home(&self) -> &Path {
        self.cluster.dir.path()
    }

    /// `stint move`. `settings` replace the right ones.
    fn mover(&self, settings: &[(&str, &str)]) -> tokio::process::Command {
        let mut mover = command(&["move", "--data-dir", self.data.to_str().unwrap()]);
        mover.current_dir(self.home()).env("TMPDIR", self.home()).env("DATABASE_URL", &self.database);
        if !self.cluster.addresses.is_empty() {
            mover.env("STINT_CLUSTER__ALLOCATORS", self.cluster.allocators()).env("STINT_CLUSTER_SECRET", SECRET);
        }
        mover.envs(settings.iter().copied());
        mover
    }

    async fn moved(&self, settings: &[(&str, &str)]) -> String {
        said(&self.mover(settings).output().await.unwrap())
    }

    /// Starts a node with the keys of the directory. `settings` replace the right ones.
    async fn serve(&self, settings: &[(&str, &str)]) -> Program {
        let [code_key, admin_key] = ["code.key", "admin.key"].map(|name| self.read(name));
        let right = [("DATABASE_URL", &*self.database), ("STINT_CODE_KEY", &code_key), ("STINT_ADMIN_KEY", &admin_key)];
        self.cluster.serve_links(1, &[&right, settings].concat()).await
    }

    fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.data.join(name)).unwrap().trim().to_owned()
    }

    fn database_name(&self) -> &str {
        self.database.rsplit('/').next().unwrap()
    }

    fn in_postgres(&self, sql: &str) -> String {
        shared().execute_on(self.database_name(), sql)
    }

    async fn in_sqlite(&self, sql: &str) {
        let mut file = SqliteConnection::connect(self.data.join("stint.db").to_str().unwrap()).await.unwrap();
        sqlx::raw_sql(AssertSqlSafe(sql)).execute(&mut file).await.unwrap();
        file.close().await.unwrap();
    }

    /// A hash of each file of the directory.
    async fn files(&self) -> BTreeMap<String, String> {
        let hashes =
            String::from_utf8(shell("find . -type f | xargs sha256sum", &self.data, &[]).await.stdout).unwrap();
        hashes.lines().map(|line| (line[66..].to_owned(), line[..64].to_owned())).collect()
    }

    /// The commands of the page, with this test's directories and addresses.
    fn page(&self, name: &str) -> String {
        let commands = self.cluster.adapt(&crate::support::commands("running/move-to-fleet.md", name));
        commands.replace("/etc/stint", self.home().join("etc").to_str().unwrap())
    }

    /// Starts a node with the command of the page.
    async fn serve_as_written(&self) -> Program {
        let line = self.page("start a node");
        let (variables, arguments) = line.split_once("stint serve").unwrap();
        let own = [
            ("DATABASE_URL", &*self.database),
            ("STINT_CLUSTER_SECRET", SECRET),
            ("STINT_HTTP__LISTEN", "127.0.0.1:0"),
            ("STINT_ADMIN__LISTEN", "127.0.0.1:0"),
        ];
        let environment: Vec<_> = variables.split_whitespace().filter_map(|it| it.split_once('=')).chain(own).collect();
        let arguments: Vec<_> = ["serve"].into_iter().chain(arguments.split_whitespace()).collect();
        let mut node = Program::start_role(&arguments, &environment, &self.cluster.log_file("node")).await;
        node.key = self.read("admin.key");
        ready(&node).await;
        node
    }
}

/// Everything that a successful command has printed.
fn said(output: &Output) -> String {
    let said = [&output.stderr, &output.stdout].map(|text| String::from_utf8_lossy(text)).concat();
    assert!(output.status.success(), "{said}");
    said
}

async fn created(client: &Client, what: &str, body: Value) -> Value {
    let answer = client.post(&format!("/api/v1/{what}"), &body).await;
    assert!(answer.status.is_success(), "{body}: {}", answer.text());
    answer.json()
}

/// The answers of the API that a move must not change.
async fn lasting(client: &Client) -> Value {
    let mut answers = json!({});
    for path in ["links?owner=all&deleted=true", "links?q=plain", "links?tag=null", "domains", "audit", "stats"] {
        let answer = client.get(&format!("/api/v1/{path}")).await;
        assert_eq!(answer.status, 200, "{path}: {}", answer.text());
        answers[path] = answer.json();
    }
    let lists = answers.as_object_mut().unwrap().values_mut().filter_map(|it| it.get_mut("links")?.as_array_mut());
    for link in lists.flatten() {
        link["short_url"] = Value::Null;
    }
    for name in ["orders", "tickets", "unused"] {
        let namespace = client.get(&format!("/api/v1/namespaces/{name}")).await.json();
        for field in ["start", "limit", "stride", "offset", "quota", "ordered", "granted"] {
            answers[format!("{name}.{field}")] = namespace[field].clone();
        }
    }
    answers
}

/// Creates some of everything. Returns the code of a plain link, and the API key of another owner.
async fn use_everything(client: &Client) -> (Value, Value) {
    let plain = client.create(&json!({ "url": "https://example.com/plain" })).await;
    let title = "back\\slash \"quoted\" \\N";
    client.create(&json!({ "url": "https://example.com/", "alias": "big/sale", "title": title, "tags": TAGS })).await;
    client.create(&json!({ "url": "https://example.com/gone", "alias": "gone" })).await;
    assert_eq!(client.delete("/api/v1/links/gone").await.status, 204);
    assert_eq!(client.put("/api/v1/domains/evil.example", &json!({ "action": "block" })).await.status, 200);
    let key = created(client, "keys", json!({ "name": "shop", "owner": "shop", "scopes": ["links:write"] })).await;
    created(client, "namespaces", json!({ "name": "orders", "start": 100, "stride": 4, "offset": 1 })).await;
    created(client, "namespaces", json!({ "name": "tickets", "ordered": true, "quota": 10 })).await;
    created(client, "namespaces", json!({ "name": "unused", "start": 7, "max": 99 })).await;
    created(client, "ids", json!({ "namespace": "tickets", "count": 7 })).await;
    created(client, "pools", json!({ "name": "billing", "first": 4, "size": 2 })).await;
    let epoch = json!({ "size": 128, "first": 128, "epoch_ms": 1_288_834_974_657_u64 });
    assert_eq!(client.patch("/api/v1/pools/snowflake", &epoch).await.status, 200);
    client.location("big/sale").await;
    let is_counted = || async { client.get("/api/v1/stats").await.json()["people"] == 1 };
    eventually("the click is counted", is_counted).await;
    (plain["code"].clone(), key["key"].clone())
}

/// A session, a password and an invitation from before the move still work, and the new person gets a new number.
async fn check_people(client: &Client, (admin, invitation): (Browser, String)) {
    let mut browser = Browser::new(client);
    assert_eq!(browser.sign_in_as("admin@example.com", PASSWORD).await.status, 303);
    assert_eq!(browser.accept(&invitation, "New", PASSWORD).await.status, 303);
    assert_eq!(admin.on(client).page_of("new@example.com").await, "/ui/people/2");
}

#[tokio::test]
async fn the_page_moves_everything_and_nothing_is_issued_twice() {
    let site = Site::with_allocators(3).await;
    let dev = Program::start(&site.data).await;
    let (plain, key) = use_everything(&dev.client()).await;
    let highest = draw(&dev.client(), 5).await[4];
    let lease = json!({ "pool": "billing", "duration_s": 600 });
    let leased = created(&dev.client(), "workers", lease.clone()).await;
    created(&dev.client(), "namespaces", json!({ "name": "seats", "ordered": true, "max": 10, "quota": 9 })).await;
    created(&dev.client(), "ids", json!({ "namespace": "seats", "count": 6 })).await;
    let mut operator = Browser::signed_in(&dev.client(), &dev.key).await;
    let people = (operator.add("admin@example.com", "admin").await, operator.invite("new@example.com", "viewer").await);
    let before = lasting(&dev.client()).await;
    // The last changes are only in the write-ahead log.
    dev.kill().await;
    let mut files = site.files().await;

    let environment = [("DATABASE_URL", &*site.database), ("STINT_CLUSTER_SECRET", SECRET)];
    let printed = said(&shell(&site.page("move"), site.home(), &environment).await);
    assert!(["code.key", "admin.key"].iter().all(|name| !printed.contains(&site.read(name))), "{printed}");
    assert!(printed.contains("still leased: 1") && !printed.contains("restored copy"), "{printed}");
    let mut now = site.files().await;
    assert!(now.remove("./MOVED").is_some() && now.remove("./FORMAT") != files.remove("./FORMAT"));
    assert_eq!(now, files);
    assert!(site.read("FORMAT").parse::<u32>().unwrap() > 1, "earlier releases refuse a higher format");
    let ports = ["--listen", "127.0.0.1:0", "--admin-listen", "127.0.0.1:0"];
    let refused = run(&[&["dev", "--data-dir", site.data.to_str().unwrap()], &ports[..]].concat(), &[]).await;
    assert!(last_line(&refused, 1).contains("was moved to the database 127.0.0.1:"));

    let node = site.serve_as_written().await;
    let client = node.client();
    assert_eq!(lasting(&client).await, before);
    check_people(&client, people).await;
    let again = client.try_create(&json!({ "url": "https://example.com/plain" })).await;
    assert_eq!(again.json()["code"], plain, "the link is reused");
    let new = client.with_key(key.as_str()).create(&json!({ "url": "https://example.com/new" })).await;
    let gap = site.in_postgres("SELECT max(key) - min(key) > 1 << 20 FROM links WHERE url ~ '/(plain|new)$'");
    assert_eq!(gap, "t", "{new} continues above the keys that a start skips");
    client.of_owner("another", &["links:read"]).await;
    assert_eq!(site.in_postgres("SELECT max(id) FROM owners"), "3");

    let next = draw(&client, 1).await[0];
    assert!(next > highest && next % 4 == highest % 4, "{next} after {highest}");
    assert_eq!(created(&client, "ids", json!({ "namespace": "unused" })).await["ids"], json!([7]));
    assert!(created(&client, "ids", json!({ "namespace": "tickets", "count": 3 })).await["ids"][0].as_u64() > Some(7));
    assert!(printed.contains("its quota is now 3"), "{printed}");
    assert_eq!(created(&client, "ids", json!({ "namespace": "seats", "count": 3 })).await["ids"], json!([7, 8, 9]));
    let over_quota = client.post("/api/v1/ids", &json!({ "namespace": "tickets" })).await;
    assert!(over_quota.text().contains("quota"), "{}", over_quota.text());

    assert_ne!(created(&client, "workers", lease.clone()).await["worker"], leased["worker"]);
    assert!(!client.post("/api/v1/workers", &lease).await.status.is_success(), "the old lease still runs");
    let snowflake = created(&client, "workers", json!({})).await;
    assert_eq!((&snowflake["worker"], &snowflake["epoch_ms"]), (&json!(128), &json!(1_288_834_974_657_u64)));
    assert!(site.moved(&[]).await.contains("Nothing was changed"));
}

#[tokio::test]
async fn a_restored_copy_continues_above_what_the_original_has_issued_since() {
    let site = Site::with_allocators(1).await;
    site.fill().await;
    shell("cp -a new backup", site.home(), &[]).await;
    let dev = Program::start(&site.data).await;
    assert_eq!(dev.client().patch("/api/v1/namespaces/orders", &json!({ "quota": null })).await.status, 200);
    let many =
        created(&dev.client(), "ids", json!({ "namespace": "orders", "count": 5_000_000, "as": "ranges" })).await;
    let end = many["ranges"].as_array().unwrap().last().unwrap()["end"].as_u64().unwrap();
    dev.kill().await;
    shell("rm -r new && mv backup new", site.home(), &[]).await;

    assert!(site.moved(&[]).await.contains("restored copy"));
    let node = site.serve(&[]).await;
    ready(&node).await;
    assert!(draw(&node.client(), 1).await[0] >= end);
    assert_eq!(site.in_postgres("SELECT mark > 1 << 28 FROM lanes WHERE lane = 0"), "t");
}

#[tokio::test]
async fn odd_text_moves_through_a_pooler_to_a_fleet_without_allocators_and_the_page_leads_back() {
    let site = Site::with_allocators(0).await;
    let dev = Program::start(&site.data).await;
    let link = dev.client().create(&json!({ "url": "https://example.com/kept" })).await;
    assert_eq!(dev.terminate().await, Some(0));
    site.in_sqlite(
        "INSERT INTO audit_events (at, key_name, action, details) VALUES
         (1, 'a', 'exact', char(8, 9, 10, 11, 12, 13, 92, 46, 1)), (1, 'a', 'nul', 'a' || char(0) || 'b'),
         (1, 'a', 'invalid', CAST(x'61ff62' AS TEXT));
         INSERT INTO targets
         SELECT owner_id, unhex(substr(hex(url_hash), 1, 16) || 'ffffffffffffffff'), key FROM targets",
    )
    .await;
    let pooler = PgBouncer::start(shared(), "transaction").await;
    let source = ("STINT_IDS__SOURCE", "postgres");
    let printed = site.moved(&[source, ("DATABASE_URL", &pooler.url(site.database_name()))]).await;
    assert!(printed.contains("U+FFFD in audit_events.details (rows: 2)"), "{printed}");
    let details = site.in_postgres("SELECT encode(convert_to(details, 'UTF8'), 'hex') FROM audit_events ORDER BY id");
    assert_eq!(details, "08090a0b0c0d5c2e01\n61efbfbd62\n61efbfbd62");
    assert_eq!(
        std::fs::read_to_string(site.home().join("stint-secrets/code_key")).unwrap().trim(),
        site.read("code.key")
    );

    let node = site.serve(&[source]).await;
    ready(&node).await;
    let code = link["code"].as_str().unwrap();
    assert_eq!(node.client().location(code).await, "https://example.com/kept");
    assert_ne!(node.client().create(&json!({ "url": "https://example.com/new" })).await["code"], code);
    node.kill().await;

    let back = crate::support::commands("running/move-to-fleet.md", "go back").replace("/var/lib/stint", "new");
    shell(&back, site.home(), &[]).await;
    assert_eq!(Program::start(&site.data).await.client().location(code).await, "https://example.com/kept");
}
