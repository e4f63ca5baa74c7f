//! `stint links update`, `bin` and `restore`, and how previews, statuses and random names travel in files.

use serde_json::json;

use crate::support::{Browser, Program, run_client};

const PATH: &str = "/api/v1/links/sale";

async fn links(program: &Program, line: &str) -> String {
    let output = run_client(program, &["links"].into_iter().chain(line.split(' ')).collect::<Vec<_>>()).await;
    assert!(output.status.success(), "{line}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[tokio::test]
async fn a_link_is_changed_moved_to_the_bin_and_restored() {
    let dir = tempfile::tempdir().unwrap();
    let program = Program::start(dir.path()).await;
    let url = links(&program, "create a.example --alias-length 4 --tags a --title T --social-title A").await;
    let url = url.trim();
    assert_eq!(url.rsplit('/').next().unwrap().len(), 4);
    links(&program, &format!("update {url} --alias sale --redirect-status 301 --social-description B --clear title"))
        .await;
    for (command, status) in [("bin", 410), ("restore", 301), ("update --disable", 410), ("update --enable", 301)] {
        links(&program, &format!("{command} {url}")).await;
        assert_eq!(program.client().get("/sale").await.status, status, "{command}");
    }
    let link = program.client().get(PATH).await.json();
    assert_eq!(
        json!([link["title"], link["tags"], link["social"]]),
        json!([null, ["a"], { "title": "A", "description": "B" }])
    );
    for (flags, advice) in [(&[][..], "say what to change"), (&["--title=T", "--clear=title"], "both set and cleared")]
    {
        let refused = run_client(&program, &[&["links", "update", "sale"], flags].concat()).await;
        assert!(String::from_utf8_lossy(&refused.stderr).contains(advice), "{refused:?}");
    }
}

#[tokio::test]
async fn exports_keep_previews_and_statuses_and_an_update_changes_only_its_columns() {
    let dir = tempfile::tempdir().unwrap();
    let old = Program::start(&dir.path().join("old")).await;
    let import = async |program: &Program, name: &str, text: &str, flag: &str| {
        std::fs::write(dir.path().join(name), text).unwrap();
        links(program, &format!("import {} {flag}", dir.path().join(name).display())).await
    };
    let table = "URL,Alias,Alias length,Redirect status,Social title,Social image\n\
                 https://a.example/,sale,5,Permanent (308),=1+1,https://a.example/a.png\nhttps://b.example/;=1,,5,pending,N/A,\n";
    import(&old, "new.csv", table, "--keep-codes").await;
    let found = old.client().get("/api/v1/links?q=b.example").await.json();
    assert_eq!(found["links"][0]["code"].as_str().unwrap().len(), 5);
    import(
        &old,
        "more.csv",
        "url,alias,social_description,redirect_status\nhttps://a.example/,sale,More,done\n",
        "--update",
    )
    .await;

    let key = std::fs::read_to_string(dir.path().join("old/admin.key")).unwrap();
    let saved = Browser::signed_in(&old.client(), key.trim()).await.open("/ui/links.csv").await;
    assert!(saved.text().contains("\"'=1+1\""), "{saved:?}");
    import(&old, "unedited.csv", saved.text(), "--update").await;
    assert_eq!(old.client().get("/api/v1/links?q=b.example").await.json(), found);
    assert_eq!(found["links"][0].get("social"), None);
    for (format, text) in [("csv", saved.text()), ("ndjson", &links(&old, "export").await)] {
        let new = Program::start(&dir.path().join(format)).await;
        import(&new, &format!("export.{format}"), text, "--keep-codes").await;
        let link = new.client().get(PATH).await.json();
        assert_eq!(
            link["social"],
            json!({ "title": "=1+1", "description": "More", "image": "https://a.example/a.png" })
        );
        assert_eq!(link["redirect_status"], 308);
    }
}

#[tokio::test]
async fn disabling_a_disabled_link_keeps_its_reason_and_its_status() {
    let dir = tempfile::tempdir().unwrap();
    let program = Program::start(dir.path()).await;
    links(&program, "create a.example --alias sale").await;
    let disabled = json!({ "status": 451, "reason": "Court order" });
    program.client().patch(PATH, &json!({ "disabled": disabled })).await;
    for line in ["update sale --disable", "update sale --disable --title New"] {
        assert!(links(&program, line).await.trim().ends_with("/sale"));
        assert_eq!(program.client().get(PATH).await.json()["disabled"], disabled, "{line}");
    }
    assert_eq!(program.client().get(PATH).await.json()["title"], "New");
}
