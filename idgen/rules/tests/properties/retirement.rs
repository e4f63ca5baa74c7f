//! Whatever an operator lowers, retires, reinstates and restores, no ID repeats, none is above its namespace's `max`,
//! and a retired namespace grants none.

use proptest::prelude::*;
use stint_idgen::IdRange;
use stint_idgen::allocator::{
    Auditor, Command, Creation, Export, HolderId, Loss, NamespaceName, NamespaceSpec, PatternAction, Refusal, Reply,
    Stamped, State,
};

const NAMES: [&str; 5] = ["plain", "regional", "ordered", "compact", "t.tenant"];
const SPEC: NamespaceSpec = NamespaceSpec::contiguous(1, 1 << 53, 1_000);

#[derive(Clone, Copy, Debug)]
enum Step {
    Draw(u64),
    Seed(u64),
    Retire(bool),
    /// Sets the `max` this far from the floor.
    Max(i64),
    Resume,
    BackUp,
    RestoreCopy,
    Import,
}

struct Group {
    state: State,
    auditor: Auditor,
    now_ms: u64,
    /// The counters that each namespace has granted.
    granted: [Vec<IdRange>; NAMES.len()],
    /// What the operator has last said of each namespace, in the data that the group runs on.
    retired: [bool; NAMES.len()],
    backup: Option<(Vec<u8>, Export, [bool; NAMES.len()])>,
}

fn name(namespace: usize) -> NamespaceName {
    NAMES[namespace].parse().expect("the test's names are valid")
}

fn creations() -> [Command; 5] {
    let action = PatternAction::Create { spec: SPEC, ordered: false, max_namespaces: 1 };
    [
        Command::CreateNamespace { name: name(0), spec: SPEC },
        Command::CreateNamespace { name: name(1), spec: NamespaceSpec { stride: 7, offset: 3, ..SPEC } },
        Command::CreateOrderedNamespace { name: name(2), spec: SPEC },
        Creation::CompactCounter { name: name(3), spec: SPEC }.into(),
        Command::Pattern { prefix: "t.".parse().expect("the prefix is valid"), action },
    ]
}

impl Group {
    fn new() -> Self {
        let (state, auditor, granted, retired) = Default::default();
        let mut group = Self { state, auditor, now_ms: 1_800_000_000_000, granted, retired, backup: None };
        group.deploy();
        group
    }

    /// A deployment script creates everything again, with its first settings.
    fn deploy(&mut self) {
        for creation in creations() {
            assert!(!matches!(self.apply(creation), Reply::Refused(_)));
        }
    }

    fn apply(&mut self, command: Command) -> Reply {
        self.now_ms += 1_000;
        let entry = Stamped::decode(&Stamped { at_ms: self.now_ms, command }.encode()).expect("an entry can be read");
        let reply = self.state.apply(&entry);
        assert_eq!(self.auditor.observe(0, &entry, &reply).and_then(|record| record.violation), None);
        reply
    }

    fn step(&mut self, index: usize, step: Step) {
        let namespace = name(index);
        self.apply(Command::BeginNamespace { name: namespace.clone() });
        let before = self.state.namespace(&namespace).expect("it has begun");
        let (spec, floor) = (before.spec, before.floor);
        match step {
            Step::Draw(count) => self.draw(index, count),
            Step::Seed(by) => drop(self.apply(Command::RaiseFloor { namespace, floor: floor + by })),
            Step::Retire(retired) => {
                self.apply(Command::SetRetired { namespace, retired });
                self.retired[index] = retired;
            }
            Step::Max(distance) => {
                let lowest_max = spec.id(floor).unwrap_or(spec.limit - 1);
                let limit = lowest_max.saturating_add_signed(distance) + 1;
                self.apply(Command::RaiseLimit { namespace: namespace.clone(), limit });
                let expected = match distance {
                    ..0 => Reply::Refused(Refusal::LimitTooLow { lowest_max }),
                    _ => Reply::Namespace { spec: NamespaceSpec { limit, ..spec }, created: false },
                };
                assert_eq!(self.apply(Command::LowerLimit { namespace: namespace.clone(), limit }), expected);
                assert_eq!(self.state.floor(&namespace), Some(floor));
            }
            Step::Resume if self.state.is_paused(&namespace) => {
                let floor = self.granted[index].iter().map(|range| range.end()).fold(floor, u64::max);
                self.apply(Command::Resume { namespace, floor });
            }
            Step::Resume => {}
            Step::BackUp => {
                self.backup = Some((
                    self.state.encode(),
                    self.state.export(self.now_ms).expect("no import is running"),
                    self.retired,
                ));
            }
            Step::RestoreCopy | Step::Import => self.restore(matches!(step, Step::Import)),
        }
        assert_eq!(State::decode(&self.state.encode()).as_ref(), Ok(&self.state));
    }

    fn draw(&mut self, index: usize, count: u64) {
        let (namespace, holder) = (name(index), HolderId(self.now_ms.into()));
        let reply = self.apply(match NAMES[index] {
            "ordered" => Command::Take { namespace, count },
            "compact" => Command::TakeCompact { namespace, count },
            _ => Command::Grant { namespace, want: count, holder, label: String::new(), request: 1 },
        });
        assert_eq!(reply == Reply::Refused(Refusal::Retired(name(index))), self.retired[index], "{reply:?}");
        let range = match reply {
            Reply::Granted(grant) => grant.range,
            Reply::Taken(range) => range,
            _ => return,
        };
        assert!(
            self.state.namespace(&name(index)).expect("it has begun").spec.id(range.end() - 1).is_some(),
            "above the max"
        );
        assert!(!self.granted[index].iter().any(|earlier| earlier.overlaps(range)), "{range:?} was granted again");
        self.granted[index].push(range);
    }

    fn restore(&mut self, by_import: bool) {
        let Some((copy, export, retired)) = self.backup.clone() else { return };
        self.retired = retired;
        self.state = if by_import { State::default() } else { State::decode(&copy).expect("a snapshot can be read") };
        self.auditor = Auditor::resume(&self.state);
        let recovery = Command::RecoverFrom { loss: Loss::Copy, witness: None };
        for command in if by_import { export.import_commands() } else { vec![recovery] } {
            assert!(!matches!(self.apply(command), Reply::Refused(_)));
            let has_arrived_in_use =
                |index| self.state.namespace(&name(index)).is_some() && !self.state.is_retired(&name(index));
            assert!(!(0..NAMES.len()).any(|index| retired[index] && has_arrived_in_use(index)));
        }
        self.deploy();
    }
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        6 => (1..1_000_u64).prop_map(Step::Draw),
        1 => (1..1_000_u64).prop_map(Step::Seed),
        3 => any::<bool>().prop_map(Step::Retire),
        2 => prop_oneof![-2..3_i64, 0..5_000_i64, 1_i64 << 32..1 << 45].prop_map(Step::Max),
        2 => Just(Step::Resume),
        1 => Just(Step::BackUp),
        1 => prop_oneof![Just(Step::RestoreCopy), Just(Step::Import)],
    ]
}

proptest! {
    #[test]
    fn lowering_retiring_and_restoring_repeat_no_id(steps in prop::collection::vec((0..NAMES.len(), step()), 0..150)) {
        let mut group = Group::new();
        for (index, step) in steps {
            group.step(index, step);
        }
    }
}

#[test]
fn a_namespace_that_is_retired_in_its_backup_skips_the_ids_of_its_later_use() {
    use Step::{BackUp, Draw, Import, RestoreCopy, Resume, Retire};
    for (index, restore) in (0..NAMES.len()).flat_map(|index| [(index, RestoreCopy), (index, Import)]) {
        let mut group = Group::new();
        for step in
            [Draw(9), Retire(true), BackUp, Retire(false), Draw(9), restore, Draw(9), Retire(false), Resume, Draw(9)]
        {
            group.step(index, step);
        }
        assert_eq!(group.granted[index].len(), 3);
    }
}
