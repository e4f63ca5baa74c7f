//! What an import does with the rows that an earlier one has given a link.

use serde_json::json;

use super::{LINKS, Person, results, says};
use crate::support::TestNode;
use crate::support::fleet::on_both_databases;

#[tokio::test]
async fn a_link_that_leads_elsewhere_by_now_is_not_handed_out() {
    let node = TestNode::start().await;
    let person = Person::of(&node.client(), &LINKS).await;
    let file = "url\nhttps://example.com/moved\nhttps://example.com/disabled\nhttps://example.com/tagged\n";
    person.import(file, &[]).await;
    let mut short_urls = Vec::new();
    for (name, change) in [
        ("moved", json!({ "url": "https://example.com/elsewhere" })),
        ("disabled", json!({ "disabled": {} })),
        ("tagged", json!({ "tags": ["new"] })),
    ] {
        let link = person.client.get(&format!("/api/v1/links?q=/{name}")).await.json()["links"][0].take();
        let path = format!("/api/v1/links/{}", link["code"].as_str().unwrap());
        assert_eq!(person.client.patch(&path, &change).await.status, 200);
        short_urls.push(link["short_url"].as_str().unwrap().to_owned());
    }

    let table = results(&person.import(&format!("{file}https://example.com/new\n"), &[]).await);
    let rows: Vec<&str> = table.lines().skip(1).collect();
    assert!(rows[0].contains("has changed since, and leads elsewhere"), "{table}");
    assert!(rows[1].contains("no longer leads to this target"), "{table}");
    let is_listed: Vec<bool> = short_urls.iter().map(|url| table.contains(url)).collect();
    assert_eq!(is_listed, [false, false, true], "{table}");
    assert_eq!(person.links().await, 4);
}

#[tokio::test]
async fn another_setting_doubles_no_row_unless_the_user_wants_that() {
    on_both_databases(async |admin| {
        let person = Person::of(&admin, &LINKS).await;
        let file = "url,expires\nhttps://example.com/a,2080-03-01\nhttps://example.com/b,2080-04-01\n";
        person.import(file, &[]).await;
        says(&person.submit(&[("file", file)]).await, 200, "There are no new links");

        let corrected = [("file", file), ("time_zone", "Asia/Tokyo")];
        let preview = person.submit(&corrected).await;
        says(&preview, 200, "imported 2 rows without a name from this file with other settings");
        assert!(!preview.text().contains("name=\"confirmed\""), "{preview:?}");
        assert_eq!(person.links().await, 2);

        person.import(file, &[corrected[1], ("again", "yes")]).await;
        assert_eq!(person.links().await, 4);
    })
    .await;
}

#[tokio::test]
async fn the_preview_leaves_out_the_names_that_the_team_has_used_but_reveals_no_others() {
    let node = TestNode::start().await;
    let person = Person::of(&node.client(), &LINKS).await;
    person.client.create(&json!({ "url": "https://example.com/old", "alias": "ours" })).await;
    node.client().create(&json!({ "url": "https://example.com/old", "alias": "theirs" })).await;
    let file = "url,alias\nhttps://example.com/1,ours\nhttps://example.com/2,theirs\nhttps://example.com/3,free\n";
    let preview = person.submit(&[("file", file)]).await;
    says(&preview, 200, "2 links can be imported");
    says(&preview, 200, "1 row will be left out");
}
