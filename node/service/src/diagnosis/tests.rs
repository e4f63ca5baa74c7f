//! The summary of a cluster, for each state of its parts.

use std::assert_matches;

use stint_idgen::allocator::{
    Command, NamespaceSpec, NamespaceTotals, PatternAction, PeriodUnit, Periodic, Shape, Stamped,
};
use stint_model::health::database::{Cause, Replica, Standbys, WriteBlocker};
use stint_model::ports::coordination::{Activity, NamespaceStatus};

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
    ReservedIds {
        namespace: namespace.parse().unwrap(),
        from_allocators: true,
        is_starved: true,
        lasts,
        are_used_up: lasts.is_zero(),
    }
}

fn pool(blocked: u16) -> PoolStatus {
    let mut pool = stint_idgen::allocator::State::default().worker_pools(0).pools.remove(0);
    pool.blocked = blocked;
    pool
}

fn database(overview: &mut Overview) -> &mut Database {
    overview.database.as_mut().unwrap()
}

fn write_blocker(cause: Cause) -> WriteBlocker {
    WriteBlocker { cause, detail: String::new() }
}

fn healthy() -> Overview {
    let replica = Replica {
        server: "db-2:5432".to_owned(),
        is_reachable: true,
        takes_writes: false,
        was_primary: false,
        exclusion: None,
        lag: None,
        missing_bytes: None,
    };
    let primary = Some("db-1:5432".to_owned());
    Overview {
        database: Some(Database { can_read: true, primary, replicas: vec![replica], ..Database::default() }),
        redis: Some(Ok(())),
        reserved: vec![reserved("links", LINKS_LAST), reserved("orders", Duration::from_hours(24))],
        contact: Some(Contact::Works),
        allocators: Some(allocators(&[])),
        pools: vec![pool(870)],
        ..Overview::default()
    }
}

#[test]
fn a_healthy_cluster_has_no_findings() {
    let overview = healthy();
    assert!(overview.findings().is_empty(), "{overview:?}");
    assert_eq!(
        overview.features(),
        [Feature::Redirects, Feature::NewLinks, Feature::Ids].map(|feature| (feature, FeatureStatus::Up))
    );
    assert_eq!((overview.spare_allocators(), overview.spare_replicas()), (1, 1));
    let states: Vec<_> = overview.members().into_iter().map(|member| member.state).collect();
    assert_eq!(states, [MemberState::Leads, MemberState::Follows { behind: 0 }, MemberState::Follows { behind: 0 }]);
}

#[test]
fn each_fault_is_found() {
    let (links_last, db) = (Some(LINKS_LAST), || "db-2:5432".to_owned());
    let down = |names: &[&str], spare| Finding::AllocatorsDown {
        names: names.iter().map(|&name| name.to_owned()).collect(),
        spare,
        links_last,
    };
    let few = |namespace: &str, lasts| Finding::FewIds { namespace: namespace.parse().unwrap(), lasts };
    let faults: [(Fault, Finding); 13] = [
        (|it| it.allocators.as_mut().unwrap().audit_violations = 1, Finding::GrantedTwice),
        (
            |it| database(it).write_blocker = Some(write_blocker(Cause::ReadOnly)),
            Finding::Database(write_blocker(Cause::ReadOnly)),
        ),
        (|it| it.contact = Some(Contact::Lost(String::new())), Finding::NoNewIds { links_last, error: String::new() }),
        (|it| it.worker = Some(Err(String::new())), Finding::NoWorkerId(String::new())),
        (|it| it.awaits_link_keys = true, Finding::NoLinkKeys),
        (
            |it| it.condition.free_bytes.extend([(1, 200_000_000), (2, 5)]),
            Finding::LittleSpace { name: "allocator-2:7101".to_owned(), free_bytes: 5 },
        ),
        (|it| it.reserved[1].lasts = Duration::ZERO, few("orders", Duration::ZERO)),
        (|it| it.allocators = Some(allocators(&[3])), down(&["allocator-3:7101"], 0)),
        (
            |it| it.allocators.as_mut().unwrap().members[2].matched_index = Some(10),
            Finding::AllocatorsBehind(vec!["allocator-3:7101".to_owned()]),
        ),
        (
            |it| database(it).replicas[0].exclusion = Some(String::new()),
            Finding::ReplicaUnused { server: db(), error: String::new() },
        ),
        (|it| database(it).replicas[0].lag = Some(Duration::from_secs(12)), Finding::ReplicaBehind(db())),
        (|it| it.redis = Some(Err(String::new())), Finding::RedisDown(String::new())),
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
    overview.reserved[0] = reserved("links", Duration::ZERO);
    assert!(overview.is_down());
    assert_matches!(overview.findings()[..], [Finding::NoLinkKeys, Finding::AllocatorsDown { .. }], "{overview:?}");
}

#[test]
fn a_full_disk_comes_first_if_writes_fail() {
    let mut overview = healthy();
    database(&mut overview).write_blocker = Some(write_blocker(Cause::NoPrimary));
    overview.condition.free_bytes.insert(2, 150_000_000);
    assert_matches!(overview.findings()[..], [Finding::Database(_), Finding::LittleSpace { .. }]);
    overview.condition.free_bytes.insert(2, 3_000_000);
    assert_matches!(overview.findings()[..], [Finding::LittleSpace { .. }, Finding::Database(_)]);
}

#[test]
fn lost_allocators_mean_something_else_for_an_embedded_one_and_for_a_lease() {
    let lost = Overview { contact: Some(Contact::Lost(String::new())), ..healthy() };
    assert_eq!(
        Overview { is_embedded: true, ..lost.clone() }.findings(),
        [Finding::OwnAllocatorStopped(String::new())]
    );
    assert_eq!(Overview { worker: Some(Ok(())), ..lost }.findings()[1..], [Finding::LeaseEnds]);
}

#[test]
fn a_replica_that_commits_wait_for_is_not_spare() {
    let mut overview = healthy();
    database(&mut overview).standbys = Some(Standbys { needed: 1, connected: 1 });
    assert_eq!(overview.spare_replicas(), 0);
}

#[test]
fn a_shortener_is_down_without_ids_only_if_somebody_has_drawn_some() {
    let mut overview = Overview { contact: Some(Contact::Lost(String::new())), ..healthy() };
    assert!(!overview.is_down());
    overview.reserved[1] = reserved("orders", Duration::ZERO);
    assert!(overview.is_down());
    overview.reserved.pop();
    assert!(!overview.is_down());
    assert!(Overview { database: None, ..overview }.is_down());
}

#[test]
fn link_keys_from_another_source_outlast_the_allocators() {
    let mut overview = Overview { contact: Some(Contact::Lost(String::new())), ..healthy() };
    overview.reserved[0].from_allocators = false;
    assert_eq!(overview.findings(), [Finding::NoNewIds { links_last: None, error: String::new() }]);
    overview.reserved.push(reserved("links", Duration::ZERO));
    assert!(!overview.is_down(), "the best source counts");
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

#[test]
fn a_bootstrap_flag_is_a_finding_unless_the_member_is_on_loopback() {
    let mut overview = healthy();
    overview.condition.may_found_again.insert(2);
    assert_eq!(overview.findings(), [Finding::MayFoundAgain(vec!["allocator-2:7101".to_owned()])]);
    overview.allocators.as_mut().unwrap().members[1].address = "127.0.0.1:7102".to_owned();
    assert_eq!(overview.findings(), []);
}

#[test]
fn a_pattern_that_is_paused_or_full_is_found_unless_it_is_closed() {
    let prefix: NamespaceName = "tickets.".parse().unwrap();
    let mut state = stint_idgen::allocator::State::default();
    let spec = NamespaceSpec::contiguous(1, 1_000, 10);
    let action = PatternAction::Create { spec, ordered: false, max_namespaces: 2 };
    state.apply(&Stamped { at_ms: 1, command: Command::Pattern { prefix: prefix.clone(), action } });
    let mut overview = healthy();
    overview.condition.patterns.extend(state.patterns());
    assert!(overview.findings().is_empty(), "{overview:?}");

    overview.condition.patterns[0].paused = true;
    assert_eq!(overview.findings(), [Finding::PatternPaused { prefix: prefix.clone(), compact: false }]);
    assert!(overview.findings()[0].is_urgent());
    assert_eq!(
        overview.features()[2],
        (Feature::Ids, FeatureStatus::Degraded("new namespaces of paused patterns fail"))
    );

    overview.condition.patterns[0].paused = false;
    overview.condition.patterns[0].namespaces = 2;
    assert_eq!(overview.findings(), [Finding::PatternFull(prefix)]);

    overview.condition.patterns[0].paused = true;
    overview.condition.patterns[0].max_namespaces = 0;
    assert!(overview.findings().is_empty(), "{overview:?}");
    assert_eq!(overview.features()[2], (Feature::Ids, FeatureStatus::Up));
}

/// The findings on 2 January 1970, with a namespace `orders` that has granted 9 IDs.
fn findings_with(shape: Option<Shape>, spec: NamespaceSpec, floor: u64) -> Vec<Finding> {
    let mut overview = Overview { asked_at_ms: 86_400_000, ..healthy() };
    let name: NamespaceName = "orders".parse().unwrap();
    overview.condition.shapes.extend(shape.map(|shape| (name.clone(), shape)));
    let totals = NamespaceTotals { granted: 9, ..NamespaceTotals::default() };
    overview.allocators.as_mut().unwrap().namespaces =
        vec![NamespaceStatus { name, spec, floor, totals, ordered: false }];
    overview.findings()
}

#[test]
fn a_namespace_without_ids_is_found_with_its_cause() {
    let used_up = |bound| [Finding::UsedUp { first: "orders".parse().unwrap(), bound, more: 0 }];
    assert_eq!(findings_with(None, NamespaceSpec::contiguous(1, 10, 1), 10), used_up(Bound::Max));
    let scrambled = Shape::Scrambled { digits: 6 };
    let spec = scrambled.spec(None, 1).unwrap();
    assert_eq!(findings_with(Some(scrambled), spec, 900_001), used_up(Bound::Digits));

    let daily = Shape::Periodic(Periodic { unit: PeriodUnit::Day, time_zone: "UTC".to_owned(), digits: 1 });
    let of_day = |quota, floor| findings_with(Some(daily.clone()), daily.spec(quota, 1).unwrap(), floor);
    assert_eq!(of_day(None, 197_001_030), [Finding::PeriodFull { first: "orders".parse().unwrap(), more: 0 }]);
    assert_eq!(of_day(Some(9), 197_001_030), used_up(Bound::Quota));
    assert_eq!(of_day(None, 197_001_029).len(), 0, "one is left");
    assert_eq!(of_day(None, 197_001_020).len(), 0, "the day before was full");
}
