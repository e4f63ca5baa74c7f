//! `stint cluster record`: writes the group's ID into a ConfigMap, so that Kubernetes remembers the group even if all
//! its volumes are lost.
//!
//! The Helm chart gives this ID to all pods as `cluster.id`, and starts no node without it. So no ID is issued before
//! the ConfigMap exists, and once it exists, allocators bootstrap no other group. The ConfigMap is immutable, so the
//! API server refuses to replace one group by another.

use std::time::Duration;

use anyhow::{Context, anyhow};
use serde_json::{Value, json};
use stint_config::Secret;
use tokio::time::{Instant, sleep};

use super::read_status;
use crate::args::RecordArgs;
use crate::client::http::{ApiClient, BRIEF, Call};
use crate::client::table::printable;
use crate::client::{Console, GroupAccess};

/// How long to wait for the group. Kubernetes then shows the failure, and runs the command again.
const FOUNDED_WITHIN: Duration = Duration::from_mins(2);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

pub(super) async fn record(args: &RecordArgs, access: &GroupAccess, console: &mut Console<'_>) -> anyhow::Result<()> {
    let id = founded_group(access, console).await?;
    let read = |name: &str| {
        let path = args.account.join(name);
        let text = std::fs::read_to_string(&path).with_context(|| format!("can't read {} (--account)", path.display()));
        text.map(|text| text.trim().to_owned())
    };
    let (name, namespace, token) = (&args.config_map, read("namespace")?, Secret::new(read("token")?));
    let config_map = json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        // No labels: a GitOps tool would delete an object that has its labels but isn't in Git.
        "metadata": { "name": name },
        "immutable": true,
        "data": { "STINT_CLUSTER__ID": id },
    });
    // Unlike a POST, this request can be repeated, and a Role can limit it to one name.
    let path = format!("/api/v1/namespaces/{namespace}/configmaps/{name}?fieldManager=stint");
    let client = ApiClient::new(args.kubernetes.as_str(), Some(&token), BRIEF)?;
    let answer = client.send(&Call::apply(path, &config_map), Ok).await?;
    if !answer.status.is_success() {
        let reason = answer.json::<Value>().ok().and_then(|status| status["message"].as_str().map(printable));
        let cure = match answer.status.as_u16() {
            409 | 422 => "; does it record another group?",
            401 | 403 => "; the service account needs the rights `create` and `patch` for it",
            _ => "",
        };
        let reason = reason.unwrap_or_else(|| answer.status.to_string());
        return Err(anyhow!("Kubernetes refuses to record group {id} in the ConfigMap {name}: {reason}{cure}"));
    }
    console.note(format_args!("recorded group {id} in the ConfigMap {name}"));
    Ok(())
}

/// Waits until every allocator has stored the new Raft group, and returns the group's ID. Once the ID is in the
/// ConfigMap, an allocator that restarts without data can no longer join by bootstrapping.
async fn founded_group(access: &GroupAccess, console: &mut Console<'_>) -> anyhow::Result<String> {
    let (started, mut shown) = (Instant::now(), String::new());
    loop {
        let missing = match read_status(access).await {
            Ok((cluster, _)) => match cluster.members.iter().find(|member| member.lag.is_none()) {
                None => return Ok(cluster.cluster_id),
                Some(member) => format!("member {} doesn't answer", member.node_id),
            },
            Err(error) => format!("{error:#}"),
        };
        anyhow::ensure!(started.elapsed() < FOUNDED_WITHIN, "there is no complete group to record: {missing}");
        if missing != shown {
            console.note(format_args!("waiting for the group: {missing}"));
            shown = missing;
        }
        sleep(POLL_INTERVAL).await;
    }
}
