//! Rules on GitHub workflows: actions from other repositories are pinned to a commit.

use crate::Violation;

/// Every action from another repository is pinned to a commit, and a comment names its release.
///
/// The owner of an action can move its tags, and our workflows give it deploy keys and tokens.
pub(crate) fn unpinned(file: &str, text: &str) -> Vec<Violation> {
    let mut violations = Vec::new();
    for (number, line) in (1..).zip(text.lines()).filter(|(_, line)| !line.trim_start().starts_with('#')) {
        let Some((_, action)) = line.split_once("uses:") else { continue };
        if !action.trim_start().starts_with("./") && !is_pinned(action) {
            let rule = "pin the action to a commit: `uses: owner/action@<40 hex digits> # v1.2.3`";
            violations.push(Violation::new(file, number, rule));
        }
    }
    violations
}

/// Whether this is `owner/action@<40 hex digits> # v1.2.3`.
fn is_pinned(action: &str) -> bool {
    let Some((action, release)) = action.split_once(" # v") else { return false };
    let Some((_, commit)) = action.split_once('@') else { return false };
    let numbers: Vec<_> = release.split('.').map(str::parse::<u32>).collect();
    commit.len() == 40
        && commit.bytes().all(|byte| byte.is_ascii_hexdigit())
        && matches!(numbers[..], [Ok(_), Ok(_), Ok(_)])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_action_that_is_not_pinned_to_a_commit_is_reported() {
        let commit = "0123456789abcdef0123456789abcdef01234567";
        let text = format!(
            "# uses: a/b@v1\n- uses: a/b@{commit} # v1.2.3\n  uses: ./.github/actions/rust\n\
             - uses: a/b@v1\n  uses: a/b@v1.2.3 # v1.2.3\n- {{ uses: a/b/c@main }}\n\
             - uses: a/b@{commit}\n- uses: a/b@{commit} # v1\n- uses: a/b@{} # v1.2.3\n",
            &commit[..7]
        );
        let lines: Vec<_> = unpinned("x.yml", &text).into_iter().map(|violation| violation.line).collect();
        assert_eq!(lines, [4, 5, 6, 7, 8, 9]);
    }
}
