//! Checks the project's rules on the sources: the shape of files, links in documents, and the repository's top level.
//!
//! Each rule is a function from sources to violations. A test passes a violating snippet to each rule, to show that the
//! rule can fail.

mod citations;
mod documents;
mod files;
mod products;
mod readme;
mod version;
mod workflows;

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use files::Source;

#[derive(Debug, PartialEq, Eq)]
struct Violation {
    /// The path from the repository's root.
    file: String,
    /// The line, counted from 1; 0 if the violation concerns the whole file.
    line: usize,
    rule: String,
}

impl Violation {
    fn new(file: &str, line: usize, rule: impl Into<String>) -> Self {
        Self { file: file.to_owned(), line, rule: rule.into() }
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}: {}", self.file, self.line, self.rule)
    }
}

#[track_caller]
fn expect_none(violations: &[Violation]) {
    let lines: Vec<String> = violations.iter().map(|violation| format!("\n  {violation}")).collect();
    assert!(violations.is_empty(), "{} rule(s) broken:{}", lines.len(), lines.concat());
}

fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(3).expect("the crate lies in the repository").to_owned()
}

/// Every Rust file of the workspace's crates.
static SOURCES: LazyLock<Vec<Source>> = LazyLock::new(|| {
    let root = repository();
    let crates = ["idgen", "node", "loadtest"].map(|name| root.join(name));
    let paths: Vec<PathBuf> = crates.iter().flat_map(|dir| files::under(dir, "rs")).collect();
    assert!(paths.len() > 100, "only {} Rust files were found under {}", paths.len(), root.display());
    let read = |path| std::fs::read_to_string(path).expect("sources are text");
    paths.iter().map(|path| Source::new(&files::shown(&root, path), &read(path))).collect()
});

#[test]
fn every_file_has_a_header() {
    let violations: Vec<_> = SOURCES.iter().flat_map(files::shape).collect();
    expect_none(&violations);
}

#[test]
fn there_is_no_unfinished_code_ignored_test_or_fixed_sleep() {
    let violations: Vec<_> = SOURCES.iter().flat_map(files::forbidden).collect();
    expect_none(&violations);
}

#[test]
fn no_crate_embeds_a_file_from_outside_its_folder() {
    let violations: Vec<_> = SOURCES.iter().flat_map(files::embedded).collect();
    expect_none(&violations);
}

#[test]
fn the_id_service_imports_nothing_from_the_shortener() {
    let violations: Vec<_> = SOURCES.iter().flat_map(products::independent).collect();
    expect_none(&violations);
}

#[test]
fn the_top_level_contains_exactly_the_listed_entries() {
    expect_none(&files::top_level(&files::top_level_names(&repository())));
}

/// An empty script succeeds, so its callers would believe that it had done its work.
#[test]
fn no_script_is_empty() {
    let root = repository();
    let mut scripts = 0;
    for dir in [".ci", ".github", "compose", "compose/smoke.d", "dashboards"] {
        for entry in std::fs::read_dir(root.join(dir)).expect("the folder is there") {
            let entry = entry.expect("it can be read");
            let found = entry.metadata().expect("it can be read");
            scripts += usize::from(found.is_file());
            assert!(found.is_dir() || found.len() > 0, "{} is empty", entry.path().display());
        }
    }
    assert!(scripts > 20, "only {scripts} files were found");
}

/// `make sim-faults` runs rarely, so a patch that no longer applies must be noticed before.
#[test]
fn every_fault_for_the_simulation_can_be_applied() {
    let root = repository();
    let patches = files::under(&root.join("node/testing/sim/faults"), "patch");
    assert!(patches.len() > 5, "only {} patches were found", patches.len());
    for patch in patches {
        let checked =
            std::process::Command::new("git").current_dir(&root).args(["apply", "--check"]).arg(&patch).output();
        let checked = checked.expect("git is installed");
        assert!(checked.status.success(), "{}: {}", patch.display(), String::from_utf8_lossy(&checked.stderr));
    }
}

#[test]
fn actions_of_other_repositories_are_pinned_to_a_commit() {
    let root = repository();
    let paths: Vec<PathBuf> =
        ["yml", "yaml"].iter().flat_map(|kind| files::under(&root.join(".github"), kind)).collect();
    assert!(paths.len() > 4, "only {} workflows and actions were found", paths.len());
    let violations: Vec<_> = paths
        .iter()
        .flat_map(|path| {
            let text = std::fs::read_to_string(path).expect("workflows are text");
            workflows::unpinned(&files::shown(&root, path), &text)
        })
        .collect();
    expect_none(&violations);
}

#[test]
fn relative_links_in_documents_lead_to_files_and_headings() {
    let root = repository();
    let mut paths = files::under(&root, "md");
    // The search above leaves out hidden directories.
    paths.extend(files::under(&root.join(".github"), "md"));
    for document in ["README.md", "docs/architecture.md", ".github/CONTRIBUTING.md"] {
        assert!(paths.contains(&root.join(document)), "{document} was not found under {}", root.display());
    }
    let read = |path: &Path| {
        let path = root.join(path);
        // Directories and images have no text and no headings.
        path.exists().then(|| std::fs::read_to_string(path).unwrap_or_default())
    };
    let violations: Vec<_> = paths
        .iter()
        .flat_map(|path| {
            let text = std::fs::read_to_string(path).expect("documents are text");
            documents::links(&files::shown(&root, path), &text, read)
        })
        .collect();
    expect_none(&violations);
}

#[test]
fn pages_and_headings_that_code_scripts_alerts_and_settings_cite_exist() {
    let root = repository();
    let mut paths = files::all(&root);
    paths.retain(|path| citations::applies_to(path));
    for file in ["compose/restore", "dashboards/rules/alerts.yml", "node/config/config.default.toml", ".ci/guides"] {
        assert!(paths.iter().any(|path| path == file), "{file} was not found under {}", root.display());
    }
    let read = |path: &str| std::fs::read_to_string(root.join(path)).ok();
    // Images and archives have no text.
    let check = |path: &String| citations::missing(path, &read(path).unwrap_or_default(), read);
    let violations: Vec<_> = paths.iter().flat_map(check).collect();
    expect_none(&violations);
}

#[test]
fn the_commands_of_the_readme_exist_and_are_tested() {
    let read = |path: &str| std::fs::read_to_string(repository().join(path)).expect("the file is there");
    let text = read("README.md");
    let smoke = ["compose/smoke", "compose/smoke.d/steps", "compose/smoke.d/operations"].map(read).concat();
    expect_none(&readme::commands(&text, &read("Makefile"), &smoke));
    assert!(text.contains("`make test`"), "the README doesn't say how to run the tests");
    assert!(read(".ci/run").contains("\nstep .ci/bare make test\n"), "CI doesn't run the tests as the README does");
}

#[test]
fn the_book_has_every_page_of_the_documentation() {
    let root = repository();
    let summary = std::fs::read_to_string(root.join("docs/SUMMARY.md")).expect("the summary is there");
    let pages = files::under(&root.join("docs"), "md");
    let pages: Vec<_> = pages.iter().map(|path| files::shown(&root, path)).collect();
    expect_none(&documents::not_in_summary(&summary, &pages));
}

#[test]
fn every_decision_is_listed_in_the_architecture() {
    let root = repository();
    let architecture =
        std::fs::read_to_string(root.join("docs/architecture.md")).expect("docs/architecture.md must exist");
    let decisions = files::under(&root.join("docs/contributing/adr"), "md");
    assert!(decisions.len() > 5, "only {} decisions were found", decisions.len());
    let decisions: Vec<_> = decisions.iter().map(|path| files::shown(&root, path)).collect();
    expect_none(&documents::unlisted(&architecture, &decisions));
}
