//! A data directory, and the fleet to which `stint move` takes it.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Output;

use serde_json::{Value, json};
use sqlx::{AssertSqlSafe, Connection as _, SqliteConnection};

use super::fleet::ready;
use super::postgres::shared;
use super::{Client, Cluster, Program, SECRET, command, draw, fresh_database, shell};

/// A data directory, and an empty fleet without nodes.
pub(crate) struct Site {
    pub(crate) cluster: Cluster,
    pub(crate) database: String,
    pub(crate) data: PathBuf,
}

impl Site {
    pub(crate) async fn with_allocators(count: u64) -> Self {
        let mut cluster = Cluster::of(count);
        cluster.environment.retain(|(name, _)| name != "STINT_ADMIN_KEY");
        let cluster = if count > 0 { cluster.start_all().await } else { cluster };
        let database = tokio::task::spawn_blocking(fresh_database).await.unwrap();
        // This directory stands for `/var/lib/stint` in the docs.
        Self { data: cluster.dir.path().join("new"), cluster, database }
    }

    /// Leaves a directory with one link, called `kept`, and the namespace `orders`. Returns the ID that it has issued.
    pub(crate) async fn fill(&self) -> u64 {
        let dev = Program::start(&self.data).await;
        dev.client().create(&json!({ "url": "https://example.com/kept", "alias": "kept" })).await;
        created(&dev.client(), "namespaces", json!({ "name": "orders", "quota": 5_000 })).await;
        let id = draw(&dev.client(), 1).await[0];
        assert_eq!(dev.terminate().await, Some(0));
        id
    }

    pub(crate) fn home(&self) -> &Path {
        self.cluster.dir.path()
    }

    /// The command `stint move`. `settings` override the working defaults.
    pub(crate) fn mover(&self, settings: &[(&str, &str)]) -> tokio::process::Command {
        let mut mover = command(&["move", "--data-dir", self.data.to_str().unwrap()]);
        mover.current_dir(self.home()).env("TMPDIR", self.home()).env("DATABASE_URL", &self.database);
        if !self.cluster.addresses.is_empty() {
            mover.env("STINT_CLUSTER__ALLOCATORS", self.cluster.allocators()).env("STINT_CLUSTER_SECRET", SECRET);
        }
        mover.envs(settings.iter().copied());
        mover
    }

    pub(crate) async fn moved(&self, settings: &[(&str, &str)]) -> String {
        said(&self.mover(settings).output().await.unwrap())
    }

    /// Starts a node with the code key and admin key of the data directory. `settings` override the working defaults.
    pub(crate) async fn serve(&self, settings: &[(&str, &str)]) -> Program {
        let [code_key, admin_key] = ["code.key", "admin.key"].map(|name| self.read(name));
        let right = [("DATABASE_URL", &*self.database), ("STINT_CODE_KEY", &code_key), ("STINT_ADMIN_KEY", &admin_key)];
        self.cluster.serve_links(1, &[&right, settings].concat()).await
    }

    pub(crate) fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.data.join(name)).unwrap().trim().to_owned()
    }

    pub(crate) fn database_name(&self) -> &str {
        self.database.rsplit('/').next().unwrap()
    }

    pub(crate) fn in_postgres(&self, sql: &str) -> String {
        shared().execute_on(self.database_name(), sql)
    }

    pub(crate) async fn in_sqlite(&self, sql: &str) {
        let mut file = SqliteConnection::connect(self.data.join("stint.db").to_str().unwrap()).await.unwrap();
        sqlx::raw_sql(AssertSqlSafe(sql)).execute(&mut file).await.unwrap();
        file.close().await.unwrap();
    }

    /// A hash of each file of the directory.
    pub(crate) async fn files(&self) -> BTreeMap<String, String> {
        let hashes =
            String::from_utf8(shell("find . -type f | xargs sha256sum", &self.data, &[]).await.stdout).unwrap();
        hashes.lines().map(|line| (line[66..].to_owned(), line[..64].to_owned())).collect()
    }

    /// A block of commands from `docs/running/move-to-fleet.md`, with this test's directories and addresses.
    pub(crate) fn page(&self, name: &str) -> String {
        let commands = self.cluster.adapt(&super::commands("running/move-to-fleet.md", name));
        commands.replace("/etc/stint", self.home().join("etc").to_str().unwrap())
    }

    /// Starts a node with the command from `docs/running/move-to-fleet.md`.
    pub(crate) async fn serve_as_written(&self) -> Program {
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
pub(crate) fn said(output: &Output) -> String {
    let said = [&output.stderr, &output.stdout].map(|text| String::from_utf8_lossy(text)).concat();
    assert!(output.status.success(), "{said}");
    said
}

pub(crate) async fn created(client: &Client, what: &str, body: Value) -> Value {
    let answer = client.post(&format!("/api/v1/{what}"), &body).await;
    assert!(answer.status.is_success(), "{body}: {}", answer.text());
    answer.json()
}
