//! Deterministic simulation of the allocators' cluster. A seed determines everything that goes wrong, so a failure can
//! be repeated with its seed.
//!
//! The real members, RPC, holders and state machine run with a simulated network, disk and clock.
//! `docs/contributing/testing.md` lists what the simulation leaves out.

mod allocators;
mod callers;
mod clock;
mod disk;
mod history;
mod holders;
mod invariants;
mod kinds;
mod nemesis;
mod network;
mod operator;
mod plan;
mod random;
mod raw;
mod seeds;
mod slow;
mod world;

/// How many seeds check safety, and how many check liveness, unless `STINT_SIM_SEEDS` is set. A fifth as many check order.
const SEEDS: u64 = 25;
/// How many seeds run twice.
const REPLAYED: u64 = 2;

#[test]
fn a_seed_has_one_trace() {
    // These seeds differ from those above, so that each run tests something new.
    seeds::all(1_000_001..=1_000_000 + REPLAYED, |seed| {
        let (first, second) = (seeds::run_in_child(seed)?, seeds::run_in_child(seed)?);
        if first == second { Ok(()) } else { Err(format!("one run says {first:?}, the next {second:?}")) }
    });
}
