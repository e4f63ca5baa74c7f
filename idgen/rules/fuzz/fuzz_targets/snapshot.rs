//! Decodes arbitrary bytes as a snapshot of the allocator's state, and as a command, a reply and a log entry.
//!
//! If the decoder accepts a state, the state must encode and decode without a change, and must be able to apply
//! commands without a panic.
#![no_main]

use stint_idgen::allocator::{Command, Loss, NamespaceName, PatternAction, Period, Reply, Stamped, State};

/// Builds commands for the periodic and scrambled namespaces in `state`, and for its patterns such as `tickets.*`.
/// Random bytes would hardly ever hit their names.
fn uses_of_shapes_and_patterns(state: &State) -> Vec<Command> {
    let period = Period { number: 2026, begins_ms: 0, ends_ms: u64::MAX };
    let mut commands = Vec::new();
    for (name, _) in state.shapes() {
        let fingerprint = state.scramble_key(name).map_or(0, |key| key.fingerprint());
        commands.push(Command::TakeScrambled { namespace: name.clone(), count: 1, fingerprint });
        commands.push(Command::TakeInPeriod { namespace: name.clone(), count: 1, period });
    }
    for pattern in state.patterns() {
        let name = format!("{}a", pattern.prefix).parse::<NamespaceName>();
        commands.extend(name.map(|name| Command::BeginNamespace { name }));
        commands.push(Command::Pattern { prefix: pattern.prefix, action: PatternAction::Resume(pattern.floor) });
    }
    if !commands.is_empty() {
        commands.push(Command::Recover(Loss::Copy));
    }
    commands
}

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let _ = (Command::decode(bytes), Reply::decode(bytes));
    if let Ok(mut state) = State::decode(bytes) {
        let encoded = state.encode();
        assert_eq!(State::decode(&encoded).expect("it was encoded").encode(), encoded);
        let at_ms = state.clock_ms();
        state.apply(&Stamped { at_ms, command: Command::RaiseTimeline { timeline: 1 } });
        for command in uses_of_shapes_and_patterns(&state) {
            state.apply(&Stamped { at_ms, command });
        }
        State::decode(&state.encode()).expect("a state that was accepted stays one");
    }
    // Use the first half as a state, and the second as a log entry to apply to it.
    let (left, right) = bytes.split_at(bytes.len() / 2);
    if let (Ok(mut state), Ok(stamped)) = (State::decode(left), Stamped::decode(right)) {
        state.apply(&stamped);
        State::decode(&state.encode()).expect("a command leaves a state that can be read");
    }
});
