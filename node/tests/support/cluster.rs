//! A cluster of real processes on this machine: allocators, each with a directory and a log, and shorteners.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::Output;
use std::sync::atomic::{AtomicU16, Ordering};

use serde_json::{Value, json};
use stint_testbed::allocator::{Member, peers};
use tempfile::TempDir;

use super::{Client, Program, eventually, free_address, run};

pub(crate) const SECRET: &str = "the-cluster-secret-of-the-tests";
pub(crate) const KEY: &str = "the-admin-key-of-the-tests";

/// The processes of a cluster.
pub(crate) struct Cluster {
    pub(crate) dir: TempDir,
    /// The address of each allocator, running or not.
    pub(crate) addresses: BTreeMap<u64, String>,
    founders: Vec<u64>,
    /// The environment variables of all processes.
    pub(crate) environment: Vec<(String, String)>,
    nodes: BTreeMap<u64, Program>,
}

impl Cluster {
    /// A cluster of `size` allocators that are not started yet.
    pub(crate) fn of(size: u64) -> Self {
        let addresses = (1..=size).map(|node_id| (node_id, free_address())).collect();
        let environment = [("STINT_CLUSTER_SECRET", SECRET), ("STINT_ADMIN_KEY", KEY)];
        let environment = environment.map(|(name, value)| (name.to_owned(), value.to_owned())).to_vec();
        let dir = tempfile::tempdir().expect("a temporary directory");
        Self { dir, addresses, founders: (1..=size).collect(), environment, nodes: BTreeMap::new() }
    }

    /// A running cluster of three with a leader.
    pub(crate) async fn start_three() -> Self {
        Self::of(3).start_all().await
    }

    /// Starts all allocators and waits for a leader.
    pub(crate) async fn start_all(mut self) -> Self {
        for node_id in self.founders.clone() {
            if !self.nodes.contains_key(&node_id) {
                self.start(node_id, &["--bootstrap"]).await;
            }
        }
        self.wait_for_leader().await;
        self
    }

    /// The value of `--peers`.
    pub(crate) fn peers(&self) -> String {
        peers(self.founders.iter().map(|node_id| (*node_id, &self.addresses[node_id])))
    }

    /// The value of `--allocators`, with all present and former allocators.
    pub(crate) fn allocators(&self) -> String {
        self.addresses.values().cloned().collect::<Vec<_>>().join(",")
    }

    /// The arguments of an allocator. `flags` replace the default ones.
    fn arguments(&self, node_id: u64, flags: &[&str]) -> Vec<String> {
        let peers = self.founders.contains(&node_id).then(|| self.peers());
        let listen = &self.addresses[&node_id];
        Member { node_id, listen, admin_listen: "127.0.0.1:0", data: &self.data(node_id), peers }.arguments(flags)
    }

    /// Starts an allocator, which must keep running.
    pub(crate) async fn start(&mut self, node_id: u64, flags: &[&str]) {
        self.addresses.entry(node_id).or_insert_with(free_address);
        let arguments = self.arguments(node_id, flags);
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
        let program = Program::start_role(&arguments, &self.environment(), &self.log_file(&node_id.to_string())).await;
        self.nodes.insert(node_id, program);
    }

    /// Starts an allocator that must exit with code 1, and returns its last line.
    pub(crate) async fn refused(&self, node_id: u64, flags: &[&str]) -> String {
        let arguments = self.arguments(node_id, flags);
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
        last_line(&run(&arguments, &self.environment()).await, 1)
    }

    /// Waits until one of two allocators has exited for this reason, and returns its number.
    pub(crate) async fn one_gives_up(&mut self, nodes: [u64; 2], reason: &str) -> u64 {
        let says = |node_id: &u64| {
            let log = self.log(&node_id.to_string());
            log.lines().any(|line| line.starts_with("stint: node ") && line.contains(reason))
        };
        eventually(reason, || async { nodes.iter().any(says) }).await;
        let who = nodes.into_iter().find(says).expect("one of them has logged the reason");
        assert_eq!(self.take(who).ended().await, Some(1));
        who
    }

    /// Starts a node that only issues IDs. `number` is only used for the name of its log.
    pub(crate) async fn serve(&self, number: u64, settings: &[(&str, &str)]) -> Program {
        self.serve_links(number, &[&[("STINT_IDS__ONLY", "true")], settings].concat()).await
    }

    /// Starts a shortener, which uses the allocators if there are any. `number` is only used for the name of its log.
    pub(crate) async fn serve_links(&self, number: u64, settings: &[(&str, &str)]) -> Program {
        self.serve_links_with(&[], number, settings).await
    }

    /// Starts a shortener with additional flags. `number` is only used for the name of its log.
    pub(crate) async fn serve_links_with(&self, flags: &[&str], number: u64, settings: &[(&str, &str)]) -> Program {
        let allocators = self.allocators();
        let ports = ["serve", "--allocators", &allocators];
        let ports = if allocators.is_empty() { &ports[..1] } else { &ports[..] };
        let defaults = [
            ("STINT_ADMIN__LISTEN", "127.0.0.1:0"),
            ("STINT_HTTP__LISTEN", "127.0.0.1:0"),
            ("STINT_HTTP__DRAIN_DELAY", "0s"),
        ];
        let environment = [&defaults[..], &self.environment()[..], settings].concat();
        let arguments = [ports, flags].concat();
        Program::start_role(&arguments, &environment, &self.log_file(&format!("serve-{number}"))).await
    }

    /// Replaces the machines (`a`, `b`, `c`) and directories in commands from the docs with those of this test.
    pub(crate) fn adapt(&self, commands: &str) -> String {
        let listens = format!("0.0.0.0:{}", self.addresses[&3].rsplit(':').next().expect("there is a port"));
        let data = self.dir.path().join("new").display().to_string();
        let names = [("a:7101", &self.addresses[&1]), ("b:7101", &self.addresses[&2]), ("c:7101", &self.addresses[&3])];
        let commands = names.into_iter().fold(commands.to_owned(), |text, (name, address)| text.replace(name, address));
        commands.replace("0.0.0.0:7101", &listens).replace("/var/lib/stint", &data)
    }

    /// Adapts commands from the docs to this cluster, runs them, and returns their output.
    pub(crate) async fn shell(&self, commands: &str) -> String {
        let output = super::shell(&self.adapt(commands), self.dir.path(), &self.environment()).await;
        String::from_utf8(output.stdout).expect("it prints text")
    }

    /// Starts an allocator with a command from the docs.
    pub(crate) async fn start_with_command(&mut self, node_id: u64, command: &str) {
        let command = self.adapt(command);
        let words: Vec<&str> = command.split_whitespace().skip_while(|word| *word != "stint").skip(1).collect();
        let environment = [&[("STINT_ADMIN__LISTEN", "127.0.0.1:0")], &self.environment()[..]].concat();
        let program = Program::start_role(&words, &environment, &self.log_file(&node_id.to_string())).await;
        self.nodes.insert(node_id, program);
    }

    /// A running allocator.
    pub(crate) fn node(&self, node_id: u64) -> &Program {
        &self.nodes[&node_id]
    }

    /// Takes out a running allocator, so that it can be ended.
    pub(crate) fn take(&mut self, node_id: u64) -> Program {
        self.nodes.remove(&node_id).expect("it runs")
    }

    pub(crate) fn data(&self, node_id: u64) -> PathBuf {
        self.dir.path().join(node_id.to_string())
    }

    pub(crate) fn log_file(&self, name: &str) -> PathBuf {
        self.dir.path().join(format!("{name}.log"))
    }

    /// A process's log so far. A separate thread writes it, so a line can come after the answer that it belongs to.
    /// To check that a line is there, wait for it. To check that it isn't, use [`Program::whole_log`].
    pub(crate) fn log(&self, name: &str) -> String {
        std::fs::read_to_string(self.log_file(name)).unwrap_or_default()
    }

    /// Waits until a process has logged a line that contains all these texts.
    pub(crate) async fn wait_for_log(&self, name: &str, texts: &[&str]) {
        let has = |line: &str| texts.iter().all(|text| line.contains(text));
        eventually(&format!("a line with {texts:?} from {name}"), || async { self.log(name).lines().any(has) }).await;
    }

    /// Waits until a process has logged `text`, and checks that it has done so only once.
    pub(crate) async fn assert_logged_once(&self, name: &str, text: &str) {
        self.wait_for_log(name, &[text]).await;
        let log = self.log(name);
        assert_eq!(log.matches(text).count(), 1, "{text}:\n{log}");
    }

    /// The lines of a process's log that contain `text`, as JSON.
    pub(crate) fn lines(&self, name: &str, text: &str) -> Vec<Value> {
        let log = self.log(name);
        log.lines().filter(|line| line.contains(text)).filter_map(|line| serde_json::from_str(line).ok()).collect()
    }

    /// Waits until a process has logged a line that contains all these texts, and returns the first such line.
    pub(crate) async fn line(&self, name: &str, texts: &[&str]) -> Value {
        self.wait_for_log(name, texts).await;
        let has_all = |line: &Value| texts.iter().all(|text| line.to_string().contains(text));
        self.lines(name, texts[0]).into_iter().find(has_all).expect("the line is JSON")
    }

    /// Runs `stint cluster …` with the addresses of all allocators.
    pub(crate) async fn command(&self, arguments: &[&str]) -> Output {
        let allocators = self.allocators();
        let arguments = [&["cluster"], arguments, &["--allocators", &allocators]].concat();
        run(&arguments, &self.environment()).await
    }

    /// The audit logs of the members 1 to 3, one after the other.
    pub(crate) fn audit_logs(&self) -> String {
        let read = |node_id| std::fs::read_to_string(self.data(node_id).join("audit.log")).unwrap_or_default();
        [1, 2, 3].map(read).concat()
    }

    /// The result of `stint cluster status --json`; `None` while no allocator answers.
    pub(crate) async fn status(&self) -> Option<Value> {
        let output = self.command(&["status", "--json"]).await;
        output.status.success().then(|| serde_json::from_slice(&output.stdout).expect("it prints JSON"))
    }

    /// Waits until the last line of `stint cluster status` contains `text`, and returns all lines.
    pub(crate) async fn wait_for_verdict(&self, text: &str) -> String {
        let shown = parking_lot::Mutex::new(String::new());
        eventually(text, || async {
            let output = String::from_utf8(self.command(&["status"]).await.stdout).expect("it prints text");
            shown.lock().clone_from(&output);
            output.lines().last().is_some_and(|verdict| verdict.contains(text))
        })
        .await;
        shown.into_inner()
    }

    /// Starts an allocator with more environment variables.
    pub(crate) async fn start_with(&mut self, node_id: u64, more: &[(String, String)]) {
        let usual = self.environment.len();
        self.environment.extend_from_slice(more);
        self.start(node_id, &["--bootstrap"]).await;
        self.environment.truncate(usual);
    }

    /// Waits until there is a leader and every running voter is up to date. Returns the leader.
    pub(crate) async fn wait_for_leader(&self) -> u64 {
        let leader = AtomicU16::new(0);
        eventually("a leader, and running voters that are up to date", || async {
            let Some(status) = self.status().await else { return false };
            let (Some(leads), Some(members)) = (status["leader"].as_u64(), status["members"].as_array()) else {
                return false;
            };
            leader.store(u16::try_from(leads).expect("numbers are small"), Ordering::Relaxed);
            let runs = |member: &&Value| self.nodes.contains_key(&member["node_id"].as_u64().unwrap_or_default());
            self.nodes.contains_key(&leads)
                && status["node_id"] == status["leader"]
                && members.iter().filter(runs).all(|member| member["lag"].as_u64().is_some_and(|lag| lag < 100))
        })
        .await;
        leader.into_inner().into()
    }

    pub(crate) fn environment(&self) -> Vec<(&str, &str)> {
        self.environment.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect()
    }
}

/// The last line of a program that exited with `code`. The lines before it are its log.
pub(crate) fn last_line(output: &Output, code: i32) -> String {
    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(code), "{said}");
    said.lines().last().expect("the program prints an error").to_owned()
}

/// Draws IDs through a shortener.
pub(crate) async fn draw(client: &Client, count: u64) -> Vec<u64> {
    let answer = client.post("/api/v1/ids", &json!({ "namespace": "orders", "count": count })).await;
    assert_eq!(answer.status, 200, "{answer:?}");
    answer.json()["ids"].as_array().expect("ids").iter().map(|id| id.as_u64().expect("a number")).collect()
}

/// Creates the namespace from which the tests draw.
pub(crate) async fn create_orders(client: &Client) {
    let made = client.post("/api/v1/namespaces", &json!({ "name": "orders" })).await;
    // The status is 200 if the first answer was lost and the request was repeated.
    assert!(made.status.is_success(), "{made:?}");
}
