//! Shows the stat panels of the overview dashboard as Grafana does.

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
pub(super) async fn check_causes(prometheus: &Prometheus, fault: Fault) {
    let (leader, primary) = ("Do the allocators have a leader?", "Is there a Postgres primary?");
    let (panels, expected, alert): (&[_], _, _) = match fault {
        Fault::None => (&[leader, "How many alerts are firing?", "How many nodes are down?"], "green", "ShopDown'"),
        Fault::OneReplicaDown => (&[primary], "green", "StintReplicaOut',replica='3',server=~'127.0.0.1:.+'"),
        Fault::BothReplicasDown => (&[primary], "green", "StintWritesBlocked',cause='no-synchronous-replica'"),
        Fault::PrimaryDown => (&[primary], "red", "StintNoPrimary'"),
        Fault::AllocatorsDown => (&[leader, "How many nodes are down?"], "red", "StintNoLeader'"),
        _ => return,
    };
    let alert = format!("ALERTS{{alertname='{alert}}}");
    eventually(&alert, || async { !prometheus.query(&alert).await.unwrap().is_empty() }).await;
    for title in panels {
        comes_to((fault, title), expected.to_owned(), async || (color(prometheus, title).await, String::new())).await;
    }
}

/// The colour of a panel, with "All" jobs and instances.
async fn color(prometheus: &Prometheus, title: &str) -> String {
    let board: Value = serde_json::from_slice(&std::fs::read("../dashboards/overview.json").unwrap()).unwrap();
    let panel = board["panels"].as_array().unwrap().iter().find(|panel| panel["title"] == title).expect(title);
    let (target, field) = (&panel["targets"][0], &panel["fieldConfig"]["defaults"]);
    let query = target["expr"].as_str().unwrap().replace("$job", ".+").replace("$instance", ".+");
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
