//! A server without defects passes, also over TLS.

use crate::fake_server::{Authority, Defect, FakeServer};
use crate::program::loadtest;

#[tokio::test(flavor = "multi_thread")]
async fn every_scenario_passes_and_counts_the_same_as_the_server() {
    let (one, dir) = (FakeServer::start(Defect::Nothing).await, tempfile::tempdir().unwrap());
    let urls = dir.path().join("urls.txt");
    let lines: Vec<String> = (0..500).map(|number| format!("https://example.com/{number}?a=%2f")).collect();
    std::fs::write(&urls, lines.join("\n")).unwrap();
    let (urls, reports) = (urls.to_str().unwrap(), dir.path().join("reports"));
    let arguments = ["--smoke", "--users", "8", "--links", "100", "--target", &one.url, "--metrics-url", &one.url];
    let output =
        loadtest(&[&arguments[..], &["--urls", urls, "--report-dir", reports.to_str().unwrap()]].concat()).await;

    assert_eq!((output.code, output.stderr.as_str()), (0, ""), "{output:?}");
    assert_eq!(output.stdout.lines().count(), 10, "a line for each scenario, and one for the whole run: {output:?}");
    let summary = output.summary();
    assert_eq!((&summary["scenario"], &summary["passed"]), (&"smoke".into(), &true.into()));
    assert_eq!(summary["counts_compared"], true);
    let create = &summary["runs"][0];
    assert_eq!(create["followed"], create["requests"].as_u64().unwrap().min(100), "a sample is followed: {create}");
    {
        let memory = one.memory();
        let counted = ["created", "reused", "followed", "ids"].map(|name| output.number(name));
        assert_eq!(counted, [memory.created, memory.reused, memory.followed, memory.ids]);
    }
    let aliases = &summary["runs"][4];
    assert_eq!(aliases["created"], aliases["followed"], "each alias is followed once: {aliases}");
    let urls_run = &summary["runs"][7];
    assert_eq!((&urls_run["created"], &urls_run["followed"]), (&50.into(), &50.into()), "every tenth line: {urls_run}");
    let drift = &summary["runs"][6]["drift"];
    assert_eq!(drift["headroom_seconds"], serde_json::json!([600.0, 600.0]));
    for file in ["create.html", "create.goose.json", "create.summary.json", "smoke.summary.json"] {
        let size = std::fs::metadata(reports.join(file)).map_or(0, |metadata| metadata.len());
        assert!(size > 100, "{file} has {size} bytes");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn users_are_spread_over_all_targets() {
    let (one, two) = (FakeServer::start(Defect::Nothing).await, FakeServer::start(Defect::Nothing).await);
    let pages = ["--metrics-url", &one.url, "--metrics-url", &two.url];
    let arguments = ["--scenario", "create", "--duration", "1s", "--target", &one.url, "--target", &two.url];
    // These two servers don't share their data, so they issue the same codes.
    let output = loadtest(&[&arguments[..], &pages[..]].concat()).await;
    assert_eq!(output.code, 1, "{output:?}");
    assert!(output.number("duplicates") > 0, "{output:?}");
    let (one, two) = (one.memory().created, two.memory().created);
    assert!(one > 0 && two > 0, "{one} and {two}");
    assert_eq!(output.number("created"), one + two);
}

#[tokio::test(flavor = "multi_thread")]
async fn new_links_are_followed_through_another_target() {
    let dir = tempfile::tempdir().unwrap();
    let urls = dir.path().join("urls.txt");
    let lines: Vec<String> = (0..100).map(|number| format!("https://example.com/{number}")).collect();
    std::fs::write(&urls, lines.join("\n")).unwrap();
    let cases: [(&str, &[&str]); 2] = [("urls", &["--urls", urls.to_str().unwrap()]), ("bulk", &[])];
    for (scenario, more) in cases {
        let one = FakeServer::start(Defect::KnowsOnlyOthers).await;
        let two = one.beside().await;
        let targets = ["--target", &one.url, "--target", &two.url, "--metrics-url", &one.url];
        let output = loadtest(&[&targets[..], &["--scenario", scenario, "--duration", "1s"], more].concat()).await;
        assert_eq!(output.code, 0, "{output:?}");
        assert!(output.number("followed") > 0, "{output:?}");
        let alone = FakeServer::start(Defect::KnowsOnlyOthers).await;
        let targets = ["--target", &alone.url, "--metrics-url", &alone.url];
        let output = loadtest(&[&targets[..], &["--scenario", scenario, "--duration", "1s"], more].concat()).await;
        assert_eq!((output.code, output.number("followed")), (1, 0), "there is no other target: {output:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_certificate_is_trusted_only_with_the_ca_file_of_its_authority() {
    let (authority, dir) = (Authority::new(), tempfile::tempdir().unwrap());
    let server = FakeServer::start_tls(&authority).await;
    let file = |name: &str, authority: &Authority| {
        let path = dir.path().join(name);
        std::fs::write(&path, &authority.pem).unwrap();
        path.to_str().unwrap().to_owned()
    };
    let (right, wrong) = (file("right.pem", &authority), file("wrong.pem", &Authority::new()));
    let arguments = ["--target", &server.url, "--metrics-url", &server.url, "--duration", "1s", "--links", "10"];
    let output = loadtest(&[&arguments[..], &["--ca-file", &right]].concat()).await;
    assert_eq!(output.code, 0, "{output:?}");
    assert!(output.number("followed") > 0, "{output:?}");
    for arguments in [&arguments[..], &[&arguments[..], &["--ca-file", &wrong]].concat()] {
        let output = loadtest(arguments).await;
        assert!(output.mistake().contains("isn't trusted: set --ca-file to its CA certificate"), "{output:?}");
    }
}
