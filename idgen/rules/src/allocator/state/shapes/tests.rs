//! Periodic and scrambled namespaces. Each step is also audited, and round-tripped through a snapshot.

use std::assert_matches;

use super::super::recovery::tests::{Group, name};
use super::*;
use crate::allocator::{Command, HolderId, Loss, PeriodUnit};

const DAY_MS: u64 = 86_400_000;
/// 2027-01-01T00:00:00Z.
const NEW_YEAR_MS: u64 = 1_798_761_600_000;
const KEY: ScrambleKey = ScrambleKey::from_bytes([7; 16]);

fn daily() -> Command {
    let shape = Shape::Periodic(Periodic { unit: PeriodUnit::Day, time_zone: "UTC".to_owned(), digits: 2 });
    Command::CreateShapedNamespace { name: name("daily"), shape, key: None, quota: None, max_block: 1 }
}

fn scrambled(text: &str, digits: u8, key: ScrambleKey) -> Command {
    let shape = Shape::Scrambled { digits };
    Command::CreateShapedNamespace { name: name(text), shape, key: Some(key), quota: None, max_block: 1_000 }
}

/// A group with one periodic and two scrambled namespaces, at noon on January 1.
fn group() -> Group {
    let mut group = Group::empty(NEW_YEAR_MS + DAY_MS / 2);
    for command in [daily(), scrambled("short", 6, KEY), scrambled("long", 18, KEY)] {
        assert_matches!(group.apply(command), Reply::Namespace { created: true, .. });
    }
    group
}

/// Takes numbers of this day in January, and returns the first.
fn take(group: &mut Group, day: u32, count: u64) -> Result<u64, Refusal> {
    let begins_ms = NEW_YEAR_MS + u64::from(day - 1) * DAY_MS;
    let period = Period { number: 20_270_100 + day, begins_ms, ends_ms: begins_ms + DAY_MS };
    first(group.apply(Command::TakeInPeriod { namespace: name("daily"), count, period }))
}

fn first(reply: Reply) -> Result<u64, Refusal> {
    match reply {
        Reply::Taken(range) => Ok(range.start()),
        Reply::Refused(refusal) => Err(refusal),
        reply => panic!("{reply:?}"),
    }
}

fn paused(text: &str) -> Result<u64, Refusal> {
    Err(Refusal::Paused(name(text)))
}

#[test]
fn each_period_counts_from_one_until_it_is_full() {
    let mut group = group();
    assert_eq!([1, 97].map(|count| take(&mut group, 1, count)), [Ok(2_027_010_101), Ok(2_027_010_102)]);
    let full = |left| Err(Refusal::PeriodFull { namespace: name("daily"), left, ends_ms: NEW_YEAR_MS + DAY_MS });
    assert_eq!([2, 1, 1].map(|count| take(&mut group, 1, count)), [full(1), Ok(2_027_010_199), full(0)]);
    assert!((group.state.used_ratio(&group.state.namespace(&name("daily")).unwrap()) - 1.0).abs() < 1e-9);
    group.now_ms = NEW_YEAR_MS + DAY_MS;
    group.apply(Command::SkipAhead { restored: false });
    assert_eq!(take(&mut group, 2, 1), Ok(2_027_010_201), "a start skips nothing");
}

#[test]
fn no_wrong_clock_repeats_a_number() {
    let mut group = group();
    let now_ms = group.now_ms;
    assert_eq!(take(&mut group, 2, 1), Err(Refusal::OtherPeriod { now_ms }), "a sender that is ahead");
    assert_eq!(take(&mut group, 1, 1), Ok(2_027_010_101));
    group.now_ms += 2 * DAY_MS;
    assert_eq!(take(&mut group, 3, 1), Ok(2_027_010_301));
    group.now_ms = now_ms;
    assert_eq!(take(&mut group, 1, 1), Err(Refusal::OtherPeriod { now_ms: now_ms + 2 * DAY_MS }));
    group.apply(Command::ResetTime);
    assert_eq!(take(&mut group, 1, 1), Err(Refusal::PeriodIsPast { namespace: name("daily"), latest: 20_270_103 }));
    group.now_ms += 2 * DAY_MS;
    assert_eq!(take(&mut group, 3, 1), Ok(2_027_010_302));
}

#[test]
fn a_loss_pauses_until_the_next_period_or_a_floor() {
    let mut before = group();
    assert_eq!(take(&mut before, 1, 5), Ok(2_027_010_101));
    let after = |command| {
        let mut group = before.clone();
        group.apply(command);
        group
    };
    let rollback = |since_ms| after(Command::Recover(Loss::Rollback { since_ms }));
    for (mut group, needs_floor) in [
        (after(Command::Recover(Loss::Copy)), false),
        (rollback(NEW_YEAR_MS), false),
        (before.imported_at(before.now_ms + 1), false),
        (rollback(0), true),
        (after(Command::Recover(Loss::Unknown)), true),
        (after(Command::Recover(Loss::Unknown)).imported_at(before.now_ms), true),
        (after(Command::Restore), true),
        (after(Command::Repair), true),
    ] {
        assert_eq!(take(&mut group, 1, 1), paused("daily"));
        let mut resumed = group.clone();
        resumed.apply(Command::Resume { namespace: name("daily"), floor: 2_027_010_142 });
        assert_eq!(take(&mut resumed, 1, 1), Ok(2_027_010_142));
        group.now_ms += DAY_MS;
        assert_eq!(take(&mut group, 2, 1), if needs_floor { paused("daily") } else { Ok(2_027_010_201) });
        assert_eq!(group.state.is_paused(&name("daily")), needs_floor);
    }
}

#[test]
fn a_namespace_that_the_restored_copy_lacks_waits_for_the_next_period_too() {
    for (days_later, expected) in [(0, paused("daily")), (1, Ok(2_027_010_201)), (5, Ok(2_027_010_601))] {
        let mut group = Group::empty(NEW_YEAR_MS + 1_000);
        group.apply(Command::Recover(Loss::Copy));
        group.now_ms += u64::from(days_later) * DAY_MS;
        group.apply(daily());
        assert_eq!(take(&mut group, 1 + days_later, 1), expected);
    }
}

#[test]
fn commands_of_older_nodes_get_nothing_from_a_namespace_with_a_shape() {
    let mut group = group();
    for text in ["daily", "short"] {
        let (namespace, spec) = (name(text), group.state.namespace(&name(text)).unwrap().spec);
        let refusal = Refusal::OtherShape(namespace.clone());
        assert_eq!(group.grant(text, 1), Err(refusal.clone()));
        for command in [
            Command::Take { namespace: namespace.clone(), count: 1 },
            Command::RaiseLimit { namespace: namespace.clone(), limit: 1 << 62 },
            Command::CreateNamespace { name: namespace.clone(), spec },
            Command::CreateOrderedNamespace { name: namespace.clone(), spec },
            scrambled(text, 7, KEY),
        ] {
            assert_eq!(group.apply(command), Reply::Refused(refusal.clone()));
        }
    }
    let wrong = Command::TakeScrambled { namespace: name("daily"), count: 1, fingerprint: KEY.fingerprint() };
    assert_eq!(first(group.apply(wrong)), Err(Refusal::OtherShape(name("daily"))));
    assert_eq!(group.apply(scrambled("tiny", 5, KEY)), Reply::Refused(Refusal::BadShape));
}

#[test]
fn a_scrambled_namespace_keeps_its_key_and_skips_or_pauses_like_any_other() {
    let mut group = group();
    let again = group.apply(scrambled("short", 6, ScrambleKey::from_bytes([8; 16])));
    assert_matches!(again, Reply::Namespace { created: false, spec } if spec.limit == 900_001);
    let (holder, label) = (HolderId(1), String::new());
    let granted = group.apply(Command::GrantScrambled {
        namespace: name("short"),
        want: 9,
        holder,
        label,
        request: 1,
        fingerprint: KEY.fingerprint(),
    });
    assert_matches!(granted, Reply::Granted(grant) if grant.range.start() == 1);
    let stale = Command::TakeScrambled { namespace: name("short"), count: 1, fingerprint: KEY.fingerprint() ^ 1 };
    assert_eq!(first(group.apply(stale)), Err(Refusal::OtherShape(name("short"))));
    let mut imported = group.imported_at(group.now_ms + 1_000);
    group.apply(Command::Recover(Loss::Copy));
    for group in [&mut group, &mut imported] {
        assert_eq!(group.state.scramble_key(&name("short")), Some(KEY));
        let mut take = |text| {
            first(group.apply(Command::TakeScrambled {
                namespace: name(text),
                count: 1,
                fingerprint: KEY.fingerprint(),
            }))
        };
        assert_eq!(take("short"), paused("short"));
        assert!(take("long").unwrap() > 1 << 28);
    }
    assert!(!format!("{:?}", group.state).contains("7, 7"), "the key is hidden");
}
