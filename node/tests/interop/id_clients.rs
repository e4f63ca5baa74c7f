//! The clients in `idgen/clients` follow the same rules, for each kind of ID. `id_faults` has them draw while nodes and
//! allocators fail.

use std::path::{Path, PathBuf};
use std::process::Stdio;

use serde_json::json;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};
use tokio::sync::OnceCell;

use crate::support::{DEADLINE, TestNode, create_orders, free_address, in_parallel};

const TESTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../idgen/clients/test");
pub(crate) const LANGUAGES: [&str; 5] = ["python", "javascript", "java", "go", "rust"];

/// The directory with a test program for each language. They are built once, with the latest runtimes.
pub(crate) async fn programs() -> &'static Path {
    static BUILT: OnceCell<PathBuf> = OnceCell::const_new();
    let build = || async {
        let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join("id-clients");
        std::fs::create_dir_all(&dir).expect("the build directory can be written");
        let output = Command::new(format!("{TESTS}/build")).arg(&dir).output().await.expect("bash is installed");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        dir
    };
    BUILT.get_or_init(build).await
}

/// A running test program. `idgen/clients/test/program.py` explains its commands.
pub(crate) struct TestClient {
    stdin: ChildStdin,
    stdout: Lines<BufReader<ChildStdout>>,
    /// Killed when it is dropped.
    program: Child,
}

impl TestClient {
    pub(crate) async fn start(language: &str) -> Self {
        let mut command = Command::new(programs().await.join(language));
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true);
        let mut program = command.spawn().expect("it was built");
        let stdin = program.stdin.take().expect("stdin is a pipe");
        let stdout = BufReader::new(program.stdout.take().expect("stdout is a pipe")).lines();
        Self { stdin, stdout, program }
    }

    pub(crate) async fn ask(&mut self, command: &str) -> String {
        self.stdin.write_all(format!("{command}\n").as_bytes()).await.expect("it reads");
        let line = tokio::time::timeout(DEADLINE, self.stdout.next_line()).await.expect("it answers");
        line.expect("stdout is text").expect("it runs")
    }

    /// Opens a client that reserves as few IDs as possible, so that it sends many requests. A server has a second to
    /// answer.
    async fn open(&mut self, servers: &str, key: &str, namespace: &str) {
        assert_eq!(self.ask(&format!("open {servers} {key} {namespace} 0 1 20")).await, "ok");
    }
}

#[tokio::test]
async fn every_client_follows_the_same_rules() {
    let programs = programs().await;
    in_parallel(LANGUAGES.len(), ["Python", "JavaScript", "Java", "Go", "Rust"], |language| async move {
        let mut rules = Command::new(programs.join("python3"));
        let output = rules.arg(format!("{TESTS}/rules.py")).arg(programs).arg(language).output().await;
        let output = output.expect("it was built");
        assert!(output.status.success(), "{language}: {}", String::from_utf8_lossy(&output.stderr));
    })
    .await;
}

#[tokio::test]
async fn every_client_says_why_stint_refuses() {
    let node = TestNode::start().await;
    let made = node.client().post("/api/v1/namespaces", &json!({ "name": "small", "quota": 1 })).await;
    assert_eq!(made.status, 201, "{made:?}");
    let (server, key) = (format!("http://{}", node.node.address), node.key.as_str());
    let refusals = [
        ("a-wrong-key", "small", "refused 401 unauthorized"),
        (key, "links", "refused 403 forbidden"),
        (key, "missing", "refused 404 namespace-not-found"),
        (key, "small", "refused 409 quota-reached"),
        (key, "Upper", "refused 422 invalid-field"),
    ];
    in_parallel(LANGUAGES.len(), LANGUAGES, |language| {
        let server = &server;
        async move {
            let mut client = TestClient::start(language).await;
            for (key, namespace, expected) in refusals {
                client.open(server, key, namespace).await;
                assert_eq!(client.ask("next 4").await, expected, "{language}");
            }
        }
    })
    .await;
}

#[tokio::test]
async fn clients_with_default_options_keep_the_order_of_an_ordered_namespace() {
    let node = TestNode::start().await;
    let made = node.client().post("/api/v1/namespaces", &json!({ "name": "events", "ordered": true })).await;
    assert_eq!(made.status, 201, "{made:?}");
    let mut clients = Vec::new();
    for language in LANGUAGES {
        let mut client = TestClient::start(language).await;
        let open = format!("open http://{} {} events 60 20 20", node.node.address, node.key);
        assert_eq!(client.ask(&open).await, "ok");
        clients.push(client);
    }
    for id in 1..=15 {
        let turn = id % LANGUAGES.len();
        assert_eq!(clients[turn].ask("each events").await, id.to_string(), "{}", LANGUAGES[turn]);
    }
}

/// Runs a JavaScript program against a new node, and returns the numbers that it prints.
async fn run_script(name: &str) -> Vec<u64> {
    let mut command = Command::new(programs().await.join("node"));
    let node = TestNode::start().await;
    create_orders(&node.client()).await;
    let script = format!("{TESTS}/{name}");
    let server = format!("http://{}", node.node.address);
    let output = command.args([&script, &server, node.key.as_str(), "orders"]).output().await.unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    numbers(String::from_utf8(output.stdout).unwrap().trim())
}

#[tokio::test]
async fn each_call_of_the_javascript_client_keeps_next_js_from_prerendering_its_route() {
    assert_eq!(run_script("prerendering.mjs").await, [0]);
}

#[tokio::test]
async fn the_javascript_client_repeats_no_id_behind_the_cache_of_next_js() {
    let mut ids = run_script("cached-fetch.mjs").await;
    ids.sort_unstable();
    ids.dedup();
    assert_eq!(ids.len(), 506);
}

pub(crate) fn numbers(answer: &str) -> Vec<u64> {
    answer.split(' ').map(|id| id.parse().unwrap_or_else(|_| panic!("no IDs: {answer:.200}"))).collect()
}

/// Lets all clients draw `count` IDs each at the same time. Returns them in ascending order.
async fn all_draw(node: &TestNode, namespace: &str, count: usize) -> Vec<u64> {
    let open = &format!("open http://{} {} {namespace} 60 20 20", node.node.address, node.key);
    let drawn = in_parallel(LANGUAGES.len(), LANGUAGES, |language| async move {
        let mut client = TestClient::start(language).await;
        assert_eq!(client.ask(open).await, "ok");
        numbers(&client.ask(&format!("next {count}")).await)
    });
    let mut ids = drawn.await.concat();
    ids.sort_unstable();
    ids
}

/// Checks that each client gets this answer instead of an ID.
async fn all_are_refused(node: &TestNode, namespace: &str, expected: &str) {
    let server = &format!("http://{}", node.node.address);
    in_parallel(LANGUAGES.len(), LANGUAGES, |language| async move {
        let mut client = TestClient::start(language).await;
        client.open(server, node.key.as_str(), namespace).await;
        assert_eq!(client.ask("runs 1").await, expected, "{language}");
    })
    .await;
}

#[tokio::test]
async fn clients_waste_no_periodic_number_and_say_when_the_period_is_full() {
    programs().await;
    let node = TestNode::start().await;
    let invoices = json!({ "name": "invoices", "kind": "periodic", "period": "year", "digits": 2 });
    let made = node.client().post("/api/v1/namespaces", &invoices).await;
    assert_eq!(made.status, 201, "{made:?}");

    let ids = all_draw(&node, "invoices", 16).await;
    let year = ids[0] / 100;
    assert_eq!(ids, (1..=80).map(|counter| year * 100 + counter).collect::<Vec<_>>());

    let rest = node.client().post("/api/v1/ids", &json!({ "namespace": "invoices", "count": 19 })).await;
    assert_eq!(rest.status, 200, "{rest:?}");
    all_are_refused(&node, "invoices", "refused 409 period-full").await;
}

#[tokio::test]
async fn clients_get_distinct_scrambled_ids_and_leave_most_of_a_small_namespace() {
    let node = TestNode::start().await;
    let tickets = json!({ "name": "tickets", "kind": "scrambled", "digits": 6 });
    let made = node.client().post("/api/v1/namespaces", &tickets).await;
    assert_eq!(made.status, 201, "{made:?}");

    let mut ids = all_draw(&node, "tickets", 8_000).await;
    ids.dedup();
    assert_eq!(ids.len(), 40_000);
    assert!(ids.iter().all(|id| (100_000..1_000_000).contains(id)));

    // 400,000 IDs must be left. If the five clients didn't limit their prefetching, they would have reserved 555,500 of
    // the 900,000.
    for _ in 0..4 {
        let request = json!({ "namespace": "tickets", "count": 100_000 });
        assert_eq!(node.client().post("/api/v1/ids", &request).await.status, 200);
    }
}

#[tokio::test]
async fn clients_begin_a_namespace_of_a_pattern_and_say_when_it_is_full() {
    let node = TestNode::start().await;
    let made = node.client().post("/api/v1/patterns", &json!({ "pattern": "shop.*", "max_namespaces": 1 })).await;
    assert_eq!(made.status, 201, "{made:?}");

    let mut ids = all_draw(&node, "shop.first", 400).await;
    ids.dedup();
    assert_eq!(ids.len(), 2_000);
    all_are_refused(&node, "shop.second", "refused 409 pattern-full").await;
}

#[tokio::test]
async fn one_client_gives_each_of_100_tenants_1_2_3_across_restarts_with_few_threads() {
    let (address, mut clients) = (free_address(), Vec::new());
    let settings = [("http.listen", address.as_str())];
    let mut node = TestNode::start_with(&settings).await;
    let made = node.client().post("/api/v1/patterns", &json!({ "pattern": "t.*", "compact": true })).await;
    assert_eq!(made.status, 201, "{made:?}");
    for language in LANGUAGES {
        let mut client = TestClient::start(language).await;
        assert_eq!(client.ask(&format!("open http://{address} {} unused 60 30 60", node.key)).await, "ok");
        clients.push((language, client));
    }
    let (tenants, mut expected) = ((0..100).map(|number| format!("t.{number}")).collect::<Vec<_>>().join(","), 0);
    for _ in 0..2 {
        for (language, client) in &mut clients {
            expected += 1;
            assert_eq!(numbers(&client.ask(&format!("each {tenants}")).await), [expected; 100], "{language}");
        }
        node = node.restart_with(&settings).await;
    }
    for (language, client) in &mut clients {
        let threads = std::fs::read_dir(format!("/proc/{}/task", client.program.id().unwrap())).unwrap().count();
        assert!(threads < 100, "{language} has {threads} threads");
        assert_eq!(client.ask("each t.a\"b").await, "refused 422 invalid-field", "{language}");
        client.ask("close").await;
        assert_eq!([client.ask("each t.1").await, client.ask("each t.new").await], ["closed"; 2], "{language}");
    }
}
