//! The summary of a cluster, for each state of its parts.

use stint_model::ports::coordination::Activity;

use super::*;

const LINKS_LAST: Duration = Duration::from_mins(9);

/// Breaks something in a healthy cluster.
type Fault = fn(&mut Overview);

/// Three allocators, of which the first one leads. Those in `silent` haven't answered it for 14 minutes.
fn allocators(silent: &[u64]) -> ClusterStatus {
    let member = |node_id| MemberStatus {
        node_id,
        address: format!("allocator-{node_id}:7101"),
        incarnation: String::new(),
        is_voter: true,
        matched_index: (!silent.contains(&node_id)).then_some(5_000),
    };
    let silence_ms = silent.iter().map(|&node_id| (node_id, 840_000)).collect();
    ClusterStatus {
        node_id: 1,
        leader: Some(1),
        last_log_index: Some(5_000),
        members: [1, 2, 3].map(member).into(),
        activity: Activity { silence_ms, ..Activity::default() },
        ..ClusterStatus::default()
    }
}

fn reserved(namespace: &str, lasts: Duration) -> ReservedIds {
    ReservedIds { namespace: namespace.parse().unwrap(), from_allocators: true, lasts }
}

fn pool(blocked: u16) -> PoolStatus {
    let mut pool = stint_idgen::allocator::State::default().worker_pools(0).pools.remove(0);
    pool.blocked = blocked;
    pool
}

fn healthy() -> Overview {
    let replica = Replica { server: "db-2:5432".to_owned(), is_reachable: true, is_used: true, lag: None };
    Overview {
        node: "node-1:8080".to_owned(),
        at: UnixMs::from_clock(0),
        can_follow: true,
        database: Database { is_writable: true, primary: Some("db-1:5432".to_owned()), replicas: vec![replica] },
        redis: Some(true),
        reserved: vec![reserved("links", LINKS_LAST), reserved("orders", Duration::from_hours(24))],
        has_allocators: true,
        allocators: Some(allocators(&[])),
        condition: Condition::default(),
        pools: vec![pool(870)],
    }
}

#[test]
fn a_healthy_cluster_has_no_findings() {
    let overview = healthy();
    assert!(overview.findings().is_empty(), "{overview:?}");
    assert_eq!((overview.can_create(), overview.can_draw(), overview.spare_allocators()), (true, Some(true), 1));
    let states: Vec<_> = overview.members().into_iter().map(|member| member.state).collect();
    assert_eq!(states, [MemberState::Leads, MemberState::Follows { behind: 0 }, MemberState::Follows { behind: 0 }]);
}

#[test]
fn each_fault_is_found() {
    let (links_last, db) = (Some(LINKS_LAST), || vec!["db-2:5432".to_owned()]);
    let down = |names: &[&str], spare| Finding::AllocatorsDown {
        names: names.iter().map(|&name| name.to_owned()).collect(),
        spare,
        links_last,
    };
    let few = |namespace: &str, lasts| Finding::FewIds { namespace: namespace.parse().unwrap(), lasts };
    let faults: [(Fault, Finding); 13] = [
        (|it| it.allocators.as_mut().unwrap().audit_violations = 1, Finding::GrantedTwice),
        (|it| it.can_follow = false, Finding::NoDatabase),
        (|it| it.database.is_writable = false, Finding::ReadOnly { is_embedded: false }),
        (|it| it.database = Database::default(), Finding::ReadOnly { is_embedded: true }),
        (|it| it.allocators = None, Finding::NoNewIds { links_last }),
        (|it| it.allocators.as_mut().unwrap().leader = None, Finding::NoNewIds { links_last }),
        (|it| it.reserved[1].lasts = Duration::ZERO, few("orders", Duration::ZERO)),
        (|it| it.allocators = Some(allocators(&[3])), down(&["allocator-3:7101"], 0)),
        (
            |it| it.allocators.as_mut().unwrap().members[2].matched_index = Some(10),
            Finding::AllocatorsBehind(vec!["allocator-3:7101".to_owned()]),
        ),
        (|it| it.database.replicas[0].is_used = false, Finding::ReplicasUnused(db())),
        (|it| it.database.replicas[0].lag = Some(Duration::from_secs(12)), Finding::ReplicasBehind(db())),
        (|it| it.redis = Some(false), Finding::RedisDown),
        (|it| it.pools = vec![pool(871)], Finding::FewWorkerIds(pool(871))),
    ];
    for (break_something, finding) in faults {
        let mut overview = healthy();
        break_something(&mut overview);
        assert_eq!(overview.findings(), [finding]);
    }
}

#[test]
fn what_users_notice_comes_first() {
    let mut overview = healthy();
    overview.allocators = Some(allocators(&[3]));
    overview.reserved[0].lasts = Duration::ZERO;
    assert!(!overview.can_create());
    let findings = overview.findings();
    assert_eq!(findings.iter().map(Finding::is_outage).collect::<Vec<_>>(), [true, false], "{findings:?}");
}

#[test]
fn link_keys_from_another_source_outlast_the_allocators() {
    let mut overview = Overview { allocators: None, ..healthy() };
    overview.reserved[0].from_allocators = false;
    assert_eq!(overview.findings(), [Finding::NoNewIds { links_last: None }]);
    overview.reserved.push(reserved("links", Duration::ZERO));
    assert!(overview.can_create(), "the best source counts");
}

#[test]
fn only_the_leader_knows_which_allocators_are_down() {
    let mut overview = healthy();
    overview.allocators = Some(ClusterStatus { node_id: 2, ..allocators(&[1, 3]) });
    let states: Vec<_> = overview.members().into_iter().map(|member| member.state).collect();
    assert_eq!(states, [MemberState::Leads, MemberState::Follows { behind: 0 }, MemberState::Unknown]);
    assert!(overview.findings().is_empty(), "{overview:?}");
    let silence = Some(Duration::from_mins(14));
    overview.allocators = Some(allocators(&[3]));
    assert_eq!(overview.members()[2].state, MemberState::Silent { silence });
}

#[test]
fn wrong_clocks_and_paused_namespaces_are_findings() {
    let mut overview = healthy();
    overview.condition.clock_offsets_ms.extend([(1, 5_000), (2, -5_001)]);
    overview.condition.time_ahead_ms = 60_000;
    overview.condition.paused.insert("orders".parse().unwrap());
    let expected = [
        Finding::Paused { first: "orders".parse().unwrap(), more: 0 },
        Finding::TimeAhead(Duration::from_mins(1)),
        Finding::WrongClock("allocator-2:7101".to_owned()),
    ];
    assert_eq!(overview.findings(), expected);
}
