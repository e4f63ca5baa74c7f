//! Rules on the commands in the README's text: its `make` targets exist, and `compose/smoke` uses everything that it
//! names in `compose/`.

use crate::Violation;
use crate::documents::prose;

/// `smoke` is the text of the smoke test's scripts. They name each command or file in single quotes.
pub(crate) fn commands(readme: &str, makefile: &str, smoke: &str) -> Vec<Violation> {
    let has_target = |target: &str| makefile.contains(&format!("\n{target}:"));
    let mut violations = Vec::new();
    for (number, line) in prose(readme) {
        for code in line.split('`').skip(1).step_by(2) {
            if code.strip_prefix("make ").is_some_and(|target| !has_target(target)) {
                violations.push(Violation::new(
                    "README.md",
                    number,
                    format!("the Makefile has no target for `{code}`"),
                ));
            }
            if code.starts_with("compose/") && !smoke.contains(&format!("readme '{code}'")) {
                violations.push(Violation::new("README.md", number, format!("compose/smoke doesn't test `{code}`")));
            }
        }
    }
    violations
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_target_or_an_untested_script_is_reported_with_its_line() {
        let readme = "`make a` and `compose/b`\n`make c`\n`compose/b 5`\nmake `d`";
        let violations = commands(readme, "\na: c\n", "run_from_readme 'compose/b'");
        let lines: Vec<_> = violations.iter().map(|violation| violation.line).collect();
        assert_eq!(lines, [2, 3], "{violations:?}");
    }
}
