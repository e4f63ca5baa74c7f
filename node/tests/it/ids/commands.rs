//! `stint namespaces` and `stint ids`, and the guide that uses them.

use std::process::{Output, Stdio};

use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, BufReader};

use crate::support::{Cluster, DEADLINE, Program, command, commands, last_line, run, run_client, shell};

async fn stint(node: &Program, line: &str) -> Output {
    run_client(node, &line.split(' ').collect::<Vec<_>>()).await
}

async fn printed(node: &Program, line: &str) -> String {
    let output = stint(node, line).await;
    assert!(output.status.success(), "{line}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[tokio::test]
async fn every_setting_of_a_namespace_has_a_flag_and_stays_exact() {
    let dir = tempfile::tempdir().unwrap();
    let node = Program::start(&dir.path().join("data")).await;
    let create = "namespaces create big --start 5000000000000000001 --stride 8 --offset 2 --quota 9007199254740993 \
                  --max 9000000000000000001 --ordered";
    assert_eq!(last_line(&stint(&node, create).await, 0), "created the namespace `big`");
    assert!(last_line(&stint(&node, create).await, 0).contains("already exists"));
    assert_eq!(printed(&node, "ids big --count 2").await, "5000000000000000003\n5000000000000000011\n");
    let shown = printed(&node, "namespaces show big").await;
    let settings = "name      big\nstart     5000000000000000001\nmax       9000000000000000001\nstride    8\n\
                    offset    2\nquota     9007199254740993\nint53     false\nordered   true\n";
    assert!(shown.starts_with(settings), "{shown}");
    let json = async |line| serde_json::from_str::<Value>(&printed(&node, line).await).unwrap();
    assert_eq!(json("namespaces show big --json").await, node.client().get("/api/v1/namespaces/big").await.json());

    assert_eq!(json("namespaces create small --int53 --json").await["limit"], 1_u64 << 53);
    for (line, quota, floor) in [
        ("namespaces set small --quota 7 --json", json!(7), 1),
        ("namespaces set small --floor 500 --json", json!(7), 500),
        ("namespaces set small --no-quota --json", Value::Null, 500),
    ] {
        let changed = json(line).await;
        assert_eq!((&changed["quota"], &changed["floor"]), (&quota, &json!(floor)), "{line}");
    }
    let table = printed(&node, "namespaces list").await;
    let rows: Vec<_> = table.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect();
    assert_eq!(rows[0], "NAME ORDERED START MAX STRIDE OFFSET QUOTA FLOOR LEFT REMAINDER PAUSED KIND RETIRED");
    assert_eq!(rows[3], "small false 1 9007199254740991 1 0 - 500 9007199254740492 0 false counter false");
    let lines = printed(&node, "namespaces list --json").await;
    let names: Vec<_> =
        lines.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()["name"].clone()).collect();
    assert_eq!(names, ["big", "links", "small"]);
}

#[tokio::test]
async fn errors_name_flags_and_commands() {
    let dir = tempfile::tempdir().unwrap();
    let node = Program::start(&dir.path().join("data")).await;
    printed(&node, "namespaces create max --quota 1").await;
    for (line, code, words) in [
        ("namespaces create a --offset 1", 1, "--offset: use an offset from 0 to 0"),
        ("namespaces create a --start 9007199254740992 --int53", 1, "or leave --int53 out"),
        ("namespaces create a --start 5 --max 4", 1, "use a --max of at least 5"),
        ("namespaces create max", 1, "`max` already exists with start 1"),
        ("namespaces create max --quota 1 --ordered", 1, "--ordered: "),
        ("namespaces set max --floor 9223372036854775808", 1, "--floor: "),
        ("namespaces show none", 1, "create it with `stint namespaces create`"),
        ("ids max --count 2", 1, "raise it with `stint namespaces set max --quota N`"),
        ("namespaces create Orders", 64, "without `O`"),
        ("namespaces create a --start 1e9", 64, "--start"),
        ("namespaces set max", 64, "--no-quota"),
        ("namespaces set max --quota 5 --no-quota", 64, "--no-quota"),
        ("ids max --count 0", 64, "--count"),
    ] {
        let output = stint(&node, line).await;
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.code() == Some(code) && output.stdout.is_empty(), "{line}: {output:?}");
        assert!(said.contains(words) && !said.contains("/api/"), "{line}: {said}");
    }
}

#[tokio::test]
async fn any_number_of_ids_can_be_piped() {
    let cluster = Cluster::of(1).start_all().await;
    let node = cluster.serve_links_with(&["--ids-only", "--ids", "snowflake"], 1, &[]).await;
    printed(&node, "namespaces create orders").await;
    for namespace in ["orders", "snowflake"] {
        let lines = printed(&node, &format!("ids {namespace} --count 100001")).await;
        let ids: Vec<u64> = lines.lines().map(|line| line.parse().unwrap()).collect();
        assert!(ids.len() == 100_001 && ids.is_sorted_by(|a, b| a < b), "{namespace}");
    }
    let mut endless =
        command(&["ids", "orders", "--count", "1000000000000", "--server", &node.base, "--key", &node.key]);
    let mut endless = endless.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let first = BufReader::new(endless.stdout.take().unwrap()).lines().next_line().await.unwrap();
    let output = tokio::time::timeout(DEADLINE, endless.wait_with_output()).await.unwrap().unwrap();
    assert!(first.is_some() && output.status.success() && output.stderr.is_empty(), "{output:?}");

    let refusal = last_line(&stint(&node, "keys create --name shop --scopes ids").await, 1);
    assert!(refusal.contains("stint keys create --file") && refusal.contains("STINT_AUTH__KEYS_PATH"), "{refusal}");
}

/// The blocks of "Get started", with one of its two ways to create a key.
fn guide(key: &str) -> String {
    ["create a namespace", key, "get IDs", "get IDs over HTTP"]
        .map(|name| commands("ids/unique-ids.md", name))
        .join("\n")
}

/// Checks that the output ends with the answers that the guide shows as comments.
fn check_answers(guide: &str, output: Output) {
    let shown: Vec<_> = guide.lines().filter_map(|line| line.strip_prefix("# ")).collect();
    let printed = String::from_utf8(output.stdout).unwrap();
    assert!(shown.len() == 5 && printed.trim_end().ends_with(&shown.join("\n")), "{printed}");
}

#[tokio::test]
async fn the_guide_works_as_typed_with_stint_dev() {
    let dir = tempfile::tempdir().unwrap();
    let node = Program::start(&dir.path().join("stint-data")).await;
    let guide = guide("create a key in the database").replace("http://127.0.0.1:8080", &node.base);
    check_answers(&guide, shell(&guide, dir.path(), &[]).await);
}

#[tokio::test]
async fn the_guide_works_as_typed_on_a_node_without_a_database() {
    let start = "export STINT_ADMIN_KEY=$(openssl rand -hex 32)
        touch keys.jsonl
        STINT_AUTH__KEYS_PATH=keys.jsonl stint allocator --serve-ids --bootstrap --peers 1=127.0.0.1:7101 \
          --listen 127.0.0.1:7101 --http-listen 127.0.0.1:8080 --admin-listen 127.0.0.1:9464 &
        until stint healthcheck --url http://127.0.0.1:9464/readyz; do sleep 1; done";
    let dir = tempfile::tempdir().unwrap();
    let guide = guide("create a key in a file");
    // The ports are fixed, so the processes get a loopback address of their own.
    let [_, high, middle, low] = std::process::id().to_be_bytes();
    let typed = format!("{start}\n{guide}");
    let typed = typed.replace("127.0.0.1", &format!("127.{}.{middle}.{low}", 100 + high));
    std::fs::write(dir.path().join("typed"), format!("trap 'kill -KILL $(jobs -p)' EXIT\n{typed}")).unwrap();
    check_answers(&guide, shell("timeout 90 bash -e typed", dir.path(), &[]).await);
}

#[tokio::test]
async fn the_servers_of_the_recipes_break_no_command_and_choose_no_node() {
    let dir = tempfile::tempdir().unwrap();
    let node = Program::start(dir.path()).await;
    let settings = [("STINT_SERVERS", "http://a:8080,http://b:8080"), ("STINT_KEY", node.key.as_str())];
    for command in [&["config", "check"][..], &["namespaces", "list", "--server", &node.base]] {
        assert!(run(command, &settings).await.status.success(), "{command:?}");
    }
    for command in [&["namespaces", "list"][..], &["cluster", "status"], &["doctor"]] {
        let said = last_line(&run(command, &settings).await, 64);
        assert!(said.contains("with --server or STINT_SERVER"), "{said}");
    }
}
