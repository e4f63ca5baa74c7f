//! One table of small files, each with the links that it must give. A repair of one guess easily breaks another, so add
//! every file that was ever misread to `import_cases/`.
//!
//! A case begins with `==` and runs on a new server. `@` stands for `https://example.com/`. Its other lines are:
//!
//! | line | meaning |
//! |---|---|
//! | `$ FLAG;FLAG` | imports the lines with `|` that follow, or else the last file again |
//! | `< TEXT` | types a line at a terminal |
//! | `? TEXT`, `! TEXT` | the command prints this, or doesn't |
//! | `fails` | the exit code is 1 |
//! | `+ LINK` | the command creates this link, or changes one to it. All other links must stay as they are |

use std::fmt::Write as _;
use std::process::Stdio;

use serde_json::{Value, json};
use tokio::io::AsyncWriteExt as _;

use super::products::import;
use crate::links::short_domains::hosts::add_host;
use crate::support::short_domains::register;
use crate::support::{DEADLINE, TestNode};

const SITE: &str = "https://example.com/";
/// The links that exist before each case of `updates.txt` and `which_link.txt`.
const BEFORE: &str = "slug,url,title,notes,forward_query,status,password
fairs/graz,@graz-1,,,,,
fairs/linz,@linz-1,,,,,
graz,@branch,,,,,
hats,@hats,-5% on hats,\"- call
- print\",,,
team,@team,,,yes,,
closed,@closed,,,,disabled,
inner,@inner,,,,,open-sesame
";

/// One command of a case.
#[derive(Default)]
struct Step<'a> {
    flags: Vec<&'a str>,
    file: String,
    typed: String,
    texts: Vec<(&'a str, bool)>,
    exit_code: i32,
    links: Vec<&'a str>,
}

fn steps(case: &str) -> Vec<Step<'_>> {
    let mut steps = Vec::new();
    for line in case.lines().skip(1).filter(|line| !line.is_empty()) {
        let (mark, text) = line.split_once(' ').unwrap_or((line, ""));
        steps.extend((mark == "$").then(Step::default));
        let step = steps.last_mut().unwrap();
        match mark {
            "$" => step.flags = text.split_terminator(';').collect(),
            "|" => writeln!(step.file, "{}", text.replace('@', SITE)).unwrap(),
            "<" => writeln!(step.typed, "{text}").unwrap(),
            "?" | "!" => step.texts.push((text, mark == "?")),
            "fails" => step.exit_code = 1,
            "+" => step.links.push(text),
            _ => panic!("unknown line: {line}"),
        }
    }
    steps
}

/// Each link, by its short URL, as its names, its target and the fields that are set. `*` is a generated code.
async fn links(node: &TestNode, case: &str) -> Vec<(Value, String)> {
    let mut list = node.client().get("/api/v1/links?details=true").await.json();
    let describe = |link: &Value| {
        let (code, mut text) = (link["code"].as_str().unwrap(), String::new());
        text.extend(link["domain"].as_str().map(|host| format!("{host}/")));
        text.push_str(if case.contains(code) || BEFORE.contains(code) { code } else { "*" });
        text.extend(
            link["former_codes"].as_array().into_iter().flatten().map(|it| format!(",{}", it.as_str().unwrap())),
        );
        write!(text, " {}", link["url"].as_str().unwrap().replace(SITE, "@")).unwrap();
        for field in
            "title notes tags clicks valid_from expires_at disabled has_password forward_query forward_path".split(' ')
        {
            match &link[field] {
                Value::Bool(true) | Value::Object(_) => write!(text, " {field}").unwrap(),
                value if [json!(null), json!(false), json!(0), json!([])].contains(value) => {}
                value => write!(text, " {field}={value}").unwrap(),
            }
        }
        (link["short_url"].clone(), text)
    };
    list["links"].take().as_array().unwrap().iter().map(describe).collect()
}

/// The exit code and the output of an import. `script` gives the command a terminal.
async fn run(node: &TestNode, file: &str, flags: &[&str], typed: &str) -> (i32, String) {
    if typed.is_empty() {
        let (code, stdout, stderr) = import(node, &node.key, file, flags).await;
        return (code, (stderr + &stdout).replace(SITE, "@"));
    }
    std::fs::write(node.dir.path().join("input"), file).unwrap();
    let command = format!("'{}' links import input {}", env!("CARGO_BIN_EXE_stint"), flags.join(" "));
    let mut script = tokio::process::Command::new("script");
    script.args(["-qec", &command, "/dev/null"]).current_dir(node.dir.path()).kill_on_drop(true);
    script
        .env("STINT_SERVER", format!("http://{}", node.node.address))
        .env("STINT_KEY", &node.key)
        .env("SHELL", "/bin/sh");
    let mut child = script.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut keyboard = child.stdin.take().unwrap();
    keyboard.write_all(typed.as_bytes()).await.unwrap();
    let Ok(output) = tokio::time::timeout(DEADLINE, child.wait_with_output()).await else {
        return (-1, "the command waits for another answer".to_owned());
    };
    let output = output.unwrap();
    (output.status.code().unwrap(), String::from_utf8(output.stdout).unwrap().replace(SITE, "@"))
}

/// What a dry run and a report must agree on. Only a refusal's wording may differ.
fn differences(output: &str) -> Vec<&str> {
    let report = &output[output.find("source: ").unwrap_or(0)..];
    let is_link = |line: &str| line.split_once(": ").is_some_and(|(_, rest)| rest.starts_with("https://"));
    report.lines().filter(|line| line.starts_with("  ") || line.starts_with("links: ") || is_link(line)).collect()
}

async fn start(settings: &[(&'static str, &str)]) -> TestNode {
    let node = TestNode::start_with(&[&[("http.public_url", "https://sho.rt")], settings].concat()).await;
    register(&node.client(), "go.test", &json!({})).await;
    add_host(&node.client(), "go.test", "www.go.test", None).await;
    node
}

async fn check(node: &TestNode, case: &str, first_file: &str) -> Result<(), String> {
    let mut file = first_file.replace('@', SITE);
    assert_eq!(run(node, &file, &[], "").await.0, 0);
    for (number, mut step) in (1..).zip(steps(case)) {
        if !step.file.is_empty() {
            file = step.file;
        }
        let before = links(node, case).await;
        let (dry_code, dry_run) = run(node, &file, &[&step.flags[..], &["--dry-run"]].concat(), "").await;
        let (code, output) = run(node, &file, &step.flags, &step.typed).await;
        let after = links(node, case).await;
        let mut changed: Vec<_> = after.iter().filter(|link| !before.contains(link)).map(|(_, text)| &**text).collect();
        changed.sort_unstable();
        step.links.sort_unstable();
        step.texts.retain(|(text, is_printed)| output.contains(text) != *is_printed);
        // Without `--update`, a dry run doesn't look for taken names.
        let is_foreseeable = step.typed.is_empty() && !output.contains("--update changes it");
        let is_foreseen = !is_foreseeable || (dry_code, differences(&dry_run)) == (code, differences(&output));
        if changed != step.links || code != step.exit_code || !step.texts.is_empty() || !is_foreseen {
            let (name, dry_run) = (case.lines().next().unwrap(), if is_foreseen { "the same" } else { &dry_run });
            return Err(format!(
                "== {name}, command {number}\nexit code {code}, links {changed:#?}, wrong texts {:?}\n{output}dry run: {dry_run}",
                step.texts
            ));
        }
    }
    Ok(())
}

async fn check_all(table: &str, first_file: &str) {
    let mut failures = Vec::new();
    for case in table.trim_start_matches("== ").split("\n== ") {
        failures.extend(check(&start(&[]).await, case, first_file).await.err());
    }
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

#[tokio::test]
async fn each_sheet_gives_its_links() {
    check_all(include_str!("cases/sheets.txt"), "").await;
}

#[tokio::test]
async fn each_file_of_another_product_gives_its_links() {
    check_all(include_str!("cases/products.txt"), "").await;
}

#[tokio::test]
async fn no_file_loses_a_link_or_its_protection() {
    check_all(include_str!("cases/protection.txt"), "").await;
}

#[tokio::test]
async fn each_update_changes_its_links_and_no_others() {
    check_all(include_str!("cases/updates.txt"), BEFORE).await;
}

#[tokio::test]
async fn each_row_means_one_link() {
    check_all(include_str!("cases/which_link.txt"), BEFORE).await;
}

#[tokio::test]
async fn a_link_on_a_closed_domain_can_be_changed_but_none_is_created() {
    let node = start(&[]).await;
    node.client().create(&json!({ "url": SITE, "alias": "flyer", "domain": "go.test" })).await;
    register(&node.client(), "go.test", &json!({ "closed": true })).await;
    let case = "
$ --update
| short_url,url
| https://go.test/flyer,@1
| https://go.test/fresh,@1
? 0 new, 1 changed, 0 unchanged, 1 refused
fails
+ go.test/flyer @1
$ --update;--domain;go.test
| flyer,@2
+ go.test/flyer @2";
    check(&node, case, "").await.unwrap_or_else(|failure| panic!("{failure}"));
}

#[tokio::test]
async fn a_dry_run_knows_that_case_is_ignored() {
    let case = include_str!("cases/any_case.txt");
    let node = start(&[("links.ignore_case", "true")]).await;
    node.client().create(&json!({ "url": SITE, "alias": "old-flyer" })).await;
    register(&node.client(), "heir.test", &json!({})).await;
    check(&node, case, BEFORE).await.unwrap_or_else(|failure| panic!("{failure}"));
}

#[tokio::test]
async fn a_dry_run_says_if_the_server_was_not_asked() {
    let node = start(&[]).await;
    for (key, is_warned) in [("a-wrong-key", true), (&*node.key, false)] {
        let (_, _, said) = import(&node, key, SITE, &["--dry-run"]).await;
        assert_eq!(said.contains("the server wasn't asked"), is_warned, "{said}");
    }
}
