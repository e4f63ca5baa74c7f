//! Rules on Markdown: relative links lead to existing files and headings, `docs/SUMMARY.md` lists every page, and the
//! architecture page lists every decision.

use std::collections::BTreeSet;
use std::iter;
use std::path::{Component, Path, PathBuf};

use crate::Violation;

/// Every relative link of a document leads to a file or folder that exists and, with a fragment, to a heading in it.
///
/// `read` takes a path from the repository's root. It returns the text of the file, an empty text for a folder, and
/// `None` if the path doesn't exist.
pub(crate) fn links(file: &str, text: &str, read: impl Fn(&Path) -> Option<String>) -> Vec<Violation> {
    let folder = Path::new(file).parent().unwrap_or(Path::new(""));
    let mut violations = Vec::new();
    for (number, line) in prose(text) {
        for target in targets(line).into_iter().filter(|target| is_relative(target)) {
            let (path, fragment) = target.split_once('#').unwrap_or((target.as_str(), ""));
            let path = path.split('?').next().unwrap_or_default();
            let linked = if path.is_empty() {
                Some(text.to_owned())
            } else {
                normal(&folder.join(path)).and_then(|path| read(&path))
            };
            let rule = match linked {
                None => format!("the link to `{target}` leads nowhere"),
                Some(linked) if !fragment.is_empty() && !anchors(&linked).contains(fragment) => {
                    format!("the link to `{target}` names a heading that doesn't exist")
                }
                Some(_) => continue,
            };
            violations.push(Violation::new(file, number, rule));
        }
    }
    violations
}

/// Every page below `docs/` is a chapter of the book, which `summary` (the text of `docs/SUMMARY.md`) lists.
pub(crate) fn not_in_summary(summary: &str, pages: &[String]) -> Vec<Violation> {
    let chapters: BTreeSet<String> = prose(summary).flat_map(|(_, line)| targets(line)).collect();
    let is_missing = |page: &&String| {
        let chapter = page.trim_start_matches("docs/");
        chapter != "SUMMARY.md" && !chapters.contains(chapter)
    };
    let missing = pages.iter().filter(is_missing);
    missing.map(|page| Violation::new(page, 0, "the page is not listed in docs/SUMMARY.md")).collect()
}

/// The architecture page lists every decision.
pub(crate) fn unlisted(architecture: &str, decisions: &[String]) -> Vec<Violation> {
    let is_listed = |path: &&String| architecture.contains(path.rsplit('/').next().unwrap_or_default());
    let unlisted = decisions.iter().filter(|path| !is_listed(path));
    unlisted.map(|path| Violation::new(path, 0, "the decision is not listed in docs/architecture.md")).collect()
}

/// The lines outside code blocks, with their numbers.
pub(crate) fn prose(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut in_code = false;
    (1..).zip(text.lines()).filter(move |(_, line)| {
        let is_fence = line.trim_start().starts_with("```");
        in_code ^= is_fence;
        !in_code && !is_fence
    })
}

/// The fragments that lead to the headings of a document, as GitHub and mdBook derive them.
pub(crate) fn anchors(text: &str) -> BTreeSet<String> {
    let mut anchors = BTreeSet::new();
    for title in prose(text).filter_map(|(_, line)| heading(line)) {
        let kept = title.chars().filter(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'));
        let anchor = kept.collect::<String>().to_lowercase().replace(' ', "-");
        // A repeated heading gets a number.
        let numbered = (1..).map(|number| format!("{anchor}-{number}"));
        let free = iter::once(anchor.clone()).chain(numbered).find(|anchor| !anchors.contains(anchor));
        anchors.extend(free);
    }
    anchors
}

/// The title, if the line is a heading.
pub(crate) fn heading(line: &str) -> Option<&str> {
    let (marks, title) = line.split_once(' ')?;
    let is_heading = (1..=6).contains(&marks.len()) && marks.bytes().all(|mark| mark == b'#');
    is_heading.then_some(title.trim())
}

/// The targets of the links in a line: `[text](target "title")` and `[label]: target`. Code spans are ignored.
fn targets(line: &str) -> Vec<String> {
    let outside_code: String = line.split('`').step_by(2).collect::<Vec<_>>().join("`");
    let inline = outside_code.split("](").skip(1).filter_map(|rest| rest.split([')', ' ']).next());
    let labelled =
        outside_code.strip_prefix('[').and_then(|rest| rest.split_once("]: ")).map(|(_, target)| target.trim());
    inline.chain(labelled).map(|target| target.trim_matches(['<', '>']).to_owned()).collect()
}

fn is_relative(target: &str) -> bool {
    !target.is_empty() && !target.starts_with('/') && !target.contains("://") && !target.starts_with("mailto:")
}

/// The path without `.` and `..`; `None` if it leaves the repository.
fn normal(path: &Path) -> Option<PathBuf> {
    let mut normal = PathBuf::new();
    for component in path.components() {
        match component {
            Component::ParentDir => normal.pop().then_some(())?,
            Component::Normal(name) => normal.push(name),
            _ => {}
        }
    }
    Some(normal)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_that_leads_nowhere_is_reported_with_its_line() {
        let text = "[a](b.md) ![c](../d/e.png \"t\") [f](https://g/) [h](../d)\n[j](k.md#l) `[m](n.md)`\n\
                    ```\n[o](p.md)\n```\n[q]: r.md\n[s](../../t.md)";
        let known = ["docs/b.md", "d/e.png", "d"].map(Path::new);
        let violations = links("docs/x.md", text, |path| known.contains(&path).then(String::new));
        let lines: Vec<_> = violations.iter().map(|violation| violation.line).collect();
        assert_eq!(lines, [2, 6, 7], "{violations:?}");
    }

    #[test]
    fn a_link_to_a_heading_that_does_not_exist_is_reported_with_its_line() {
        let linked = "# A b\n## `C`, d_e & É\n## A b\n```\n# code\n```\n#tag\n";
        let text = "# Here\n[a](b.md#a-b) [b](b.md#c-d_e--é) [c](b.md#a-b-1) [d](#here)\n[e](b.md#a-b-2)\n\
                    [f](b.md#code)\n[g](b.md#tag)\n[h](b.md#A-b)\n[i](#a-b)";
        let violations = links("docs/x.md", text, |_| Some(linked.to_owned()));
        let lines: Vec<_> = violations.iter().map(|violation| violation.line).collect();
        assert_eq!(lines, [3, 4, 5, 6, 7], "{violations:?}");
    }

    #[test]
    fn a_page_that_the_book_does_not_have_is_reported() {
        let pages = ["docs/SUMMARY.md", "docs/a.md", "docs/b/c.md", "docs/d.md"].map(str::to_owned);
        let violations = not_in_summary("# Summary\n\n- [A](a.md)\n  - [C](b/c.md)\n", &pages);
        assert_eq!(violations.iter().map(|violation| violation.file.as_str()).collect::<Vec<_>>(), ["docs/d.md"]);
    }

    #[test]
    fn a_decision_that_is_not_listed_is_reported() {
        let decisions = ["docs/adr/0001-a.md", "docs/adr/0002-b.md"].map(str::to_owned);
        let violations = unlisted("see [a](adr/0001-a.md)", &decisions);
        assert_eq!(
            violations.iter().map(|violation| violation.file.as_str()).collect::<Vec<_>>(),
            ["docs/adr/0002-b.md"]
        );
    }
}
