//! What a restored directory and an imported export do to each kind of namespace.

use std::collections::HashSet;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use serde_json::{Value, json};

use super::{Dev, NAMESPACES, PATTERNS, TwoNodes, ask, bookings, create, draw, next, parcels, printed, with};
use crate::support::{Client, Cluster, commands, last_line};

const RESTORE: &str = "rm -rf data && cp -a backup data";

async fn assert_paused(client: &Client, namespaces: &[&str]) {
    for namespace in namespaces {
        ask(client, namespace, 1).await.problem(409, "namespace-paused");
    }
}

#[tokio::test]
async fn a_periodic_namespace_waits_for_a_floor_or_for_the_next_period() {
    let dev = Dev::start_at("2027-01-05 12:00:00").await;
    for name in ["parcels", "letters"] {
        create(&dev.program.client(), NAMESPACES, &with(parcels("day", 4), "name", json!(name))).await;
    }
    let dev = dev.restart("cp -a data backup", &[]).await;
    assert_eq!(draw(&dev.program.client(), "parcels", 42).await[41], 202_701_050_042, "a start skips nothing");
    dev.set_clock("2027-01-05 13:00:00");
    let dev = dev.restart(RESTORE, &[]).await;
    let client = dev.program.client();
    create(&client, NAMESPACES, &with(parcels("day", 4), "name", json!("young"))).await;
    assert_paused(&client, &["parcels", "letters", "young"]).await;
    printed(&dev.program, "namespaces set parcels --resume --floor 202701050043").await;
    assert_eq!(next(&client, "parcels").await, 202_701_050_043);
    let dev = dev.restart_at("2027-01-06 12:00:00").await;
    assert_eq!(next(&dev.program.client(), "letters").await, 202_701_060_001);
}

#[tokio::test]
async fn a_scrambled_namespace_skips_or_is_resumed_with_the_documented_commands() {
    let dev = Dev::start_at("2027-01-05 12:00:00").await;
    create(&dev.program.client(), NAMESPACES, &bookings(6)).await;
    create(&dev.program.client(), NAMESPACES, &with(bookings(18), "name", json!("long"))).await;
    let dev = dev.restart("cp -a data backup", &[]).await;
    let mut ids: HashSet<u64> = draw(&dev.program.client(), "bookings", 5_000).await.into_iter().collect();
    let lines: Vec<_> = ids.iter().map(u64::to_string).collect();
    fs::write(dev.home.path().join("ids.txt"), format!(" id\n----\n{}\n(5000 rows)\n\n", lines.join("\n"))).unwrap();
    ids.extend(draw(&dev.program.client(), "long", 1_000).await);

    dev.set_clock("2027-01-05 13:00:00");
    let dev = dev.restart(RESTORE, &[]).await;
    let client = dev.program.client();
    assert_paused(&client, &["bookings"]).await;
    dev.shell(&commands("running/backup.md", "resume a scrambled namespace")).await;
    for name in ["bookings", "long"] {
        assert!(draw(&client, name, 10_000).await.into_iter().all(|id| ids.insert(id)), "`{name}` repeated an ID");
    }
}

#[tokio::test]
async fn namespaces_that_began_after_the_backup_inherit_the_skip_or_the_pause_of_their_pattern() {
    let dev = Dev::start_at("2027-01-05 12:00:00").await;
    let client = dev.program.client();
    create(&client, PATTERNS, &json!({ "pattern": "events.*" })).await;
    create(&client, PATTERNS, &json!({ "pattern": "tickets.*", "max": 999_999, "ordered": true })).await;
    draw(&client, "tickets.old", 5).await;
    let dev = dev.restart("cp -a data backup", &[]).await;
    let last = draw(&dev.program.client(), "events.young", 1_000).await[999];
    draw(&dev.program.client(), "tickets.young", 70).await;

    dev.set_clock("2027-01-05 13:00:00");
    let dev = dev.restart(RESTORE, &[]).await;
    let client = dev.program.client();
    assert!(next(&client, "events.young").await > last);
    assert_paused(&client, &["tickets.old", "tickets.young"]).await;
    printed(&dev.program, "patterns set tickets.* --resume --floor 5001").await;
    for name in ["tickets.old", "tickets.young", "tickets.new"] {
        assert_eq!(next(&client, name).await, 5_001, "{name}");
    }
}

/// The values in an export that are long enough to be a namespace's encryption key.
fn keys_in(value: &Value) -> Vec<String> {
    match value {
        Value::String(text) if text.len() >= 32 => vec![text.clone()],
        Value::Array(items) if items.len() >= 16 && items.iter().all(Value::is_u64) => vec![value.to_string()],
        Value::Array(items) => items.iter().flat_map(keys_in).collect(),
        Value::Object(fields) => fields.values().flat_map(keys_in).collect(),
        _ => Vec::new(),
    }
}

#[tokio::test]
async fn an_export_carries_all_kinds_and_only_it_has_the_key() {
    let (mut old, new) = (TwoNodes::start().await, Cluster::of(1).start_all().await);
    let [client, _] = old.clients();
    let created = create(&client, NAMESPACES, &bookings(6)).await;
    create(&client, NAMESPACES, &parcels("year", 4)).await;
    create(&client, PATTERNS, &json!({ "pattern": "tickets.*", "max_namespaces": 7 })).await;
    let file = new.dir.path().join("allocators.json");
    last_line(&old.cluster.command(&["export", file.to_str().unwrap()]).await, 0);
    assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
    let (booked, parcel) = (draw(&client, "bookings", 3).await, next(&client, "parcels").await);
    let ticket = next(&client, "tickets.acme").await;

    let export: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    assert_eq!(export["format"], 4);
    let keys = keys_in(&export["allocators"]["state"]["more"]);
    let mut shown =
        vec![created.to_string(), old.cluster.audit_logs(), old.cluster.log("1"), old.cluster.log("serve-1")];
    for path in [NAMESPACES, "/api/v1/namespaces/bookings", "/api/v1/ids/audit", "/api/v1/cluster"] {
        shown.push(client.get(path).await.text().to_owned());
    }
    shown.push(old.cluster.status().await.unwrap().to_string());
    assert_eq!(keys.len(), 1, "{export}");
    assert_eq!(shown.iter().find(|text| text.contains(&keys[0])), None);

    old.cluster.take(1).kill().await;
    let said = last_line(&new.command(&["import", file.to_str().unwrap()]).await, 0);
    assert!(said.starts_with("PAUSED: bookings, parcels"), "{said}");
    let node = new.serve(1, &[]).await;
    let client = node.client();
    assert_paused(&client, &["bookings", "parcels"]).await;
    let counters = format!("namespaces counters bookings {} {}", booked[2], booked[0]);
    assert_eq!(printed(&node, &counters).await, "3\n1\n");
    printed(&node, &format!("namespaces set parcels --resume --floor {}", parcel + 1)).await;
    assert_eq!(next(&client, "parcels").await, parcel + 1);
    assert!(next(&client, "tickets.acme").await > ticket);
    assert_eq!(client.get(PATTERNS).await.json()["patterns"][0]["max_namespaces"], 7);
}

#[tokio::test]
async fn a_pause_that_the_next_day_has_ended_is_not_reported() {
    let dev = Dev::start_at("2027-01-05 23:00:00").await;
    create(&dev.program.client(), NAMESPACES, &parcels("day", 4)).await;
    let mut dev = dev.restart(&format!("cp -a data backup && {RESTORE}"), &[]).await;
    for (time, is_paused) in [("2027-01-05 23:59:00", true), ("2027-01-06 00:01:00", false)] {
        dev = dev.restart_at(time).await;
        assert_eq!(dev.program.client().get("/api/v1/namespaces/parcels").await.json()["paused"], is_paused);
        let doctor = crate::support::run_client(&dev.program, &["doctor"]).await;
        assert_eq!(String::from_utf8_lossy(&doctor.stdout).contains("paused"), is_paused, "{doctor:?}");
    }
}
