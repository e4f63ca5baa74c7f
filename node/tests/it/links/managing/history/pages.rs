//! Working together in the pages, as browsers without scripts see them.

use std::collections::BTreeMap;

use serde_json::json;

use super::{key_of, outline, path};
use crate::support::{Browser, Response, TestNode, in_parallel};

const PAGE: &str = "/ui/links/sale/settings";

/// What a browser sends for the form that changes a link.
#[derive(Clone, Debug)]
struct Form(BTreeMap<String, String>);

impl Form {
    fn on(page: &Response) -> Self {
        let form = page.text().split("/save\" class=\"flow\"").nth(1).unwrap().split("</form>").next().unwrap();
        let fields = form.split("<input ").skip(1).filter_map(|input| {
            let input = input.split('>').next()?;
            let attribute = |name: &str| input.split(&format!("{name}=\"")).nth(1)?.split('"').next();
            let value = if input.contains("checkbox") {
                input.contains(" checked").then_some("on")
            } else {
                attribute("value")
            };
            Some((attribute("name")?.to_owned(), html_escape::decode_html_entities(value?).into_owned()))
        });
        Self(fields.filter(|(name, _)| name != "csrf").collect())
    }

    async fn save(&self, browser: &mut Browser, typed: &[(&str, &str)]) -> Response {
        let kept = self.0.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let fields: BTreeMap<_, _> = kept.chain(typed.iter().copied()).collect();
        browser.submit("/ui/links/sale/save", &fields.into_iter().collect::<Vec<_>>()).await
    }
}

/// A node with the link `sale`, and the browsers of two editors in its team.
async fn start() -> (TestNode, Browser, Browser) {
    let node = TestNode::start().await;
    let (first, second) =
        (key_of(&node.client(), "shop", "first <b>").await, key_of(&node.client(), "shop", "second").await);
    let link = json!({ "url": "https://example.com/old", "alias": "sale", "tags": ["a"], "forward_query": true });
    node.client().with_key(Some(&first)).create(&link).await;
    let visitor = node.visitor();
    (node, Browser::signed_in(&visitor, &first).await, Browser::signed_in(&visitor, &second).await)
}

#[track_caller]
fn assert_shows(page: &Response, status: u16, texts: &[&str]) {
    assert_eq!(page.status, status, "{}", page.text());
    let text = html_escape::decode_html_entities(page.text());
    for wanted in texts {
        assert!(text.contains(wanted), "`{wanted}` is missing in {text}");
    }
}

#[tokio::test]
async fn a_stale_save_shows_what_changed_and_saving_again_loses_nothing() {
    let (node, mut first, mut second) = Box::pin(start()).await;
    let opened = second.open(PAGE).await;
    assert!(!opened.text().contains("History") && !opened.text().contains("Hand over"), "a new link has no noise");
    let form = Form::on(&opened);
    let theirs =
        [("url", "https://example.com/new"), ("title", "Theirs"), ("expires_at", "2999-01-31"), ("forward_query", "")];
    for _ in 0..2 {
        assert_eq!(form.save(&mut first, &theirs).await.status, 303, "a double click is no conflict");
    }

    let refused = form.save(&mut second, &[("title", "Mine"), ("tags", "a, b"), ("forward_path", "on")]).await;
    let shown = ["Not saved", "first <b>", "<del><bdi>https://example.com/old", "changed “Title” too"];
    assert_shows(&refused, 409, &shown);
    assert!(!refused.text().contains("<b>"));
    assert_eq!(node.client().get(&path("sale", "")).await.json()["title"], "Theirs");

    // After a validation error, the form still knows which version of the link it edits.
    let wrong = Form::on(&refused).save(&mut second, &[("max_visits", "many")]).await;
    assert_eq!(wrong.status, 422);
    node.client().patch(&path("sale", ""), &json!({ "valid_from": "2001-01-01T12:00:00Z" })).await;
    let again = Form::on(&wrong).save(&mut second, &[("max_visits", "5")]).await;
    assert_shows(&again, 409, &["Works from"]);
    assert_eq!(Form::on(&again).save(&mut second, &[]).await.header("location"), "/ui/links/sale/settings#done");
    let link = node.client().get(&path("sale", "")).await.json();
    let fields = ["url", "title", "tags", "expires_at", "valid_from", "max_visits", "forward_query", "forward_path"];
    let expected = json!([
        "https://example.com/new",
        "Mine",
        ["a", "b"],
        "2999-01-31T23:59:59.999Z",
        "2001-01-01T12:00:00.000Z",
        5,
        null,
        true
    ]);
    assert_eq!(json!(fields.map(|field| &link[field])), expected);
    assert_shows(&first.open(PAGE).await, 200, &["History", "by <bdi>second", "<del><bdi>Theirs"]);
}

#[tokio::test]
async fn actions_undo_nothing_that_a_colleague_did() {
    let (node, mut first, second) = Box::pin(start()).await;
    let link = async || node.client().get(&path("sale", "")).await.json();
    let answers = in_parallel(8, 0..8, async |number| {
        second.clone().submit("/ui/links", &[("do", "tag"), ("code", "sale"), ("tag", &format!("t{number}"))]).await
    });
    assert!(answers.await.iter().all(|answer| answer.status == 303));
    assert_eq!(link().await["tags"].as_array().unwrap().len(), 9);

    node.client().patch(&path("sale", ""), &json!({ "disabled": { "reason": "Sold out" } })).await;
    for action in ["enable", "delete"] {
        let fields = [("do", action), ("code", "sale"), ("single", "sale"), ("version", "9"), ("confirmed", "yes")];
        assert_eq!(
            first.submit("/ui/links", &fields).await.header("location"),
            "/ui/links/sale/settings?seen=9#change"
        );
    }
    assert_shows(&first.open("/ui/links/sale/settings?seen=9").await, 200, &["Nothing was done", "yes: Sold out"]);
    first.submit("/ui/links", &[("do", "disable"), ("code", "sale"), ("confirmed", "yes")]).await;
    assert_eq!(link().await["disabled"]["reason"], "Sold out");
}

#[tokio::test]
async fn a_link_that_is_deleted_in_the_pages_can_be_restored_or_deleted_for_good() {
    let (node, mut first, mut second) = Box::pin(start()).await;
    let form = Form::on(&second.open(PAGE).await);
    let delete = [("do", "delete"), ("code", "sale"), ("confirmed", "yes")];
    let act = |action, version| [("do", action), ("code", "sale"), ("version", version)];
    assert_shows(&first.open("/ui/bin").await, 200, &["The bin is empty"]);
    for browser in [&mut first, &mut second] {
        assert_eq!(browser.submit("/ui/links", &delete).await.header("location"), "/ui/links?#binned");
    }
    assert_shows(&first.open("/ui/links").await, 200, &["id=\"binned\"", "href=\"/ui/bin\""]);
    assert_shows(&second.open("/ui/bin").await, 200, &["example.com/old", "by <bdi>first <b>", "value=\"restore\""]);
    assert_shows(&second.open(PAGE).await, 200, &["This link is in the bin", "value=\"restore\""]);
    assert_shows(&form.save(&mut second, &[("title", "Late")]).await, 410, &["weren’t saved"]);
    assert_shows(&second.open("/sale").await, 410, &["Ask the sender"]);
    let stranger = Browser::signed_in(&node.visitor(), &key_of(&node.client(), "other", "stranger").await).await;
    assert_eq!(stranger.open(PAGE).await.status, 403);
    assert_eq!(stranger.clone().submit("/ui/bin", &act("ask", "2")).await.status, 403);

    assert_shows(&first.submit("/ui/bin", &act("ask", "2")).await, 200, &["Delete this link for good?"]);
    for browser in [&mut second, &mut first] {
        assert_eq!(browser.submit("/ui/bin", &act("restore", "2")).await.header("location"), "/ui/links/sale#restored");
    }
    assert_shows(&first.submit("/ui/bin", &act("erase", "2")).await, 412, &["wasn’t deleted"]);
    assert_eq!(outline(&node.client(), "sale").await, json!([[3, "restored"], [2, "binned"], [1, "created"]]));

    Browser::signed_in(&node.visitor(), &node.key).await.submit("/ui/links", &delete).await;
    let withheld = first.open("/ui/bin").await;
    assert!(withheld.text().contains("only an operator can") && withheld.text().contains("disabled value=\"sale\""));
    assert!(!withheld.text().contains(">Restore</button>"));
    assert_eq!(first.submit("/ui/bin", &act("erase", "4")).await.header("location"), "/ui/bin#done");
    assert_shows(&first.open(PAGE).await, 410, &["This link was deleted", "no other link ever gets its code"]);
}

#[tokio::test]
async fn an_operator_sees_whose_link_it_is_and_hands_it_over() {
    let (node, mut first, _) = Box::pin(start()).await;
    let mut operator = Browser::signed_in(&node.visitor(), &node.key).await;
    assert_shows(&operator.open("/ui/links?owner=all").await, 200, &["Team <bdi>shop"]);
    assert_shows(&operator.open(PAGE).await, 200, &["Team: <bdi>shop", "<option value=\"admin\">"]);
    let hand_over = "/ui/links/sale/owner";
    assert_eq!(first.submit(hand_over, &[("owner", "admin")]).await.status, 403);
    assert_shows(&operator.submit(hand_over, &[("owner", "nobody")]).await, 422, &["No team has this name"]);
    assert_eq!(
        operator.submit(hand_over, &[("owner", "admin")]).await.header("location"),
        "/ui/links/sale/settings#handed-over"
    );
    assert_shows(&operator.open(PAGE).await, 200, &["Team: <bdi>admin", "Handed over"]);
    assert_eq!(first.open(PAGE).await.status, 403);
}

#[tokio::test]
async fn the_history_names_the_person_who_created_a_link_on_the_front_page() {
    let node = TestNode::start().await;
    let mut operator = Browser::in_new_team(&node.visitor(), &node.key, "shop").await;
    let mut editor = operator.add("editor@example.com", "editor").await;
    editor.submit("/ui/shorten", &[("url", "https://example.com/"), ("alias", "sale")]).await;
    assert_shows(&editor.open(PAGE).await, 200, &["<strong>Created</strong> by <bdi>editor"]);
    let creator = &node.client().get(&path("sale", "/history")).await.json()["entries"][0]["by"];
    assert!(creator["person_id"].is_i64() && creator["key_id"].is_null(), "{creator}");
}
