//! Rules on files: their shape, forbidden contents, and which files may be at the repository's top level.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::Violation;

/// A Rust file.
pub(crate) struct Source {
    /// The path from the repository's root.
    pub(crate) path: String,
    pub(crate) text: String,
}

impl Source {
    pub(crate) fn new(path: &str, text: &str) -> Self {
        Self { path: path.to_owned(), text: text.to_owned() }
    }
}

/// What the top level of the repository may contain, except hidden files.
const TOP_LEVEL: [&str; 13] = [
    "CHANGELOG.md",
    "Cargo.lock",
    "Cargo.toml",
    "LICENSE",
    "Makefile",
    "README.md",
    "compose",
    "dashboards",
    "docs",
    "idgen",
    "loadtest",
    "node",
    "rust-toolchain.toml",
];

/// What programs create: not part of the repository.
const LEFT_BEHIND: [&str; 2] = ["stint-data", "target"];

/// The files of tests that may sleep: in a loop until a condition holds, with a deadline, or for the length of a fault.
const MAY_SLEEP: [&str; 4] = [
    "loadtest/tests/it/fake_server.rs",
    "node/testing/chaos/pace.rs",
    "node/testing/testbed/src/lib.rs",
    "idgen/allocator/src/log_store/tests.rs",
];

/// Here, sleeping takes no real time, because the clock is simulated.
const SIMULATED: [&str; 3] = ["node/ids/src/fallback/tests.rs", "node/testing/sim/", "node/tasks/src/hedge.rs"];

/// A source file isn't named `mod.rs`, and has a header.
pub(crate) fn shape(source: &Source) -> Vec<Violation> {
    let mut violations = Vec::new();
    let mut report = |line, rule: &str| violations.push(Violation::new(&source.path, line, rule));
    if source.path.ends_with("/mod.rs") {
        report(0, "name the file `foo.rs` next to the directory `foo/`, not `foo/mod.rs`");
    }
    // For a `tests.rs`, the module that it belongs to says what is tested.
    let is_tests =
        source.path.contains("/src/") && source.path.rsplit('/').any(|part| part.trim_end_matches(".rs") == "tests");
    if !source.text.starts_with("//!") && !is_tests {
        report(1, "a file must begin with a `//!` header that says what it does and what it guarantees");
    }
    violations
}

/// Sources contain no unfinished code and no `#[ignore]`. They don't use `#[should_panic]`, which doesn't show what
/// failed. Tests don't sleep for a fixed time.
pub(crate) fn forbidden(source: &Source) -> Vec<Violation> {
    let mut violations = Vec::new();
    let may_sleep =
        MAY_SLEEP.contains(&source.path.as_str()) || SIMULATED.iter().any(|path| source.path.starts_with(path));
    let for_tests = ["conformance", "examples", "testbed", "testing", "tests"];
    let mut is_test = source.path.split(['/', '.']).any(|part| for_tests.contains(&part));
    for (line, text) in (1..).zip(source.text.lines()) {
        let code = text.split("//").next().and_then(|code| code.split('"').next()).unwrap_or_default();
        is_test |= code == "mod tests {";
        if is_test && !may_sleep && is_sleep(code) {
            let rule = "tests must not sleep for a fixed time; wait for a condition with `eventually`";
            violations.push(Violation::new(&source.path, line, rule));
        }
        for text in ["todo!", "unimplemented!", "#[ignore", "#[should_panic"] {
            if code.contains(text) {
                violations.push(Violation::new(&source.path, line, format!("`{text}` is forbidden")));
            }
        }
    }
    violations
}

/// A crate embeds no files from outside its folder. Its package would lack them, and editing docs would rebuild it.
pub(crate) fn embedded(source: &Source) -> Vec<Violation> {
    // The number of folders between the crate's and the file.
    let depth = source
        .path
        .split('/')
        .skip_while(|part| !["src", "tests", "examples", "benches"].contains(part))
        .skip(1)
        .count();
    let outside = "../".repeat(depth + 1);
    let starts = ["include_str", "include_bytes"].map(|name| format!("{name}!(\"{outside}"));
    let lines = (1..).zip(source.text.lines()).filter(|(_, line)| starts.iter().any(|start| line.contains(start)));
    lines.map(|(line, _)| Violation::new(&source.path, line, "this embeds a file from outside the crate")).collect()
}

fn is_sleep(code: &str) -> bool {
    // A timeout of something that never ends is a sleep too.
    if code.contains("timeout(") && code.contains("pending") {
        return true;
    }
    let mut words = code.split(|it: char| !it.is_alphanumeric() && it != '_');
    words.any(|word| word == "time" || word == "thread") && words.any(|word| word == "sleep")
}

/// The top level contains exactly the listed entries, and hidden files.
pub(crate) fn top_level(names: &BTreeSet<String>) -> Vec<Violation> {
    let known: BTreeSet<String> = TOP_LEVEL.map(str::to_owned).into();
    let extra = names.difference(&known).filter(|name| !name.starts_with('.'));
    let extra = extra
        .map(|name| Violation::new(name, 0, format!("the top level may contain only {TOP_LEVEL:?} and hidden files")));
    let missing = known.difference(names).map(|name| Violation::new(name, 0, "it is missing from the top level"));
    extra.chain(missing).collect()
}

/// The entries at the top level: those that git would track, or all of them without git.
pub(crate) fn top_level_names(root: &Path) -> BTreeSet<String> {
    all(root).iter().filter_map(|path| path.split('/').next()).map(str::to_owned).collect()
}

/// The paths of the repository's files, from its root: those that git tracks, or all of them without git.
pub(crate) fn all(root: &Path) -> Vec<String> {
    let git = Command::new("git").args(["ls-files", "-z"]).current_dir(root).output();
    if root.join(".git").exists()
        && let Ok(listed) = git
        && listed.status.success()
    {
        let listed = String::from_utf8(listed.stdout).expect("the repository's names are text");
        return listed.split_terminator('\0').map(str::to_owned).collect();
    }
    let folders = [root.to_owned(), root.join(".ci"), root.join(".github")];
    folders.iter().flat_map(|dir| below(dir)).map(|path| shown(root, &path)).collect()
}

/// All files with this extension below `dir`, sorted. Leaves out hidden directories and [`LEFT_BEHIND`].
pub(crate) fn under(dir: &Path, extension: &str) -> Vec<PathBuf> {
    let mut found = below(dir);
    found.retain(|path| path.extension().is_some_and(|found| found == extension));
    found
}

/// Like [`under`], for files of any kind.
fn below(dir: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut waiting = vec![dir.to_owned()];
    while let Some(dir) = waiting.pop() {
        let Ok(entries) = std::fs::read_dir(&dir) else { continue };
        for path in entries.map(|entry| entry.expect("it can be read").path()) {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            if path.is_dir() && !name.starts_with('.') && !LEFT_BEHIND.contains(&&*name) {
                waiting.push(path);
            } else if path.is_file() {
                found.push(path);
            }
        }
    }
    found.sort();
    found
}

/// A path relative to the repository's root, as violations show it.
pub(crate) fn shown(root: &Path, path: &Path) -> String {
    path.strip_prefix(root).unwrap_or(path).to_string_lossy().into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_is_embedded_from_outside_the_crate_is_reported() {
        let text = "include_str!(\"../../static/a.css\");\ninclude_str!(\"../../../docs/a.md\");";
        let violations = embedded(&Source::new("node/src/http/a.rs", text));
        assert_eq!(violations.iter().map(|violation| violation.line).collect::<Vec<_>>(), [2]);
    }

    /// The lines with violations in a file with this text.
    fn lines(rule: impl Fn(&Source) -> Vec<Violation>, path: &str, text: &str) -> Vec<usize> {
        rule(&Source::new(path, text)).into_iter().map(|violation| violation.line).collect()
    }

    #[test]
    fn files_without_a_header_or_named_mod_are_reported() {
        assert_eq!(lines(shape, "node/src/http.rs", "//! Routes.\n"), [0; 0]);
        assert_eq!(lines(shape, "node/src/http.rs", "use a::b;\n"), [1]);
        assert_eq!(lines(shape, "node/src/http/mod.rs", "//! Routes.\n"), [0]);
        assert_eq!(lines(shape, "node/src/http/tests.rs", "use a::b;\n"), [0; 0]);
        assert_eq!(lines(shape, "node/tests/it/tests.rs", "use a::b;\n"), [1]);
    }

    #[test]
    fn unfinished_and_ignored_code_is_reported() {
        let text = "//! todo!\nfn f() {\n    todo!()\n}\nconst A: &str = \"todo!\";\n#[ignore = \"slow\"]\n#[should_panic]\nfn g() {}";
        assert_eq!(lines(forbidden, "node/src/http.rs", text), [3, 6, 7]);
    }

    #[test]
    fn a_bare_sleep_is_reported_in_tests_only() {
        let text = "use tokio::time::sleep;\nfn f() {\n    std::thread::sleep(A);\n}\n";
        assert_eq!(lines(forbidden, "node/tests/it/x.rs", text), [1, 3]);
        assert_eq!(lines(forbidden, MAY_SLEEP[0], text), [0; 0]);
        assert_eq!(lines(forbidden, "node/testing/sim/tests/x.rs", text), [0; 0]);
        assert_eq!(lines(forbidden, "node/src/tasks.rs", text), [0; 0]);
        let inline =
            format!("#[cfg(test)]\nmod tests {{\n    async fn f() {{ {}::time::sleep(A).await }}\n}}", "tokio");
        assert_eq!(lines(forbidden, "node/src/tasks.rs", &inline), [3]);
    }

    #[test]
    fn what_is_extra_or_missing_at_the_top_is_reported() {
        let mut names: BTreeSet<String> = TOP_LEVEL.into_iter().chain([".github"]).map(str::to_owned).collect();
        assert_eq!(top_level(&names), []);
        names.insert("notes.txt".to_owned());
        names.remove("docs");
        let files: Vec<_> = top_level(&names).into_iter().map(|violation| violation.file).collect();
        assert_eq!(files, ["notes.txt", "docs"]);
    }
}
