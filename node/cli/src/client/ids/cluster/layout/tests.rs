//! Tests of the output of `stint cluster status`.

use serde_json::{Value, json};

use super::*;

fn member(node_id: u64, role: &str, lag: Option<u64>) -> Value {
    json!({ "node_id": node_id, "address": format!("allocator-{node_id}:7101"), "incarnation": "00", "role": role,
        "matched_index": lag.map(|lag| 1200 - lag), "lag": lag, "recovering": false, "stuck": false,
        "cannot_call_leader": false })
}

fn namespace(name: &str, start: u64, floor: u64, [granted, live, used, returned, lost]: [u64; 5]) -> Value {
    json!({ "name": name, "kind": "counter", "start": start, "limit": 900, "stride": 1, "offset": 0, "remainder": 0,
        "max_block": 64, "int53": true, "ordered": false, "paused": false, "floor": floor, "left": 900 - floor,
        "granted": granted, "live": live, "used": used, "returned": returned, "lost": lost })
}

/// A group, as described by its node 1.
fn group(leader: Option<u64>, members: &[Value]) -> Value {
    let voters: Vec<_> =
        members.iter().filter(|member| member["role"] == "voter").map(|member| &member["node_id"]).collect();
    json!({ "cluster_id": "ab", "node_id": 1, "leader": leader, "term": 3, "last_log_index": 1200,
        "last_applied_index": 1200, "voters": voters, "members": members, "worker_leases": 2, "audit_violations": 0,
        "time_ahead_ms": 0, "namespaces": [namespace("links", 0, 100, [100, 64, 30, 2, 4])] })
}

fn voters(lags: &[Option<u64>]) -> Vec<Value> {
    (1..).zip(lags).map(|(node_id, lag)| member(node_id, "voter", *lag)).collect()
}

fn shown(group: Value) -> Vec<String> {
    lines(&serde_json::from_value(group).unwrap())
}

fn last(leader: Option<u64>, members: &[Value]) -> String {
    shown(group(leader, members)).pop().unwrap()
}

#[test]
fn a_group_is_shown_with_its_members_and_namespaces() {
    let mut members = voters(&[Some(0), Some(3), Some(0)]);
    members.push(member(4, "learner", Some(1200)));
    let expected = [
        "cluster  ab",
        "leader   node 1 (term 3), as node 1 knows it",
        "log      1200, applied 1200",
        "workers  2 with a lease",
        "",
        "NODE  ADDRESS           ROLE     BEHIND",
        "   1  allocator-1:7101  voter         0  leader",
        "   2  allocator-2:7101  voter         3",
        "   3  allocator-3:7101  voter         0",
        "   4  allocator-4:7101  learner    1200",
        "",
        "NAMESPACE  FROM   TO  FLOOR  GRANTED  LIVE  USED  RETURNED  LOST",
        "links         0  900    100      100    64    30         2     4",
        "",
        "UNHEALTHY: learner 4 is 1200 entries behind",
    ];
    assert_eq!(shown(group(Some(1), &members)), expected);
}

#[test]
fn the_namespaces_of_a_pattern_share_a_line_unless_they_are_paused() {
    let tenant = |name: &str, paused: bool| {
        let mut tenant = namespace(name, 1, 11, [10, 4, 3, 2, 1]);
        tenant["pattern"] = "t.*".into();
        tenant["paused"] = paused.into();
        tenant
    };
    let mut cluster = group(Some(1), &voters(&[Some(0)]));
    cluster["namespaces"] = json!([tenant("t.a", false), tenant("t.b", true), tenant("t.c", false)]);
    let lines = shown(cluster);
    let rows = lines.iter().filter(|line| line.starts_with("t."));
    let rows: Vec<_> = rows.map(|row| row.split_whitespace().collect::<Vec<_>>().join(" ")).collect();
    assert_eq!(rows, ["t.b 1 900 11 10 4 3 2 1", "t.* - - - 30 12 9 6 3"]);
}

#[test]
fn the_last_line_says_that_the_group_is_healthy() {
    assert_eq!(
        last(Some(1), &voters(&[Some(0), Some(HEALTHY_LAG), Some(0)])),
        "healthy: the group survives the loss of 1 of its 3 voters"
    );
    assert_eq!(last(Some(1), &voters(&[Some(0); 5])), "healthy: the group survives the loss of 2 of its 5 voters");
    assert_eq!(
        last(Some(2), &voters(&[None; 3])),
        "healthy as far as node 1 knows; only the leader knows whether the others are up to date"
    );
}

#[test]
fn the_last_line_lists_the_problems() {
    let cases = [
        (
            None,
            voters(&[None; 3]),
            "there is no leader, so nodes get no new IDs: 2 of 3 voters must run and reach each other",
        ),
        (
            Some(1),
            voters(&[Some(0), Some(101), Some(0)]),
            "the group survives no further failure: voter 2 is 101 entries behind",
        ),
        (
            Some(1),
            voters(&[Some(0), Some(0), None, Some(0), Some(0)]),
            "the group survives only one further failure: voter 3 doesn't answer",
        ),
        (
            Some(1),
            voters(&[Some(0), None, None]),
            "too few voters are up to date, so nodes may get no new IDs: voter 2 doesn't answer, \
             voter 3 doesn't answer",
        ),
        (Some(1), voters(&[Some(0); 4]), "use an odd number of voters: 4 survive no more failures than 3 would"),
    ];
    for (leader, members, problem) in cases {
        assert_eq!(last(leader, &members), format!("UNHEALTHY: {problem}"));
    }
    let mut doubtful = group(Some(1), &voters(&[Some(0); 3]));
    doubtful["audit_violations"] = 2.into();
    let line = shown(doubtful).pop().unwrap();
    assert!(line.starts_with("UNHEALTHY: the audit found 2 contradictions"), "{line}");
}

#[test]
fn control_characters_from_a_server_do_not_reach_the_terminal() {
    let mut group = group(Some(1), &voters(&[Some(0)]));
    group["members"][0]["address"] = "\u{1b}[2J".into();
    assert!(shown(group).iter().all(|line| !line.contains('\u{1b}')));
}
