//! What people type or paste to find a link.

use serde_json::{Value, json};
use url::form_urlencoded::byte_serialize;

use crate::support::Client;
use crate::support::fleet::on_both_databases;

async fn found(client: &Client, text: &str) -> Vec<Value> {
    let text: String = byte_serialize(text.as_bytes()).collect();
    let page = client.get(&format!("/api/v1/links?q={text}")).await.json();
    page["links"].as_array().unwrap().iter().map(|link| link["code"].clone()).collect()
}

#[tokio::test]
async fn a_link_is_found_by_its_short_url_its_former_names_and_its_words_in_any_order() {
    on_both_databases(async |admin| {
        let client = admin.of_owner("shop", &["links:read", "links:write"]).await;
        let link = json!({ "url": "https://example.com/hats", "alias": "früh/jahr", "title": "Big spring sale" });
        let former = client.create(&link).await["short_url"].as_str().unwrap().to_owned();
        let link = client.patch("/api/v1/links/fr%C3%BCh%2Fjahr", &json!({ "alias": "offers" })).await.json();
        client.create(&json!({ "url": "https://example.com/other", "title": "Big winter sale" })).await;
        let short = link["short_url"].as_str().unwrap();
        let (bare, preview) = (short.trim_start_matches("http://"), format!(" {short}+ "));
        for text in [short, bare, &preview, &former, "früh/jahr", "FRÜH", "sale spring", "hats big"] {
            assert_eq!(found(&client, text).await, ["offers"], "{text}");
            assert_eq!(found(&admin, text).await, [Value::Null; 0], "{text}, of another owner");
        }
        assert_eq!(found(&client, "sale big").await.len(), 2);
    })
    .await;
}

#[tokio::test]
async fn a_very_long_text_must_match_as_a_whole() {
    on_both_databases(async |client| {
        let url = |middle| format!("https://example.com/{0}{middle}{0}", "a".repeat(4000));
        let wanted = client.create(&json!({ "url": url("one") })).await["code"].clone();
        client.create(&json!({ "url": url("two") })).await;
        assert_eq!(found(&client, &url("one")).await, [wanted]);
        assert_eq!(found(&client, &url("six")).await, [Value::Null; 0]);
    })
    .await;
}
