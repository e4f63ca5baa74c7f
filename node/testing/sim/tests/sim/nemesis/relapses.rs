//! A preferred member that fails once a minute, and is well in between.

use std::collections::BTreeSet;
use std::time::Duration;

use turmoil::Sim;

use super::note;
use crate::plan::Relapse;
use crate::world::World;

const EVERY: Duration = Duration::from_mins(1);
const LASTS: Duration = Duration::from_secs(4);

/// The faults of the first allocator, and the terms in which it has led.
pub(crate) struct Relapses {
    kind: Relapse,
    /// When the current or the next fault begins.
    begins: Duration,
    is_sick: bool,
    pub(crate) terms_led: BTreeSet<u64>,
}

impl Relapses {
    pub(crate) fn new(kind: Relapse, now: Duration) -> Self {
        Self { kind, begins: now + EVERY, is_sick: false, terms_led: BTreeSet::new() }
    }

    /// Notes whether the member leads, and begins or ends the fault if that is due.
    pub(crate) fn go_on(&mut self, world: &World, sim: &mut Sim<'_>) {
        let host = &world.allocators[0];
        self.terms_led.extend(host.observe(false).filter(|member| member.leads).map(|member| member.term));
        if sim.elapsed() < self.begins + if self.is_sick { LASTS } else { Duration::ZERO } {
            return;
        }
        self.is_sick = !self.is_sick;
        note(world, format!("{}: {:?} {}", host.name, self.kind, if self.is_sick { "begins" } else { "ends" }));
        let platter = host.setup().expect("it is a member").platter;
        match (self.kind, self.is_sick) {
            (Relapse::Restart, true) => sim.crash(host.name.as_str()),
            (Relapse::Restart, false) => sim.bounce(host.name.as_str()),
            (Relapse::HungDisk, true) => platter.add_delay(LASTS),
            (Relapse::HungDisk, false) => platter.remove_delay(),
        }
        if !self.is_sick {
            self.begins += EVERY;
        }
    }
}
