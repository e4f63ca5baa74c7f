//! The generated documents, Swagger UI, and the pages that explain problems.

mod commands;
mod generators;

use crate::support::TestNode;

/// With `STINT_WRITE_DOCS=1`, the test writes the files instead (`make docs`).
#[test]
fn the_generated_documents_are_up_to_date() {
    let configuration = std::fs::read_to_string("../docs/reference/configuration.md").unwrap();
    let documents = [
        ("openapi.json", stint_api::http::document()),
        ("reference/metrics.md", stint_telemetry::metrics::document().unwrap()),
        ("reference/commands.md", commands::page()),
        ("reference/configuration.md", stint_config::with_current_tables(&configuration)),
    ];
    for (name, text) in documents {
        let path = format!("../docs/{name}");
        #[expect(clippy::disallowed_methods, reason = "a switch of this test alone")]
        if std::env::var("STINT_WRITE_DOCS").is_ok() {
            std::fs::write(&path, &text).unwrap();
        }
        assert!(std::fs::read_to_string(path).unwrap_or_default() == text, "docs/{name} is outdated: run `make docs`");
    }
}

#[tokio::test]
async fn the_served_document_is_3_1_and_names_both_key_headers() {
    let node = TestNode::start().await;
    let served = node.visitor().get("/openapi.json").await;
    assert_eq!(served.text(), stint_api::http::document());
    let document = served.json();
    assert!(document["openapi"].as_str().unwrap().starts_with("3.1"));
    let schemes = &document["components"]["securitySchemes"];
    assert_eq!((&schemes["bearer"]["scheme"], &schemes["api_key"]["name"]), (&"bearer".into(), &"X-Api-Key".into()));
    for (path, operations) in document["paths"].as_object().unwrap() {
        for (method, operation) in operations.as_object().unwrap() {
            assert!(operation["summary"].is_string() && operation["responses"].is_object(), "{method} {path}");
        }
    }
}

#[tokio::test]
async fn swagger_ui_is_served_with_all_it_needs() {
    let node = TestNode::start().await;
    let visitor = node.visitor();
    let docs = visitor.get("/docs").await;
    assert!(docs.status.is_redirection(), "{docs:?}");
    let page = visitor.get("/docs/").await;
    assert_eq!(page.status, 200);
    assert!(page.text().contains("swagger-ui"));
    assert!(!page.text().contains("https://"), "nothing is loaded from elsewhere");
    for file in ["swagger-ui.css", "swagger-ui-bundle.js", "swagger-initializer.js"] {
        assert_eq!(visitor.get(&format!("/docs/{file}")).await.status, 200, "{file}");
    }
    assert!(visitor.get("/docs/swagger-initializer.js").await.text().contains("/openapi.json"));
}

#[tokio::test]
async fn every_problem_has_a_page() {
    let node = TestNode::start().await;
    for kind in stint_api::http::error::ProblemKind::ALL {
        let page = node.visitor().get(&format!("/docs/problems/{}", kind.slug())).await;
        assert_eq!(page.status, 200, "{kind:?}");
        assert!(html_escape::decode_html_entities(page.text()).contains(kind.title()), "{kind:?}");
    }
    node.visitor().get("/docs/problems/none").await.problem(404, "not-found");
}

#[tokio::test]
async fn the_front_page_has_a_form_for_new_links() {
    let node = TestNode::start_open().await;
    let page = node.visitor().get("/").await;
    assert!(page.text().contains("<form id=\"shorten\" method=\"post\""), "{}", page.text());
    let script = node.visitor().get("/static/stint.js").await;
    assert!(script.header("content-type").starts_with("text/javascript"));
}
