//! The rules of the section `sso`.

use super::Case;

const VALID: &str = r#"[sso]
issuer = "https://id.example.com/"
client_id = "stint"
client_secret = "a secret of the client"
domains = ["example.com"]
default_team = "Everybody"
"#;

#[test]
fn variables_set_the_rules_and_a_file_the_secret_which_is_never_shown() {
    let environment = &[
        ("STINT_SSO__CLIENT_SECRET_FILE", "/run/secrets/sso"),
        ("STINT_SSO__ROLES", "/sales=Sales:editor, /sales/leads=Sales:admin"),
    ];
    let files = &[("/run/secrets/sso", "from the file\n")];
    let loaded = Case { file: Some(VALID), files, environment, ..Case::default() }.load();
    assert_eq!(loaded.config.sso.client_secret.as_ref().unwrap().expose(), "from the file");
    let shown = loaded.show();
    assert!(shown.contains(r#"roles = ["/sales=Sales:editor", "/sales/leads=Sales:admin"]"#), "{shown}");
    assert!(!format!("{shown}{loaded:?}").contains("from the file"));
}

#[test]
fn settings_that_are_unsafe_or_incomplete_are_refused() {
    for (key, value, expected) in [
        ("sso.domains", "", "to say who may sign in"),
        ("sso.domains", "*", "is not a domain"),
        ("sso.domains", "@example.com", "is not a domain"),
        ("sso.domains", "example.com,GMail.com", "everybody can get an address"),
        ("sso.groups", "*", "no wildcards"),
        ("sso.issuer", "", "is missing"),
        ("sso.issuer", "http://id.example.com", "must begin with https://"),
        ("sso.issuer", "https://id.example.com/.well-known/openid-configuration", "must end before"),
        ("sso.issuer", "https://login.microsoftonline.com/common/v2.0", "your own tenant ID"),
        ("sso.client_id", "", "is missing"),
        ("sso.client_secret", "", "is missing"),
        ("sso.scopes", "email", "must contain \"openid\""),
        ("sso.default_team", "", "nobody is in a team"),
        ("sso.default_role", "owner", "viewer"),
        ("sso.roles", "sales:editor", "GROUP=TEAM:ROLE"),
    ] {
        let problems = Case { file: Some(VALID), flags: &[("--test", key, value)], ..Case::default() }.problems();
        let found = problems.iter().any(|problem| problem.contains(&format!("`{key}`")) && problem.contains(expected));
        assert!(found && problems.len() == 1, "{key} = {value:?}: {problems:?}");
    }
}
