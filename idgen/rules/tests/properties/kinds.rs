//! Periodic and scrambled namespaces, and those created from a pattern such as `tickets.*`, repeat no ID under any
//! sequence of restores, imports, wrong clocks and commands of older nodes. Their commands and snapshots keep their
//! encoding.

use std::assert_matches;
use std::collections::BTreeMap;

use proptest::prelude::*;
use stint_idgen::IdRange;
use stint_idgen::allocator::{
    Command, HolderId, Loss, NamespaceName, NamespaceSpec, PatternAction, Period, PeriodUnit, Periodic, Refusal, Reply,
    Shape, Stamped, State,
};
use stint_idgen::scramble::ScrambleKey;

/// The test's namespaces: one with daily numbers, two scrambled, and two each for the patterns `small.*` and `large.*`.
/// `short` and `small.*` have too few IDs to skip ahead after a restore.
const NAMES: [&str; 7] = ["daily", "short", "long", "small.a", "small.b", "large.a", "large.b"];
const KEY: ScrambleKey = ScrambleKey::from_bytes([7; 16]);
const DAY_MS: u64 = 86_400_000;
/// 2027-01-01T00:00:00Z.
const BEGIN_MS: u64 = 1_798_761_600_000;

#[derive(Clone, Copy, Debug)]
enum Step {
    Draw { namespace: usize, count: u64, as_block: bool },
    DrawAsOlderNode { namespace: usize },
    DrawForOtherDay { is_later: bool },
    DrawWhileClockIsAhead,
    Wait { ms: u64 },
    Start,
    BackUp,
    Restore { knows_age: bool },
    Import,
    Resume { namespace: usize },
    ResumePattern,
}

fn any_step() -> impl Strategy<Value = Step> {
    prop_oneof![
        16 => (0..NAMES.len(), 1..60_u64, any::<bool>())
            .prop_map(|(namespace, count, as_block)| Step::Draw { namespace, count, as_block }),
        1 => (0..3_usize).prop_map(|namespace| Step::DrawAsOlderNode { namespace }),
        1 => any::<bool>().prop_map(|is_later| Step::DrawForOtherDay { is_later }),
        1 => Just(Step::DrawWhileClockIsAhead),
        3 => (0..DAY_MS).prop_map(|ms| Step::Wait { ms }),
        1 => Just(Step::Start),
        1 => Just(Step::BackUp),
        2 => any::<bool>().prop_map(|knows_age| Step::Restore { knows_age }),
        1 => Just(Step::Import),
        3 => (0..NAMES.len()).prop_map(|namespace| Step::Resume { namespace }),
        1 => Just(Step::ResumePattern),
    ]
}

fn name(text: &str) -> NamespaceName {
    text.parse().expect("the test's names are valid")
}

fn shaped(text: &str, shape: Shape, key: Option<ScrambleKey>) -> Command {
    Command::CreateShapedNamespace { name: name(text), shape, key, quota: None, max_block: 50 }
}

fn daily() -> Shape {
    Shape::Periodic(Periodic { unit: PeriodUnit::Day, time_zone: "UTC".to_owned(), digits: 2 })
}

fn pattern(prefix: &str, action: PatternAction) -> Command {
    Command::Pattern { prefix: name(prefix), action }
}

fn new_pattern(prefix: &str, limit: u64) -> Command {
    let spec = NamespaceSpec::contiguous(1, limit, 50);
    pattern(prefix, PatternAction::Create { spec, ordered: false, max_namespaces: 2 })
}

/// The day that contains `unix_ms`. Its number is no real date: the allocator only needs eight digits that rise.
fn day_of(unix_ms: u64) -> Period {
    let begins_ms = unix_ms - unix_ms % DAY_MS;
    Period {
        number: u32::try_from(20_000_000 + unix_ms / DAY_MS).expect("it has eight digits"),
        begins_ms,
        ends_ms: begins_ms + DAY_MS,
    }
}

struct World {
    state: State,
    backup: State,
    now_ms: u64,
    holder: u128,
    /// The issued counters of each namespace, including counters that a restore has lost.
    issued: BTreeMap<&'static str, Vec<IdRange>>,
}

impl World {
    fn new() -> Self {
        let (state, backup) = (State::default(), State::default());
        let mut world = Self { state, backup, now_ms: BEGIN_MS, holder: 0, issued: BTreeMap::new() };
        for command in [
            shaped("daily", daily(), None),
            shaped("short", Shape::Scrambled { digits: 6 }, Some(KEY)),
            shaped("long", Shape::Scrambled { digits: 18 }, Some(KEY)),
            new_pattern("small.", 1_000_000),
            new_pattern("large.", 1 << 62),
        ] {
            assert!(!matches!(world.apply(command), Reply::Refused(_)));
        }
        world.step(Step::BackUp);
        world
    }

    /// Applies a command, and round-trips the log entry, the reply and the state through their encodings.
    fn apply(&mut self, command: Command) -> Reply {
        let entry = Stamped::decode(&Stamped { at_ms: self.now_ms, command }.encode()).expect("it was encoded");
        let reply = self.state.apply(&entry);
        assert_eq!(Reply::decode(&reply.encode()).as_ref(), Ok(&reply));
        assert_eq!(State::decode(&self.state.encode()).as_ref(), Ok(&self.state));
        reply
    }

    /// Draws as a node would, and checks that the counters are new. Returns whether it got any.
    fn draw(&mut self, text: &'static str, count: u64, as_block: bool) -> bool {
        self.holder += 1;
        let (namespace, holder, label) = (name(text), HolderId(self.holder), String::new());
        let (period, fingerprint) = (day_of(self.now_ms), KEY.fingerprint());
        self.apply(Command::BeginNamespace { name: name(text) });
        let command = match (text, as_block) {
            ("daily", _) => Command::TakeInPeriod { namespace, count, period },
            ("short" | "long", true) => {
                Command::GrantScrambled { namespace, want: count, holder, label, request: 1, fingerprint }
            }
            ("short" | "long", false) => Command::TakeScrambled { namespace, count, fingerprint },
            (_, true) => Command::Grant { namespace, want: count, holder, label, request: 1 },
            (_, false) => Command::Take { namespace, count },
        };
        let range = match self.apply(command) {
            Reply::Granted(grant) => grant.range,
            Reply::Taken(range) => range,
            Reply::Refused(Refusal::Paused(_) | Refusal::PeriodFull { .. } | Refusal::PeriodIsPast { .. }) => {
                return false;
            }
            reply => panic!("{text}: {reply:?}"),
        };
        let zero = u64::from(period.number) * 100;
        assert!(text != "daily" || (zero < range.start() && range.end() <= zero + 100), "{range:?} in {period:?}");
        let issued = self.issued.entry(text).or_default();
        assert_eq!(issued.iter().find(|former| former.overlaps(range)), None, "{range:?} of {text} was issued again");
        issued.push(range);
        true
    }

    /// The lowest counter at which an operator can safely resume all namespaces whose names begin with `prefix`.
    fn floor_of(&self, prefix: &str) -> u64 {
        let issued = self.issued.iter().filter(|(text, _)| text.starts_with(prefix)).flat_map(|(_, ranges)| ranges);
        let stored = self.state.namespaces().filter(|it| it.name.as_str().starts_with(prefix)).map(|it| it.floor);
        let template = self.state.pattern_of(&name(prefix)).map(|pattern| pattern.floor);
        issued.copied().map(IdRange::end).chain(stored).chain(template).max().unwrap_or(1)
    }

    fn step(&mut self, step: Step) {
        self.now_ms += 1_000;
        match step {
            Step::Draw { namespace, count, as_block } => _ = self.draw(NAMES[namespace], count, as_block),
            Step::DrawAsOlderNode { namespace } => {
                let reply = self.apply(Command::Take { namespace: name(NAMES[namespace]), count: 1 });
                assert_eq!(reply, Reply::Refused(Refusal::OtherShape(name(NAMES[namespace]))));
            }
            Step::DrawForOtherDay { is_later } => {
                let period = day_of(if is_later { self.now_ms + DAY_MS } else { self.now_ms - DAY_MS });
                let reply = self.apply(Command::TakeInPeriod { namespace: name("daily"), count: 1, period });
                assert_eq!(reply, Reply::Refused(Refusal::OtherPeriod { now_ms: self.now_ms }));
            }
            Step::DrawWhileClockIsAhead => {
                self.now_ms += DAY_MS;
                self.draw("daily", 1, false);
                self.now_ms -= DAY_MS;
                self.apply(Command::ResetTime);
                // Take a new backup, because an earlier one wouldn't know that IDs with tomorrow's date were issued.
                self.step(Step::BackUp);
            }
            Step::Wait { ms } => self.now_ms += ms,
            Step::Start => drop(self.apply(Command::SkipAhead { restored: false })),
            Step::BackUp => self.backup.clone_from(&self.state),
            Step::Restore { knows_age } => {
                self.state.clone_from(&self.backup);
                self.apply(Command::Recover(if knows_age { Loss::Copy } else { Loss::Unknown }));
            }
            Step::Import => {
                self.state = State::default();
                for command in self.backup.export(self.now_ms).expect("no import is unfinished").import_commands() {
                    assert_eq!(self.apply(command), Reply::Imported);
                }
            }
            Step::Resume { namespace } => {
                let text = NAMES[namespace];
                if self.state.is_paused(&name(text)) {
                    let floor = self.floor_of(text);
                    assert_eq!(self.apply(Command::Resume { namespace: name(text), floor }), Reply::Floor(floor));
                }
            }
            Step::ResumePattern => {
                let reply = self.apply(pattern("small.", PatternAction::Resume(self.floor_of("small."))));
                assert_matches!(&reply, Reply::Pattern { status, .. } if !status.paused);
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, ..ProptestConfig::default() })]

    #[test]
    fn no_sequence_of_faults_issues_an_id_twice(steps in prop::collection::vec(any_step(), 1..80)) {
        let mut world = World::new();
        for step in steps.into_iter().chain([Step::Wait { ms: 2 * DAY_MS }, Step::ResumePattern]) {
            world.step(step);
        }
        for (namespace, text) in NAMES.into_iter().enumerate() {
            world.step(Step::Resume { namespace });
            prop_assert!(world.draw(text, 1, true), "{} issues IDs again", text);
        }
        for text in ["short", "long"] {
            prop_assert_eq!(world.state.scramble_key(&name(text)), Some(KEY));
        }
    }
}

#[test]
fn a_damaged_snapshot_is_an_error_or_a_state_that_keeps_its_rules() {
    let mut world = World::new();
    assert!(NAMES.into_iter().all(|text| world.draw(text, 5, false)));
    world.apply(Command::Recover(Loss::Copy));
    let sample = world.state.encode();
    for (place, bit) in (1..sample.len()).flat_map(|place| [1_u8, 0x40, 0x80].map(|bit| (place, bit))) {
        let mut bytes = sample.clone();
        bytes[place] ^= bit;
        let Ok(mut state) = State::decode(&bytes) else { continue };
        let (namespace, period) = (name("daily"), day_of(BEGIN_MS + DAY_MS));
        for command in
            [Command::TakeInPeriod { namespace, count: 1, period }, pattern("small.", PatternAction::Resume(99))]
        {
            state.apply(&Stamped { at_ms: period.begins_ms, command });
        }
        assert_eq!(State::decode(&state.encode()), Ok(state), "bit {bit} of byte {place}");
    }
}

/// Existing Raft logs contain these encodings, so they must never change.
#[test]
fn commands_are_pinned() {
    let (holder, label) = (HolderId(1), "h".to_owned());
    let period = Period { number: 3, begins_ms: 4, ends_ms: 5 };
    for (command, bytes) in [
        (shaped("a", daily(), None), &b"\x17\x01a\x00\x00\x03UTC\x02\x00\x00\x32"[..]),
        (
            shaped("a", Shape::Scrambled { digits: 6 }, Some(ScrambleKey::from_bytes(*b"0123456789abcdef"))),
            b"\x17\x01a\x01\x06\x010123456789abcdef\x00\x32",
        ),
        (
            Command::GrantScrambled { namespace: name("a"), want: 9, holder, label, request: 2, fingerprint: 3 },
            b"\x18\x01a\x09\x01\x01h\x02\x03",
        ),
        (Command::TakeScrambled { namespace: name("a"), count: 9, fingerprint: 3 }, b"\x19\x01a\x09\x03"),
        (Command::TakeInPeriod { namespace: name("a"), count: 9, period }, b"\x1a\x01a\x09\x03\x04\x05"),
        (new_pattern("a.", 9), b"\x1b\x02a.\x00\x01\x09\x32\x01\x00\x00\x00\x02"),
        (pattern("a.", PatternAction::SetMaxNamespaces(9)), b"\x1b\x02a.\x01\x09"),
        (pattern("a.", PatternAction::RaiseFloor(9)), b"\x1b\x02a.\x02\x09"),
        (pattern("a.", PatternAction::Pause), b"\x1b\x02a.\x03"),
        (pattern("a.", PatternAction::Resume(9)), b"\x1b\x02a.\x04\x09"),
        (Command::BeginNamespace { name: name("a") }, b"\x1c\x01a"),
    ] {
        assert_eq!(command.encode(), [&b"\x0b"[..], bytes].concat());
        assert_eq!(Stamped { at_ms: 0, command }.encode(), [&b"\x0c\x00"[..], bytes].concat());
    }
}

#[test]
fn creations_are_pinned() {
    let spec = NamespaceSpec { start: 1, limit: 9, max_block: 50, stride: 1, offset: 0, quota: None };
    for (older, bytes) in [
        (
            Command::CreateOrderedNamespace { name: name("a"), spec },
            &b"\x1d\x00\x01a\x01\x09\x32\x01\x00\x00\x01\x01"[..],
        ),
        (shaped("a", daily(), None), b"\x1d\x01\x01a\x00\x00\x03UTC\x02\x00\x00\x32\x01"),
        (new_pattern("a.", 9), b"\x1d\x02\x02a.\x01\x09\x32\x01\x00\x00\x00\x02\x01"),
    ] {
        let (creation, _) = older.creation().unwrap();
        assert_eq!(creation.clone().request(false), older);
        let command = creation.request(true);
        assert_eq!(command.encode(), [&b"\x0b"[..], bytes].concat());
        assert_eq!(Stamped { at_ms: 0, command }.encode(), [&b"\x0c\x00"[..], bytes].concat());
    }
}

#[test]
fn a_snapshot_of_version_7_is_pinned() {
    let parts: [&[u8]; 9] = [
        // The version, the clock, the timeline and the last grant.
        b"\x07\x05\x00\x00",
        // One namespace: its settings, its original settings, its next free counter and its totals.
        b"\x01\x01a\x01\xa1\xf7\x36\x32\x01\x00\x00\x00\x32\x01\x00\x00\x00\x00\x00",
        // No holders, records, leases, members, ordered namespaces, restores or pools.
        &[0; 15],
        // The epoch.
        b"\x80\xb8\xb4\xea\x8a\x2c",
        // No former Snowflake epochs, and an empty `Recovery`.
        &[0; 6],
        // The namespace `a` is scrambled, with six digits and this secret key.
        b"\x01\x01a\x01\x06\x010123456789abcdef\x00",
        // The pattern `b.*`, and the template for the namespaces that it creates.
        b"\x01\x02b.",
        b"\x01\x09\x32\x01\x00\x00\x00\x32\x01\x00\x00\x00\x00\x00",
        // The pattern isn't ordered or paused, and has 0 of at most 2 namespaces.
        b"\x00\x00\x00\x02\x02",
    ];
    let (mut state, key) = (State::default(), ScrambleKey::from_bytes(*b"0123456789abcdef"));
    for command in [shaped("a", Shape::Scrambled { digits: 6 }, Some(key)), new_pattern("b.", 9)] {
        state.apply(&Stamped { at_ms: 5, command });
    }
    assert_eq!(state.encode(), parts.concat());
    assert_eq!(State::decode(&parts.concat()), Ok(state));
}
