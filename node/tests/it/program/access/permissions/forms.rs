//! Every form acts only in the team in which it was opened, and a change is finished even if its caller has gone.

use std::path::Path;

use serde_json::json;
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;

use super::roles::{PAGES, sources};
use crate::support::people::{PASSWORD, between, is_open, number_of};
use crate::support::{Browser, Response, TestNode, eventually};

const OWN_PAGE: [(&str, &str); 1] = [("sec-fetch-site", "same-origin")];

/// Sends a form as a browser sends one that can have a file. The field `file` is the content of `a.csv`.
async fn send_multipart(node: &TestNode, cookie: &str, path: &str, fields: &[(&str, &str)]) -> Response {
    let part = |(name, value): &(&str, &str)| {
        let file_name = if *name == "file" { "; filename=\"a.csv\"" } else { "" };
        format!("--x\r\nContent-Disposition: form-data; name=\"{name}\"{file_name}\r\n\r\n{value}\r\n")
    };
    let body = fields.iter().map(part).collect::<String>() + "--x--\r\n";
    let headers = [("content-type", "multipart/form-data; boundary=x"), OWN_PAGE[0], ("cookie", cookie)];
    let client = node.visitor();
    client.send(client.request("POST".parse().unwrap(), path, &headers, body.into())).await
}

#[tokio::test]
async fn in_another_team_every_form_does_nothing_and_keeps_what_was_typed() {
    let node = TestNode::start().await;
    let mut browser = Browser::in_new_team(&node.client(), &node.key, "Marketing").await;
    let csrf = browser.csrf().await;
    browser.submit("/ui/teams", &[("name", "Sales")]).await;
    let log = node.client().get("/api/v1/audit").await.json();
    // These do the same in every team.
    let others = ["/ui/account", "/ui/teams/switch", "/ui/teams/return", "/ui/domains"];
    for (route, right, fields) in PAGES {
        let Some(path) = route.strip_prefix("POST ") else { continue };
        if right.is_empty() || others.iter().any(|other| path.starts_with(other)) {
            continue;
        }
        let parts: Vec<_> = path.split('/').map(|part| if part.starts_with('{') { "1" } else { part }).collect();
        let mut fields: Vec<_> = fields.split('&').filter_map(|field| field.split_once('=')).collect();
        fields.extend([("csrf", csrf.as_str()), ("typed", "by hand")]);
        let page = if path == "/ui/import" {
            send_multipart(&node, &browser.cookie, path, &fields).await
        } else {
            browser.send(&parts.join("/"), &OWN_PAGE, &fields).await
        };
        let shown = ["<bdi>Marketing</bdi>", "<bdi>Sales</bdi>", "name=\"typed\" value=\"by hand\"", "Switch back"];
        assert!(page.status == 403 && shown.iter().all(|text| page.text().contains(text)), "{route}: {page:?}");
    }
    assert_eq!(node.client().get("/api/v1/audit").await.json(), log);
    assert_eq!(browser.send("/logout", &OWN_PAGE, &[("csrf", &csrf)]).await.status, 303);
}

/// The script ignores a second press on a form with exactly this `method`, and the token has the team.
#[test]
fn every_form_in_the_templates_is_protected() {
    let node = Path::new(env!("CARGO_MANIFEST_DIR"));
    let templates = sources(&node.join("pages/templates")) + &sources(&node.join("api/templates"));
    let public = ["/login\"", "/ui/report\"", "/ui/invitation\"", "data-opens-link"];
    let forms: Vec<_> = templates.split("<form ").skip(1).map(|rest| rest.split("</form>").next().unwrap()).collect();
    assert!(forms.len() > 40);
    for form in forms {
        let tag = form.lines().next().unwrap();
        assert!(!form.contains("formmethod"), "{tag}");
        if tag.contains("method=\"get\"") || public.iter().any(|mark| tag.contains(mark)) {
            continue;
        }
        let has_token = form.contains("parts::carry(layout")
            || ["layout.csrf", "token"].iter().any(|it| form.contains(&format!("\"csrf\" value=\"{{{{ {it} }}}}")));
        assert!(tag.contains("method=\"post\"") && has_token, "{tag}");
    }
}

#[tokio::test]
async fn a_form_keeps_its_team_through_a_new_sign_in_and_only_a_member_can_return() {
    let node = TestNode::start().await;
    let mut marketing = Browser::in_new_team(&node.client(), &node.key, "Marketing").await;
    let mut sales = Browser::in_new_team(&node.client(), &node.key, "Sales").await;
    let opened = marketing.add("both@example.com", "editor").await.csrf().await;
    let (member, stranger) =
        (sales.add("both@example.com", "editor").await, sales.add("other@example.com", "admin").await);
    let send = async |browser: &Browser, path: &str, csrf: &str| {
        browser.send(path, &OWN_PAGE, &[("url", "https://example.com/"), ("alias", "fair"), ("csrf", csrf)]).await
    };
    let csrf_in = |page| between(&page, "name=\"csrf\" value=\"", '"').to_owned();
    let signed_out = csrf_in(send(&member.another(), "/ui/shorten", &opened).await);
    let back = "/ui/teams/return?next=%2Fui%2Fshorten";

    let refused = send(&stranger, "/ui/shorten", &signed_out).await;
    assert!(refused.text().contains("you have no role in") && !refused.text().contains(back), "{refused:?}");
    assert_eq!(send(&stranger, back, &csrf_in(refused)).await.status, 403);
    assert_eq!(send(&member, back, &opened).await.status, 403, "it needs this session's secret");

    let csrf = csrf_in(send(&member, "/ui/shorten", &signed_out).await);
    let switched = send(&member, back, &csrf).await;
    assert_eq!((switched.status.as_u16(), switched.header("location")), (307, "/ui/shorten"));
    let mut member = member;
    switched.header("set-cookie").split(';').next().unwrap().clone_into(&mut member.cookie);
    assert!(send(&member, "/ui/shorten", &csrf).await.status.as_u16() < 400);
    let owner = node.client().get("/api/v1/links/fair").await.json()["owner_id"].to_string();
    assert_eq!(owner, number_of(&marketing, "Marketing").await);
}

#[tokio::test]
async fn the_largest_file_is_kept_until_its_sender_has_switched_back() {
    let node = TestNode::start().await;
    let mut browser = Browser::in_new_team(&node.client(), &node.key, "Marketing").await;
    let csrf = browser.csrf().await;
    browser.submit("/ui/teams", &[("name", "Sales")]).await;
    let file = format!("url\n{}", format!("https://example.com/{}\n", "a".repeat(2000)).repeat(1035));
    let held = send_multipart(&node, &browser.cookie, "/ui/import", &[("csrf", &csrf), ("file", &file)]).await;
    assert_eq!(held.status, 403);
    let kept =
        ["csrf", "file_name", "input"].map(|name| (name, between(&held, &format!("name=\"{name}\" value=\""), '"')));

    let switched = send_multipart(&node, &browser.cookie, "/ui/teams/return?next=%2Fui%2Fimport", &kept).await;
    assert_eq!((switched.status.as_u16(), switched.header("location")), (307, "/ui/import"));
    let cookie = switched.header("set-cookie").split(';').next().unwrap();
    let preview = send_multipart(&node, cookie, "/ui/import", &kept).await;
    assert!(preview.status == 200 && ["a.csv", "1,035"].iter().all(|text| preview.text().contains(text)));
}

/// Sends a form, of which the last `missing` bytes never arrive, and hangs up once the node works on it.
async fn send_and_hang_up(node: &TestNode, path: &str, cookie: &str, form: &str, missing: usize) {
    let mut stream = TcpStream::connect(node.node.address).await.unwrap();
    let request = format!(
        "POST {path} HTTP/1.1\r\nHost: {}\r\nCookie: {cookie}\r\nContent-Type: application/x-www-form-urlencoded\r\n\
         Sec-Fetch-Site: same-origin\r\nContent-Length: {}\r\n\r\n{form}",
        node.node.address,
        form.len() + missing
    );
    stream.write_all(request.as_bytes()).await.unwrap();
    assert!(node.client().try_get("/api/v1/links").await);
}

#[tokio::test]
async fn an_invitation_is_accepted_whole_although_the_connection_is_cut() {
    let node = TestNode::start().await;
    let mut admin = Browser::in_new_team(&node.client(), &node.key, "shop").await;
    let token = admin.invite("new@example.com", "editor").await;
    let form = format!("token={token}&name=New&password={}", PASSWORD.replace(' ', "+"));
    send_and_hang_up(&node, "/ui/invitation", "", &form, 0).await;
    eventually("the account", || async { admin.open("/ui/people").await.text().contains(">New<") }).await;
    assert!(!is_open(&admin, &token).await);
    assert_eq!(admin.another().sign_in_as("new@example.com", PASSWORD).await.status, 303);
}

#[tokio::test]
async fn a_form_that_arrives_in_part_changes_nothing() {
    let node = TestNode::start().await;
    let browser = Browser::signed_in(&node.client(), &node.key).await;
    let csrf = browser.csrf().await;
    for (name, missing) in [("cut", 20), ("whole", 0)] {
        send_and_hang_up(&node, "/ui/keys", &browser.cookie, &format!("csrf={csrf}&scope=admin&name={name}"), missing)
            .await;
    }
    let keys = || async { node.client().get("/api/v1/keys").await.json()["keys"].take() };
    eventually("the key", || async { keys().await != json!([]) }).await;
    assert!(keys().await.as_array().unwrap().iter().all(|key| key["name"] == "whole"));
}
