//! Tests compact namespaces, which never skip IDs, across restarts, lost log entries and imports.

use std::assert_matches;

use super::*;
use crate::allocator::{Command, Creation, Loss, NamespaceSpec, PatternAction, Stamped};

const NOW_MS: u64 = 1_800_000_000_000;
const DAY_MS: u64 = 86_400_000;

fn name(text: &str) -> NamespaceName {
    text.parse().unwrap()
}

fn spec() -> NamespaceSpec {
    NamespaceSpec::contiguous(1, 1 << 63, 1_000)
}

/// Applies the command a day after the one before, and checks the encodings.
fn apply(state: &mut State, command: Command) -> Reply {
    let entry = Stamped { at_ms: state.clock_ms().max(NOW_MS) + DAY_MS, command };
    let reply = state.apply(&Stamped::decode(&entry.encode()).unwrap());
    assert_eq!(State::decode(&state.encode()).unwrap(), *state);
    reply
}

fn next(state: &mut State, text: &str) -> Result<u64, Refusal> {
    apply(state, Command::BeginNamespace { name: name(text) });
    match apply(state, Command::TakeCompact { namespace: name(text), count: 1 }) {
        Reply::Taken(range) => Ok(range.start()),
        Reply::Refused(refusal) => Err(refusal),
        reply => panic!("{reply:?}"),
    }
}

fn creations() -> [Creation; 2] {
    [
        Creation::CompactCounter { name: name("orders"), spec: spec() },
        Creation::CompactPattern { prefix: name("t."), spec: spec(), max_namespaces: 9 },
    ]
}

fn used() -> State {
    let mut state = State::default();
    for creation in creations() {
        apply(&mut state, creation.into());
    }
    assert_eq!(["orders", "t.a"].map(|text| next(&mut state, text)), [Ok(1), Ok(1)]);
    state
}

fn assert_paused_without_a_skip(state: &mut State) {
    for (text, floor) in [("orders", 2), ("t.a", 2), ("t.new", 1)] {
        assert_eq!(next(state, text), Err(Refusal::Paused(name(text))));
        apply(state, Command::Resume { namespace: name(text), floor });
        assert_eq!(next(state, text), Ok(floor));
    }
    apply(state, Command::Pattern { prefix: name("t."), action: PatternAction::Resume(1) });
    assert_eq!(next(state, "t.later"), Ok(1));
}

#[test]
fn a_start_skips_nothing() {
    let mut state = used();
    apply(&mut state, Command::SkipAhead { restored: false });
    assert_eq!(["orders", "t.a", "t.b"].map(|text| next(&mut state, text)), [Ok(2), Ok(2), Ok(1)]);
}

#[test]
fn every_loss_pauses_instead_of_skipping() {
    let losses = [Loss::Copy, Loss::Unknown, Loss::Rollback { since_ms: NOW_MS }].map(Command::Recover);
    for loss in losses.into_iter().chain([Command::Restore, Command::Repair, Command::SkipAhead { restored: true }]) {
        let mut state = used();
        apply(&mut state, loss);
        assert_paused_without_a_skip(&mut state);
    }
}

#[test]
fn an_import_pauses_instead_of_skipping() {
    let (commands, mut state) = (used().export(NOW_MS).unwrap().import_commands(), State::default());
    for command in commands.into_iter().flat_map(|command| [command.clone(), command]) {
        assert_eq!(apply(&mut state, command), Reply::Imported);
    }
    assert_paused_without_a_skip(&mut state);
}

#[test]
fn what_is_created_after_a_restore_is_paused_unless_it_never_existed() {
    for never_existed in [false, true] {
        let mut state = State::default();
        apply(&mut state, Command::Recover(Loss::Copy));
        for (creation, text) in creations().into_iter().zip(["orders", "t.a"]) {
            apply(&mut state, creation.request(never_existed));
            assert_eq!(next(&mut state, text).ok(), never_existed.then_some(1));
        }
    }
}

#[test]
fn the_commands_of_older_nodes_are_refused_and_older_members_see_a_newer_format() {
    let mut state = used();
    let action = PatternAction::Create { spec: spec(), ordered: true, max_namespaces: 9 };
    for command in [
        Command::Take { namespace: name("t.a"), count: 100 },
        Command::CreateOrderedNamespace { name: name("orders"), spec: spec() },
        Command::Pattern { prefix: name("t."), action },
    ] {
        assert_matches!(apply(&mut state, command), Reply::Refused(_));
    }
    for command in creations().map(Command::from) {
        assert!(!matches!(apply(&mut state, command), Reply::Refused(_)));
    }
    assert_eq!(state.encode()[0], 8);
}
