//! An operator adds, changes and removes short domains.

use serde_json::json;

use crate::chromium::Chromium;
use crate::support::fleet::Fleet;
use crate::support::short_domains::{GO, LINKS, LOGO, link, make_conflicts, register, visit};
use crate::support::{Client, Program};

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
async fn an_operator_adds_changes_and_removes_a_domain_in_the_browser() {
    let dir = tempfile::tempdir().unwrap();
    let program = Program::start(&dir.path().join("data")).await;
    let admin = program.client();
    admin.of_owner("marketing", &["links:write"]).await;
    let logo = dir.path().join("logo.svg");
    std::fs::write(&logo, LOGO).unwrap();
    let browser = Chromium::start(&program.base).await;
    let tick = async |label: &str| browser.click(&format!("//label[contains(., '{label}')]/input")).await;
    browser.open("/login").await;
    browser.sign_in(&program.key).await;
    browser.sees("Domains").await;
    browser.open("/ui/domains").await;
    browser.fill("Domain", "http://Go.example:8080").await;
    browser.fill("Name", "Our links").await;
    browser.fill("From unknown codes", "https://go.example/missing").await;
    tick("Only these teams").await;
    tick("marketing").await;
    browser.press("Add the domain").await;
    browser.sees("could be sent in a circle").await;
    browser.fill("From unknown codes", "example.com/unknown").await;
    browser.choose("Logo", &logo).await;
    browser.press("Add the domain").await;
    browser.sees("Saved").await;
    let stored = async || admin.get("/api/v1/short-domains").await.json()["domains"].take();
    let mut settings = json!({
        "scheme": "http", "port": 8080, "name": "Our links", "teams": [2], "closed": false,
        "home_url": null, "unknown_url": "https://example.com/unknown", "expired_url": null,
    });
    let added = stored().await;
    assert_eq!((&added[0]["settings"], &added[0]["has_logo"]), (&settings, &json!(true)));

    browser.open("/ui/domains").await;
    browser.fill("Domain", GO).await;
    browser.press("Add the domain").await;
    browser.sees("in the list already").await;
    browser.open("/ui/domains/go.example").await;
    tick("Close it").await;
    browser.press("Save").await;
    browser.sees("Saved").await;
    settings["closed"] = json!(true);
    let changed = stored().await;
    assert_eq!((&changed[0]["settings"], &changed[0]["has_logo"]), (&settings, &json!(true)));
    browser.run("document.querySelector('main details').open = true", &[]).await;
    browser.press("Remove the domain").await;
    browser.sees("The domain is removed").await;
    assert_eq!(stored().await, json!([]));
    assert_eq!(browser.end(&["/ui/domains"]).await, [""; 0]);
}
