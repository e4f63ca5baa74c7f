//! Tests of the state machine: what each command grants, refuses, counts and forgets.

use std::assert_matches;

use super::records::RecordedGrant;
use super::*;
use crate::IdRange;
use crate::allocator::{DecodeError, HolderId, LeaseId, Refusal};
use crate::snowflake::WorkerId;

const TTL_MS: u64 = HOLDER_TTL.as_secs() * 1_000;

fn name(text: &str) -> NamespaceName {
    text.parse().unwrap()
}

fn spec(start: u64, limit: u64, max_block: u64) -> NamespaceSpec {
    NamespaceSpec::contiguous(start, limit, max_block)
}

fn create(text: &str, spec: NamespaceSpec) -> Command {
    Command::CreateNamespace { name: name(text), spec }
}

fn ask(text: &str, want: u64, holder: u128, request: u64) -> Command {
    Command::Grant { namespace: name(text), want, holder: HolderId(holder), label: "a".into(), request }
}

fn give_back(holder: u128, grant: u64, used_to: u64) -> Command {
    Command::Return { holder: HolderId(holder), grant: GrantId(grant), used_to }
}

fn apply(state: &mut State, at_ms: u64, command: Command) -> Reply {
    state.apply(&Stamped { at_ms, command })
}

/// The number and range of a grant.
fn granted(reply: &Reply) -> (u64, IdRange) {
    match reply {
        Reply::Granted(grant) => (grant.id.0, grant.range),
        other => panic!("not granted: {other:?}"),
    }
}

fn range(start: u64, end: u64) -> IdRange {
    IdRange::new(start, end).unwrap()
}

fn with_links() -> State {
    let mut state = State::default();
    apply(&mut state, 1_000, create("links", spec(100, 200, 30)));
    state
}

fn totals(state: &State) -> [u64; 5] {
    let NamespaceTotals { granted, live, used, returned, lost } = state.namespace(&name("links")).unwrap().totals;
    [granted, live, used, returned, lost]
}

#[test]
fn a_namespace_is_created_only_once() {
    let mut state = with_links();
    let first = spec(100, 200, 30);
    assert_eq!(apply(&mut state, 0, create("links", first)), Reply::Namespace { spec: first, created: false });
    let differs = Refusal::NamespaceDiffers { name: name("links"), spec: first };
    assert_eq!(apply(&mut state, 0, create("links", spec(0, 200, 30))), Reply::Refused(differs));
    for bad in [spec(5, 5, 1), spec(6, 5, 1), spec(0, 5, 0)] {
        assert_eq!(apply(&mut state, 0, create("other", bad)), Reply::Refused(Refusal::BadSpec));
    }
    assert_eq!(state.namespaces().map(|it| it.name.as_str()).collect::<Vec<_>>(), ["links"]);
}

fn update(text: &str, quota: Option<u64>, max_block: u64) -> Command {
    Command::UpdateNamespace { name: name(text), quota, max_block }
}

#[test]
fn only_the_quota_and_block_size_of_a_namespace_can_change() {
    let mut state = with_links();
    let changed = NamespaceSpec { quota: Some(25), ..spec(100, 200, 20) };
    assert_eq!(granted(&apply(&mut state, 0, ask("links", 10, 1, 1))).1, range(100, 110));
    let reply = Reply::Namespace { spec: changed, created: false };
    assert_eq!(apply(&mut state, 0, update("links", Some(25), 20)), reply);
    // Creating it again, with the original or the current settings, returns the current settings.
    for again in [spec(100, 200, 30), changed] {
        assert_eq!(apply(&mut state, 0, create("links", again)), reply);
    }
    assert_eq!(granted(&apply(&mut state, 0, ask("links", 99, 1, 2))).1, range(110, 125));
    let reached = Reply::Refused(Refusal::QuotaReached { namespace: name("links"), quota: 25 });
    assert_eq!(apply(&mut state, 0, ask("links", 1, 1, 3)), reached);
    apply(&mut state, 0, update("links", Some(5), 1));
    assert_eq!(State::decode(&state.encode()), Ok(state.clone()), "larger grants from before stay");
    let reached = Reply::Refused(Refusal::QuotaReached { namespace: name("links"), quota: 5 });
    assert_eq!(apply(&mut state, 0, ask("links", 1, 1, 4)), reached);
    apply(&mut state, 0, update("links", None, u64::MAX));
    assert_eq!(granted(&apply(&mut state, 0, ask("links", u64::MAX, 1, 5))).1, range(125, 200));
    assert_eq!(apply(&mut state, 0, ask("links", 1, 1, 6)), Reply::Refused(Refusal::Exhausted(name("links"))));
    assert_eq!(apply(&mut state, 0, update("links", None, 0)), Reply::Refused(Refusal::BadSpec));
    let unknown = Reply::Refused(Refusal::UnknownNamespace(name("gone")));
    assert_eq!(apply(&mut state, 0, update("gone", None, 1)), unknown);
}

#[test]
fn a_namespace_with_a_stride_is_granted_to_the_last_id_below_its_limit() {
    let mut state = State::default();
    let region = NamespaceSpec { stride: 4, offset: 3, ..spec(u64::MAX - 10, u64::MAX, u64::MAX) };
    apply(&mut state, 0, create("links", region));
    let (_, counters) = granted(&apply(&mut state, 0, ask("links", u64::MAX, 1, 1)));
    let ids: Vec<_> = (counters.start()..counters.end()).map(|it| region.id(it).unwrap()).collect();
    assert_eq!(ids, [u64::MAX - 7, u64::MAX - 3]);
    assert_eq!(apply(&mut state, 0, ask("links", 1, 1, 2)), Reply::Refused(Refusal::Exhausted(name("links"))));
    let floor = u64::MAX - 7;
    let raise = Command::RaiseFloor { namespace: name("links"), floor };
    assert_eq!(apply(&mut state, 0, raise), Reply::Refused(Refusal::FloorPastLimit { floor }));
}

#[test]
fn the_number_of_namespaces_is_bounded() {
    let mut state = State::default();
    for index in 0..MAX_NAMESPACES {
        apply(&mut state, 0, create(&format!("n{index}"), spec(0, 1, 1)));
    }
    let refused = Reply::Refused(Refusal::TooManyNamespaces(MAX_NAMESPACES));
    assert_eq!(apply(&mut state, 0, create("one-more", spec(0, 1, 1))), refused);
    assert_eq!(
        apply(&mut state, 0, create("n0", spec(0, 1, 1))),
        Reply::Namespace { spec: spec(0, 1, 1), created: false }
    );
}

#[test]
fn grants_follow_each_other_and_end_at_the_limit() {
    let mut state = with_links();
    assert_eq!(granted(&apply(&mut state, 0, ask("links", 10, 1, 1))), (1, range(100, 110)));
    assert_eq!(granted(&apply(&mut state, 0, ask("links", u64::MAX, 2, 1))), (2, range(110, 140)));
    apply(&mut state, 0, Command::RaiseFloor { namespace: name("links"), floor: 195 });
    assert_eq!(granted(&apply(&mut state, 0, ask("links", 10, 1, 2))), (3, range(195, 200)));
    assert_eq!(apply(&mut state, 0, ask("links", 1, 1, 3)), Reply::Refused(Refusal::Exhausted(name("links"))));
    assert_eq!(totals(&state), [45, 45, 0, 0, 0]);
}

#[test]
fn a_namespace_up_to_the_last_number_is_granted_to_its_end_without_wrapping() {
    let mut state = State::default();
    apply(&mut state, 0, create("links", spec(u64::MAX - 5, u64::MAX, u64::MAX)));
    assert_eq!(granted(&apply(&mut state, 0, ask("links", u64::MAX, 1, 1))).1, range(u64::MAX - 5, u64::MAX));
    assert_eq!(apply(&mut state, 0, ask("links", 1, 1, 2)), Reply::Refused(Refusal::Exhausted(name("links"))));
}

#[test]
fn a_request_number_has_one_answer() {
    let mut state = with_links();
    let first = apply(&mut state, 5_000, ask("links", 10, 1, 7));
    assert_eq!(apply(&mut state, 6_000, ask("links", 10, 1, 7)), first);
    assert_eq!(apply(&mut state, 6_000, ask("links", 11, 1, 7)), Reply::Refused(Refusal::RequestReused(7)));
    assert_eq!(apply(&mut state, 6_000, ask("links", 10, 1, 6)), Reply::Refused(Refusal::StaleRequest { last: 7 }));
    assert_eq!(apply(&mut state, 6_000, ask("links", 10, 2, 0)), Reply::Refused(Refusal::StaleRequest { last: 0 }));
    assert_eq!(granted(&apply(&mut state, 6_000, ask("links", 10, 1, 8))).1, range(110, 120));
}

#[test]
fn a_retry_gets_the_same_refusal_and_a_new_request_gets_a_new_decision() {
    let mut state = State::default();
    let refused = Reply::Refused(Refusal::UnknownNamespace(name("links")));
    assert_eq!(apply(&mut state, 0, ask("links", 10, 1, 1)), refused);
    apply(&mut state, 0, create("links", spec(0, 100, 30)));
    assert_eq!(apply(&mut state, 0, ask("links", 10, 1, 1)), refused);
    assert_eq!(granted(&apply(&mut state, 0, ask("links", 10, 1, 2))).1, range(0, 10));
    assert_eq!(apply(&mut state, 0, ask("links", 0, 1, 3)), Reply::Refused(Refusal::NoIdsRequested));
}

#[test]
fn a_return_is_counted_once_and_its_ids_are_not_granted_again() {
    let mut state = with_links();
    apply(&mut state, 0, ask("links", 10, 1, 1));
    assert_eq!(apply(&mut state, 0, give_back(2, 1, 105)), Reply::Refused(Refusal::ForeignGrant));
    for used_to in [99, 111] {
        assert_eq!(apply(&mut state, 0, give_back(1, 1, used_to)), Reply::Refused(Refusal::OutsideGrant { used_to }));
    }
    assert_eq!(apply(&mut state, 0, give_back(1, 1, 104)), Reply::Returned { unused: 6 });
    assert_eq!(apply(&mut state, 0, give_back(1, 1, 104)), Reply::Refused(Refusal::GrantNotLive(GrantId(1))));
    assert_eq!(apply(&mut state, 0, give_back(1, 2, 104)), Reply::Refused(Refusal::GrantNotLive(GrantId(2))));
    assert_eq!(totals(&state), [10, 0, 4, 6, 0]);
    assert_eq!(granted(&apply(&mut state, 0, ask("links", 10, 1, 2))).1, range(110, 120));
}

#[test]
fn floors_and_timelines_only_rise() {
    let mut state = with_links();
    let mut raise = |floor| apply(&mut state, 0, Command::RaiseFloor { namespace: name("links"), floor });
    assert_eq!([raise(150), raise(120), raise(200)], [Reply::Floor(150), Reply::Floor(150), Reply::Floor(200)]);
    assert_eq!(raise(201), Reply::Refused(Refusal::FloorPastLimit { floor: 201 }));
    assert_eq!(totals(&state), [0; 5]);
    let timelines = [3, 1, 4].map(|timeline| apply(&mut state, 0, Command::RaiseTimeline { timeline }));
    assert_eq!(timelines, [Reply::Timeline(3), Reply::Timeline(3), Reply::Timeline(4)]);
    assert_eq!(state.timeline(), 4);
}

#[test]
fn a_holder_that_was_silent_for_the_ttl_is_forgotten_and_its_grants_are_lost() {
    let mut state = with_links();
    apply(&mut state, 1_000, ask("links", 10, 1, 1));
    apply(&mut state, 2_000, ask("links", 10, 2, 1));
    let tick = |state: &mut State, at_ms| apply(state, at_ms, Command::RaiseTimeline { timeline: 0 });
    tick(&mut state, 1_000 + TTL_MS - 1);
    assert_eq!((state.holders(), state.live_grants()), (2, 2));
    tick(&mut state, 1_000 + TTL_MS);
    assert_eq!((state.holders(), state.live_grants()), (1, 1));
    assert_eq!(totals(&state), [20, 10, 0, 0, 10]);
    // Late reports from the forgotten holder are refused, and its IDs are not granted again.
    let late = apply(&mut state, 0, give_back(1, 1, 105));
    assert_eq!(late, Reply::Refused(Refusal::GrantNotLive(GrantId(1))));
    assert_eq!(granted(&apply(&mut state, 0, ask("links", 10, 1, 1))).1, range(120, 130));
}

#[test]
fn a_holder_that_sends_requests_is_not_forgotten() {
    let mut state = with_links();
    apply(&mut state, 1_000, ask("links", 10, 1, 1));
    apply(&mut state, TTL_MS, ask("links", 10, 1, 1));
    apply(&mut state, TTL_MS + 900_000, Command::RaiseTimeline { timeline: 0 });
    assert_eq!(state.live_grants(), 1);
}

#[test]
fn one_entry_forgets_a_bounded_number_of_grants() {
    let mut state = State::default();
    apply(&mut state, 0, create("links", spec(0, 1_000, 1)));
    for request in 1..=100 {
        apply(&mut state, 0, ask("links", 1, 1, request));
    }
    let left = [0; 3].map(|_| {
        apply(&mut state, TTL_MS, Command::RaiseTimeline { timeline: 0 });
        (state.live_grants(), state.holders())
    });
    assert_eq!(left, [(36, 1), (0, 0), (0, 0)]);
    assert_eq!(totals(&state), [100, 0, 0, 0, 100]);
}

#[test]
fn holders_and_live_grants_are_bounded() {
    let mut state = State::default();
    apply(&mut state, 0, create("links", spec(0, u64::MAX, 10)));
    for at_ms in 0..MAX_LIVE_GRANTS as u64 + 20 {
        apply(&mut state, 0, ask("links", 1, 1, at_ms + 1));
    }
    assert!(state.live_grants() <= MAX_LIVE_GRANTS + 1);
    for holder in 0..MAX_HOLDERS as u64 + 20 {
        apply(&mut state, holder, ask("links", 1, u128::from(holder) + 2, 1));
    }
    assert!(state.holders() <= MAX_HOLDERS + 1 && state.live_grants() <= MAX_LIVE_GRANTS + 1);
    let [granted, live, _, _, lost] = totals(&state);
    assert!(lost > 0 && granted == live + lost);
    assert_eq!(State::decode(&state.encode()), Ok(state));
}

#[test]
fn time_does_not_go_back() {
    let mut state = with_links();
    apply(&mut state, 9_000, Command::RaiseTimeline { timeline: 0 });
    let Reply::Granted(grant) = apply(&mut state, 3_000, ask("links", 1, 1, 1)) else { panic!("not granted") };
    assert_eq!((grant.granted_at_ms, state.clock_ms()), (9_000, 9_000));
}

/// A state with every kind of content. Its bytes are fixed below, because old snapshots must always remain readable.
fn sample() -> State {
    let mut state = with_links();
    apply(&mut state, 2_000, ask("links", 10, 1, 1));
    apply(&mut state, 3_000, ask("links", 10, 1, 2));
    apply(&mut state, 4_000, ask("gone", 1, 2, 1));
    apply(&mut state, 5_000, give_back(1, 1, 104));
    apply(&mut state, 6_000, Command::RaiseTimeline { timeline: 3 });
    state
}

fn sample_with_workers_and_members() -> State {
    let mut state = sample();
    let duration_ms = 60_000;
    for (holder, request) in [(1, 1), (2, 1), (1, 2)] {
        let holder = HolderId(holder);
        apply(&mut state, 7_000, Command::LeaseWorker { holder, label: "b".into(), request, duration_ms });
    }
    let worker = WorkerId::new(1).unwrap();
    let renew = Command::RenewWorker { holder: HolderId(2), worker, lease: LeaseId(2), duration_ms };
    apply(&mut state, 8_000, renew);
    apply(&mut state, 8_000, Command::AdmitMember { node_id: 7, incarnation: 300 });
    state
}

/// The state of `sample()` as a snapshot of version 1, which had no worker leases.
const SAMPLE_V1: &[u8] = b"\x01\xf0.\x03\x02\x01\x05linksd\xc8\x01\x1ex\x14\n\x04\x06\x00\x02\x01\x01a\
    \x88'\x02\x05links\n\x01\x02\x05linksnx\x01\xb8\x17\x02\x01a\xa0\x1f\x01\x04gone\x01\x05\x00\x04gone\x01\x02\x05linksnx\x01";

const SAMPLE: &[u8] = b"\x02\xc0>\x03\x02\x01\x05linksd\xc8\x01\x1e\x01\x00\x00\x00\x1ex\x14\n\x04\x06\x00\x02\x01\x01a\
    \x88'\x02\x05links\n\x01\x02\x05linksnx\x01\xb8\x17\x02\x01a\xa0\x1f\x01\x04gone\x01\x05\x00\x04gone\x01\
    \x01\x05links\x01\x02nx\x01\xb8\x17\x01\x01\x01dn\x01\xd0\x0f\x01h\
    \x03\x01\x01\x03\x01\x01\x01b\xd86\xb8\x8b\x04\x01\x02\x02\x01b\xd86\xa0\x93\x04\x00\x03\x01\x01b\xd86\xb8\x8b\x04\x00\
    \x02\x01\xd86\x02\xe0\xd4\x03\x06\x02\x03\x01\xd86\xd86\xb8\x8b\x04\x02\xc0>\x01\xe0\xd4\x03\x06\x01\x02\x02\xd86\xd86\xb8\x8b\x04\
    \x01\x07\xac\x02";

#[test]
fn snapshots_are_pinned() {
    assert_eq!(
        sample_with_workers_and_members().encode().escape_ascii().to_string(),
        SAMPLE.escape_ascii().to_string()
    );
    assert_eq!(State::decode(SAMPLE), Ok(sample_with_workers_and_members()));
    // Version 1 forgot ended grants, and had the time of a live grant only in the last reply to its holder.
    let mut converted = sample();
    let granted = RecordedGrant { range: range(110, 120), holder: HolderId(1), granted_at_ms: 3_000 };
    converted.records = Records::default();
    converted.records.add(&name("links"), GrantId(2), granted);
    assert_eq!(State::decode(SAMPLE_V1), Ok(converted));
    assert_eq!(State::decode(&State::default().encode()), Ok(State::default()));
}

/// Checks that the `stored` bytes still mean this entry, and that only the version before them has changed since.
fn assert_pinned(entry: &Stamped, stored: &[u8]) {
    assert_eq!(Stamped::decode(stored).as_ref(), Ok(entry));
    assert_eq!(entry.encode(), [&[12], &stored[1..]].concat());
}

#[test]
fn log_entries_are_pinned() {
    let entry = Stamped { at_ms: 300, command: ask("links", 10, 1, 2) };
    let bytes = b"\x02\xac\x02\x01\x05links\x0a\x01\x01a\x02";
    let bytes_v1 = b"\x01\xac\x02\x01\x05links\x0a\x01\x01a\x02";
    assert_pinned(&entry, bytes);
    assert_eq!(Stamped::decode(bytes_v1), Ok(entry));
    let made = Stamped { at_ms: 1, command: create("a", spec(1, 2, 3)) };
    assert_pinned(&made, b"\x02\x01\x00\x01a\x01\x02\x03\x01\x00\x00");
    assert_eq!(Stamped::decode(b"\x01\x01\x00\x01a\x01\x02\x03"), Ok(made));
    let lease = Command::LeaseWorker { holder: HolderId(1), label: "a".into(), request: 2, duration_ms: 300 };
    assert_pinned(&Stamped { at_ms: 300, command: lease }, b"\x02\xac\x02\x05\x01\x01a\x02\xac\x02");
    let skip = Stamped { at_ms: 300, command: Command::SkipAhead { restored: true } };
    assert_pinned(&skip, b"\x03\xac\x02\x0a\x01");
    for (command, bytes) in [(Command::Restore, b"\x05\xac\x02\x0d"), (Command::Repair, b"\x05\xac\x02\x0e")] {
        assert_pinned(&Stamped { at_ms: 300, command }, bytes);
    }
    let witness = Some(crate::allocator::Witness { clock_ms: 9, api_key: Some("k".to_owned()) });
    for (command, bytes) in [
        (Command::Recover(crate::allocator::Loss::Rollback { since_ms: 9 }), &b"\x07\x00\x11\x02\x09"[..]),
        (Command::Pause { namespace: name("a") }, b"\x07\x00\x12\x01a"),
        (Command::Resume { namespace: name("a"), floor: 9 }, b"\x07\x00\x13\x01a\x09"),
        (Command::RaiseLimit { namespace: name("a"), limit: 9 }, b"\x07\x00\x14\x01a\x09"),
        (Command::TakeCompact { namespace: name("a"), count: 9 }, b"\x0a\x00\x1e\x01a\x09"),
        (Command::RevokeBelow { namespace: name("a"), floor: 9, resume: true }, b"\x0b\x00\x1f\x01a\x09\x01"),
        (Command::RecoverFrom { loss: crate::allocator::Loss::Copy, witness }, b"\x0b\x00\x20\x00\x01\x09\x01\x01k"),
        (Command::ImportFrom { cluster_id: 9 }, b"\x0b\x00\x21\x09"),
        (Command::LowerLimit { namespace: name("a"), limit: 9 }, b"\x0c\x00\x22\x01a\x09"),
        (Command::SetRetired { namespace: name("a"), retired: true }, b"\x0c\x00\x23\x01a\x01"),
        (Command::NoteExport, b"\x0c\x00\x24"),
        (Command::ResetTime, b"\x07\x00\x15"),
        (State::default().export(0).unwrap().import_commands().pop().unwrap(), b"\x07\x00\x16\x00\x03"),
    ] {
        assert_pinned(&Stamped { at_ms: 0, command }, bytes);
    }
    assert_eq!(Stamped::decode(b"\x0d\xac"), Err(DecodeError::Newer { found: 13, supported: 12 }));
    for reply in [Reply::Floor(7), Reply::MemberAdmitted, Reply::Skipped] {
        assert_eq!(Reply::decode(&reply.encode()), Ok(reply));
    }
}

#[test]
fn commands_between_nodes_are_pinned() {
    let admit = Command::AdmitMember { node_id: 7, incarnation: 300 };
    for (command, bytes) in
        [(ask("links", 10, 1, 2), &b"\x01\x01\x05links\x0a\x01\x01a\x02"[..]), (admit, b"\x01\x09\x07\xac\x02")]
    {
        assert_eq!(command.encode(), [&[11], &bytes[1..]].concat());
        assert_eq!(Command::decode(bytes), Ok(command));
    }
    assert_eq!(Command::decode(b"\x0c\x09"), Err(DecodeError::Newer { found: 12, supported: 11 }));
    assert_matches!(Command::decode(b"\x01\x09\x07\xac\x02\x00"), Err(DecodeError::Corrupt { .. }));
}

#[test]
fn a_damaged_snapshot_never_becomes_a_state_that_breaks_a_rule() {
    assert_eq!(State::decode(b"\x0b"), Err(DecodeError::Newer { found: 11, supported: 10 }));
    for (sample, end) in [SAMPLE, SAMPLE_V1].iter().flat_map(|sample| (0..sample.len()).map(move |end| (sample, end))) {
        assert_matches!(State::decode(&sample[..end]), Err(DecodeError::Corrupt { .. }), "cut at {end}");
    }
    let bits = |sample: &'static [u8]| (8..8 * sample.len()).map(move |bit| (sample, bit / 8, bit % 8));
    for (sample, place, bit) in bits(SAMPLE).chain(bits(SAMPLE_V1)) {
        let mut bytes = sample.to_vec();
        bytes[place] ^= 1 << bit;
        if let Ok(mut state) = State::decode(&bytes) {
            assert!(bytes[0] == 1 || state.encode() == bytes, "bit {bit} of byte {place}");
            let lease =
                Command::LeaseWorker { holder: HolderId(3), label: "b".into(), request: 1, duration_ms: 60_000 };
            apply(&mut state, 9_000, lease);
            apply(&mut state, u64::MAX, ask("links", 10, 3, 1));
            assert_eq!(State::decode(&state.encode()), Ok(state), "bit {bit} of byte {place}");
        }
    }
}

#[test]
fn a_snapshot_that_breaks_a_rule_is_refused() {
    let breaks: [fn(&mut State); 8] = [
        |state| state.last_grant = 1,
        |state| state.clock_ms = 10,
        |state| state.holders = Holders::default(),
        |state| state.namespaces.clear(),
        |state| state.records = Records::default(),
        |state| state.namespaces.get_mut(&name("links")).unwrap().floor = 115,
        |state| state.namespaces.get_mut(&name("links")).unwrap().totals.lost = 1,
        |state| state.namespaces.get_mut(&name("links")).unwrap().spec.stride = 0,
    ];
    for (index, break_it) in breaks.iter().enumerate() {
        let mut state = sample();
        break_it(&mut state);
        assert_matches!(State::decode(&state.encode()), Err(DecodeError::Corrupt { .. }), "break {index}");
    }
}

fn take(namespace: &str, count: u64) -> Command {
    Command::Take { namespace: name(namespace), count }
}

#[test]
fn an_ordered_namespace_grants_no_blocks_and_stays_ordered_in_snapshots() {
    let mut state = with_links();
    let ordered = |namespace| Command::CreateOrderedNamespace { name: name(namespace), spec: spec(1, 11, 2) };
    apply(&mut state, 0, ordered("events"));
    let snapshot = state.encode();
    assert!(snapshot.starts_with(b"\x03") && snapshot.ends_with(b"\x01\x06events"));
    let mut state = State::decode(&snapshot).unwrap();
    for (command, refusal) in [
        (ask("events", 1, 1, 1), Refusal::Ordered(name("events"))),
        (create("events", spec(1, 11, 2)), Refusal::Ordered(name("events"))),
        (ordered("links"), Refusal::NotOrdered(name("links"))),
        (take("events", 0), Refusal::NoIdsRequested),
        (take("events", 11), Refusal::Exhausted(name("events"))),
        (take("events", u64::MAX), Refusal::Exhausted(name("events"))),
    ] {
        assert_eq!(apply(&mut state, 0, command), Reply::Refused(refusal));
    }
    assert_eq!(apply(&mut state, 0, take("events", 10)), Reply::Taken(range(1, 11)));
    assert_pinned(&Stamped { at_ms: 1, command: take("a", 2) }, b"\x04\x01\x0c\x01a\x02");
}

#[test]
fn taken_counters_are_never_granted_and_the_audit_would_notice() {
    let mut state = with_links();
    let mut auditor = crate::allocator::Auditor::resume(&state);
    let entry = Stamped { at_ms: 0, command: take("links", 7) };
    let taken = state.apply(&entry);
    assert_eq!((&taken, auditor.observe(1, &entry, &taken)), (&Reply::Taken(range(100, 107)), None));
    assert!(auditor.observe(2, &entry, &taken).is_some_and(|record| record.violation.is_some()));
    let granted = apply(&mut state, 0, ask("links", 3, 1, 1));
    assert_matches!(granted, Reply::Granted(grant) if grant.range == range(107, 110));
    assert_eq!(totals(&state), [10, 3, 7, 0, 0]);
    assert_eq!(State::decode(&state.encode()), Ok(state));
}
