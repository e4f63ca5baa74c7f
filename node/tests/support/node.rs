//! A whole node in this process, with free ports and its own directory.

use std::path::Path;
use std::sync::{Arc, LazyLock};

use stint::app::{DevNode, Runtime, start_dev};
use stint_api::http::Manual;
use stint_config::{Disk, Flag, Inputs, Role, load};
use stint_model::ports::clock::SystemClock;
use stint_model::ports::entropy::OsEntropy;
use stint_telemetry::log;
use stint_telemetry::traces::Traces;
use tempfile::TempDir;

use super::Client;

static MANUAL: LazyLock<Manual> = LazyLock::new(|| {
    let page = |name: &str| &*std::fs::read_to_string(format!("manual/{name}")).expect("the page is there").leak();
    Manual {
        runbook: page("runbook"),
        allocator: page("allocator"),
        backup: page("backup"),
        database: page("database"),
    }
});

/// A running `dev` node.
pub(crate) struct TestNode {
    pub(crate) node: DevNode,
    pub(crate) dir: TempDir,
    pub(crate) key: String,
}

impl TestNode {
    /// Starts a node with default settings.
    pub(crate) async fn start() -> Self {
        Self::start_with(&[]).await
    }

    /// Starts a node on which visitors can create links.
    pub(crate) async fn start_open() -> Self {
        Self::start_with(&[("auth.anonymous_create", "true")]).await
    }

    /// Starts a node with some settings, as `(key, value)`.
    pub(crate) async fn start_with(settings: &[(&'static str, &str)]) -> Self {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let node = open(dir.path(), settings, false).await.expect("the node starts");
        let key = std::fs::read_to_string(dir.path().join("data/admin.key")).expect("the admin key is kept");
        Self { node, dir, key: key.trim().to_owned() }
    }

    /// Stops the node cleanly, and starts it again with the same directory.
    pub(crate) async fn restart(self) -> Self {
        self.restart_with(&[]).await
    }

    /// Stops the node cleanly, and starts it again with the same directory and these settings.
    pub(crate) async fn restart_with(self, settings: &[(&'static str, &str)]) -> Self {
        let Self { node, dir, key } = self;
        assert!(node.stop().await, "the node stops cleanly");
        let node = open(dir.path(), settings, false).await.expect("the node starts again");
        Self { node, dir, key }
    }

    /// A client with the admin key.
    pub(crate) fn client(&self) -> Client {
        Client::new(format!("http://{}", self.node.address), Some(&self.key))
    }

    /// A client without an API key.
    pub(crate) fn visitor(&self) -> Client {
        self.client().with_key(None)
    }

    /// A client for the admin port.
    pub(crate) fn admin(&self) -> Client {
        Client::new(format!("http://{}", self.node.admin_address), None)
    }

    /// A client with a new API key for this owner, with these scopes.
    pub(crate) async fn client_of(&self, owner: &str, scopes: &[&str]) -> Client {
        self.client().of_owner(owner, scopes).await
    }
}

/// Opens a node with the data in `dir/data`.
pub(crate) async fn open(dir: &Path, settings: &[(&'static str, &str)], repair: bool) -> anyhow::Result<DevNode> {
    let data = dir.join("data");
    let defaults = [
        ("cluster.data_dir", data.to_str().expect("the path is text")),
        ("http.listen", "127.0.0.1:0"),
        ("admin.listen", "127.0.0.1:0"),
    ];
    let flags: Vec<Flag> = defaults
        .iter()
        .chain(settings)
        .map(|(key, value)| Flag { flag: "--test", key, value: (*value).to_owned() })
        .collect();
    let inputs = Inputs { role: Role::Dev, file: None, flags: &flags, files: &Disk };
    let config = load(inputs, []).map_err(|error| anyhow::anyhow!("{error}"))?.config;
    let (subscriber, log_level) = log::subscriber(&config.log, false, std::io::sink);
    // The log level can be changed only while the subscriber exists.
    Box::leak(Box::new(subscriber));
    let runtime = Runtime {
        cleans_up: true,
        clock: Arc::new(SystemClock),
        entropy: Arc::new(OsEntropy),
        log_level,
        traces: Traces::start(&config.trace, "dev", "test".to_owned())?,
        manual: *MANUAL,
    };
    start_dev(&config, repair, runtime).await
}
