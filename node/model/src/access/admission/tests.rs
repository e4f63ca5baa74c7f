//! Who is admitted by single sign-on, and with which roles.

use serde_json::{Value, json};

use super::*;
use crate::access::claims::GOOGLE;

fn rules() -> Admission {
    Admission {
        domains: vec!["example.com".to_owned()],
        groups: vec!["/agency".to_owned()],
        groups_claim: "groups".to_owned(),
        default_role: Some(("Everybody".parse().unwrap(), Role::Viewer)),
        roles: ["leads=Sales:admin", "sales=Sales:editor", "sales=Everybody:editor"]
            .map(|it| it.parse().unwrap())
            .into(),
        operator_groups: vec!["it".to_owned()],
    }
}

fn claims(sources: &[Value]) -> Claims {
    let sources = sources.iter().map(|source| source.as_object().unwrap().clone()).collect();
    Claims { issuer: "https://id.example.com".to_owned(), subject: "17".to_owned(), sources }
}

fn refusal(token: Value) -> Option<NotAdmitted> {
    rules().decide(&claims(&[token])).err()
}

#[test]
fn only_a_verified_address_in_exactly_a_listed_domain_admits() {
    assert_eq!(refusal(json!({ "email": "a@Example.COM", "email_verified": true })), None);
    for other in ["a@sub.example.com", "a@notexample.com", "a@example.com.org", "a@example.com@b.org", "example.com"] {
        assert_eq!(refusal(json!({ "email": other, "email_verified": true })), Some(NotAdmitted::NotListed), "{other}");
    }
    for claim in ["email_verified", "xms_edov"] {
        for yes in [json!(true), json!("true"), json!("True"), json!("1")] {
            assert_eq!(refusal(json!({ "email": "a@example.com", claim: yes })), None);
        }
        for no in [json!(false), json!("false"), json!("0"), json!(""), json!(null)] {
            assert_eq!(refusal(json!({ "email": "a@example.com", claim: no })), Some(NotAdmitted::Unverified));
        }
    }
    assert_eq!(refusal(json!({ "email": "a@example.com" })), Some(NotAdmitted::Unverified));
    let user_name = json!({ "preferred_username": "a@example.com", "email_verified": true });
    assert_eq!(refusal(user_name), Some(NotAdmitted::NotListed));
}

#[test]
fn the_verification_of_one_address_does_not_count_for_another() {
    let both = claims(&[json!({ "email": "a@example.com" }), json!({ "email": "a@b.org", "email_verified": true })]);
    assert_eq!(rules().decide(&both), Err(NotAdmitted::NotListed));
}

#[test]
fn a_private_google_account_with_a_company_address_is_not_admitted() {
    let decide = |token| rules().decide(&Claims { issuer: GOOGLE.to_owned(), ..claims(&[token]) }).err();
    assert_eq!(decide(json!({ "email": "a@example.com", "email_verified": true })), Some(NotAdmitted::Unverified));
    assert_eq!(decide(json!({ "email": "a@example.com", "email_verified": true, "hd": "example.com" })), None);
}

#[test]
fn only_listed_groups_admit_and_those_with_roles_do_not() {
    assert_eq!(refusal(json!({ "email": "a@b.org", "groups": ["/agency"] })), None);
    assert_eq!(refusal(json!({ "preferred_username": "a@b.org", "groups": "/agency" })), None);
    assert_eq!(refusal(json!({ "preferred_username": "a", "groups": "/agency" })), Some(NotAdmitted::NoAddress));
    let others = json!({ "groups": ["agency", "/Agency", "/agency/interns", "leads", "it", 7] });
    assert_eq!(refusal(others), Some(NotAdmitted::NotListed));
}

#[test]
fn the_highest_role_in_each_team_counts() {
    let member =
        |groups: &[&str]| claims(&[json!({ "email": "a@example.com", "email_verified": true, "groups": groups })]);
    let role = |team: &str, role| (team.parse::<Title>().unwrap(), role);
    let roles = vec![role("Everybody", Role::Editor), role("Sales", Role::TeamAdmin)];
    assert_eq!(rules().decide(&member(&["sales", "leads"])), Ok(Rights { roles, is_operator: false }));
    let roles = vec![role("Everybody", Role::Viewer)];
    assert_eq!(rules().decide(&member(&["it"])), Ok(Rights { roles, is_operator: true }));
    assert_eq!(Admission { default_role: None, ..rules() }.decide(&member(&[])), Err(NotAdmitted::NoTeam));
}

#[test]
fn groups_are_found_in_nested_claims_and_in_claims_with_dots() {
    let found = claims(&[json!({
        "realm_access": { "roles": ["a"] },
        "resource_access": { "sho.rt": { "roles": ["b"] } },
        "https://example.com/groups": ["c"],
    })]);
    assert_eq!(found.groups("realm_access.roles"), Some(vec!["a"]));
    assert_eq!(found.groups("resource_access.sho.rt.roles"), Some(vec!["b"]));
    assert_eq!(found.groups("https://example.com/groups"), Some(vec!["c"]));
    assert_eq!(found.groups("realm_access.groups"), None);
}

#[test]
fn the_keys_of_an_object_are_groups_only_if_somebody_grants_them() {
    let found = claims(&[json!({ "roles": { "a": { "17": "example.com" }, "b": {}, "c": false, "d": null } })]);
    assert_eq!(found.groups("roles"), Some(vec!["a"]));
}

#[test]
fn groups_that_were_left_out_refuse_only_if_a_rule_needs_them() {
    let token = json!({ "email": "a@example.com", "xms_edov": true, "_claim_names": { "groups": "src1" } });
    assert_eq!(refusal(token.clone()), Some(NotAdmitted::TooManyGroups));
    let by_domain = Admission { groups: Vec::new(), roles: Vec::new(), operator_groups: Vec::new(), ..rules() };
    assert!(by_domain.decide(&claims(&[token])).is_ok());
}

#[test]
fn the_userinfo_endpoint_is_asked_only_for_what_the_rules_need() {
    let needs_more = |token| rules().needs_more_than(&claims(&[token]));
    assert!(!needs_more(json!({ "email": "a@example.com", "email_verified": true, "groups": [] })));
    assert!(needs_more(json!({ "email": "a@example.com", "email_verified": true })));
    assert!(needs_more(json!({ "email": "a@example.com", "groups": [] })));
}

#[test]
fn every_account_has_a_name_that_can_be_stored() {
    let name = |token| claims(&[token]).name().as_str().to_owned();
    assert_eq!(name(json!({ "name": " Editor ", "email": "a@example.com" })), "Editor");
    assert_eq!(name(json!({ "name": "a\0b", "email": "a@example.com" })), "a@example.com");
    assert_eq!(name(json!({ "name": "", "preferred_username": "editor" })), "editor");
    assert_eq!(name(json!({ "name": 5 })), "17");
    assert!(name(json!({ "name": "é".repeat(999) })).parse::<Title>().is_ok());
}

#[test]
fn a_rule_is_split_from_the_right() {
    let rule: GroupRole = "cn=a:b = Sales: North : admin".parse().unwrap();
    assert_eq!(rule.to_string(), "cn=a:b=Sales: North:admin");
    for wrong in ["sales", "sales=Sales", "sales=Sales:owner", "=Sales:editor", "sales=:editor"] {
        assert!(wrong.parse::<GroupRole>().is_err(), "{wrong}");
    }
}
