//! A link's live count outlasts a proxy that fails, and the figures below it follow.

use axum::Router;
use axum::http::StatusCode;
use serde_json::json;
use tokio::net::TcpListener;

use crate::chromium::Chromium;
use crate::support::{TcpProxy, TestNode};

#[tokio::test]
async fn the_count_and_the_figures_go_on_after_a_502_and_keep_what_was_opened_and_typed() {
    let node = TestNode::start().await;
    let (client, port) = (node.client(), node.node.address.port());
    client.create(&json!({ "url": "https://example.com/", "alias": "sale" })).await;
    let proxy = TcpProxy::to(port).await;
    let browser = Chromium::start(&format!("http://127.0.0.1:{}", proxy.port())).await;
    browser.open("/login?next=/ui/links/sale").await;
    browser.sign_in(&node.key).await;
    browser.sees("No click was counted yet").await;
    client.get("/sale").await;
    browser.press("Show the numbers").await;
    browser.press("Other dates").await;
    browser.run("document.getElementById('from').value = '2020-02-03'", &[]).await;

    let lead_to = |port| {
        proxy.move_to(port);
        proxy.cut();
        proxy.restore();
    };
    let failing = TcpListener::bind("127.0.0.1:0").await.unwrap();
    lead_to(failing.local_addr().unwrap().port());
    tokio::select! {
        _ = axum::serve(failing, Router::new().fallback(async || StatusCode::BAD_GATEWAY)).into_future() => {}
        () = browser.sees("not live at the moment") => {}
    }
    lead_to(port);
    for _ in 0..2 {
        client.get("/sale?utm_campaign=fair").await;
    }
    browser.sees("3 clicks").await;
    browser.find("//dl[@class='totals']//dd[starts-with(., '3')]").await;
    let state = "return [document.querySelectorAll('#statistics details[open]').length, \
        document.getElementById('from').value, document.querySelector('[data-offline]').hidden]";
    assert_eq!(browser.run(state, &[]).await, json!([2, "2020-02-03", true]));
    assert_eq!(browser.end(&["/stats/live", "/ui/links/sale"]).await, [""; 0]);
}
