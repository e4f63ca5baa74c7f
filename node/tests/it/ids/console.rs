//! The pages "IDs" and "Cluster" on nodes without a database, and the pages of namespaces.

mod access;
mod bounds;
mod claims;
mod forms;
mod pages;

use std::collections::BTreeMap;
use std::time::Duration;

use html_escape::decode_html_entities;
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::support::trio::{KEY, Trio};
use crate::support::{Browser, Cluster, Program, Response, addresses, create_orders, draw, eventually, shell};

const ORDERS: &str = "/ui/ids/namespaces/orders";
const ONE_ID: [(&str, &str); 3] = [("namespace", "orders"), ("count", "1"), ("as", "number")];

#[track_caller]
fn assert_shows(page: &Response, texts: &[&str]) {
    for text in texts {
        assert!(page.text().contains(text), "{text} is missing: {}", page.text());
    }
}

/// The texts between each `start` and the next `end`.
fn parts<'a>(text: &'a str, start: &str, end: &str) -> Vec<&'a str> {
    text.split(start).skip(1).map(|rest| rest.split(end).next().unwrap()).collect()
}

/// Each block's node, state and last ID, by its first ID.
type Blocks = BTreeMap<u64, (String, String, u64)>;

fn in_picture(page: &Response) -> Blocks {
    let mut blocks = Blocks::new();
    for lane in parts(page.text(), "<p class=\"wrap\"><strong>Member ", "</div>") {
        for piece in parts(lane, "<rect class=\"", "</rect>") {
            let id = |start, end| parts(piece, start, end)[0].replace(',', "").parse().unwrap();
            let (node, state) = (parts(lane, "</strong> ", "\n")[0], piece.split('"').next().unwrap());
            blocks.insert(id(": ", "–"), (node.to_owned(), state.to_owned(), id("–", ", ")));
        }
    }
    blocks
}

fn in_audit(audit: &Response) -> Blocks {
    let lines: Vec<Value> = audit.text().lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let block = |grant: &Value| {
        let state = match lines.iter().find(|line| line["event"] == "returned" && line["grant"] == grant["grant"]) {
            None => "live",
            Some(report) if report["used_to"] == grant["counters"]["end"] => "used",
            Some(_) => "returned",
        };
        let id = |field| grant["ids"][field].as_u64().unwrap();
        (id("start"), (grant["label"].as_str().unwrap().to_owned(), state.to_owned(), id("end") - id("step")))
    };
    lines.iter().filter(|line| line["event"] == "granted").map(block).collect()
}

#[tokio::test]
async fn the_picture_and_the_list_of_grants_equal_the_audit() {
    let trio = Trio::new();
    let mut members = trio.start_all().await;
    let admin = trio.client(0);
    // `/ui/ids/quota` is a route too.
    admin.post("/api/v1/namespaces", &json!({ "name": "quota", "start": 500, "stride": 8, "remainder": 3 })).await;
    for (member, count) in [(0, 1), (1, 7), (2, 5), (2, 1_000_000), (2, 5), (1, 30_000)] {
        let wanted = json!({ "namespace": "quota", "count": count, "as": "ranges" });
        assert_eq!(trio.client(member).post("/api/v1/ids", &wanted).await.status, 200);
    }
    assert_eq!(members.remove(2).terminate().await, Some(0));
    let browser = Browser::signed_in(&admin, KEY).await;
    let grants = async |query: &str| {
        let listed = admin.get(&format!("/api/v1/namespaces/quota/grants{query}")).await.json();
        listed["grants"].as_array().unwrap().iter().map(|it| it["start"].as_u64().unwrap()).collect::<Vec<_>>()
    };
    // Nodes reserve and report blocks in the background.
    let read =
        async || (browser.open("/ui/ids/namespaces/quota").await, in_audit(&admin.get("/api/v1/ids/audit").await));
    eventually("the same blocks everywhere", || async {
        let (page, audited) = read().await;
        let live = audited.iter().rev().filter(|(_, block)| block.1 == "live").map(|(first, _)| first);
        in_picture(&page) == audited
            && grants("").await.iter().eq(audited.keys().rev())
            && grants("?only_live=true").await.iter().eq(live)
    })
    .await;
    let (page, audited) = read().await;
    assert!(["live", "used", "returned"].iter().all(|state| audited.values().any(|it| it.1 == *state)), "{audited:?}");
    assert_eq!(page.text().matches("–<wbr>").count(), in_picture(&page).len(), "the table has the same blocks");
    assert_eq!(grants("?limit=2").await.len(), 2);
    assert_eq!(admin.get("/api/v1/namespaces/quota/grants?limit=1001").await.status, 400);

    assert!(!page.text().contains(KEY));
    for line in &parts(page.text(), "data-copy=\"", "\"")[..2] {
        let output = shell(&decode_html_entities(line), trio.dir.path(), &[("STINT_KEY", KEY)]).await;
        assert_eq!(String::from_utf8_lossy(&output.stdout).trim().parse::<u64>().expect(line) % 8, 3);
    }
}

#[tokio::test]
async fn an_ordered_namespace_shows_its_position_inside_the_window() {
    let mut cluster = Cluster::of(1);
    cluster.environment.push(("STINT_CLUSTER__ORDERED_WINDOW".to_owned(), "5000".to_owned()));
    let cluster = cluster.start_all().await;
    let node = cluster.serve(1, &[]).await;
    let mut browser = Browser::signed_in(&node.client(), &node.key).await;
    let new = browser.submit_and_follow("/ui/ids/namespaces", &[("name", "orders"), ("ordered", "on")]).await;
    assert_shows(&new, &["No ID was issued yet", "has no blocks"]);
    draw(&node.client(), 100).await;
    let page = browser.submit(ORDERS, &ONE_ID).await;
    assert_shows(&page, &["below 102.", "window of up to 5,000 IDs", "window now: 100.", "continue at 202."]);
    let compact = browser.submit_and_follow("/ui/ids/namespaces", &[("name", "bills"), ("compact", "on")]).await;
    assert_shows(&compact, &["There is no window"]);
    assert_shows(&browser.open("/ui/ids").await, &[">ordered<", ">201<", "ordered and compact", "None yet"]);
    assert_shows(&browser.open("/ui/cluster").await, &["Member 1", "Leader in term", "up to 5,000 IDs"]);
    assert!(String::from_utf8_lossy(&cluster.command(&["status"]).await.stdout).contains("\nwindows  up to 5000 "));
}

#[tokio::test]
async fn pages_share_a_trial_commit_but_the_status_makes_its_own() {
    let cluster = Cluster::of(1).start_all().await;
    let node = cluster.serve(1, &[]).await;
    let browser = Browser::signed_in(&node.client(), &node.key).await;
    let entries = async || node.client().get("/api/v1/cluster").await.json()["last_log_index"].as_u64().unwrap();
    let (before, began) = (entries().await, tokio::time::Instant::now());
    for _ in 0..30 {
        assert_eq!(browser.open("/ui/cluster").await.status, 200);
    }
    let of_pages = entries().await - before - 1;
    // The node may still be reserving its first blocks.
    assert!((1..=8 + began.elapsed().as_secs() / 10).contains(&of_pages), "{of_pages}");
}

#[tokio::test]
async fn without_any_allocator_people_sign_in_and_see_what_still_works() {
    let mut cluster = Cluster::of(1).start_all().await;
    let (node, other) = tokio::join!(cluster.serve(1, &[]), cluster.serve(2, &[]));
    create_orders(&node.client()).await;
    draw(&node.client(), 1).await;
    other.client().post("/api/v1/patterns", &json!({ "pattern": "t.*" })).await;
    other.client().post("/api/v1/ids", &json!({ "namespace": "t.a" })).await;
    let watcher = Browser::signed_in(&other.client(), &other.key).await;
    watcher.open("/ui/cluster").await;
    cluster.take(1).kill().await;

    let mut browser = Browser::signed_in(&node.client(), &node.key).await;
    let (state, remembered, tenant, list) = tokio::join!(
        browser.open("/ui/cluster"),
        watcher.open("/ui/cluster"),
        watcher.open("/ui/ids/namespaces/t.a"),
        browser.open("/ui/ids")
    );
    assert_shows(&state, &["only reserved IDs are left", &cluster.allocators(), ORDERS, "Last for"]);
    assert_shows(&remembered, &["Member 1", "only reserved IDs are left", "patterns with reserved IDs: 1."]);
    assert!(tenant.text().contains(" in reserve.") && !tenant.text().contains("has none"), "{}", tenant.text());
    assert_shows(&list, &["The allocators don’t answer", "Get IDs"]);
    assert_shows(&browser.submit(ORDERS, &ONE_ID).await, &["1 new ID from orders", "this node’s IDs last for"]);
}

#[tokio::test]
async fn a_paused_namespace_has_no_position_and_its_later_ids_are_unknown() {
    let dir = tempfile::tempdir().unwrap();
    let program = Program::start(dir.path()).await;
    program.client().post("/api/v1/namespaces", &json!({ "name": "orders", "compact": true })).await;
    draw(&program.client(), 5).await;
    assert_eq!(program.terminate().await, Some(0));
    let program = Program::start_with_flags(dir.path(), &["--repair-ids"], &[]).await;
    assert_eq!(program.client().get("/api/v1/ids/30?namespace=orders").await.json()["status"], "unknown");
    let page = Browser::signed_in(&program.client(), &program.key).await.open(&format!("{ORDERS}?id=30")).await;
    assert_shows(&page, &["Paused after a restore", "unknown which IDs were issued", "may have been issued since"]);
}

#[tokio::test]
async fn stint_dev_links_to_ids_only_on_a_loopback_address() {
    for (settings, is_linked) in [(&[][..], true), (&[("http.public_url", "https://s.example")], false)] {
        let node = crate::support::TestNode::start_with(settings).await;
        let front = Browser::new(&node.client()).open("/").await;
        assert_eq!(addresses(&front).contains(&"/ui/ids".to_owned()), is_linked);
    }
    let dir = tempfile::tempdir().unwrap();
    let program = Program::start(dir.path()).await;
    assert!(program.banner.contains(&format!("  IDs       {}/ui/ids\n", program.base)), "{}", program.banner);
}

#[tokio::test]
async fn a_dead_leaders_lane_keeps_its_mark_while_nobody_leads() {
    let trio = Trio::new();
    let members = trio.start_all().await;
    create_orders(&trio.client(0)).await;
    for index in 0..3 {
        draw(&trio.client(index), 1).await;
    }
    let leader = trio.leader(0).await.unwrap();
    let browser = Browser::signed_in(&trio.client((leader + 1) % 3), KEY).await;
    let lane = async || {
        let page = browser.open(ORDERS).await;
        let rest = page.text().split_once(&format!("<strong>Member {}</strong>", leader + 1))?.1.to_owned();
        Some(rest.split_once("</p>")?.0.to_owned())
    };
    eventually("the leader's lane", || async { lane().await.is_some() }).await;
    // Without a majority, the election lasts for as long as the test needs.
    members[leader].signal(Signal::KILL);
    members[(leader + 2) % 3].signal(Signal::KILL);
    eventually("the mark", || async { lane().await.is_some_and(|lane| lane.contains("no answer")) }).await;
    let (began, mut pace) = (tokio::time::Instant::now(), tokio::time::interval(Duration::from_millis(100)));
    while pace.tick().await < began + Duration::from_secs(3) {
        let lane = lane().await.unwrap();
        assert!(lane.contains("no answer"), "{lane}");
    }
}
