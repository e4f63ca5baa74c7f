//! Checks that `config.default.toml`, `docs/reference/configuration.md` and the Rust types agree.

use std::sync::LazyLock;

use super::Case;
use crate::declarations::{Process, declarations};
use crate::environment::{ALIASES, variable_of};
use crate::layers::{DEFAULTS, DEFAULTS_FILE, Schema};

static DOCS: LazyLock<String> =
    LazyLock::new(|| std::fs::read_to_string("../../docs/reference/configuration.md").unwrap());

#[test]
fn the_defaults_are_a_valid_configuration_that_changes_nothing() {
    let unchanged = Case { file: Some(DEFAULTS_FILE), ..Case::default() }.load();
    assert_eq!(unchanged.config.http.drain_delay.get().as_secs(), 5);
    assert_eq!(unchanged.config.clicks.retention().map(|retention| retention.is_explicit), [false, false]);
    assert_eq!(unchanged.show().replace(" # file /etc/stint.toml", "").matches(" # ").count(), 2);
}

#[test]
fn every_default_is_shown_as_it_is_written() {
    let shown = Case { file: Some(&DEFAULTS), ..Case::default() }.load().show().replace(" # file /etc/stint.toml", "");
    let lines = DEFAULTS.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let written: Vec<_> = lines.map(|line| line.split(" # ").next().unwrap()).collect();
    let shown: Vec<_> = shown.lines().filter(|line| !line.is_empty()).collect();
    assert_eq!(shown, written);
}

#[test]
fn every_key_and_section_is_documented_by_the_comment_above_it() {
    let lines: Vec<_> = DEFAULTS.lines().collect();
    for pair in lines.windows(2).filter(|pair| !pair[1].is_empty() && !pair[1].starts_with('#')) {
        assert!(pair[0].starts_with("# "), "no comment above {:?}", pair[1]);
    }
}

#[test]
fn a_saved_copy_of_the_shown_configuration_sets_only_a_retention_that_was_set() {
    for (environment, expected) in [(&[][..], [false, false]), (&[("STINT_CLICKS__KEEP_DAYS", "750")], [true, false])] {
        let shown = Case { environment, ..Case::default() }.load().show();
        let saved = Case { file: Some(&shown), ..Case::default() }.load();
        assert_eq!(saved.config.clicks.retention().map(|retention| retention.is_explicit), expected, "{shown}");
        assert!(shown.contains("# keep_quarter_hour_days = 100"), "{shown}");
    }
}

#[test]
fn every_setting_names_roles_that_exist() {
    let settings = declarations();
    assert!(settings.iter().map(|setting| setting.key.as_str()).eq(Schema::builtin().keys()));
    let known = [Process::Dev, Process::Serve, Process::Ids, Process::Allocator].map(Process::name);
    for setting in settings {
        assert!(setting.users == "all" || setting.users.split(", ").all(|user| known.contains(&user)), "{setting:?}");
        // `stint serve --ids-only` is checked like `stint serve`.
        assert!(setting.is_used_by(Process::Serve) || !setting.is_used_by(Process::Ids), "{setting:?}");
    }
}

#[test]
fn the_documentation_lists_every_key_and_every_variable() {
    let page = crate::with_current_tables(&DOCS);
    for key in Schema::builtin().keys() {
        let has_row = page.contains(&format!("\n| `{key}` |")) || page.contains(&format!("\n| [`{key}`]"));
        assert!(has_row, "add the section of `{key}` to a mark in docs/reference/configuration.md");
    }
    for name in ALIASES.iter().map(|(name, _)| *name).chain(["STINT_SERVER", "STINT_KEY"]) {
        assert!(DOCS.contains(&format!("`{name}`")), "docs/reference/configuration.md does not mention {name}");
    }
}

#[test]
fn every_key_has_a_variable_of_its_own() {
    let schema = Schema::builtin();
    let names: std::collections::BTreeSet<_> = schema.keys().map(variable_of).collect();
    assert_eq!(names.len(), schema.keys().count());
    assert!(names.contains("STINT_CLUSTER__TLS__CERT"));
    assert!(
        names.iter().all(|name| !name.ends_with("_FILE")),
        "a name that ends in _FILE would be read as the name of a file"
    );
}
