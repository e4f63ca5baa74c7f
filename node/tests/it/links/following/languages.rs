//! The pages for visitors speak their language. Everything else stays in English.

use serde_json::json;

use crate::support::short_domains::{link, register};
use crate::support::{Browser, TestNode, open};

const PAGE: (&str, &str) = ("accept", "text/html");
const GERMAN: (&str, &str) = ("accept-language", "sv, en;q=0.5, de-AT;q=0.8");

#[tokio::test]
async fn every_page_for_visitors_is_translated_and_no_cache_may_share_it() {
    let node = TestNode::start_with(&[("http.limits.guess", "1/1h")]).await;
    let admin = node.client();
    register(&admin, "go.example", &json!({})).await;
    for (alias, field, value) in [
        ("locked", "password", json!("sesame")),
        ("once", "max_visits", json!(1)),
        ("soon", "valid_from", json!("2999-01-31T05:00:00Z")),
        ("over", "expires_at", json!("2020-04-01T03:59:59Z")),
        ("off", "disabled", json!({})),
        ("sold", "disabled", json!({ "reason": "Sold {out}" })),
    ] {
        let url = "https://example.com/";
        admin.create(&json!({ "url": url, "domain": "go.example", "alias": alias, field: value, "restore": {} })).await;
    }
    let for_programs = node.visitor().get_with("/over", &[GERMAN, ("host", "go.example")]).await;
    assert_eq!(for_programs.problem(410, "link-expired"), "the link worked until 1 April 2020");
    for (path, status, text) in [
        ("/", 200, "Adresse für Kurzlinks"),
        ("/locked", 401, "ist ein Passwort nötig"),
        ("/once", 200, ">Weiter<"),
        ("/once+", 200, "führt zu <bdi>example.com</bdi>"),
        ("/soon", 404, "31.01.2999, 05:00 UTC</time> gültig."),
        ("/over", 410, "01.04.2020, 03:59 UTC</time> gültig. Bitten Sie"),
        ("/off", 410, "wieder aktivieren"),
        ("/sold", 410, ">Sold {out}<"),
        ("/ui/report", 200, "Meldung senden"),
        ("/missing", 404, "Diesen Link gibt es nicht"),
        ("/missing", 429, "0 Min. erneut"),
    ] {
        let page = node.visitor().get_with(path, &[PAGE, GERMAN, ("host", "go.example"), ("user-agent", "Bot")]).await;
        assert!(page.status == status && page.text().contains(text), "{path}: {}", page.text());
        assert!(page.text().contains("<html lang=\"de\" dir=\"ltr\">"), "{path}");
        let headers = ["content-language", "vary", "cache-control"].map(|name| page.header(name));
        assert_eq!(headers, ["de", "Accept-Language", "no-store"], "{path}");
    }
    for path in ["/", "/login", "/ui/nothing"] {
        assert!(node.visitor().get_with(path, &[PAGE, GERMAN]).await.text().contains("<html lang=\"en\""), "{path}");
    }
}

#[tokio::test]
async fn a_name_that_is_reported_on_a_further_domain_is_that_domains_link() {
    let node = TestNode::start().await;
    register(&node.client(), "go.example", &json!({})).await;
    node.client().create(&link(None, Some("sale"), "harmless")).await;
    node.client().create(&link(Some("go.example"), Some("sale"), "fraud")).await;
    let headers = [GERMAN, ("host", "go.example"), ("origin", "https://go.example")];
    for (name, text) in [("sale", "Danke für Ihre Meldung"), ("other", "Diesen Link gibt es nicht")] {
        let page = Browser::new(&node.visitor()).send("/ui/report", &headers, &[("link", name)]).await;
        assert!(page.text().contains(text), "{page:?}");
    }
    let reports = node.client().get("/api/v1/reports").await;
    assert!(reports.text().contains("fraud") && !reports.text().contains("harmless"), "{reports:?}");
}

#[tokio::test]
async fn a_setting_limits_the_languages() {
    let node = TestNode::start_with(&[("pages.languages", "ar, en")]).await;
    for (language, html) in [("de", "lang=\"en\" dir=\"ltr\""), ("ar-EG", "lang=\"ar\" dir=\"rtl\"")] {
        assert!(
            node.visitor().get_with("/missing", &[PAGE, ("accept-language", language)]).await.text().contains(html)
        );
    }
    let refused = open(tempfile::tempdir().unwrap().path(), &[("pages.languages", "German")], false).await.unwrap_err();
    assert!(format!("{refused:#}").contains("(pages.languages): \"German\" is not one of en, ar, de"), "{refused:#}");
}
