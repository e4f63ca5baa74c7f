//! Lenient matching of names (punctuation, case, slashes, non-Latin scripts), renaming, and undeleting a link.

use std::time::Duration;

use serde_json::{Value, json};
use sqlx::{Connection as _, PgConnection};

use crate::support::fleet::{Fleet, followed, on_both_databases, ready};
use crate::support::{Client, Response, TestNode, eventually, in_parallel};

const URL: &str = "https://example.com/";
const OTHER: &str = "https://example.org/";
const LINKS: [&str; 2] = ["links:read", "links:write"];

fn named(alias: &str, url: &str) -> Value {
    json!({ "url": url, "alias": alias })
}

async fn rename(client: &Client, from: &str, to: &str) -> Response {
    client.patch(&format!("/api/v1/links/{from}"), &json!({ "alias": to })).await
}

#[tokio::test]
async fn punctuation_after_a_link_is_ignored() {
    let node = TestNode::start().await;
    let generated = node.client().create(&json!({ "url": URL })).await;
    node.client().create(&named("spring-sale", URL)).await;
    node.client().create(&named("spring-sale-", OTHER)).await;
    for name in ["spring-sale", generated["code"].as_str().unwrap()] {
        let right_to_left = ["%D8%8C", "%D8%9F", "%E2%80%8E", "%E2%80%8F", "%E2%80%AC", "%E2%81%A0", "%E2%81%A9%D8%9B"];
        for end in [".", ")", ",", "%20", ").", "/.", "!", "%E3%80%82", "%C2%A0"].into_iter().chain(right_to_left) {
            assert_eq!(node.visitor().location(&format!("{name}{end}")).await, URL);
        }
    }
    assert_eq!(node.visitor().location("spring-sale-.").await, OTHER);
    for path in ["/spring-sale_", "/spring-sale.x", "/spring-sale/x", "/case%20spring-sale"] {
        node.visitor().get(path).await.problem(404, "link-not-found");
    }
}

#[tokio::test]
async fn with_the_setting_the_case_of_aliases_is_ignored_and_collisions_are_refused() {
    let node = TestNode::start_with(&[("auth.anonymous_create", "true"), ("links.ignore_case", "true")]).await;
    let client = node.client();
    for (alias, typed) in [("Sale", "sALE"), ("Spring-Sale", "spring-sale"), ("Весна", "ВЕСНА")] {
        client.create(&named(alias, URL)).await;
        assert_eq!(client.location(typed).await, URL);
        client.try_create(&named(typed, OTHER)).await.problem(409, "alias-taken");
    }
    node.visitor().try_create(&named("SA1E", OTHER)).await.problem(409, "alias-taken");
    assert_eq!(rename(&client, "Sale", "SALE").await.json()["code"], "SALE", "a link doesn't collide with itself");
    client.create(&json!({ "url": OTHER, "alias": "saLe", "restore": {} })).await;
    assert_eq!([client.location("saLe").await, client.location("sale").await], [OTHER, URL], "the exact name wins");
}

#[tokio::test]
async fn aliases_can_have_slashes_dots_and_other_scripts_but_not_imitate_others() {
    on_both_databases(async |client| {
        for (alias, path) in [("2023/review", "2023/review"), ("v1.2", "v1.2"), ("café", "cafe%CC%81")] {
            let created = client.try_create(&named(alias, URL)).await;
            assert!(created.json()["short_url"].as_str().unwrap().ends_with(alias));
            assert!(created.header("location").is_ascii());
            assert_eq!(client.location(path).await, URL);
            let shown = client.get(&format!("/api/v1/links/{}", path.replace('/', "%2F"))).await;
            assert_eq!(shown.json()["code"], alias);
        }
        let stranger = client.of_owner("stranger", &LINKS).await;
        client.create(&named("paypal", URL)).await;
        stranger.create(&named("strangers-link", OTHER)).await;
        for imitation in ["p\u{430}ypal", "paypa1", "paypaI", "2O23/review"] {
            let restored = json!({ "url": OTHER, "alias": imitation, "restore": {} });
            let as_code = json!({ "url": OTHER, "alias": "harmless-name", "restore": { "drawn_code": imitation } });
            for body in [named(imitation, OTHER), restored, as_code] {
                assert!(stranger.try_create(&body).await.problem(409, "alias-taken").contains("looks like"));
            }
            rename(&stranger, "strangers-link", imitation).await.problem(409, "alias-taken");
        }
        for below in ["paypal/login", "paypa1/login", "PayPal/login"] {
            let as_code = json!({ "url": OTHER, "alias": "harmless-name", "restore": { "drawn_code": below } });
            for body in [named(below, OTHER), as_code] {
                assert!(stranger.try_create(&body).await.problem(409, "alias-taken").contains("below another link"));
            }
            rename(&stranger, "strangers-link", below).await.problem(409, "alias-taken");
        }
        client.try_create(&named("api/v2", URL)).await.problem(422, "alias-reserved");
        client.get("/api/v2").await.problem(404, "not-found");
        client.delete("/api/v2").await.problem(404, "not-found");
    })
    .await;
}

#[tokio::test]
async fn an_owner_can_have_names_that_look_alike_and_all_stay_protected() {
    let node = TestNode::start_open().await;
    let (owner, stranger) = (node.client_of("owner", &LINKS).await, node.client_of("stranger", &LINKS).await);
    owner.create(&named("modern", URL)).await;
    owner.create(&named("modem", OTHER)).await;
    owner.create(&named("third", URL)).await;
    assert_eq!(rename(&owner, "third", "rnodem").await.status, 200);
    assert_eq!([owner.location("modern").await, owner.location("modem").await], [URL, OTHER]);
    owner.delete("/api/v1/links/modern").await;
    for name in ["rnodern", "m\u{43e}dem", "modem/login", "rnodern/login"] {
        stranger.try_create(&named(name, URL)).await.problem(409, "alias-taken");
    }
    node.visitor().create(&named("burn", URL)).await;
    node.visitor().try_create(&named("bum", URL)).await.problem(409, "alias-taken");
}

/// Checks that each of `names` redirects if and only if the API lists it for the link `first`. Returns how many former
/// names the link has.
async fn check_listed(client: &Client, first: &str, names: &[String]) -> usize {
    let link = client.get(&format!("/api/v1/links/{first}")).await.json();
    let former = link["former_codes"].as_array().cloned().unwrap_or_default();
    for name in names {
        let is_listed = link["code"] == *name || link["drawn_code"] == *name || former.contains(&json!(name));
        assert_eq!(client.get(&format!("/{name}")).await.status, if is_listed { 302 } else { 404 }, "{name}: {link}");
    }
    former.len()
}

#[tokio::test]
async fn renames_on_two_nodes_and_renames_that_are_cut_off_stay_within_the_limit_and_are_listed() {
    let fleet = Fleet::small(2).await;
    let clients = [fleet.client(0), fleet.client(1)];
    let names = |prefix: &str| (0..24).map(|number| format!("{prefix}-{number}")).collect::<Vec<_>>();
    for (first, before) in [("raced", 9), ("cut", 0)] {
        clients[0].create(&named(first, URL)).await;
        for name in &names(first)[..before] {
            assert_eq!(rename(&clients[0], first, name).await.status, 200);
        }
    }
    let (raced, cut) = (names("raced"), names("cut"));
    let answers = in_parallel(15, 9..24, |index| rename(&clients[index % 2], "raced", &raced[index])).await;
    assert_eq!(answers.iter().filter(|answer| answer.status == 200).count(), 1);
    assert_eq!(check_listed(&clients[0], "raced", &raced).await, 10);

    // No rename can finish while the links are locked, so each client gives up.
    let mut database = PgConnection::connect(&fleet.database_url()).await.unwrap();
    sqlx::raw_sql("BEGIN; SELECT FROM links FOR UPDATE").execute(&mut database).await.unwrap();
    for name in &cut {
        tokio::time::timeout(Duration::from_millis(20), rename(&clients[0], "cut", name)).await.unwrap_err();
    }
    database.close().await.unwrap();
    // A node makes its edits in order, so this one is the last.
    assert_eq!(clients[0].patch("/api/v1/links/cut", &json!({ "title": "Last" })).await.status, 200);
    assert!(check_listed(&clients[0], "cut", &cut).await <= 10);
}

#[tokio::test]
async fn a_restored_link_lists_exactly_the_names_that_work() {
    let fleet = Fleet::small(0).await;
    let node = fleet.serve(1, &[("STINT_IDS__SOURCE", "postgres"), ("STINT_LINKS__IGNORE_CASE", "true")]).await;
    ready(&node).await;
    let (admin, owner) = (node.client(), node.client().of_owner("owner", &LINKS).await);
    let restored = |alias: &str, restore: Value| json!({ "url": URL, "alias": alias, "restore": restore });
    for (alias, code) in [("short", "Unused"), ("long-1", "Not-a-code"), ("long-2", "Drawn")] {
        owner.create(&restored(alias, json!({ "drawn_code": code }))).await;
        check_listed(&owner, alias, &[code.to_owned(), code.to_lowercase()]).await;
    }
    owner.create(&named("taken", OTHER)).await;
    let history = json!({ "former_codes": ["old-1", "taken", "old2"], "drawn_code": "Code" });
    admin.try_create(&restored("new", history)).await.problem(409, "alias-taken");
    let link = admin.get("/api/v1/links/new").await.json();
    assert_eq!(link["former_codes"], json!(["old-1", "old2", "Code"]));
    let again = admin.create(&restored("new", json!({ "former_codes": ["old-1", "old2"] }))).await;
    assert_eq!(again, link, "a second import changes nothing");
    admin.create(&restored("new", json!({ "former_codes": ["old-3"] }))).await;
    assert_eq!(check_listed(&admin, "new", &["old-1", "old2", "Code", "old-3"].map(String::from)).await, 4);
    let many: Vec<String> = (0..101).map(|number| format!("many-{number}")).collect();
    admin.try_create(&restored("many", json!({ "former_codes": many }))).await.problem(422, "invalid-alias");
    let link = admin.create(&restored("many", json!({ "former_codes": many[..12] }))).await;
    assert_eq!(link["former_codes"], json!(many[..12]));
    rename(&admin, "many", "one-more").await.problem(422, "invalid-alias");
    assert_eq!(rename(&admin, "many", "many-3").await.status, 200);
    assert_eq!(check_listed(&admin, "many", &many[..14]).await, 12);
}

#[tokio::test]
async fn an_owner_restores_names_date_and_clicks_but_gets_no_more_names_than_by_renaming() {
    let node = TestNode::start_open().await;
    let owner = node.client().of_owner("owner", &LINKS).await;
    let restored = |alias: &str, restore: Value| json!({ "url": URL, "alias": alias, "restore": restore });
    let history =
        json!({ "drawn_code": "3xAb1Cd", "former_codes": [], "created_at": "2023-03-01T10:00:00Z", "clicks": 1520 });
    for _ in 0..2 {
        let link = owner.create(&restored("menu", history.clone())).await;
        assert_eq!(link["former_codes"], json!(["3xAb1Cd"]));
        assert!(link["created_at"].as_str().unwrap().starts_with("2023-03-01T10:00:00"), "{link}");
    }
    assert_eq!(owner.get("/api/v1/links?sort=clicks").await.json()["links"][0]["clicks"], 1520);
    let stats = owner.get("/api/v1/links/menu/stats").await.json();
    assert_eq!((&stats["clicks"], &stats["days"]), (&json!(1520), &json!([])), "{stats}");
    assert_eq!(node.visitor().location("3xAb1Cd").await, URL);

    node.client().create(&named("of-another", OTHER)).await;
    let planted = restored("thief", json!({ "former_codes": ["of-another"] }));
    owner.try_create(&planted).await.problem(409, "alias-taken");
    assert_eq!(owner.get("/api/v1/links/thief").await.json().get("former_codes"), None);
    let many: Vec<String> = (0..11).map(|number| format!("many-{number}")).collect();
    owner.create(&restored("many", json!({ "former_codes": many[..10] }))).await;
    owner.try_create(&restored("many", json!({ "former_codes": many[10..] }))).await.problem(422, "invalid-alias");
    node.visitor().try_create(&restored("popular", json!({ "clicks": 1 }))).await.problem(403, "forbidden");
}

#[tokio::test]
async fn tags_lose_their_spaces_and_stored_tags_with_spaces_are_still_found() {
    let fleet = Fleet::small(1).await;
    let client = fleet.client(0);
    let tagged = |alias: &str| json!({ "url": URL, "alias": alias, "tags": [" sale"] });
    for alias in ["tag-1", "tag-2", "tag-3"] {
        assert_eq!(client.create(&tagged(alias)).await["tags"], json!(["sale"]));
    }
    let spaced = "UPDATE links SET tags = '{\" sale\"}' WHERE alias = 'tag-2';
                  UPDATE link_tags SET tag = ' sale' WHERE key = (SELECT key FROM aliases WHERE alias = 'tag-2')";
    fleet.primary.execute_on("stint", spaced);
    assert_eq!(client.try_create(&tagged("tag-2")).await.status, 200);
    for (tag, expected) in [("%20sale", &["tag-3", "tag-2", "tag-1"][..]), ("sale%20", &["tag-3", "tag-1"])] {
        let (mut codes, mut cursor) = (Vec::new(), Some(String::new()));
        while let Some(query) = cursor {
            let page = client.get(&format!("/api/v1/links?tag={tag}&limit=2{query}")).await.json();
            codes.extend(page["links"].as_array().unwrap().iter().map(|link| link["code"].clone()));
            cursor = page["next_cursor"].as_str().map(|cursor| format!("&cursor={cursor}"));
        }
        assert_eq!(codes, expected);
    }
    client.location("tag-1").await;
    eventually("the click", || async { client.get("/api/v1/stats?tag=%20sale").await.json()["people"] == 1 }).await;
}

#[tokio::test]
async fn a_renamed_link_keeps_its_clicks_and_all_its_names() {
    on_both_databases(async |client| {
        let code = client.create(&json!({ "url": URL })).await["code"].as_str().unwrap().to_owned();
        client.create(&named("taken", URL)).await;
        let names = [code.as_str(), "short", "a-long-name", "last"];
        for pair in names.windows(2) {
            assert_eq!(rename(&client, pair[0], pair[1]).await.json()["code"], pair[1]);
        }
        let refused = client.patch("/api/v1/links/last", &json!({ "alias": "taken", "title": "No" })).await;
        refused.problem(409, "alias-taken");
        let link = client.patch("/api/v1/links/short", &json!({ "url": OTHER })).await.json();
        assert_eq!((&link["former_codes"], &link["title"]), (&json!(names[..3]), &Value::Null));
        for name in names {
            assert_eq!(client.location(name).await, OTHER);
            client.try_create(&named(name, URL)).await.problem(409, "alias-taken");
            rename(&client, "taken", name).await.problem(409, "alias-taken");
        }
        eventually("four clicks", || async { client.get("/api/v1/links/last/stats").await.json()["clicks"] == 4 })
            .await;
        for (query, count) in [("owner=all&deleted=true", 2), ("q=last", 1)] {
            let listed = client.get(&format!("/api/v1/links?{query}")).await.json();
            assert_eq!(listed["links"].as_array().unwrap().len(), count, "{listed}");
        }
        for number in 3..10 {
            assert_eq!(rename(&client, "last", &format!("name-{number}")).await.status, 200);
        }
        rename(&client, "last", "one-more").await.problem(422, "invalid-alias");
        assert_eq!(rename(&client, "last", &code).await.json()["code"], code);
        client.delete("/api/v1/links/short").await;
        client.get("/last").await.problem(410, "link-deleted");
    })
    .await;
}

#[tokio::test]
async fn of_requests_for_similar_names_on_two_nodes_one_wins() {
    let fleet = Fleet::small(2).await;
    let mut clients = Vec::new();
    for index in 0..4 {
        clients.push(fleet.client(index % 2).of_owner(&format!("owner-{index}"), &LINKS).await);
    }
    for round in 2..10 {
        let own = format!("own-{round}");
        clients[0].create(&named(&own, OTHER)).await;
        let names = ["sale", "sa1e", "s\u{430}le", "sale"].map(|name| format!("{name}{round}"));
        let answers = in_parallel(4, 0..4, async |index| match index {
            0 => rename(&clients[0], &own, &names[0]).await,
            _ => clients[index].try_create(&named(&names[index], URL)).await,
        });
        let answers = answers.await;
        let winners: Vec<_> = answers.iter().filter(|answer| answer.status != 409).map(Response::json).collect();
        assert_eq!(winners.len(), 1, "{answers:?}");
        for client in &clients {
            assert_eq!(followed(client, winners[0]["code"].as_str().unwrap()).await, winners[0]["url"]);
        }
    }
}

#[tokio::test]
async fn only_the_owner_who_deleted_a_link_gets_it_back() {
    on_both_databases(async |admin| {
        let owner = admin.of_owner("owner", &LINKS).await;
        let is_listed = async || !owner.get("/api/v1/links?sort=clicks").await.json()["links"][0].is_null();
        for alias in ["short", "a-long-name"] {
            let path = format!("/api/v1/links/{alias}");
            owner.create(&json!({ "url": URL, "alias": alias, "title": "Erased" })).await;
            owner.location(alias).await;
            eventually("the click is counted", is_listed).await;
            owner.delete(&path).await;
            admin.try_create(&named(alias, OTHER)).await.problem(409, "alias-taken");
            let back = owner.try_create(&named(alias, OTHER)).await;
            assert_eq!((back.status.as_u16(), &back.json()["title"]), (201, &Value::Null));
            assert!(is_listed().await);
            assert_eq!(owner.head(&format!("/{alias}")).await.header("location"), OTHER);
            // After an admin's delete, the owner can't reuse the alias, even if the owner had deleted the link first.
            if alias == "short" {
                owner.delete(&path).await;
            }
            assert_eq!(admin.delete(&path).await.status, 204);
            owner.try_create(&named(alias, URL)).await.problem(409, "alias-taken");
        }
        owner.create(&named("illegal", URL)).await;
        admin.patch("/api/v1/links/illegal", &json!({ "disabled": { "status": 451 } })).await;
        assert_eq!(owner.delete("/api/v1/links/illegal").await.status, 204);
        owner.try_create(&named("illegal", URL)).await.problem(409, "alias-taken");
    })
    .await;
}

#[tokio::test]
async fn a_retry_does_not_bring_back_a_link_that_its_request_has_found_or_reclaimed() {
    on_both_databases(async |client| {
        let create =
            async |key| client.post_with("/api/v1/links", &[("idempotency-key", key)], &named("sale", URL)).await;
        client.create(&named("sale", URL)).await;
        for (key, status) in [("finds it", 200), ("reclaims it", 201)] {
            assert_eq!(create(key).await.status, status, "{key}");
            assert_eq!(create(key).await.status, status, "{key}");
            assert_eq!(client.delete("/api/v1/links/sale").await.status, 204);
            create(key).await.problem(410, "link-deleted");
            client.get("/sale").await.problem(410, "link-deleted");
        }
    })
    .await;
}

#[tokio::test]
async fn a_deleted_link_is_lost_after_30_days() {
    let fleet = Fleet::small(1).await;
    let client = fleet.client(0);
    client.create(&named("sale", URL)).await;
    for (hours, status) in [(30 * 24 - 1, 201), (30 * 24 + 1, 409)] {
        client.delete("/api/v1/links/sale").await;
        let earlier = format!("(naming::json ->> 'reclaim_until')::bigint - {hours} * 3600000::bigint");
        fleet
            .primary
            .execute_on("stint", &format!("UPDATE links SET naming = json_build_object('reclaim_until', {earlier})"));
        assert_eq!(client.try_create(&named("sale", URL)).await.status, status);
    }
}

#[tokio::test]
async fn the_same_url_and_alias_return_the_link_unless_it_would_behave_differently() {
    let node = TestNode::start_open().await;
    let client = node.client();
    for alias in ["sale", "spring-sale"] {
        let link = client.create(&json!({ "url": URL, "alias": alias, "title": "Sale" })).await;
        let again = client.try_create(&named(alias, URL)).await;
        assert_eq!((again.status.as_u16(), again.json()), (200, link));
        node.visitor().try_create(&named(alias, URL)).await.problem(409, "alias-taken");
        for (field, value) in [("password", json!("x")), ("max_visits", json!(1)), ("reuse", json!(false))] {
            client.try_create(&json!({ "url": URL, "alias": alias, field: value })).await.problem(409, "alias-taken");
        }
    }
    for (password, status) in [(Some("one"), 201), (Some("one"), 200), (Some("two"), 409), (None, 409)] {
        let body = json!({ "url": URL, "alias": "locked", "password": password });
        assert_eq!(client.try_create(&body).await.status, status);
    }
}
