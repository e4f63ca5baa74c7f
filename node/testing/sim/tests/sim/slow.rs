//! The tests that `make test` leaves to `make test-slow`.

use super::{SEEDS, seeds, world};

#[test]
fn every_seed_keeps_every_invariant() {
    if let Some(seed) = seeds::own_seed() {
        println!("\n{}", seeds::run_in_this_process(seed));
        return;
    }
    let count = seeds::configured_count().unwrap_or(SEEDS);
    let for_liveness = world::FIRST_FOR_LIVENESS..world::FIRST_FOR_LIVENESS + count;
    let for_order = world::FIRST_FOR_ORDER..world::FIRST_FOR_ORDER + count.div_ceil(5);
    seeds::all((1..=count).chain(for_order).chain(for_liveness).map(|seed| seed + seeds::offset()), |seed| {
        println!("{}", seeds::run_in_child(seed)?);
        Ok(())
    });
}

#[test]
fn a_preferred_member_that_keeps_failing_takes_the_lead_at_most_three_times_in_ten_minutes() {
    seeds::all([0, 1].map(|n| world::FIRST_FOR_PRIORITY + n), |seed| seeds::run_in_child(seed).map(drop));
}
