//! Windows in front of the real state machine. `member/tests/windows.rs` has the rules that need several members.

use proptest::prelude::*;
use stint_idgen::allocator::{Creation, Loss, NamespaceSpec, Stamped};

use super::*;
use crate::testing::{ORDERS, create_orders, first, orders, take};

const LARGEST: u64 = 100;

struct Leader {
    windows: Windows,
    state: State,
    term: u64,
}

impl Leader {
    fn of(creation: Command) -> Self {
        let windows = Windows { largest: LARGEST, ..Windows::default() };
        let mut leader = Self { windows, state: State::default(), term: 1 };
        leader.run(vec![creation]);
        leader
    }

    /// A leader with the window `201..301`.
    fn with_window() -> Self {
        let mut leader = Self::of(create_orders());
        assert_eq!([leader.take(100), leader.take(100), leader.floor()], [1, 101, 301]);
        leader
    }

    fn commit(&mut self, mut commands: Vec<Command>) -> (Plan, Vec<Reply>) {
        let plan = self.windows.plan(self.term, &self.state, &mut commands);
        (plan, commands.into_iter().map(|command| self.state.apply(&Stamped { at_ms: 1, command })).collect())
    }

    fn run(&mut self, commands: Vec<Command>) -> Vec<Reply> {
        let (plan, replies) = self.commit(commands);
        self.windows.answer(&plan, replies.into_iter())
    }

    fn take(&mut self, count: u64) -> u64 {
        first(&self.run(vec![take(count)])[0])
    }

    fn floor(&self) -> u64 {
        self.state.floor(&orders()).unwrap()
    }
}

proptest! {
    #[test]
    fn ids_are_consecutive_and_a_window_is_no_larger_than_its_limit_or_the_issued_ids(
        batches in prop::collection::vec(prop::collection::vec(prop_oneof![9 => 1..40_u64, 1 => 1..200_000_u64], 1..5), 20)
    ) {
        let (mut leader, mut next) = (Leader::of(create_orders()), 1);
        for counts in batches {
            let replies = leader.run(counts.iter().copied().map(take).collect());
            for (start, count) in replies.iter().map(first).zip(counts).collect::<BTreeSet<_>>() {
                prop_assert_eq!(start, next);
                next += count;
            }
            prop_assert!(leader.floor() - next <= LARGEST.min(next - 1));
        }
    }
}

#[test]
fn a_refill_without_a_reply_adds_nothing_to_the_window() {
    let mut leader = Leader::with_window();
    leader.commit(vec![take(1), take(500)]);
    let floor = leader.floor();
    assert_eq!(leader.run(vec![take(101), take(100)]).iter().map(first).collect::<Vec<_>>(), [floor, 201]);
}

#[test]
fn a_refill_that_must_wait_delays_no_smaller_request_and_is_never_too_large() {
    let mut leader = Leader::with_window();
    let mut commands = vec![take(50), take(MAX_IDS_AT_ONCE), take(1)];
    let plan = leader.windows.plan(1, &leader.state, &mut commands);
    assert!(commands == [take(MAX_IDS_AT_ONCE)] && plan.needs_confirmation());
    let replies = leader.windows.answer(&plan, [Reply::Wait { ms: 5 }].into_iter());
    assert_eq!((&replies[1], first(&replies[2])), (&Reply::Wait { ms: 5 }, 251));
}

#[test]
fn a_window_ends_with_its_term_and_is_never_given_back() {
    let mut leader = Leader::with_window();
    leader.term += 2;
    assert_eq!(leader.take(1), 301);
}

#[test]
fn a_change_closes_the_window_even_without_a_reply_and_its_entry_opens_none() {
    let pattern = |action| Command::Pattern { prefix: "t.".parse().unwrap(), action };
    for change in [
        Command::RaiseFloor { namespace: orders(), floor: 250 },
        Command::Pause { namespace: orders() },
        Command::Resume { namespace: orders(), floor: 250 },
        Command::UpdateNamespace { name: orders(), quota: Some(1), max_block: 1 },
        Command::SkipAhead { restored: false },
        Command::Recover(Loss::Copy),
        Command::Repair,
        pattern(PatternAction::Resume(1)),
    ] {
        let mut leader = Leader::with_window();
        let (plan, replies) = leader.commit(vec![take(1), change.clone()]);
        assert!(leader.windows.open.is_empty(), "{change:?}");
        assert_eq!(first(&leader.windows.answer(&plan, replies.into_iter())[0]), 301);
        assert!(leader.windows.open.is_empty(), "{change:?}");
    }
    let mut leader = Leader::with_window();
    let of_links = Command::RaiseFloor { namespace: NamespaceName::links(), floor: 9 };
    leader.run(vec![create_orders(), pattern(PatternAction::SetMaxNamespaces(5)), of_links, take(0)]);
    assert_eq!(leader.take(1), 201);
}

#[test]
fn only_large_ordered_namespaces_without_a_quota_commit_ids_in_advance() {
    let counter = |spec, ordered| Creation::Counter { name: orders(), spec, ordered };
    let compact = Command::TakeCompact { namespace: orders(), count: 100 };
    for (creation, command, advance) in [
        (counter(NamespaceSpec { max_block: 7, ..ORDERS }, true), take(100), 7),
        (counter(NamespaceSpec { quota: Some(1 << 40), ..ORDERS }, true), take(100), 0),
        (counter(NamespaceSpec { limit: FEW_IDS, ..ORDERS }, true), take(100), 0),
        (counter(ORDERS, false), take(100), 0),
        (Creation::CompactCounter { name: orders(), spec: ORDERS }, compact, 0),
    ] {
        let mut leader = Leader::of(creation.clone().into());
        leader.run(vec![command.clone()]);
        leader.run(vec![command]);
        assert_eq!(leader.floor(), 201 + advance, "{creation:?}");
    }
}
