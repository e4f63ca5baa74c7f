//! Names of time zones work although the system lacks them, and an unknown name is never read as UTC.

use serde_json::json;

use crate::support::{Browser, Program, TestNode, run};

fn form_in(zone: &str) -> [(&str, &str); 5] {
    let (day, time) = (("valid_from", "2030-07-01"), ("valid_time", "09:00"));
    [("url", "https://example.com/"), ("alias", "sale"), day, time, ("zone", zone)]
}

#[tokio::test]
async fn zones_that_the_system_lacks_work_in_forms_statistics_namespaces_and_imports() {
    let (dir, zones) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    // jiff would ignore an empty directory.
    std::fs::write(zones.path().join("Elsewhere"), "TZif").unwrap();
    let system = ("TZDIR", zones.path().to_str().unwrap());
    let program = Program::start_with_flags(&dir.path().join("data"), &[], &[system]).await;
    let client = program.client();

    Browser::signed_in(&client, &program.key).await.submit("/ui/shorten", &form_in("Asia/Calcutta")).await;
    assert_eq!(client.get("/api/v1/links/sale").await.json()["valid_from"], "2030-07-01T03:30:00.000Z");
    assert_eq!(client.get("/api/v1/stats?interval=day&tz=Europe/Kiev").await.status, 200);

    let daily = json!({ "name": "daily", "kind": "periodic", "period": "day", "digits": 4, "time_zone": "US/Eastern" });
    assert_eq!(client.post("/api/v1/namespaces", &daily).await.status, 201);
    assert_eq!(client.post("/api/v1/ids", &json!({ "namespace": "daily", "count": 1 })).await.status, 200);

    let file = dir.path().join("links.csv");
    std::fs::write(&file, "alias,url,expires_at\nfair,https://example.com/fair,2040-07-01 09:00\n").unwrap();
    let environment = [system, ("STINT_SERVER", &program.base), ("STINT_KEY", &program.key)];
    let output = run(&["links", "import", file.to_str().unwrap(), "--time-zone", "Asia/Saigon"], &environment).await;
    assert_eq!(client.get("/api/v1/links/fair").await.json()["expires_at"], "2040-07-01T02:00:00.000Z", "{output:?}");
}

#[tokio::test]
async fn a_time_in_an_unknown_zone_is_refused() {
    const ADVICE: &str = "Your time zone is unknown here";
    let node = TestNode::start().await;
    let (mut browser, shop) = Browser::of_shop(&node.client()).await;
    let without_times = [("url", "https://example.com/"), ("alias", "plain"), ("zone", "Mars/Olympus")];
    assert_eq!(browser.submit("/ui/shorten", &without_times).await.status, 303);
    for zone in ["Mars/Olympus", "Etc/Unknown"] {
        for path in ["/ui/shorten", "/ui/links/plain/save"] {
            let page = browser.submit(path, &form_in(zone)).await;
            assert!(page.status == 422 && page.text().contains(ADVICE) && page.text().contains("09:00"), "{page:?}");
        }
        assert!(browser.open(&format!("/ui/links/plain?tz={zone}")).await.text().contains(ADVICE));
        assert_eq!(shop.get(&format!("/api/v1/stats?interval=day&tz={zone}")).await.status, 400);
    }
}
