//! An export that is restored into an empty deployment with the same code key.

use std::collections::BTreeMap;
use std::process::Output;

use proptest::prelude::*;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::support::short_domains::{link, register, visit};
use crate::support::{Client, Program, eventually, run, run_client};

const FIRST: &str = "127.0.0.1";
const FURTHER: &str = "go.example";

struct Site {
    program: Program,
    admin: Client,
    dir: TempDir,
}

impl Site {
    async fn start() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let settings =
            [("STINT_CODE_KEY", "000102030405060708090a0b0c0d0e0f"), ("STINT_AUTH__ANONYMOUS_CREATE", "true")];
        let program = Program::start_with_flags(&dir.path().join("data"), &[], &settings).await;
        let admin = program.client();
        register(&admin, FURTHER, &json!({})).await;
        Self { program, admin, dir }
    }

    async fn export(&self) -> String {
        String::from_utf8(run_client(&self.program, &["links", "export"]).await.stdout).unwrap()
    }

    async fn import(&self, export: &str, flags: &[&str]) -> Output {
        let file = self.dir.path().join("links.ndjson");
        std::fs::write(&file, export).unwrap();
        run_client(&self.program, &[&["links", "import", "--keep-codes", file.to_str().unwrap()], flags].concat()).await
    }

    async fn restored(&self, flags: &[&str]) -> Self {
        let copy = Self::start().await;
        let output = copy.import(&self.export().await, flags).await;
        assert!(output.status.success(), "{output:?}");
        copy
    }

    /// Where each of the names leads, on both hosts.
    async fn targets(&self, names: &[String]) -> BTreeMap<String, String> {
        let mut targets = BTreeMap::new();
        for (host, name) in names.iter().flat_map(|name| [(FIRST, name), (FURTHER, name)]) {
            targets.insert(format!("{host}/{name}"), visit(&self.admin, host, name).await);
        }
        targets
    }

    async fn teams_and_clicks(&self) -> Value {
        let export = self.export().await;
        let links = export.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
        links.map(|link| (link["code"].as_str().unwrap().to_owned(), json!([link["team"], link["clicks"]]))).collect()
    }
}

#[tokio::test]
async fn a_former_name_does_not_take_the_code_of_a_later_row() {
    let site = Site::start().await;
    let first = site.admin.create(&link(None, None, "first")).await;
    site.admin.create(&link(None, Some("old-name"), "renamed")).await;
    assert_eq!(site.admin.patch("/api/v1/links/old-name", &json!({ "alias": "new-name" })).await.status, 200);
    let copy = site.restored(&[]).await;
    assert_eq!(visit(&copy.admin, FIRST, first["code"].as_str().unwrap()).await, "first");
    assert_eq!(visit(&copy.admin, FIRST, "old-name").await, "renamed");
}

#[tokio::test]
async fn after_any_creates_renames_and_deletes_every_url_leads_where_it_led() {
    let steps = prop::collection::vec((0..8, any::<bool>(), "(a|b-|c/)[2-9x-z]", any::<prop::sample::Index>()), 120);
    let mut runner = TestRunner::default();
    for jobs in ["1", "7", "4000"] {
        let site = Site::start().await;
        let (mut paths, mut names) = (Vec::<String>::new(), Vec::new());
        for (number, (kind, is_further, name, pick)) in
            steps.new_tree(&mut runner).unwrap().current().iter().enumerate()
        {
            let new = link(is_further.then_some(FURTHER), (*kind > 1).then_some(name), &number.to_string());
            let answer = match kind {
                4..=6 if !paths.is_empty() => {
                    site.admin.patch(pick.get::<String>(&paths), &json!({ "alias": name })).await
                }
                7 if !paths.is_empty() => site.admin.delete(pick.get::<String>(&paths)).await,
                _ => site.admin.try_create(&new).await,
            };
            if matches!(answer.status.as_u16(), 200 | 201) {
                let link = answer.json();
                names.extend(["code", "drawn_code"].iter().filter_map(|field| link[field].as_str()).map(str::to_owned));
                paths.push(format!("/api/v1/links/{}", names.last().unwrap()));
            }
        }
        let before = site.targets(&names).await;
        assert!(before.len() > 100 && before.values().any(|target| target == "410"), "{before:?}");
        let after = site.restored(&["--jobs", jobs]).await.restored(&[]).await.targets(&names).await;
        let changed: Vec<_> = before.iter().zip(&after).filter(|(before, after)| before != after).collect();
        assert!(changed.is_empty(), "{changed:?}");
    }
}

#[tokio::test]
async fn a_restore_keeps_the_clicks_and_with_a_flag_the_teams() {
    let site = Site::start().await;
    let sales = site.admin.of_owner("sales", &["links:read", "links:write"]).await;
    sales.create(&link(None, Some("offer"), "offer")).await;
    site.admin.with_key(None).create(&link(None, Some("nobody"), "nobody")).await;
    for _ in 0..3 {
        visit(&sales, FIRST, "offer").await;
    }
    let expected = json!({ "offer": ["sales", 3], "nobody": ["anonymous", 0] });
    eventually("the clicks are exported", || async { site.teams_and_clicks().await == expected }).await;
    assert_eq!(site.restored(&["--keep-teams"]).await.teams_and_clicks().await, expected);
    let of_admin = json!({ "offer": ["admin", 3], "nobody": ["admin", 0] });
    assert_eq!(site.restored(&[]).await.teams_and_clicks().await, of_admin);

    let for_another = json!({ "url": "https://example.com/", "restore": { "team": "admin" } });
    assert!(sales.try_create(&for_another).await.problem(403, "forbidden").contains("`admin`"));
    let without_team = site.import(r#"{"code":"x1","url":"https://example.com/"}"#, &["--keep-teams"]).await;
    assert!(!without_team.status.success() && format!("{without_team:?}").contains("names no `team`"));
    assert!(!run(&["links", "import", "--keep-teams", "--new-codes", "-"], &[]).await.status.success());
}
