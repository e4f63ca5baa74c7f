//! Tests of namespace patterns such as `tickets.*`. Each step is also audited, and round-tripped through a snapshot.

use std::assert_matches;

use super::super::recovery::tests::{Group, name};
use super::*;
use crate::allocator::{Command, Loss, Shape};
use crate::scramble::ScrambleKey;

const SMALL: NamespaceSpec = NamespaceSpec::contiguous(1, 1_000_000, 100);
const LARGE: NamespaceSpec = NamespaceSpec::contiguous(1, 1 << 63, 100);

fn act(group: &mut Group, prefix: &str, action: PatternAction) -> Result<PatternStatus, Refusal> {
    match group.apply(Command::Pattern { prefix: name(prefix), action }) {
        Reply::Pattern { status, .. } => Ok(status),
        Reply::Refused(refusal) => Err(refusal),
        reply => panic!("{reply:?}"),
    }
}

fn create(group: &mut Group, prefix: &str, spec: NamespaceSpec, max_namespaces: u32) -> Result<u32, Refusal> {
    act(group, prefix, PatternAction::Create { spec, ordered: false, max_namespaces }).map(|status| status.namespaces)
}

/// Creates the namespace from its pattern, and returns the first ID of a new block.
fn first_use(group: &mut Group, text: &str) -> Result<u64, Refusal> {
    if let Reply::Refused(refusal) = group.apply(Command::BeginNamespace { name: name(text) }) {
        return Err(refusal);
    }
    group.grant(text, u128::from(group.state.last_grant().0) + 1)
}

fn group() -> Group {
    let mut group = Group::empty(1_800_000_000_000);
    assert_eq!([create(&mut group, "small.", SMALL, 3), create(&mut group, "large.", LARGE, 3)], [Ok(0), Ok(0)]);
    group
}

#[test]
fn namespaces_begin_at_their_first_use_up_to_the_limit() {
    let mut group = group();
    let firsts = ["small.a", "small.b", "small.a", "small.c"].map(|text| first_use(&mut group, text));
    assert_eq!(firsts, [Ok(1), Ok(1), Ok(101), Ok(1)]);
    let full = Refusal::PatternFull { prefix: name("small."), max_namespaces: 3 };
    assert_eq!(first_use(&mut group, "small.d"), Err(full));
    for unknown in ["large.", "large", "larger.a", "m", "a"] {
        assert_eq!(first_use(&mut group, unknown), Err(Refusal::UnknownNamespace(name(unknown))));
    }
    let ratios: Vec<_> = group.state.patterns().map(|it| format!("{} {}", it.prefix, it.used_ratio())).collect();
    assert_eq!(ratios, ["large. 0", "small. 1"]);
    act(&mut group, "small.", PatternAction::SetMaxNamespaces(4)).unwrap();
    assert_eq!(first_use(&mut group, "small.d"), Ok(1));
    assert_eq!([3, 4].map(|most| create(&mut group, "small.", SMALL, most)), [Ok(4), Ok(4)], "a repeat");
    assert_eq!(create(&mut group, "small.", LARGE, 4), Err(Refusal::PatternDiffers(name("small."))));
}

#[test]
fn patterns_neither_overlap_nor_take_each_others_room() {
    let mut group = group();
    assert_eq!(create(&mut group, "small.eu.", SMALL, 1), Err(Refusal::PatternsOverlap(name("small."))));
    assert_eq!(create(&mut group, "link", SMALL, 1), Err(Refusal::BadSpec));
    let (shape, key) = (Shape::Scrambled { digits: 6 }, Some(ScrambleKey::from_bytes([7; 16])));
    let shaped = Command::CreateShapedNamespace { name: name("small.a"), shape, key, quota: None, max_block: 1 };
    assert_eq!(group.apply(shaped), Reply::Refused(Refusal::ShapeInPattern(name("small."))));
    group.apply(Command::CreateNamespace { name: name("rest-old"), spec: LARGE });
    assert_eq!(create(&mut group, "rest-", SMALL, 9_995), Err(Refusal::NoRoomForPattern { most: 9_994 }));
    assert_eq!(create(&mut group, "rest-", SMALL, 9_994), Ok(1));
    let other = Command::CreateNamespace { name: name("other"), spec: SMALL };
    assert_eq!(group.apply(other.clone()), Reply::Refused(Refusal::TooManyNamespaces(MAX_NAMESPACES)));
    assert_eq!(first_use(&mut group, "small.a"), Ok(1));
    let more = act(&mut group, "small.", PatternAction::SetMaxNamespaces(4));
    assert_eq!(more, Err(Refusal::NoRoomForPattern { most: 3 }));
    act(&mut group, "rest-", PatternAction::SetMaxNamespaces(0)).unwrap();
    assert_matches!(group.apply(other), Reply::Namespace { created: true, .. });
}

#[test]
fn a_namespace_that_a_restored_copy_lacks_inherits_the_skip_or_the_pause() {
    let mut copy = group();
    assert_eq!([first_use(&mut copy, "small.old"), first_use(&mut copy, "large.old")], [Ok(1), Ok(1)]);
    let after = |command| {
        let mut group = copy.clone();
        group.now_ms += 1_000;
        group.apply(command);
        group
    };
    let recovered = [Loss::Copy, Loss::Unknown].map(|loss| after(Command::Recover(loss)));
    for mut group in recovered.into_iter().chain([copy.imported_at(copy.now_ms + 1_000)]) {
        let skipped = group.state.floor(&name("large.old")).unwrap() - 100;
        assert!(skipped > 1 << 28);
        assert_eq!(first_use(&mut group, "large.lost"), Ok(skipped));
        group.apply(Command::CreateNamespace { name: name("large.by-hand"), spec: SMALL });
        for text in ["small.old", "small.lost", "large.by-hand"] {
            assert_eq!(first_use(&mut group, text), Err(Refusal::Paused(name(text))));
        }
        group.now_ms += 1_000;
        group.apply(Command::SkipAhead { restored: false });
        assert_eq!(act(&mut group, "small.", PatternAction::Resume(100)), Err(Refusal::FloorTooLow { lowest: 101 }));
        assert!(!act(&mut group, "small.", PatternAction::Resume(500)).unwrap().paused);
        let firsts = ["small.old", "small.lost", "small.new"].map(|text| first_use(&mut group, text));
        assert_eq!(firsts, [Ok(500), Ok(500), Ok(500)]);
    }
}

#[test]
fn an_export_without_patterns_and_shapes_has_the_form_of_older_versions() {
    let mut plain = Group::empty(1_800_000_000_000);
    plain.apply(Command::CreateNamespace { name: name("orders"), spec: LARGE });
    let export = plain.state.export(plain.now_ms).unwrap();
    let older = postcard::to_vec(&(&export.group, &export.namespaces, &export.pools)).unwrap();
    assert_eq!(postcard::to_vec(&export).unwrap(), older);
    let newer = postcard::to_vec(&group().state.export(u64::MAX).unwrap()).unwrap();
    assert!(postcard::from_bytes::<crate::allocator::Export>(&newer[..newer.len() - 1]).is_err(), "cut short");
}
