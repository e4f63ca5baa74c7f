//! Shows the panels of the overview dashboard as Grafana does.

use serde_json::Value;
use stint_testbed::prometheus::Prometheus;

use super::faults::Fault;
use super::{Scene, Uses, comes_to};
use crate::support::{eventually, free_address};

/// A Prometheus that also has a target that is down and an alert of another program.
pub(super) async fn shared_prometheus(scene: &Scene) -> Prometheus {
    let allocator = |number| scene.fleet.allocators.node(number).admin.replace("http://", "");
    let jobs = [
        ("stint-shortener", vec![scene.admin_address.clone()]),
        ("stint-allocator", (1..=3).map(allocator).collect()),
        ("shop", vec![free_address()]),
    ];
    Prometheus::start_with(&jobs, "groups: [{name: shop, rules: [{alert: ShopDown, expr: vector(1)}]}]").await
}

pub(super) async fn uses(prometheus: &Prometheus) -> Uses {
    let status = async |title| match &*color(prometheus, title).await {
        "green" => "pass",
        "orange" => "warn",
        "red" => "fail",
        _ => "?",
    };
    [status("Can links be followed?").await, status("Can links be made?").await, status("Can IDs be drawn?").await]
}

/// Checks the panels and alerts that name the cause.
pub(super) async fn check_causes(prometheus: &Prometheus, fault: Fault, finding: &str) {
    let (primary, down) = ("Is there a Postgres primary?", "How many nodes are down?");
    let (panels, expected, alert): (&[_], _, _) = match fault {
        Fault::None => (&[down], "green", "ShopDown'"),
        Fault::RedisDown => (&[primary], "green", "ShopDown'"),
        Fault::OneReplicaDown => (&[primary], "green", "StintReplicaOut',replica='3',server=~'127.0.0.1:.+'"),
        Fault::BothReplicasDown => (&[primary], "green", "StintWritesBlocked',cause='no-synchronous-replica'"),
        Fault::PrimaryDown => (&[primary], "red", "StintNoPrimary'"),
        Fault::AllocatorsDown => (&[down], "red", "StintNoLeader'"),
        _ => return,
    };
    let alert = format!("ALERTS{{alertname='{alert}}}");
    eventually(&alert, || async { !prometheus.query(&alert).await.unwrap().is_empty() }).await;
    for title in panels {
        comes_to((fault, title), expected.to_owned(), async || (color(prometheus, title).await, String::new())).await;
    }
    if fault == Fault::None {
        for title in ["What is wrong?", "Which alerts are firing?"] {
            let rows = query_of(&panel(title));
            eventually(&rows, || async { prometheus.query(&rows).await.unwrap().is_empty() }).await;
        }
    } else {
        has_first_row(prometheus, finding).await;
    }
}

/// Waits until the table of findings begins with this one. Findings need to last for only two seconds.
pub(super) async fn has_first_row(prometheus: &Prometheus, kind: &str) {
    let rows = query_of(&panel("What is wrong?")).replace("30s", "2s");
    let first = format!("bottomk(1, {rows}) and on (kind) label_replace(vector(1), 'kind', '{kind}', '', '')");
    eventually(&first, || async { !prometheus.query(&first).await.unwrap().is_empty() }).await;
}

fn panel(title: &str) -> Value {
    let board: Value = serde_json::from_slice(&std::fs::read("../dashboards/overview.json").unwrap()).unwrap();
    board["panels"].as_array().unwrap().iter().find(|panel| panel["title"] == title).expect(title).clone()
}

/// A panel's query, with "All" jobs and instances.
fn query_of(panel: &Value) -> String {
    panel["targets"][0]["expr"].as_str().unwrap().replace("$job", ".+").replace("$instance", ".+")
}

/// The colour of a stat panel.
async fn color(prometheus: &Prometheus, title: &str) -> String {
    let panel = panel(title);
    let (target, field) = (&panel["targets"][0], &panel["fieldConfig"]["defaults"]);
    let query = query_of(&panel);
    // For a range query, Grafana shows the last value, however old it is.
    let query = if target["instant"] == true { query } else { format!("last_over_time(({query})[1h:1s])") };
    let steps = field["thresholds"]["steps"].as_array().unwrap();
    let shown = if let Some(value) = prometheus.query(&query).await.unwrap().first() {
        steps.iter().rfind(|step| step["value"].as_f64().is_none_or(|from| *value >= from)).unwrap()
    } else {
        let mut mappings = field["mappings"].as_array().into_iter().flatten().map(|mapping| &mapping["options"]);
        mappings.find(|options| options["match"] == "null").map_or(&steps[0], |options| &options["result"])
    };
    shown["color"].as_str().unwrap().to_owned()
}
