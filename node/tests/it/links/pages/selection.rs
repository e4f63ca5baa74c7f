//! Finding many links in the list, and changing all of them.

use serde_json::json;

use crate::support::fleet::on_both_databases;
use crate::support::people::between;
use crate::support::{Browser, TestNode, assert_says};

async fn count(browser: &Browser, query: &str) -> String {
    between(&browser.open(&format!("/ui/links?{query}")).await, "id=\"count\"><strong>", '<').to_owned()
}

#[tokio::test]
async fn several_tags_in_any_case_are_counted_and_select_all_means_all_that_match() {
    on_both_databases(async |admin| {
        let (mut browser, shop) = Browser::of_shop(&admin).await;
        let tags = [json!(["xmas"]), json!(["Xmas", "Ärger"]), json!(["ärger"]), json!([])];
        let link = |n: usize| json!({ "url": format!("https://example.com/{n}"), "tags": tags[n % 4] });
        assert_eq!(shop.post("/api/v1/links/bulk", &(0..160).map(link).collect()).await.status, 200);
        for (query, expected) in
            [("", "160"), ("tag=XMAS", "80"), ("tag=xmas&tag=ÄRGER&tag=", "120"), ("tag=xmas&q=/101", "1")]
        {
            let query = query.replace('Ä', "%C3%84");
            assert_eq!(count(&browser, &query).await.split(' ').next(), Some(expected), "{query}");
        }
        assert_eq!(browser.open("/ui/links").await.text().matches("type=\"checkbox\" name=\"tag\"").count(), 2);

        let all = [("do", "tag"), ("tag", "done"), ("all", "yes"), ("list", "tag=xmas")];
        let question = browser.submit("/ui/links", &all).await;
        assert!(question.text().contains("Tag 80 links?"), "{}", question.text());
        let counted = between(&question, "name=\"counted\" value=\"", '"');
        // One link leaves the list, and an old and a new one join it.
        let untagged = &shop.get("/api/v1/links?q=/103").await.json()["links"][0];
        for (code, tags) in
            [(&counted[..counted.find(' ').unwrap()], json!([])), (untagged["code"].as_str().unwrap(), json!(["xmas"]))]
        {
            assert_eq!(shop.patch(&format!("/api/v1/links/{code}"), &json!({ "tags": tags })).await.status, 200);
        }
        shop.create(&json!({ "url": "https://example.com/new", "tags": ["xmas"] })).await;
        let unseen = browser.submit("/ui/selection", &[&all[..], &[("confirmed", "yes")]].concat()).await;
        assert!(unseen.text().contains("Tag 81 links?"), "{unseen:?}");
        let confirmed = [("confirmed", "yes"), ("counted", counted)];
        let again = browser.submit("/ui/selection", &[&all[..], &confirmed].concat()).await;
        assert!(again.text().contains("Tag 79 links?") && again.text().contains("have left the list"), "{again:?}");
        let confirmed = [("confirmed", "yes"), ("counted", between(&again, "name=\"counted\" value=\"", '"'))];
        assert_eq!(browser.submit("/ui/selection", &[&all[..], &confirmed].concat()).await.status, 303);
        assert_eq!([count(&browser, "tag=done").await, count(&browser, "tag=xmas").await], ["79 links", "81 links"]);
    })
    .await;
}

#[tokio::test]
async fn links_that_were_made_in_stint_dev_before_signing_in_are_in_the_admins_list_only() {
    let node = TestNode::start_open().await;
    node.visitor().create(&json!({ "url": "https://example.com/", "alias": "early-bird" })).await;
    node.client().create(&json!({ "url": "https://example.com/", "alias": "signed" })).await;
    let admin = Browser::signed_in(&node.client(), &node.key).await;
    assert!(admin.open("/").await.text().contains("early-bird"));
    assert_eq!(count(&admin, "").await, "2 links");
    assert!(!Browser::of_shop(&node.client()).await.0.open("/").await.text().contains("early-bird"));
    assert_eq!(node.client().get("/api/v1/links").await.json()["links"].as_array().unwrap().len(), 1);
}

#[tokio::test]
async fn an_action_names_the_links_that_failed_and_leaves_the_version_of_those_that_it_does_not_change() {
    let node = TestNode::start().await;
    let (mut browser, shop) = Browser::of_shop(&node.client()).await;
    let many: Vec<_> = (0..20).map(|number| format!("tag{number}")).collect();
    for (alias, tags) in [("first-link", &many[..0]), ("full-link", &many[..]), ("last-link", &many[..0])] {
        shop.create(&json!({ "url": "https://example.com/", "alias": alias, "tags": tags })).await;
    }
    let versions = async || {
        let list = shop.get("/api/v1/links").await.json();
        list["links"].as_array().unwrap().iter().map(|link| link["version"].as_i64().unwrap()).sum::<i64>()
    };
    let counted = browser.count_all("delete", "").await;
    let all = [("all", "yes"), ("confirmed", "yes"), ("counted", &counted), ("tag", "new")];
    for action in ["untag", "enable"] {
        assert_eq!(browser.submit("/ui/selection", &[&all[..], &[("do", action)]].concat()).await.status, 303);
    }
    assert_eq!(versions().await, 3);
    let page = browser.submit("/ui/selection", &[&all[..], &[("do", "tag")]].concat()).await;
    assert_eq!((page.status.as_u16(), versions().await), (422, 5));
    for text in ["1 link wasn’t tagged", "2 links were tagged", "/full-link</bdi></strong><br>Use at most 20 tags."] {
        assert!(page.text().contains(text), "{text}: {page:?}");
    }
    let ticked = [("do", "untag"), ("tag", "new"), ("code", "first-link"), ("code", "unknown"), ("code", "last-link")];
    let stopped = browser.submit("/ui/links", &ticked).await;
    assert!(
        stopped.text().contains("stopped at “unknown”") && stopped.text().contains("1 link was untagged"),
        "{stopped:?}"
    );
    let handing = [("do", "hand-over"), ("code", "last-link"), ("team", "admin"), ("confirmed", "yes")];
    assert_eq!(browser.submit("/ui/links", &handing).await.status, 403);
}

#[tokio::test]
async fn a_missing_tag_is_asked_for() {
    let node = TestNode::start().await;
    let (mut browser, shop) = Browser::of_shop(&node.client()).await;
    shop.create(&json!({ "url": "https://example.com/", "alias": "sale" })).await;
    for (action, question) in [("tag", "Tag this link?"), ("untag", "Untag this link?")] {
        for more in [("tag", " , "), ("all", "yes"), ("confirmed", "yes")] {
            let page = browser.submit("/ui/links", &[("do", action), ("code", "sale"), more]).await;
            assert!(page.status == 200 && page.text().contains(question), "{page:?}");
        }
    }
}

#[test]
fn nginx_waits_as_long_as_stint_for_each_long_route() {
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../compose/nginx/locations.conf");
    let config = std::fs::read_to_string(file).unwrap();
    for (route, limit) in stint_api::http::extract::time_limits::LONG_ROUTES {
        // nginx takes the exact location, or else the one with the longest prefix.
        let locations = config.split("\nlocation ").filter_map(|block| block.split_once(" {\n"));
        let matching = locations.filter(|(path, _)| *path == format!("= {route}") || route.starts_with(path));
        let (_, block) = matching.max_by_key(|(path, _)| path.len()).unwrap();
        let timeout = block.lines().find_map(|line| line.trim().strip_circumfix("proxy_read_timeout ", ';'));
        let timeout: jiff::SignedDuration = timeout.unwrap_or("0s").parse().unwrap();
        assert!(timeout.unsigned_abs() >= limit, "nginx waits {timeout:#} for {route}");
    }
}

#[tokio::test]
async fn select_all_asks_about_a_link_that_the_list_did_not_show_even_if_the_number_is_the_same() {
    let node = TestNode::start().await;
    let (mut browser, shop) = Browser::of_shop(&node.client()).await;
    let shown = shop.create(&json!({ "url": "https://example.com/shown" })).await;
    let form = [("do", "tag"), ("tag", "new"), ("all", "yes"), ("code", shown["code"].as_str().unwrap())];
    assert_eq!(browser.submit("/ui/selection", &form).await.status, 303);
    shop.post(&format!("/api/v1/links/{}/bin", form[3].1), &json!({})).await;
    shop.create(&json!({ "url": "https://example.com/other" })).await;
    assert!(browser.submit("/ui/selection", &form).await.text().contains("Tag this link?"));
}

#[tokio::test]
async fn a_search_that_is_too_short_says_so() {
    let node = TestNode::start().await;
    let (browser, shop) = Browser::of_shop(&node.client()).await;
    shop.create(&json!({ "url": "https://example.com/", "title": "Report Q3 2026" })).await;
    for (query, is_explained) in [("Q3", true), ("Q4+2026", false)] {
        let page = browser.open(&format!("/ui/links?q={query}")).await;
        assert!(page.text().contains("Nothing found"));
        assert_eq!(page.text().contains("must match a whole name"), is_explained);
    }
}

#[tokio::test]
async fn an_end_without_an_address_keeps_each_links_own() {
    let node = TestNode::start().await;
    let (mut browser, shop) = Browser::of_shop(&node.client()).await;
    shop.create(&json!({ "url": "https://a.example/", "alias": "sale", "expired_url": "https://b.example/" })).await;
    let form = [("do", "end"), ("code", "sale"), ("confirmed", "yes"), ("expires_at", "2080-01-31"), ("zone", "UTC")];
    assert_eq!(browser.submit("/ui/links", &form).await.status, 303);
    let link = shop.get("/api/v1/links/sale").await.json();
    assert_eq!(link["expires_at"], "2080-01-31T23:59:59.999Z");
    assert_eq!(link["expired_url"], "https://b.example/");
}

#[tokio::test]
async fn the_matches_of_a_tag_or_a_search_are_sorted_by_clicks_and_the_table_has_what_the_list_counts() {
    let node = TestNode::start().await;
    let browser = Browser::signed_in(&node.client(), &node.key).await;
    let link = |n: usize| {
        let clicks = if n == 59 { 0 } else { 100 - n };
        json!({ "url": "https://example.com/", "alias": format!("link-{n}"), "tags": ["sale"], "restore": { "clicks": clicks } })
    };
    assert_eq!(node.client().post("/api/v1/links/bulk", &(0..60).map(link).collect()).await.status, 200);
    for filter in ["tag=sale", "q=link-"] {
        let mut numbers: Vec<usize> = Vec::new();
        let mut address = Some(format!("/ui/links?{filter}&sort=clicks"));
        while let Some(path) = address {
            let page = browser.open(&path).await;
            let names = page.text().split("aria-label=\"Select ").skip(1).map(|rest| rest.split('"').next().unwrap());
            numbers.extend(names.map(|name| name.rsplit('-').next().unwrap().parse::<usize>().unwrap()));
            address = crate::support::addresses(&page).into_iter().find(|address| address.contains("cursor="));
        }
        assert_eq!(numbers, (0..60).collect::<Vec<_>>(), "{filter}");
    }
    assert_eq!(count(&browser, "sort=clicks").await, "59 links with clicks");
    assert_eq!(browser.open("/ui/links.csv?sort=clicks").await.text().lines().count(), 1 + 59);
}

#[tokio::test]
async fn all_links_but_one_go_to_the_bin_and_only_those_that_are_still_there_are_erased() {
    let node = TestNode::start().await;
    let (mut browser, shop) = Browser::of_shop(&node.client()).await;
    let link = |n: usize| json!({ "url": "https://example.com/", "alias": format!("link-{n}") });
    assert_eq!(shop.post("/api/v1/links/bulk", &(0..60).map(link).collect()).await.status, 200);
    for (action, spared, asks) in [("delete", "link-0", "Delete 59 links?"), ("erase", "link-1", "Erase 58 links?")] {
        let question = browser.submit("/ui/selection", &[("do", action), ("all", "yes"), ("except", spared)]).await;
        assert_says(&question, &[asks]);
        let counted = between(&question, "name=\"counted\" value=\"", '"');
        let confirmed = [("do", action), ("all", "yes"), ("confirmed", "yes"), ("counted", counted)];
        assert_eq!(browser.submit("/ui/selection", &confirmed).await.status, 303);
    }
    assert_eq!(shop.get("/api/v1/bin").await.json()["entries"].as_array().unwrap().len(), 1);
    let live = browser.submit("/ui/selection", &[("do", "erase"), ("code", "link-0"), ("confirmed", "yes")]).await;
    assert_says(&live, &["1 link wasn’t erased"]);
    assert_eq!(shop.get("/link-0").await.status, 302);
}

#[tokio::test]
async fn a_search_finds_words_in_quotes_and_with_either_apostrophe() {
    on_both_databases(async |admin| {
        let (browser, shop) = Browser::of_shop(&admin).await;
        for title in ["O’Neill’s pub", "O'Neill's shop"] {
            shop.create(&json!({ "url": "https://example.com/", "title": title })).await;
        }
        for (typed, found) in
            [("neill's", "2 links"), ("neill’s", "2 links"), ("\"neill's pub\"", "1 link"), ("“shop”", "1 link")]
        {
            let query = url::form_urlencoded::Serializer::new(String::new()).append_pair("q", typed).finish();
            assert_eq!(count(&browser, &query).await, found, "{typed}");
        }
    })
    .await;
}
