//! The leader's wall clock jumps an hour forward and back. Its monotonic clock doesn't jump.

use std::path::Path;

use anyhow::Context as _;
use stint_testbed::faketime;

use super::Plan;
use crate::pace::wait;
use crate::say;
use crate::world::{Quorum, World};

/// The leader logs this when its clock jumps ahead by more than the group's timestamps may advance.
const LOGGED: &str = "the wall clock jumped ahead";

pub(super) async fn jumps(world: &mut World, plan: &Plan<'_>) -> anyhow::Result<()> {
    let faults = [("leader's clock jumps ahead 1 h", "+1h"), ("leader's clock falls back 1 h", "-1h")];
    if !faults.iter().any(|(fault, _)| plan.has(fault)) {
        return Ok(());
    }
    if stint_testbed::installed::find_faketime().is_none() {
        say("skipped: jumps of the clock, because libfaketime is not installed (`make tools`)");
        return Ok(());
    }
    // A follower gets a clock that can be changed, and then becomes the leader.
    world.wait_until_healthy().await?;
    let seat = world.cluster.follower().await?;
    let clock = world.dir.join("clock");
    set_clock(&clock, "+0")?;
    let environment = faketime::from_file(&clock).into_iter().map(|(name, value)| (name.to_owned(), value.to_owned()));
    world.cluster.seats[seat].environment = environment.collect();
    world.cluster.restart(seat).await?;
    for (fault, offset) in faults {
        if !plan.has(fault) {
            continue;
        }
        world.cluster.make_leader(seat).await?;
        world
            .episode(fault, Quorum::Kept, async |_| {
                set_clock(&clock, offset)?;
                wait(plan.lasts).await;
                set_clock(&clock, "+0")
            })
            .await?;
        let log = std::fs::read_to_string(&world.cluster.seats[seat].log)?;
        if offset.starts_with('+') && !log.contains(LOGGED) {
            world.add_problem(format!("{fault}: the allocator's log does not report it"));
        }
    }
    world.cluster.seats[seat].environment.clear();
    world.cluster.restart(seat).await
}

/// Sets the clock. The file is replaced in one step, so that it is never read half written.
fn set_clock(clock: &Path, offset: &str) -> anyhow::Result<()> {
    let written = clock.with_extension("new");
    std::fs::write(&written, offset)?;
    std::fs::rename(&written, clock).context("the clock can't be set")
}
