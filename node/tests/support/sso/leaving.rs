//! What ends the rights of people from single sign-on, and what the settings mean for teams and passwords.

use serde_json::json;

use super::rights;
use super::site::{ADMIN_KEY, Site, person};
use crate::support::Browser;
use crate::support::people::{PASSWORD, audited, between, boxes, make_key, number_of, token, works};

/// The path of the first person whom this search finds.
async fn find(operator: &Browser, search: &str) -> String {
    let found = operator.open(&format!("/ui/people/all?q={search}")).await;
    let (before, _) = found.text().split_once("\" dir=\"auto\">").unwrap_or_else(|| panic!("{found:?}"));
    before.rsplit('"').next().unwrap().to_owned()
}

pub(super) async fn a_refusal_ends_all_rights(site: &Site) {
    const WHO: &str = "boss@example.org (single sign-on)";
    let admitted = person("boss@example.org", &["/agency", "/it"]);
    let mut session = site.sign_in("boss", &admitted).await;
    assert_eq!(audited(&site.admin, 2).await[0], format!("{WHO} person.role {WHO} is operator, as the provider says"));
    let shown = session.submit_and_follow("/ui/people", &[("address", "ally@example.org"), ("role", "operator")]).await;
    let end = between(&shown, "until your session ends at ", '.');
    let hours =
        (0..=1).map(|late| (jiff::Timestamp::now() + jiff::SignedDuration::from_mins(720 - late)).strftime("%H:%M"));
    assert!(hours.map(|time| time.to_string()).any(|time| end.starts_with(&time)), "{end}");
    make_key(&mut session, "spare", "links:read").await;
    let master = make_key(&mut session, "master", "admin").await;

    let answer = site.try_sign_in("boss", &person("boss@example.org", &[])).await;
    site.refused(&answer, 403, "This account has no access", "neither sso.domains nor sso.groups").await;
    assert!(audited(&site.admin, 1).await[0].starts_with(&format!("{WHO} person.refuse {WHO} has lost all roles")));
    assert!(!session.is_signed_in().await && !works(&site.admin, &master).await);
    assert_eq!(session.another().accept(&token(&shown), "Ally", PASSWORD).await.status, 404);
    let operator = Browser::signed_in(&site.admin, ADMIN_KEY).await;
    let page = operator.open(&find(&operator, "boss").await).await;
    assert!(page.text().contains("No role") && boxes(&page)[0].0 == "spare", "{page:?}");

    let mut again = site.sign_in("boss", &admitted).await;
    assert_eq!(rights(&mut again).await, [true, true, true]);
    let keys = [make_key(&mut again, "reader", "links:read").await, make_key(&mut again, "master", "admin").await];
    assert!(!session.is_signed_in().await, "the old session stays over");
    site.sign_in("boss", &person("boss@example.org", &["/agency"])).await;
    assert_eq!(
        audited(&site.admin, 1).await,
        [format!("{WHO} person.role {WHO} is no longer operator, as the provider says")]
    );
    assert_eq!([works(&site.admin, &keys[0]).await, works(&site.admin, &keys[1]).await], [true, false]);
}

pub(super) async fn a_removed_person_is_erased_and_stays_out(site: &Site) {
    let mut leaver = person("leaver@example.com", &[]);
    leaver["claims"]["name"] = json!("The Leaver");
    let session = site.sign_in("subject", &leaver).await;
    let mut operator = Browser::signed_in(&site.admin, ADMIN_KEY).await;
    let page = find(&operator, "leaver").await;
    let with_password = operator.add("leaver@example.com", "editor").await;
    let older = Browser::in_new_team(&site.admin, ADMIN_KEY, "Other").await.invite("leaver@example.com", "admin").await;
    let [(name, account)] = &boxes(&operator.open(&page).await)[..] else { panic!("there is one other account") };
    assert_eq!(name, "leaver");
    operator.submit(&page, &[("do", "remove-everywhere"), ("end", account)]).await;
    assert!(!session.is_signed_in().await && !with_password.is_signed_in().await);
    assert_eq!(session.another().accept(&older, "Back", PASSWORD).await.status, 404);

    let answer = site.try_sign_in("subject", &leaver).await;
    site.refused(&answer, 403, "You were removed from this site", "was removed").await;
    for path in ["/ui/people/all", &page] {
        assert!(!operator.open(path).await.text().to_lowercase().contains("leaver"), "{path}");
    }
    assert_eq!(find(&operator, &between(&answer, "They find you as “", '”').replace(' ', "+")).await, page);
    operator.submit(&page, &[("do", "readmit")]).await;
    assert_eq!(rights(&mut site.sign_in("subject", &leaver).await).await, [true, false, false]);
}

pub(super) async fn a_team_is_renamed_once_the_rules_use_its_number(site: &mut Site) {
    let mut operator = Browser::signed_in(&site.admin, ADMIN_KEY).await;
    let number = number_of(&operator, "Marketing").await;
    let (page, rename) = (format!("/ui/teams/{number}"), [("do", "rename"), ("name", "Growth")]);
    let refused = operator.submit(&page, &rename).await;
    assert!(refused.status == 409 && refused.text().contains(&format!("write #{number} in its place")), "{refused:?}");

    let (team, rule) = (format!("#{number}"), format!("/writers=#{number}:editor"));
    site.restart(&[("STINT_SSO__DEFAULT_TEAM", &team), ("STINT_SSO__ROLES", &rule)]).await;
    let mut operator = operator.on(&site.admin);
    assert_eq!(operator.submit(&page, &rename).await.status, 303);
    let mut writer = site.sign_in("writer", &person("writer@example.com", &["/writers"])).await;
    assert_eq!(rights(&mut writer).await, [true, true, false]);
    assert!(writer.open("/").await.text().contains("Growth</bdi>"));
    assert!(operator.submit(&page, &[("do", "remove")]).await.text().contains("Single sign-on gives roles"));
    assert_eq!(operator.submit(&page, &[("do", "rename"), ("name", "Marketing")]).await.status, 303);
}

pub(super) async fn a_setting_switches_passwords_off(site: &mut Site) {
    let mut operator = Browser::signed_in(&site.admin, ADMIN_KEY).await;
    let (person_with_password, invitation) =
        (operator.add("old@example.com", "admin").await, operator.invite("new@example.com", "admin").await);
    site.restart(&[("STINT_SSO__ONLY", "true")]).await;
    let mut browser = person_with_password.on(&site.admin);
    assert!(!browser.is_signed_in().await);
    let login = browser.open("/login").await;
    assert!(
        login.text().contains("Sign in with Example ID") && !login.text().contains("type=\"password\""),
        "{login:?}"
    );
    let refused = browser.sign_in_as("old@example.com", PASSWORD).await;
    assert!(refused.status == 403 && refused.text().contains("only single sign-on"), "{refused:?}");
    assert_eq!(browser.accept(&invitation, "New", PASSWORD).await.status, 404);

    let mut operator = Browser::signed_in(&site.admin, ADMIN_KEY).await;
    assert!(!operator.open("/ui/people").await.text().contains("Invite somebody"));
    assert_eq!(operator.submit("/ui/people", &[("address", "a@example.com"), ("role", "viewer")]).await.status, 403);
    assert!(site.sign_in("writer", &person("writer@example.com", &[])).await.is_signed_in().await);
}
