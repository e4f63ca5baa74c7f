//! Both exports restore every option of any link.

use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use serde_json::{Value, json};
use stint_model::links::link::field::LinkField;

use crate::support::{Browser, Client, Program, last_line, run_client};

fn link() -> impl Strategy<Value = Value> {
    (super::untouched::link(), any::<[bool; 8]>()).prop_map(|(mut link, are_set)| {
        let values = [
            ("title", json!("=Sale, \"now\"")),
            ("notes", json!("One\nTwo")),
            ("tags", json!(["a", "b c"])),
            ("max_visits", json!(7)),
            ("forward_query", json!(true)),
            ("forward_path", json!(true)),
            ("redirect_status", json!(308)),
            ("social", json!({ "title": "Sale", "image": "https://example.com/a.png" })),
        ];
        for ((field, value), _) in values.into_iter().zip(are_set).filter(|(_, is_set)| *is_set) {
            link[field] = value;
        }
        link
    })
}

async fn fields(client: &Client, number: usize) -> Vec<Value> {
    let link = client.get(&format!("/api/v1/links/link-{number}")).await.json();
    LinkField::all().map(|field| json!([field.name(), link[field.name()]])).collect()
}

#[tokio::test]
async fn the_command_and_the_table_restore_every_option() {
    const CASES: usize = 60;
    let dir = tempfile::tempdir().unwrap();
    let original = Program::start(&dir.path().join("original")).await;
    let mut runner = TestRunner::default();
    for number in 0..CASES {
        let mut link = link().new_tree(&mut runner).unwrap().current();
        link["alias"] = json!(format!("link-{number}"));
        original.client().create(&link).await;
    }
    let table =
        Browser::signed_in(&original.client(), &original.key).await.open("/ui/links.csv").await.text().to_owned();
    let lines = String::from_utf8(run_client(&original, &["links", "export"]).await.stdout).unwrap();
    for (name, text) in [("links.csv", table), ("links.ndjson", lines)] {
        let file = dir.path().join(name);
        std::fs::write(&file, text).unwrap();
        let copy = Program::start(&dir.path().join(format!("from-{name}"))).await;
        last_line(&run_client(&copy, &["links", "import", "--keep-codes", file.to_str().unwrap()]).await, 0);
        for number in 0..CASES {
            assert_eq!(fields(&copy.client(), number).await, fields(&original.client(), number).await, "{name}");
        }
    }
}
