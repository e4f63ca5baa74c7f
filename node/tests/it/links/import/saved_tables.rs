//! An update with a table from "Save as CSV" changes exactly the cells that were edited.

use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use serde_json::{Value, json};

use super::products::import;
use crate::support::{Browser, Client, TestNode};

/// A column, and three of its values: in JSON as the API has them, and as a cell. The first two are also saved ones.
const COLUMNS: [(&str, [(&str, &str); 3]); 10] = [
    (
        "url",
        [
            (r#""https://a.example/?x;=1""#, "https://a.example/?x;=1"),
            (r#""https://b.example/""#, "https://b.example/"),
            (r#""https://c.example/""#, "c.example/"),
        ],
    ),
    ("title", [("null", ""), (r#""=A  1""#, "'=A  1"), (r#""Ünd""#, "Ünd")]),
    ("notes", [(r#""007""#, "'007"), (r#""N/A""#, "N/A"), (r#""a\nb""#, "a\r\nb")]),
    ("tags", [("[]", ""), (r#"["a|b"]"#, "a|b"), (r#"["x","y"]"#, "x, y")]),
    (
        "expires_at",
        [
            ("null", "never"),
            (r#""2080-01-31T12:00:00.000Z""#, "31.01.2080 12:00"),
            (r#""2090-02-28T09:30:00.000Z""#, "2090-02-28 09:30"),
        ],
    ),
    (
        "expired_url",
        [
            ("null", ""),
            (r#""https://d.example/""#, "https://d.example/"),
            (r#""https://e.example/""#, "https://e.example/"),
        ],
    ),
    ("max_visits", [("null", "unlimited"), ("1000", "1000.0"), ("5", "5")]),
    ("forward_query", [("false", ""), ("true", "TRUE"), ("false", "no")]),
    ("forward_path", [("false", "FALSE"), ("true", "yes"), ("true", "1")]),
    ("redirect_status", [("null", ""), ("301", "301"), ("308", "308")]),
];

/// For one cell, indexes of its values: the saved one, a colleague's, and the one that is typed into the table.
type Fate = (usize, Option<usize>, Option<usize>);

fn value(column: usize, index: usize) -> Value {
    serde_json::from_str(COLUMNS[column].1[index].0).unwrap()
}

fn fields(fates: &[Fate], pick: impl Fn(&Fate) -> Option<usize>) -> Value {
    let field = |(at, fate): (usize, &Fate)| Some((COLUMNS[at].0, value(at, pick(fate)?)));
    fates.iter().enumerate().filter_map(field).collect()
}

/// The first row has the headings.
async fn saved_table(node: &TestNode) -> Vec<Vec<String>> {
    let browser = Browser::signed_in(&node.client(), &node.key).await;
    let table = browser.in_zone("Asia/Kathmandu").open("/ui/links.csv").await;
    let reader = csv::ReaderBuilder::new().has_headers(false).from_reader(table.text().as_bytes());
    reader.into_deserialize().map(Result::unwrap).collect()
}

fn cell<'a>(table: &'a mut [Vec<String>], name: &str, column: &str) -> &'a mut String {
    let at = table[0].iter().position(|heading| heading == column).unwrap();
    &mut table.iter_mut().find(|row| row[0].ends_with(&format!("/{name}"))).unwrap()[at]
}

/// Updates from the table, with its columns reversed, and without some of them. Returns what the command has printed.
async fn update(node: &TestNode, table: &[Vec<String>], without: &[&str], flags: &[&str]) -> String {
    let mut file = csv::Writer::from_writer(Vec::new());
    for row in table {
        let cells = row.iter().zip(&table[0]).filter(|(_, heading)| !without.contains(&heading.as_str()));
        file.write_record(cells.rev().map(|(cell, _)| cell)).unwrap();
    }
    let (code, stdout, stderr) =
        import(node, &node.key, file.into_inner().unwrap(), &[&["--update"], flags].concat()).await;
    assert_eq!(code, 0, "{stdout}{stderr}");
    stdout + &stderr
}

async fn link(client: &Client, name: &str) -> Value {
    client.get(&format!("/api/v1/links/{name}")).await.json()
}

#[tokio::test]
async fn after_any_edits_of_a_table_and_of_its_links_an_update_changes_exactly_the_edited_cells() {
    let sometimes = |share| proptest::option::weighted(share, 0..3_usize);
    let row = (proptest::collection::vec((0..2_usize, sometimes(0.3), sometimes(0.15)), COLUMNS.len()), 0..5);
    let mut runner = TestRunner::default();
    let fewer = ["has_options", "clicks", "title", "max_visits", "visits", "drawn_code"];
    for (without, overwrites) in [(&[][..], false), (&[], true), (&fewer, false)] {
        let rows = proptest::collection::vec(row.clone(), 40).new_tree(&mut runner).unwrap().current();
        let node = TestNode::start().await;
        let (client, path) = (node.client(), |number| format!("/api/v1/links/link-{number}"));
        for (number, (fates, _)) in rows.iter().enumerate() {
            let mut link = fields(fates, |fate| Some(fate.0));
            link["alias"] = json!(format!("link-{number}"));
            client.create(&link).await;
        }
        let mut table = saved_table(&node).await;
        for (number, (fates, deletion)) in rows.iter().enumerate() {
            let mut theirs = fields(fates, |fate| fate.1);
            theirs["alias"] = json!(format!("renamed-{number}"));
            theirs.as_object_mut().unwrap().retain(|field, _| field != "alias" || *deletion == 1);
            assert!(theirs == json!({}) || client.patch(&path(number), &theirs).await.status == 200, "{theirs}");
            assert!(*deletion > 0 || client.post(&format!("{}/bin", path(number)), &json!({})).await.status == 204);
            for ((column, values), typed) in COLUMNS.iter().zip(fates).filter_map(|(it, fate)| Some((it, fate.2?))) {
                values[typed].1.clone_into(cell(&mut table, &format!("link-{number}"), column));
            }
        }
        // The second update finds its own changes.
        for _ in 0..2 {
            update(&node, &table, without, if overwrites { &["--overwrite"] } else { &[] }).await;
            for (number, (fates, deletion)) in rows.iter().enumerate() {
                let edit = |at: usize| {
                    let is_edit = |typed: &usize| value(at, *typed) != value(at, fates[at].0);
                    fates[at].2.filter(|typed| is_edit(typed) && !without.contains(&COLUMNS[at].0))
                };
                let link = link(&client, &format!("link-{number}")).await;
                if *deletion == 0 && (!overwrites || (0..COLUMNS.len()).all(|at| edit(at).is_none())) {
                    assert_eq!(link["status"], 410, "{fates:?}");
                    continue;
                }
                for (at, (saved, theirs, _)) in fates.iter().enumerate() {
                    let unset = if COLUMNS[at].0.starts_with("forward_") { json!(false) } else { Value::Null };
                    let newer = theirs.filter(|theirs| value(at, *theirs) != value(at, *saved));
                    let winner = if overwrites { edit(at).or(newer) } else { newer.or(edit(at)) };
                    assert_eq!(
                        *link.get(COLUMNS[at].0).unwrap_or(&unset),
                        value(at, winner.unwrap_or(*saved)),
                        "{fates:?}: {link}"
                    );
                }
            }
        }
    }
}

#[tokio::test]
async fn a_copied_row_counts_whole_and_a_table_without_the_column_goes_back() {
    let node = TestNode::start().await;
    let client = node.client();
    for (name, more) in [("one", "title"), ("two", "notes"), ("locked", "password"), ("erased", "title")] {
        client.create(&json!({ "url": format!("https://example.com/{name}"), "alias": name, more: "Saved" })).await;
    }
    let table = saved_table(&node).await;
    client.patch("/api/v1/links/one", &json!({ "title": "Newer" })).await;
    client.patch("/api/v1/links/locked", &json!({ "password": null })).await;
    client.delete("/api/v1/links/erased").await;
    let said = update(&node, &table, &[], &["--dry-run"]).await;
    assert!(said.contains("kept: the newer `title` stays") && said.contains("kept: the link stays deleted"), "{said}");
    assert!(said.contains("0 new, 0 changed"), "{said}");
    let mut late = table.clone();
    "Mine".clone_into(cell(&mut late, "one", "title"));
    let said = update(&node, &late, &[], &[]).await;
    assert!(said.contains("since the table was saved: 1. Edit a fresh table, or add --overwrite"), "{said}");

    let one = table.iter().find(|row| row[0].ends_with("/one")).unwrap();
    let copy = |name: &str| [vec![one[0].replace("/one", name)], one[1..].to_vec()].concat();
    update(&node, &[table[0].clone(), copy("/two"), copy("/three")], &["drawn_code"], &[]).await;
    for name in ["two", "three"] {
        assert_eq!(client.location(name).await, "https://example.com/one");
    }
    update(&node, &[table[0].clone(), one.clone()], &["saved_cells"], &[]).await;
    assert_eq!(link(&client, "one").await["title"], "Saved");
}

#[tokio::test]
async fn after_any_change_of_a_campaign_in_a_table_all_targets_that_had_the_old_one_have_the_new_one() {
    const CAMPAIGNS: [&str; 4] = ["", "?utm_campaign=a", "?utm_campaign=b&utm_source=mail", "?utm_campaign=007"];
    let node = TestNode::start().await;
    let client = node.client();
    let with = |campaign: &str| {
        let [url, phone, afterwards] = ["a", "b", "c"].map(|host| format!("https://{host}.example/{campaign}"));
        json!({ "url": url, "rules": [{ "url": phone, "devices": ["phone"] }], "expired_url": afterwards })
    };
    let changes: Vec<_> = CAMPAIGNS.iter().flat_map(|old| CAMPAIGNS.map(|new| (*old, new))).collect();
    for (number, (old, _)) in changes.iter().enumerate() {
        let mut link = with(old);
        link["alias"] = json!(format!("link-{number}"));
        client.create(&link).await;
    }
    let mut table = saved_table(&node).await;
    for (number, (_, new)) in changes.iter().enumerate() {
        *cell(&mut table, &format!("link-{number}"), "url") = format!("https://a.example/{new}");
    }
    for _ in 0..2 {
        update(&node, &table, &[], &[]).await;
        for (number, (old, new)) in changes.iter().enumerate() {
            let link = link(&client, &format!("link-{number}")).await;
            assert_eq!(link["rules"][0]["url"], with(new)["rules"][0]["url"], "{old} to {new}");
            assert_eq!(link["expired_url"], with(new)["expired_url"], "{old} to {new}");
        }
    }
}
