//! `stint links import` with rows that point at each other, and the promise that a dry run predicts the import.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::fs;

use proptest::prelude::*;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;
use serde_json::{Value, json};

use super::products::import;
use crate::support::TestNode;
use crate::support::short_domains::{register, visit};

const HOSTS: [&str; 4] = ["sho.rt", "sho.rt", "go.test", "old.test"];
/// The cells for a password, a start, an expiry, a visit limit, a status and a title.
const OPTIONS: [&str; 9] = [
    "sesame,,,,,",
    ",2090-01-01,,,,",
    ",,2020-01-01,,,",
    ",2090-01-02,2090-01-01,,,",
    ",,,1000,,",
    ",,,,disabled,",
    ",,,,deleted,",
    ",,,,,One",
    ",,,,,Two",
];

async fn start() -> TestNode {
    let node = TestNode::start_with(&[("http.public_url", "https://sho.rt")]).await;
    register(&node.client(), "go.test", &json!({})).await;
    node
}

/// Imports a file. Returns the exit code, the last line, and the results.
async fn results(node: &TestNode, file: &str, jobs: &str) -> (i32, String, Vec<Value>) {
    let path = node.dir.path().join("results");
    let (code, total, said) =
        import(node, &node.key, file, &["--jobs", jobs, "--results", path.to_str().unwrap()]).await;
    let results = fs::read_to_string(&path).unwrap_or_else(|_| panic!("{said}"));
    fs::remove_file(path).unwrap();
    (code, total, results.lines().map(|line| serde_json::from_str(line).unwrap()).collect())
}

#[tokio::test]
async fn rows_that_point_at_another_one_become_its_names_and_each_has_a_result() {
    let file = "keyword,url,clicks\nwhen,https://sho.rt/hours,0\nhours,https://example.com/open,5\nopen,/when,\n";
    for jobs in ["1", "4000"] {
        let node = start().await;
        let (code, total, results) = results(&node, file, jobs).await;
        assert_eq!((code, &*total), (0, "imported 3 lines: 1 created, 0 reused, 0 refused, 2 as further names\n"));
        let expected =
            json!({ "line": 4, "status": 200, "code": "open", "short_url": "https://sho.rt/open", "url": "/when" });
        assert_eq!(results[2], expected);
        let links = node.client().get("/api/v1/links?sort=clicks").await.json()["links"].take();
        let link = &links[0];
        assert_eq!(
            json!([link["code"], link["former_codes"], link["clicks"], links[1]]),
            json!(["hours", ["when", "open"], 5, null])
        );
        assert_eq!(import(&node, &node.key, file, &[]).await.0, 0, "it can be repeated");
        node.client().patch("/api/v1/links/hours", &json!({ "url": "https://example.com/new" })).await;
        for name in ["when", "hours", "open"] {
            assert_eq!(visit(&node.client(), "sho.rt", name).await, "new");
        }
    }
}

/// A table with few names, so that rows repeat them and point at each other.
fn table(prefix: &str, runner: &mut TestRunner) -> String {
    let address = || (0..HOSTS.len(), 0..12_u8);
    let rows =
        prop::collection::vec((address(), address(), address(), 0..12_u8, 0..12_u8, 0..OPTIONS.len() * 3), 20..40);
    let short = |(host, name): (usize, u8)| format!("https://{}/{prefix}{name}", HOSTS[host]);
    let mut file = "short_url,custom_link,url,password,valid_from,expires_at,max_visits,status,title\n".to_owned();
    for (first, second, to, names, target, options) in rows.new_tree(runner).unwrap().current() {
        let names = match names {
            0 => ",".to_owned(),
            1 => "https://sho.rt/api,".to_owned(),
            2 | 3 => format!("{},{}", short(first), short(second)),
            _ => format!("{},", short(first)),
        };
        let target = match target {
            0 => "nowhere".to_owned(),
            1 => format!("/{prefix}{}", to.1),
            2 => short(to) + "?a=1",
            7 if to.1 < 4 => "slack://open".to_owned(),
            3..=6 => short(to),
            _ => format!("https://example.com/{}", to.1 % 2),
        };
        writeln!(file, "{names},{target},{}", OPTIONS.get(options).unwrap_or(&",,,,,")).unwrap();
    }
    file
}

#[tokio::test]
async fn a_dry_run_predicts_which_rows_an_import_into_an_empty_stint_refuses() {
    let (node, mut runner, mut further_names) = (start().await, TestRunner::default(), 0);
    for (case, jobs) in ["1", "3", "4000"].into_iter().cycle().take(18).enumerate() {
        // Each case has names of its own, so the server is empty for it.
        let file = table(&format!("case{case}-"), &mut runner);
        let (predicted_code, shown, _) = import(&node, &node.key, &file, &["--dry-run"]).await;
        let refusal = |line: &str| line.strip_prefix("line ")?.split_once(':')?.0.parse::<u64>().ok();
        let predicted: BTreeSet<u64> = shown.lines().filter_map(refusal).collect();
        let (code, total, results) = results(&node, &file, jobs).await;
        let (refused, made): (Vec<_>, Vec<_>) = results.iter().partition(|it| it["status"].as_u64() >= Some(400));
        let lines: BTreeSet<u64> = refused.iter().map(|result| result["line"].as_u64().unwrap()).collect();
        assert_eq!((predicted_code, predicted), (code, lines), "{file}\n{shown}\n{refused:#?}");
        let with_link = results.iter().filter(|result| result["code"].is_string()).count();
        assert!(shown.contains(&format!("dry run: {with_link} would be imported")), "{shown}\n{total}");
        further_names += usize::from(total.contains("further name"));
        for result in made {
            let row = file.lines().nth(usize::try_from(result["line"].as_u64().unwrap()).unwrap() - 1).unwrap();
            let (host, name) = result["short_url"].as_str().unwrap()["https://".len()..].split_once('/').unwrap();
            let answer = visit(&node.client(), host, name).await;
            let is_closed = [0, 1, 2, 5, 6].iter().any(|at| row.ends_with(&format!(",{}", OPTIONS[*at])));
            assert!(!is_closed || answer.starts_with('4'), "{row} leads to {answer} in\n{file}");
        }
    }
    assert!(further_names > 2, "the cases have chains");
}
