//! Tables in the browser: their time zone, their campaigns, and edits that come too late.

use serde_json::{Value, json};

use super::{LINKS, Person, says, value};
use crate::support::TestNode;

const UPDATE: (&str, &str) = ("update", "yes");

impl Person {
    async fn saved_table(&self) -> String {
        self.client.with_key(None).get_with("/ui/links.csv", &[("cookie", &self.cookie)]).await.text().to_owned()
    }

    async fn link(&self, name: &str) -> Value {
        self.client.get(&format!("/api/v1/links/{name}")).await.json()
    }
}

#[tokio::test]
async fn imports_tables_and_the_history_use_the_zone_of_the_browser() {
    let node = TestNode::start().await;
    let mut person = Person::of(&node.client(), &LINKS).await;
    person.cookie.push_str("; stint_zone=America/Los_Angeles");
    let file = "url,alias,valid_from,expires\nhttps://example.com/,march,2080-03-01,2080-03-31\n";
    let preview = person.submit(&[("file", file)]).await;
    person.confirm(&preview, &[("own_zone", &value(&preview, "own_zone"))]).await;
    let link = person.link("march").await;
    assert_eq!(link["valid_from"], "2080-03-01T08:00:00.000Z");
    assert_eq!(link["expires_at"], "2080-04-01T06:59:59.999Z");

    let table = person.saved_table().await;
    assert!(table.contains("2080-03-01T00:00:00.000-08:00"), "{table}");
    person.client.patch("/api/v1/links/march", &json!({ "valid_from": "2080-03-02T08:00:00Z" })).await;
    let headers = [("cookie", person.cookie.as_str()), ("accept", "text/html")];
    let page = person.client.with_key(None).get_with("/ui/links/march/settings", &headers).await;
    let history = page.text().split_once("id=\"history\"").unwrap().1;
    assert!(history.contains("00:00:00 PST, 2 March 2080"), "{history}");
}

#[tokio::test]
async fn all_targets_follow_the_campaign_in_an_import_and_in_an_update() {
    let node = TestNode::start().await;
    let person = Person::of(&node.client(), &LINKS).await;
    let file = "alias,url,ios_url,expired_url\n\
                sale,https://a.example/?utm_campaign=spring,https://b.example/,https://c.example/\n";
    let has_campaign = async |name: &str| {
        let link = person.link("sale").await;
        let targets = json!([link["url"], link["rules"][0]["url"], link["expired_url"]]);
        assert_eq!(targets, json!(["a", "b", "c"].map(|host| format!("https://{host}.example/?utm_campaign={name}"))));
    };
    person.import(file, &[]).await;
    has_campaign("spring").await;

    let edited = person.saved_table().await.replace("a.example/?utm_campaign=spring", "a.example/?utm_campaign=fall");
    person.import(&edited, &[UPDATE]).await;
    has_campaign("fall").await;
    person.import("alias,url\nsale,https://a.example/?utm_campaign=winter\n", &[UPDATE]).await;
    has_campaign("winter").await;

    person.client.patch("/api/v1/links/sale", &json!({ "url": "https://a.example/?utm_campaign=api" })).await;
    assert_eq!(person.link("sale").await["expired_url"], "https://c.example/?utm_campaign=winter");
}

#[tokio::test]
async fn a_table_that_is_applied_again_undoes_nothing_unless_the_user_wants_that() {
    let node = TestNode::start().await;
    let person = Person::of(&node.client(), &LINKS).await;
    for alias in ["edited", "deleted"] {
        person.client.create(&json!({ "url": "https://example.com/", "alias": alias, "title": "Old" })).await;
    }
    let table = person.saved_table().await.replace("\"Old\"", "\"Mine\"");
    says(&person.import(&table, &[UPDATE]).await, 200, "save a fresh one");
    person.client.patch("/api/v1/links/edited", &json!({ "title": "Theirs" })).await;
    person.client.post("/api/v1/links/deleted/bin", &json!({})).await;

    let preview = person.submit(&[("file", &table), UPDATE]).await;
    says(&preview, 200, "2 links changed after the table was saved");
    assert!(!preview.text().contains("name=\"confirmed\""), "{preview:?}");

    person.import(&table, &[UPDATE, ("overwrite", "yes")]).await;
    assert_eq!(person.link("edited").await["title"], "Mine");
    assert_eq!(person.link("deleted").await["title"], "Mine");
}
