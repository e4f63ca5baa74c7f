//! People: they join by invitation, sign in with a password, work in teams, and are removed.

mod escalation;
mod guessing;
mod keys;
mod leavers;
mod property;
mod teams;

use serde_json::json;

use crate::support::fleet::Fleet;
use crate::support::people::{PASSWORD, between, token};
use crate::support::{Browser, Client, Response, TestNode, eventually, in_parallel};

#[track_caller]
fn says(page: &Response, status: u16, text: &str) {
    assert!(page.status == status && page.text().contains(text), "expected {status} and {text:?}: {page:?}");
}

async fn creates(browser: &mut Browser) -> bool {
    browser
        .submit("/ui/shorten", &[("url", "https://example.com/")])
        .await
        .header("location")
        .starts_with("/ui/links?made=")
}

/// Opening an invitation, or submitting its form with a mistake, doesn't use it up. It can be accepted exactly once.
async fn join_once(client: &Client, key: &str) {
    let mut operator = Browser::in_new_team(client, key, "shop").await;
    let shown =
        operator.submit_and_follow("/ui/people", &[("address", " Editor@Example.com"), ("role", "editor")]).await;
    let (token, mut invited) = (token(&shown), operator.another());
    assert!(shown.header("set-cookie").starts_with("stint_note=; Path=/ui/people; Max-Age=0"), "{shown:?}");
    let list = operator.open("/ui/people").await;
    assert!(list.text().contains("editor@example.com") && !list.text().contains(&token), "{list:?}");
    for _ in 0..2 {
        let page = invited.open(&format!("/ui/invitation?token={token}")).await;
        says(&page, 200, "<bdi>shop</bdi>");
        assert_eq!(page.header("referrer-policy"), "strict-origin");
    }
    says(&invited.accept(&token, " ", PASSWORD).await, 422, "Enter a name");
    for password in ["eleven char", &"x".repeat(301)] {
        let refused = invited.accept(&token, "The Editor", password).await;
        says(&refused, 422, "Use 12 to 300 characters");
        assert!(refused.text().contains("value=\"The Editor\"") && !refused.text().contains(password));
    }
    let accept = async |_| invited.clone().accept(&token, "The Editor", PASSWORD).await.status.as_u16();
    let mut statuses = in_parallel(2, 0..2, accept).await;
    statuses.sort_unstable();
    assert_eq!(statuses, [303, 404]);
    says(&invited.open(&format!("/ui/invitation?token={token}")).await, 404, "This invitation doesn’t work");

    assert_eq!(invited.sign_in_as("EDITOR@example.com", PASSWORD).await.status, 303);
    assert!(creates(&mut invited).await);
    let links = operator.open("/api/v1/links").await.json();
    assert_eq!(links["links"].as_array().unwrap().len(), 1, "the link belongs to the team: {links}");
    let front = invited.open("/").await;
    assert!(["The Editor</bdi>", "shop</bdi>"].iter().all(|name| front.text().contains(name)), "{front:?}");

    let withdrawn = operator.invite("viewer@example.com", "viewer").await;
    says(
        &operator.submit_and_follow("/ui/people/withdraw", &[("address", "viewer@example.com")]).await,
        200,
        "withdrawn",
    );
    assert_eq!(invited.accept(&withdrawn, "Viewer", PASSWORD).await.status, 404);
    says(
        &operator.submit("/ui/people", &[("address", "a@b, c@d"), ("role", "viewer")]).await,
        422,
        "value=\"a@b, c@d\"",
    );
}

#[tokio::test]
async fn an_invitation_works_exactly_once() {
    let node = TestNode::start().await;
    join_once(&node.client(), &node.key).await;
}

#[tokio::test]
async fn a_fleet_keeps_the_same_rules_and_every_node_sees_a_change_within_seconds() {
    let fleet = Fleet::small(2).await;
    let (first, second, key) = (fleet.client(0), fleet.client(1), &fleet.nodes[0].key);
    join_once(&first, key).await;
    escalation::reset_only_what_is_governed(&first, key).await;
    escalation::end_invitations_with_their_right(&first, key).await;
    keys::create_rotate_and_revoke(&first, key).await;
    leavers::end_what_is_ticked(&first, key).await;
    teams::rename_and_remove(&first, key).await;

    let mut operator = Browser::in_new_team(&first, key, "fleet").await;
    let mut here = operator.add("fleet@example.com", "editor").await;
    let (page, there) = (operator.page_of("fleet@example.com").await, here.on(&second));
    assert!(creates(&mut there.clone()).await);
    operator.submit(&page, &[("do", "role"), ("role", "viewer")]).await;
    assert!(!creates(&mut here).await);
    eventually("the new role", || async { !creates(&mut there.clone()).await }).await;

    assert_eq!(
        here.submit("/ui/account/password", &[("old", PASSWORD), ("new", "another password")]).await.status,
        303
    );
    assert!(here.on(&second).is_signed_in().await, "the new session works on the other node at once");
    eventually("the end of the old session", || async { !there.is_signed_in().await }).await;

    let there = here.on(&second);
    let reset = token(&operator.submit_and_follow(&page, &[("do", "reset")]).await);
    assert_eq!(here.accept(&reset, "", PASSWORD).await.status, 303);
    eventually("the end of the session before the reset", || async { !there.is_signed_in().await }).await;

    let there = here.on(&second);
    assert!(there.is_signed_in().await);
    operator.submit(&page, &[("do", "remove")]).await;
    let removed = tokio::time::Instant::now();
    assert!(!here.is_signed_in().await);
    eventually("the end of the session", || async { !there.is_signed_in().await }).await;
    assert!(removed.elapsed().as_secs() < 5);
    assert_eq!(here.sign_in_as("fleet@example.com", PASSWORD).await.status, 401);

    let written =
        [fleet.nodes[0].whole_log().await, fleet.nodes[0].admin_client().get("/metrics").await.text().to_owned()];
    assert!(written[0].contains("invitation.reset") && written[1].contains("/ui/invitation"), "{written:?}");
    assert!(written.iter().all(|text| !text.contains(&reset) && !text.contains(PASSWORD)));
}

#[tokio::test]
async fn wrong_passwords_and_unknown_addresses_get_one_answer_and_count_as_guesses() {
    let node = TestNode::start_with(&[("http.limits.guess", "4/1h")]).await;
    let mut browser = Browser::new(&node.client());
    let alone = browser.open("/login").await;
    assert!(alone.text().contains("name=\"key\"") && !alone.text().contains("name=\"address\""), "{alone:?}");
    let mut editor = Browser::signed_in(&node.client(), &node.key).await.add("known@example.com", "editor").await;
    says(&browser.open("/login").await, 200, "name=\"address\"");
    says(&browser.open("/login?with=key").await, 200, "name=\"key\"");
    let token =
        Browser::in_new_team(&node.client(), &node.key, "shop").await.invite("known@example.com", "viewer").await;

    let wrong = browser.sign_in_as("known@example.com", "the wrong password").await;
    says(&wrong, 401, "The address or the password is wrong");
    let unknown = browser.sign_in_as("other@example.com", PASSWORD).await;
    assert_eq!((unknown.status, unknown.text().replace("other@", "known@")), (wrong.status, wrong.text().to_owned()));
    says(&browser.accept(&token, "", "the wrong password").await, 422, "isn’t the password");
    let change = [("old", "the wrong password"), ("new", "another password")];
    says(&editor.submit("/ui/account/password", &change).await, 422, "isn’t your password");
    assert_eq!(browser.sign_in_as("known@example.com", "the fifth guess").await.status, 429);
    assert_eq!(browser.sign_in_as("known@example.com", PASSWORD).await.status, 429);
    assert_eq!(browser.accept(&token, "", PASSWORD).await.status, 429);
    assert_eq!(browser.submit("/login", &[("key", "a wrong key")]).await.status, 429);
    assert_eq!(browser.submit("/login", &[("key", &node.key)]).await.status, 303);
}

#[tokio::test]
async fn people_switch_between_their_teams_and_operators_to_any() {
    let node = TestNode::start_with(&[("http.limits.create", "3/1h")]).await;
    let mut shop = Browser::in_new_team(&node.client(), &node.key, "shop").await;
    let mut press = Browser::in_new_team(&node.client(), &node.key, "press").await;
    for name in ["Shop", "anonymous", " "] {
        assert_eq!(press.submit("/ui/teams", &[("name", name)]).await.status, 422, "{name}");
    }
    let in_shop = shop.add("both@example.com", "editor").await;
    let mut person = press.add("both@example.com", "viewer").await;
    let front = person.open("/").await;
    says(&front, 200, "Switch to <bdi>shop</bdi>");
    says(&person.submit("/ui/shorten", &[("url", "https://example.com/")]).await, 403, "Your role in this team");
    for team in ["0", "1", "99"] {
        assert_eq!(person.submit("/ui/teams/switch", &[("team", team)]).await.status, 403, "{team}");
    }
    let switched = person.submit("/ui/teams/switch", &[("team", between(&front, "name=\"team\" value=\"", '"'))]).await;
    assert_eq!(switched.header("location"), "/ui/links");
    let stale = [("url", "https://example.com/"), ("csrf", between(&front, "name=\"csrf\" value=\"", '"'))];
    says(&person.send("/ui/shorten", &[("sec-fetch-site", "same-origin")], &stale).await, 403, "Switch back");
    // The refused form has counted against the rate limit too.
    assert!(creates(&mut person).await && creates(&mut in_shop.clone()).await);
    assert_eq!(
        person.submit("/ui/shorten", &stale[..1]).await.status,
        429,
        "all sessions of a person share a rate limit"
    );
    assert_eq!(press.open("/api/v1/links").await.json()["links"], json!([]));

    let key = node.client().post("/api/v1/keys", &json!({ "name": "shop", "scopes": ["links:write"] })).await.json();
    let mut program = Browser::signed_in(&node.client(), key["key"].as_str().unwrap()).await;
    assert_eq!(program.submit("/ui/teams/switch", &[("team", "1")]).await.status, 403);

    press.submit(&press.page_of("both@example.com").await, &[("do", "remove")]).await;
    assert!(!person.is_signed_in().await);
    person.sign_in_as("both@example.com", PASSWORD).await;
    assert!(person.is_signed_in().await && !person.open("/").await.text().contains("press"));
}

#[tokio::test]
async fn people_change_their_own_name_and_password_and_the_audit_log_has_their_address() {
    let node = TestNode::start().await;
    let mut person = Browser::signed_in(&node.client(), &node.key).await.add("admin@example.com", "admin").await;
    let other_browser = person.clone();
    says(&person.submit("/ui/account", &[("name", "a\tb")]).await, 422, "Enter a name");
    person.submit("/ui/account", &[("name", "\"><script>")]).await;
    for path in ["/ui/account", "/ui/people", &person.page_of("admin@example.com").await] {
        let page = person.open(path).await;
        assert!(page.text().contains("script&") && !page.text().contains("<script>"), "{page:?}");
    }
    says(&person.submit("/ui/account/password", &[("old", PASSWORD), ("new", "short")]).await, 422, "Use 12 to 300");
    person.submit("/ui/account/password", &[("old", PASSWORD), ("new", "another password")]).await;
    assert!(person.is_signed_in().await && !other_browser.is_signed_in().await);
    assert_eq!(person.another().sign_in_as("admin@example.com", PASSWORD).await.status, 401);
    assert_eq!(person.another().sign_in_as("admin@example.com", "another password").await.status, 303);

    let log = node.client().get("/api/v1/audit").await.json();
    let entries = log["entries"].as_array().unwrap().iter().map(|it| format!("{} {}", it["key_name"], it["action"]));
    let expected = [
        r#""admin@example.com" "person.password""#,
        r#""admin@example.com" "person.rename""#,
        r#""admin@example.com" "invitation.accept""#,
        r#""admin" "invitation.create""#,
    ];
    assert_eq!(entries.collect::<Vec<_>>(), expected);
}

#[tokio::test]
async fn the_cookies_of_other_sites_can_have_any_bytes() {
    let node = TestNode::start().await;
    let session = Browser::signed_in(&node.client(), &node.key).await.cookie;
    // In UTF-8, and in Latin-1.
    for foreign in ["city=Zürich".as_bytes(), b"city=Z\xfcrich"] {
        let cookies = [foreign, session.as_bytes(), foreign].join(&b"; "[..]);
        let mut request = node.visitor().request(axum::http::Method::GET, "/ui/links", &[], axum::body::Body::empty());
        request.headers_mut().insert("cookie", cookies.try_into().unwrap());
        assert_eq!(node.visitor().send(request).await.status, 200);
    }
}

#[tokio::test]
async fn a_form_that_is_out_of_date_changes_nothing() {
    let node = TestNode::start().await;
    let mut operator = Browser::in_new_team(&node.client(), &node.key, "shop").await;
    let mut person = operator.add("person@example.com", "operator").await;
    let page = operator.page_of("person@example.com").await;
    let seen = async |browser: &Browser, path: &str| {
        between(&browser.open(path).await, "name=\"seen\" value=\"", '"').to_owned()
    };

    let old = seen(&operator, &page).await;
    assert_eq!(operator.submit(&page, &[("do", "role"), ("role", "viewer"), ("seen", &old)]).await.status, 303);
    for action in ["role", "remove"] {
        let refused = operator.submit(&page, &[("do", action), ("role", "operator"), ("seen", &old)]).await;
        says(&refused, 409, "Not saved");
        says(&refused, 409, "value=\"viewer\" required checked");
    }
    assert_eq!(person.open("/ui/teams").await.status, 403);

    let old = seen(&person, "/ui/account").await;
    assert_eq!(person.submit("/ui/account", &[("name", "First"), ("seen", &old)]).await.status, 303);
    says(&person.submit("/ui/account", &[("name", "Second"), ("seen", &old)]).await, 409, "<dd><bdi>First</bdi>");

    let keys = operator.submit_and_follow("/ui/keys", &[("name", "mail"), ("scope", "links:read")]).await;
    let key = format!("/ui/keys/{}", between(&keys, "href=\"/ui/keys/", '"'));
    let old = seen(&operator, &key).await;
    assert_eq!(operator.submit(&key, &[("do", "rotate"), ("seen", &old)]).await.status, 303);
    says(&operator.submit(&key, &[("do", "rotate"), ("seen", &old)]).await, 409, "was rotated since");
    assert_eq!(operator.open("/ui/keys").await.text().matches("href=\"/ui/keys/").count(), 2);

    // The rotated key is on its last day now.
    let old = seen(&operator, &key).await;
    assert_eq!(operator.submit(&key, &[("do", "rotate"), ("seen", &old)]).await.status, 303);
    says(&operator.submit(&key, &[("do", "rotate"), ("seen", &old)]).await, 409, "was rotated since");
}

#[tokio::test]
async fn the_last_admin_is_warned_before_giving_up_the_role() {
    let node = TestNode::start().await;
    let mut operator = Browser::in_new_team(&node.client(), &node.key, "shop").await;
    let mut first = operator.add("first@example.com", "admin").await;
    let own = first.page_of("first@example.com").await;
    for fields in [&[("do", "remove")][..], &[("do", "role"), ("role", "editor")]] {
        says(&first.submit(&own, fields).await, 409, "You are the last admin of this team");
    }
    let mut second = first.add("second@example.com", "admin").await;
    assert_eq!(first.submit(&own, &[("do", "role"), ("role", "editor")]).await.status, 303);
    assert_eq!(first.open("/ui/people").await.status, 403);

    let own = second.page_of("second@example.com").await;
    operator.submit(&own, &[("do", "role"), ("role", "operator")]).await;
    says(&second.submit(&own, &[("do", "role"), ("role", "admin")]).await, 409, "You are the last operator");
    assert_eq!(second.submit(&own, &[("do", "remove"), ("confirmed", "yes")]).await.status, 303);
    assert!(!second.is_signed_in().await);
}

#[tokio::test]
async fn a_lower_role_ends_a_live_stream_and_an_import() {
    use axum::body::Body;
    use axum::http::Method;
    use futures_util::StreamExt as _;
    use http_body_util::BodyExt as _;

    let node = TestNode::start().await;
    let (client, mut operator) = (node.visitor(), Browser::in_new_team(&node.client(), &node.key, "shop").await);
    let person = operator.add("operator@example.com", "operator").await;
    let headers = [
        ("cookie", person.cookie.as_str()),
        ("sec-fetch-site", "same-origin"),
        ("content-type", "application/x-ndjson"),
    ];
    let live = client.begin(client.request(Method::GET, "/api/v1/stats/live?owner=all", &headers, Body::empty())).await;
    assert_eq!(live.status(), 200);

    let (rows, received) = tokio::sync::mpsc::channel::<String>(2);
    let body = futures_util::stream::unfold(received, async |mut received| Some((received.recv().await?, received)));
    let body = Body::from_stream(body.map(Ok::<_, std::io::Error>));
    let row = |alias: &str| format!("{}\n", json!({ "url": "https://example.com/", "alias": alias }));
    rows.send(row("before")).await.unwrap();
    let import = client.send(client.request(Method::POST, "/api/v1/links/bulk", &headers, body));
    let demote = async {
        eventually("the first link", || async { client.get("/before").await.status == 302 }).await;
        operator.submit(&operator.page_of("operator@example.com").await, &[("do", "role"), ("role", "viewer")]).await;
        rows.send(row("after")).await.unwrap();
        drop(rows);
    };
    let (answer, ()) = tokio::join!(import, demote);
    assert!(answer.text().contains("your role has changed"), "{answer:?}");
    assert_eq!(client.get("/after").await.status, 404);
    tokio::time::timeout(crate::support::DEADLINE, live.into_body().collect()).await.expect("the stream ends").unwrap();
}

#[tokio::test]
async fn signing_out_ends_all_sessions_of_that_person_on_all_nodes() {
    let fleet = Fleet::small(2).await;
    let mut operator = Browser::signed_in(&fleet.client(0), &fleet.nodes[0].key).await;
    let mut laptop = operator.add("editor@example.com", "editor").await;
    let colleague = operator.add("colleague@example.com", "editor").await;
    let mut phone = Browser::new(&fleet.client(1));
    assert_eq!(phone.sign_in_as("editor@example.com", PASSWORD).await.status, 303);
    let copy = laptop.clone();
    says(&laptop.open("/ui/links").await, 200, "Sign out everywhere");
    assert_eq!(laptop.submit("/logout", &[]).await.status, 303);
    assert!(!copy.is_signed_in().await);
    eventually("the other node ends the session", async || !phone.is_signed_in().await).await;
    assert!(colleague.is_signed_in().await);

    assert_eq!(laptop.sign_in_as("editor@example.com", PASSWORD).await.status, 303);
    assert!(laptop.is_signed_in().await);
    fleet.primary.execute_on("stint", "ALTER TABLE people ADD CHECK (false) NOT VALID");
    says(&laptop.submit("/logout", &[]).await, 503, "signed out only in this browser");
    assert!(!laptop.is_signed_in().await);
}
