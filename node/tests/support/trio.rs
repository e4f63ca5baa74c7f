//! Three allocators that serve IDs themselves (`--serve-ids`), as real processes.

use serde_json::json;
use tempfile::TempDir;

use super::{Client, Program, SECRET, eventually, free_address};

pub(crate) const KEY: &str = "the-admin-key-of-this-test";
pub(crate) const SETTINGS: [(&str, &str); 3] =
    [("STINT_CLUSTER_SECRET", SECRET), ("STINT_ADMIN_KEY", KEY), ("STINT_HTTP__DRAIN_DELAY", "0s")];

/// The addresses and the data of three members.
pub(crate) struct Trio {
    pub(crate) dir: TempDir,
    pub(crate) cluster: [String; 3],
    pub(crate) http: [String; 3],
    pub(crate) resp: [String; 3],
    /// Empty without HTTPS.
    pub(crate) https: Vec<String>,
    /// Environment variables that replace or add to [`SETTINGS`].
    pub(crate) settings: Vec<(&'static str, &'static str)>,
}

impl Trio {
    pub(crate) fn new() -> Self {
        let three = || [(); 3].map(|()| free_address());
        Self {
            dir: tempfile::tempdir().unwrap(),
            cluster: three(),
            http: three(),
            resp: three(),
            https: Vec::new(),
            settings: Vec::new(),
        }
    }

    /// Starts the member at this index.
    pub(crate) async fn start(&self, index: usize, flags: &[&str]) -> Program {
        let [first, second, third] = &self.cluster;
        let line = format!(
            "allocator --node-id {} --listen {} --http-listen {} --resp-listen {} --admin-listen 127.0.0.1:0 \
             --peers 1={first},2={second},3={third} --bootstrap",
            index + 1,
            self.cluster[index],
            self.http[index],
            self.resp[index],
        );
        let data = self.dir.path().join(index.to_string());
        let mut arguments: Vec<&str> = line.split(' ').collect();
        arguments.extend(["--data-dir", data.to_str().unwrap()]);
        arguments.extend(flags);
        let mut settings = [&SETTINGS[..], &self.settings].concat();
        settings.extend(self.https.get(index).map(|address| ("STINT_HTTPS__LISTEN", address.as_str())));
        Program::start_role(&arguments, &settings, &data.with_extension("log")).await
    }

    /// Starts all three, and creates the namespace `orders`.
    pub(crate) async fn start_all(&self) -> Vec<Program> {
        let mut members = Vec::new();
        for index in 0..3 {
            members.push(self.start(index, &["--serve-ids"]).await);
        }
        for member in &members {
            let admin = member.admin_client();
            eventually("a ready member", || async { admin.get("/readyz").await.text() == "ok\n" }).await;
        }
        let created = self.client(0).post("/api/v1/namespaces", &json!({"name": "orders"})).await;
        assert_eq!(created.status, 201, "{created:?}");
        members
    }

    pub(crate) fn client(&self, index: usize) -> Client {
        Client::new(format!("http://{}", self.http[index]), Some(KEY))
    }

    /// The index of the leader, as the member at the index `asked` knows it.
    pub(crate) async fn leader(&self, asked: usize) -> Option<usize> {
        let status = self.client(asked).get("/api/v1/cluster").await.json();
        Some(usize::try_from(status["leader"].as_u64()?).unwrap() - 1)
    }
}
