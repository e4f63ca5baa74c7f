//! Backs up all allocators and restores them as documented: all are stopped, and start again once each has its old data
//! back. Also restores single members, which must not make the group forget anything.

use std::ops::RangeInclusive;

use turmoil::Sim;

use super::{Nemesis, Repair, note};
use crate::allocators::Setup;
use crate::disk::Platter;
use crate::history::Event;
use crate::world::World;

/// How long all allocators are down for a restore, in milliseconds: longer than the difference between their clocks.
const DOWN_MS: RangeInclusive<u64> = 500..=900;

impl Nemesis {
    /// The first call takes the backup. Later calls return a copy of it.
    fn copy_of_backup(&mut self, world: &World) -> Option<Vec<Option<Setup>>> {
        let found = self.backup.as_ref().map(|backup| backup.iter().map(|setup| copy(setup.as_ref())).collect());
        if found.is_none() {
            note(world, "back up all allocators".to_owned());
            self.backup = Some(world.allocators.iter().map(|host| copy(host.setup().as_ref())).collect());
        }
        found
    }

    /// Restores one allocator from the backup, as long as a majority keeps its current data. The first call only takes
    /// the backup.
    pub(super) fn back_up_or_restore_one(&mut self, world: &World, sim: &mut Sim<'_>) {
        let Some(backup) = self.copy_of_backup(world) else { return };
        let members: Vec<_> = world.allocators.iter().zip(backup).filter(|(_, setup)| setup.is_some()).collect();
        let copies = members.iter().filter(|(host, _)| host.setup().is_some_and(|setup| setup.platter.is_copy()));
        if copies.count() < members.len() / 2 {
            let (host, setup) = self.random.pick(&members);
            note(world, format!("restore {}", host.name));
            host.set_up(setup.clone());
            sim.bounce(host.name.as_str());
        }
    }

    /// Gives a follower an older disk that looks like the original. Only the current leader can notice this, because it
    /// knows what the follower had acknowledged.
    pub(crate) fn roll_back_a_follower(&mut self, world: &World, sim: &mut Sim<'_>) -> Option<Platter> {
        let backup = self.copy_of_backup(world).filter(|_| world.plan.losses)?;
        if world.allocators.iter().filter_map(|host| host.setup()).any(|setup| setup.platter.is_copy()) {
            return None;
        }
        let mut members = world.allocators.iter().zip(backup);
        let (host, setup) = members.find(|(host, _)| host.observe(false).is_some_and(|member| !member.leads))?;
        let platter = setup.as_ref()?.platter.clone();
        platter.mark_as_original();
        note(world, format!("roll back {}", host.name));
        host.set_up(setup);
        sim.bounce(host.name.as_str());
        Some(platter)
    }

    /// Starts all members from copies.
    pub(super) fn back_up_or_restore(&mut self, world: &World, sim: &mut Sim<'_>) {
        let Some(backup) = self.copy_of_backup(world) else { return };
        note(world, "restore all allocators".to_owned());
        self.repairs.retain(|(_, repair)| !matches!(repair, Repair::Start(_)));
        for name in world.plan.allocators.iter().chain(world.plan.clients()) {
            if sim.is_host_running(name.as_str()) {
                sim.crash(name.as_str());
            }
            self.later(sim, DOWN_MS, Repair::Start(name.clone()));
        }
        for (host, setup) in world.allocators.iter().zip(backup) {
            host.set_up(setup);
        }
        world.history.record(&Event::Restored);
    }
}

/// The same setup with a copy of its disk.
fn copy(setup: Option<&Setup>) -> Option<Setup> {
    setup.map(|setup| Setup { platter: setup.platter.copy(), ..setup.clone() })
}
