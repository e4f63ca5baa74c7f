//! `/docs/runbook` and the pages that it needs: documents for operators, as HTML. They are part of the program, so they
//! can be read when nothing else works.

use std::sync::Arc;

use askama::Template;
use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use axum::routing::get;
use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd, html};
use stint_api::http::html::layout::{Layout, Section, page};
use stint_api::http::html::session::Session;
use stint_api::http::site::manual::Manual;
use stint_api::http::state::IdApi;

/// A page of the manual.
#[derive(Clone, Copy)]
struct Document {
    /// The document's name in `/docs/{name}`, and its file name without `.md`.
    name: &'static str,
    title: &'static str,
    markdown: fn(&Manual) -> &'static str,
}

const DOCUMENTS: [Document; 4] = [
    Document { name: "runbook", title: "Runbook", markdown: |manual| manual.runbook },
    Document { name: "allocator", title: "Allocators", markdown: |manual| manual.allocator },
    Document { name: "backup", title: "Backups", markdown: |manual| manual.backup },
    Document { name: "database", title: "Postgres", markdown: |manual| manual.database },
];

#[derive(Template)]
#[template(path = "manual.html")]
struct ManualPage {
    layout: Layout,
    title: &'static str,
    /// The rendered document. This HTML is trusted, because its Markdown is embedded in the binary.
    text: String,
}

/// One route for each document.
pub(super) fn routes() -> Router<Arc<IdApi>> {
    DOCUMENTS.into_iter().fold(Router::new(), |routes, document| {
        let handler =
            async move |api: State<Arc<IdApi>>, session: Option<Session>| show(&api, session.as_ref(), document);
        routes.route(&format!("/docs/{}", document.name), get(handler))
    })
}

fn show(api: &IdApi, session: Option<&Session>, document: Document) -> Response {
    let layout = Layout::new(api, session, Section::Cluster);
    let text = to_html((document.markdown)(&api.manual), &layout.base);
    page(StatusCode::OK, &ManualPage { layout, title: document.title, text })
}

/// Renders Markdown as HTML. `base` is the site's path prefix, for links between documents.
fn to_html(markdown: &str, base: &str) -> String {
    let mut events: Vec<_> = Parser::new_ext(markdown, Options::ENABLE_TABLES).collect();
    let anchors: Vec<_> = (0..events.len()).filter_map(|at| anchor(&events[at..])).collect();
    let headings = events.iter_mut().filter_map(|event| match event {
        Event::Start(Tag::Heading { id, .. }) => Some(id),
        _ => None,
    });
    for (id, anchor) in headings.zip(anchors) {
        *id = Some(anchor.into());
    }
    let mut leads_nowhere = false;
    events.retain_mut(|event| match event {
        Event::Start(Tag::Link { dest_url, .. }) => {
            let address = address(dest_url, base);
            leads_nowhere = address.is_none();
            *dest_url = address.unwrap_or_default().into();
            !leads_nowhere
        }
        Event::End(TagEnd::Link) => !leads_nowhere,
        _ => true,
    });
    let mut text = String::new();
    html::push_html(&mut text, events.into_iter());
    text
}

/// The GitHub-style anchor of the heading at the start of `events`. `None` if no heading starts there.
fn anchor(events: &[Event<'_>]) -> Option<String> {
    let Some(Event::Start(Tag::Heading { .. })) = events.first() else { return None };
    let title = events.iter().take_while(|event| !matches!(event, Event::End(TagEnd::Heading(_))));
    let words = title.filter_map(|event| match event {
        Event::Text(text) | Event::Code(text) => Some(text.to_lowercase()),
        _ => None,
    });
    let kept = |c: &char| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_');
    Some(words.collect::<String>().chars().filter(kept).collect::<String>().replace(' ', "-"))
}

/// The URL for a Markdown link. `None` if it points to a file that isn't embedded in the binary.
fn address(link: &str, base: &str) -> Option<String> {
    if link.starts_with('#') || link.contains("://") {
        return Some(link.to_owned());
    }
    let (path, anchor) = link.split_once(".md")?;
    // The addresses have no folders, so they stay the same when a file moves.
    let name = path.rsplit_once('/').map_or(path, |(_, name)| name);
    DOCUMENTS.iter().any(|known| known.name == name).then(|| format!("{base}/docs/{name}{anchor}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_lead_to_the_documents_that_the_program_contains() {
        let markdown =
            "## `a_b` & C-d\n\n[x](#e) [y](allocator.md#f) [z](../compose/README.md) [w](https://g.example/)";
        let expected = "<h2 id=\"a_b--c-d\"><code>a_b</code> &amp; C-d</h2>\n\
                        <p><a href=\"#e\">x</a> <a href=\"/s/docs/allocator#f\">y</a> z \
                        <a href=\"https://g.example/\">w</a></p>\n";
        assert_eq!(to_html(markdown, "/s"), expected);
    }

    #[test]
    fn the_address_of_a_document_does_not_depend_on_its_folder() {
        assert_eq!(address("running/database.md#a", "/s").as_deref(), Some("/s/docs/database#a"));
        assert_eq!(address("../runbook.md", "").as_deref(), Some("/docs/runbook"));
        assert_eq!(address("../contributing/allocator-protocol.md", ""), None);
    }

    #[test]
    fn documents_contain_no_styles_that_browsers_would_refuse() {
        for Document { name, .. } in DOCUMENTS {
            let markdown = std::fs::read_to_string(format!("../manual/{name}")).unwrap();
            assert!(!to_html(&markdown, "").contains(" style="), "{name}");
        }
    }
}
