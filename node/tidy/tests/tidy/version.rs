//! Tests of `.ci/version`, and its check of this checkout.

use std::process::Command;

use crate::repository;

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
    shell(
        r#"copy=$(mktemp -d) && trap 'rm -rf "$copy"' EXIT
        tar -c Cargo.* .ci/version* .github/release-notes compose/Dockerfile compose/kubernetes/chart/Chart.yaml \
          docs/ids/clients.md docs/openapi.json idgen/clients node/storage/migrations | tar -xC "$copy"
        cd "$copy"
        for file in idgen/clients/python/stint_ids.py node/storage/migrations/sqlite/9999_new.sql; do
          before=$(.ci/version)
          echo >>$file
          .ci/version check 2>&1 | grep 'version raise'
          printf '## Unreleased\n\n- A fix.\n\n## 0.1.0\n\n- Older.\n' >CHANGELOG.md
          raised=$(.ci/version raise)
          [ $raised = ${before%.*}.$((${before##*.} + 1)) ]
          .ci/version check
          [ "$(.github/release-notes $raised)" = '- A fix.' ]
          .ci/version raise 2>&1 | grep 'has nothing'
        done"#,
    );
}
