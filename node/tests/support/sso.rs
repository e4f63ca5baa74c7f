//! The checks of single sign-on. `it` runs them against the provider in `stint_testbed`, and `interop` against
//! django-oauth-toolkit. A provider has one plan at a time, so the checks run in turn.

mod leaving;
pub(crate) mod site;

use serde_json::{Value, json};
use site::{Return, SECRET, Site, person};

use super::{Browser, eventually, in_parallel};

const INVALID: &str = "This sign-in is no longer valid";
const UNCONFIRMED: &str = "We couldn’t confirm who you are";
const UNAVAILABLE: &str = "Single sign-on isn’t available";
const DISCOVERY: &str = "/o/.well-known/openid-configuration";

/// Runs all checks. The last one needs the provider to stop.
pub(crate) async fn check_everything(mut site: Site, stop_provider: impl AsyncFnOnce()) {
    the_provider_is_discovered_once_and_only_for_a_sign_in(&site).await;
    roles_follow_the_groups_at_each_sign_in(&site).await;
    a_person_is_known_by_subject_and_not_by_address(&site).await;
    leaving::a_refusal_ends_all_rights(&site).await;
    leaving::a_removed_person_is_erased_and_stays_out(&site).await;
    leaving::a_team_is_renamed_once_the_rules_use_its_number(&mut site).await;
    leaving::a_setting_switches_passwords_off(&mut site).await;
    roles_can_be_the_keys_of_an_object(&mut site).await;
    only_a_verified_domain_or_a_group_admits(&site).await;
    claims_can_be_texts_or_come_from_the_userinfo_endpoint(&site).await;
    a_token_that_fails_any_check_is_refused(&site).await;
    a_callback_works_once_and_only_in_its_own_browser(&site).await;
    a_new_key_of_the_provider_is_fetched(&site).await;
    another_process_finishes_a_sign_in_and_can_send_the_secret_in_the_form(&mut site).await;
    a_wrong_secret_is_named_and_codes_count_as_guesses(&mut site).await;
    a_provider_that_is_down_blocks_only_new_sign_ins(&mut site, stop_provider).await;
    let log = site.whole_log().await;
    assert!(!log.contains(SECRET) && !log.contains("eyJ"), "a secret or a token is in the log");
}

pub(crate) fn editor() -> Value {
    person("editor@example.com", &["/writers"])
}

/// Adds an entry to `plan`, the JSON that tells the test provider how to behave.
fn with(mut plan: Value, name: &str, value: Value) -> Value {
    plan[name] = value;
    plan
}

async fn the_provider_is_discovered_once_and_only_for_a_sign_in(site: &Site) {
    assert!(site.open("/login", "").await.text().contains("Sign in with Example ID"));
    assert_eq!(site.plan(&json!({})).await[DISCOVERY], Value::Null);
    let answers = in_parallel(20, 0..40, |_| site.open("/ui/sso", "")).await;
    assert!(answers.iter().all(|answer| answer.header("location").contains("code_challenge_method=S256")));
    assert_eq!(site.plan(&json!({})).await, json!({ DISCOVERY: 1, "/o/.well-known/jwks.json": 1 }));
    let elsewhere = site.admin.with_key(None).get_with("/ui/sso?next=/ui/ids", &[("host", "other.example")]).await;
    assert_eq!(elsewhere.header("location"), format!("{}/ui/sso?next=%2Fui%2Fids&moved=yes", site.url));
}

/// Whether the person can read links, create them, and operate the site.
async fn rights(browser: &mut Browser) -> [bool; 3] {
    let created = browser.submit("/ui/shorten", &[("url", "https://example.com/fair")]).await;
    let (links, cluster) = (browser.open("/ui/links").await, browser.open("/ui/cluster").await);
    [links.status == 200, created.status.as_u16() < 400, cluster.status == 200]
}

async fn roles_follow_the_groups_at_each_sign_in(site: &Site) {
    for (groups, expected) in [
        (&["/it"][..], [true, true, true]),
        (&["/writers", "/other"], [true, true, false]),
        (&[], [true, false, false]),
    ] {
        let mut browser = site.sign_in("colleague", &person("colleague@example.com", groups)).await;
        assert_eq!(rights(&mut browser).await, expected, "{groups:?}");
    }
}

async fn a_person_is_known_by_subject_and_not_by_address(site: &Site) {
    let before = site.sign_in("renamed", &person("before@example.com", &["/it"])).await;
    site.sign_in("renamed", &person("after@example.com", &["/it"])).await;
    let people = before.open("/ui/people").await;
    assert!(people.text().contains("after@example.com") && !people.text().contains("before@example.com"), "{people:?}");
    let mut successor = site.sign_in("successor", &person("after@example.com", &[])).await;
    assert_eq!(rights(&mut successor).await, [true, false, false]);
    assert_eq!(before.open("/ui/cluster").await.status, 200, "the first person has kept their rights");
}

/// Zitadel sends roles as the keys of an object, and by default only from the userinfo endpoint.
async fn roles_can_be_the_keys_of_an_object(site: &mut Site) {
    const CLAIM: &str = "urn:zitadel:iam:org:project:2231:roles";
    site.restart(&[("STINT_SSO__GROUPS_CLAIM", CLAIM)]).await;
    let roles = json!({ "/writers": { "2232": "example.com" }, "other": { "2232": "example.com" } });
    let plan = json!({ "userinfo": { "email": "keys@example.com", "email_verified": true, CLAIM: roles } });
    assert_eq!(rights(&mut site.sign_in("keys", &plan).await).await, [true, true, false]);
    site.restart(&[]).await;
}

async fn only_a_verified_domain_or_a_group_admits(site: &Site) {
    let unverified = json!({ "claims": { "email": "new@example.com", "email_verified": false } });
    let answer = site.try_sign_in("new", &unverified).await;
    site.refused(&answer, 403, "Your address isn’t verified", "has not verified the address").await;
    assert!(answer.text().contains("Authentik") && site.last_refusal().contains("email_verified: false"));
    let answer = site.try_sign_in("guest", &person("&lt.guest@example.org", &["/writers", "/it"])).await;
    site.refused(&answer, 403, "This account has no access", "neither sso.domains nor sso.groups").await;
    assert!(!answer.text().contains("&lt.") && answer.header("referrer-policy") == "no-referrer");
    assert!(["guest@example.org", "/writers"].iter().all(|fact| site.last_refusal().contains(fact)));
    site.sign_in("guest", &person("guest@example.org", &["/agency"])).await;
}

async fn claims_can_be_texts_or_come_from_the_userinfo_endpoint(site: &Site) {
    let token = json!({ "email_verified": "true", "updated_at": "2026-01-01T00:00:00Z", "aud": ["wiki", "stint"], "azp": "stint" });
    site.sign_in("editor", &with(editor(), "token", token)).await;
    assert_eq!(site.plan(&json!({})).await["/o/userinfo/"], Value::Null);
    let mut plan = json!({ "userinfo": editor()["claims"] });
    assert_eq!(rights(&mut site.sign_in("editor", &plan).await).await, [true, true, false]);
    plan["userinfo"]["sub"] = "somebody else".into();
    site.refused(&site.try_sign_in("editor", &plan).await, 403, UNCONFIRMED, "another subject").await;
}

async fn a_token_that_fails_any_check_is_refused(site: &Site) {
    for (name, fault, reason) in [
        ("token", json!({ "nonce": "another" }), "the nonce of another sign-in"),
        ("token", json!({ "iss": "https://id.example.org" }), "has the issuer"),
        ("token", json!({ "aud": "wiki" }), "has the audience"),
        ("token", json!({ "exp": 1_700_000_000 }), "has expired"),
        ("token", json!({ "aud": ["wiki", "stint"], "azp": "wiki" }), "has the audience"),
        ("signature", json!("foreign"), "fits none of the provider's keys"),
        ("signature", json!("none"), "none"),
        ("signature", json!("secret"), "HS256"),
    ] {
        site.refused(&site.try_sign_in("editor", &with(editor(), name, fault)).await, 403, UNCONFIRMED, reason).await;
    }
}

async fn a_callback_works_once_and_only_in_its_own_browser(site: &Site) {
    site.plan(&editor()).await;
    let (own, other) = (site.visit_provider("editor").await, site.visit_provider("editor").await);
    let parameter = |back: &Return, name: &str| {
        back.path.split(['?', '&']).find_map(|pair| pair.strip_prefix(name)?.strip_prefix('=')).unwrap().to_owned()
    };
    let (code, state) = (parameter(&own, "code"), parameter(&own, "state"));
    for (query, cookie, status, title, reason) in [
        (format!("code={code}&state={state}"), "", 400, INVALID, "no cookie"),
        (format!("code={code}&state={state}"), &other.cookie, 400, INVALID, "the state belongs to another"),
        (format!("code={code}"), &own.cookie, 400, INVALID, "the state belongs to another"),
        (format!("error=access_denied&state={state}"), &own.cookie, 403, "You weren’t signed in", "access_denied"),
        (format!("code={code}&state={state}&iss=https://id.example.org"), &own.cookie, 403, UNCONFIRMED, "came back"),
    ] {
        site.refused(&site.open(&format!("/ui/sso/callback?{query}"), cookie).await, status, title, reason).await;
    }
    assert_eq!(site.plan(&editor()).await["/o/token/"], Value::Null, "the provider wasn't asked");
    // PKCE: an authorization code doesn't work for another sign-in attempt.
    let swapped = Return { path: other.path.replace(&parameter(&other, "code"), &code), ..other.clone() };
    site.refused(&site.arrive(&swapped).await, 400, INVALID, "invalid_grant").await;
    let path = format!("/ui/sso/callback?code={code}&state={state}&iss={}/o/", site.provider_url);
    site.admitted(&site.open(&path, &format!("city=Zürich; {}", own.cookie)).await);
    site.refused(&site.arrive(&own).await, 400, INVALID, "invalid_grant").await;
    let log = site.whole_log().await;
    assert!(!log.contains(&code) && !log.contains(&state));
}

async fn a_new_key_of_the_provider_is_fetched(site: &Site) {
    site.plan(&with(editor(), "rotate", true.into())).await;
    // Retry, because the node doesn't fetch the provider's keys again right after a fetch.
    eventually("the new key is accepted", || async {
        site.arrive(&site.visit_provider("editor").await).await.status == 303
    })
    .await;
    assert_eq!(site.plan(&editor()).await["/o/.well-known/jwks.json"], 1);
}

async fn another_process_finishes_a_sign_in_and_can_send_the_secret_in_the_form(site: &mut Site) {
    site.plan(&with(editor(), "only_post", true.into())).await;
    let back = site.visit_provider("editor").await;
    site.restart(&[]).await;
    site.admitted(&site.arrive(&back).await);
}

async fn a_wrong_secret_is_named_and_codes_count_as_guesses(site: &mut Site) {
    site.restart(&[("STINT_SSO__CLIENT_SECRET", "outdated"), ("STINT_HTTP__LIMITS__GUESS", "3/1h")]).await;
    site.plan(&editor()).await;
    let back = site.visit_provider("editor").await;
    site.refused(&site.arrive(&back).await, 403, UNCONFIRMED, "sso.client_secret").await;
    let statuses = in_parallel(1, 0..4, |_| async { site.arrive(&back).await.status.as_u16() }).await;
    assert_eq!(statuses, [403, 403, 429, 429]);
    assert_eq!(site.plan(&editor()).await["/o/token/"], 3);
}

async fn a_provider_that_is_down_blocks_only_new_sign_ins(site: &mut Site, stop_provider: impl AsyncFnOnce()) {
    site.plan(&json!({ "down": true })).await;
    site.restart(&[]).await;
    let began = tokio::time::Instant::now();
    for answer in in_parallel(4, 0..20, |_| site.open("/ui/sso", "")).await {
        site.refused(&answer, 503, UNAVAILABLE, "answered 503").await;
    }
    let finding = site.admin.get("/api/v1/diagnosis").await.json()["findings"][0].to_string();
    assert!(finding.contains("requests fail for GET /ui/sso") && finding.contains("answered 503"), "{finding}");
    let fetches = site.plan(&editor()).await[DISCOVERY].as_u64().unwrap();
    assert!(fetches <= 1 + began.elapsed().as_secs() / 2, "a failure is remembered for 2 s: {fetches} requests");
    eventually("the provider is used again", || async { site.open("/ui/sso", "").await.status == 303 }).await;
    let (mut browser, back) = (site.sign_in("editor", &editor()).await, site.visit_provider("editor").await);
    stop_provider().await;
    site.refused(&site.arrive(&back).await, 503, UNAVAILABLE, "/o/token/").await;
    assert_eq!(rights(&mut browser).await, [true, true, false]);
    assert_eq!(site.admin.get("/api/v1/links").await.status, 200);
    assert!(site.admin_port.try_get("/readyz").await);
}
