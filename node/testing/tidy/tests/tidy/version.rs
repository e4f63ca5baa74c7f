//! Tests of `.ci/version`, and its check of this checkout.

use std::process::Command;

use crate::repository;

/// `.ci/version`, and the files with the version outside `idgen`.
const VERSIONED: &str =
    "Cargo.* .ci/version* compose/Dockerfile compose/kubernetes/chart/Chart.yaml docs/ids/clients.md docs/openapi.json";

fn shell(script: &str) {
    let output =
        Command::new("sh").args(["-exc", script]).current_dir(repository()).output().expect("there is a shell");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn all_files_have_one_version_and_no_client_or_migration_has_changed_since() {
    shell(".ci/version check");
}

#[test]
fn a_changed_client_or_migration_needs_a_new_version_with_notes() {
    shell(&format!(
        r#"copy=$(mktemp -d) && trap 'rm -rf "$copy"' EXIT
        tar -c {VERSIONED} .github/release-notes idgen/clients node/storage/migrations | tar -xC "$copy"
        cd "$copy"
        for file in idgen/clients/python/stint_ids.py node/storage/migrations/sqlite/9999_new.sql; do
          before=$(.ci/version)
          echo >>$file
          .ci/version check 2>&1 | grep 'version raise'
          printf '## Unreleased\n\n- A fix.\n\n## 0.1.0\n\n- Older.\n' >CHANGELOG.md
          raised=$(.ci/version raise)
          [ $raised = ${{before%.*}}.$((${{before##*.}} + 1)) ]
          .ci/version check
          [ "$(.github/release-notes $raised)" = '- A fix.' ]
          .ci/version raise 2>&1 | grep 'has nothing'
        done"#
    ));
}

#[test]
fn a_new_version_keeps_the_images_layer_of_compiled_dependencies() {
    shell(&format!(
        r#"copies=$(mktemp -d) && trap 'rm -rf "$copies"' EXIT
        for copy in old new; do
          mkdir "$copies/$copy"
          tar -c --exclude='*.gz' --exclude=target {VERSIONED} idgen loadtest node | tar -xC "$copies/$copy"
        done
        cd "$copies"
        printf '## Unreleased\n\n- A fix.\n' >new/CHANGELOG.md
        new/.ci/version raise
        for copy in old new; do
          "$OLDPWD/compose/image/stubs" $copy
          rm -rf $copy/.ci $copy/CHANGELOG.md $copy/compose $copy/docs
        done
        diff -r old new
        cd new && "$CARGO" update --workspace --locked --offline"#
    ));
}
