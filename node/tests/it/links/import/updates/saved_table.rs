//! Save the table, keep any rows and columns with the short URL, edit some cells, and update: exactly the edited values
//! change, in the whole database, and exactly as the dry run said.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use stint_import::Field;

use crate::links::creating::takeovers::next_below;
use crate::links::import::products::import;
use crate::support::short_domains::{GO, LINKS, register};
use crate::support::{Browser, TestNode};

const SEED: u64 = 1;
const ROUNDS: usize = 25;
/// Names that a guess about folders, numbers or generated codes would mix up.
const NAMES: [&str; 8] = ["graz", "fairs/graz", "fairs/linz", "de/fairs/graz", "payroll", "-straße", "4711.0", "4711"];
/// Texts that a spreadsheet, or the reader of hand-made tables, would change.
const TEXTS: [&str; 11] = [
    "007",
    "March 2027",
    "'1.0",
    "-5% on hats",
    "'=1;+2",
    "N/A",
    "two  spaces",
    "a|b",
    "{x}",
    "say \"hi\";@x",
    "Plain",
];

/// All links as the API lists them, by their short URLs.
type Links = BTreeMap<String, Value>;

struct Dice(u64);

impl Dice {
    fn below(&mut self, count: usize) -> usize {
        next_below(&mut self.0, count)
    }

    fn text(&mut self) -> &'static str {
        TEXTS[self.below(TEXTS.len())]
    }

    fn link(&mut self, domain: Option<&str>, alias: Option<&str>, number: usize) -> Value {
        let mut link = json!({ "url": format!("https://example.com/{number};=1"), "domain": domain, "alias": alias });
        for (field, value) in [
            ("title", json!(self.text())),
            ("notes", json!(format!("{}\n \n\n{} ", self.text(), self.text()))),
            ("notes", json!(self.text())),
            ("tags", json!([self.text()])),
            ("other_names", json!([format!("old/{number}"), format!("{number}.0")])),
            ("expires_at", json!("2090-01-01T10:11:12.345Z")),
            ("max_visits", json!(7)),
            ("password", json!("sesame")),
            ("disabled", json!({ "reason": self.text() })),
            ("forward_query", json!(true)),
            ("redirect_status", json!(308)),
            ("rules", json!([{ "url": "https://example.com/de;=1", "languages": ["de"] }])),
            ("social", json!({ "title": self.text(), "image": "https://example.com/a;=1.png" })),
        ] {
            if self.below(2) == 0 {
                link[field] = value;
            }
        }
        link
    }

    /// A new cell for this column, and the value that the link's field gets. `None` as the value: the cell is ignored.
    fn edit(&mut self, column: &str) -> Option<(String, Option<Value>)> {
        let number = 10 + self.below(80);
        let same = |text: String| (text.clone(), Some(json!(text)));
        Some(match (column, self.below(3)) {
            ("url", _) => same(format!("https://example.com/new/{number}")),
            ("title" | "notes" | "social_title" | "redirect_status", 0) => (String::new(), Some(Value::Null)),
            ("title" | "notes" | "social_title", _) => (format!("'-{number}%"), Some(json!(format!("-{number}%")))),
            ("tags", 0) => (String::new(), Some(json!([]))),
            ("tags", _) => (format!("a, b{number}"), Some(json!(["a", format!("b{number}")]))),
            ("expires_at", 0) => same(format!("21{number}-01-01T00:00:00.000Z")),
            ("max_visits", 0) => (number.to_string(), Some(json!(number))),
            ("expires_at", 1) => ("never".to_owned(), Some(Value::Null)),
            ("max_visits", 1) => ("unlimited".to_owned(), Some(Value::Null)),
            ("redirect_status", _) => ("301".to_owned(), Some(json!(301))),
            ("forward_query" | "forward_path", 0) => (String::new(), Some(json!(false))),
            ("forward_query" | "forward_path", _) => ("yes".to_owned(), Some(json!(true))),
            ("expires_at" | "max_visits" | "has_password" | "disabled" | "rules" | "former_codes", _) => {
                (String::new(), None)
            }
            ("clicks", _) => (number.to_string(), None),
            _ => return None,
        })
    }
}

/// The fields have the names of the table's columns, and unset ones are null or false.
async fn all_links(node: &TestNode) -> Links {
    let mut list = node.client().get("/api/v1/links?owner=all&details=true&password_hashes=true").await.json();
    let mut links = Links::new();
    for link in list["links"].as_array_mut().unwrap() {
        let social = link["social"].take();
        (link["social_title"], link["social_image"]) = (social["title"].clone(), social["image"].clone());
        for field in ["forward_query", "forward_path"] {
            link[field] = json!(link[field] == true);
        }
        for field in ["title", "notes", "expires_at", "max_visits", "redirect_status"] {
            link[field] = link[field].take();
        }
        link["visits"] = json!(link["visits"].as_u64().unwrap_or(0));
        links.insert(link["short_url"].as_str().unwrap().to_owned(), link.take());
    }
    links
}

/// The changes in a dry run or a report, each after its short URL.
fn listed(output: &str) -> BTreeSet<String> {
    let (mut link, mut changes) = ("", BTreeSet::new());
    for line in output.lines().skip_while(|line| !line.starts_with("line ")) {
        match line.strip_prefix("  ") {
            Some(change) if !change.starts_with("ignored") => drop(changes.insert(format!("{link} {change}"))),
            Some(_) => {}
            None => link = line.split(": ").nth(1).unwrap(),
        }
    }
    changes
}

/// An edited part of the table, and its changes as a dry run lists them. `links` gets these changes.
fn edited(table: &str, dice: &mut Dice, links: &mut Links) -> (Vec<u8>, BTreeSet<String>) {
    let (mut saved, mut file) = (csv::Reader::from_reader(table.as_bytes()), csv::Writer::from_writer(Vec::new()));
    let (headings, share) = (saved.headers().unwrap().clone(), 1 + dice.below(4));
    let columns: Vec<_> = headings.iter().enumerate().filter(|(at, _)| *at == 0 || dice.below(4) < share).collect();
    file.write_record(columns.iter().map(|(_, heading)| heading)).unwrap();
    let (part, mut changes) = (["", "", "s/fairs/", GO][dice.below(4)], BTreeSet::new());
    for row in saved.records().map(Result::unwrap).filter(|row| row[0].contains(part)) {
        if dice.below(5) == 0 {
            continue;
        }
        let link = links.get_mut(&row[0]).unwrap();
        let next_version = link["version"].as_u64().unwrap() + 1;
        for &(at, column) in &columns {
            let (cell, value) = dice.edit(column).filter(|_| dice.below(12) == 0).unwrap_or((row[at].to_owned(), None));
            if let Some(value) = value.filter(|value| *value != link[column]) {
                let [old, new] = [&link[column], &value].map(|value| match value {
                    Value::Null => "none".to_owned(),
                    Value::String(url) if column == "url" => url.clone(),
                    value => value.to_string(),
                });
                changes.insert(format!("{} {}: {old} -> {new}", &row[0], column.replace("social_", "social.")));
                (link[column], link["version"]) = (value, json!(next_version));
            }
            file.write_field(cell).unwrap();
        }
        file.write_record([""; 0]).unwrap();
    }
    (file.into_inner().unwrap(), changes)
}

/// A server below a path, with the same names on two domains, and a link of another team.
async fn with_links(dice: &mut Dice) -> TestNode {
    let node = TestNode::start_with(&[("http.public_url", "http://sho.rt/s")]).await;
    register(&node.client(), GO, &json!({})).await;
    node.client_of("hr", &LINKS).await.create(&dice.link(None, Some("linz"), 99)).await;
    for domain in [None, Some(GO)] {
        for (number, alias) in NAMES.map(Some).into_iter().chain([None]).enumerate() {
            node.client().create(&dice.link(domain, alias, number)).await;
        }
    }
    node
}

async fn saved_table(node: &TestNode) -> String {
    let table =
        Browser::signed_in(&node.client(), &node.key).await.in_zone("America/St_Johns").open("/ui/links.csv").await;
    let table = table.text().trim_start_matches('\u{feff}');
    assert!(table.contains("/fairs/linz") && !table.contains("/s/linz"), "{table}");
    table.to_owned()
}

#[tokio::test]
async fn exactly_the_edited_values_change_and_exactly_as_the_dry_run_said() {
    let mut dice = Dice(SEED);
    let (node, mut total) = (with_links(&mut dice).await, 0);
    for _ in 0..ROUNDS {
        let before = all_links(&node).await;
        let mut after = before.clone();
        let (file, changes) = edited(&saved_table(&node).await, &mut dice, &mut after);
        for (flags, expected) in [(&["--update", "--dry-run"][..], before), (&["--update"], after)] {
            let (code, stdout, stderr) = import(&node, &node.key, &file, flags).await;
            let (file, output) = (String::from_utf8_lossy(&file), stderr + &stdout);
            assert_eq!((code, &listed(&output)), (0, &changes), "{file}\n{output}");
            assert_eq!(all_links(&node).await, expected, "{file}\n{output}");
        }
        total += changes.len();
    }
    assert!(total > 2 * ROUNDS, "only {total} values were changed");
}

#[tokio::test]
async fn a_row_whose_name_was_edited_neither_copies_its_link_nor_overwrites_another() {
    let node = with_links(&mut Dice(SEED)).await;
    let (table, before) = (saved_table(&node).await, all_links(&node).await);
    let mut saved = csv::Reader::from_reader(table.as_bytes());
    let headings = saved.headers().unwrap().clone();
    for row in saved.records().map(Result::unwrap) {
        let base = row[0].strip_suffix(before[&row[0]]["code"].as_str().unwrap()).unwrap();
        for short_url in [format!("{base}free"), format!("{base}graz")].into_iter().filter(|it| *it != row[0]) {
            let mut file = csv::Writer::from_writer(Vec::new());
            file.write_record(&headings).unwrap();
            file.write_record([&*short_url].into_iter().chain(row.iter().skip(1))).unwrap();
            let (code, _, said) = import(&node, &node.key, file.into_inner().unwrap(), &["--update"]).await;
            assert!(code == 1 && said.contains("an update renames no link"), "{row:?}: {said}");
        }
    }
    assert_eq!(all_links(&node).await, before);
}

/// Headings for short URLs and targets. With one more column, some look like another product's export.
const SHEETS: [&str; 4] = ["short_url,url", "Short link,Destination URL", "shortUrl,longUrl", "Bitlink,Target"];

#[tokio::test]
async fn no_column_with_other_names_makes_a_row_change_another_link() {
    let mut dice = Dice(SEED);
    let (node, mut total) = (with_links(&mut dice).await, 0);
    let (headings, mut before) = (Field::headings().collect::<Vec<_>>(), all_links(&node).await);
    for (round, heading) in headings.iter().enumerate() {
        let second = ["slug", "keyword", "path", headings[dice.below(headings.len())]][dice.below(4)];
        let short_url = before.keys().nth(dice.below(before.len())).unwrap().clone();
        // `graz` is also the end of two other names.
        let [one, two] = [0; 2].map(|_| NAMES[dice.below(2) * dice.below(NAMES.len())]);
        let sheet = SHEETS[dice.below(SHEETS.len())];
        let file = format!("{sheet},{heading},{second}\n{short_url},https://example.com/round/{round},{one},{two}\n");
        let (_, stdout, stderr) = import(&node, &node.key, &file, &["--update"]).await;
        let after = all_links(&node).await;
        let old = before.insert(short_url.clone(), after[&short_url].clone()).unwrap();
        assert_eq!(old["former_codes"], after[&short_url]["former_codes"], "{file}{stderr}{stdout}");
        assert!(before == after, "another link has changed: {file}{stderr}{stdout}");
        total += usize::from(old["url"] != after[&short_url]["url"]);
    }
    assert!(total > headings.len() / 4, "only {total} rows were applied");
}

#[tokio::test]
async fn no_url_on_another_host_or_domain_makes_a_slug_change_a_namesake() {
    let mut dice = Dice(SEED);
    let node = with_links(&mut dice).await;
    let mut before = all_links(&node).await;
    let mut applied = 0;
    for round in 0..40 {
        let heading = ["Short link", "short_url", "Bitlink", "Tracking link", "Printed as"][dice.below(5)];
        let slug = ["graz", "payroll"][dice.below(2)];
        let host = ["bit.ly", "old.example", GO][dice.below(3)];
        let url = format!("https://{host}/{}", [slug, NAMES[dice.below(5)]][dice.below(2)]);
        // Two short URLs on different domains would mean a link on each.
        let former = if host == GO && heading != "Printed as" { "," } else { "https://bit.ly/former," };
        let (more, former) = [("", ""), ("Short URL,", ","), ("Short URL,", former)][round % 3];
        let file =
            format!("Slug,{more}{heading},Destination\n{slug},{former}{url},https://example.com/round/{round}\n");
        let (_, stdout, stderr) = import(&node, &node.key, &file, &["--update"]).await;
        let after = all_links(&node).await;
        let meant = if host == GO { url } else { format!("http://sho.rt/s/{slug}") };
        let old = before.insert(meant.clone(), after[&meant].clone()).unwrap();
        assert!(before == after, "another link has changed: {file}{stderr}{stdout}");
        applied += usize::from(old != after[&meant]);
    }
    assert!(applied > 15, "only {applied} rows were applied");
}
