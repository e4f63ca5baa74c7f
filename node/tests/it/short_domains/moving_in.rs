//! An operator brings a domain from another shortener, in the browser and with commands.

use serde_json::json;

use super::{GO, LINKS, LOGO, link, register, visit};
use crate::support::fleet::Fleet;
use crate::support::{Chromium, Client, Program, TestNode, run};

/// Links of the first domain that are in the way of `GO`.
async fn make_conflicts(admin: &Client) {
    admin.of_owner("hr", &LINKS).await.create(&link(None, Some("jobs"), "hr")).await;
    admin.create(&json!({ "url": "https://go.example/promo", "alias": "promo" })).await;
}

async fn signed_in(site: &str, key: &str) -> Chromium {
    let browser = Chromium::start(site).await;
    browser.open("/login").await;
    browser.sign_in(key).await;
    browser.sees("Domains").await;
    browser
}

#[tokio::test]
async fn an_operator_sees_the_conflicts_first_and_adds_a_domain_and_its_www_without_old_names() {
    let dir = tempfile::tempdir().unwrap();
    let program = Program::start(&dir.path().join("data")).await;
    let admin = program.client();
    make_conflicts(&admin).await;
    let logo = dir.path().join("logo.svg");
    std::fs::write(&logo, LOGO).unwrap();
    let stored = async || admin.get("/api/v1/short-domains").await.json()["domains"].take();
    let browser = signed_in(&program.base, &program.key).await;
    browser.open("/ui/domains").await;
    browser.fill("Domain", GO).await;
    browser.fill("From unknown codes", "https://example.com/old/{path}").await;
    browser.choose("Logo", &logo).await;
    browser.press("Add the domain").await;
    browser.sees("It redirects to itself").await;
    browser.fill("Names from the old shortener", "https://go.example/jobs\nsale").await;
    browser.press("Check these names").await;
    browser.sees("/jobs (hr)").await;
    assert_eq!(stored().await, json!([]));
    browser.tick("No.").await;
    browser.press("Add the domain").await;
    browser.sees("Saved").await;
    let added = stored().await;
    assert_eq!((&added[0]["inherits_names"], &added[0]["has_logo"]), (&json!(false), &json!(true)));
    assert_eq!(visit(&admin, GO, "promo").await, "old/promo");
    admin.create(&link(Some(GO), Some("jobs"), "printed")).await;

    browser.press("Add the host").await;
    browser.sees("www.go.example/jobs").await;
    browser.tick("No.").await;
    browser.press("Add the host").await;
    browser.sees("Saved").await;
    for (host, expected) in [(GO, "printed"), ("www.go.example", "printed"), ("127.0.0.1", "hr")] {
        assert_eq!(visit(&admin, host, "jobs").await, expected, "{host}");
    }
    browser.press("Remove").await;
    browser.sees("must keep their meaning on all its hosts").await;
    assert_eq!(browser.end(&["/ui/domains/go.example"]).await, [""; 0]);
}

async fn check_stale_form(admin: &Client, site: &str, key: &str) {
    admin.of_owner("hr", &LINKS).await;
    register(admin, GO, &json!({ "home_url": "https://example.com/" })).await;
    let stored = async || admin.get("/api/v1/short-domains").await.json()["domains"][0]["settings"].take();
    let browser = signed_in(site, key).await;
    browser.open("/ui/domains/go.example").await;
    browser.fill("Name", "Mine").await;
    let mut settings = register(admin, GO, &json!({ "teams": [2], "name": "Theirs" })).await["settings"].take();
    browser.press("Save").await;
    browser.sees("Somebody has changed “Name”, “Who can make links”, “From the front page”.").await;
    browser.sees("You have changed “Name” too").await;
    assert_eq!(stored().await, settings);
    browser.press("Save").await;
    browser.sees("Saved").await;
    settings["name"] = json!("Mine");
    assert_eq!(stored().await, settings);
    assert_eq!(browser.end(&["/ui/domains/go.example"]).await, [""; 0]);
}

#[tokio::test]
async fn a_stale_form_undoes_no_change_of_a_domain_in_sqlite() {
    let dir = tempfile::tempdir().unwrap();
    let program = Program::start(&dir.path().join("data")).await;
    check_stale_form(&program.client(), &program.base, &program.key).await;
}

#[tokio::test]
async fn a_stale_form_undoes_no_change_of_a_domain_in_postgres() {
    let fleet = Fleet::small(1).await;
    let node = &fleet.nodes[0];
    check_stale_form(&fleet.client(0), &node.base, &node.key).await;
}

#[tokio::test]
async fn commands_show_the_conflicts_and_add_hosts_to_which_an_import_can_send_links() {
    let node = TestNode::start_with(&[("http.public_url", "https://sho.rt")]).await;
    make_conflicts(&node.client()).await;
    let server = format!("http://{}", node.node.address);
    let expect = async |line: &str, code: i32, parts: &[&str]| {
        let output =
            run(&line.split(' ').collect::<Vec<_>>(), &[("STINT_SERVER", &server), ("STINT_KEY", &node.key)]).await;
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(output.status.code() == Some(code) && parts.iter().all(|it| printed.contains(it)), "{line}: {printed}");
    };
    let conflicts =
        ["https://sho.rt/promo would redirect to itself", "go.example/jobs would belong to https://sho.rt/jobs"];
    expect("domains check go.example jobs sale", 1, &conflicts).await;
    expect("domains check other.example sale", 0, &["2 of the first domain's links"]).await;
    expect("domains add go.example", 1, &[conflicts[0], "--inherits-names"]).await;
    expect("domains add go.example --inherits-names false", 0, &[]).await;
    expect("domains set go.example --name Go", 0, &["Go"]).await;
    expect("domains add-host typo.example --to go.example", 0, &["other host"]).await;
    expect("domains remove typo.example", 0, &["is removed"]).await;
    node.client().create(&link(Some(GO), Some("jobs"), "printed")).await;
    expect("domains add-host www.go.example --to go.example", 1, &["www.go.example/jobs would belong to"]).await;
    expect("domains add-host www.go.example --to go.example --inherits-names false", 0, &["www.go.example"]).await;
    let file = node.dir.path().join("links.csv");
    std::fs::write(&file, "short_url,url\nhttps://www.go.example/sale,https://example.com/imported\n").unwrap();
    expect(&format!("links import {}", file.display()), 0, &[]).await;
    assert_eq!(
        [visit(&node.client(), GO, "sale").await, visit(&node.client(), "sho.rt", "sale").await],
        ["imported", "404"]
    );
}
