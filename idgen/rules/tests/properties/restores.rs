//! If a group starts on an older copy of its state, it doesn't grant any ID a second time.

use proptest::prelude::*;
use stint_idgen::IdRange;
use stint_idgen::allocator::{Command, HolderId, NamespaceName, NamespaceSpec, Reply, Stamped, State};

const NAMES: [&str; 3] = ["links", "orders", "regional"];

/// A request for IDs: the namespace, how many, and the time since the previous request.
#[derive(Clone, Copy, Debug)]
struct Draw {
    namespace: usize,
    want: u64,
    after_ms: u64,
}

struct Group {
    state: State,
    now_ms: u64,
    /// A counter for holder IDs. A restore doesn't reset it, because real holder IDs are random and never repeat.
    holder: u128,
    granted: Vec<(usize, IdRange)>,
}

fn name(namespace: usize) -> NamespaceName {
    NAMES[namespace].parse().expect("the test's names are valid")
}

impl Group {
    fn new() -> Self {
        let mut group = Self { state: State::default(), now_ms: 1_000_000, holder: 0, granted: Vec::new() };
        for namespace in 0..NAMES.len() {
            let plain = NamespaceSpec::contiguous(0, 1 << 53, 1 << 30);
            let spec = if namespace == 2 { NamespaceSpec { stride: 7, offset: 3, ..plain } } else { plain };
            group.apply(Command::CreateNamespace { name: name(namespace), spec });
        }
        group
    }

    fn apply(&mut self, command: Command) -> Reply {
        self.state.apply(&Stamped { at_ms: self.now_ms, command })
    }

    /// Draws IDs, and checks that none of them was granted before.
    fn draw(&mut self, Draw { namespace, want, after_ms }: Draw) {
        self.now_ms += after_ms;
        self.holder += 1;
        let (holder, label) = (HolderId(self.holder), String::new());
        let reply = self.apply(Command::Grant { namespace: name(namespace), want, holder, label, request: 1 });
        let Reply::Granted(grant) = reply else { panic!("{reply:?}") };
        let again = self.granted.iter().find(|(of, range)| *of == namespace && range.overlaps(grant.range));
        assert_eq!(again, None, "{:?} of {} was granted again", grant.range, NAMES[namespace]);
        self.granted.push((namespace, grant.range));
    }

    /// Restarts the group from the snapshot `copy`, `after_ms` after the last request.
    fn start_on(&mut self, copy: &[u8], after_ms: u64, restored: bool) {
        self.now_ms += after_ms;
        self.state = State::decode(copy).expect("a snapshot comes back from its bytes");
        self.apply(Command::SkipAhead { restored });
    }
}

fn draws(most: u64) -> impl Strategy<Value = Vec<Draw>> {
    let draw = (0..NAMES.len(), 1..=most, 0..10_000_u64);
    prop::collection::vec(draw.prop_map(|(namespace, want, after_ms)| Draw { namespace, want, after_ms }), 0..20)
}

proptest! {
    #[test]
    fn a_restored_backup_repeats_no_id_however_fast_ids_were_drawn(
        before in draws(5_000_000),
        lost in prop::collection::vec(draws(10_000_000), 1..4),
        after in draws(5_000_000),
    ) {
        let mut group = Group::new();
        for draw in before {
            group.draw(draw);
        }
        for lost in lost {
            let copy = group.state.encode();
            for draw in lost {
                group.draw(draw);
            }
            group.start_on(&copy, 0, true);
        }
        for draw in after {
            group.draw(draw);
        }
    }

    #[test]
    fn a_backup_that_is_restored_several_times_repeats_no_id(
        before in draws(5_000_000),
        runs in prop::collection::vec((0..100_000_u64, draws(1_000_000)), 1..5),
    ) {
        let mut group = Group::new();
        for draw in before {
            group.draw(draw);
        }
        let copy = group.state.encode();
        for (downtime_ms, draws) in runs {
            // The time between draws matches the fastest rates at which a restore is still safe: links as fast as a
            // node can create them, and a hundred million other IDs per second.
            let ms = |draw: Draw| draw.want / if draw.namespace == 0 { 32 } else { 100_000 } + 1;
            for draw in draws {
                group.draw(Draw { after_ms: ms(draw), ..draw });
            }
            group.start_on(&copy, downtime_ms, true);
        }
        for namespace in 0..NAMES.len() {
            group.draw(Draw { namespace, want: 1_000, after_ms: 0 });
        }
    }

    #[test]
    fn a_volume_that_is_rolled_back_several_times_repeats_no_id_at_a_thousand_a_second(
        before in draws(1_000),
        runs in prop::collection::vec((0..100_000_u64, draws(6_000)), 1..5),
    ) {
        let mut group = Group::new();
        // Draw an ID from every namespace.
        for namespace in 0..NAMES.len() {
            group.draw(Draw { namespace, want: 1, after_ms: 0 });
        }
        for draw in before {
            group.draw(draw);
        }
        let copy = group.state.encode();
        for (downtime_ms, draws) in runs {
            for draw in draws {
                group.draw(Draw { after_ms: draw.want, ..draw });
            }
            group.start_on(&copy, downtime_ms, false);
        }
        for namespace in 0..NAMES.len() {
            group.draw(Draw { namespace, want: 1_000, after_ms: 0 });
        }
    }
}
