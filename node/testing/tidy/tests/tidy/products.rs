//! The rule that the ID service doesn't depend on the shortener, so that a reader who comes for the IDs can skip it.

use crate::Violation;
use crate::files::Source;

/// The folders that belong to the ID service, besides those named `ids`.
const OF_IDS: [&str; 2] = ["idgen/", "node/api/src/resp"];
/// How paths into the shortener begin, after any `stint_…::` or `crate::`.
const OF_LINKS: [&str; 4] = ["links::", "stint_clicks::", "stint_import::", "stint_link_cache::"];

/// A file of the ID service names nothing in a module `links`, nor in a crate that only the shortener has.
pub(crate) fn independent(source: &Source) -> Vec<Violation> {
    let is_in_ids = source.path.split(['/', '.']).any(|part| part == "ids");
    if !is_in_ids && !OF_IDS.iter().any(|folder| source.path.starts_with(folder)) {
        return Vec::new();
    }
    let names_links = |text: &str| {
        let code = text.split("//").next().unwrap_or_default();
        code.split(|c: char| !c.is_alphanumeric() && !"_:".contains(c))
            .any(|path| OF_LINKS.iter().any(|start| path.starts_with(start)) || path.contains("::links::"))
    };
    let lines = (1..).zip(source.text.lines()).filter(|(_, text)| names_links(text));
    lines.map(|(line, _)| Violation::new(&source.path, line, "the ID service must not import from `links`")).collect()
}

#[test]
fn an_import_from_links_is_reported_only_in_the_id_service() {
    let text = "use crate::links::Link;\nuse stint_import::Record;\nlet name = NamespaceName::links(); // links::a";
    let lines = |path| independent(&Source::new(path, text)).iter().map(|it| it.line).collect::<Vec<_>>();
    for path in ["node/service/src/ids.rs", "node/ids/src/raft.rs", "idgen/rules/src/lib.rs"] {
        assert_eq!(lines(path), [1, 2], "{path}");
    }
    assert_eq!(lines("node/service/src/leavers.rs"), [0; 0]);
}
