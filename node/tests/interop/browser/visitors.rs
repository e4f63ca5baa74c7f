//! What visitors of links read.

use serde_json::json;

use crate::chromium::Chromium;
use crate::support::TestNode;

#[tokio::test]
async fn times_are_in_the_visitors_zone_or_name_theirs() {
    let node = TestNode::start().await;
    for (alias, end) in [("offer", "2099-03-31T23:59:59.999-04:00"), ("over", "2020-03-31T23:59:59.999-04:00")] {
        let link = json!({ "url": "https://example.com/", "alias": alias, "expires_at": end, "restore": {} });
        node.client().create(&link).await;
    }
    let browser = Chromium::start(&node.node.public_url).await;
    browser.devtools("Emulation.setTimezoneOverride", &json!({ "timezoneId": "America/New_York" })).await;
    for (language, has_scripts, path, text) in [
        ("en-US", true, "/offer+", "Works until March 31, 2099"),
        ("de", true, "/over", "bis zum 31. März 2020 um 23:59"),
        ("en-US", false, "/offer+", "Works until 1 April 2099, 03:59 UTC."),
    ] {
        let agent = json!({ "userAgent": "Mozilla/5.0", "acceptLanguage": language });
        browser.devtools("Emulation.setUserAgentOverride", &agent).await;
        browser.devtools("Emulation.setScriptExecutionDisabled", &json!({ "value": !has_scripts })).await;
        browser.open(path).await;
        browser.sees(text).await;
    }
    assert_eq!(browser.end(&["/over"]).await, [""; 0]);
}
