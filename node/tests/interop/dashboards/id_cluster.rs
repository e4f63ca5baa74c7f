//! Dashboards and alerts with nothing but three members and a separate node, all in one job as the manual says.

use serde_json::json;
use stint_testbed::prometheus::Prometheus;
use tokio::task::JoinSet;

use super::{CHECK_INTERVAL, ONLY_IN_ID_CLUSTER, queries, target, wait_for_alert, wait_for_data};
use crate::support::cluster_tls::Authority;
use crate::support::https::{FOR_A_DAY, Mount};
use crate::support::trio::{KEY, SETTINGS};
use crate::support::{Program, RespClient, draw, free_address};

#[tokio::test(flavor = "multi_thread")]
async fn panels_have_data_or_a_neutral_text_and_the_death_of_all_members_pages() {
    let mount = Mount::new(&Authority::new().issue("127.0.0.1", FOR_A_DAY));
    let mut trio = mount.trio();
    trio.settings.retain(|(name, _)| name.starts_with("STINT_HTTPS"));
    let members = trio.start_all().await;
    trio.client(0).post("/api/v1/namespaces", &json!({ "name": "events", "ordered": true })).await;
    draw(&trio.client(0), 1).await;

    let resp = free_address();
    let line = format!(
        "serve --ids-only --listen 127.0.0.1:0 --admin-listen 127.0.0.1:0 --allocators {}",
        trio.cluster.join(",")
    );
    let settings = [&SETTINGS[..], &[("STINT_RESP__LISTEN", resp.as_str())]].concat();
    let node = Program::start_role(&line.split(' ').collect::<Vec<_>>(), &settings, &trio.dir.path().join("log")).await;
    let prometheus =
        Prometheus::start(&[("stint-shortener", members.iter().chain([&node]).map(target).collect())]).await;
    let mut load = JoinSet::new();
    for _ in 0..8 {
        let http = node.client();
        let mut redis = RespClient::signed_in(&resp, KEY).await.unwrap();
        load.spawn(async move {
            let mut ticks = tokio::time::interval(CHECK_INTERVAL);
            loop {
                let body = json!({ "namespace": "events" });
                tokio::join!(ticks.tick(), redis.ask("INCR events"), http.post("/api/v1/ids", &body));
            }
        });
    }

    let mut expected = queries(|dashboard, panel| {
        let has_neutral_text = panel["fieldConfig"]["defaults"]["noValue"].is_string();
        let is_used = ONLY_IN_ID_CLUSTER.iter().any(|part| panel["targets"].to_string().contains(part));
        // These two show "no requests".
        let is_ratio = panel["title"].as_str().unwrap().ends_with("succeed?");
        match dashboard {
            "ids" => is_used || !has_neutral_text,
            "overview" => panel["type"] == "stat" && !is_ratio,
            _ => false,
        }
    });
    expected.retain(|(_, query)| !query.contains("ALERTS"));
    wait_for_data(&prometheus, expected).await;
    let pages = ["StintIdsFailing", "StintNoIds", "StintNoLeader"];
    for alert in pages {
        wait_for_alert(&prometheus, (alert, "page"), false).await;
    }

    for member in members {
        member.kill().await;
    }
    for alert in pages {
        wait_for_alert(&prometheus, (alert, "page"), true).await;
    }
}
