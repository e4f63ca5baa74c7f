//! Lets leaders replace each other without a crash, so that a former leader still has IDs in its windows. Among the
//! faults of other runs, that hardly ever happens.

use std::ops::RangeInclusive;

use stint_model::ports::coordination::MemberChange;
use turmoil::Sim;

use super::{Nemesis, Repair, note};
use crate::world::World;

/// How long a leader is cut off, in milliseconds: enough for the other nodes to find its successor.
const CUT_OFF_MS: u64 = 3_000;
/// How long a leader may fill its windows before the next fault, in milliseconds.
const CALM_MS: RangeInclusive<u64> = 700..=1_500;

impl Nemesis {
    /// Passes the leadership back and forth between two members, or cuts off the leader together with one node.
    pub(crate) fn replace_leaders(&mut self, world: &World, sim: &mut Sim<'_>) {
        self.repair(world, sim, false);
        if sim.elapsed() < self.next_at {
            return;
        }
        self.next_at = sim.elapsed() + self.random.ms(CALM_MS);
        let mut members = (1..).zip(&world.allocators);
        let Some((node_id, leader)) = members.find(|(_, host)| host.observe(false).is_some_and(|it| it.leads)) else {
            return;
        };
        if self.random.chance(50) {
            world.operator.order(MemberChange::Transfer { to: Some(if node_id == 1 { 2 } else { 1 }) });
            return;
        }
        let loyal = self.random.pick(&world.plan.holders);
        note(world, format!("cut off {} with {loyal}", leader.name));
        let all = world.plan.allocators.iter().chain(world.plan.clients()).map(String::as_str).chain(["operator"]);
        for other in all.filter(|other| *other != leader.name && other != loyal) {
            sim.partition(leader.name.as_str(), other);
            let link = Repair::Link { from: leader.name.clone(), to: other.to_owned(), held: false };
            self.later(sim, CUT_OFF_MS..=CUT_OFF_MS, link);
        }
        self.next_at += std::time::Duration::from_millis(CUT_OFF_MS);
    }
}
