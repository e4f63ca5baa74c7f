//! The quick start and the examples of the README, taken from its text. `demo` tests its `stint demo`, and
//! `compose/smoke` its commands for the fleet.

use std::path::Path;

use serde_json::Value;

use crate::support::{Program, shell};

fn read(path: &str) -> String {
    std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(path)).unwrap()
}

/// The text between the first `start` and the next `end`.
fn between<'a>(text: &'a str, start: &str, end: &str) -> &'a str {
    let (_, rest) = text.split_once(start).expect(start);
    rest.split_once(end).expect(end).0
}

/// The first block of commands below a heading.
fn block(heading: &str) -> String {
    between(between(&read("README.md"), &format!("\n## {heading}\n"), "\n## "), "```sh\n", "```").to_owned()
}

/// The arguments that the program gets from `cargo run`.
fn arguments(command: &str) -> Vec<String> {
    match command.split_whitespace().collect::<Vec<_>>().as_slice() {
        ["cargo", "run", "--release"] => Vec::new(),
        ["cargo", "run", "--release", "--", rest @ ..] => rest.iter().copied().map(str::to_owned).collect(),
        _ => panic!("`{command}` doesn't start the program"),
    }
}

/// The arguments with which the README starts the demo.
pub(crate) fn demo_arguments() -> Vec<String> {
    arguments(between(between(&read("README.md"), "| [the ID cluster]", "\n"), "`", "`"))
}

#[tokio::test]
async fn after_the_quick_start_the_examples_give_the_answers_that_they_show() {
    let dir = tempfile::tempdir().unwrap();
    let program = Program::start_in(dir.path(), &arguments(block("Quick start").lines().last().unwrap())).await;
    assert_eq!(program.client().get("/").await.status, 200);

    // The test uses a free port instead of the default one.
    let default = format!("http://{}", between(&read("node/config/config.default.toml"), "\nlisten = \"", "\""));
    assert!(read("README.md").contains(&format!("open <{default}>")), "the quick start must name {default}");
    let examples = block("Your first ID and link").replace(&format!("{default}/"), &format!("{}/", program.base));
    assert_eq!(examples.matches("http://").count(), examples.matches(&program.base).count(), "{examples}");

    let output = String::from_utf8(shell(&examples, dir.path(), &[]).await.stdout).unwrap();
    let answers: Vec<&str> = examples.lines().filter_map(|line| line.strip_prefix("# ")).collect();
    assert!(!answers.is_empty(), "{examples}");
    let mut rest = output.as_str();
    for part in answers.iter().flat_map(|answer| answer.split('…')) {
        rest = rest.split_once(part).unwrap_or_else(|| panic!("{part} is missing from {output}")).1;
    }
    assert_eq!(program.terminate().await, Some(0));
}

/// The tests start the built program instead of `cargo run`, which needs exactly one program to choose from.
#[test]
fn cargo_run_starts_stint() {
    let mut cargo = std::process::Command::new(env!("CARGO"));
    cargo.args(["metadata", "--no-deps", "--offline", "--format-version", "1"]);
    let output = cargo.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/..")).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let workspace: Value = serde_json::from_slice(&output.stdout).unwrap();
    let defaults = workspace["workspace_default_members"].as_array().unwrap();
    let packages = workspace["packages"].as_array().unwrap().iter().filter(|package| defaults.contains(&package["id"]));
    let targets = packages.flat_map(|package| package["targets"].as_array().unwrap());
    let programs: Vec<&str> =
        targets.filter(|target| target["kind"][0] == "bin").map(|target| target["name"].as_str().unwrap()).collect();
    assert_eq!(programs, ["stint"]);
}
