//! Faults that never end, on a minority of the members. The other members, and the links between them and the clients,
//! have none.

use std::time::Duration;

use turmoil::Sim;

use super::note;
use crate::allocators::AllocatorHost;
use crate::plan::Sickness;
use crate::random::Random;
use crate::world::World;

#[derive(Clone, Copy, Debug)]
enum Fault {
    Dead,
    SlowDisk,
    HungDisk,
    OneWayCuts,
    /// The link to one healthy member is cut in both directions.
    CutLink,
    ClosedPort,
    NoCallsOut,
    WrongClock,
    Flapping,
}

const OF_A_SICK_MEMBER: [Fault; 8] = [
    Fault::SlowDisk,
    Fault::HungDisk,
    Fault::OneWayCuts,
    Fault::CutLink,
    Fault::ClosedPort,
    Fault::NoCallsOut,
    Fault::WrongClock,
    Fault::Flapping,
];

/// The faults of one run.
pub(crate) struct LastingFaults {
    random: Random,
    healthy: Vec<String>,
    /// The hosts that keep crashing and starting, and when they do so next.
    flapping: Vec<(String, Duration)>,
}

impl LastingFaults {
    /// Chooses the minority, usually with the leader in it. If all members are slow already, the minority just dies.
    pub(crate) fn begin(world: &World, sim: &mut Sim<'_>, sickness: Sickness, mut random: Random) -> Self {
        let mut members: Vec<_> = world.allocators.iter().take(world.plan.founders.len()).collect();
        let hits_leader = random.chance(80);
        let leads = |host: &AllocatorHost| host.observe(false).is_some_and(|member| member.leads);
        members.sort_by_cached_key(|host| (leads(host) != hits_leader, random.next()));
        let choice: &[Fault] = if sickness == Sickness::Minority { &OF_A_SICK_MEMBER } else { &[Fault::Dead] };
        let (sick, healthy) = members.split_at(members.len() / 2);
        let healthy = healthy.iter().map(|host| host.name.clone()).collect();
        let mut faults = Self { random, healthy, flapping: Vec::new() };
        for host in sick {
            for _ in 0..faults.random.between(1..=4) {
                let fault = *faults.random.pick(choice);
                note(world, format!("from now on, {}: {fault:?}", host.name));
                faults.inject(world, sim, host, fault);
            }
        }
        faults
    }

    fn inject(&mut self, world: &World, sim: &mut Sim<'_>, host: &AllocatorHost, fault: Fault) {
        let (name, platter) = (host.name.as_str(), host.setup().expect("it is a member").platter);
        match fault {
            Fault::Dead => sim.crash(name),
            Fault::SlowDisk => platter.add_delay(self.random.ms(100..=3_000)),
            Fault::HungDisk => platter.add_delay(Duration::from_hours(1)),
            Fault::OneWayCuts => {
                for other in world.plan.allocators.iter().chain(world.plan.clients()).filter(|other| *other != name) {
                    match self.random.between(1..=4) {
                        1 => sim.partition_oneway(name, other.as_str()),
                        2 => sim.partition_oneway(other.as_str(), name),
                        _ => {}
                    }
                }
            }
            Fault::CutLink => sim.partition(name, self.random.pick(&self.healthy).as_str()),
            Fault::NoCallsOut => host.calls_blocked.cancel(),
            Fault::ClosedPort => host.port_closed.cancel(),
            Fault::WrongClock => host.clock.step_to(self.random.around_zero(8 * 3_600_000)),
            Fault::Flapping => self.flapping.push((name.to_owned(), sim.elapsed())),
        }
    }

    /// Crashes or starts the flapping hosts that are due.
    pub(crate) fn go_on(&mut self, sim: &mut Sim<'_>) {
        let now = sim.elapsed();
        for (name, due) in self.flapping.iter_mut().filter(|(_, due)| *due <= now) {
            if sim.is_host_running(name.as_str()) {
                sim.crash(name.as_str());
            } else {
                sim.bounce(name.as_str());
            }
            *due = now + self.random.ms(100..=1_500);
        }
    }
}
